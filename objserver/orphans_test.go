package objserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver"
)

const nameDir = "services/0800000000000001"

// onlyServer finds a single object server.
type onlyServer struct{ s *Server }

func (o onlyServer) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) { return o.s, nil }

// openNames opens a real name server on fs.
func openNames(t testing.TB, fs *memfs.FS, generation uint64, objects cluster.ObjectServers) *nameserver.Server {
	t.Helper()
	if err := errors.Join(fs.MkdirAll(nameDir), fs.SyncDir(""), fs.SyncDir("services")); err != nil {
		t.Fatal(err)
	}
	ns, err := nameserver.Open(context.Background(),
		nameserver.Options{FS: fs, Dir: nameDir, Owner: &fake.Owner{Gen: generation}, Objects: objects,
			SegmentBytes: 1 << 20, LogBytes: 8 << 20, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	cleanup.Register(t, func() { _ = ns.Close(context.Background()) })
	return ns
}

// orphanSite is an object server with real name servers.
type orphanSite struct {
	t     testing.TB
	fs    *memfs.FS
	s     *Server
	names []cluster.NameServer
	on    []*memfs.FS  // on[i] is the file system of names[i]
	lapse atomic.Int64 // the next check of the object server's lease sleeps this many ns
}

// orphanOptions returns options with which every object is old enough to be an orphan. Only a call
// of FreeOrphans searches, and it deletes the orphans at once.
func orphanOptions(fs *memfs.FS, generation uint64) Options {
	o := testOptions(fs, &fake.Owner{Gen: generation})
	o.OrphanAge = -time.Minute
	o.OrphanEvery = -1
	o.TrashFor = -1
	return o
}

// newOrphanSite returns an object server with the given number of name servers.
func newOrphanSite(t testing.TB, names int) *orphanSite {
	st := &orphanSite{t: t, fs: newFS(t)}
	opts := orphanOptions(st.fs, 1)
	// A test can delay the next check of the lease by storing a duration in st.lapse.
	opts.Owner = &fake.Owner{Gen: 1, OnCheck: func() { time.Sleep(time.Duration(st.lapse.Swap(0))) }}
	opts.Names = func() ([]cluster.NameServer, error) { return st.names, nil }
	st.s = openChecked(t, opts)
	for range names {
		fs := memfs.New()
		st.on = append(st.on, fs)
		ns := openNames(t, fs, 1, onlyServer{st.s})
		// Without ConfirmNames, a name server never reports an object as unknown if the object is
		// older than the name server.
		if err := ns.ConfirmNames(t.Context()); err != nil {
			t.Fatal(err)
		}
		st.names = append(st.names, ns)
	}
	return st
}

// upload stores an object and gives it a name, as a gateway does.
func upload(ctx context.Context, s *Server, ns cluster.NameServer, key string, data []byte) (cluster.ObjectID, error) {
	l := cluster.Link{Server: testID, Object: cluster.NewObjectID()}
	if err := ns.Guard(ctx, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}); err != nil {
		return l.Object, err
	}
	if _, err := s.CreateObject(ctx, l.Object, int64(len(data)), bytes.NewReader(data)); err != nil {
		return l.Object, err
	}
	_, err := ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: 1,
		Entry: cluster.Entry{Key: key, Modified: time.Now(), Size: int64(len(data)), ETag: "x", Content: l}})
	return l.Object, err
}

// upload stores content(n, 5000+n) under key, on a name server that n selects.
func (st *orphanSite) upload(n int, key string) cluster.ObjectID {
	st.t.Helper()
	id, err := upload(context.Background(), st.s, st.names[n%len(st.names)], key, content(n, 5000+n))
	if err != nil {
		st.t.Fatal(err)
	}
	return id
}

// free runs a search of all objects for orphans, which must succeed.
func (st *orphanSite) free() OrphanReport {
	st.t.Helper()
	r, err := st.s.FreeOrphans(context.Background())
	if err != nil {
		st.t.Fatal(err)
	}
	return r
}

