package nameserver

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// openDelayed opens a server with a garbage delay of an hour. So garbage is deleted only after the
// test has advanced its clock.
func openDelayed(t *testing.T) (*site, *Server) {
	const noCleanStop = false
	st := newSite(memfs.New())
	st.opts.GarbageDelay = time.Hour
	return st, st.mustOpen(t, noCleanStop)
}

func collectNow(t *testing.T, s *Server) {
	t.Helper()
	if err := s.CollectNow(ctxb); err != nil {
		t.Fatal(err)
	}
}

// TestGarbageWaits checks that a replaced object is deleted when the garbage delay of an hour is
// over, and not a millisecond earlier.
func TestGarbageWaits(t *testing.T) {
	t.Parallel()
	const bucket = 1
	st, s := openDelayed(t)
	old := put(t, st, s, bucket, "k", cluster.Unversioned)
	put(t, st, s, bucket, "k", cluster.Unversioned)
	st.clock.Advance(time.Hour - time.Millisecond)
	collectNow(t, s)
	if !st.links.Has(old.Content) {
		t.Fatal("deleted before the delay")
	}
	if w, err := s.NameWork(ctxb); err != nil || w.Garbage != 1 {
		t.Errorf("%+v, %v; want an object that must be deleted", w, err)
	}
	st.clock.Advance(time.Millisecond)
	collectNow(t, s)
	if st.links.Has(old.Content) {
		t.Fatal("not deleted after the delay")
	}
	if n := queueLength(t, s); n != 0 {
		t.Fatalf("%d entries are left in the queue", n)
	}
}

// TestToolsLeaveGarbage checks that a name server which a command has opened collects no garbage. A
// command does not know the garbage delay of the services, and a restore to an earlier point in
// time may need the objects.
func TestToolsLeaveGarbage(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	st.opts.GarbageDelay = 30 * 24 * time.Hour
	s := st.mustOpen(t, noCleanStop)
	old := put(t, st, s, bucket, "k", cluster.Unversioned)
	put(t, st, s, bucket, "k", cluster.Unversioned)
	st.kill(s)
	st.opts.GarbageDelay = 0
	st.opts.Tool = true
	s = st.mustOpen(t, noCleanStop)
	collectNow(t, s)
	if !st.links.Has(old.Content) || queueLength(t, s) != 1 {
		t.Error("a command deletes an object 30 days too early")
	}
}

