package btree

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// compactAll calls Compact until there is nothing more to do.
func compactAll(t *testing.T, tr *Tree, idle bool) {
	t.Helper()
	for range 100 {
		if more, err := tr.Compact(t.Context(), idle); err != nil {
			t.Fatal(err)
		} else if !more {
			return
		}
	}
	t.Fatal("the compaction does not end")
}

// thinned returns a tree from which four in ten keys were deleted. Element 2 of the returned slice
// is the tree's content, because the tree is at LSN 2.
func thinned(t *testing.T, fs *memfs.FS, keys int) (*Tree, []model) {
	if err := errors.Join(fs.SyncDir(""), fs.SyncDir(testDir)); err != nil {
		t.Fatal(err)
	}
	tr := openTree(t, fs, func(o *Options) { o.FileBytes = 4 << 20 })
	// The first batch puts all keys, and the other eight delete. Apply would merge neighbouring
	// leaves that it thins out, so each batch deletes only from leaves that lie apart.
	batches := []map[string]*string{{}, {}, {}, {}, {}, {}, {}, {}, {}}
	for i := range keys {
		k := fmt.Sprintf("bucket/%06d", i)
		batches[0][k] = new(strings.Repeat(k, 30))
		if i%1000 == 5 {
			batches[0][k] = new(strings.Repeat(k, 1200))
		}
		if i*7%10 < 4 {
			batches[1+i/8%8][k] = nil
		}
	}
	after := []model{2: {}}
	for _, edits := range batches {
		if err := tr.Apply(t.Context(), 2, sorted(edits)); err != nil {
			t.Fatal(err)
		}
		after[2].edit(edits)
	}
	return tr, after
}

// TestCompact checks that a tree after deletions takes as little space as a new one, as soon as no
// snapshot needs the old files.
func TestCompact(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "builds large trees")
	fs := newFS(t)
	fresh := newFS(t)
	tr, after := thinned(t, fs, 40_000)
	left := map[string]*string{}
	for k, v := range after[2] {
		left[k] = &v
	}
	if err := openTree(t, fresh, nil).Apply(t.Context(), 1, sorted(left)); err != nil {
		t.Fatal(err)
	}
	before := tr.Snapshot()
	compactAll(t, tr, false)
	if tr.Root() != before.Root() {
		t.Error("a tree under load was compacted")
	}
	compactAll(t, tr, true)
	equal(t, before, after[2])
	before.Release()
	tr.Trim(true)
	if fs.Used() > fresh.Used()*11/10 {
		t.Errorf("the tree takes %d KiB, and a new one %d", fs.Used()>>10, fresh.Used()>>10)
	}
	root := tr.Root()
	compactAll(t, tr, true)
	if tr.Root() != root {
		t.Error("the tree was compacted twice")
	}
	mustBe(t, fs.CrashClone(memfs.Nothing), after, 2, 2)
}

// TestCompactCrash cuts the power before and after each sync of a compaction. The tree must keep
// its content.
func TestCompactCrash(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "builds large trees")
	rng := testseed.Rand(t)
	fs := newFS(t)
	tr, after := thinned(t, fs, 35_000)
	crashes := 0
	crash := func(string, string) {
		crashes++
		mustBe(t, fs.CrashClone(memfs.Some(rng.Uint64())), after, 2, 2)
	}
	fs.OnSync(crash)
	fs.BeforeSync(crash)
	compactAll(t, tr, true)
	crash("", "")
	if crashes < 8 {
		t.Errorf("only %d crashes", crashes)
	}
}

// TestCompactNoSpace checks that a failed compaction leaves the free pages to the next Apply.
func TestCompactNoSpace(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	tr, after := thinned(t, fs, 10_000)
	fs.SetCapacity(fs.Used() + 100<<10)
	if more, err := tr.Compact(t.Context(), true); more || !errors.Is(err, fault.NoSpace) {
		t.Fatal(more, err)
	}
	if err := tr.Apply(t.Context(), 2, sorted(map[string]*string{"bucket/000001": nil})); err != nil {
		t.Fatal(err)
	}
	delete(after[2], "bucket/000001")
	snap := tr.Snapshot()
	defer snap.Release()
	equal(t, snap, after[2])
}

// TestCompactRandom compares a tree with its model while compactions empty random files, between
// random changes and takeovers.
func TestCompactRandom(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fs := newFS(t)
	m := model{}
	tr := openTree(t, fs, nil)
	steps := uint64(40)
	if longtest.On(t) {
		steps = 300
	}
	var leaving *fileSpace // the file that the test has told the running compaction to empty
	for lsn := range steps {
		if rng.IntN(8) == 0 {
			base := tr.Root()
			home := tr.opts.Home + 1
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
			tr = openTree(t, fs, func(o *Options) {
				o.Home = home
				o.Base = base
			})
			leaving = nil
		}
		edits := m.randomEdits(rng)
		m.edit(edits)
		if err := tr.Apply(t.Context(), lsn+1, sorted(edits)); err != nil {
			t.Fatal(err)
		}
		if !tr.compaction.running && len(tr.space.files) > 0 && rng.IntN(2) == 0 {
			leaving = tr.space.files[rng.IntN(len(tr.space.files))]
			leaving.leaving = true
			tr.compaction.running = true
		}
		more, err := tr.Compact(t.Context(), rng.IntN(2) == 0)
		err = errors.Join(err, tr.Check(t.Context(), 0))
		if err != nil {
			t.Fatal(err)
		}
		if !more && leaving != nil {
			if n := leaving.liveCount; n > 0 {
				t.Fatalf("%d pages are left in a file that should be empty", n)
			}
			leaving = nil
		}
		snap := tr.Snapshot()
		m.compare(t, snap, rng)
		snap.Release()
	}
}
