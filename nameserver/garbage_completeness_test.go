package nameserver

import (
	"errors"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// madeAt returns a new object id that says that its object was created at the given time.
func madeAt(at time.Time) (id cluster.ObjectID) {
	id = cluster.NewObjectID()
	// The first six bytes are the time in milliseconds, big-endian.
	ms := at.UnixMilli()
	for i := 5; i >= 0; i-- {
		id[i] = byte(ms)
		ms >>= 8
	}
	return id
}

// TestObjectsOlderThanNames checks that an object does not count as an orphan if it may be older
// than the name server's store, which could then have lost its name. That also holds after a
// restart, until an administrator confirms the names.
func TestObjectsOlderThanNames(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	server := cluster.NewServiceID(cluster.TypeObject, 1)
	// The server's store was created just now. An object id with a time up to clockSkew later may
	// still be older than the store, because it may come from a clock that is ahead.
	older := madeAt(st.clock.Now().Add(clockSkew - time.Second))
	newer := madeAt(st.clock.Now().Add(clockSkew + time.Second))
	// ask checks which of the two objects are reported as orphans. It asks for one of them twice.
	ask := func(want ...cluster.ObjectID) {
		t.Helper()
		got, err := s.UnknownLinks(ctxb, server, []cluster.ObjectID{newer, older, newer})
		if err != nil || len(got) != len(want) || got[0] != want[0] {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	ask(newer)
	// Unnamed is only for reports, so it also returns the object that may be older than the store.
	if all, err := s.Unnamed(ctxb, server, []cluster.ObjectID{newer, older, newer}); err != nil || len(all) != 2 {
		t.Errorf("Unnamed returned %v, %v, want both objects", all, err)
	}
	st.kill(s)
	st.clock.Advance(time.Hour)
	s = st.mustOpen(t, noCleanStop)
	ask(newer)
	if err := s.ConfirmNames(ctxb); err != nil {
		t.Fatal(err)
	}
	ask(older, newer)
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	ask(older, newer)
}

// TestUnconfirmed checks that nothing is freed after a restore, or after the loss of names was
// accepted, until an administrator confirms the names.
func TestUnconfirmed(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	for _, restored := range []bool{true, false} {
		st := newSite(memfs.New())
		st.opts.GarbageDelay = 1 << 50 // keep all garbage
		s := st.mustOpen(t, noCleanStop)
		dropped := put(t, st, s, bucket, "k", cluster.Unversioned).Content
		remove(t, s, bucket, "k")
		b := backupOf(t, s)
		st.kill(s)
		// Make the names unconfirmed, either by a restore or with the option NamesLost.
		if restored {
			if _, err := st.restore(b); err != nil {
				t.Fatal(err)
			}
		}
		st.opts.GarbageDelay = -1 // no delay
		st.opts.NamesLost = !restored
		for range 2 { // the second round checks that the state survives a restart
			s = st.mustOpen(t, noCleanStop)
			st.opts.NamesLost = false
			st.clock.Advance(time.Hour)
			if err := s.CollectNow(ctxb); err != nil || !st.links.Has(dropped) || s.Stats().Unconfirmed != 1 {
				t.Errorf("restored %v: garbage was freed: %v", restored, err)
			}
			if ids, err := s.UnknownLinks(ctxb, dropped.Server,
				[]cluster.ObjectID{cluster.NewObjectID()}); !errors.Is(err, fault.Precondition) {
				t.Errorf("restored %v: unknown: %v, %v", restored, ids, err)
			}
			st.kill(s)
		}
		s = st.mustOpen(t, noCleanStop)
		if err := s.ConfirmNames(ctxb); err != nil {
			t.Fatal(err)
		}
		if err := s.CollectNow(ctxb); err != nil || st.links.Has(dropped) || s.Stats().Unconfirmed != 0 {
			t.Errorf("restored %v: garbage stays after the names were confirmed: %v", restored, err)
		}
	}
}

// TestCompletenessDamaged damages the record that says whether a server's names are complete. The
// server must still answer, and count as unconfirmed, so that it frees nothing.
func TestCompletenessDamaged(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	put(t, st, s, bucket, "k", cluster.Unversioned)
	err := s.store.Update(ctxb, func(tx *store.Tx) error {
		tx.Put(table.CompletenessKey, []byte{0})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	if _, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "k"}); err != nil || s.Unconfirmed() == nil {
		t.Errorf("lookup: %v, unconfirmed: %v", err, s.Unconfirmed())
	}
}
