package objserver

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// forgetful is a name server that has lost all names, and reports all objects as unknown.
type forgetful struct{ cluster.NameServer }

func (forgetful) UnknownLinks(_ context.Context, _ cluster.ServiceID, ids []cluster.ObjectID) ([]cluster.ObjectID,
	error) {
	return ids, nil
}

func (forgetful) ListLinks(context.Context, cluster.ServiceID, cluster.ObjectID, cluster.ObjectID) (
	cluster.LinkPage, error) {
	return cluster.LinkPage{}, nil
}

// TestUnfinishedSearch checks which errors of a search count as a failure of the job, and when the
// job tries again.
func TestUnfinishedSearch(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		cause error         // the error with which the search ends
		fails bool          // the orphan job counts the search as failed
		next  time.Duration // the time until the next search
	}{
		{fault.Wrap(fault.Unavailable, cluster.ErrNotCounted, "a new server"), false, time.Hour},
		{fault.New(fault.Unavailable, "a takeover"), true, 30 * time.Second},
		{context.DeadlineExceeded, true, 30 * time.Second},
		{fault.New(fault.Corrupt, "a damaged file"), true, time.Hour},
	} {
		s := newOrphanSite(t, 1).s
		s.opts.OrphanEvery = 24 * time.Hour
		s.opts.Tally = func(_ context.Context, here cluster.OrphanCount) (cluster.OrphanCount, error) {
			return here, tc.cause
		}
		create(t, s, content(0, 10))
		if next, err := s.searchAndLog(t.Context()); next != tc.next || (err != nil) != tc.fails {
			t.Errorf("%v: got %v, and the next search in %v", tc.cause, err, next)
		}
		if s.Stats().Objects != 1 {
			t.Errorf("%v: the orphan was freed", tc.cause)
		}

		// Once the searches have waited for the other servers' orphan counts for countTimeout,
		// every error counts as a failure of the job.
		s.uncountedSince = s.uncountedSince.Add(-countTimeout)
		if _, err := s.searchAndLog(t.Context()); !errors.Is(err, tc.cause) {
			t.Errorf("%v: got %v after three days", tc.cause, err)
		}
	}
}

// TestTooManyUnknown checks that no object is put into the trash when too many are unknown, on one
// server or in the whole volume.
func TestTooManyUnknown(t *testing.T) {
	t.Parallel()
	away := fault.New(fault.Unavailable, "an object server has not counted")
	for _, tc := range []struct {
		objects, orphans int                 // how many objects this server has, and how many are orphans
		others           cluster.OrphanCount // the counts of the volume's other object servers
		tally            error               // the error of asking the other servers for their counts
		want             error
	}{
		// Up to 10 orphans are plausible, or up to a tenth of the objects if that is more.
		{objects: 3, orphans: 3},
		{objects: 10, orphans: 10},
		{objects: 11, orphans: 11, want: fault.Precondition},
		{objects: 506, orphans: 506, want: fault.Precondition},
		{objects: 300, orphans: 30},
		{objects: 300, orphans: 31, want: fault.Precondition},
		{objects: 300, orphans: 30, others: cluster.OrphanCount{Examined: 300, Unknown: 31}, want: fault.Precondition},
		// Few orphans on this server but many in the volume, and the other way round.
		{objects: 20, orphans: 5, others: cluster.OrphanCount{Examined: 40, Unknown: 6}, want: fault.Precondition},
		{objects: 300, orphans: 31, others: cluster.OrphanCount{Examined: 1 << 30}, want: fault.Precondition},
		{objects: 20, orphans: 2, tally: away, want: fault.Unavailable},
	} {
		st := newOrphanSite(t, 1)
		st.s.opts.Tally = func(_ context.Context, here cluster.OrphanCount) (cluster.OrphanCount, error) {
			return here.Add(tc.others), tc.tally
		}
		for i := range tc.objects {
			if i < tc.orphans {
				create(t, st.s, content(i, 10))
			} else {
				st.upload(i, fmt.Sprint("k", i))
			}
		}
		r, err := st.s.FreeOrphans(t.Context())
		if (err == nil) != (tc.want == nil) || !errors.Is(err, tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}

		// Either all orphans are deleted, or none.
		freed := 0
		if tc.want == nil {
			freed = tc.orphans
		}
		if n := st.s.Stats().Objects; r.Freed != int64(freed) || n != int64(tc.objects-freed) {
			t.Errorf("%+v: %+v, %d objects remain", tc, r, n)
		}
	}
}

