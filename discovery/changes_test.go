package discovery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/rpc/wire"
	"ostor/internal/testkit/longtest"
)

// peer is a connection to a fake name server, which answers with its address. It counts pings, and
// records whether it was closed.
type peer struct {
	*fakeName
	pings  atomic.Int64
	closed atomic.Bool
}

func (p *peer) Ping(context.Context) error {
	p.pings.Add(1)
	if e := p.err.Load(); e != nil {
		return *e
	}
	return nil
}

func (p *peer) Close() error {
	p.closed.Store(true)
	return nil
}

// peers has all connections that a Topology has made, oldest first.
type peers struct {
	mu  sync.Mutex
	all []*peer
}

// options returns the options for a Topology whose connections to name servers are fakes, which p
// collects.
func (p *peers) options(fsys fsbackend.FS, volume cluster.ServiceID) Options {
	return Options{FS: fsys, Volume: volume,
		DialName: func(_ context.Context, o Owner, _ cluster.ServiceID) (wire.Caller, error) {
			s := &peer{fakeName: &fakeName{name: o.Addresses[0]}}
			p.mu.Lock()
			defer p.mu.Unlock()
			p.all = append(p.all, s)
			return s, nil
		}}
}

// open returns the number of open connections.
func (p *peers) open() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.all {
		if !s.closed.Load() {
			n++
		}
	}
	return n
}

// operations returns how many operations on the mount c has counted.
func operations(c *fsbackend.Counters) int64 {
	return c.Lists.Load() + c.Stats.Load() + c.Opens.Load() + c.Reads.Load() + c.Writes.Load()
}

// askWhere calls a fake name server, and returns the address of the server that has answered.
func askWhere(t *testing.T, s cluster.NameServer) string {
	t.Helper()
	b, err := s.GetBucket(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return b.Location
}

// TestPollCost checks that polling costs the same in a small and in a large volume. It counts
// operations on the mount, connections and pings, first in an idle process and then in one that
// uses three servers.
func TestPollCost(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "runs many cases")
	type cost struct {
		idle, idleMinute, used, usedMinute int64 // operations on the mount
		connections                        int
		pings                              int64
	}
	// measure returns the cost in a volume with the given number of services, half of them name
	// servers.
	measure := func(services int) (c cost) {
		synctest.Test(t, func(t *testing.T) {
			fsys, count := fsbackend.Count(memfs.New())
			v := mustCreate(t, fsys, services/2, services/2)
			for _, id := range append(v.Objects(), v.Names...) {
				start(t, fsys, id, 1, "tcp:"+id.String()) // 1 is the server's generation
				if err := PublishServed(fsys, v.ID, id, 1); err != nil {
					t.Fatal(err)
				}
			}
			var p peers
			tp := open(t, p.options(fsys, v.ID))
			// during returns the number of operations on the mount in the next d.
			during := func(d time.Duration) int64 {
				before := operations(count)
				time.Sleep(d)
				synctest.Wait()
				return operations(count) - before
			}
			time.Sleep(time.Millisecond) // so that no measurement begins at the very moment of a poll
			during(5 * time.Second)      // let the first polls, which read more, pass
			c.idle = during(time.Second)
			c.idleMinute = during(time.Minute)
			if len(p.all) != 0 {
				t.Errorf("%d connections, although no server was called", len(p.all))
			}

			// Use three servers, and measure again.
			servers := tp.view.Load().names
			for _, s := range servers[:3] {
				askWhere(t, s)
			}
			c.used = during(time.Second)
			c.usedMinute = during(time.Minute)
			c.connections = p.open()
			for _, s := range p.all {
				c.pings += s.pings.Load()
			}
			_ = tp.Close()
		})
		return c
	}
	many := longtest.Size(t, 200, 2000)
	small := measure(40)
	large := measure(many)
	if small != large {
		t.Errorf("40 services cost %+v, %d services %+v", small, many, large)
	}
	// A poll costs one listing. Once a minute the poller also lists the directories of the volume
	// and of the settings. If a server is in use, it makes a further listing for the services.
	want := cost{idle: 1, idleMinute: 62, used: 1, usedMinute: 63, connections: 3, pings: 3 * pingFor}
	if large != want {
		t.Errorf("got %+v, want %+v", large, want)
	}
}

