package readiness

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// unreachable is a cluster whose name servers cannot be reached. It counts the attempts to get one.
type unreachable struct {
	cluster.Topology
	asked atomic.Int64
}

func (a *unreachable) NameServerOfBucket(string) (cluster.NameServer, error) {
	a.asked.Add(1)
	return nil, fault.Unavailable
}

// TestCostIsBounded calls Ready often while the cluster is unreachable, and checks that all calls
// within a second share one check. TestHealth in package gateway covers a cluster that answers.
func TestCostIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		servers := new(unreachable)
		c := New(Options{Topology: servers})
		for checks := int64(1); checks <= 2; checks++ {
			for range 100 {
				if c.Ready() {
					t.Fatal("ready without a name server")
				}
			}
			if got := servers.asked.Load(); got != checks*readyServers {
				t.Errorf("%d checks asked %d servers, want %d each", checks, got, readyServers)
			}
			time.Sleep(readyFor)
		}
	})
}

// stuck is a cluster whose servers answer unless hangs is set. A server that hangs ignores
// deadlines, like a real server that waits for the mount.
type stuck struct {
	cluster.Topology
	hangs, mountLost, cutOff, stalled atomic.Bool
}

// checker returns a Checker that sees the faults which are switched on in s.
func (s *stuck) checker(holdFor time.Duration) *Checker {
	return New(Options{Topology: s, HoldFor: holdFor, MountLost: s.mountLost.Load,
		Connectivity: func() (bool, bool) { return s.stalled.Load(), s.cutOff.Load() }})
}

func (s *stuck) NameServerOfBucket(string) (cluster.NameServer, error) { return noBuckets{}, nil }

func (s *stuck) PlaceObject(uint8, uint64) (cluster.ServiceID, error) { return 1, nil }

// ObjectServer blocks while s.hangs is set. Then it returns fault.NotFound, which the health check
// takes for the answer of a working server.
func (s *stuck) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) {
	for s.hangs.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fault.NotFound
}

type noBuckets struct{ cluster.NameServer }

func (noBuckets) GetBucket(context.Context, string) (cluster.Bucket, error) {
	return cluster.Bucket{}, fault.NoBucket
}

// TestReadyWhileRequestsAreHeld checks for how long a gateway stays ready after each kind of fault,
// and that it answers at once during that time.
func TestReadyWhileRequestsAreHeld(t *testing.T) {
	t.Parallel()
	const holdFor = 50 * time.Second
	for _, tc := range []struct {
		name     string
		holdFor  time.Duration
		fault    func(*stuck)
		readyFor time.Duration // for how long after the fault the gateway must stay ready
	}{
		{"servers hang", holdFor, func(s *stuck) { s.hangs.Store(true) }, holdFor},
		{"mount is lost", holdFor, func(s *stuck) { s.mountLost.Store(true) }, holdFor},
		{"stall", holdFor, func(s *stuck) {
			s.hangs.Store(true)
			s.stalled.Store(true)
		}, 3 * holdFor},
		{"cut off", holdFor, func(s *stuck) { s.cutOff.Store(true) }, 0},
		{"servers hang, none is held", 0, func(s *stuck) {
			s.hangs.Store(true)
			s.stalled.Store(true)
		}, 0},
		{"mount is lost, none is held", 0, func(s *stuck) { s.mountLost.Store(true) }, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := new(stuck)
				c := s.checker(tc.holdFor)
				// Let the fault happen twice. After a recovery, the gateway must stay ready for the
				// whole time again.
				for range 2 {
					if !c.Ready() {
						t.Fatal("not ready without a fault")
					}
					time.Sleep(time.Hour)
					tc.fault(s)

					// Ask once a second until the gateway is not ready. Each "ready" must come at
					// once.
					begin := time.Now()
					for asked := begin; c.Ready(); asked = time.Now() {
						if time.Since(asked) > 0 || time.Since(begin) > time.Hour {
							t.Fatalf("ready after %s, which took %s", time.Since(begin), time.Since(asked))
						}
						time.Sleep(time.Second)
					}
					if got := time.Since(begin); got < tc.readyFor || got > tc.readyFor+readyTimeout {
						t.Errorf("ready for %s, want %s", got, tc.readyFor)
					}

					// End the fault, and let the cached result of the check expire. The constant
					// readyFor, unlike the field of the test case, is the time for which a result
					// is cached.
					for _, b := range []*atomic.Bool{&s.hangs, &s.mountLost, &s.cutOff, &s.stalled} {
						b.Store(false)
					}
					time.Sleep(2 * readyFor)
				}
			})
		})
	}
}

// TestNotReadyBeforeItHasServed checks that a gateway without a name server counts as ready only if
// it has served a request before.
func TestNotReadyBeforeItHasServed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := New(Options{Topology: new(unreachable), HoldFor: time.Minute})
		if c.Ready() {
			t.Error("ready without a name server")
		}
		c.NoteServed()
		if !c.Ready() {
			t.Error("not ready after a request was served")
		}
	})
}
