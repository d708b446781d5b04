package store

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestReserve checks that the reserve occupies its space on a mount that does not support Allocate.
// It also checks that the reserve follows the size of the memtable when a later owner configures
// another size.
func TestReserve(t *testing.T) {
	t.Parallel()
	name := fsbackend.GenerationDir(testDir, 1) + "/" + reserveName
	f := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpAllocate, Name: reserveName, Err: fault.NotSupported})
	// Each owner inherits from the one before it, so all use the reserve of generation 1.
	for generation, size := range []int64{600 << 10, 300 << 10, 300 << 10, maxReserveBytes + 1} {
		o := smallOptions(f, &fake.Owner{Gen: uint64(generation + 1), Prior: uint64(generation)})
		o.MemtableBytes = size
		s := mustOpen(t, o)
		info, err := f.Stat(name)
		want := min(size, maxReserveBytes)
		if err != nil || info.Size != want || info.Alloc < want || !s.Stats().Reserve {
			t.Errorf("generation %d: %+v, %v; want %d bytes", generation+1, info, err, want)
		}
		mustClose(t, s)
	}
}

// TestReserveFails makes operations on the reserve fail. After an I/O error, Open must fail. On a
// full file system it must succeed, and create the reserve later.
func TestReserveFails(t *testing.T) {
	t.Parallel()
	for _, op := range []faultfs.Op{faultfs.OpStat, faultfs.OpCreate, faultfs.OpAllocate, faultfs.OpSync} {
		for _, injected := range []error{fault.Unavailable, fault.NoSpace} {
			synctest.Test(t, func(t *testing.T) {
				fsys := newFS(t)
				f := faultfs.New(fsys, 1, faultfs.Rule{Ops: op, Name: reserveName, Err: injected})
				s, openErr := Open(t.Context(), smallOptions(f, &fake.Owner{Gen: 1}))
				name := fsbackend.GenerationDir(testDir, 1) + "/" + reserveName
				if _, statErr := fsys.Stat(name); !errors.Is(statErr, fs.ErrNotExist) {
					t.Errorf("operation %d with %v: a part of the reserve takes space: %v", op, injected, statErr)
				}
				// Open must succeed exactly if the injected error is a full file system.
				if errors.Is(injected, fault.NoSpace) != (openErr == nil) {
					t.Errorf("operation %d with %v: open: %v", op, injected, openErr)
				}
				if openErr != nil {
					return
				}

				// Updates are refused until the fault has ended and the store has created the
				// reserve.
				synctest.Wait() // wait for free log segments, so that only the reserve is missing
				if err := s.Update(t.Context(), put("a", "1")); !errors.Is(err, fault.NoSpace) {
					t.Errorf("operation %d: an update without the reserve: %v", op, err)
				}
				f.Clear()
				time.Sleep(time.Minute)
				mustUpdate(t, s, put("a", "1"))
				mustClose(t, s)
			})
		}
	}
}

// TestReserveIsDurable checks that the reserve still exists after a power cut. The test keeps the
// log from creating more files, so that no other sync of the directory makes the reserve's name
// durable.
func TestReserveIsDurable(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	f := faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "log-*", Skip: 1,
		Err: fault.NoSpace})
	s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
	name := fsbackend.GenerationDir(testDir, 1) + "/" + reserveName
	if info, err := fsys.CrashClone(memfs.Nothing).Stat(name); err != nil || info.Size != s.opts.MemtableBytes {
		t.Errorf("%+v, %v", info, err)
	}
	s.abandon()
}

// TestReserveIsIncomplete has a mount that cannot allocate space, and refuses a part of the bytes
// that fill the reserve. The incomplete file must not count as a reserve.
func TestReserveIsIncomplete(t *testing.T) {
	t.Parallel()
	f := faultfs.New(newFS(t), 1,
		faultfs.Rule{Ops: faultfs.OpAllocate, Name: reserveName, Err: fault.NotSupported},
		faultfs.Rule{Ops: faultfs.OpWrite, Name: reserveName, Count: 1, Err: fault.NoSpace})
	o := smallOptions(f, &fake.Owner{Gen: 1})
	o.MemtableBytes = 600 << 10
	s := mustOpen(t, o)
	if err := s.Room(); !errors.Is(err, fault.NoSpace) {
		t.Errorf("room: %v", err)
	}
	s.abandon()
}

