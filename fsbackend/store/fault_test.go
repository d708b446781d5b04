package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// faultRun lets two owners in a row open a store on f, update it, make checkpoints and close it.
// The second owner inherits the files of the first. faultRun stops at the first error, and returns
// it.
func faultRun(f fsbackend.FS, h *history) error {
	r := rand.New(rand.NewPCG(7, 7))
	var last *fake.Owner
	for g := uint64(2); g <= 3; g++ {
		own := &fake.Owner{Gen: g}
		if last != nil {
			own.Prior = last.Gen
		}
		s, err := Open(context.Background(), crashOptions(f, own))
		if err != nil {
			return err
		}
		// Every fifth update is lazy, and every tenth is followed by a checkpoint.
		for i := range 24 {
			lazy := i%5 == 4
			err = h.update(s, r, lazy)
			if err != nil {
				break
			}
			if i%10 == 9 {
				err = s.Checkpoint(context.Background())
				if err != nil {
					break
				}
			}
		}
		// Read the key "n", which every update writes, so that the run includes a read.
		if err == nil {
			err = s.View(func(sn *Snapshot) error {
				_, _, err := sn.Get([]byte("n"))
				return err
			})
		}
		// After an error, the store must refuse further updates.
		if err != nil {
			if e := s.Update(context.Background(), put("later", "")); e == nil {
				err = fmt.Errorf("an update went well after %w", err)
			}
		}
		if e := s.Close(context.Background()); err == nil {
			err = e
		}
		if err != nil {
			return err
		}
		last = own
	}
	return nil
}

// TestNthIOFails makes each I/O operation of a run fail in turn: without effect, with a part of its
// effect, and with all of it. No acknowledged update may be lost.
func TestNthIOFails(t *testing.T) {
	t.Parallel()
	// base returns the files of a generation 1 that was killed, which the next owner must seal.
	base := func() (*memfs.FS, *history) {
		fsys := newFS(t)
		h := newHistory()
		s := mustOpen(t, crashOptions(fsys, &fake.Owner{Gen: 1}))
		r := rand.New(rand.NewPCG(6, 6))
		const lazy = false
		for range 20 {
			if err := h.update(s, r, lazy); err != nil {
				t.Fatal(err)
			}
		}
		s.abandon()
		return fsys, h
	}
	for _, land := range []faultfs.Land{faultfs.None, faultfs.Torn, faultfs.Whole} {
		// Short runs try only a sample of the operations.
		try := longtest.Sample(t, 18)
		for n := 0; ; n++ {
			if !try() {
				continue
			}
			under, h := base()
			start := under.CrashClone(memfs.Everything)
			f := faultfs.New(under, uint64(n),
				faultfs.Rule{Ops: faultfs.Changes | faultfs.OpRead | faultfs.OpOpen | faultfs.OpList, Skip: n,
					Count: 1, Land: land})
			err := faultRun(f, h)
			// If no fault was injected, the run has at most n operations. Each of them has failed
			// in an earlier round, so the loop ends.
			if f.Fired() == 0 {
				if err != nil {
					t.Fatalf("run without a fault: %v", err)
				}
				t.Logf("land %v: %d operations", land, n)
				break
			}

			// Recover from a power cut that keeps none, all or some of the unsynced writes.
			what := fmt.Sprintf("land %v, operation %d (%v)", land, n, err)
			for _, keep := range []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(uint64(n))} {
				s, _ := verifyRecovered(t, under.CrashClone(keep), start, &fake.Owner{Gen: 9}, h, h.acked.Load(),
					what)
				s.abandon()
			}
		}
	}
}

