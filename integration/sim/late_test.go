package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/objserver"
	"ostor/pools"
)

// These tests run whole object servers, because those write every kind of file: log, tree, roots,
// reserve, manifest, pools, claim, release and owner.

const objectService = cluster.ServiceID(0x1000000000000001)

var objectDir = discovery.ServiceDir(objectService)

// site is an object service on a mount that several hosts share.
type site struct {
	t      *testing.T
	mount  *memfs.FS
	clock  fake.Uptime
	local  map[uint64]*memfs.FS
	want   map[cluster.ObjectID][]byte // acknowledged objects
	gone   []cluster.ObjectID          // objects that must not exist: deleted, or never acknowledged
	number int                         // how many objects the test has tried to create
}

func newSite(t *testing.T) *site {
	s := &site{t: t, mount: memfs.New(), clock: fake.RunningClock().Uptime(), local: make(map[uint64]*memfs.FS),
		want: make(map[cluster.ObjectID][]byte)}
	for _, d := range []string{"", "control", "control/hosts", "services", objectDir,
		objectDir + "/" + fsbackend.GenDir} {
		if err := errors.Join(s.mount.MkdirAll(d), s.mount.SyncDir(parent(d))); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// server is a process of the service.
type server struct {
	*objserver.Server
	lease *lease.Lease
	fs    fsbackend.FS
}

// start takes the service over on a host, whose view of the mount is fsys.
func (s *site) start(host uint64, fsys fsbackend.FS) (*server, error) {
	if s.local[host] == nil {
		s.local[host] = memfs.New()
	}
	l, err := lease.Acquire(s.t.Context(),
		lease.Options{FS: fsys, Dir: objectDir, Host: host, Boot: 1, Local: s.local[host], Profile: lease.Fast,
			Clock:    s.clock,
			Takeover: true, Logger: quiet})
	if err != nil {
		return nil, err
	}
	// The negative JanitorEvery turns the janitor's own rounds off.
	srv, err := objserver.Open(s.t.Context(),
		objserver.Options{FS: fsys, Dir: objectDir, Owner: l, ID: objectService, SegmentBytes: 256 << 10,
			LogBytes: 2 << 20, MemtableBytes: 256 << 10,
			CacheBytes: 1 << 20, JanitorEvery: -1, Logger: quiet,
			Geometry: func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }})
	if err == nil {
		err = discovery.PublishOwner(fsys, objectDir,
			discovery.Owner{Service: objectService, Host: cluster.HostID(host),
				Generation: cluster.Generation(l.Generation()),
				Addresses:  []string{fmt.Sprintf("tcp:10.0.0.%d:1", host)}})
	}
	if err != nil {
		if srv != nil {
			_ = srv.Close(s.t.Context())
		}
		_ = l.Close()
		return nil, err
	}
	return &server{srv, l, fsys}, nil
}

// mustStart is like start, but fails the test on an error.
func (s *site) mustStart(host uint64, fsys fsbackend.FS) *server {
	s.t.Helper()
	srv, err := s.start(host, fsys)
	if err != nil {
		s.t.Fatalf("start on host %d: %v", host, err)
	}
	return srv
}

// die stops a server as a fatal error does, without writing the release that marks a clean stop.
func (s *site) die(srv *server) {
	srv.lease.Fail(errors.New("test"))
	_ = srv.lease.Close()
	_ = srv.Close(context.Background())
}

// stop stops a server cleanly, with a release.
func (s *site) stop(srv *server) {
	s.t.Helper()
	if err := errors.Join(srv.Close(s.t.Context()), srv.lease.Release(s.t.Context()), srv.lease.Close()); err != nil {
		s.t.Fatal("stop:", err)
	}
}

// create stores a new object with unique content. If the server acknowledges it, verify expects it
// from then on.
func (s *site) create(srv *server, size int) (cluster.ObjectID, error) {
	s.number++
	id := cluster.NewObjectID()
	// The text is longer than 30 bytes, so this many repetitions fill the object.
	data := bytes.Repeat(fmt.Appendf(nil, "object %d %x ", s.number, id), size/30+1)[:size]
	_, err := srv.CreateObject(s.t.Context(), id, int64(size), bytes.NewReader(data))
	if err == nil {
		s.want[id] = data
	}
	return id, err
}

// fill creates small and large objects, and deletes some of them. Halfway, it makes a checkpoint.
func (s *site) fill(srv *server) {
	s.t.Helper()
	for i, size := range []int{1, 100, 5000, 70_000, 200_000, 3_000_000, 300, 130_000} {
		id, err := s.create(srv, size)
		if err != nil {
			s.t.Fatal(err)
		}
		// Delete every third object.
		if i%3 == 1 {
			if err := srv.DeleteObjects(s.t.Context(), []cluster.ObjectID{id}); err != nil {
				s.t.Fatal(err)
			}
			delete(s.want, id)
			s.gone = append(s.gone, id)
		}
		if i == 4 {
			if err := srv.Checkpoint(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
		}
	}
}

// verify reads all objects and runs a scrub.
func (s *site) verify(srv *server, when string) {
	s.t.Helper()
	ctx := s.t.Context()
	for id, want := range s.want {
		b := bytes.NewBuffer(make([]byte, 0, len(want))) // growing the buffer would cost more than the read
		if err := srv.ReadObject(ctx, id, 0, int64(len(want)), b); err != nil || !bytes.Equal(b.Bytes(), want) {
			s.t.Errorf("%s: object %v of %d bytes: got %d bytes, equal %v, %v", when, id, len(want), b.Len(),
				bytes.Equal(b.Bytes(), want), err)
		}
	}
	for _, id := range s.gone {
		if _, err := srv.StatObject(ctx, id); !errors.Is(err, fault.NotFound) {
			s.t.Errorf("%s: object %v should not exist: got %v", when, id, err)
		}
	}
	if err := srv.Scrub(ctx); err != nil {
		s.t.Errorf("%s: scrub: %v", when, err)
	}
	if err := srv.lease.Check(); err != nil {
		s.t.Errorf("%s: %v", when, err)
	}
}

// TestLateWriteAfterTakeover checks that the late writes of a dead owner do no harm. It delays the
// owner's writes to one kind of file. The owner dies, and another host takes over and works. Then
// the writes land. Nothing may change for the new owner and its successors, with or without a
// crash.
func TestLateWriteAfterTakeover(t *testing.T) {
	t.Parallel()
	type kind struct {
		name, glob string
		ops        faultfs.Op
		provoke    func(s *site, srv *server) // causes such writes; nil = starting the server causes them
	}
	// These three functions cause writes. Each expects an error, because its writes are delayed.
	create := func(size int) func(*site, *server) {
		return func(s *site, srv *server) {
			for range 3 {
				id, err := s.create(srv, size)
				if err == nil {
					t.Errorf("a create of %d bytes was acknowledged before its write", size)
				}
				// s.gone lists the objects that must not exist after the takeover.
				s.gone = append(s.gone, id)
			}
		}
	}
	checkpoint := func(s *site, srv *server) {
		if err := srv.Checkpoint(s.t.Context()); err == nil {
			t.Error("a checkpoint succeeded before its write")
		}
	}
	stop := func(s *site, srv *server) {
		if err := errors.Join(srv.Close(s.t.Context()), srv.lease.Release(s.t.Context())); err == nil {
			t.Error("a release succeeded before its write")
		}
	}
	writes := faultfs.OpWrite | faultfs.OpTruncate | faultfs.OpAllocate | faultfs.OpPunch
	for _, k := range []kind{
		{"log", "log-*", writes, create(100)},
		{"tree", "tree-*", writes, checkpoint},
		{"roots", "roots", writes, checkpoint},
		{"pool", "pool-*", writes, create(400_000)},
		{"pool in a sweep", "pool-*", writes, checkpoint},
		{"release", "*.release", writes | faultfs.OpCreate, stop},
		{"unlink", "*", faultfs.OpRemove, nil},
		{"claim", "*.claim", writes, nil},
		{"manifest", "manifest", writes, nil},
		{"owner", "owner", writes, nil},
		{"reserve", "reserve", writes, nil},
		{"first log segment", "log-*", writes | faultfs.OpCreate, nil},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)

				// The first owner stores objects. Then its writes of this kind are delayed, and it
				// dies.
				stuck := new(faultfs.Stuck)
				rule := faultfs.Rule{Ops: k.ops, Name: k.glob, Stuck: stuck}
				old := faultfs.New(s.mount, 1)
				first := s.mustStart(1, old)
				s.fill(first)
				if k.provoke != nil {
					old.Add(rule)
					k.provoke(s, first)
				}
				s.die(first)
				// A case without a provoke function is about writes that happen during a start. So
				// start the service again on host 1, with those writes delayed.
				if k.provoke == nil {
					old.Add(rule)
					srv, err := s.start(1, old)
					if err == nil {
						// The start may succeed only if the delayed calls are removals.
						if k.ops != faultfs.OpRemove {
							t.Error("a server started before its write")
						}
						if _, err := s.create(srv, 100); err != nil {
							t.Error(err)
						}
						// The first checkpoint removes the files of old generations.
						_ = srv.Checkpoint(t.Context())
						synctest.Wait()
						s.die(srv)
					}
				}
				if stuck.Delayed() == 0 {
					t.Fatal("no write is delayed, so this test checks nothing")
				}

				// Host 2 takes over and works, before and after the delayed writes land.
				second := s.mustStart(2, s.mount)
				s.verify(second, "after the takeover")
				s.fill(second)
				// Let the delayed operations take effect. "land" has the result of each.
				land := stuck.Release()
				for _, err := range land {
					if err != nil && !errors.Is(err, fault.Exists) {
						t.Logf("a late operation did not land: %v", err)
					}
				}
				s.verify(second, "after the late writes")
				s.fill(second)
				if err := second.Checkpoint(t.Context()); err != nil {
					t.Error("checkpoint:", err)
				}
				s.verify(second, "after a checkpoint")

				// A third host must find everything after a power cut, whether unsynced data
				// survives or not.
				for _, keep := range []memfs.Keep{memfs.Nothing, memfs.Everything} {
					third := *s
					third.mount = s.mount.CrashClone(keep)
					third.local = make(map[uint64]*memfs.FS)
					srv := third.mustStart(3, third.mount)
					third.verify(srv, "after a power cut")
					third.stop(srv)
				}
				s.stop(second)
				again := s.mustStart(2, s.mount) // the new owner inherits the files
				s.verify(again, "after a clean restart")
				s.stop(again)
				t.Logf("%d operations landed late", len(land))
			})
		})
	}
}

