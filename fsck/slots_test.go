package fsck

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// movedSite is a site with one name, which has moved from the first name server to the second.
type movedSite struct {
	*site
	backups [2]bytes.Buffer // from before the move
}

// newMovedSite moves all slots. Unless published is set, the slot table does not show that.
func newMovedSite(t *testing.T, published bool) *movedSite {
	st, ctx := &movedSite{site: newSiteOf(t, 1, false)}, t.Context()
	st.setTable(0)
	top, err := discovery.New(discovery.Options{FS: st.fs, Volume: st.volume.ID})
	st.no(err)
	defer top.Close()
	var servers [2]*nameserver.Server
	for i, id := range st.volume.Names {
		o := st.nameOptions(id)
		o.Moves = nameserver.MovesOf(top, id)
		if !published {
			o.Moves.Publish = func(cluster.SlotSet, func() error) error { return errors.New("no space") }
		}
		s, err := nameserver.Open(ctx, o)
		st.no(err)
		defer func() { st.no(end(ctx, id, s, o.Owner.(Owner))) }()
		st.no(s.CountUsage(ctx))
		_, err = s.Backup(ctx, id, &st.backups[i])
		st.no(err)
		servers[i] = s
		top.SetLocalName(id, s)
	}
	st.no(servers[0].MoveSlots(ctx, st.volume.KeySlotsOf(st.volume.Names[0]), st.volume.Names[1]))
	for ; ; time.Sleep(time.Millisecond) {
		source, receiver := servers[0].SlotReport(), servers[1].SlotReport()
		if !source.Lacks.Empty() && (!published || source.Rest.Empty() && receiver.Unpublished.Empty()) {
			break
		}
	}
	st.volume = top.Volume()
	return st
}

func (st *movedSite) nameOptions(id cluster.ServiceID) nameserver.Options {
	o, err := st.own(context.Background(), id)
	st.no(err)
	return nameserver.Options{FS: st.fs, Dir: discovery.ServiceDir(id), Owner: o, Objects: noObjects{}}
}

// setTable gives all slots to one name server.
func (st *movedSite) setTable(server uint16) {
	var err error
	st.volume, err = discovery.ChangeVolume(st.fs, st.volume.ID, func(v *discovery.Volume) error {
		v.KeySlots = slices.Repeat([]uint16{server}, discovery.Slots)
		return nil
	})
	st.no(err)
}

func (st *movedSite) restore(i int) {
	id := st.volume.Names[i]
	o := st.nameOptions(id)
	_, err := nameserver.Restore(st.Context(), o, id, func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(st.backups[i].Bytes())), nil
	})
	st.no(errors.Join(err, o.Owner.(Owner).Release(st.Context())))
}

// TestSlots lets the slot table and the name servers disagree.
func TestSlots(t *testing.T) {
	t.Parallel()
	const misplaced = "that the slot table gives to"
	for _, tc := range []struct {
		name      string
		published bool
		accident  func(*movedSite)
		problem   string // empty: none
		lost      bool   // no repair finds the name
	}{
		{"an unpublished move", false, func(*movedSite) {}, "", false},
		{"the source is restored", true, func(st *movedSite) { st.restore(0) }, "", false},
		{"the receiver is restored", true, func(st *movedSite) { st.restore(1) }, "slots are missing", true},
		{"both are restored", true, func(st *movedSite) { st.restore(0); st.restore(1) }, misplaced, false},
		{"an old table", true, func(st *movedSite) { st.setTable(0) }, misplaced, false},
		{"the source is restored before the table", false, func(st *movedSite) { st.restore(0) }, misplaced, false},
		{"the receiver is restored before the table", false, func(st *movedSite) { st.restore(1) },
			"no other name server has", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			st := newMovedSite(t, tc.published)
			tc.accident(st)
			_, got := st.check(Options{})
			if len(got) != min(1, len(tc.problem)) || !strings.Contains(strings.Join(got, ""), tc.problem) {
				t.Fatalf("got %q, want %q", got, tc.problem)
			}
			if s, got := st.check(Options{Repair: true, Rebuild: true}); (s.Repaired < s.Problems) != tc.lost {
				t.Errorf("the repair: %q", got)
			}
			var err error
			st.volume, err = discovery.LoadVolume(st.fs, st.volume.ID)
			st.no(err)
			if s, got := st.check(Options{}); !tc.lost && (len(got) > 0 || s.Links != 1) {
				t.Errorf("after the repair: %d names, %q", s.Links, got)
			}
		})
	}
}
