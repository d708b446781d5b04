package objserver

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// callCounter counts all calls of a mount, except Close. It can also imitate mounts that lack
// holes, or hide them.
type callCounter struct {
	fsbackend.FS
	calls   atomic.Int64
	noHoles bool // punching holes is not supported
	lengths bool // Stat reports a file's length as its allocated space
}

func (c *callCounter) count() *callCounter {
	c.calls.Add(1)
	return c
}

func (c *callCounter) Create(name string) (fsbackend.File, error) {
	return c.count().file(c.FS.Create(name))
}
func (c *callCounter) Open(name string) (fsbackend.File, error) {
	return c.count().file(c.FS.Open(name))
}
func (c *callCounter) OpenRead(name string) (fsbackend.File, error) {
	return c.count().file(c.FS.OpenRead(name))
}
func (c *callCounter) Rename(from, to string) error      { return c.count().FS.Rename(from, to) }
func (c *callCounter) Remove(name string) error          { return c.count().FS.Remove(name) }
func (c *callCounter) MkdirAll(name string) error        { return c.count().FS.MkdirAll(name) }
func (c *callCounter) List(dir string) ([]string, error) { return c.count().FS.List(dir) }
func (c *callCounter) SyncDir(dir string) error          { return c.count().FS.SyncDir(dir) }

// Stat counts the call. If c.lengths is set, it hides holes by reporting a file's length as its
// space.
func (c *callCounter) Stat(name string) (fsbackend.Info, error) {
	info, err := c.count().FS.Stat(name)
	if c.lengths {
		info.Alloc = info.Size
	}
	return info, err
}

// file wraps the result of opening a file, so that the calls of that file are counted too.
func (c *callCounter) file(f fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	return &countedFile{f, c}, nil
}

type countedFile struct {
	fsbackend.File
	c *callCounter
}

func (f *countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.c.count()
	return f.File.ReadAt(p, off)
}
func (f *countedFile) ReadUncachedAt(p []byte, off int64) (int, error) {
	f.c.count()
	return f.File.ReadUncachedAt(p, off)
}
func (f *countedFile) WriteAt(p []byte, off int64) (int, error) {
	f.c.count()
	return f.File.WriteAt(p, off)
}
func (f *countedFile) Datasync() error {
	f.c.count()
	return f.File.Datasync()
}
func (f *countedFile) Sync() error {
	f.c.count()
	return f.File.Sync()
}
func (f *countedFile) Size() (int64, error) {
	f.c.count()
	return f.File.Size()
}
func (f *countedFile) Truncate(size int64) error {
	f.c.count()
	return f.File.Truncate(size)
}
func (f *countedFile) Allocate(off, length int64) error {
	f.c.count()
	return f.File.Allocate(off, length)
}
func (f *countedFile) PunchHole(off, length int64) error {
	f.c.count()
	if f.c.noHoles {
		return fault.New(fault.NotSupported, "no holes")
	}
	return f.File.PunchHole(off, length)
}

// spaceOptions returns options with the default layout of pool files, and a log so large that no
// checkpoint begins by itself.
func spaceOptions(fs fsbackend.FS, generation uint64) Options {
	opts := testOptions(fs, &fake.Owner{Gen: generation})
	opts.Geometry = nil
	opts.MemtableBytes = 32 << 20
	opts.SegmentBytes = 16 << 20
	opts.LogBytes = 128 << 20
	return opts
}

