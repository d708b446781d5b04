package store

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
)

// TestTidyAfterRestarts checks that owners which write too little for a checkpoint leave no files.
func TestTidyAfterRestarts(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fsys, want := newFS(t), map[string]string{}
			const last = 30
			for g := uint64(1); g <= last; g++ {
				o := &owner{generation: g}
				if !killed {
					o.prior = g - 1
				}
				s := mustOpen(t, smallOptions(fsys, o))
				if err := s.Begin(t.Context()); err != nil {
					t.Fatal(err)
				}
				if killed {
					key := fmt.Sprint("key", g)
					want[key] = strings.Repeat(key, 1000)
					mustUpdate(t, s, put(key, want[key]))
				}
				life, most := 10*time.Millisecond, last/2
				if g == last {
					life, most = time.Minute, 2
				}
				time.Sleep(life)
				if gens, err := generations(fsys, testDir); len(gens) > most || err != nil {
					t.Errorf("killed %v: generation %d finds the directories %v, %v", killed, g, gens, err)
				}
				wantContents(t, s, want)
				if killed {
					fsys = fsys.CrashClone(memfs.Everything)
				}
				mustClose(t, s)
			}
		})
	}
}

// TestTidyDeletions checks that deletions free their space although they do not fill the memtable.
func TestTidyDeletions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys, want := newFS(t), map[string]string{}
		o := smallOptions(fsys, &owner{generation: 1})
		o.SegmentBytes, o.LogBytes, o.MemtableBytes = 16<<20, 64<<20, 64<<20
		s := mustOpen(t, o)
		defer mustClose(t, s)
		const keys, size = 12_000, 500
		key := func(i int) []byte { return fmt.Appendf(nil, "key%08d", i) }
		mustUpdate(t, s, func(tx *Tx) error {
			for i := range keys {
				tx.Put(key(i), make([]byte, size))
				want[string(key(i))] = string(make([]byte, size))
			}
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		full := fsys.Used()
		mustUpdate(t, s, func(tx *Tx) error {
			for i := 0; i < keys; i += 3 {
				tx.Delete(key(i))
				delete(want, string(key(i)))
			}
			return nil
		})
		time.Sleep(2 * time.Minute)
		if freed := full - fsys.Used(); freed < keys/3*size {
			t.Errorf("%d KiB came back, of %d", freed>>10, keys/3*size>>10)
		}
		wantContents(t, s, want)
		before := s.Stats().Tree.Applies
		if time.Sleep(time.Hour); s.Stats().Tree.Applies != before {
			t.Error("an idle store keeps writing its tree")
		}
	})
}
