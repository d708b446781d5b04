package btree

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// names returns the names in the directory of generation g.
func names(t *testing.T, fsys fsbackend.FS, g uint64) []string {
	t.Helper()
	n, err := fsys.List(fsbackend.GenerationDir(testDir, g))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return n
}

// TestGenerations checks that each generation starts from the root of the previous generation, and
// writes only its own files. Old files must be removed when none of their pages is reachable.
func TestGenerations(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fsys := newFS(t)
	m := model{}
	base := Root{}
	lsn := uint64(0)
	for g := uint64(1); g <= 4; g++ {
		// Remember the files of older generations, which must not change.
		old := make(map[string]string)
		for o := uint64(1); o < g; o++ {
			for _, n := range names(t, fsys, o) {
				name := fsbackend.GenerationDir(testDir, o) + "/" + n
				old[name] = string(contents(t, fsys, name))
			}
		}

		// Apply random batches as generation g.
		tr := openTree(t, fsys, func(o *Options) {
			o.Home = g
			o.Base = base
		})
		if tr.Root() != base {
			t.Fatalf("generation %d starts from %+v, want %+v", g, tr.Root(), base)
		}
		for range 15 {
			edits := m.randomEdits(rng)
			lsn++
			if err := tr.Apply(t.Context(), lsn, sorted(edits)); err != nil {
				t.Fatal(err)
			}
			m.edit(edits)
			idle := rng.IntN(2) == 0
			tr.Trim(idle)
			if err := tr.Check(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
		}
		s := tr.Snapshot()
		m.compare(t, s, rng)
		s.Release()

		// An old file may have been removed, but not changed.
		for name, was := range old {
			if _, err := fsys.Stat(name); err == nil && string(contents(t, fsys, name)) != was {
				t.Errorf("generation %d changed %s", g, name)
			}
		}
		base = tr.Root()
		if base.Generation != g {
			t.Fatalf("root of generation %d, want %d", base.Generation, g)
		}
		if err := tr.Close(); err != nil {
			t.Fatal(err)
		}
	}

	// Once every key has been rewritten, the old files have no live pages. They must be removed
	// only when Options.Check allows it.
	allowed := false
	passes := 0 // how many more calls of Check succeed although allowed is false
	denied := fault.New(fault.Stale, "not the owner any more")
	tr := openTree(t, fsys, func(o *Options) {
		o.Home = 5
		o.Base = base
		o.Check = func() error {
			passes--
			if allowed || passes >= 0 {
				return nil
			}
			return denied
		}
	})
	edits := make(map[string]*string)
	for k := range m {
		v := "new " + k
		edits[k] = &v
	}
	before := len(names(t, fsys, 4))
	err := tr.Apply(t.Context(), lsn+1, sorted(edits))
	if errors.Is(err, fault.Stale) {
		// Generation 4 may have had a file without live pages already (as with seed 1771369716).
		// Apply removes that file before it begins, so let one call of Check pass.
		passes = 1
		err = tr.Apply(t.Context(), lsn+1, sorted(edits))
		before = len(names(t, fsys, 4))
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := len(names(t, fsys, 4)); got != before {
		t.Errorf("files were unlinked although Check forbids it: %d of %d left", got, before)
	}
	// Files wait for their removal, so even an empty Apply calls Check, and fails.
	if err := tr.Apply(t.Context(), lsn+2, sorted(nil)); !errors.Is(err, fault.Stale) {
		t.Errorf("apply by a fenced owner: %v, want stale", err)
	}

	// Once Check passes, all files of the older generations go.
	allowed = true
	if err := tr.Apply(t.Context(), lsn+2, sorted(nil)); err != nil {
		t.Fatal(err)
	}
	for g := uint64(1); g <= 4; g++ {
		if left := names(t, fsys, g); len(left) > 0 {
			t.Errorf("generation %d still has %v", g, left)
		}
	}
}

// TestOrphans checks that the first Apply after Open removes tree files that a crash has left in
// the directory of the home generation, and no other files.
func TestOrphans(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	tr := openTree(t, fsys, nil)
	v := "v"
	if err := tr.Apply(t.Context(), 1, sorted(map[string]*string{"a": &v})); err != nil {
		t.Fatal(err)
	}
	if err := tr.Close(); err != nil {
		t.Fatal(err)
	}

	// Of these names, only tree-007 is that of a tree file.
	for _, n := range []string{"tree-007", "tree-x", "manifest"} {
		f, err := fsys.Create(fsbackend.GenerationDir(testDir, 1) + "/" + n)
		if err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
	}
	tr = openTree(t, fsys, nil)
	if err := tr.Apply(t.Context(), 2, sorted(map[string]*string{"b": &v})); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(names(t, fsys, 1), " "), "manifest roots tree-001 tree-x"; got != want {
		t.Errorf("files %q, want %q", got, want)
	}
}

// TestSpaceIsReused makes many checkpoints that each rewrite a tenth of the keys. The files must
// stay at about twice the size of the tree.
func TestSpaceIsReused(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fsys := newFS(t)
	tr := openTree(t, fsys, nil)
	const keys = 5000
	// put writes all keys if n is their number, and otherwise n random keys.
	put := func(lsn uint64, n int) {
		edits := make(map[string]*string)
		for i := range n {
			k := i
			if n < keys {
				k = rng.IntN(keys)
			}
			v := strings.Repeat(string(rune('a'+lsn%26)), 100+rng.IntN(100))
			edits[fmt.Sprintf("bucket/%06d", k)] = &v
		}
		if err := tr.Apply(t.Context(), lsn, sorted(edits)); err != nil {
			t.Fatal(err)
		}
	}
	put(1, keys)
	var peak int64
	for i := range longtest.Size(t, 25, 100) {
		put(uint64(i)+2, keys/10)
		peak = max(peak, fsys.Used())
	}
	tree := int64(tr.Root().Pages) * PageBytes
	t.Logf("tree of %d KiB, files at most %d KiB", tree>>10, peak>>10)
	// Allow two and a half times the size of the tree, and 1 MiB more.
	if peak > 5*tree/2+1<<20 {
		t.Errorf("files grew to %d bytes for a tree of %d", peak, tree)
	}
	if st := tr.Stats(); st.PendingPages != 0 {
		t.Errorf("%d pages await release without a snapshot", st.PendingPages)
	}
}

// TestSnapshotPins checks that the pages of a snapshot are not reused until its release.
func TestSnapshotPins(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	tr := openTree(t, newFS(t), nil)
	batches, after := workload(6)

	// Take a snapshot before each batch.
	var snaps []*Snapshot
	for i, b := range batches {
		snaps = append(snaps, tr.Snapshot())
		if err := tr.Apply(t.Context(), uint64(i), sorted(b)); err != nil {
			t.Fatal(err)
		}
	}
	if tr.Stats().PendingPages == 0 {
		t.Error("snapshots hold no pages")
	}

	// Each snapshot must still show its content. Release them in random order.
	for _, i := range rng.Perm(len(snaps)) {
		equal(t, snaps[i], after[i])
		snaps[i].Release()
	}

	// The next Apply, even an empty one, releases the pages.
	if err := tr.Apply(t.Context(), 99, sorted(nil)); err != nil {
		t.Fatal(err)
	}
	if st := tr.Stats(); st.PendingPages != 0 || st.Snapshots != 0 {
		t.Errorf("after release %+v", st)
	}
}

// TestBadChanges checks that Apply refuses invalid changes without changing the tree, and accepts
// keys and values of the largest sizes.
func TestBadChanges(t *testing.T) {
	t.Parallel()
	tr := openTree(t, newFS(t), nil)
	// Bring the tree to LSN 5.
	if err := tr.Apply(t.Context(), 5, slices.Values([]Change{{Key: []byte("k"), Value: []byte("v")}})); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name    string
		lsn     uint64
		changes []Change
	}{
		{"out of order", 6, []Change{{Key: []byte("b")}, {Key: []byte("a")}}},
		{"twice", 6, []Change{{Key: []byte("b")}, {Key: []byte("b")}}},
		{"long key", 6, []Change{{Key: make([]byte, MaxKeyBytes+1)}}},
		{"long value", 6, []Change{{Key: []byte("b"), Value: make([]byte, MaxValueBytes+1)}}},
		{"older LSN", 4, nil},
	}
	for _, tc := range tests {
		before := tr.Root()
		if err := tr.Apply(t.Context(), tc.lsn, slices.Values(tc.changes)); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: %v, want invalid", tc.name, err)
		}
		if tr.Root() != before {
			t.Errorf("%s: the root moved", tc.name)
		}
	}

	// The extremes are valid: an empty key, the longest value, and the longest key with the longest
	// value that is stored in a leaf.
	limits := []Change{{Key: nil, Value: nil}, {Key: []byte("z"), Value: make([]byte, MaxValueBytes)},
		{Key: slices.Repeat([]byte{'z'}, MaxKeyBytes), Value: make([]byte, maxInlineBytes)}}
	if err := tr.Apply(t.Context(), 6, slices.Values(limits)); err != nil {
		t.Fatal(err)
	}
	s := tr.Snapshot()
	defer s.Release()
	for _, c := range limits {
		if v, ok, err := s.Get(c.Key); !ok || err != nil || len(v) != len(c.Value) {
			t.Errorf("key of %d bytes: %d bytes, %v, %v", len(c.Key), len(v), ok, err)
		}
	}
}

// TestNothingChanges checks that leaves are not written when the changes have no effect: deletes of
// missing keys, and puts of the present value.
func TestNothingChanges(t *testing.T) {
	t.Parallel()
	tr := openTree(t, newFS(t), nil)
	batches, _ := workload(1)
	v := "v"
	batches[0]["one"] = &v
	// Leave out the values that need overflow pages.
	for k := range maps.Clone(batches[0]) {
		if s := batches[0][k]; s != nil && len(*s) > maxInlineBytes {
			delete(batches[0], k)
		}
	}
	if err := tr.Apply(t.Context(), 1, sorted(batches[0])); err != nil {
		t.Fatal(err)
	}

	// Delete a missing key, and put the value that "one" has already.
	writtenBefore := tr.Stats().PagesWritten
	if err := tr.Apply(t.Context(), 2, sorted(map[string]*string{"absent": nil, "one": &v})); err != nil {
		t.Fatal(err)
	}
	if got := tr.Stats().PagesWritten - writtenBefore; got > 4 {
		t.Errorf("%d pages written for no change", got)
	}
}
