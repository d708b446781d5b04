package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// watchedStore returns an open store with keys in its tree, and others only in its log.
func watchedStore(t *testing.T, fsys fsbackend.FS) (s *Store, want map[string]string) {
	s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	t.Cleanup(func() { _ = s.Close(context.Background()) }) // the test's damage may make Close fail
	want = map[string]string{}
	for i := range 60 {
		key := fmt.Sprintf("key %02d", i)
		want[key] = strings.Repeat("v", 300)
		mustUpdate(t, s, put(key, want[key]))
		// A checkpoint writes the first 50 keys to the tree.
		if i != 49 {
			continue
		}
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return s, want
}

// TestFileWatchFindsDamage damages or removes one file of an open store at a time. The next check
// must report fault.Corrupt with the name of that file.
func TestFileWatchFindsDamage(t *testing.T) {
	t.Parallel()
	home := fsbackend.GenerationDir(testDir, 1) + "/"
	ring := home + btree.RootsName
	tree := home + "tree-001"
	log := home + redolog.SegmentName(1)

	// These functions make the damage. flipRoot damages both copies of the newest root.
	flipRoot := func(t *testing.T, fsys *memfs.FS, s *Store) {
		slot := int64(s.tree.Root().TxID%btree.RingSlots) * btree.RingSlotBytes
		flipAt(t, fsys, ring, slot+20)
		flipAt(t, fsys, ring, slot+btree.RingCopyOffset+20)
	}
	flipPage := func(page func(btree.Root) btree.PageID) func(*testing.T, *memfs.FS, *Store) {
		return func(t *testing.T, fsys *memfs.FS, s *Store) {
			// The low bits of a page id are the number of the page in its file.
			flipAt(t, fsys, tree, int64(page(s.tree.Root())&0xffff)*btree.PageBytes+100)
		}
	}
	flipLog := func(off int64) func(*testing.T, *memfs.FS, *Store) {
		return func(t *testing.T, fsys *memfs.FS, _ *Store) { flipAt(t, fsys, log, off) }
	}
	remove := func(name string) func(*testing.T, *memfs.FS, *Store) {
		return func(t *testing.T, fsys *memfs.FS, _ *Store) {
			if err := fsys.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	cut := func(name string) func(*testing.T, *memfs.FS, *Store) {
		return func(t *testing.T, fsys *memfs.FS, _ *Store) {
			f, err := fsys.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(f.Truncate(btree.PageBytes), f.Close()); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, test := range map[string]struct {
		damage func(*testing.T, *memfs.FS, *Store)
		file   string
		saved  bool // the check repairs the damage with a checkpoint, so a later crash loses nothing
	}{
		"ring is removed":    {remove(ring), ring, false},
		"root is damaged":    {flipRoot, ring, true},
		"tree is removed":    {remove(tree), "tree-001", false},
		"tree is cut":        {cut(tree), tree, false},
		"directory of files": {flipPage(func(r btree.Root) btree.PageID { return r.Directory }), tree, false},
		"page of keys":       {flipPage(func(r btree.Root) btree.PageID { return r.Page }), tree, false},
		"log is removed":     {remove(log), log, false},
		"log is cut":         {cut(log), log, false},
		"header of the log":  {flipLog(20), log, false},
		"record of the log":  {flipLog(redolog.HeaderBytes + 60), log, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fsys := newFS(t)
			s, want := watchedStore(t, fsys)
			w := s.WatchFiles()
			// The checks are an hour apart, so that each one reads all records and pages.
			later := time.Now().Add(time.Hour)
			if err := w.checkAt(t.Context(), later); err != nil {
				t.Fatalf("before the damage: %v", err)
			}
			test.damage(t, fsys, s)
			err := w.checkAt(t.Context(), later.Add(time.Hour))
			if !errors.Is(err, fault.Corrupt) || !strings.Contains(err.Error(), test.file) {
				t.Fatalf("the look returns %v, want damage in %s", err, test.file)
			}
			if test.saved {
				next := mustOpen(t, smallOptions(fsys.CrashClone(memfs.Everything), &fake.Owner{Gen: 2}))
				wantContents(t, next, want)
				mustClose(t, next)
			}
		})
	}
}

// TestFileWatchBesideWrites checks the files again and again while the log is recycled and the tree
// is rewritten. No check may report damage.
func TestFileWatchBesideWrites(t *testing.T) {
	t.Parallel()
	s, _ := watchedStore(t, newFS(t))
	writing, stop := context.WithCancel(t.Context())
	var checking sync.WaitGroup
	checking.Go(func() {
		w := s.WatchFiles()
		// Each check pretends to be an hour later, so that it reads all records and pages.
		for now := time.Now(); writing.Err() == nil; now = now.Add(time.Hour) {
			if err := w.checkAt(t.Context(), now); errors.Is(err, fault.Corrupt) {
				t.Errorf("a false alarm: %v", err)
				return
			}
		}
	})
	for i := 0; s.Stats().Checkpoints < 20; i++ {
		mustUpdate(t, s, put(fmt.Sprint("key ", i%500), strings.Repeat("w", 1000)))
	}
	stop()
	checking.Wait()
}

// TestFileWatchWaitsForWrites lets the sync of a file hang. FileWatch.Check must not open that file
// during the hang, but must open it afterwards.
func TestFileWatchWaitsForWrites(t *testing.T) {
	t.Parallel()
	const hang = 2 * time.Minute
	for _, files := range []string{"log-*", "tree-*", btree.RootsName} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := faultfs.New(newFS(t), 1)
				s, _ := watchedStore(t, fsys)
				// Wait until the log has created its spare segment. Otherwise the faultfs.Rule
				// below could delay the sync of that segment.
				synctest.Wait()
				fsys.Add(faultfs.Rule{Ops: faultfs.Syncs, Name: files, Count: 1, Delay: hang})
				var work sync.WaitGroup
				work.Go(func() {
					err := errors.Join(s.Update(t.Context(), put("key", "v")), s.Checkpoint(t.Context()))
					if err != nil {
						t.Error(err)
					}
				})
				time.Sleep(time.Second) // by then the sync hangs

				// Count how often a check opens the files. For that, add a faultfs.Rule whose
				// callback Then runs after each open. The tiny Delay lets the open succeed: a rule
				// with neither Delay nor Err would inject EIO.
				var opens atomic.Int64
				fsys.Add(faultfs.Rule{Ops: faultfs.OpOpen, Name: files, Delay: 1, Then: func() { opens.Add(1) }})
				work.Go(func() {
					if err := s.WatchFiles().Check(t.Context()); err != nil {
						t.Error(err)
					}
				})
				time.Sleep(hang / 2)
				during := opens.Load()
				work.Wait()
				if during > 0 || opens.Load() == 0 {
					t.Errorf("%d of %d opens were during the hang, want none of some", during, opens.Load())
				}
			})
		})
	}
}