// trashSite returns a server with 30 objects that have a name, and an orphan. It also returns the
// id of the orphan.
func trashSite(t *testing.T) (*orphanSite, cluster.ObjectID) {
	st := newOrphanSite(t, 1)
	st.s.opts.TrashFor = time.Hour
	for i := range 30 {
		st.upload(i, fmt.Sprint("k", i))
	}
	return st, create(t, st.s, content(100, 5000))
}

// trash returns the objects in the trash.
func (st *orphanSite) trash() []cluster.TrashedObject {
	st.t.Helper()
	const defaultLimit = 0
	list, err := st.s.ListTrash(context.Background(), cluster.ObjectID{}, defaultLimit)
	if err != nil {
		st.t.Fatal(err)
	}
	return list
}

// TestTrash checks that an orphan can be read until its time in the trash is over, even after a
// restart.
func TestTrash(t *testing.T) {
	t.Parallel()
	st, id := trashSite(t)

	// The search puts the orphan into the trash, where it can still be read.
	if r := st.free(); r != (OrphanReport{Examined: 31, Trashed: 1}) {
		t.Errorf("%+v", r)
	}
	wantBytes(t, st.s, id, content(100, 5000))
	list := st.trash()
	if len(list) != 1 {
		t.Fatalf("trash: %+v", list)
	}
	got := list[0]
	if got.Object != id || got.Size != 5000 || got.State != cluster.TrashFound || time.Since(got.Since) > time.Hour {
		t.Errorf("trash: %+v", list)
	}
	if c, notTrashed, err := st.s.CountOrphans(t.Context()); err != nil || c.Unknown != 1 || notTrashed != 0 {
		t.Errorf("counted %+v, %d, %v", c, notTrashed, err)
	}

	// Restart the server after a crash.
	opts := orphanOptions(st.fs.CrashClone(memfs.Nothing), 2)
	opts.Names = st.s.opts.Names
	opts.TrashFor = time.Hour
	after := &orphanSite{t: t, fs: opts.FS.(*memfs.FS), s: openChecked(t, opts), names: st.names}
	if r := after.free(); r != (OrphanReport{Examined: 31}) || after.s.Stats().TrashedObjects != 1 ||
		after.s.Stats().TrashedBytes != 5000 {
		t.Errorf("after a restart: %+v, %+v", r, after.s.Stats())
	}
	const sparse = true
	if got := after.s.blockSpace(sparse); got.Trash != 5000 {
		t.Errorf("the space after a restart: %+v", got)
	}

	// With a negative TrashFor, the time in the trash is over.
	after.s.opts.TrashFor = -1
	if r := after.free(); r != (OrphanReport{Examined: 31, Freed: 1, FreedBytes: 5000}) || exists(t, after.s, id) ||
		len(after.trash()) != 0 {
		t.Errorf("when its time is over: %+v", r)
	}
}

// TestTrashKnownAgain lets a name server lose its names and recover them. Its objects must leave
// the trash, even if their time is over.
func TestTrashKnownAgain(t *testing.T) {
	t.Parallel()
	for _, over := range []bool{false, true} {
		st, id := trashSite(t)

		// The name server forgets all names, and an administrator confirms that all 31 objects are
		// orphans.
		whole := st.names
		st.names = []cluster.NameServer{forgetful{whole[0]}}
		st.s.opts.BelieveOrphans = true
		if r := st.free(); r.Trashed != 31 {
			t.Fatalf("%+v", r)
		}
		st.s.opts.BelieveOrphans = false
		// Orphans that an administrator has confirmed do not count as too many.
		if r := st.free(); r != (OrphanReport{Examined: 31}) {
			t.Errorf("%+v", r)
		}

		// The names are back. If over is set, the time in the trash has ended too.
		st.names = whole
		if over {
			st.s.opts.TrashFor = -1
		}
		r := st.free()
		if r.Returned != 30 || st.s.Stats().Objects != 31-r.Freed {
			t.Errorf("time over %v: %+v, and %d objects remain", over, r, st.s.Stats().Objects)
		}

		// The real orphan must be deleted if its time is over, and otherwise stay in the trash.
		list := st.trash()
		freed := r.Freed == 1
		emptied := len(list) == 0
		deleted := !exists(t, st.s, id)
		if freed != over || emptied != over || deleted != over {
			t.Errorf("time over %v: %+v, %+v", over, r, list)
		}
	}
}

