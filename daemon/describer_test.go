package daemon

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/observe/overview"
)

// TestDescribe describes a cluster of two hosts with agents. One of them is silent. A third service
// was never started.
func TestDescribe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 2})
	if err != nil {
		t.Fatal(err)
	}
	for i, id := range []cluster.ServiceID{v.Names[0], v.Objects()[0]} {
		b := discovery.Heartbeat{Host: cluster.HostID(i + 1), Boot: 1, Seq: 1, Hostname: fmt.Sprint("host", i+1),
			Wall: time.Now().Add(-time.Duration(i) * time.Minute),
			Running: []discovery.Running{
				{Service: id, Condition: discovery.Active, Uptime: time.Hour, Address: "tcp:x:1"}}}
		if err := errors.Join(fsys.MkdirAll(discovery.HostsDir+"/"+b.Host.String()),
			discovery.PublishHeartbeat(fsys, b)); err != nil {
			t.Fatal(err)
		}
	}
	c := Defaults()
	c.Run = t.TempDir()
	running, err := FindRunning(c, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = running.Close() }()
	options := (&Env{Config: c, Path: dir, FS: fsys, Log: running.Log}).overviewOptions(running.Topology)
	options.HeartbeatWait = 50 * time.Millisecond
	got, err := overview.New(options).Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got.State != "down" || len(got.Problems) < 2 || got.Capacity.TotalBytes < got.Capacity.FreeBytes ||
		got.Capacity.FreeBytes == 0 {
		t.Errorf("got %+v", got)
	}
	hosts := map[string]string{}
	services := map[string]admin.Service{}
	for _, h := range got.Hosts {
		hosts[h.Name] = h.State
	}
	for _, s := range got.Services {
		services[s.ID] = s
	}
	if len(hosts) != 2 || hosts["host1"] != "active" || hosts["host2"] != "silent" {
		t.Errorf("hosts %v", hosts)
	}
	first := services[v.Names[0].String()]
	lost := services[v.Objects()[0].String()]
	added := services[v.Objects()[1].String()]
	if first.State != "active" || first.Type != "name-server" || first.HostName != "host1" || first.Uptime < 3600 ||
		first.Address != "tcp:x:1" || lost.State != "silent" || added.State != "stopped" || len(services) != 3 {
		t.Errorf("services %+v", services)
	}
}
