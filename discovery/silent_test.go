package discovery

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// freezable is a server that can be frozen. Its calls then fail after five seconds, as calls of
// package rpc do. It counts its calls.
type freezable struct {
	cluster.NameServer
	cluster.ObjectServer
	frozen atomic.Bool
	calls  atomic.Int64
	now    atomic.Int64 // the number of calls that are running
	most   atomic.Int64 // the highest number of calls that ran at the same time
}

// answerWithin is how long a call to a slow or frozen fake server takes.
const answerWithin = 5 * time.Second

// answer counts a call. If the server is frozen, it waits for answerWithin and returns a timeout.
func (s *freezable) answer() error {
	s.calls.Add(1)
	n := s.now.Add(1)
	defer s.now.Add(-1)
	for { // Record n in s.most if n is a new maximum.
		most := s.most.Load()
		if n <= most || s.most.CompareAndSwap(most, n) {
			break
		}
	}
	if s.frozen.Load() {
		time.Sleep(answerWithin)
		return fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "rpc")
	}
	return nil
}

// Ping always succeeds, because only the storage of the server hangs, and not its process.
func (s *freezable) Ping(context.Context) error { return nil }

func (s *freezable) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return wire.ServeName(ctx, s, op, request, reply[:0])
}

func (s *freezable) GetBucket(context.Context, string) (cluster.Bucket, error) {
	return cluster.Bucket{}, s.answer()
}

func (s *freezable) CreateBucket(context.Context, cluster.Bucket) (cluster.Bucket, error) {
	return cluster.Bucket{}, s.answer()
}

func (s *freezable) CreateObject(_ context.Context, _ cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	if _, err := io.Copy(io.Discard, body); err != nil {
		return cluster.ObjectInfo{}, err
	}
	return cluster.ObjectInfo{Size: size}, s.answer()
}

// withFreezable runs a test in a synctest bubble, with a volume of one name server and three
// object servers. All of them can be frozen.
func withFreezable(t *testing.T,
	run func(t *testing.T, tp *Topology, fsys fsbackend.FS, servers map[cluster.ServiceID]*freezable)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 3) // one name server and three object servers
		servers := map[cluster.ServiceID]*freezable{}
		for _, id := range append(v.Objects(), v.Names...) {
			servers[id] = &freezable{}
			start(t, fsys, id, 1, "tcp:"+id.String()) // 1 is the server's generation
		}
		tp, err := New(Options{FS: fsys, Volume: v.ID,
			DialName: func(_ context.Context, _ Owner, id cluster.ServiceID) (wire.Caller, error) {
				return servers[id], nil
			},
			DialObject: func(_ context.Context, _ Owner, id cluster.ServiceID) (cluster.ObjectServer, error) {
				return servers[id], nil
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = tp.Close() }()
		run(t, tp, fsys, servers)
	})
}

// TestSilentServer freezes a name server with many callers. The running calls wait for the timeout.
// After that, one call at a time tries the server, and all others fail soon. Calls succeed
// again when the server continues, or when another generation answers.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]bool{"reads": false, "writes": true} {
		t.Run(name, func(t *testing.T) { silentServer(t, write) })
	}
}