// TestTrashByHand restores an object from the trash, and empties the trash.
func TestTrashByHand(t *testing.T) {
	t.Parallel()
	st, id := trashSite(t)
	other := create(t, st.s, content(101, 10))
	st.free() // puts both orphans into the trash

	// Restore one of them. The unknown id is ignored, and emptying the trash deletes only the
	// other.
	if n, err := st.s.RestoreTrash(t.Context(), []cluster.ObjectID{id, cluster.NewObjectID()}); n != 1 || err != nil {
		t.Errorf("restored %d, %v", n, err)
	}
	if n, err := st.s.EmptyTrash(t.Context(), nil); n != 1 || err != nil {
		t.Errorf("emptied %d, %v", n, err)
	}
	if r := st.free(); r != (OrphanReport{Examined: 31, Freed: 1, FreedBytes: 10}) || exists(t, st.s, other) ||
		!exists(t, st.s, id) {
		t.Errorf("%+v", r)
	}

	// The restored object stays even when its time is over, until it is deleted by its id. A
	// negative TrashFor ends the time in the trash at once.
	st.s.opts.TrashFor = -1
	if r := st.free(); r.Freed != 0 || !exists(t, st.s, id) {
		t.Errorf("after the restore: %+v", r)
	}
	if n, err := st.s.EmptyTrash(t.Context(), []cluster.ObjectID{id}); n != 1 || err != nil {
		t.Errorf("emptied the restored object: %d, %v", n, err)
	}
	if r := st.free(); r.Freed != 1 || exists(t, st.s, id) {
		t.Errorf("%+v", r)
	}
}

// restorer is a name server that calls restore before UnknownLinks returns. Tests use that to
// change something between the answer and the deletion.
type restorer struct {
	cluster.NameServer
	restore func()
}

// UnknownLinks asks the real name server, and calls r.restore before it returns the answer.
func (r *restorer) UnknownLinks(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error,
) {
	defer r.restore()
	return r.NameServer.UnknownLinks(ctx, server, ids)
}

// TestTrashRestoredLate restores an object immediately before its deletion. It must not be deleted.
func TestTrashRestoredLate(t *testing.T) {
	t.Parallel()
	st, id := trashSite(t)
	other := create(t, st.s, content(101, 10))
	st.free() // puts both orphans into the trash
	// With a negative TrashFor, the time in the trash is over.
	st.s.opts.TrashFor = -1

	// Restore one of them when the name server has answered, which is just before the deletion.
	st.names = []cluster.NameServer{&restorer{st.names[0], func() {
		if n, err := st.s.RestoreTrash(t.Context(), []cluster.ObjectID{id}); n != 1 || err != nil {
			t.Errorf("restored %d, %v", n, err)
		}
	}}}
	var r OrphanReport
	st.s.orphansMu <- struct{}{} // take the lock, as a search does
	defer func() { <-st.s.orphansMu }()
	all := func(cluster.TrashedObject) bool { return true }
	const noByteLimit = 0
	err := st.s.deleteTrashed(t.Context(), noByteLimit, all, &r)
	if err != nil || r != (OrphanReport{Freed: 1, FreedBytes: 10}) {
		t.Errorf("%+v, %v", r, err)
	}
	if exists(t, st.s, other) || !exists(t, st.s, id) || len(st.trash()) != 1 {
		t.Errorf("%+v, %v, trash %+v", r, err, st.trash())
	}
}