// TestFailedSyncIsFinal checks that after a failed fdatasync no update is acknowledged, the owner
// is told, and the sync is not repeated.
func TestFailedSyncIsFinal(t *testing.T) {
	t.Parallel()
	for _, op := range []faultfs.Op{faultfs.OpDatasync, faultfs.OpWrite} {
		f := faultfs.New(newFS(t), 1)
		own := &fake.Owner{Gen: 1}
		s := mustOpen(t, smallOptions(f, own))
		mustUpdate(t, s, put("a", "1"))
		// Wait until the log has prepared its spare segments, so that the fault hits the update's
		// record and not a spare segment.
		for s.Stats().Log.Free < 2 {
			time.Sleep(time.Millisecond)
		}
		f.Add(faultfs.Rule{Ops: op, Name: "log-*", Count: 1})
		if err := s.Update(t.Context(), put("b", "2")); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want Unavailable", err)
		}
		if own.Failure() == nil {
			t.Error("the owner was not told")
		}

		// From here on every call must fail, without any change to the files.
		before := f.Seen(faultfs.Changes)
		for range 3 {
			if err := s.Update(t.Context(), put("c", "3")); err == nil {
				t.Error("an update went well after the failure")
			}
			if err := s.View(func(*Snapshot) error { return nil }); err == nil {
				t.Error("a view went well after the failure")
			}
		}
		if err := s.Close(t.Context()); err == nil {
			t.Error("close went well after the failure: the lease would be released")
		}
		if got := f.Seen(faultfs.Changes); got != before {
			t.Errorf("%d writes after the failure", got-before)
		}
	}
}

// TestStaleOwner checks that an update is not acknowledged when its owner lost the right to write,
// although the update became durable before that.
func TestStaleOwner(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(fsys, own))
	mustUpdate(t, s, put("a", "1"))

	// The owner loses its right during the sync of the next update.
	fsys.OnSync(func(op, _ string) {
		if op == "datasync" {
			own.Lose()
		}
	})
	if err := s.Update(t.Context(), put("a", "2")); !errors.Is(err, fault.Stale) {
		t.Errorf("update: got %v, want Stale", err)
	}
	if err := s.View(func(*Snapshot) error { return nil }); !errors.Is(err, fault.Stale) {
		t.Errorf("view: got %v, want Stale", err)
	}
	if err := s.UpdateLazy(t.Context(), put("a", "3")); !errors.Is(err, fault.Stale) {
		t.Errorf("lazy update: got %v, want Stale", err)
	}

	// A view must also fail if the right is lost while its function runs.
	own.Regain()
	err := s.View(func(*Snapshot) error {
		own.Lose()
		return nil
	})
	if !errors.Is(err, fault.Stale) {
		t.Errorf("view that took too long: got %v, want Stale", err)
	}
	s.abandon()
}

// TestNoSpace fills the file system. Acknowledged updates can still be read, and deletes are
// accepted. Writes work again, without a restart, when there is room.
func TestNoSpace(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(fsys, own))

	// Leave 300 KiB free, and write until an update is refused.
	fsys.SetCapacity(fsys.Used() + 300<<10)
	want := map[string]string{}
	var err error
	for i := 0; err == nil; i++ {
		if i > 100_000 {
			t.Fatal("the file system never filled up")
		}
		k := fmt.Sprintf("key%07d", i)
		v := fmt.Sprintf("%0500d", i)
		err = s.Update(t.Context(), put(k, v))
		if err == nil {
			want[k] = v
		}
	}
	if !errors.Is(err, fault.NoSpace) {
		t.Fatalf("got %v, want NoSpace", err)
	}
	if err := own.Failure(); err != nil {
		t.Fatalf("a full file system failed the owner: %v", err)
	}
	wantContents(t, s, want)

	// Batches that free space are still accepted.
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Delete([]byte("key0000000"))
		return nil
	})
	delete(want, "key0000000")
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Delete([]byte("key0000001"))
		tx.Put([]byte("queue"), nil)
		tx.Frees()
		return nil
	})
	delete(want, "key0000001")
	want["queue"] = ""

	// With room again, all writes work, and a power cut on the full file system has lost nothing.
	crash := fsys.CrashClone(memfs.Nothing)
	fsys.SetCapacity(0) // 0 means unlimited
	deadline := time.Now().Add(time.Minute)
	for {
		err = s.Update(t.Context(), put("again", "1"))
		if err == nil {
			break
		}
		if !errors.Is(err, fault.NoSpace) || time.Now().After(deadline) {
			t.Fatalf("with room again: %v", err)
		}
		time.Sleep(10 * time.Millisecond) // the next checkpoint comes after a pause
	}
	crash.SetCapacity(0)
	s2 := mustOpen(t, smallOptions(crash, &fake.Owner{Gen: 2}))
	wantContents(t, s2, want)
	mustClose(t, s2)
	want["again"] = "1"
	wantContents(t, s, want)
	mustClose(t, s)
}

