package fsck

import (
	"encoding/binary"
	"errors"
	"strings"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
)

// TestLinkIndex removes an object from the link index of its name server. A repair must rebuild the
// index before it searches for orphans, so that the object is not taken for one.
func TestLinkIndex(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	// A key of the link index has the tag 'l' and the link. The name k3 is on the second name
	// server.
	entry := append(binary.BigEndian.AppendUint64([]byte{'l'}, uint64(st.links[3].Server)), st.links[3].Object[:]...)
	st.change(st.volume.Names[1], func(tx *store.Tx) error {
		tx.Delete(entry)
		return nil
	})
	const want = "the link index does not fit the names"
	if s, got := st.check(Options{}); len(got) == 0 || !strings.Contains(got[0], want) || s.Repaired != 0 {
		t.Errorf("%+v, %q", s, got)
	}

	// The repair reports the index, as repaired ("true"), and the site's one real orphan.
	s, got := st.check(Options{Repair: true, OrphanAge: anyAge})
	if len(got) != 2 || !strings.HasPrefix(got[0], "true") || !strings.Contains(got[0], want) ||
		s.Orphans.Trashed != 1 {
		t.Errorf("%+v, %q", s, got)
	}
	if s, got := st.check(Options{}); len(got) != 0 || s.Links != 20 || s.Trash != 1 {
		t.Errorf("after the repair: %+v, %q", s, got)
	}
}

// TestLinkIndexThatCannotBeBuilt fills the disk of a name server whose link index is incomplete.
// checkLinks must return that error. It ignores wrong usage counters, which must not make it ignore
// the full disk too.
func TestLinkIndexThatCannotBeBuilt(t *testing.T) {
	t.Parallel()
	for _, wrongCounters := range []bool{false, true} {
		st := newSite(t)
		id := st.volume.Names[0]
		st.change(id, func(tx *store.Tx) error {
			tx.Delete([]byte{'L'}) // the record which says that the link index is complete
			// Store the record which says that the usage counters are complete, although no counter
			// exists. Its value has the format 1, the generation 1, and two bytes for the key
			// placement 0.
			if wrongCounters {
				tx.Put([]byte{'A'}, append(binary.LittleEndian.AppendUint64([]byte{1}, 1), 0, 0))
			}
			return nil
		})
		// Forget the clean stop. The next owner must then allocate a new reserve of space, and
		// accepts no writes until that succeeds.
		st.owners[id] = &fake.Owner{Gen: st.owners[id].Gen}
		disk := faultfs.New(st.fs, 1, faultfs.Rule{Ops: faultfs.OpAllocate, Name: "reserve", Err: syscall.ENOSPC})
		r := &run{o: Options{FS: disk, Volume: st.volume, Own: st.own}, report: func(p Problem) { t.Error(p.Err) },
			names: map[cluster.ServiceID]*nameServer{}}
		must.Succeed(t, r.openNames(t.Context()))
		if err := r.names[id].checkLinks(t.Context()); !errors.Is(err, fault.NoSpace) {
			t.Errorf("wrong counters: %t: %v, want a full disk", wrongCounters, err)
		}

		// With room on the disk, the index is built, and wrong counters are no obstacle.
		must.Succeed(t, r.close(t.Context()))
		r.o.FS = st.fs
		must.Succeed(t, r.openNames(t.Context()))
		must.Succeed(t, r.names[id].checkLinks(t.Context()))
		must.Succeed(t, r.close(t.Context()))
	}
}
