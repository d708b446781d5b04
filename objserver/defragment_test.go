package objserver

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// defragOptions returns options for pool files with 4 regions of 8 blocks, and without holes.
func defragOptions(fs *memfs.FS, generation uint64) Options {
	opts := testOptions(noHoles.mount(fs), &fake.Owner{Gen: generation})
	opts.SmallBytes = -1 // write payloads directly to blocks
	opts.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 4} }
	return opts
}

// createSparse creates n objects and deletes most of them at random, so that the rest is spread
// thinly over the regions. It returns the remaining objects with the seeds of their content.
func createSparse(t testing.TB, s *Server, rng *rand.Rand, size, n int) map[cluster.ObjectID]int {
	t.Helper()
	left := map[cluster.ObjectID]int{}
	var gone []cluster.ObjectID
	for i := range n {
		id := create(t, s, content(i, size))
		if rng.IntN(5) == 0 {
			left[id] = i
		} else {
			gone = append(gone, id)
		}
	}
	if err := s.DeleteObjects(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	return left
}

// TestDefragment checks that the janitor frees the space of sparse files without losing an object,
// and that it stops moving objects at some time.
func TestDefragment(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := openChecked(t, defragOptions(fs, 1))
	const size = 256 << 10
	left := createSparse(t, s, rand.New(rand.NewPCG(testseed.New(t), 1)), size, 128)
	before := fs.Used()

	// Run the janitor until a run moves nothing more.
	moved := int64(-1)
	rounds := 0
	for ; moved != s.Stats().Moved; rounds++ {
		moved = s.Stats().Moved
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if rounds > 64 {
			t.Fatal("the janitor does not stop moving objects")
		}
	}
	st := s.Stats()
	live := int64(len(left)) * size
	// Each pool may have one region that is more than half empty. The log and the tree use space,
	// too.
	const twoRegions, logAndTree = 16 * size, 8 << 20
	if after := fs.Used(); after > 2*live+twoRegions+logAndTree || after > before/2 || st.EmptiedRegions == 0 {
		t.Errorf("%d bytes are used for %d, %d before", after, live, before)
	}
	for id, n := range left {
		wantBytes(t, s, id, content(n, size))
	}
	t.Logf("%d rounds moved %d objects and emptied %d regions: %d bytes became %d, %d are live", rounds, st.Moved,
		st.EmptiedRegions, before, fs.Used(), live)
}

// TestDefragmentCrash simulates a power cut before and after every sync of the janitor.
func TestDefragmentCrash(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	fs := newFS(t)
	s := openChecked(t, defragOptions(fs, 1))
	left := createSparse(t, s, rand.New(rand.NewPCG(seed, 2)), 60_000, 64)

	// At each sync, keep a crashed copy with none, all or some of the unsynced writes.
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
	for range 6 {
		if err := errors.Join(s.Collect(t.Context()), s.Checkpoint(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	fs.OnSync(nil)
	fs.BeforeSync(nil)
	if s.Stats().EmptiedRegions == 0 {
		t.Fatal("no region was emptied")
	}

	// Each copy must recover with all remaining objects.
	mu.Lock()
	defer mu.Unlock()
	for i, c := range crashes {
		s := open(t, defragOptions(c, 2))
		for id, n := range left {
			wantBytes(t, s, id, content(n, 60_000))
		}
		check(t, s)
		if t.Failed() {
			t.Fatalf("crash %d of %d", i, len(crashes))
		}
		_ = s.Close(context.Background())
	}
	t.Logf("%d crash points", len(crashes))
}

// TestDefragmentBesideDamage checks that a damaged block stays where it is, and that other blocks
// are moved.
func TestDefragmentBesideDamage(t *testing.T) {
	t.Parallel()
	st := &orphanSite{t: t, fs: newFS(t)}
	st.s = open(t, testOptions(st.fs, &fake.Owner{Gen: 1}))
	st.s.opts.SmallBytes = -1 // write payloads directly to blocks
	var ids []cluster.ObjectID
	for i := range 48 {
		ids = append(ids, create(t, st.s, content(i, 4096)))
	}

	// Delete all objects but four, and damage the payload of the first of these.
	keep := []cluster.ObjectID{ids[25], ids[33], ids[41], ids[42]} // the first object is alone in its region
	const inHeader = false
	damage(t, st, keep[0], inHeader)
	var gone []cluster.ObjectID
	for i, id := range ids {
		if i != 25 && i != 33 && i != 41 && i != 42 {
			gone = append(gone, id)
		}
	}
	if err := st.s.DeleteObjects(t.Context(), gone); err != nil {
		t.Fatal(err)
	}

	// The janitor must move intact objects, and must not make the damaged one look intact.
	for range 8 {
		if err := st.s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if st.s.Stats().Moved == 0 {
		t.Error("no object was moved")
	}
	for i, n := range []int{33, 41, 42} {
		wantBytes(t, st.s, keep[i+1], content(n, 4096))
	}
	if err := st.s.ReadObject(t.Context(), keep[0], 0, 4096, &discard{}); !errors.Is(err, fault.Corrupt) {
		t.Errorf("the damaged object: %v", err)
	}
	if err := st.s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	_ = st.s.Close(t.Context())
}

type discard struct{}

func (*discard) Write(p []byte) (int, error) { return len(p), nil }