// TestTrashEmptiedDuringSearch empties the trash during a search for orphans, which may take days.
// The objects must be deleted before the search ends.
func TestTrashEmptiedDuringSearch(t *testing.T) {
	t.Parallel()
	st, id := trashSite(t)
	st.free()                    // puts the orphan into the trash
	st.s.orphansMu <- struct{}{} // hold the lock, as a running search does
	defer func() { <-st.s.orphansMu }()

	// The search rests for an hour between two batches. It must serve the request meanwhile.
	ctx, cancel := context.WithCancel(t.Context())
	rested := make(chan error)
	go func() { rested <- st.s.restBetweenBatches(ctx, time.Hour) }()
	// Without a list of ids, EmptyTrash applies to the whole trash.
	if n, err := st.s.EmptyTrash(t.Context(), nil); n != 1 || err != nil {
		t.Errorf("emptied %d, %v", n, err)
	}
	for deadline := time.Now().Add(time.Minute); exists(t, st.s, id) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	cancel()
	if err := <-rested; !errors.Is(err, context.Canceled) || exists(t, st.s, id) {
		t.Errorf("the object was not deleted: %v", err)
	}
}

// TestTrashDeletedByName deletes an object that is in the trash. No trash record may remain.
func TestTrashDeletedByName(t *testing.T) {
	t.Parallel()
	st, id := trashSite(t)
	st.free() // puts the orphan into the trash
	if err := st.s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
		t.Fatal(err)
	}
	if list := st.trash(); len(list) != 0 || st.s.Stats().TrashedObjects != 0 || st.s.Stats().TrashedBytes != 0 {
		t.Errorf("%+v", list)
	}
}

// TestTrashMakesRoom checks that objects in the trash are deleted early when a write finds the file
// system full.
func TestTrashMakesRoom(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	opts := orphanOptions(fs, 1)
	var names []cluster.NameServer
	opts.Names = func() ([]cluster.NameServer, error) { return names, nil }
	opts.OrphanEvery = time.Hour
	opts.TrashFor = time.Hour
	s := openChecked(t, opts)
	ns := openNames(t, memfs.New(), 1, onlyServer{s})
	if err := ns.ConfirmNames(t.Context()); err != nil {
		t.Fatal(err)
	}
	names = []cluster.NameServer{ns}

	// Put an orphan of 8 MiB into the trash, and then make the file system full.
	data := content(1, 8<<20)
	id := create(t, s, data)
	if r, err := s.FreeOrphans(t.Context()); err != nil || r.Trashed != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	fs.SetCapacity(1)
	defer fs.SetCapacity(0) // 0 removes the limit

	// Upload until the file system has been full, and then until an upload succeeds again.
	for full, deadline := false, time.Now().Add(time.Minute); ; {
		if time.Now().After(deadline) {
			t.Fatal("no object was deleted from the trash")
		}
		_, err := upload(t.Context(), s, names[0], cluster.NewObjectID().String(), data)
		if err == nil && full {
			break
		}
		if err != nil && !errors.Is(err, fault.NoSpace) {
			t.Fatal(err)
		}
		full = full || err != nil
		if full {
			time.Sleep(time.Millisecond)
		}
	}
	if exists(t, s, id) {
		t.Error("the write succeeded, but not because of the trash")
	}
}

// TestTrashAfterALapse lets a deletion wait for the lease until the name servers have forgotten
// that they called the object unknown. They would then accept a guard for it again, so the object
// must not be deleted.
func TestTrashAfterALapse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		st, id := trashSite(t)
		time.Sleep(time.Second)
		st.free() // puts the orphan into the trash

		// After the name server has answered, let the next check of the lease last for
		// cluster.UnknownFor, so that the answer expires.
		st.names = []cluster.NameServer{&restorer{st.names[0], func() {
			st.lapse.Store(int64(cluster.UnknownFor))
		}}}
		st.s.orphansMu <- struct{}{} // take the lock, as a search does
		defer func() { <-st.s.orphansMu }()
		all := func(cluster.TrashedObject) bool { return true }
		const noByteLimit = 0
		err := st.s.deleteTrashed(t.Context(), noByteLimit, all, &OrphanReport{})
		if !errors.Is(err, fault.Unavailable) || !exists(t, st.s, id) {
			t.Errorf("got %v, and the orphan exists: %t", err, exists(t, st.s, id))
		}
	})
}