// silentServer is the body of TestSilentServer. Its calls are changes if write is true, and
// otherwise reads.
func silentServer(t *testing.T, write bool) {
	withFreezable(t, func(t *testing.T, tp *Topology, fsys fsbackend.FS, servers map[cluster.ServiceID]*freezable) {
		id := tp.Volume().Names[0]
		server := servers[id]
		// ask makes one call, and returns how long it has taken.
		ask := func() (time.Duration, error) {
			ns, err := tp.NameServerOfBucket("b")
			if err != nil {
				t.Fatal(err)
			}
			begin := time.Now()
			if write {
				_, err = ns.CreateBucket(t.Context(), cluster.Bucket{})
			} else {
				_, err = ns.GetBucket(t.Context(), "b")
			}
			return time.Since(begin), err
		}
		if _, err := ask(); err != nil {
			t.Fatal(err)
		}

		// The calls that are in flight when the server freezes wait for their timeout.
		server.frozen.Store(true)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if took, err := ask(); !errors.Is(err, fault.Unavailable) || took > answerWithin+time.Second {
					t.Errorf("on its way when the server froze: %v after %v", err, took)
				}
			})
		}
		wg.Wait()

		// For the next 60 s, only one trial at a time reaches the server. All other calls fail
		// quickly.
		before := server.calls.Load()
		// server.most is the largest number of calls that were in the server at the same time.
		server.most.Store(0)
		var quick atomic.Int64
		for range 50 {
			for range 20 {
				wg.Go(func() {
					took, err := ask()
					if !errors.Is(err, fault.Unavailable) || took > answerWithin {
						t.Errorf("while it is frozen: %v after %v", err, took)
					}
					if took <= trialWait {
						quick.Add(1)
					}
				})
			}
			time.Sleep(1200 * time.Millisecond)
		}
		wg.Wait()
		trials := server.calls.Load() - before
		if trials < 8 || trials > 12 {
			t.Errorf("in 60 s %d calls reached the server, want about one every 6 s", trials)
		}
		if most := server.most.Load(); most != 1 {
			t.Errorf("%d calls reached the server at the same time, want 1", most)
		}
		if got := quick.Load(); got != 1000-trials {
			t.Errorf("%d of 1000 calls failed soon, want all but the %d trials", got, trials)
		}

		// When the server resumes, concurrent calls all succeed at once.
		server.frozen.Store(false)
		time.Sleep(trialPause)
		for range 10 {
			wg.Go(func() {
				if took, err := ask(); err != nil || took != 0 {
					t.Errorf("after it woke up: %v after %v", err, took)
				}
			})
		}
		wg.Wait()
		// The server freezes again, and another process takes over the service.
		server.frozen.Store(true)
		if _, err := ask(); err == nil {
			t.Fatal("not frozen")
		}
		servers[id] = &freezable{}
		// The server runs as generation 2, at the address "tcp:elsewhere".
		start(t, fsys, id, 2, "tcp:elsewhere")
		time.Sleep(1100 * time.Millisecond) // until a poll has found the new owner
		if took, err := ask(); err != nil || took != 0 {
			t.Errorf("after the takeover: %v after %v", err, took)
		}

		// A call to the old owner fails after another takeover. That must not count against the new
		// owner.
		time.Sleep(trialPause)
		servers[id].frozen.Store(true)
		wg.Go(func() {
			took, err := ask()
			if write && err == nil {
				t.Errorf("a change with an unknown outcome has succeeded after %v", took)
			}
			readWasRetried := err == nil && took == answerWithin
			if !write && !readWasRetried {
				t.Errorf("on its way during the takeover: %v after %v", err, took)
			}
		})
		synctest.Wait()
		servers[id] = &freezable{}
		start(t, fsys, id, 3, "tcp:third")
		time.Sleep(answerWithin + trialPause/5) // until just after the old call has timed out
		if took, err := ask(); err != nil || took != 0 {
			t.Errorf("after the old owner's silence: %v after %v", err, took)
		}
		wg.Wait()
	})
}

// TestBusyServer lets one call time out while the server answers other calls. The server must not
// count as silent, so the next call must succeed.
func TestBusyServer(t *testing.T) {
	withFreezable(t, func(t *testing.T, tp *Topology, _ fsbackend.FS, servers map[cluster.ServiceID]*freezable) {
		server := servers[tp.Volume().Names[0]]
		ns, err := tp.NameServerOfBucket("b")
		if err != nil {
			t.Fatal(err)
		}

		// Only the first call finds the server frozen.
		server.frozen.Store(true)
		var slow sync.WaitGroup
		slow.Go(func() {
			if _, err := ns.CreateBucket(t.Context(), cluster.Bucket{}); !errors.Is(err, fault.Unavailable) {
				t.Errorf("the slow call: %v", err)
			}
		})
		synctest.Wait()
		server.frozen.Store(false)
		ask := func() {
			if _, err := ns.GetBucket(t.Context(), "b"); err != nil {
				t.Errorf("another call: %v", err)
			}
		}

		// One call succeeds just before the slow call times out, and one must succeed right after.
		time.Sleep(answerWithin - time.Millisecond)
		ask()
		slow.Wait()
		ask()
	})
}