// TestMoveIsNoticed gives a service a new owner while the old owner still answers. The next poll
// must find the new owner. If the list of changes does not show the move, the next poll that reads
// all directories must find it.
func TestMoveIsNoticed(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		hide    func(t *testing.T, fsys fsbackend.FS) // hides the move in the list of changes
		relaxed bool
		within  time.Duration
		atLeast time.Duration
	}{
		"at the next poll":              {within: time.Second},
		"by a server, at the next read": {relaxed: true, within: relaxedPause * time.Second},
		"more changes than the list holds": {within: time.Second, hide: func(t *testing.T, fsys fsbackend.FS) {
			for i := range uint64(keptChanges) {
				announce(fsys, change{os0, i + 1})
			}
		}},
		"its entry is lost": {atLeast: time.Second, within: sweepPolls * time.Second,
			hide: func(t *testing.T, fsys fsbackend.FS) {
				names, err := fsys.List(changesDir)
				if err == nil {
					err = fsys.Remove(changesDir + "/" + names[len(names)-1])
				}
				if err != nil {
					t.Fatal(err)
				}
				// Announce another change in place of the removed one, so that the reader sees no
				// gap in the list.
				announce(fsys, change{os0, 1})
			}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				v := mustCreate(t, fsys, 1, 1) // one name server and one object server
				id := v.Names[0]
				// The server runs as generation 1, at the address "first".
				start(t, fsys, id, 1, "first")
				var p peers
				o := p.options(fsys, v.ID)
				o.Relaxed = tc.relaxed
				tp := open(t, o)
				defer tp.Close()
				s := tp.view.Load().names[0]

				// Connect to the first owner, just after a poll.
				time.Sleep(10*time.Second + time.Millisecond)
				if at := askWhere(t, s); at != "first" {
					t.Fatalf("got %s", at)
				}

				// A second owner starts. The first one goes on answering.
				time.Sleep(time.Second)
				if err := PublishServed(fsys, v.ID, id, 2); err != nil {
					t.Fatal(err)
				}
				start(t, fsys, id, 2, "second")
				if tc.hide != nil {
					tc.hide(t, fsys)
				}
				began := time.Now()
				for askWhere(t, s) != "second" {
					if time.Since(began) > tc.within {
						t.Fatalf("not noticed within %v", tc.within)
					}
					time.Sleep(100 * time.Millisecond)
				}
				if took := time.Since(began); took < tc.atLeast {
					t.Errorf("noticed after %v, want at least %v: the list shows it", took, tc.atLeast)
				}
				if !p.all[0].closed.Load() || p.open() != 1 {
					t.Errorf("%d open connections, want only the one to the new owner", p.open())
				}
			})
		})
	}
}

// TestUnusedConnection checks that a connection is closed when nobody used it for five minutes, and
// that the next call connects again.
func TestUnusedConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		// The name server runs as generation 1, at the address "a".
		start(t, fsys, v.Names[0], 1, "a")
		var p peers
		tp := open(t, p.options(fsys, v.ID))
		defer tp.Close()
		s := tp.view.Load().names[0]

		// Calls at intervals just below idleLimit keep the connection open.
		for range 5 {
			askWhere(t, s)
			time.Sleep(idleLimit * time.Second * 9 / 10)
		}
		if len(p.all) != 1 || p.open() != 1 {
			t.Errorf("%d connections were made, %d are open, want the first one only", len(p.all), p.open())
		}

		// A little later, idleLimit has passed since the last call.
		time.Sleep(idleLimit * time.Second / 5)
		synctest.Wait()
		if p.open() != 0 || len(tp.followed) != 0 {
			t.Errorf("%d connections are open, and %d servers are polled", p.open(), len(tp.followed))
		}

		// The next call connects again, and the polls follow the service to its next owner.
		askWhere(t, s)
		start(t, fsys, v.Names[0], 2, "b")
		time.Sleep(time.Second + time.Millisecond)
		synctest.Wait()
		if at := askWhere(t, s); at != "b" || p.open() != 1 {
			t.Errorf("got an answer from %s with %d connections", at, p.open())
		}
	})
}

