package objserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/pools"
)

const (
	testID  = cluster.ServiceID(0x1000000000000001)
	testDir = "services/1000000000000001"
)

// newFS returns a file system in memory, on which the directories of the test service are durable.
func newFS(t testing.TB) *memfs.FS {
	t.Helper()
	fs := memfs.New()
	dir := testDir + "/" + fsbackend.GenDir
	if err := fs.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, d := range []string{"", "services", testDir, dir} {
		if err := fs.SyncDir(d); err != nil {
			t.Fatal(err)
		}
	}
	return fs
}

// tiny returns a small layout, so that tests fill several pool files: 2 regions of 8 blocks.
func tiny(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// testOptions returns options for a small server with frequent checkpoints and small files. Neither
// its janitor nor its scrub runs by itself.
func testOptions(fs fsbackend.FS, o *fake.Owner) Options {
	return Options{
		FS: fs, Dir: testDir, Owner: o, ID: testID, Geometry: tiny, Logger: quiet(),
		SegmentBytes: 1 << 20, LogBytes: 4 << 20, MemtableBytes: 256 << 10, CacheBytes: 1 << 20,
		JanitorEvery: -1, ScrubEvery: -1,
	}
}

func open(t testing.TB, opts Options) *Server {
	t.Helper()
	s, err := Open(t.Context(), opts)
	if err != nil {
		t.Fatalf("open generation %d: %v", opts.Owner.Generation(), err)
	}
	return s
}

// openChecked opens a server. When the test ends, it checks and closes the server.
func openChecked(t testing.TB, opts Options) *Server {
	s := open(t, opts)
	cleanup.Register(t, func() {
		ctx := context.Background()
		check(t, s)
		if err := s.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return s
}

// check asserts that an idle server is consistent and has no leaks.
func check(t testing.TB, s *Server) {
	t.Helper()
	if err := s.Scrub(context.Background()); err != nil {
		t.Errorf("check: %v", err)
	}

	// Compute from the objects what the stats should say.
	var want, objects, live int64
	needed := neededBlocks(t, s)
	for _, blocks := range needed {
		for _, b := range blocks {
			want += b.pool.BlockBytes()
			live += b.length
		}
	}
	err := s.Objects(context.Background(), cluster.ObjectID{}, func(cluster.ObjectID, int64, int64) bool {
		objects++
		return true
	})
	if err != nil {
		t.Errorf("list objects: %v", err)
	}
	st := settledStats(s, want)
	if st.Allocated != want || st.Objects != objects || st.LiveBytes != live || st.Pinned != 0 {
		t.Errorf("%d objects of %d bytes in %d; stats say %d of %d in %d, %d pinned", objects, live, want, st.Objects,
			st.LiveBytes, st.Allocated, st.Pinned)
	}
}

// settledStats returns the stats of an idle server. allocated is the expected value of
// Stats.Allocated. While a checkpoint sweeps in the background, deleted blocks stay allocated. So
// if the value is higher, settledStats waits for the end of the checkpoint.
func settledStats(s *Server, allocated int64) Stats {
	st := s.Stats()
	if st.Allocated > allocated {
		// An error is ignored, because the caller reports the figure if it is still too high.
		_ = s.Checkpoint(context.Background())
		st = s.Stats()
	}
	return st
}

// neededBlock is a block that an object or a clone needs.
type neededBlock struct {
	pool   pools.Pool
	length int64
}

// neededBlocks returns which blocks of each object somebody needs. It computes that from the ranges
// of all objects and clones, without the records that the server uses for it.
func neededBlocks(t testing.TB, s *Server) map[cluster.ObjectID]map[int]neededBlock {
	t.Helper()
	heads := make(map[cluster.ObjectID]head)
	if err := s.eachHead(context.Background(), cluster.ObjectID{}, func(id cluster.ObjectID, h *head) bool {
		heads[id] = *h
		return true
	}); err != nil {
		t.Fatal(err)
	}
	needed := make(map[cluster.ObjectID]map[int]neededBlock)
	// add marks those blocks of an object as needed that overlap the range [from, to).
	add := func(id cluster.ObjectID, from, to int64) {
		if needed[id] == nil {
			needed[id] = make(map[int]neededBlock)
		}
		at := int64(0)
		h := heads[id]
		for i, k := range h.split() {
			next := min(at+k.BlockBytes(), heads[id].Size)
			if from < next && at < to {
				needed[id][i] = neededBlock{k, next - at}
			}
			at = next
		}
	}

	// An existing object needs all its own blocks, and a clone also needs a range of its origin.
	for id, h := range heads {
		if h.Sharing != isDeleted {
			add(id, 0, h.Size)
		}
		if h.Sharing == isClone {
			add(h.Origin.Object, h.Origin.Offset, h.Origin.Offset+h.Origin.Size)
		}
	}
	return needed
}

// TestCloseLate checks that Close succeeds without running calls, even if its context has ended, so
// that the lease is released. That happens when another service of the process has used up the time
// for the shutdown.
func TestCloseLate(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	id := create(t, s, content(1, 5000))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Close(ctx); err != nil {
		t.Fatalf("close after the end of its context: %v", err)
	}
	s = openChecked(t, testOptions(fs, &fake.Owner{Gen: 2, Prior: 1}))
	wantBytes(t, s, id, content(1, 5000))
}

// content returns size bytes of test data, which depend on the seed n.
func content(n, size int) []byte { return clustertest.Content(n, size) }

// clone clones len(data) bytes at an offset of an object. data is what the clone must contain.
func clone(t testing.TB, s *Server, from cluster.ObjectID, offset int, data []byte) cluster.ObjectID {
	t.Helper()
	id := cluster.NewObjectID()
	info, err := s.CloneObject(t.Context(), id, from, int64(offset), int64(len(data)))
	if err != nil {
		t.Fatalf("clone %d bytes at %d: %v", len(data), offset, err)
	}
	if want := (cluster.ObjectInfo{Size: int64(len(data)), CRC32C: checksum.CRC32C(data)}); info != want {
		t.Fatalf("clone %d bytes at %d: got %+v, want %+v", len(data), offset, info, want)
	}
	return id
}

// create stores data as a new object, and returns its id.
func create(t testing.TB, s *Server, data []byte) cluster.ObjectID {
	t.Helper()
	id := cluster.NewObjectID()
	if _, err := s.CreateObject(t.Context(), id, int64(len(data)), bytes.NewReader(data)); err != nil {
		t.Fatalf("create %d bytes: %v", len(data), err)
	}
	return id
}

// wantBytes reads an object, and ends the test unless it has the bytes want.
func wantBytes(t testing.TB, s *Server, id cluster.ObjectID, want []byte) {
	t.Helper()
	b := bytes.NewBuffer(make([]byte, 0, len(want))) // growing the buffer would cost more than the read
	if err := s.ReadObject(context.Background(), id, 0, int64(len(want)), b); err != nil ||
		!bytes.Equal(b.Bytes(), want) {
		t.Fatalf("read object %v of %d bytes: got %d, equal %v, %v", id, len(want), b.Len(),
			bytes.Equal(b.Bytes(), want), err)
	}
}

// TestConformance runs the contract of an object server twice: with small payloads in the log, and
// with all payloads written straight to blocks.
func TestConformance(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		small int64 // Options.SmallBytes: 0 is the default, and -1 puts no payload in the log
	}{{"small payloads logged", 0}, {"all payloads direct", -1}} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.small < 0 {
				longtest.OrRace(t, "runs the contract a second time")
			}
			clustertest.RunObjectServer(t, func(t *testing.T) cluster.ObjectServer {
				opts := testOptions(newFS(t), &fake.Owner{Gen: 1})
				opts.SmallBytes = tc.small
				opts.Geometry = nil
				opts.MemtableBytes = 1 << 20
				return openChecked(t, opts)
			})
		})
	}
}