// keepSome creates n objects of a size, makes a checkpoint, and then deletes those for which keep
// returned false. It returns the others, with the seeds of their content.
func keepSome(t testing.TB, s *Server, n, size int, keep func() bool) map[cluster.ObjectID]int {
	t.Helper()
	left := map[cluster.ObjectID]int{}
	var gone []cluster.ObjectID
	for i := range n {
		if id := create(t, s, content(i, size)); keep() {
			left[id] = i
		} else {
			gone = append(gone, id)
		}
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteObjects(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	return left
}

// TestMoveTogether checks that the janitor needs few reads, writes and syncs for each small object
// that it moves, and no call to the mount when nothing has changed since its last round.
func TestMoveTogether(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "counts what one goroutine does with many objects")
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	for _, killed := range []bool{false, true} {
		fs := newFS(t)
		counted := &callCounter{FS: fs}
		s := open(t, spaceOptions(counted, 1))
		left := keepSome(t, s, 4096, 1000, func() bool { return rng.IntN(4) == 0 })
		if killed {
			counted = &callCounter{FS: fs.CrashClone(memfs.Nothing)}
			s = open(t, spaceOptions(counted, 2))
		}

		// A quarter of the objects is left. Count the calls and syncs while the janitor moves them.
		counted.calls.Store(0)
		var syncs atomic.Int64
		counted.FS.(*memfs.FS).OnSync(func(_, _ string) { syncs.Add(1) })
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		moved := s.Stats().Moved
		holes := s.Stats().Pools.PunchedRegions
		calls := counted.calls.Load() - holes
		// Without moves, the janitor would punch about three holes for every four remaining
		// objects.
		if holes > int64(len(left))/2 {
			t.Errorf("killed %v: %d holes, although most objects are moved", killed, holes)
		}
		t.Logf("killed %v: %d objects moved with %d syncs and %d calls", killed, moved, syncs.Load(), calls)
		// Many objects must have moved, with at most one sync for 20 of them, and at most one call
		// for each.
		if moved < 400 || syncs.Load()*20 > moved || calls > moved {
			t.Errorf("killed %v: %d objects moved with %d syncs and %d calls", killed, moved, syncs.Load(), calls)
		}
		for id, n := range left {
			wantBytes(t, s, id, content(n, 1000))
		}
		check(t, s)

		// After a few rounds without work, the janitor must make no more calls.
		if err := s.Checkpoint(t.Context()); err != nil { // finish the store's work, so that it makes no calls either
			t.Fatal(err)
		}
		for range idleRounds + 1 {
			if _, err := s.janitorRound(t.Context(), idleRounds); err != nil {
				t.Fatal(err)
			}
		}
		counted.calls.Store(0)
		for range 100 {
			if more, err := s.janitorRound(t.Context(), idleRounds); more || err != nil {
				t.Fatal(more, err)
			}
		}
		if n := counted.calls.Load(); n > 0 {
			t.Errorf("killed %v: 100 idle rounds made %d calls to the mount", killed, n)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// TestSpaceAfterKill deletes every third object, and kills the server. The next server must give
// their space back, although it must not write to the old files. It must not copy large objects for
// that.
func TestSpaceAfterKill(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "one goroutine writes 100 MiB")
	for _, tc := range []struct {
		size, n int  // the size and the number of the objects
		copies  bool // the janitor may move objects of this size
	}{{3000, 3000, true}, {64 << 10, 512, false}, {8 << 20, 8, false}} {
		options := func(fs *memfs.FS, generation uint64) Options {
			opts := spaceOptions(fs, generation)
			opts.Geometry = func(k pools.Pool) pools.Geometry { // small files, which the objects fill
				g := pools.DefaultGeometry(k)
				g.Regions = 1
				return g
			}
			return opts
		}
		fs := newFS(t)
		s := open(t, options(fs, 1))
		created := 0
		left := keepSome(t, s, tc.n, tc.size, func() bool {
			created++
			return created%3 > 0
		})
		fs = fs.CrashClone(memfs.Nothing)
		before := poolBytes(t, fs)
		s = openChecked(t, options(fs, 2))
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		for id, n := range left {
			wantBytes(t, s, id, content(n, tc.size))
		}
		freed := int64(tc.n-len(left)) * int64(tc.size)
		got := before - poolBytes(t, fs)
		t.Logf("objects of %d bytes: %d bytes were deleted, %d came back, %d objects moved", tc.size, freed, got,
			s.Stats().Moved)
		copiedInVain := !tc.copies && s.Stats().Moved > 0
		if got < freed*8/10 || copiedInVain { // at least 80 % of the deleted bytes must come back
			t.Errorf("objects of %d bytes: %d bytes were deleted, but %d came back, and %d objects moved",
				tc.size, freed, got, s.Stats().Moved)
		}
	}
}

// TestSpaceAfterKillWithoutHoles checks that old files are emptied and removed on a mount that does
// not support holes.
func TestSpaceAfterKillWithoutHoles(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	options := func(fs *memfs.FS, generation uint64) Options {
		opts := testOptions(&callCounter{FS: fs, noHoles: true}, &fake.Owner{Gen: generation})
		opts.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 16, Regions: 4} }
		return opts
	}
	s := open(t, options(fs, 1))
	created := 0
	// Keep two of every five objects.
	left := keepSome(t, s, 256, 60_000, func() bool {
		created++
		return created%5 < 2
	})
	fs = fs.CrashClone(memfs.Nothing)
	s = openChecked(t, options(fs, 2))
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	for id, n := range left {
		wantBytes(t, s, id, content(n, 60_000))
	}
	for k, ps := range s.Stats().Pools.Pools {
		if ps.OldFiles > 0 {
			t.Errorf("pool %d: %d files of the killed server remain", k, ps.OldFiles)
		}
	}
}

// poolBytes returns the space that the pool files take.
func poolBytes(t testing.TB, fs fsbackend.FS) (n int64) {
	t.Helper()
	gen := testDir + "/" + fsbackend.GenDir
	generations, err := fs.List(gen)
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range generations {
		files, _ := fs.List(gen + "/" + g) // this fails for claim files, which are not directories
		for _, name := range files {
			if info, err := fs.Stat(gen + "/" + g + "/" + name); err == nil && strings.HasPrefix(name, "pool-") {
				n += info.Alloc
			}
		}
	}
	return n
}

// TestSpaceAfterKillCrash simulates a power cut before and after every sync while a server gives
// back the space of its killed predecessor.
func TestSpaceAfterKillCrash(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	fs := newFS(t)
	opts := func(fs *memfs.FS, generation uint64) Options {
		o := testOptions(fs, &fake.Owner{Gen: generation})
		o.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 16, Regions: 4} }
		return o
	}

	// The first server leaves sparse files of two object sizes, and payloads that were not swept.
	s := open(t, opts(fs, 1))
	left := keepSome(t, s, 100, 70_000, func() bool { return rng.IntN(3) > 0 })
	small := keepSome(t, s, 120, 2000, func() bool { return rng.IntN(3) > 0 })
	pending := keepSome(t, s, 0, 2000, nil) // creates no object, and returns an empty map
	for i := range 40 {                     // payloads that are only in the log
		pending[create(t, s, content(i, 5000))] = i
	}
	fs = fs.CrashClone(memfs.Nothing)
	s = open(t, opts(fs, 2))

	// While the second server cleans up, keep a crashed copy at each sync, with none, all or some
	// of the unsynced writes.
	var mu sync.Mutex // the log also syncs in the background
	var crashes []*memfs.FS
	hook := func(_, _ string) {
		mu.Lock()
		defer mu.Unlock()
		n := len(crashes)
		crashes = append(crashes, fs.CrashClone([]memfs.Keep{memfs.Nothing, memfs.Everything,
			memfs.Some(seed + uint64(n))}[n%3]))
	}
	fs.OnSync(hook)
	fs.BeforeSync(hook)
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	fs.OnSync(nil)
	fs.BeforeSync(nil)
	if st := s.Stats(); st.Moved == 0 || st.Pools.PunchedRegions == 0 {
		t.Fatalf("%d objects were moved, and %d holes were made", st.Moved, st.Pools.PunchedRegions)
	}

	// Each copy must recover with all objects. A quick run tries every fourth.
	mu.Lock()
	defer mu.Unlock()
	for i, c := range crashes {
		if !longtest.On(t) && i%4 > 0 {
			continue
		}
		s := open(t, opts(c, 3))
		for id, n := range left {
			wantBytes(t, s, id, content(n, 70_000))
		}
		for id, n := range small {
			wantBytes(t, s, id, content(n, 2000))
		}
		for id, n := range pending {
			wantBytes(t, s, id, content(n, 5000))
		}
		check(t, s)
		if t.Failed() {
			t.Fatalf("crash %d of %d", i, len(crashes))
		}
		_ = s.Close(t.Context())
	}
	_ = s.Close(t.Context())
	t.Logf("%d crash points", len(crashes))
}