func exists(t testing.TB, s *Server, id cluster.ObjectID) bool {
	t.Helper()
	_, err := s.StatObject(context.Background(), id)
	if err != nil && !errors.Is(err, fault.NotFound) {
		t.Fatal(err)
	}
	return err == nil
}

// TestOrphans checks that a search deletes the objects without a name, and keeps those with a name
// or a guard.
func TestOrphans(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 2)

	// Create 20 objects with a name, one with only a guard, and two orphans.
	var named []cluster.ObjectID
	for i := range 20 {
		named = append(named, st.upload(i, "k"+string(rune('a'+i))))
	}
	guarded := cluster.Link{Server: testID, Object: create(t, st.s, content(50, 100))}
	guard := cluster.Guard{Bucket: 1, Key: "g", Content: guarded, Timeout: time.Hour}
	if err := st.names[1].Guard(t.Context(), guard); err != nil {
		t.Fatal(err)
	}
	orphans := []cluster.ObjectID{create(t, st.s, content(51, 10)), create(t, st.s, content(52, 200_000))}

	// CountOrphans must find the orphans, and delete nothing.
	count, notTrashed, err := st.s.CountOrphans(t.Context())
	if err != nil || count != (cluster.OrphanCount{Examined: 23, Unknown: 2}) || notTrashed != 2 {
		t.Errorf("counted: %+v, %d, %v", count, notTrashed, err)
	}
	if !exists(t, st.s, orphans[0]) {
		t.Fatal("CountOrphans deleted an object")
	}

	// FreeOrphans must delete the two orphans, and nothing else.
	if r := st.free(); r != (OrphanReport{Examined: 23, Trashed: 2, Freed: 2, FreedBytes: 200_010}) {
		t.Errorf("got %+v", r)
	}
	for _, id := range orphans {
		if exists(t, st.s, id) {
			t.Errorf("orphan %v was not deleted", id)
		}
	}
	for i, id := range named {
		wantBytes(t, st.s, id, content(i, 5000+i))
	}
	if !exists(t, st.s, guarded.Object) {
		t.Error("the object of a running upload was deleted")
	}
	if s := st.s.Stats(); s.OrphansFreed != 2 || s.OrphanBytes != 200_010 || s.OrphansTrashed != 2 ||
		s.TrashedObjects != 0 || s.TrashedBytes != 0 {
		t.Errorf("stats: %+v", s)
	}
}

// TestOrphansYoung checks that the name servers are not asked about new objects.
func TestOrphansYoung(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 1)
	st.s.opts.OrphanAge = time.Hour
	id := create(t, st.s, content(1, 10))
	if r := st.free(); r.Examined != 0 || !exists(t, st.s, id) {
		t.Errorf("got %+v", r)
	}
}

// refusing is a name server whose UnknownLinks fails with err. If err is nil, it answers normally,
// and then calls after.
type refusing struct {
	cluster.NameServer
	err   error
	after func()
}

// UnknownLinks returns r.err if that is set. Otherwise it asks the real name server, and then calls
// r.after if that is set.
func (r *refusing) UnknownLinks(ctx context.Context, server cluster.ServiceID,
	ids []cluster.ObjectID) ([]cluster.ObjectID, error) {
	if r.err != nil {
		return nil, r.err
	}
	unknown, err := r.NameServer.UnknownLinks(ctx, server, ids)
	if r.after != nil {
		r.after()
	}
	return unknown, err
}