// TestWallClockJumps checks that leases do not depend on the wall clock. It moves a service between
// processes with today's date and processes in the year 2000: after a wait, after a proven exit,
// and after a release.
func TestWallClockJumps(t *testing.T) {
	t.Parallel()
	mount := memfs.New()
	local := map[uint64]*memfs.FS{1: memfs.New(), 2: memfs.New()}
	const dir = "services/0800000000000001"
	if err := errors.Join(mount.MkdirAll(dir), mount.MkdirAll("control/hosts")); err != nil {
		t.Fatal(err)
	}
	acquire := func(t *testing.T, host uint64, clock lease.Clock) *lease.Lease {
		t.Helper()
		l, err := lease.Acquire(t.Context(),
			lease.Options{FS: mount, Dir: dir, Host: host, Boot: 1, Local: local[host], Profile: lease.Fast,
				Clock: clock, Takeover: true, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Check(); err != nil {
			t.Fatal(err)
		}
		return l
	}
	// serve opens and closes a store. That leaves a manifest, so that the next owner need not wait
	// for older generations.
	serve := func(t *testing.T, l *lease.Lease) {
		t.Helper()
		st, err := store.Open(t.Context(),
			store.Options{FS: mount, Dir: dir, Owner: l, SegmentBytes: 64 << 10, LogBytes: 512 << 10,
				MemtableBytes: 64 << 10, CacheBytes: 64 << 10, Logger: quiet})
		if err == nil {
			err = st.Close(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	first := acquire(t, 1, nil) // a nil clock is the real one, and the date is today's
	serve(t, first)
	_ = first.Close() // host 2 has no proof of this exit, so it must wait

	// The wall clock of synctest begins in the year 2000.
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if began.Year() != 2000 {
			t.Fatalf("the clock of the bubble is at %v, want the year 2000", began)
		}
		uptime := fake.RunningClock().Uptime()
		second := acquire(t, 2, uptime)
		want := lease.Fast.Wait()
		if waited := time.Since(began); waited < want || waited > want+lease.Fast.N {
			t.Errorf("taken over after %v, want %v", waited, want)
		}
		serve(t, second)
		time.Sleep(100 * lease.Fast.N) // time for fifty renewals
		if err := second.Check(); err != nil {
			t.Error(err)
		}

		// The next process on the same host can prove that this one has exited, and need not wait.
		_ = second.Close()
		now := time.Now()
		third := acquire(t, 2, uptime)
		if took := time.Since(now); took > lease.Fast.N {
			t.Errorf("the takeover took %v after a proven exit", took)
		}
		serve(t, third)
		if err := errors.Join(third.Release(t.Context()), third.Close()); err != nil {
			t.Error(err)
		}
	})

	// Back at today's date, host 1 finds the release, and need not wait either.
	now := time.Now()
	fourth := acquire(t, 1, nil)
	defer fourth.Close()
	// waiting for the old lease would take longer
	if took := time.Since(now); took > lease.Fast.Validity() {
		t.Errorf("the takeover took %v after a release", took)
	}
	if got := fourth.Generation(); got != 4 {
		t.Errorf("generation %d, want 4", got)
	}
	if _, ok := fourth.Inherits(); ok {
		t.Error("another host inherits the files")
	}
}
