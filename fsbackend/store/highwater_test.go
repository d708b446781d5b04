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
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/cephlike"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/hidingfs"
)

// TestShortLog checks that a new owner does not serve a log that ends before its high-water mark,
// until an administrator accepts the loss.
func TestShortLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		mustUpdate(t, s, put("a", "1"))
		old := fsys.CrashClone(memfs.Nothing) // the stale state that another host's cache shows
		mustUpdate(t, s, put("b", "2"))
		time.Sleep(2 * s.opts.HighWaterEvery) // by then there is a mark for the second record
		home := fsbackend.GenerationDir(testDir, 1)
		names, _, err := highWaterMarks(fsys, testDir, 1)
		if err != nil || len(names) != 1 || names[0] != "durable-00000000000000000002" {
			t.Fatalf("high-water marks %q, %v", names, err)
		}
		s.abandon()

		// Add the mark to the stale state, because other hosts see new names immediately.
		f, err := old.Create(home + "/" + names[0])
		if err != nil {
			t.Fatal(err)
		}
		_ = f.Close()

		// Open must give up after pauses of 1, 2 and 4 seconds, and Inspect must report the
		// problem.
		began := time.Now()
		_, err = Open(t.Context(), smallOptions(old, &fake.Owner{Gen: 2}))
		if !errors.Is(err, fault.Unavailable) || !strings.Contains(fmt.Sprint(err),
			"ends at record 1, but record 2 was durable") {
			t.Errorf("open of a short log: %v", err)
		}
		if d := time.Since(began); d != 7*time.Second {
			t.Errorf("gave up after %v, want 7 s", d)
		}
		var damage []error
		_, err = Inspect(t.Context(), old, testDir, nil, func(err error) { damage = append(damage, err) })
		if err != nil || len(damage) != 1 || !errors.Is(damage[0], fault.Unavailable) {
			t.Errorf("inspect: %v, damage %v", err, damage)
		}

		// After a call of AcceptLoss, the store must start without the second record.
		if err := AcceptLoss(old, testDir); err != nil {
			t.Errorf("accept the loss: %v", err)
		}
		s = mustOpen(t, smallOptions(old, &fake.Owner{Gen: 3}))
		if got := contents(t, s); len(got) != 1 || got["a"] != "1" {
			t.Errorf("after the loss was accepted: %v", got)
		}
		mustClose(t, s)
	})
}

// TestHiddenLogAfterClose checks that Close leaves a high-water mark, which makes the next owner
// wait for records that its mount does not show yet.
func TestHiddenLogAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		mustUpdate(t, s, put("a", "1"))
		if err := s.PrepareClose(t.Context()); err != nil {
			t.Fatal(err)
		}
		earlier := fsys.CrashClone(memfs.Nothing)
		mustUpdate(t, s, put("b", "2"))
		mustClose(t, s)

		// For five seconds, the next owner's mount shows the files as they were before the last
		// record.
		mount := &hidingfs.Mount{FS: fsys, Earlier: earlier, Until: time.Now().Add(5 * time.Second)}
		s = mustOpen(t, smallOptions(mount, &fake.Owner{Gen: 2}))
		defer mustClose(t, s)
		if time.Now().Before(mount.Until) {
			t.Error("the store has opened while its last record was hidden")
		}
		wantContents(t, s, map[string]string{"a": "1", "b": "2"})
	})
}

// TestHighWaterMark checks that a running store has one high-water mark, that the next generation
// removes it, and that a clean end leaves one.
func TestHighWaterMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		// wantMarks checks that the directory of a generation has exactly the marks for these LSNs.
		wantMarks := func(generation uint64, lsns ...uint64) {
			t.Helper()
			names, _, err := highWaterMarks(fsys, testDir, generation)
			var all []string
			for _, lsn := range lsns {
				all = append(all, highWaterName(lsn))
			}
			if err != nil || fmt.Sprint(names) != fmt.Sprint(all) {
				t.Errorf("generation %d: high-water marks %q, %v; want %q", generation, names, err, all)
			}
		}

		// An empty log has no mark. Then each new mark replaces the one before it.
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		time.Sleep(time.Minute)
		wantMarks(1)
		for i := range uint64(3) {
			mustUpdate(t, s, put("a", "1"))
			time.Sleep(time.Minute)
			wantMarks(1, i+1)
		}
		mustUpdate(t, s, put("a", "1"))
		mustClose(t, s)
		wantMarks(1, 4)

		// Generation 2 inherits the directory of generation 1.
		s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
		mustUpdate(t, s, put("a", "2"))
		time.Sleep(time.Minute)
		wantMarks(1, 5)
		s.abandon()

		// Generation 3 has a directory of its own, and removes the old mark.
		s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 3}))
		mustUpdate(t, s, put("a", "3"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // wait for the removal of old files, which follows the checkpoint
		wantMarks(1)
		mustClose(t, s)
		wantMarks(3, 6)
	})
}