// TestFileWatchOnAFullDisk checks that FileWatch.Check does not wait for writes that are blocked by
// a full disk.
func TestFileWatchOnAFullDisk(t *testing.T) {
	t.Parallel()
	for _, files := range []string{"log-*", "tree-*"} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := faultfs.New(newFS(t), 1)
				s, _ := watchedStore(t, fsys)
				fsys.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: files, Err: syscall.ENOSPC})
				writing, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				if errors.Join(s.Update(writing, put("key", "v")), s.Checkpoint(writing)) == nil {
					t.Fatal("the disk is not full")
				}

				// The check has only a second, so it fails if it waits for the blocked write.
				checking, stop := context.WithTimeout(t.Context(), time.Second)
				defer stop()
				if err := s.WatchFiles().Check(checking); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// TestFileWatchKeepsItsRate counts the bytes that the checks of an idle store read in an hour. The
// checks must read the tree several times, but must not read faster than watchRate allows.
func TestFileWatchKeepsItsRate(t *testing.T) {
	t.Parallel()
	fsys, counters := fsbackend.Count(newFS(t))
	s, _ := watchedStore(t, fsys)
	for i := range 3000 {
		mustUpdate(t, s, put(fmt.Sprint("large ", i), strings.Repeat("w", 1500)))
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	const (
		every         = 20 * time.Second
		checks        = 180       // an hour of checks
		bytesPerCheck = 128 << 10 // allowance for what each check reads in any case
	)
	w := s.WatchFiles()
	now := time.Now()
	before := counters.ReadBytes.Load()
	for range checks {
		now = now.Add(every)
		if err := w.checkAt(t.Context(), now); err != nil {
			t.Fatal(err)
		}
	}
	read := counters.ReadBytes.Load() - before
	tree := int64(s.tree.Root().Pages) * btree.PageBytes
	limit := int64(2*watchRate*3600 + checks*bytesPerCheck) // the log and the tree may each use watchRate
	if read < 10*tree || read > limit {
		t.Errorf("it has read %d bytes, want its tree of %d bytes ten times, and at most %d", read, tree, limit)
	}
}
