package store

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/fake"
)

// TestTidyAfterRestarts checks that old generations do not pile up when each owner writes too
// little for a checkpoint.
func TestTidyAfterRestarts(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			want := map[string]string{}
			const last = 30
			for g := uint64(1); g <= last; g++ {
				o := &fake.Owner{Gen: g}
				if !killed {
					o.Prior = g - 1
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
				// Each owner lives only for a moment, so some directories may pile up. The last one
				// has time to remove all that are not needed.
				life := 10 * time.Millisecond
				maxDirs := last / 2
				if g == last {
					life = time.Minute
					maxDirs = 2
				}
				time.Sleep(life)
				if gens, err := generations(fsys, testDir); len(gens) > maxDirs || err != nil {
					t.Errorf("killed %v: generation %d finds the directories %v, %v", killed, g, gens, err)
				}
				wantContents(t, s, want)
				// For a kill, go on with a copy of the files from before Close.
				if killed {
					fsys = fsys.CrashClone(memfs.Everything)
				}
				mustClose(t, s)
			}
		})
	}
}

// TestTidyInCrashLoop checks that old generations do not pile up when each owner is killed right
// after its only update. Each owner starts from a copy of the files, as a kill would have left
// them.
func TestTidyInCrashLoop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	want := map[string]string{}
	for g := uint64(1); g <= 6*crowdedStarts; g++ {
		fsys, err := fsbackend.NewOS(dir)
		if err != nil {
			t.Fatal(err)
		}
		if !fsbackend.OnLocalDisk(fsys) {
			t.Skip("the temporary directory is not on a local disk")
		}
		if err := fsys.MkdirAll(testDir); err != nil {
			t.Fatal(err)
		}
		next := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: g}))
			defer mustClose(t, s)
			if err := s.Begin(t.Context()); err != nil {
				t.Fatal(err)
			}
			if gens, err := generations(fsys, testDir); len(gens) > crowdedStarts || err != nil {
				t.Errorf("generation %d finds the directories %v, %v", g, gens, err)
			}
			key := fmt.Sprint("key", g)
			want[key] = strings.Repeat(key, 1000)
			mustUpdate(t, s, put(key, want[key]))
			wantContents(t, s, want)
			synctest.Wait()
			if err := os.CopyFS(next, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
		})
		dir = next
	}
}

// TestTidyDeletions checks that deletions free their space although they do not fill the memtable.
func TestTidyDeletions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		want := map[string]string{}
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.SegmentBytes = 16 << 20
		o.LogBytes = 64 << 20
		o.MemtableBytes = 64 << 20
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

		// Delete every third key. Without a call of Checkpoint, their space must come back soon.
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

		// After that the store must come to rest.
		before := s.Stats().Tree.Applies
		time.Sleep(time.Hour)
		if s.Stats().Tree.Applies != before {
			t.Error("an idle store keeps writing its tree")
		}
	})
}
