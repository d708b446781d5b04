package fsck

import (
	"context"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/setsum"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
)

// TestNamesMemory removes all objects of a server, so that every name is wrong. Each pass may keep
// only a few names in memory, and all passes together must report every name once.
func TestNamesMemory(t *testing.T) {
	t.Parallel()
	const killed = false
	const count, limit = 1000, 100
	st := newSiteOf(t, count, killed)
	st.change(st.volume.Objects()[0], func(tx *store.Tx) error {
		for _, l := range st.links {
			tx.Delete(append([]byte{'O'}, l.Object[:]...)) // the keys of object records begin with O
		}
		return nil
	})
	reported := map[string]bool{}
	r := &run{o: st.options(Options{}),
		report:  func(p Problem) { reported[p.Err.Error()] = true },
		objects: map[cluster.ServiceID]*objectServer{}, names: map[cluster.ServiceID]*nameServer{}}

	// Run the passes of checkNames by hand, to see the memory of each.
	ctx := context.Background()
	must.Succeed(t, r.openNames(ctx))
	must.Succeed(t, r.openObjects(ctx))
	defer func() { must.Succeed(t, r.close(ctx)) }()
	n := &nameCheck{run: r, sums: setsum.New(count)}
	must.Succeed(t, n.compare(ctx))
	passes := 0
	for more := true; more; passes++ {
		var err error
		more, err = n.examineSome(ctx, limit)
		must.Succeed(t, err)
		if len(n.referenced) > 2*limit {
			t.Errorf("a pass has %d names in memory, the limit is %d", len(n.referenced), limit)
		}
	}
	// A pass has at most twice the limit of names, so there must be at least count/limit/2 passes.
	if len(reported) != count || int(r.sum.Problems) != count || passes < count/limit/2 {
		t.Errorf("%d problems in %d passes, %d of them different, want %d", r.sum.Problems, passes, len(reported),
			count)
	}
}

// TestSharedObject lets a key on another name server refer to an object that has a name already.
// The check must report that.
func TestSharedObject(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	// k3 is on the second name server, so add the other name on the first.
	must.Succeed(t, st.withNameServer(st.volume.Names[0], func(ns *nameserver.Server) error {
		l := st.links[3]
		guard := cluster.Guard{Bucket: 1, Key: "thief", Content: l, Timeout: time.Hour}
		if err := ns.Guard(t.Context(), guard); err != nil {
			return err
		}
		_, err := ns.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: 1,
			Entry: cluster.Entry{Key: "thief", Size: 6000, ETag: "x", Content: l}})
		return err
	}))
	s, got := st.check(Options{})
	// The 21 links are the site's 20 names and the new one.
	if len(got) != 1 || !strings.Contains(got[0], "also belongs to another name") || s.Links != 21 {
		t.Errorf("%+v, %q", s, got)
	}
	// The two problems are the shared object and the site's orphan.
	if s, got := st.check(Options{OrphanAge: anyAge, Repair: true}); s.Problems != 2 || s.Orphans.Trashed != 1 {
		t.Errorf("repair: %+v, %q", s, got)
	}
}
