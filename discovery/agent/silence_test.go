package agent

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/survey"
	"ostor/internal/testkit/longtest"
)

// TestForgetHosts sets up several hosts, each of which has gone in another way. The agent removes
// the directories that nobody needs, and notices when one of the removed hosts comes back.
func TestForgetHosts(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "simulates many hosts for a long time")
	// These are the ids of the hosts. Each is named after what has become of it.
	const (
		self = cluster.HostID(iota + 1)
		left
		noAgent
		crashedLongAgo
		crashed
		replaced // was replaced by the host "left", which has the same hostname
		owner    // owns a service that nobody has taken since
		planned  // is in the configuration
		first    // the first of the pods that were deleted
		pods     = 200
	)
	synctest.Test(t, func(t *testing.T) {
		fsys, c := fsbackend.Count(memfs.New())
		v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
		if err != nil {
			t.Fatal(err)
		}

		// Each host leaves cleanly, except for the three that have crashed.
		hosts := map[cluster.HostID]*other{}
		for h := self; h < first+pods; h++ {
			if err := fsys.MkdirAll(discovery.HostsDir + "/" + h.String()); err != nil {
				t.Fatal(err)
			}
			b := discovery.Heartbeat{Host: h, Boot: 1, Seq: 5000, Wall: time.Now().UTC(), Leaving: h != crashed}
			if h == crashedLongAgo {
				b.Leaving = false
				b.Wall = b.Wall.Add(-survey.GoneAfter)
			}
			if h == replaced || h == left {
				b.Hostname = "pod"
			}
			if h == replaced {
				b.Leaving = false
				b.Wall = b.Wall.Add(-time.Minute)
			}
			hosts[h] = &other{t, fsys, b}
			if h != self && h != noAgent {
				hosts[h].publish()
			}
		}
		for _, id := range append(v.Names, v.Objects()...) {
			hosts[owner].claim(id)
		}
		a, err := New(Options{FS: fsys, Host: self, Boot: 1, Unit: unit, Runner: &simHost{}})
		if err != nil {
			t.Fatal(err)
		}
		p := newPoller(fsys)
		p.plan = &configuration.State{Hosts: []configuration.Host{{ID: planned}}}

		// poll makes n polls at the given interval, each after a heartbeat of this host.
		var seq uint64
		poll := func(n int, every time.Duration) {
			t.Helper()
			for range n {
				const leaving = false
				if err := a.publish(&seq, leaving); err != nil {
					t.Fatal(err)
				}
				a.placement.updateHosts(a.now())
				if _, err := p.poll(a, a.now()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(every)
			}
		}

		// Silent hosts cost few listings, and their directories stay at first.
		poll(2, 2*suspectAfter*unit)
		before := c.Lists.Load()
		poll(quietPolls, unit/2)
		if n := (c.Lists.Load() - before) / quietPolls; n > 20 {
			t.Errorf("a poll lists %d directories while %d hosts are gone", n, pods)
		}
		// All directories must still exist: those of the pods, and those of the hosts with ids
		// below first.
		if all, err := discovery.Hosts(fsys); err != nil || len(all) != pods+int(first)-1 {
			t.Errorf("%d hosts are left at once, %v", len(all), err)
		}

		// After many hours, only the directories that are still needed remain. The agent removes at
		// most forgetAtOnce directories in one of every quietPolls polls. The test allows three
		// more such rounds than the pods need.
		poll((pods/forgetAtOnce+3)*quietPolls, time.Minute)
		all, err := discovery.Hosts(fsys)
		if want := []cluster.HostID{self, crashed, owner, planned}; err != nil || !reflect.DeepEqual(all, want) {
			t.Errorf("the hosts %v are left, %v; want %v", all, err, want)
		}
		if signs, err := discovery.Alive(fsys); err != nil || len(signs) != len(all) {
			t.Errorf("%d signs of life are left, %v", len(signs), err)
		}

		// Two forgotten hosts come back. The first was only frozen. The second starts the numbers
		// of its heartbeats anew.
		for h, last := range map[cluster.HostID]uint64{crashedLongAgo: 6000, left: 0} {
			hosts[h].beat.Seq = last
			hosts[h].beat.Leaving = false
			hosts[h].publish()
			poll(1, 0)
			a.placement.updateHosts(a.now())
			if s := a.placement.hosts[h]; s == nil || !s.live || s.beat.Seq != last+1 {
				t.Errorf("host %s is back, and nobody hears it: %+v", h, s)
			}
		}
	})
}

// TestForget checks that Forget removes only hosts that are silent and own no service.
func TestForget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
		if err != nil {
			t.Fatal(err)
		}
		hosts := map[string]*other{}

		// All heartbeats but one are an hour old. The host slow-clock lives all the same, and shows
		// that by a new heartbeat during the wait.
		for i, name := range []string{"living", "slow-clock", "owner", "pod", "pod", "by-id"} {
			b := discovery.Heartbeat{Host: cluster.HostID(i + 1), Boot: 1, Hostname: name, Wall: time.Now()}
			if name != "living" {
				b.Wall = b.Wall.Add(-time.Hour)
			}
			hosts[name] = &other{t, fsys, b}
			hosts[name].publish()
		}
		hosts["owner"].claim(v.Names[0])
		time.AfterFunc(time.Second, hosts["slow-clock"].publish)

		// The two hosts that are both called "pod" are removed by one call. The last host is
		// removed by its id.
		for _, tc := range []struct {
			host string
			want error
		}{{"slow-clock", fault.Precondition}, {"living", fault.Precondition}, {"owner", fault.Precondition},
			{"", fault.NotFound}, {"pod", nil}, {"pod", fault.NotFound}, {"0000000000000006", nil}} {
			if _, err := Forget(t.Context(), fsys, tc.host, 2*time.Second); !errors.Is(err, tc.want) {
				t.Errorf("%q: got %v, want %v", tc.host, err, tc.want)
			}
		}
		if all, err := discovery.Hosts(fsys); err != nil || !reflect.DeepEqual(all, []cluster.HostID{1, 2, 3}) {
			t.Errorf("the hosts %v are left, %v", all, err)
		}
	})
}
