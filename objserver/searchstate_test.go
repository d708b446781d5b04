package objserver

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// counting is a name server that counts the objects that it lists, and those it is asked about.
type counting struct {
	cluster.NameServer
	listed, asked int
}

func (c *counting) ListLinks(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	p, err := c.NameServer.ListLinks(ctx, server, after, last)
	c.listed += len(p.Objects)
	return p, err
}

func (c *counting) UnknownLinks(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	c.asked += len(ids)
	return c.NameServer.UnknownLinks(ctx, server, ids)
}

// nextMillisecond waits until the next millisecond has begun. The ids of new objects are then
// greater than the ids of existing ones, just as they are greater than the id of any object that is
// really old enough for a search.
func nextMillisecond() {
	for now := time.Now().UnixMilli(); time.Now().UnixMilli() == now; {
		runtime.Gosched()
	}
}

// TestRegularSearch checks that a regular search examines only what is new, also after a restart,
// and that it examines everything when it is time to.
func TestRegularSearch(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 2)
	st.s.opts.TrashFor = time.Hour
	names := make([]*counting, len(st.names))
	for i := range names {
		names[i] = &counting{NameServer: st.names[i]}
		st.names[i] = names[i]
	}
	// upload stores n objects with names, whose ids are greater than all earlier ones.
	upload := func(first, n int) {
		nextMillisecond()
		for i := range n {
			st.upload(first+i, fmt.Sprint("k", first+i))
		}
	}
	// search runs a regular search. It checks four numbers of objects: those that the search
	// examines, that the name servers list, that the name servers are asked about, and that go into
	// the trash.
	search := func(s *Server, examined int64, listed, asked int, trashed int64) {
		t.Helper()
		for _, c := range names {
			c.listed = 0
			c.asked = 0
		}
		const all = false // do a regular search
		r, err := s.freeOrphans(t.Context(), all)
		gotListed := names[0].listed + names[1].listed
		gotAsked := names[0].asked + names[1].asked
		if err != nil || r.Examined != examined || r.Trashed != trashed || gotListed != listed || gotAsked != asked {
			t.Errorf("%+v, %d listed, asked about %d, %v; want %d, %d, %d",
				r, gotListed, gotAsked, err, examined, listed, asked)
		}
	}

	// The numbers of each search are: examined, listed, asked about, put into the trash.
	upload(0, 100)
	search(st.s, 100, 100, 0, 0) // the first search examines all objects
	search(st.s, 0, 0, 0, 0)
	upload(100, 20)
	create(t, st.s, content(1, 10)) // this object has no name, and so is an orphan
	search(st.s, 21, 20, 2, 1)      // each name server is asked about the orphan
	search(st.s, 0, 0, 0, 0)

	// After a restart, the search continues where the last one has ended.
	upload(200, 5)
	opts := orphanOptions(st.fs.CrashClone(memfs.Nothing), 2)
	opts.Names = st.s.opts.Names
	opts.TrashFor = time.Hour
	s := openChecked(t, opts)
	search(s, 5, 5, 0, 0)

	// After fullSearchEvery, the search examines all objects again.
	last, err := s.loadSearchState()
	if err != nil {
		t.Fatal(err)
	}
	last.full = last.full.Add(-fullSearchEvery)
	if err := s.saveSearchState(t.Context(), last); err != nil {
		t.Fatal(err)
	}
	search(s, 126, 125, 2, 0)
	search(s, 0, 0, 0, 0)

	// ConfirmNames may turn old objects into orphans, so the next search must examine all objects.
	if err := names[0].NameServer.(*nameserver.Server).ConfirmNames(t.Context()); err != nil {
		t.Fatal(err)
	}
	search(s, 126, 125, 2, 0)
	search(s, 0, 0, 0, 0)
}

// TestSearchAgain checks that the next search examines objects again that were too young, and the
// objects of a search that found too many orphans.
func TestSearchAgain(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 1)
	// search runs a regular search, which must examine want objects.
	search := func(want int64) error {
		t.Helper()
		const all = false
		r, err := st.s.freeOrphans(t.Context(), all)
		if r.Examined != want {
			t.Errorf("%+v, %v; want %d examined", r, err, want)
		}
		return err
	}
	if err := search(0); err != nil {
		t.Fatal(err)
	}

	// An object that is too young is not examined.
	st.upload(1, "a")
	st.s.opts.OrphanAge = time.Hour
	if err := search(0); err != nil {
		t.Fatal(err)
	}

	// Let all objects be old enough. 11 orphans among 12 objects are too many to be plausible, so
	// both searches must fail.
	st.s.opts.OrphanAge = -time.Minute
	for i := range 11 {
		create(t, st.s, content(i, 10))
	}
	for range 2 {
		if err := search(12); !errors.Is(err, fault.Precondition) {
			t.Errorf("with 11 orphans: %v", err)
		}
	}

	// Among 110 objects, 11 orphans are plausible. They are deleted, and nothing is left to
	// examine.
	nextMillisecond()
	for i := range 98 {
		st.upload(i, fmt.Sprint("k", i))
	}
	if err := search(110); err != nil {
		t.Fatal(err)
	}
	if err := search(0); err != nil || st.s.Stats().OrphansFreed != 11 {
		t.Errorf("%d orphans were deleted, %v", st.s.Stats().OrphansFreed, err)
	}
}
