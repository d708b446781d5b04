package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/cowfs"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// firstReserveName is the path of the reserve of generation 1.
var firstReserveName = fsbackend.GenerationDir(testDir, 1) + "/" + reserveName

// onCopyingDisks runs a test on simulations of btrfs and ZFS, which copy on write. It then repeats
// the test on each of them with a mount that hides the type of the file system.
func onCopyingDisks(t *testing.T, test func(*testing.T, *cowfs.FS)) {
	t.Parallel()
	for name, opts := range map[string]cowfs.Options{
		"btrfs":         {WholeExtents: true},
		"zfs":           {},
		"unnamed btrfs": {WholeExtents: true, Unnamed: true},
		"unnamed zfs":   {Unnamed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, cowfs.New(newFS(t), opts)) })
		})
	}
}

// withWholeReserve returns options that give the store a reserve of 8 MiB or more. That is large
// enough to have shares for the log and for the next owner.
func withWholeReserve(fsys fsbackend.FS, o Owner) Options {
	opts := smallOptions(fsys, o)
	opts.SegmentBytes = 1 << 20
	opts.LogBytes = 16 << 20
	opts.MemtableBytes = 8 << 20
	return opts
}

// deleteNow deletes a key from the store and from want. It fails the test if the deletion finds no
// room.
func deleteNow(t *testing.T, s *Store, key string, want map[string]string) {
	t.Helper()
	if _, err := timed(s, deleting(key)); err != nil {
		// Make the log give up its wait for room, so that the store can end.
		s.StopWaiting()
		s.abandon()
		t.Fatalf("delete %s: %v", key, err)
	}
	delete(want, key)
}

// TestDeleteOnCopyingDisk lets another program take the last free byte of the disk. Deletions must
// work, and writes must resume when there is room again.
func TestDeleteOnCopyingDisk(t *testing.T) {
	onCopyingDisks(t, func(t *testing.T, disk *cowfs.FS) {
		s := mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 1}))
		want := map[string]string{}
		fillKeys(t, s, "k", 20, want)

		// Three times, take all free space and delete a key. The minute after that gives the store
		// time to try to create its reserve again.
		for i := range 3 {
			synctest.Wait()
			disk.SetFree(0)
			deleteNow(t, s, fmt.Sprintf("k%04d", i), want)
			time.Sleep(time.Minute)
		}

		// With free space, the store must soon accept new keys again.
		disk.SetFree(32 << 20)
		time.Sleep(time.Minute)
		fillKeys(t, s, "new", 1, want)
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestLendOnCopyingDisk checks that LendReserve really frees lendBytes on a disk that copies on
// write.
func TestLendOnCopyingDisk(t *testing.T) {
	onCopyingDisks(t, func(t *testing.T, disk *cowfs.FS) {
		mustClose(t, mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 1})))
		before := disk.Used()
		if !LendReserve(disk, testDir) || before-disk.Used() != lendBytes {
			t.Errorf("the loan has freed %d bytes, want %d", before-disk.Used(), lendBytes)
		}
	})
}