// TestPings calls many servers once, and checks that each poll pings only maxPings of them. After a
// minute the pings must stop.
func TestPings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 10*maxPings, 1)
		var p peers
		tp := open(t, p.options(fsys, v.ID))
		defer tp.Close()
		for i, id := range v.Names {
			start(t, fsys, id, 1, "tcp:"+id.String()) // 1 is the server's generation
			askWhere(t, tp.view.Load().names[i])
		}
		// after sleeps for d, and returns the number of pings since its last call.
		after := func(d time.Duration) (pings int64) {
			time.Sleep(d + time.Millisecond)
			synctest.Wait()
			for _, s := range p.all {
				pings += s.pings.Swap(0)
			}
			return pings
		}
		if n := after(time.Second); n != maxPings {
			t.Errorf("a poll pinged %d of %d servers, want %d", n, len(p.all), maxPings)
		}
		if n := after(pingFor * time.Second); n != maxPings*(pingFor-1) {
			t.Errorf("%d pings in a minute", n)
		}
		if n := after(time.Minute); n != 0 || p.open() != len(v.Names) {
			t.Errorf("%d pings and %d connections later, want none and %d", n, p.open(), len(v.Names))
		}
	})
}

// TestChanges writes to the list of changes from many hosts at the same time. The list must stay
// short, and a reader must either get every change or learn that it has missed some.
func TestChanges(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	r := NewChanges(fsys)
	if list, missed, err := r.next(); len(list) != 0 || missed || err != nil {
		t.Fatalf("no list: got %v, %t, %v", list, missed, err)
	}

	// The name of an entry is pinned, because other releases read it.
	announce(fsys, change{ns0, 7})
	if names, err := fsys.List(changesDir); !slices.Equal(names, []string{"0000000001.0800000000000000.0000000007"}) {
		t.Errorf("the name of an entry has changed: %q, %v", names, err)
	}
	if list, missed, err := r.next(); !slices.Equal(list, []change{{ns0, 7}}) || missed || err != nil {
		t.Errorf("got %v, %t, %v", list, missed, err)
	}

	// In each round, several writers announce a change at once, and the reader must get them all.
	const writers, rounds = 8, 50
	for round := range uint64(rounds) {
		var wg sync.WaitGroup
		for w := range writers {
			wg.Go(func() { announce(fsys, change{os0 + cluster.ServiceID(w), round + 1}) })
		}
		wg.Wait()
		list, missed, err := r.next()
		if err != nil || missed || len(list) != writers {
			t.Fatalf("round %d: got %d changes, %t, %v", round, len(list), missed, err)
		}
	}

	// Announce more changes than the list can hold: first of different services, and then all of
	// one service.
	for i := range uint64(2 * keptChanges) {
		announce(fsys, change{os0 + cluster.ServiceID(i), 1})
	}
	if list, missed, err := r.next(); err != nil || !missed || len(list) != keptChanges {
		t.Errorf("after changes of %d services: got %d, %t, %v", 2*keptChanges, len(list), missed, err)
	}
	for i := range uint64(2 * keptChanges) {
		announce(fsys, change{ns0, i + 1})
	}
	list, missed, err := r.next()
	if err != nil || !missed || len(list) != keptOutdated || !slices.Contains(list, change{ns0, 2 * keptChanges}) {
		t.Errorf("after %d changes: got %d, %t, %v", 2*keptChanges, len(list), missed, err)
	}
	if list, missed, err := r.next(); len(list) != 0 || missed || err != nil {
		t.Errorf("nothing new: got %v, %t, %v", list, missed, err)
	}

	// Files with other names are ignored.
	for _, junk := range []string{"x", "1.2.3", "9999999999", "9999999999." + ns0.String(), "zzz"} {
		if err := createFile(fsys, changesDir+"/"+junk, nil); err != nil {
			t.Fatal(err)
		}
	}
	announce(fsys, change{settingsID, 7})
	if list, missed, err := r.next(); !slices.Equal(list, []change{{settingsID, 7}}) || missed || err != nil {
		t.Errorf("among other files: got %v, %t, %v", list, missed, err)
	}
}