// TestParseHighWaterMark checks that only a name with the prefix and a valid LSN of 20 digits
// counts as a high-water mark.
func TestParseHighWaterMark(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{highWaterName(5): true, "durable-5": false, "durable-x": false,
		"durable-99999999999999999999": false, "00000000000000000005": false} {
		lsn, ok := ParseHighWaterMark(name)
		wrongLSN := ok && lsn != 5
		if ok != want || wrongLSN {
			t.Errorf("%s: got %d, %v", name, lsn, ok)
		}
	}
}

// TestHighWaterErrors makes operations on the high-water mark fail. The store can go on without the
// mark, but not after a failed sync of its directory.
func TestHighWaterErrors(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		rule faultfs.Rule
		ends bool // the store must fail
	}{
		{faultfs.Rule{Ops: faultfs.OpCreate, Name: "durable-*"}, false},
		{faultfs.Rule{Ops: faultfs.OpRemove, Name: "durable-*"}, false},
		{faultfs.Rule{Ops: faultfs.OpSyncDir, Err: fault.NoSpace}, false},
		{faultfs.Rule{Ops: faultfs.OpSyncDir}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := faultfs.New(newFS(t), 1)
			s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
			// The first update gets its mark. The fault hits when the second mark replaces it.
			for i := range 2 {
				synctest.Wait()
				if i > 0 {
					f.Add(tc.rule)
				}
				// The update's error is ignored, because the test checks the error of the store
				// below.
				_ = s.Update(t.Context(), put("a", "1"))
				time.Sleep(2 * s.opts.HighWaterEvery)
			}
			if err := s.Err(); f.Fired() == 0 || (err != nil) != tc.ends {
				t.Errorf("%+v: %d operations failed, the store says %v", tc.rule, f.Fired(), err)
			}
			if names, _, err := highWaterMarks(f, testDir, 1); err != nil || len(names) == 0 {
				t.Errorf("%+v: no mark is left, %v", tc.rule, err)
			}
			s.abandon()
		})
	}
}

// TestAcceptLossFails makes each operation of AcceptLoss fail. AcceptLoss must return an error,
// because the service could still not start.
func TestAcceptLossFails(t *testing.T) {
	t.Parallel()
	hit := faultfs.Each(faultfs.Changes|faultfs.OpList|faultfs.OpStat, func() fsbackend.FS {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		mustUpdate(t, s, put("a", "1"))
		mustClose(t, s) // leaves a high-water mark
		if err := KeepOld(fsys, testDir); err != nil {
			t.Fatal(err)
		}
		return fsys
	}, func(f *faultfs.FS, n int) {
		err := AcceptLoss(f, testDir)
		if fired := f.Fired() > 0; fired != (err != nil) {
			t.Errorf("operation %d failed: %v, got %v", n, fired, err)
		}

		// If AcceptLoss has reported success, the marks and the file KeepName must be gone.
		f.Clear()
		names, _, listErr := highWaterMarks(f, testDir, 1)
		kept, keptErr := KeepsOld(f, testDir)
		if listErr != nil || keptErr != nil {
			t.Errorf("after operation %d: %v, %v", n, listErr, keptErr)
		}
		filesRemain := len(names) > 0 || kept
		if err == nil && filesRemain {
			t.Errorf("after operation %d: no error, but marks %q, kept %v", n, names, kept)
		}
	})
	if hit < 7 {
		t.Errorf("only %d operations", hit)
	}
}

// TestLostReaderDoesNotBlockTheDirectory has a host that lists the directory of an idle store on
// CephFS, and is lost later. The store must still be able to create a file in that directory.
func TestLostReaderDoesNotBlockTheDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		ceph := cephlike.New(fsys)
		s := mustOpen(t, smallOptions(ceph.Mount(), &fake.Owner{Gen: 1}))
		time.Sleep(2 * s.opts.HighWaterEvery)
		reader := ceph.Mount()
		if _, err := reader.List(fsbackend.GenerationDir(testDir, 1)); err != nil {
			t.Fatal(err)
		}
		// Give the idle store time to take the directory back from the reader (ReclaimDirectory).
		time.Sleep((reclaimAfter + 1) * s.opts.HighWaterEvery)
		reader.Lose()

		// After an update, the store records its new high-water mark by creating a file. The lost
		// reader must not block that.
		mustUpdate(t, s, put("a", "1"))
		time.Sleep(2 * s.opts.HighWaterEvery)
		names, _, err := highWaterMarks(fsys, testDir, 1)
		if err != nil || len(names) != 1 || names[0] != highWaterName(1) {
			t.Errorf("high-water marks %q, %v; want only the new one", names, err)
		}
		reader.Evict()
		mustClose(t, s)
	})
}
