package store

import (
	"fmt"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/fake"
)

// TestCountEntries puts or deletes a range of keys in each step, and counts the entries while the
// changes are still in the memtable. The count must be exact for few changes, and within a slack
// when it is estimated from a sample.
func TestCountEntries(t *testing.T) {
	t.Parallel()
	o := crashOptions(memfs.New(), &fake.Owner{Gen: 1})
	// These sizes are so large that the store starts no checkpoint by itself.
	o.SegmentBytes = 4 << 20
	o.MemtableBytes = 16 << 20
	o.LogBytes = 16 << 20
	s := mustOpen(t, o)
	for _, step := range []struct {
		name        string
		from, to    int
		delete      bool
		want, slack int64
	}{
		{name: "new keys", to: 100, want: 100},
		{name: "half of them overwrite", from: 50, to: 150, want: 150},
		{name: "half of them exist", from: 100, to: 200, delete: true, want: 100},
		{name: "a sample in a small tree", to: 20_000, want: 20_000, slack: 5},
		// Here each sampled key stands for 3000/largeTreeSamples changes, so the slack is worth one
		// sample.
		{name: "a sample in a large tree", from: 19_000, to: 22_000, want: 22_000, slack: 3000 / largeTreeSamples},
	} {
		mustUpdate(t, s, func(tx *Tx) error {
			for i := step.from; i < step.to; i++ {
				if key := fmt.Appendf(nil, "k%05d", i); step.delete {
					tx.Delete(key)
				} else {
					tx.Put(key, nil)
				}
			}
			return nil
		})
		var n int64
		err := s.View(func(sn *Snapshot) (err error) {
			n, err = sn.CountEntries()
			return err
		})
		if err != nil || n < step.want-step.slack || n > step.want+step.slack {
			t.Errorf("%s: %d entries, %v, want %d", step.name, n, err, step.want)
		}
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