// TestOrphansUncertain checks that nothing is deleted when a name server does not answer, or when
// the volume changes.
func TestOrphansUncertain(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 2)
	id := create(t, st.s, content(1, 10))

	// In each case, the second name server is replaced by one that fails, or that adds a server to
	// the volume when it has answered.
	whole := st.names
	for _, tc := range []struct {
		name string
		last *refusing
		want fault.Kind
	}{
		{"a server is away", &refusing{NameServer: whole[1], err: fault.New(fault.Unavailable, "away")},
			fault.Unavailable},
		{"a server joins", &refusing{NameServer: whole[1], after: func() {
			st.names = append(slices.Clone(st.names),
				whole[0])
		}}, fault.Unavailable},
	} {
		st.names = []cluster.NameServer{whole[0], tc.last}
		if r, err := st.s.FreeOrphans(t.Context()); !errors.Is(err, tc.want) || r.Freed != 0 || !exists(t, st.s, id) {
			t.Errorf("%s: got %+v, %v", tc.name, r, err)
		}
	}
	st.names = nil
	if _, err := st.s.FreeOrphans(t.Context()); !errors.Is(err, fault.Unavailable) || !exists(t, st.s, id) {
		t.Errorf("without name servers: %v", err)
	}
}

// TestOrphansRace uploads, overwrites and deletes objects during searches for which every object is
// old enough. No acknowledged object may be lost.
func TestOrphansRace(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 2)
	rng := rand.New(rand.NewPCG(testseed.New(t), 3))
	seeds := []uint64{rng.Uint64(), rng.Uint64(), rng.Uint64(), rng.Uint64()}

	// Four writers each overwrite five keys of their own. A key always goes to the same name
	// server.
	var wg sync.WaitGroup
	for w, seed := range seeds {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 1))
			for i := range 30 {
				key := "w" + string(rune('a'+w)) + string(rune('a'+rng.IntN(5)))
				// The number of the writer and the last letter of the key choose the name server.
				ns := st.names[(w+int(key[2]))%2]
				data := content(w*100+i, 1+rng.IntN(9000))
				id, err := upload(context.Background(), st.s, ns, key, data)
				if errors.Is(err, fault.GuardGone) || errors.Is(err, fault.NotFound) {
					continue // the search has deleted the object before it got its name
				}
				if err != nil {
					t.Errorf("upload: %v", err)
					return
				}
				var b bytes.Buffer
				if err := st.s.ReadObject(context.Background(), id, 0, int64(len(data)), &b); err != nil ||
					!bytes.Equal(b.Bytes(), data) {
					t.Errorf("acknowledged object %v: %v", id, err)
				}
			}
		})
	}

	// Search again and again until the writers have ended, and once more after that.
	stop := make(chan struct{})
	go func() {
		wg.Wait()
		close(stop)
	}()
	for running := true; running; {
		select {
		case <-stop:
			running = false
		default:
		}
		if _, err := st.s.FreeOrphans(context.Background()); err != nil {
			t.Fatal(err)
		}
	}

	// Every name must still have its object.
	for _, ns := range st.names {
		page, err := ns.List(context.Background(), cluster.ListRequest{Bucket: 1})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			if !exists(t, st.s, e.Content.Object) {
				t.Errorf("the object of %q was deleted", e.Key)
			}
		}
	}
}