// TestCorruptLog checks that damage inside the durable part of the log is reported, not taken for
// the end of the log.
func TestCorruptLog(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	for i := range 50 {
		mustUpdate(t, s, put(fmt.Sprintf("key%d", i), "value"))
	}
	s.abandon()

	// Flip a bit in every 37th byte of the segment, each time in a new copy. The header takes 4096
	// bytes, of which 64 are used, and the 50 records have about 64 bytes each.
	name := fsbackend.GenerationDir(testDir, 1) + "/log-00000001"
	noticed := 0
	for off := int64(0); off < 4096+50*64; off += 37 {
		if off >= 64 && off < 4096 {
			continue // nobody checks the padding of the segment's header
		}
		c := fsys.CrashClone(memfs.Everything)
		f, err := c.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		var b [1]byte
		if _, err := f.ReadAt(b[:], off); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 0x10
		if _, err := f.WriteAt(b[:], off); err != nil {
			t.Fatal(err)
		}
		f.Close()
		s, err := Open(t.Context(), smallOptions(c, &fake.Owner{Gen: 2}))
		if err == nil {
			got := contents(t, s)
			s.abandon()
			if len(got) != 50 && len(got) != 49 { // damage to the last record looks like the end of the log
				t.Errorf("offset %d: %d keys after damage", off, len(got))
			}
			continue
		}
		noticed++
		if !errors.Is(err, fault.Corrupt) {
			t.Errorf("offset %d: got %v, want Corrupt", off, err)
		}
	}
	if noticed < 60 {
		t.Errorf("only %d of the flips were noticed", noticed)
	}
}

// TestSyncFailsWhileClosing makes the sync of the root fail during a checkpoint that Close has
// cancelled. The state of the disk is unknown then, so Close must return an error: after a clean
// release the next owner would rely on the files.
func TestSyncFailsWhileClosing(t *testing.T) {
	t.Parallel()
	f := faultfs.New(newFS(t), 1)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(f, own))
	mustUpdate(t, s, put("a", "1"))

	// Let the sync of the root hang in the last checkpoint of Close.
	stuck := faultfs.Stuck{Hang: true}
	f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: rootsName, Count: 1, Stuck: &stuck})
	ctx, cancel := context.WithCancel(t.Context())
	closed := make(chan error)
	go func() { closed <- s.Close(ctx) }()
	stuck.Wait(1)

	// Make Close give up the checkpoint, and only then let the sync fail.
	cancel()
	<-s.ckpt.stop.Done()
	stuck.Drop(errors.New("the disk is gone"))
	if err := <-closed; err == nil {
		t.Error("close went well after the failure: the lease would be released")
	}
	if own.Failure() == nil {
		t.Error("the owner was not told")
	}
}

// meetFullQuota fills the quota and starts an update of "b", which waits for room. It returns the
// channel with the update's error.
func meetFullQuota(s *Store, fsys *memfs.FS) <-chan error {
	fsys.SetRefusing(true)
	late := make(chan error)
	go func() { late <- s.Update(context.Background(), put("b", "2")) }()
	for s.redo.Full() == nil {
		time.Sleep(time.Millisecond)
	}
	return late
}

// TestFullQuota simulates a full quota on a mount where each sync then fails and drops the writes
// since the last sync. Reads go on, new updates are refused, and an update in progress waits for
// room. The owner gets no error.
func TestFullQuota(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(fsys, own))
	mustUpdate(t, s, put("a", "1"))
	late := meetFullQuota(s, fsys) // gets the result of an update of "b" that waits for room
	for range 3 {
		if err := s.Update(t.Context(), put("c", "3")); !errors.Is(err, fault.NoSpace) {
			t.Errorf("an update while the quota is full: %v, want no space", err)
		}
	}
	if _, err := timed(s, func(tx *Tx) error {
		tx.Delete([]byte("a"))
		return nil
	}); !errors.Is(err, fault.NoSpace) {
		t.Errorf("a deletion while no record can be written: %v, want no space", err)
	}
	wantContents(t, s, map[string]string{"a": "1"})

	// With room again, the waiting update must succeed, and survive a power cut.
	fsys.SetRefusing(false)
	if err := <-late; err != nil {
		t.Errorf("the update that was under way: %v", err)
	}
	if err := own.Failure(); err != nil {
		t.Errorf("a full quota failed the owner: %v", err)
	}
	crash := fsys.CrashClone(memfs.Nothing)
	mustClose(t, s)
	s = mustOpen(t, smallOptions(crash, &fake.Owner{Gen: 2}))
	wantContents(t, s, map[string]string{"a": "1", "b": "2"})
	mustClose(t, s)
}

