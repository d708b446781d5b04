package store

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// rebuilt is the content of the store that openAnew makes.
var rebuilt = map[string]string{"a": "1", "!b": "2"}

// openAnew makes an older store in fsys, and then opens a store for a rebuild (Options.Anew) with
// the given owner. It fills that store with the entries of the map "rebuilt", but does not call
// Adopt.
func openAnew(t *testing.T, fsys fsbackend.FS, own *fake.Owner) *Store {
	t.Helper()
	old := mustOpen(t, crashOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, old, put("old", "1"))
	old.abandon()
	o := crashOptions(fsys, own)
	o.Anew = true
	s := mustOpen(t, o)
	mustUpdate(t, s, func(tx *Tx) error {
		for k, v := range rebuilt {
			tx.Put([]byte(k), []byte(v))
		}
		return nil
	})
	return s
}

// isAdopted opens the files that a crash has left, and reports whether the rebuilt store is in use.
// The store must either have all of the new content, or fail to open with fault.Corrupt.
func isAdopted(t *testing.T, fsys *memfs.FS) bool {
	t.Helper()
	s, err := Open(t.Context(), crashOptions(fsys, &fake.Owner{Gen: 3}))
	if err != nil {
		if !errors.Is(err, fault.Corrupt) {
			t.Errorf("open: %v", err)
		}
		return false
	}
	defer s.abandon()
	got := contents(t, s)
	// The key "!b" is volatile, so the checkpoint has stored it outside of the store.
	addSwept(t, fsys, got, rebuilt)
	if len(got) != len(rebuilt) || got["a"] != "1" || got["!b"] != "2" {
		t.Errorf("adopted: %q", got)
	}
	return true
}

// TestAdopt cuts the power at each sync of Adopt. A store that is only half rebuilt must not be
// used.
func TestAdopt(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := openAnew(t, fsys, &fake.Owner{Gen: 2})
	var mu sync.Mutex
	var crashes []*memfs.FS
	// At each sync, keep what a power cut would leave: with none and with all of the unsynced data.
	fsys.OnSync(func(string, string) {
		mu.Lock()
		defer mu.Unlock()
		crashes = append(crashes, fsys.CrashClone(memfs.Nothing), fsys.CrashClone(memfs.Everything))
	})
	if err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	fsys.OnSync(nil)
	if !isAdopted(t, fsys.CrashClone(memfs.Nothing)) {
		t.Error("Adopt has returned, but the store is not in use after a power cut")
	}
	mustClose(t, s)

	// The rebuilt store must count as adopted after some of the power cuts, but not after all of
	// them.
	mu.Lock()
	defer mu.Unlock()
	adopted := 0
	for _, c := range crashes {
		if isAdopted(t, c) {
			adopted++
		}
	}
	if adopted == 0 || adopted == len(crashes) {
		t.Errorf("adopted after %d of %d power cuts", adopted, len(crashes))
	}

	// A store that was opened in the ordinary way cannot be adopted.
	s = mustOpen(t, crashOptions(fsys, &fake.Owner{Gen: 3, Prior: 2}))
	if err := s.Adopt(t.Context()); !errors.Is(err, fault.Invalid) {
		t.Errorf("adopt a store that is in use: %v", err)
	}
	mustClose(t, s)
}

// TestAdoptFails makes each of Adopt's changes to the file system fail in turn. If Adopt returns
// nil, a recovery after a power cut must use the rebuilt store. Otherwise the owner must know of
// the error.
func TestAdoptFails(t *testing.T) {
	t.Parallel()
	for n := 0; ; n++ {
		under := newFS(t)
		own := &fake.Owner{Gen: 2}
		f := faultfs.New(under, 1)
		s := openAnew(t, f, own)
		f.Add(faultfs.Rule{Ops: faultfs.Changes, Skip: n, Count: 1})
		err := s.Adopt(t.Context())
		fired := f.Fired() > 0
		if err == nil && !isAdopted(t, under.CrashClone(memfs.Nothing)) {
			t.Errorf("operation %d failed: no error, and the store is not in use", n)
		}
		s.abandon() // waits for the checkpoint, which may have failed
		if err != nil && own.Failure() == nil {
			t.Errorf("operation %d failed: %v, and the owner does not know", n, err)
		}
		// If no fault was injected, Adopt makes at most n changes, and the earlier rounds have made
		// each of them fail once. Adopt must make at least five changes.
		if !fired {
			if err != nil || n < 5 {
				t.Errorf("after %d operations: %v", n, err)
			}
			return
		}
	}
}

// TestRightEnds makes the owner lose its right to write at each check of that right in turn, while
// it opens a store, makes a checkpoint, or adopts a store. Without the right, the owner must
// neither remove files nor adopt a store. The next owner must find every update.
func TestRightEnds(t *testing.T) {
	t.Parallel()
	for _, anew := range []bool{false, true} {
		for n := int64(1); ; n++ {
			under := newFS(t)
			own := &fake.Owner{Gen: 2}
			// the owner loses its right to write at the check that brings this to 0
			var checksLeft atomic.Int64
			own.OnCheck = func() {
				if checksLeft.Add(-1) == 0 {
					own.Lose()
				}
			}
			f := faultfs.New(under, 1)
			// forbid fails the test if an operation on a file happens after the owner has lost its
			// right to write. Its rule only delays the operation by a nanosecond, in order to
			// observe it.
			forbid := func(op faultfs.Op, name string) {
				f.Add(faultfs.Rule{Ops: op, Name: name, Delay: 1, Then: func() {
					if own.Lost() {
						t.Errorf("anew %v, check %d: %s was changed without the right", anew, n, name)
					}
				}})
			}
			for _, name := range []string{"log-*", "roots", "manifest"} {
				forbid(faultfs.OpRemove, fsbackend.GenerationDir(testDir, 1)+"/"+name)
			}

			// Let the owner lose its right to write at the nth check.
			var s *Store
			var err error
			if anew {
				s = openAnew(t, f, own)
				forbid(faultfs.OpCreate, "manifest")
				checksLeft.Store(n)
				err = s.Adopt(t.Context())
			} else {
				old := mustOpen(t, crashOptions(f, &fake.Owner{Gen: 1}))
				mustUpdate(t, old, put("a", strings.Repeat("v", 3000)))
				old.abandon()
				forbid(faultfs.OpCreate, "roots")
				checksLeft.Store(n)
				if n == 1 {
					own.Lose()
				}
				s, err = Open(t.Context(), crashOptions(f, own))
				if err == nil {
					err = s.Checkpoint(t.Context())
				}
			}
			if s != nil {
				s.abandon()
			}
			lost := own.Lost()
			failedAsStale := lost && errors.Is(err, fault.Stale)
			if err != nil && !failedAsStale {
				t.Errorf("anew %v, check %d: the right was lost: %v, got %v", anew, n, lost, err)
			}
			if !anew {
				next := mustOpen(t, crashOptions(under, &fake.Owner{Gen: 3}))
				if got := contents(t, next); len(got["a"]) != 3000 {
					t.Errorf("check %d: the next owner finds %d keys", n, len(got))
				}
				next.abandon()
			}
			// If the owner has not lost its right to write, the run has fewer than n checks. The
			// earlier rounds have tried all of them.
			if !lost {
				break
			}
		}
	}
}