// TestSilentObjectServer freezes one of three object servers. Its process still answers pings.
// Writes must go to the others, and only one write tries the frozen server from time to time.
func TestSilentObjectServer(t *testing.T) {
	withFreezable(t, func(t *testing.T, tp *Topology, _ fsbackend.FS, servers map[cluster.ServiceID]*freezable) {
		ids := tp.Volume().Objects()
		// put uploads an object to the server that PlaceObject chooses. It returns that server, and
		// how long the upload has taken.
		put := func(seed int) (cluster.ServiceID, time.Duration, error) {
			id, err := tp.PlaceObject(StandardClass, uint64(seed))
			if err != nil {
				t.Fatal(err)
			}
			s, err := tp.ObjectServer(id)
			if err != nil {
				t.Fatal(err)
			}
			begin := time.Now()
			_, err = s.CreateObject(t.Context(), cluster.NewObjectID(), 4, bytes.NewReader([]byte("body")))
			return id, time.Since(begin), err
		}
		servers[ids[1]].frozen.Store(true)
		failed := 0
		slow := 0
		for i := range 600 { // the pauses add up to a minute
			id, took, err := put(i)
			if err != nil {
				failed++
				if id != ids[1] || took > answerWithin {
					t.Errorf("a write to %s: %v after %v", id, err, took)
				}
				if took > 0 {
					slow++
				}
			}
			time.Sleep(100 * time.Millisecond)
		}
		// Only the occasional write that tries the frozen server may fail, and only after a wait.
		if failed > 15 || failed == 0 || slow != failed {
			t.Errorf(
				"%d of 600 writes failed, %d of them after a wait: want some that tried the server, and only those",
				failed, slow)
		}

		// The server recovers. After Options.SkipFor it gets objects again.
		servers[ids[1]].frozen.Store(false)
		time.Sleep(6 * time.Second)
		used := false
		for i := range 30 {
			id, _, err := put(i)
			used = used || id == ids[1]
			if err != nil {
				t.Error(err)
			}
		}
		if !used {
			t.Error("the server that woke up gets no new objects")
		}
	})
}

// TestServiceMadeAnew simulates the loss of an object server's directory, after which its
// generations start again at 1. The lower generation must be accepted, but only after backwardsFor,
// because until then the mount may just lag behind.
func TestServiceMadeAnew(t *testing.T) {
	withFreezable(t, func(t *testing.T, tp *Topology, fsys fsbackend.FS, servers map[cluster.ServiceID]*freezable) {
		id := tp.Volume().Objects()[0]
		// The server runs as generation 7, at the address "tcp:newer".
		start(t, fsys, id, 7, "tcp:newer")
		put := func() error {
			s, err := tp.ObjectServer(id)
			if err == nil {
				_, err = s.CreateObject(t.Context(), cluster.NewObjectID(), 1, bytes.NewReader([]byte{1}))
			}
			return err
		}
		time.Sleep(3 * time.Second)
		if err := put(); err != nil {
			t.Fatal(err)
		}

		// Remove generation 7, so that the mount shows generation 1 again.
		gen := ServiceDir(id) + "/" + fsbackend.GenDir
		newest := fsbackend.GenerationName(7)
		for _, name := range []string{newest + claimSuffix, newest + "/" + fsbackend.OwnerName} {
			if err := fsys.Remove(gen + "/" + name); err != nil {
				t.Fatal(err)
			}
		}
		r := tp.remoteObjectLocked(id)
		r.drop(r.current.Load()) // as if the server's process had exited
		time.Sleep(backwardsFor / 2)
		if err := put(); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("soon after: %v", err)
		}
		time.Sleep(backwardsFor)
		if err := put(); err != nil {
			t.Errorf("later: %v", err)
		}
	})
}
