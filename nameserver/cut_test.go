package nameserver

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// cutSteps sends r once with each of the steps. It returns the cut of the last reply, if that has
// one.
func cutSteps(t *testing.T, s *Server, r cluster.CutRequest, steps ...cluster.CutStep) *cluster.TakenCut {
	t.Helper()
	var reply cluster.CutReply
	for _, step := range steps {
		r.Step = step
		var err error
		reply, err = s.Cut(ctxb, r)
		if err != nil {
			t.Fatal(err)
		}
	}
	return reply.Taken
}

// newCut takes a cut with the given id, and leaves it open. The parameter "since" is the position
// of an earlier cut, or zero.
func newCut(t *testing.T, s *Server, id cluster.CutID, since cluster.CutPosition) *cluster.TakenCut {
	t.Helper()
	return cutSteps(t, s, cluster.CutRequest{ID: id, Since: since, Pause: time.Hour}, cluster.CutOpen, cluster.CutPause,
		cluster.CutTake)
}

// cutItems reads all pages of a cut, for all slots.
func cutItems(t *testing.T, s *Server, r cluster.ReadCutRequest) (items []cluster.CutItem) {
	t.Helper()
	r.Slots = allSlotsBut(&cluster.SlotSet{}) // the complement of the empty set: all slots
	for {
		page, err := s.ReadCut(ctxb, r)
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, page.Items...)
		r.After = page.Next
		if page.Next == nil {
			return items
		}
	}
}

// TestCutOfADeadBackupEnds checks that a backup which has died blocks neither writes nor garbage
// collection for long.
func TestCutOfADeadBackupEnds(t *testing.T) {
	t.Parallel()
	const bucket = 1
	synctest.Test(t, func(t *testing.T) {
		st, s := openDelayed(t)
		before := put(t, st, s, bucket, "k", cluster.Unversioned) // replaced before the cut
		needed := put(t, st, s, bucket, "k", cluster.Unversioned) // current in the cut
		newCut(t, s, 1, cluster.CutPosition{})

		// Cut 2 pauses writes, and is not taken in time. The pause must end by itself.
		cutSteps(t, s, cluster.CutRequest{ID: 2, Pause: time.Hour}, cluster.CutOpen, cluster.CutPause)
		begun := time.Now()
		put(t, st, s, bucket, "k", cluster.Unversioned)
		_, err := s.Cut(ctxb, cluster.CutRequest{ID: 2, Step: cluster.CutTake})
		if waited := time.Since(begun).Round(time.Second); waited != cluster.MaxCutPause ||
			fault.KindOf(err) != fault.Busy {
			t.Errorf("a write has waited for %v, and the late cut gets %v", waited, err)
		}

		// While cut 1 is renewed, it retains the version that was current when it was taken.
		st.clock.Advance(time.Hour)
		for range 4 {
			time.Sleep(cluster.CutLife / 2)
			cutSteps(t, s, cluster.CutRequest{ID: 1}, cluster.CutRenew)
		}
		collectNow(t, s)
		if st.links.Has(before.Content) || !st.links.Has(needed.Content) {
			t.Error("the cut does not hold exactly what it needs")
		}

		// Without renewals the cut expires, and that version's object is deleted too.
		time.Sleep(cluster.CutLife + time.Second)
		collectNow(t, s)
		if st.links.Has(needed.Content) {
			t.Error("a cut that nobody renews holds garbage")
		}
	})
}

// TestCutGoesOnAfterEachItem checks that a read of a cut can continue after any item, with keys
// whose encodings are easy to confuse.
func TestCutGoesOnAfterEachItem(t *testing.T) {
	t.Parallel()
	const bucket = 1
	st, s := openDelayed(t)
	// The two cuts of this test have the ids 1 and 2.
	first := newCut(t, s, 1, cluster.CutPosition{})
	// Each of six keys gets three versions, an upload and a record. That makes 30 items.
	for _, key := range []string{"a", "a\x00", "a\x00\x01o", "a/", "ao", "b"} {
		for range 3 {
			put(t, st, s, bucket, key, cluster.VersioningEnabled)
		}
		err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: cluster.NewUploadID(), Key: key, Initiated: time.Now()})
		if err == nil {
			err = s.ApplyRecords(ctxb, []cluster.RecordChange{{Name: fmt.Sprintf("/u/%x", key), Value: []byte{1}}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// Only a cut that is given the position of an earlier cut can tell what has changed.
	if first.Continues || !newCut(t, s, 2, first.Mark).Continues {
		t.Error("only the second cut can know the changes")
	}
	put(t, st, s, bucket, "too late", cluster.Unversioned)
	all := cutItems(t, s, cluster.ReadCutRequest{ID: 2})
	if len(all) != 30 || !slices.IsSortedFunc(all,
		func(a, b cluster.CutItem) int { return bytes.Compare(a.Key, b.Key) }) {
		t.Fatalf("items %q", all)
	}
	// All items are new since the first cut, so a read of the changes gives the same as a full
	// read.
	for i, item := range all[:len(all)-1] {
		for _, changes := range []bool{false, true} {
			rest := cutItems(t, s, cluster.ReadCutRequest{ID: 2, After: item.Key, Changes: changes})
			if !reflect.DeepEqual(rest, all[i+1:]) {
				t.Errorf("after %q: %q", item.Key, rest)
			}
		}
	}
}

// FuzzItem checks that the decoders of a cut's items do not panic, and that a valid item of a
// current version can be encoded and decoded again.
func FuzzItem(f *testing.F) {
	seed := (&Item{In: 1, Entry: cluster.Entry{Key: "k", PartCount: 1, Table: cluster.NewObjectID()},
		Parts: []cluster.Part{{Number: 1}}}).Version()
	f.Add(seed.Key, seed.Value)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		// firstStoreKey only must not panic.
		_, _ = firstStoreKey(table.TagUpload, key)
		if it, err := DecodeItem(key, value); err == nil && it.Kind == ItemCurrent && checkItem(it) == nil {
			if _, err := DecodeItem(it.Version().Key, it.Version().Value); err != nil {
				t.Error(err)
			}
		}
	})
}
