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

// TestDescribe checks the overview of a cluster that has two hosts with agents and three services.
// One host is silent, and one service was never started.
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

	// host1 runs the name server, and has a fresh heartbeat. host2 runs the first object server,
	// and its heartbeat is a minute old.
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

	// Ask for the overview, without waiting long for the silent host.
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
	if got.State != "down" || len(got.Problems) < 2 {
		t.Errorf("the state is %q, with the problems %+v", got.State, got.Problems)
	}
	if got.Capacity.FreeBytes == 0 || got.Capacity.TotalBytes < got.Capacity.FreeBytes {
		t.Errorf("the capacity is %+v", got.Capacity)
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
	if len(services) != 3 {
		t.Errorf("services %+v", services)
	}
	if first.State != "active" || first.Uptime < 3600 {
		t.Errorf("the name server has not been active for an hour: %+v", first)
	}
	if first.Type != "name-server" || first.HostName != "host1" || first.Address != "tcp:x:1" {
		t.Errorf("the name server is %+v", first)
	}
	if lost.State != "silent" {
		t.Errorf("the server of the silent host is %+v", lost)
	}
	if added.State != "stopped" {
		t.Errorf("the server that never started is %+v", added)
	}
}
