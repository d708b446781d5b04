package btree

import (
	"errors"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// TestFailedHoleLandsLate lets PunchHole fail, and take effect only after further changes. The tree
// must be intact, because it must not have reused the pages of these holes.
func TestFailedHoleLandsLate(t *testing.T) {
	t.Parallel()
	// The first batch puts 2000 keys, the second deletes most of them, and the third puts them
	// again.
	batches, after := thinOut(t, 3, 2000)
	const idle = true
	for name, free := range map[string]func(*Tree){
		"trim":   func(tr *Tree) { tr.Trim(idle) },
		"shrink": func(tr *Tree) { tr.Shrink(t.Context()) },
	} {
		// Each PunchHole fails, and takes effect only at stuck.Release.
		stuck := new(faultfs.Stuck)
		fs := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpPunch, Stuck: stuck})
		tr := openTree(t, fs, func(o *Options) { o.FileBytes = 64 << 20 })
		for i, b := range batches {
			if err := tr.Apply(t.Context(), uint64(i)+1, sorted(b)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if i == 1 { // Punch the holes after the deletions.
				free(tr)
			}
		}
		if landed := stuck.Release(); len(landed) == 0 || errors.Join(landed...) != nil {
			t.Fatalf("%s: the late holes returned %v", name, landed)
		}
		if err := tr.Check(t.Context(), 0); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		snap := tr.Snapshot()
		equal(t, snap, after[3])
		snap.Release()
	}
}

// TestNoApplyOverFailedWrite checks that no later Apply puts pages or a root where a failed write
// may still land.
func TestNoApplyOverFailedWrite(t *testing.T) {
	t.Parallel()
	batches, _ := thinOut(t, 3, 100)
	// Let one write fail, first to a tree file and then to the ring of roots.
	for _, file := range []string{"tree-*", RootsName} {
		fs := faultfs.New(newFS(t), 1)
		tr := openTree(t, fsbackend.NewQuarantine(fs), nil)
		fs.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: file, Count: 1})
		if err := tr.Apply(t.Context(), 1, sorted(batches[0])); err == nil {
			t.Fatalf("%s: the write did not fail", file)
		}
		if err := tr.Apply(t.Context(), 1, sorted(batches[2])); !errors.Is(err, fault.Unavailable) {
			t.Errorf("%s: the next Apply returned %v", file, err)
		}
	}
}