// TestSweepLeavesRoomForLog has a checkpoint that uses up all the space that it gets, and still
// cannot finish. Deletions must go on for a long time all the same, because only they can make room
// for the checkpoint.
func TestSweepLeavesRoomForLog(t *testing.T) {
	onCopyingDisks(t, func(t *testing.T, disk *cowfs.FS) {
		pool, err := disk.Create("pool")
		if err != nil {
			t.Fatal(err)
		}
		o := withWholeReserve(disk, &fake.Owner{Gen: 1})
		page := []byte(strings.Repeat("p", 4096))
		swept := int64(0)
		// The sweep wants to write 24 MiB, which is more than the whole reserve.
		o.Sweep = func(context.Context, uint64, iter.Seq2[[]byte, []byte]) error {
			for ; swept < 24<<20; swept += 4096 {
				if _, err := pool.WriteAt(page, swept); err != nil {
					return err
				}
			}
			return nil
		}
		s := mustOpen(t, o)
		want := map[string]string{}
		fillKeys(t, s, "k", 50, want)
		synctest.Wait()
		disk.SetFree(0)
		if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.NoSpace) {
			t.Errorf("checkpoint: %v", err)
		}

		// Between two deletions, the checkpoint is tried again at least once.
		for i := range 40 {
			deleteNow(t, s, fmt.Sprintf("k%04d", i), want)
			time.Sleep(2 * lastRetry)
		}

		// With free space, the store must soon accept new keys again.
		disk.SetFree(64 << 20)
		time.Sleep(time.Minute)
		fillKeys(t, s, "new", 1, want)
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestDeletionsMakeRoomOnCopyingDisk deletes keys in all leaves of a tree that is larger than the
// reserve. The space of the keys must become free, although the disk has no room for a copy of all
// leaves.
func TestDeletionsMakeRoomOnCopyingDisk(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "stores and deletes 30 MB")
	synctest.Test(t, func(t *testing.T) {
		disk := cowfs.New(newFS(t), cowfs.Options{WholeExtents: true})
		s := mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 1}))
		want := map[string]string{}
		var doomed []string
		// Store 30,000 keys. Every fifth one is to stay, so that no leaf becomes empty.
		for i := range 300 {
			mustUpdate(t, s, func(tx *Tx) error {
				for j := range 100 {
					tx.Put(fmt.Appendf(nil, "k%03d%02d", i, j), []byte(strings.Repeat("v", 1000)))
				}
				return nil
			})
			for j := range 100 {
				if k := fmt.Sprintf("k%03d%02d", i, j); j%5 == 0 {
					want[k] = strings.Repeat("v", 1000)
				} else {
					doomed = append(doomed, k)
				}
			}
		}
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}

		// Fill the disk and delete the other keys. A few minutes later there must be room for a
		// write.
		synctest.Wait()
		disk.SetFree(0)
		if _, err := timed(s, deleting(doomed...)); err != nil {
			t.Error("delete:", err)
		}
		time.Sleep(5 * time.Minute)
		if _, err := timed(s, put("new", "1")); err != nil {
			t.Error("a write after the deletions:", err)
		}
		want["new"] = "1"
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestUselessReserveIsReplaced starts with a reserve as ostor 0.5.0 made it: one extent on btrfs,
// and no space at all on ZFS. The store must replace it by a reserve that can free space.
func TestUselessReserveIsReplaced(t *testing.T) {
	t.Parallel()
	for _, wholeExtents := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			disk := cowfs.New(newFS(t), cowfs.Options{WholeExtents: wholeExtents})
			want := map[string]string{}
			s := mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 1}))
			fillKeys(t, s, "k", 2, want)
			mustClose(t, s)
			makeOldReserve(t, disk)

			// On a full disk, the next owner must be able to delete without using up the whole
			// reserve.
			s = mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 2, Prior: 1}))
			synctest.Wait()
			disk.SetFree(0)
			deleteNow(t, s, "k0000", want)
			if info, err := disk.Stat(firstReserveName); err != nil || info.Alloc < stubBytes {
				t.Errorf("after one deletion the reserve is %+v: %v", info, err)
			}
			mustClose(t, s)
		})
	}
}

// TestOldReserveIsLentWhole has a reserve of one extent, which ostor 0.5.0 has truncated without
// freeing any space. LendReserve must free the whole extent.
func TestOldReserveIsLentWhole(t *testing.T) {
	t.Parallel()
	disk := cowfs.New(newFS(t), cowfs.Options{WholeExtents: true})
	mustClose(t, mustOpen(t, withWholeReserve(disk, &fake.Owner{Gen: 1})))
	if err := makeOldReserve(t, disk).Truncate(stubBytes); err != nil {
		t.Fatal(err)
	}
	before := disk.Used()
	if !LendReserve(disk, testDir) || before-disk.Used() != maxReserveBytes {
		t.Errorf("the loan has freed %d bytes, want %d", before-disk.Used(), maxReserveBytes)
	}
}

// makeOldReserve replaces the reserve of generation 1 by a file from one allocation.
func makeOldReserve(t *testing.T, fsys fsbackend.FS) fsbackend.File {
	t.Helper()
	if err := fsys.Remove(firstReserveName); err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create(firstReserveName)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := f.Allocate(0, maxReserveBytes); err != nil {
		t.Fatal(err)
	}
	return f
}

// TestReserveIsNotWritten checks that a start does not write the reserve on a file system where
// Allocate really takes space. A few calls of Allocate must be enough.
func TestReserveIsNotWritten(t *testing.T) {
	t.Parallel()
	// The rule makes every write to the reserve fail, which would fail the start.
	f := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpWrite, Name: reserveName})
	mustClose(t, mustOpen(t, withWholeReserve(f, &fake.Owner{Gen: 1})))
	if n := f.Seen(faultfs.OpAllocate); n > 5 {
		t.Errorf("%d allocations", n)
	}
}

// TestShortenedReserveGrowsAgain truncates the reserve of a running store. LendReserve does that,
// and so does a failed truncation that takes effect later. The next checkpoint must restore the
// reserve.
func TestShortenedReserveGrowsAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, withWholeReserve(fsys, &fake.Owner{Gen: 1}))
		if err := cutReserve(fsys, firstReserveName, stubBytes); err != nil {
			t.Fatal(err)
		}
		mustUpdate(t, s, put("a", "1"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if info, err := fsys.Stat(firstReserveName); err != nil || info.Alloc != s.opts.MemtableBytes {
			t.Errorf("the reserve is %+v: %v", info, err)
		}
		mustClose(t, s)
	})
}
