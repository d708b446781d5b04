package agent

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// countingFS counts the calls of OpenRead and List.
type countingFS struct {
	fsbackend.FS
	n int
}

func (c *countingFS) OpenRead(name string) (fsbackend.File, error) {
	c.n++
	return c.FS.OpenRead(name)
}
func (c *countingFS) List(dir string) ([]string, error) {
	c.n++
	return c.FS.List(dir)
}

// TestHealthOfLargeCluster checks that ReadOverview reads as many files and directories for 2,000
// services as for 20, on 10 hosts.
func TestHealthOfLargeCluster(t *testing.T) {
	t.Parallel()
	cost := map[int]int{} // the number of reads, by the number of services
	for _, n := range []int{20, 2000} {
		fsys := &countingFS{FS: memfs.New()}
		v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: n / 2, Objects: n / 2})
		if err != nil {
			t.Fatal(err)
		}

		// Each of 10 hosts reports a tenth of the servers, and a gateway. There are n/2 servers of
		// each kind, so a host has n/20 of each.
		const firstGateway = 0x8000000000000000
		for i := range 10 {
			b := discovery.Heartbeat{Host: cluster.HostID(i + 1), Boot: 1, Seq: 1, Wall: time.Now()}
			for _, ids := range [][]cluster.ServiceID{v.Names, v.Objects()} {
				for _, id := range ids[i*n/20 : (i+1)*n/20] {
					b.Running = append(b.Running, discovery.Running{Service: id, Condition: discovery.Active})
				}
			}
			b.Running = append(b.Running, discovery.Running{Service: firstGateway + cluster.ServiceID(i),
				Condition: discovery.Active})
			if err := fsys.MkdirAll(discovery.HostsDir + "/" + b.Host.String()); err != nil {
				t.Fatal(err)
			}
			if err := discovery.PublishHeartbeat(fsys, b); err != nil {
				t.Fatal(err)
			}
		}

		// Count only the reads of ReadOverview.
		fsys.n = 0
		h, err := ReadOverview(t.Context(), fsys, time.Now(), time.Second)
		if err != nil || h.Names.Well+h.Objects.Well != n || len(h.Problems) > 0 {
			t.Fatalf("%+v, %v", h, err)
		}
		if len(h.HostRows) != 10 || len(h.Services) != n+10 || h.Services[0].Status != StatusActive {
			t.Errorf("%d hosts and %d services, the first is %+v", len(h.HostRows), len(h.Services), h.Services[0])
		}
		cost[n] = fsys.n
	}
	if cost[20] != cost[2000] {
		t.Errorf("20 services cost %d operations, and 2000 cost %d", cost[20], cost[2000])
	}
	t.Logf("%d operations", cost[2000])
}

// TestHealthOfNewServers adds an object server that nobody has started yet. That is a problem, but
// the cluster is not down, because clients miss nothing.
func TestHealthOfNewServers(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 2})
	if err != nil {
		t.Fatal(err)
	}

	// The only host runs everything except the second object server.
	const gateway = 0x8000000000000000
	b := discovery.Heartbeat{Host: 1, Boot: 1, Seq: 1, Wall: time.Now()}
	for _, id := range []cluster.ServiceID{v.Names[0], v.Objects()[0], gateway} {
		b.Running = append(b.Running, discovery.Running{Service: id, Condition: discovery.Active})
	}
	if err := fsys.MkdirAll(discovery.HostsDir + "/" + b.Host.String()); err != nil {
		t.Fatal(err)
	}
	if err := discovery.PublishHeartbeat(fsys, b); err != nil {
		t.Fatal(err)
	}
	h, err := ReadHealth(t.Context(), fsys, time.Now(), time.Second)
	if err != nil || len(h.Problems) != 1 {
		t.Fatalf("%+v, %v", h, err)
	}
	if p := h.Problems[0]; p.Down || !strings.Contains(p.What, "not started") {
		t.Errorf("the problem is %+v", p)
	}
}

