package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestCheckpointIsDue writes until the memtable or the log is large. A checkpoint must begin at
// that point, and not much earlier. Checkpoints are what limits the memory and the time of a
// recovery.
func TestCheckpointIsDue(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		memtable, log int64
		key           string
	}{
		"memtable": {64 << 10, 64 << 20, "key %d"},
		"log":      {64 << 20, 512 << 10, "always the same key"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
			o.MemtableBytes = tc.memtable
			o.LogBytes = tc.log
			s := mustOpen(t, o)
			// The checkpoint is due after limit bytes, give or take one segment.
			limit := min(tc.memtable, tc.log/2)
			const valueBytes = 4000
			for i := 0; int64(i)*valueBytes < limit+o.SegmentBytes; i++ {
				tooEarly := int64(i)*valueBytes < limit-o.SegmentBytes
				if s.Stats().Checkpoints > 0 && tooEarly {
					t.Fatalf("%s: a checkpoint after %d updates", name, i)
				}
				mustUpdate(t, s, put(strings.ReplaceAll(tc.key, "%d", fmt.Sprint(i)), strings.Repeat("v", valueBytes)))
				synctest.Wait()
			}
			if s.Stats().Checkpoints == 0 {
				t.Errorf("%s: no checkpoint", name)
			}
			mustClose(t, s)
		})
	}
}

// leafOf returns the file and the offset of the first leaf in the tree of generation 1.
func leafOf(t *testing.T, fsys fsbackend.FS) (file string, off int64) {
	t.Helper()
	return fsbackend.GenerationDir(testDir, 1) + "/tree-001", leaves(t, fsys)[0].Offset()
}

// TestCheckpointTriesAgain has a checkpoint that meets a full file system or a damaged page. Once
// the reason is gone, the store must make the checkpoint by itself, and report no problem any more.
func TestCheckpointTriesAgain(t *testing.T) {
	t.Parallel()
	for _, kind := range []fault.Kind{fault.NoSpace, fault.Corrupt} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			f := faultfs.New(fsys, 1)
			o := smallOptions(f, &fake.Owner{Gen: 1})
			s := mustOpen(t, o)
			mustUpdate(t, s, put("a", "1"))
			mustClose(t, s)

			// Let the checkpoint of the next owner fail: damage the leaf that it must change, or
			// leave it no space.
			tree, leaf := leafOf(t, fsys)
			if kind == fault.Corrupt {
				flipAt(t, fsys, tree, leaf+100)
			}
			o.Owner = &fake.Owner{Gen: 2, Prior: 1}
			s = mustOpen(t, o)
			mustUpdate(t, s, put("a", "2"))
			synctest.Wait()
			if kind == fault.NoSpace {
				f.SetBudget(0)
			}
			if err := s.Checkpoint(t.Context()); !errors.Is(err, kind) {
				t.Errorf("%v: checkpoint: %v", kind, err)
			}
			wantNoSpace := kind == fault.NoSpace
			wantDamaged := kind == fault.Corrupt
			if st := s.Stats(); st.NoSpace != wantNoSpace || st.Damaged != wantDamaged || st.FrozenBytes == 0 {
				t.Errorf("%v: stats %+v", kind, st)
			}

			// Remove the cause: a second flip repairs the page, and a budget of -1 is unlimited.
			// The store tries again within a minute.
			if kind == fault.Corrupt {
				flipAt(t, fsys, tree, leaf+100)
			}
			f.SetBudget(-1)
			time.Sleep(time.Minute)
			if st := s.Stats(); st.NoSpace || st.Damaged || st.FrozenBytes > 0 || st.Checkpoints == 0 || !st.Reserve {
				t.Errorf("%v, a minute later: stats %+v", kind, st)
			}
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Errorf("%v, a minute later: checkpoint: %v", kind, err)
			}
			wantContents(t, s, map[string]string{"a": "2"})
			mustClose(t, s)
		})
	}
}

// TestCheckpointNeedsDurableLog makes the sync of the log fail while a checkpoint waits for it. The
// tree must not contain records that the log lost.
func TestCheckpointNeedsDurableLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1)
		own := &fake.Owner{Gen: 1}
		o := smallOptions(f, own)
		o.LazyDelay = time.Minute
		s := mustOpen(t, o)
		mustUpdate(t, s, put("a", "1"))
		synctest.Wait()

		// The lazy update stays in memory until the checkpoint asks for its sync, which fails.
		if err := s.UpdateLazy(t.Context(), put("b", "2")); err != nil {
			t.Fatal(err)
		}
		f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*"})
		if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.Unavailable) || own.Failure() == nil {
			t.Errorf("checkpoint: %v; the owner was told %v", err, own.Failure())
		}
		if lsn := s.Stats().RootLSN; lsn != 0 {
			t.Errorf("the tree contains records up to %d", lsn)
		}
		s.abandon()
	})
}

// TestCheckpointCannotUseReserve has a mount that is full and fails to remove the reserve. The
// state of the directory is unknown then, so the store must fail.
func TestCheckpointCannotUseReserve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		own := &fake.Owner{Gen: 1}
		f := faultfs.New(fsys, 1)
		s := mustOpen(t, smallOptions(f, own))
		mustLog(t, s, put("a", "1"))
		synctest.Wait()

		// Fill the disk, so that the checkpoint needs the reserve, whose removal then fails.
		fsys.SetCapacity(fsys.Used())
		f.Add(faultfs.Rule{Ops: faultfs.OpRemove, Name: reserveName})
		if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.Unavailable) || own.Failure() == nil {
			t.Errorf("checkpoint: %v, the owner was told %v", err, own.Failure())
		}
		s.abandon()
	})
}
