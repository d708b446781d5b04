package store

import (
	"fmt"
	"testing"
	"testing/synctest"

	"ostor/internal/testkit/fake"
)

// TestScatteredChangesShareCheckpoints makes the same number of changes three times: to
// neighbouring keys, all over a large tree, and to neighbouring keys again. The scattered changes
// must need only about half as many checkpoints, because the memtable grows for them.
func TestScatteredChangesShareCheckpoints(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys, changes = 20_000, 2000
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		o.SegmentBytes = 8 << 20
		o.LogBytes = 64 << 20
		o.MemtableBytes = 32 << 10
		s := mustOpen(t, o)
		defer mustClose(t, s)
		// set puts n keys in one update. Their numbers are stride apart, and their names end with
		// suffix.
		set := func(from, n, stride int, suffix string) {
			mustUpdate(t, s, func(tx *Tx) error {
				for i := from; i < from+n; i++ {
					tx.Put(fmt.Appendf(nil, "%08d%s", i*stride%keys, suffix), make([]byte, 150))
				}
				return nil
			})
			synctest.Wait()
		}
		// checkpoints makes all changes with one stride, and returns how many checkpoints they
		// caused.
		checkpoints := func(stride int, suffix string) uint64 {
			before := s.Stats().Checkpoints
			for i := 0; i < changes; i += 5 {
				set(i, 5, stride, suffix)
				if got := s.Stats().MemtableBytes; got > 2*o.MemtableBytes {
					t.Fatalf("the memtable has %d bytes", got)
				}
			}
			return s.Stats().Checkpoints - before
		}

		const neighbouring, allOver = 1, 7919 // strides; the second is a prime
		set(0, keys, neighbouring, "")        // makes the large tree
		together := checkpoints(neighbouring, "a")
		scattered := checkpoints(allOver, "b")
		again := checkpoints(neighbouring, "c")
		// The sizes adapt with a delay, so allow for a few checkpoints more or less.
		if scattered > together/2+2 || again < together-3 {
			t.Errorf("%d checkpoints, %d for scattered changes, and then %d", together, scattered, again)
		}
	})
}
