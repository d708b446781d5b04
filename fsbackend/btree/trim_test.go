package btree

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// thinOut returns batches that alternately put many large values and delete nine in ten keys, so
// that hundreds of neighbouring pages become free. after[i] is the tree's content after i batches.
func thinOut(t *testing.T, steps, keys int) (batches []map[string]*string, after []model) {
	rng := testseed.Rand(t)
	m := model{}
	after = append(after, maps.Clone(m))
	for step := range steps {
		edits := make(map[string]*string)
		for i := range keys {
			k := fmt.Sprintf("bucket/%04d", i)
			switch {
			case step%2 == 0: // Put all keys, with values that just fit into a leaf.
				v := strings.Repeat(string(rune('a'+rng.IntN(26))), maxInlineBytes-rng.IntN(100))
				edits[k] = &v
			case rng.IntN(10) > 0: // In the other steps, delete nine in ten keys.
				edits[k] = nil
			}
		}
		m.edit(edits)
		batches = append(batches, edits)
		after = append(after, maps.Clone(m))
	}
	return batches, after
}

// TestTrim checks that the space of deleted entries goes back to the file system, except for the
// pages that a snapshot needs and those that the next Apply will need.
func TestTrim(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	tr := openTree(t, fs, func(o *Options) { o.FileBytes = 64 << 20 })
	batches, after := thinOut(t, 2, 4000)
	if err := tr.Apply(t.Context(), 1, sorted(batches[0])); err != nil {
		t.Fatal(err)
	}

	// Delete most keys while a snapshot needs them. Trim must free nothing.
	const idle, underLoad = true, false
	snap := tr.Snapshot()
	if err := tr.Apply(t.Context(), 2, sorted(batches[1])); err != nil {
		t.Fatal(err)
	}
	full := fs.Used()
	for tr.Trim(idle) {
	}
	if used := fs.Used(); used != full {
		t.Errorf("%d KiB used, and %d before, although a snapshot needs them", used>>10, full>>10)
	}
	equal(t, snap, after[1])
	snap.Release()

	// Under load, Trim frees space but spares what the next Apply needs.
	tr.Trim(underLoad)
	needed := int64(tr.recentWritten) * PageBytes
	if used := fs.Used(); used < needed || used >= full {
		t.Errorf("%d KiB used after the release, want at least the %d that the next Apply needs, and less than %d",
			used>>10, needed>>10, full>>10)
	}

	// When the tree is idle, only its live pages and a few partly used groups of pages remain.
	for tr.Trim(idle) {
	}
	live := int64(tr.Root().Pages) * PageBytes
	if used := fs.Used(); used > live+4*groupPages*PageBytes {
		t.Errorf("%d KiB used by a tree of %d KiB, %d when it was full", used>>10, live>>10, full>>10)
	}
	if err := tr.Check(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	snap = tr.Snapshot()
	defer snap.Release()
	equal(t, snap, after[2])
}

// TestTrimAfterRestart checks that Trim gives back the space of pages that an earlier process has
// freed.
func TestTrimAfterRestart(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	large := func(o *Options) { o.FileBytes = 64 << 20 }
	tr := openTree(t, fs, large)

	// Put keys and delete most of them, without a Trim.
	batches, after := thinOut(t, 2, 2000)
	for i, b := range batches {
		if err := tr.Apply(t.Context(), uint64(i)+1, sorted(b)); err != nil {
			t.Fatal(err)
		}
	}
	if err := tr.Close(); err != nil {
		t.Fatal(err)
	}

	// After the restart, Trim must give back at least half of the space.
	full := fs.Used()
	tr = openTree(t, fs, large)
	const idle = true
	for tr.Trim(idle) {
	}
	if used := fs.Used(); used > full/2 {
		t.Errorf("%d KiB used, %d before", used>>10, full>>10)
	}
	snap := tr.Snapshot()
	defer snap.Release()
	equal(t, snap, after[2])
}

// TestTrimNothing checks that a tree with a steady load keeps its space, and that a mount which
// cannot punch holes is asked only once.
func TestTrimNothing(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "builds large trees")
	rng := testseed.Rand(t)
	fs := faultfs.New(newFS(t), 1)
	tr := openTree(t, fs, func(o *Options) { o.FileBytes = 64 << 20 })
	// The first batch puts 4000 keys, and the second deletes nine in ten of them.
	batches, _ := thinOut(t, 2, 4000)
	const idle, underLoad = true, false

	// The first round puts all keys. Each later round overwrites up to 1000 random ones.
	const rounds = 40
	for lsn := range uint64(rounds) {
		if err := tr.Apply(t.Context(), lsn, sorted(batches[0])); err != nil {
			t.Fatal(err)
		}
		tr.Trim(underLoad)
		clear(batches[0])
		for range 1000 {
			v := strings.Repeat("v", 1900+rng.IntN(100))
			batches[0][fmt.Sprintf("bucket/%04d", rng.IntN(4000))] = &v
		}
	}
	if n := fs.Seen(faultfs.OpPunch); n > rounds/4 {
		t.Errorf("%d holes in %d rounds of overwrites", n, rounds)
	}

	// Delete most keys, so that Trim has something to punch, and let the mount refuse that.
	if err := tr.Apply(t.Context(), rounds, sorted(batches[1])); err != nil {
		t.Fatal(err)
	}
	fs.Add(faultfs.Rule{Ops: faultfs.OpPunch, Err: fault.NotSupported})
	before := fs.Seen(faultfs.OpPunch)
	for range 3 {
		if tr.Trim(idle) {
			t.Error("there is more to give back on a mount that cannot punch holes")
		}
	}
	if n := fs.Seen(faultfs.OpPunch) - before; n != 1 {
		t.Errorf("%d tries to punch holes, want 1", n)
	}
}

// TestCrashAfterTrim cuts the power before and after each sync, while some of the holes are durable
// and others are not.
func TestCrashAfterTrim(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "builds large trees")
	rng := testseed.Rand(t)
	batches, after := thinOut(t, 8, 1500)
	mem := newFS(t)
	if err := errors.Join(mem.SyncDir(""), mem.SyncDir(testDir)); err != nil {
		t.Fatal(err)
	}
	fs := faultfs.New(mem, 1)
	acked := 0 // the number of batches whose Apply has returned
	// crash checks what a power failure at this moment could leave. The tree must have all
	// acknowledged batches, and may have the one that is being applied.
	crash := func(string, string) {
		for _, keep := range []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(rng.Uint64())} {
			mustBe(t, mem.CrashClone(keep), after, acked, acked+1)
		}
	}
	tr := openTree(t, fs, func(o *Options) { o.FileBytes = 8 << 20 })
	mem.OnSync(crash)
	mem.BeforeSync(crash)
	for i, b := range batches {
		if err := tr.Apply(t.Context(), uint64(i)+1, sorted(b)); err != nil {
			t.Fatal(err)
		}
		acked = i + 1
		idle := i != 3 // The fourth Trim is not idle, so it spares pages for the next Apply.
		tr.Trim(idle)
		crash("", "") // The hook ignores its arguments.
	}
	mem.OnSync(nil)
	mem.BeforeSync(nil)
	if n := fs.Seen(faultfs.OpPunch); n < 3 {
		t.Errorf("only %d holes were punched", n)
	}
}
