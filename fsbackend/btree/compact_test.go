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

// thinned returns a tree from which four in ten keys were deleted. The returned slice has the
// expected content by LSN, as mustBe needs it. Only its element 2 is set, because the tree is at
// LSN 2.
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
		if i%1000 == 5 { // A few values need overflow pages.
			batches[0][k] = new(strings.Repeat(k, 1200))
		}
		if i*7%10 < 4 { // This chooses four in ten keys.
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

	// For comparison, build a new tree with only the remaining keys. after[2] has these keys,
	// because the thinned tree is at LSN 2.
	left := map[string]*string{}
	for k, v := range after[2] {
		left[k] = &v
	}
	if err := openTree(t, fresh, nil).Apply(t.Context(), 1, sorted(left)); err != nil {
		t.Fatal(err)
	}

	// Only an idle tree is compacted. A snapshot from before must stay readable meanwhile.
	const idle, underLoad = true, false
	before := tr.Snapshot()
	compactAll(t, tr, underLoad)
	if tr.Root() != before.Root() {
		t.Error("a tree under load was compacted")
	}
	compactAll(t, tr, idle)
	equal(t, before, after[2])

	// Without the snapshot, the tree may take at most a tenth more space than the new one.
	before.Release()
	tr.Trim(idle)
	if fs.Used() > fresh.Used()*11/10 {
		t.Errorf("the tree takes %d KiB, and a new one %d", fs.Used()>>10, fresh.Used()>>10)
	}

	// Another compaction finds nothing to do, and the result survives a crash.
	root := tr.Root()
	compactAll(t, tr, idle)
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
	// crash checks what a power failure at this moment would leave: the content of LSN 2.
	crash := func(string, string) {
		crashes++
		mustBe(t, fs.CrashClone(memfs.Some(rng.Uint64())), after, 2, 2)
	}
	fs.OnSync(crash)
	fs.BeforeSync(crash)
	const idle = true
	compactAll(t, tr, idle)
	crash("", "") // Crash once more at the end. The hook ignores its arguments.
	if crashes < 8 {
		t.Errorf("only %d crashes", crashes)
	}
}

// TestCompactNoSpace checks that a failed compaction leaves the free pages to the next Apply.
func TestCompactNoSpace(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	tr, after := thinned(t, fs, 10_000)

	// Leave 100 KiB of space, which is too little for the compaction.
	fs.SetCapacity(fs.Used() + 100<<10)
	const idle = true
	if more, err := tr.Compact(t.Context(), idle); more || !errors.Is(err, fault.NoSpace) {
		t.Fatal(more, err)
	}

	// A deletion must still succeed, in the free pages of the existing files.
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
		// Now and then, the next generation takes the tree over.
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

		// Half of the time, start a compaction that empties a random file. Then do one step.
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
		// When the compaction ends, the chosen file must be empty.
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
