package nameserver

import (
	"bytes"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/testkit/must"
	"ostor/nameserver/internal/table"
)

// TestLifecycleWalkPassesDamagedKey damages the current version of a key after a step has stopped
// between the noncurrent versions of that key. The next step must go on with the following keys.
func TestLifecycleWalkPassesDamagedKey(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	l.setRules(t, rule(allKeys, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: new(1)}}))
	l.put(t, "damaged", noTag, size)
	l.put(t, "later", noTag, size)
	l.clock.Advance(3 * day)
	head := table.NameKey(table.TagHead, l.bucket.ID, "damaged", 0)
	replaceHead := func(value []byte) (old []byte) {
		must.Succeed(t, l.s.store.Update(t.Context(), func(tx *store.Tx) error {
			stored, _, err := tx.Get(head)
			old = bytes.Clone(stored)
			tx.Put(head, value)
			return err
		}))
		return old
	}
	// A value of one byte is too short to decode as a head.
	intact := replaceHead([]byte{1})
	defer replaceHead(intact) // The server checks its tables at the end of the test.

	// Set up a walk that has stopped within the versions of the damaged key.
	w := lifecycleWalk{s: l.s, clock: lifecycleClock{l.clock.Now(), time.Now()}}
	w.next = head
	w.versions = noncurrentCursor{key: "damaged"}
	must.Succeed(t, w.readRules(t.Context(), l.bucket))
	must.Succeed(t, w.step())
	if w.next != nil {
		t.Errorf("the walk stays at %q", w.next)
	}
	if len(w.found) != 1 || w.found[0].key != "later" {
		t.Errorf("the walk has found %+v, want the key behind the damaged one", w.found)
	}
}
