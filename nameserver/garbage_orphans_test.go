package nameserver

import (
	"testing"
	"time"

	"ostor/internal/cluster"
)

// TestSuspectsExpire checks that a search for orphans fails if a later search on the same object
// server has replaced it. It also checks that an object does not stay a suspected orphan for ever.
func TestSuspectsExpire(t *testing.T) {
	t.Parallel()
	var x suspectedOrphans
	l := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 1), Object: cluster.NewObjectID()}
	// start returns a function that ends the search. That function takes the orphans that were
	// found, and reports whether the search still counts.
	first := x.start(l.Server, []cluster.ObjectID{l.Object})
	if !x.has(l) {
		t.Error("not suspected during the search")
	}
	second := x.start(l.Server, []cluster.ObjectID{l.Object})
	if first([]cluster.ObjectID{l.Object}) {
		t.Error("the first search succeeded after the second one replaced it")
	}
	if !second([]cluster.ObjectID{l.Object}) || !x.has(l) {
		t.Error("an orphan is not suspected after the search")
	}
	x.batches[l.Server].until = time.Now().Add(-time.Second)
	if x.has(l) {
		t.Error("the suspicion does not expire")
	}
	// An empty search on another object server also clears the expired suspects away.
	x.start(l.Server+1, nil)(nil)
	if x.busy.Load() != 0 || len(x.batches) != 0 {
		t.Errorf("%d batches are left", len(x.batches))
	}
}