// TestReopen checks that objects and deletions survive a restart, whether the next owner inherits
// the files or not.
func TestReopen(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	sizes := []int{1, 4096, 5000, 64 << 10, 129 << 10, 3 << 20, 17<<20 + 3}
	var ids []cluster.ObjectID
	for i, size := range sizes {
		ids = append(ids, create(t, s, content(i, size)))
	}
	gone := create(t, s, content(99, 70_000))
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{gone}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	// A closed server refuses calls, and may be closed again.
	if _, err := s.StatObject(t.Context(), ids[0]); !errors.Is(err, fault.Unavailable) {
		t.Errorf("after close: %v", err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close again: %v", err)
	}

	// verify opens the server for the owner o, and checks the objects and the deletion.
	verify := func(o *fake.Owner) *Server {
		t.Helper()
		s := open(t, testOptions(fs, o))
		for i, size := range sizes {
			wantBytes(t, s, ids[i], content(i, size))
		}
		if _, err := s.StatObject(t.Context(), gone); !errors.Is(err, fault.NotFound) {
			t.Errorf("deleted object: %v", err)
		}
		check(t, s)
		return s
	}
	s = verify(&fake.Owner{Gen: 2, Prior: 1}) // generation 2 inherits the files of generation 1
	a := create(t, s, content(7, 100_000))
	if s.home != 1 {
		t.Errorf("home is %d, want the inherited 1", s.home)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s = verify(&fake.Owner{Gen: 3}) // generation 3 does not inherit, so it only reads the old files
	wantBytes(t, s, a, content(7, 100_000))
	if s.home != 3 {
		t.Errorf("home is %d, want 3", s.home)
	}
	create(t, s, content(8, 100_000))
	check(t, s)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestOldPayloads kills servers whose small objects the sweep has not written yet. The next
// generation keeps the payloads in its tree at first, and then moves them to its own blocks.
func TestOldPayloads(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	opts := testOptions(fs, &fake.Owner{Gen: 1})
	noCheckpoints(&opts)
	s := open(t, opts)
	const n = 300
	var ids []cluster.ObjectID
	for i := range n {
		ids = append(ids, create(t, s, content(i, 1+i*97%20_000)))
	}
	ids = append(ids, create(t, s, content(n, 64<<10)))
	// size returns the size with which object i was created.
	size := func(i int) int {
		if i == n {
			return 64 << 10
		}
		return 1 + i*97%20_000
	}
	for g := uint64(2); g <= 4; g++ { // three kills in a row, each before a checkpoint
		fs = fs.CrashClone(memfs.Some(g))
		opts = testOptions(fs, &fake.Owner{Gen: g})
		noCheckpoints(&opts)
		s = open(t, opts)
		for i, id := range ids {
			wantBytes(t, s, id, content(i, size(i)))
		}
		check(t, s)
	}

	// Delete 50 objects. The janitor must move all others, and remove the files of the killed
	// servers.
	if err := s.DeleteObjects(t.Context(), ids[:50]); err != nil {
		t.Fatal(err)
	}
	if err := s.Checkpoint(t.Context()); err != nil { // writes the old payloads to the tree
		t.Fatal(err)
	}
	check(t, s)
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := s.Stats().Moved; got != int64(len(ids)-50) {
		t.Errorf("moved %d objects, want %d", got, len(ids)-50)
	}
	check(t, s)
	for k, ps := range s.Stats().Pools.Pools {
		if ps.OldFiles != 0 {
			t.Errorf("pool %d: %d files of earlier generations remain", k, ps.OldFiles)
		}
	}

	// The moved objects must survive a crash that loses all unsynced writes.
	fs = fs.CrashClone(memfs.Keep{})
	s = openChecked(t, testOptions(fs, &fake.Owner{Gen: 9}))
	for i, id := range ids[50:] {
		wantBytes(t, s, id, content(i+50, size(i+50)))
	}
}

// TestEvacuate checks that sparse files of an earlier generation are emptied and unlinked, on a
// mount that counts the whole length of a file as used. Files that store.KeepOld protects must stay
// as they are.
func TestEvacuate(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "one goroutine moves 115 MiB")
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	var ids []cluster.ObjectID
	for i := range 40 {
		ids = append(ids, create(t, s, content(i, 1<<20)))
	}
	big := create(t, s, content(100, 75<<20))

	// Of the 40 objects of 1 MiB, keep only numbers 13 to 15.
	if err := s.DeleteObjects(t.Context(), append(ids[:13:13], ids[16:]...)); err != nil {
		t.Fatal(err)
	}

	// With KeepOld, the janitor must copy nothing.
	kept := fs.CrashClone(memfs.Keep{})
	fs = fs.CrashClone(memfs.Keep{})
	used := fs.Used()
	if err := store.KeepOld(kept, testDir); err != nil { // as a rebuild does when objects are lost
		t.Fatal(err)
	}
	s = openChecked(t, testOptions(kept, &fake.Owner{Gen: 2}))
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := kept.Used(); got > used+10<<20 {
		t.Errorf("objects of kept files were copied: %d bytes are used, %d before", got, used)
	}

	// Without KeepOld, it must give the space back.
	s = openChecked(t, testOptions(hiddenHoles.mount(fs), &fake.Owner{Gen: 2}))
	for range 6 {
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		check(t, s)
	}
	for i, id := range ids[13:16] {
		wantBytes(t, s, id, content(13+i, 1<<20))
	}
	wantBytes(t, s, big, content(100, 75<<20))
	if ps := s.Stats().Pools.Pools[8]; ps.OldFiles != 0 { // pool 8 has the blocks of 1 MiB
		t.Errorf("%d old files with 1 MiB blocks remain", ps.OldFiles)
	}
	if got := fs.Used(); got > used-30<<20 {
		t.Errorf("%d bytes are used after the deletion of 37 MiB, %d before", got, used)
	}
}

// TestSpaceComesBack creates and deletes objects in many rounds. The pool files must not grow, and
// must be gone at the end.
func TestSpaceComesBack(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
	var after [2]int64 // the number of files created after the second round, and after the last
	for round := range 12 {
		var ids []cluster.ObjectID
		for i := range 30 {
			ids = append(ids, create(t, s, content(i, 1+(i*7919)%200_000)))
		}
		if err := s.DeleteObjects(t.Context(), ids); err != nil {
			t.Fatal(err)
		}
		// The rounds 0 and 1 set after[0], and all later rounds set after[1].
		after[min(round/2, 1)] = s.Stats().Pools.FilesMade
	}
	if after[1] > after[0]+12 { // the later rounds may add a few files, but must reuse most
		t.Errorf("%d files were created up to the second round, and %d up to the last", after[0], after[1])
	}

	// With all objects deleted, the janitor must remove every file. The next object needs a new
	// one.
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	st := s.Stats().Pools
	for k, ps := range st.Pools {
		if ps.Files != 0 {
			t.Errorf("pool %d still has %d files", k, ps.Files)
		}
	}
	before := st.FilesMade
	create(t, s, content(1, 100))
	if s.Stats().Pools.FilesMade != before+1 {
		t.Error("no new file was created")
	}
}

// TestPins checks that a delete waits for earlier readers, but not for later ones.
func TestPins(t *testing.T) {
	t.Parallel()
	p := newPins()
	id := cluster.NewObjectID()
	freed := 0
	p.afterReaders(id, func() { freed++ })
	if freed != 1 {
		t.Error("not freed immediately, although there are no readers")
	}

	// The next call of afterReaders waits for two readers. A third reader arrives after that call,
	// and delays only the last call. The last call adds 10 to freed instead of 1, so that the two
	// can be told apart.
	first := p.acquire(id)
	second := p.acquire(id)
	p.afterReaders(id, func() { freed++ })
	late := p.acquire(id)
	p.afterReaders(id, func() { freed += 10 })
	p.release(id, first)
	if freed != 1 {
		t.Error("freed before the last earlier reader has ended")
	}
	p.release(id, second)
	if freed != 2 {
		t.Error("not freed after the last earlier reader has ended")
	}
	p.release(id, late)
	if freed != 12 || p.count() != 0 {
		t.Errorf("freed %d, %d groups remain", freed, p.count())
	}
}

// TestPinsLateLookUp covers a reader that pins an object, but reads the object's record only after
// the object was moved. Then the object is deleted. Its new blocks must not be reused while the
// reader reads them, or a scrub would report damage in healthy objects.
func TestPinsLateLookUp(t *testing.T) {
	t.Parallel()
	p := newPins()
	id := cluster.NewObjectID()
	var freed []string
	free := func(what string) func() { return func() { freed = append(freed, what) } }
	want := func(want ...string) {
		t.Helper()
		if !slices.Equal(freed, want) {
			t.Errorf("freed %v, want %v", freed, want)
		}
	}

	// The early reader may know the blocks of all later changes, so nothing is freed before it
	// ends.
	early := p.acquire(id)
	p.afterReaders(id, free("moved"))
	later := p.acquire(id)
	p.afterReaders(id, free("moved again"))
	p.afterReaders(id, free("deleted"))
	latest := p.acquire(id)
	want()
	p.release(id, later)
	want()
	p.release(id, early)
	want("moved", "moved again", "deleted")

	// The latest reader came after those changes, and delays only the next one.
	p.afterReaders(id, free("made anew and deleted"))
	p.release(id, latest)
	want("moved", "moved again", "deleted", "made anew and deleted")
	if n := p.count(); n != 0 {
		t.Errorf("%d objects are still pinned", n)
	}
}

// TestStaleOwner checks that reads, creates and deletes fail with fault.Stale once the lease is
// lost.
func TestStaleOwner(t *testing.T) {
	t.Parallel()
	o := &fake.Owner{Gen: 1}
	s := open(t, testOptions(newFS(t), o))
	id := create(t, s, content(1, 5000))
	o.Lose()
	if _, err := s.StatObject(t.Context(), id); !errors.Is(err, fault.Stale) {
		t.Errorf("stat: %v", err)
	}
	var b bytes.Buffer
	if err := s.ReadObject(t.Context(), id, 0, 10, &b); !errors.Is(err, fault.Stale) || b.Len() > 0 {
		t.Errorf("read: %v, %d bytes", err, b.Len())
	}
	for _, size := range []int{10, 100_000} {
		_, err := s.CreateObject(t.Context(), cluster.NewObjectID(), int64(size), bytes.NewReader(content(2, size)))
		if !errors.Is(err, fault.Stale) {
			t.Errorf("create %d: %v", size, err)
		}
	}
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); !errors.Is(err, fault.Stale) {
		t.Errorf("delete: %v", err)
	}
}

// TestManyExtents reads short ranges and the whole of an object whose record has continuations. A
// short range may read only the chunks that it needs.
func TestManyExtents(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "stores 490 MiB in memory")
	fs := newFS(t)
	opts := testOptions(fs, &fake.Owner{Gen: 1})
	opts.Geometry = nil
	s := openChecked(t, opts)
	const size = 490<<20 + 77
	id := cluster.NewObjectID()
	if _, err := s.CreateObject(t.Context(), id, size, io.LimitReader(&pattern{}, size)); err != nil {
		t.Fatal(err)
	}

	// Read 10 bytes at several offsets. The second continuation begins at 480 MiB, so one range
	// crosses that boundary, and needs two chunks.
	for _, at := range []int64{0, 479<<20 + 1<<20 - 5, 480 << 20, 489 << 20, size - 10} {
		var b bytes.Buffer
		before := s.Stats().Pools
		if err := s.ReadObject(t.Context(), id, at, 10, &b); err != nil {
			t.Fatal(err)
		}
		want := make([]byte, 10)
		_, _ = (&pattern{at}).Read(want)
		if !bytes.Equal(b.Bytes(), want) {
			t.Errorf("at %d: got %x, want %x", at, b.Bytes(), want)
		}
		if st := s.Stats().Pools; st.Preads-before.Preads > 2 || st.ReadBytes-before.ReadBytes > 2*pools.ChunkBytes {
			t.Errorf("10 bytes took %d reads of %d bytes", st.Preads-before.Preads, st.ReadBytes-before.ReadBytes)
		}
	}
	w := &patternChecker{t: t}
	if err := s.ReadObject(t.Context(), id, 0, size, w); err != nil || w.at != size {
		t.Errorf("read %d bytes: %v", w.at, err)
	}
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
		t.Fatal(err)
	}
}

// pattern is a body without an end. Its byte at position i depends on i.
type pattern struct{ at int64 }

func (p *pattern) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = patternByte(p.at + int64(i))
	}
	p.at += int64(len(b))
	return len(b), nil
}

// patternByte returns the byte at position i of a pattern. It mixes four bytes of i, so that bytes
// from a wrong offset are noticed.
func patternByte(i int64) byte { return byte(i) ^ byte(i>>8) ^ byte(i>>16)*3 ^ byte(i>>24)*7 }

// patternChecker is a writer that fails unless it gets the bytes of pattern.
type patternChecker struct {
	t  *testing.T
	at int64
}

func (w *patternChecker) Write(b []byte) (int, error) {
	for i, c := range b {
		if c != patternByte(w.at+int64(i)) {
			return 0, fmt.Errorf("wrong byte at %d", w.at+int64(i))
		}
	}
	w.at += int64(len(b))
	return len(b), nil
}

// noCheckpoints makes the log and the memtable so large that no checkpoint begins by itself.
func noCheckpoints(o *Options) {
	o.MemtableBytes = 32 << 20
	o.LogBytes = 64 << 20
	o.SegmentBytes = 8 << 20
}