// TestCloseWhileQuotaIsFull checks that a store that ends does not wait for room, and that its
// owner leaves no clean release.
func TestCloseWhileQuotaIsFull(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(fsys, own))
	mustUpdate(t, s, put("a", "1"))
	late := meetFullQuota(s, fsys) // gets the result of an update that waits for room
	if err := s.Close(t.Context()); err == nil || own.Failure() == nil {
		t.Errorf("close: %v, the owner was told %v: the lease would be released", err, own.Failure())
	}
	if err := <-late; err == nil {
		t.Error("the update that was under way went well")
	}
}

// TestQuotaFullNowAndThen fills the quota at random moments during updates and checkpoints. After a
// power cut at any point, all acknowledged updates are there.
func TestQuotaFullNowAndThen(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	h := newHistory()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, crashOptions(fsys, own))

	// A goroutine switches between a full and a free quota.
	done := make(chan struct{})
	toggled := make(chan struct{})
	pauses := testseed.Rand(t)
	go func() {
		defer close(toggled)
		for full := true; ; full = !full {
			select {
			case <-done:
				fsys.SetRefusing(false)
				return
			case <-time.After(time.Duration(pauses.IntN(3000)) * time.Microsecond):
				fsys.SetRefusing(full)
			}
		}
	}()
	refused := 0
	crashes := 0
	for range 600 {
		s.mu.Lock()
		s.restartPauses(time.Millisecond) // with the normal pause nearly all updates would be refused
		s.mu.Unlock()
		before := len(h.states)
		lazy := r.IntN(4) == 0
		err := h.update(s, r, lazy)
		// A refused update has changed nothing, so remove it from the history.
		if errors.Is(err, fault.NoSpace) {
			h.states = h.states[:before]
			refused++
			time.Sleep(100 * time.Microsecond)
		} else if err != nil {
			t.Fatal(err)
		}
		if r.IntN(100) == 0 {
			if err := s.Checkpoint(t.Context()); err != nil && !errors.Is(err, fault.NoSpace) {
				t.Fatal(err)
			}
		}
		// Now and then, recover a copy of the files as a power cut would leave them.
		if r.IntN(50) == 0 {
			acked := h.acked.Load()
			clone := fsys.CrashClone(memfs.Some(r.Uint64()))
			clone.SetRefusing(false)
			// The copy "again" is what the cache of the recovering host shows: the files as the
			// crash left them.
			again := clone.CrashClone(memfs.Everything)
			c, _ := verifyRecovered(t, clone, again, &fake.Owner{Gen: 2}, h, acked, "crash")
			c.abandon()
			crashes++
		}
	}

	// With a free quota, the store must close cleanly, and the next owner must find all updates.
	close(done)
	<-toggled
	if err := own.Failure(); err != nil {
		t.Errorf("a full quota failed the owner: %v", err)
	}
	mustClose(t, s)
	again := fsys.CrashClone(memfs.Everything)
	next := &fake.Owner{Gen: 2, Prior: 1}
	c, _ := verifyRecovered(t, fsys, again, next, h, h.acked.Load(), "end")
	mustClose(t, c)
	t.Logf("%d updates were refused, %d crashes", refused, crashes)
}

// TestSyncOfHomeFails lets another user of Store.FS fail to sync the directory in which the store
// writes. The store must write no root after that, because the root could refer to a file whose
// name is lost.
func TestSyncOfHomeFails(t *testing.T) {
	t.Parallel()
	f := faultfs.New(newFS(t), 1)
	s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
	defer s.abandon()
	mustUpdate(t, s, put("a", "1"))
	f.Add(faultfs.Rule{Ops: faultfs.OpSyncDir, Count: 1})
	if err := s.FS().SyncDir(fsbackend.GenerationDir(testDir, 1)); err == nil {
		t.Fatal("the sync did not fail")
	}
	if err := s.Checkpoint(t.Context()); err == nil {
		t.Errorf("a checkpoint wrote a root at LSN %d", s.tree.Root().LSN)
	}
}