// TestReserveMakesRoom makes a checkpoint while the file system is full. The space of the reserve
// must be enough for it. Then only batches that free space are accepted, until the reserve exists
// again. The store tries to create the reserve every few seconds.
func TestReserveMakesRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		f := faultfs.New(fsys, 1)
		s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
		want := map[string]string{}
		for i := range 20 {
			k := fmt.Sprint(i)
			v := strings.Repeat("v", 1000)
			mustUpdate(t, s, put(k, v))
			want[k] = v
		}

		// Fill the file system. The checkpoint must write all 20 records all the same.
		synctest.Wait()
		fsys.SetCapacity(fsys.Used())
		if err := s.Checkpoint(t.Context()); err != nil || s.Stats().RootLSN != 20 {
			t.Errorf("checkpoint: %v, root at %d", err, s.Stats().RootLSN)
		}

		// The reserve is used up, so only batches that free space are accepted.
		if err := s.Room(); !errors.Is(err, fault.NoSpace) {
			t.Errorf("room: %v", err)
		}
		if _, err := timed(s, put("a", "1")); !errors.Is(err, fault.NoSpace) {
			t.Errorf("an update: %v", err)
		}
		mustUpdate(t, s, freeing("b", "2"))
		want["b"] = "2"

		// After a minute, the pause between two tries has its full length. Each try is one
		// Allocate.
		time.Sleep(time.Minute)
		tries := f.Seen(faultfs.OpAllocate)
		time.Sleep(10 * time.Minute)
		tries = f.Seen(faultfs.OpAllocate) - tries
		if tries < 60 || tries > 300 {
			t.Errorf("%d tries to create the reserve in ten minutes", tries)
		}
		if st := s.Stats(); st.Reserve || st.Failed {
			t.Errorf("without room: %+v", st)
		}

		// With unlimited space, the next try succeeds.
		fsys.SetCapacity(0)
		time.Sleep(10 * time.Second)
		if st := s.Stats(); !st.Reserve || st.Failed {
			t.Errorf("with room again: %+v", st)
		}
		mustUpdate(t, s, put("a", "1"))
		want["a"] = "1"
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestReserveComesBack has a log that meets a full file system for a moment. The reserve's space
// lets the log go on. The store creates the reserve again only after a pause, so that it does not
// take that space back at once. The pause is longer when the file system was full a short time ago.
func TestReserveComesBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1)
		s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
		// Each case has the time since the reserve last came back, and the pause that is expected.
		for i, tc := range []struct{ quiet, pause time.Duration }{
			{2 * calmRestore, firstRestore},
			{time.Second, 2 * firstRestore},
			{2 * calmRestore, firstRestore},
			{calmRestore / 2, 2 * firstRestore},
		} {
			time.Sleep(tc.quiet)
			// The file system refuses one sync of the log. The update must hardly be delayed.
			f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*", Count: 1, Err: fault.NoSpace})
			if took, err := timed(s, put("a", "1")); err != nil || took > 100*time.Millisecond {
				t.Errorf("%d: an update took %s: %v", i, took, err)
			}

			// Measure the time until the reserve exists again.
			begun := time.Now()
			for !s.Stats().Reserve && time.Since(begun) < time.Hour {
				time.Sleep(time.Millisecond)
				synctest.Wait()
			}
			if took := time.Since(begun); took < tc.pause-50*time.Millisecond || took > tc.pause+50*time.Millisecond {
				t.Errorf("%d: the reserve came back after %s, want %s", i, took, tc.pause)
			}
		}
		mustClose(t, s)
	})
}

// TestReserveStays makes the removal of the reserve fail, for the log and for a checkpoint. The
// state of the mount is unknown then, so the store must fail.
func TestReserveStays(t *testing.T) {
	t.Parallel()
	// Each case names the files on which the operation op meets a full file system.
	for name, tc := range map[string]struct {
		op   faultfs.Op
		work func(s *Store) error
	}{
		"log-*":  {faultfs.OpDatasync, func(s *Store) error { return s.Update(t.Context(), put("a", "2")) }},
		"tree-*": {faultfs.OpWrite, func(s *Store) error { return s.Checkpoint(t.Context()) }},
	} {
		f := faultfs.New(newFS(t), 1)
		own := &fake.Owner{Gen: 1}
		s := mustOpen(t, smallOptions(f, own))
		mustUpdate(t, s, put("a", "1"))
		f.Add(faultfs.Rule{Ops: faultfs.OpRemove, Name: reserveName},
			faultfs.Rule{Ops: tc.op, Name: name, Count: 1, Err: fault.NoSpace})
		if err := tc.work(s); !errors.Is(err, fault.Unavailable) || own.Failure() == nil {
			t.Errorf("%s: %v; the owner was told %v", name, err, own.Failure())
		}
		s.abandon()
	}
}

// TestStopWaiting checks that StopWaiting fails an update that waits for room on a full quota.
func TestStopWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		mustUpdate(t, s, put("a", "1"))
		late := meetFullQuota(s, fsys) // gets the result of an update that waits for room
		s.StopWaiting()
		select {
		case err := <-late:
			if err == nil {
				t.Error("the update went well")
			}
		case <-time.After(time.Hour):
			t.Error("the update still waits")
			fsys.SetRefusing(false)
			<-late
		}
		s.abandon()
	})
}