// queueLength returns the number of entries in the garbage queue.
func queueLength(t *testing.T, s *Server) (n int) {
	t.Helper()
	err := s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagGarbage}, func(_, _ []byte) error {
			n++
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestGarbageOfUnavailableServerStays checks that the garbage of an object server which is down
// stays queued, also across a restart, and does not hold up that of another server.
func TestGarbageOfUnavailableServerStays(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st, s := openDelayed(t)
	// Make two objects of garbage on each of the object servers 1 and 2.
	var gone []cluster.Link
	for i := range 4 {
		l := st.links.Make(uint64(1 + i%2))
		gone = append(gone, l)
		if err := s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "k", Content: l, Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.DropGuard(ctxb, gone); err != nil {
		t.Fatal(err)
	}
	const isDown, isUp = true, false
	st.links.Fail(1, isDown)
	st.clock.Advance(time.Hour)
	var lastTry time.Time
	for range 3 {
		lastTry = time.Now()
		if err := s.CollectNow(ctxb); !errors.Is(err, fault.Unavailable) {
			t.Fatalf("got %v, want %v", err, fault.Unavailable)
		}
	}
	if n := queueLength(t, s); n != 2 || !st.links.Has(gone[0]) || st.links.Has(gone[1]) {
		t.Fatalf("%d entries are left, want the 2 of the server that is down", n)
	}
	down := cluster.NewServiceID(cluster.TypeObject, 1)
	if !s.gc.isPaused(down, lastTry.Add(time.Millisecond)) || s.gc.isPaused(down, time.Now().Add(2*maxBackoff)) {
		t.Error("an object server that failed must be left alone for a while, but not forever")
	}
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	st.links.Fail(1, isUp)
	collectNow(t, s)
	if n := queueLength(t, s); n != 0 || st.links.Len() != 0 {
		t.Fatalf("after a restart %d entries and %d objects are left", n, st.links.Len())
	}
}

// TestCollectorRevalidates puts links that are in use into the garbage queue, as a bug would. The
// collector must keep their objects, for every kind of reference.
func TestCollectorRevalidates(t *testing.T) {
	t.Parallel()
	const bucket, objectServer = 1, 1
	st, s := openDelayed(t)
	// Four objects are in use: two versions, a part, and an object with a guard. Only free is not.
	old := put(t, st, s, bucket, "k", cluster.VersioningEnabled)
	cur := put(t, st, s, bucket, "k", cluster.VersioningEnabled)
	id := cluster.NewUploadID()
	part := st.links.Make(objectServer)
	if err := errors.Join(
		s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: "k", Initiated: when}),
		s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "k", Content: part, Timeout: time.Hour}),
		s.PutPart(ctxb, bucket, "k", id, cluster.Part{Number: 1, Size: 1, Content: part, Modified: when})); err != nil {
		t.Fatal(err)
	}
	guarded := st.links.Make(objectServer)
	if err := s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "k", Content: guarded,
		Timeout: 24 * time.Hour}); err != nil {
		t.Fatal(err)
	}
	free := st.links.Make(objectServer)
	err := s.store.Update(ctxb, func(tx *store.Tx) error {
		for _, g := range []table.Garbage{
			{Source: table.FromVersion, ID: old.Content.Object, Version: old.Version},
			{Source: table.FromVersion, ID: cur.Content.Object, Version: cur.Version},
			{Source: table.FromVersion, ID: guarded.Object},
			{Source: table.FromGuard, ID: old.Content.Object},
			{Source: table.FromGuard, ID: free.Object},
			{Source: table.FromPart, ID: part.Object},
		} {
			g.Kind = table.GarbageLink
			g.Bucket = 1
			g.Key = "k"
			s.enqueue(tx, cur.Content.Server, g)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	collectNow(t, s)
	for i, l := range []cluster.Link{old.Content, cur.Content, part, guarded} {
		if !st.links.Has(l) {
			t.Errorf("object %d is in use and was deleted", i)
		}
	}
	if st.links.Has(free) {
		t.Error("an object that is not in use was kept")
	}
	// Five of the six queued entries were for objects in use.
	if got := s.Stats().Spared; got != 5 {
		t.Errorf("%d objects were kept, want 5", got)
	}
}

// TestLateGuardCannotRevive drops a guard and sends it again, as a network that repeats messages
// may do. The repeated guard must be refused.
func TestLateGuardCannotRevive(t *testing.T) {
	t.Parallel()
	const objectServer = 1
	st, s := openDelayed(t)
	l := st.links.Make(objectServer)
	g := cluster.Guard{Bucket: 1, Key: "k", Content: l, Timeout: time.Minute}
	if err := errors.Join(s.Guard(ctxb, g), s.DropGuard(ctxb, []cluster.Link{l})); err != nil {
		t.Fatal(err)
	}
	if err := s.Guard(ctxb, g); !errors.Is(err, fault.GuardGone) {
		t.Fatalf("got %v, want %v", err, fault.GuardGone)
	}
}

// TestRepeatedGuardDuringCreate sends a guard again, as a client does after its connection broke.
// The repeated guard arrives when CreateEntry has committed, but has not yet removed the first
// guard from the index of deadlines. The repeated guard must stay in that index, or it would not
// expire before the next start.
func TestRepeatedGuardDuringCreate(t *testing.T) {
	t.Parallel()
	const bucket, objectServer = 1, 1
	st, s := openDelayed(t)
	l := st.links.Make(objectServer)
	guard := func() {
		t.Helper()
		if err := s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "k", Content: l, Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
	}
	guard()

	// Do the two halves of CreateEntry by hand, with the repeated guard between them.
	var used *guardItem
	err := s.store.Update(ctxb, func(tx *store.Tx) (err error) {
		used, err = s.consumeGuard(tx, l, bucket, "k")
		// This transaction creates no name, so the object must not stay in the link index.
		tx.Delete(table.LinkKey(l))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	guard()
	s.guards.remove(used)
	if err := s.Check(ctxb); err != nil {
		t.Error(err)
	}
	st.clock.Advance(2 * time.Minute)
	collectNow(t, s)
	if n := s.Stats().Guards; n != 0 {
		t.Errorf("%d guards are left after they expired", n)
	}
}

// TestGuardsSurviveRestart checks that guards of an earlier generation can be used, and expire.
func TestGuardsSurviveRestart(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		unversioned  = 0
		objectServer = 1
	)
	for _, clean := range []bool{true, false} {
		st, s := openDelayed(t)
		var links []cluster.Link
		// The 100 guards have timeouts of 1 to 10 hours, ten of each.
		for i := range 100 {
			links = append(links, st.links.Make(objectServer))
			g := cluster.Guard{Bucket: bucket, Key: fmt.Sprint(i), Content: links[i],
				Timeout: time.Duration(1+i%10) * time.Hour}
			if err := s.Guard(ctxb, g); err != nil {
				t.Fatal(err)
			}
		}
		// Guards are not synced. This put is synced, and so makes all the guards durable too.
		put(t, st, s, bucket, "durable", unversioned)
		if clean {
			if err := s.Close(ctxb); err != nil {
				t.Fatal(err)
			}
		} else {
			st.kill(s)
		}
		s = st.mustOpen(t, clean)
		if got := s.Stats().Guards; got != 100 {
			t.Fatalf("%d guards after a restart, want 100", got)
		}

		// After a little more than 5 hours, half of the guards have expired.
		st.clock.Advance(5*time.Hour + time.Minute)
		collectNow(t, s)
		if got := s.Stats(); got.Guards != 50 {
			t.Fatalf("%d guards are left, want 50", got.Guards)
		}

		// Advance the clock until just before the next ten guards expire. The 50 guards that are
		// left must still be usable.
		st.clock.Advance(time.Hour - 2*time.Minute)
		for i, l := range links {
			_, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket,
				Entry: cluster.Entry{Key: fmt.Sprint(i), Size: 1, Content: l, Modified: when}})
			expired := i%10 < 5 // the guard's timeout is at most 5 hours
			if expired && !errors.Is(err, fault.GuardGone) {
				t.Fatalf("expired guard %d: %v", i, err)
			}
			if !expired && err != nil {
				t.Fatalf("guard %d: %v", i, err)
			}
		}
	}
}

// TestForcedSealContinuesAfterRestart kills the server while it removes the content of a large
// bucket that was deleted by force. The next server must finish that work.
func TestForcedSealContinuesAfterRestart(t *testing.T) {
	t.Parallel()
	const (
		unversioned = 0
		epoch       = 1
		force       = true
		noCleanStop = false
	)
	st, s := openDelayed(t)
	// Bucket 1 gets more keys and versions than one batch removes. Bucket 2 must keep its object.
	for i := range 2 * expandBatch {
		put(t, st, s, 1, fmt.Sprintf("k%d", i%(expandBatch+100)), cluster.VersioningEnabled)
	}
	kept := put(t, st, s, 2, "kept", unversioned)
	if err := s.SealBucket(ctxb, 1, epoch, force); err != nil {
		t.Fatal(err)
	}
	var at, next wipeProgress
	for range 2 { // do a part of the collector's work
		err := s.store.Update(ctxb, func(tx *store.Tx) (err error) {
			next, _, err = s.wipeBucket(tx, 1, len(wipeOrder), at)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		at = next
	}
	if err := s.Check(ctxb); err != nil {
		t.Fatal(err)
	}
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	if _, err := s.List(ctxb, cluster.ListRequest{Bucket: 1}); !errors.Is(err, fault.NoBucket) {
		t.Fatalf("got %v, want %v", err, fault.NoBucket)
	}
	// The first pass queues the objects, and the second deletes them after the garbage delay.
	collectNow(t, s)
	st.clock.Advance(2 * time.Hour)
	collectNow(t, s)
	if st.links.Len() != 1 || !st.links.Has(kept.Content) || queueLength(t, s) != 0 {
		t.Fatalf("%d objects and %d entries are left, want 1 and 0", st.links.Len(), queueLength(t, s))
	}
}

// TestBackgroundCollection checks that garbage is deleted without a call of CollectNow.
func TestBackgroundCollection(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		unversioned = 0
		noCleanStop = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	put(t, st, s, bucket, "k", unversioned)
	remove(t, s, bucket, "k")
	ctx, cancel := context.WithTimeout(ctxb, time.Minute)
	defer cancel()
	for st.links.Len() > 0 {
		select {
		case <-ctx.Done():
			t.Fatal("the object was not deleted")
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// TestConcurrent runs writers, readers and garbage collection at the same time. It is most useful
// with -race.
func TestConcurrent(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	st.opts.MemtableBytes = 64 << 10
	s := st.mustOpen(t, noCleanStop)
	var wg sync.WaitGroup
	// Eight clients write five keys, with all kinds of versioning. Now and then they also delete,
	// list and collect.
	for w := range 8 {
		wg.Go(func() {
			for i := range 60 {
				key := fmt.Sprintf("k%d", (i+w)%5)
				l := st.links.Make(uint64(w % 3))
				l.Server++ // never server 0
				err := s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Minute})
				if err == nil {
					_, err = s.CreateEntry(ctxb, cluster.CreateEntryRequest{
						Bucket: 1, Versioning: cluster.Versioning(i % 3),
						Entry: cluster.Entry{Key: key, Size: 1, Content: l, Modified: when}})
				}
				if err == nil && i%3 == 0 {
					_, err = s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{
						Versioning: cluster.Versioning(w % 3), Modified: when,
						LookupRequest: cluster.LookupRequest{Bucket: 1, Key: key}})
				}
				if err == nil && i%7 == 0 {
					_, err = s.ListVersions(ctxb, cluster.ListVersionsRequest{Bucket: 1})
				}
				if err == nil && i%20 == 0 {
					err = s.CollectNow(ctxb)
				}
				if err != nil {
					t.Errorf("writer %d, step %d: %v", w, i, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// TestLostOwnerAnswersNothing checks that a process which has lost its lease deletes nothing. It
// must not answer reads either, because its data may be stale.
func TestLostOwnerAnswersNothing(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		unversioned = 0
		noCleanStop = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	put(t, st, s, bucket, "k", unversioned)
	st.owner.Lose()
	_, lookup := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "k"})
	_, list := s.List(ctxb, cluster.ListRequest{Bucket: bucket})
	_, del := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Bucket: bucket, Key: "k"})
	for _, err := range []error{lookup, list, del} {
		if !errors.Is(err, fault.Stale) {
			t.Errorf("got %v, want %v", err, fault.Stale)
		}
	}
	if st.links.Len() != 1 {
		t.Error("the object was deleted by a server that is not the owner")
	}
	_ = s.Close(ctxb)
	if _, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "k"}); err == nil {
		t.Error("a closed server answers")
	}
}