// TestHealthOfReplacedHost checks that a dead host is no problem once a new host with the same name
// has replaced it. Kubernetes replaces pods like this.
func TestHealthOfReplacedHost(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	for i, b := range []discovery.Heartbeat{
		{Hostname: "ostor-0", Wall: time.Now().Add(-time.Hour)},
		{Hostname: "ostor-0", Wall: time.Now()},
		{Hostname: "ostor-1", Wall: time.Now().Add(-time.Hour)},
		{Hostname: "ostor-1", Wall: time.Now().Add(-2 * time.Hour), Leaving: true}, // an earlier pod named ostor-1
		{Hostname: "ostor-2", Wall: time.Now().Add(-time.Hour)},
		{Hostname: "ostor-2", Wall: time.Now(), Leaving: true}, // the replacement has left cleanly in a scale-down
	} {
		b.Host = cluster.HostID(i + 1)
		b.Boot = 1
		b.Seq = 1
		if err := fsys.MkdirAll(discovery.HostsDir + "/" + b.Host.String()); err != nil {
			t.Fatal(err)
		}
		if err := discovery.PublishHeartbeat(fsys, b); err != nil {
			t.Fatal(err)
		}
	}

	// Only two hosts count: the new ostor-0, which is well, and ostor-1, which nobody has replaced.
	h, err := ReadHealth(t.Context(), fsys, time.Now(), time.Millisecond)
	if err != nil || h.Hosts != (Count{Well: 1, All: 2}) {
		t.Errorf("%+v, %v", h, err)
	}
	problems := fmt.Sprint(h.Problems)
	if !strings.Contains(problems, "ostor-1 sends no") || strings.Contains(problems, "ostor-0") {
		t.Errorf("want a problem with ostor-1, and none with ostor-0: %s", problems)
	}
}

// TestHealthOfWrongClock checks that ReadHealth reports a wrong clock if a host's next heartbeat,
// which arrives during the wait, is far off too.
func TestHealthOfWrongClock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		// how far the host's clock is ahead in its first heartbeat and in the next one
		first, next time.Duration
		wrong       bool // whether the clock must be reported as wrong
	}{
		{time.Hour, time.Hour, true},
		{-time.Hour, -time.Hour, true},
		{time.Minute, time.Minute, false},
		{-time.Hour, 0, false}, // the clock is right, and the host has just returned
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := memfs.New()
			b := discovery.Heartbeat{Host: 1, Boot: 1, Hostname: "host1"}
			if err := fsys.MkdirAll(discovery.HostsDir + "/" + b.Host.String()); err != nil {
				t.Fatal(err)
			}
			publish := func(ahead time.Duration) {
				b.Seq++
				b.Wall = time.Now().Add(ahead)
				if err := discovery.PublishHeartbeat(fsys, b); err != nil {
					t.Error(err)
				}
			}
			publish(c.first)
			time.AfterFunc(time.Second, func() { publish(c.next) })
			h, err := ReadHealth(t.Context(), fsys, time.Now(), 7*time.Second)
			said := strings.Contains(fmt.Sprint(h.Problems), "host1 differs from this host's by 60 minutes")
			if err != nil || said != c.wrong || (h.Hosts.Well == 0) != c.wrong {
				t.Errorf("%+v: %+v, %v", c, h, err)
			}
		})
	}
}

// TestOverviewOfRenamedHost checks that the overview shows a host under its name in the
// configuration, and not under its hostname.
func TestOverviewOfRenamedHost(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	const gateway = 0x8000000000000000
	b := discovery.Heartbeat{Host: 1, Boot: 1, Seq: 1, Hostname: "localhost", Wall: time.Now(),
		Running: []discovery.Running{{Service: gateway, Condition: discovery.Active}}}
	if err := fsys.MkdirAll(discovery.HostsDir + "/" + b.Host.String()); err != nil {
		t.Fatal(err)
	}
	if err := discovery.PublishHeartbeat(fsys, b); err != nil {
		t.Fatal(err)
	}

	// The configuration calls the host rack7. Its other fields only make it valid.
	plan := &configuration.State{Epoch: 1,
		Authority: configuration.Authority{Certificate: "ca", SealedKey: []byte("key")},
		Replicas:  []configuration.Replica{{Host: 1, Address: "10.0.0.1:2531"}},
		Storages:  []configuration.Storage{{URI: "file://stor/ostor"}},
		Hosts: []configuration.Host{{ID: 1, Name: "rack7", Address: "10.0.0.1:2530", Storage: "file://stor/ostor",
			Roles: []string{configuration.RoleObject}}}}
	if _, err := discovery.PublishConfiguration(fsys, plan); err != nil {
		t.Fatal(err)
	}
	o, err := ReadOverview(t.Context(), fsys, time.Now(), time.Millisecond)
	if err != nil || o.HostRows[0].Name != "rack7" || o.Services[0].Hostname != "rack7" {
		t.Errorf("%+v, %v", o, err)
	}
}
