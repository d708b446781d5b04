package nameserver

import (
	"slices"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
)

// copyStatus returns the attribute that holds the replication status of a version.
func copyStatus(status byte) cluster.Attribute {
	// The value has a format byte, the status, and an empty JSON object for the copies.
	return cluster.Attribute{ID: cluster.AttrReplica, Value: []byte{1, status, '{', '}'}}
}

// newReplicatedSite returns a name server whose bucket has a replication configuration, and the
// lifecycle rule r.
func newReplicatedSite(t *testing.T, r lifecycle.Rule) *lifecycleSite {
	const allKeys = ""
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	// The configuration is a format byte and an empty JSON object.
	l.bucket.Attrs = cluster.SetAttribute(l.bucket.Attrs, cluster.AttrReplication, []byte{1, '{', '}'})
	l.setRules(t, rule(allKeys, r))
	return l
}

// runPasses runs four lifecycle passes, three days apart, so that all rules are due in each pass.
// It returns the key of each version that is left, with a suffix for delete markers and for
// versions in another storage class.
func (l *lifecycleSite) runPasses(t *testing.T) (left []string) {
	t.Helper()
	for range 4 {
		l.clock.Advance(3 * day)
		l.pass(t)
	}
	for _, e := range l.list(t) {
		switch {
		case e.DeleteMarker:
			e.Key += " marker"
		case e.StorageClass != cluster.StandardClass:
			e.Key += " moved"
		}
		left = append(left, e.Key)
	}
	return left
}

var expireAll = lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)},
	NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(1)}}

// TestLifecycleWaitsForCopies checks that lifecycle rules neither expire nor move a version whose
// replication is pending or has failed. It has a current and a noncurrent version with each
// replication status.
func TestLifecycleWaitsForCopies(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 1
	const pending, completed, failed, replica = 1, 2, 3, 4
	moveAll := lifecycle.Rule{Filter: &lifecycle.Filter{LessThan: ptr(int64(100))},
		Transitions:           []lifecycle.Transition{{Days: ptr(1), Class: 1}},
		NoncurrentTransitions: []lifecycle.NoncurrentTransition{{Days: ptr(1), Class: 1}}}
	for name, tc := range map[string]struct {
		rule          lifecycle.Rule
		before, after []string // versions left, before and after replication has completed
	}{
		"expiration": {expireAll, []string{"f", "f", "p", "p"}, nil},
		"transition": {moveAll, []string{"c moved", "c moved", "f", "f", "p", "p", "r moved", "r moved"},
			[]string{"c moved", "c moved", "f moved", "f moved", "p moved", "p moved", "r moved", "r moved"}},
	} {
		l := newReplicatedSite(t, tc.rule)
		// Each key is the first letter of its status.
		for key, status := range map[string]byte{"p": pending, "c": completed, "f": failed, "r": replica} {
			l.put(t, key, noTag, size, copyStatus(status))
			l.put(t, key, noTag, size, copyStatus(status))
		}
		if got := l.runPasses(t); !slices.Equal(got, tc.before) {
			t.Errorf("%s before the copies: got %q, want %q", name, got, tc.before)
		}

		// Once all versions are replicated, the rule applies to all.
		for _, e := range l.list(t) {
			if _, err := l.s.UpdateEntry(t.Context(), cluster.UpdateEntryRequest{
				LookupRequest: cluster.LookupRequest{Bucket: l.bucket.ID, Key: e.Key, Version: e.Version},
				Set:           []cluster.Attribute{copyStatus(completed)}}); err != nil {
				t.Fatal(err)
			}
		}
		if got := l.runPasses(t); !slices.Equal(got, tc.after) {
			t.Errorf("%s after the copies: got %q, want %q", name, got, tc.after)
		}
	}
}

// TestLifecycleWaitsForChanges checks that lifecycle rules keep a version or a delete marker while
// a change of it waits in the queue of replication.
func TestLifecycleWaitsForChanges(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 1
	l := newReplicatedSite(t, expireAll)
	notes := []cluster.Note{{Queue: cluster.QueueReplication, Bucket: l.bucket.Name}}

	// The middle version of "k" gets a queued change, and so does a delete marker of the key
	// "gone".
	l.put(t, "k", noTag, size)
	tagged := l.put(t, "k", noTag, size)
	l.put(t, "k", noTag, size)
	at := cluster.LookupRequest{Bucket: l.bucket.ID, Key: "k", Version: tagged.Version}
	if _, err := l.s.UpdateEntry(t.Context(), cluster.UpdateEntryRequest{LookupRequest: at, Notes: notes}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.s.DeleteEntry(t.Context(), cluster.DeleteEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: l.bucket.ID, Key: "gone"},
		Versioning:    cluster.VersioningEnabled, Modified: l.clock.Now(), Notes: notes}); err != nil {
		t.Fatal(err)
	}
	// Only the versions with a queued change are left, and the delete marker that the rule has
	// added to "k".
	want := []string{"gone marker", "k marker", "k"}
	if got := l.runPasses(t); !slices.Equal(got, want) {
		t.Errorf("while the changes wait: got %q, want %q", got, want)
	}

	// Remove both changes from the queue. Then everything expires.
	for _, key := range []string{"k", "gone"} {
		taken, err := l.s.TakeChanges(t.Context(),
			cluster.TakeChangesRequest{Queue: cluster.QueueReplication, Bucket: l.bucket.ID, Key: key})
		if err == nil {
			_, err = l.s.FinishChanges(t.Context(), cluster.FinishChangesRequest{Queue: cluster.QueueReplication,
				Bucket: l.bucket.ID, Key: key, Changes: []cluster.FinishedChange{{ID: taken[0].ID}}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got := l.runPasses(t); got != nil {
		t.Errorf("after the changes: got %q", got)
	}
}

// TestLifecycleWithoutReplication checks that a version with the replication status FAILED expires
// if its bucket has no replication configuration.
func TestLifecycleWithoutReplication(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	l.setRules(t, rule(allKeys, expireAll))
	const failed = 3
	l.put(t, "k", noTag, size, copyStatus(failed))
	if got := l.runPasses(t); got != nil {
		t.Errorf("got %q", got)
	}
}