// TestOrphansCrash simulates a power cut during a search for orphans: once after the name server
// has answered, and once after the orphan was deleted. Objects with a name must remain, and the
// orphan must be gone after the next search. The orphan has bytes but no guard, like a real one
// whose guard was lost in a power cut.
func TestOrphansCrash(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	// The power is cut when the name server has answered. If late is set, it is cut after the
	// orphan's deletion instead.
	for _, late := range []bool{false, true} {
		st := newOrphanSite(t, 1)
		id := st.upload(3, "kept")
		lost := cluster.Link{Server: testID, Object: create(t, st.s, content(9, 300_000))}
		clone := func(fs *memfs.FS) *memfs.FS { return fs.CrashClone(memfs.Some(seed)) }
		var objects, names *memfs.FS
		cutPower := func() {
			objects = clone(st.fs)
			names = clone(st.on[0])
		}
		hook := &refusing{NameServer: st.names[0], after: cutPower}
		whole := st.names
		st.names = []cluster.NameServer{hook}
		if r := st.free(); r.Freed != 1 {
			t.Fatalf("got %+v", r)
		}
		if late {
			cutPower()
		}
		st.names = whole

		// Restart both servers from the crashed file systems, and search again.
		after := &orphanSite{t: t, fs: objects}
		opts := orphanOptions(objects, 2)
		opts.Names = func() ([]cluster.NameServer, error) { return after.names, nil }
		after.s = openChecked(t, opts)
		after.names = []cluster.NameServer{openNames(t, names, 2, onlyServer{after.s})}
		want := int64(1) // the search must delete the orphan, unless that was done before the crash
		if late {
			want = 0
		}
		if r := after.free(); r.Freed != want || exists(t, after.s, lost.Object) {
			t.Errorf("late %v: after the crash %+v", late, r)
		}
		wantBytes(t, after.s, id, content(3, 5003))
	}
}

// TestOrphansEmptyNameServer starts a name server on an empty directory instead of its own. That
// server is younger than the objects, so it must not report them as unknown.
func TestOrphansEmptyNameServer(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 1)
	var ids []cluster.ObjectID
	for i := range 506 {
		ids = append(ids, st.upload(i, fmt.Sprint("k", i)))
	}

	// Search with an empty name server in the place of the real one. Nothing may be deleted.
	real := st.names[0]
	st.names = []cluster.NameServer{openNames(t, memfs.New(), 1, onlyServer{st.s})}
	r, err := st.s.FreeOrphans(t.Context())
	if r.Freed > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	st.names = []cluster.NameServer{real}
	for i, id := range ids {
		if !exists(t, st.s, id) {
			t.Fatalf("object %d is lost", i)
		}
	}
}

// TestPrepareCloseDuringSearch checks that a handover does not wait for a search, which may take
// days. PrepareClose stops the regular search. A search by FreeOrphans goes on, and PrepareClose
// must not wait for the orphan job, which is blocked until that search ends.
func TestPrepareCloseDuringSearch(t *testing.T) {
	for name, byCaller := range map[string]bool{"regular": false, "behind a call": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ns := &slowNames{NameServer: openNames(t, memfs.New(), 1, onlyServer{})}
				opts := orphanOptions(newFS(t), 1)
				opts.OrphanEvery = time.Minute
				opts.Names = func() ([]cluster.NameServer, error) { return []cluster.NameServer{ns}, nil }
				s := open(t, opts)
				create(t, s, content(1, 5000))
				call, cut := context.WithCancel(t.Context())
				defer cut()
				if byCaller {
					go func() { _, _ = s.FreeOrphans(call) }()
				}

				// Wait until the regular search is due. One search must then hang in the name
				// server.
				time.Sleep(opts.OrphanEvery + time.Second)
				if n := ns.waiting.Load(); n != 1 {
					t.Fatalf("%d searches run, want 1", n)
				}
				began := time.Now()
				if err := s.PrepareClose(t.Context()); err != nil || time.Since(began) > jobsEndWithin {
					t.Errorf("PrepareClose returned %v after %v", err, time.Since(began))
				}
				// A search that a caller of FreeOrphans has started must go on, and a regular
				// search must have stopped.
				if runs := ns.waiting.Load() == 1; runs != byCaller {
					t.Errorf("a search runs: %v, want %v", runs, byCaller)
				}
				cut()
				if err := s.Close(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// slowNames is a name server that takes an hour for UnknownLinks.
type slowNames struct {
	cluster.NameServer
	waiting atomic.Int32
}

func (n *slowNames) UnknownLinks(ctx context.Context, _ cluster.ServiceID,
	_ []cluster.ObjectID) ([]cluster.ObjectID, error) {
	n.waiting.Add(1)
	defer n.waiting.Add(-1)
	return nil, pause.For(ctx, time.Hour)
}
