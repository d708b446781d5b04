package fsck

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
)

// movedSite is a site with one name, which has moved from the first name server to the second.
type movedSite struct {
	*site
	backups [2]bytes.Buffer // a backup of each name server from before the move
}

// newMovedSite returns a stopped site in which all slots have moved to the second name server.
// Unless published is set, the slot table still gives them to the first.
func newMovedSite(t *testing.T, published bool) *movedSite {
	const killed = false
	st := &movedSite{site: newSiteOf(t, 1, killed)}
	ctx := t.Context()
	const firstNameServer = 0
	st.setTable(firstNameServer)
	c := testcluster.Start(t, testcluster.Options{FS: st.fs, Existing: true, FakeObjects: noObjects{},
		Own: st.ownInCluster,
		Name: func(o *nameserver.Options) {
			o.Partners = nil
			if !published {
				o.Moves.Publish = func(cluster.SlotSet, func() error) error { return errors.New("no space") }
			}
		}})

	// Back up both name servers, start the move, and wait for it.
	for i, s := range c.Names {
		must.Succeed(t, s.CountUsage(ctx))
		_, err := s.Backup(ctx, st.volume.Names[i], &st.backups[i])
		must.Succeed(t, err)
	}
	must.Succeed(t, c.Names[0].MoveSlots(ctx, st.volume.KeySlotsOf(st.volume.Names[0]), st.volume.Names[1]))
	for ; ; time.Sleep(time.Millisecond) {
		source := c.Names[0].SlotReport()
		receiver := c.Names[1].SlotReport()
		// The source lacks the slots once it has given them away. The move has finished when the
		// source has no names of these slots left, and the receiver has entered them in the slot
		// table.
		givenAway := !source.Lacks.Empty()
		finished := source.Rest.Empty() && receiver.Unpublished.Empty()
		// If the new slot table cannot be written, the move gets no further than the source giving
		// the slots away. So stop waiting at that point.
		if givenAway && !published {
			break
		}
		if givenAway && finished {
			break
		}
	}
	st.volume = c.Topology.Volume()
	must.Succeed(t, c.Stop())
	return st
}

// setTable changes the slot table so that it gives all slots to the name server with this index.
func (st *movedSite) setTable(server uint16) {
	var err error
	st.volume, err = discovery.ChangeVolume(st.fs, st.volume.ID, func(v *discovery.Volume) error {
		v.KeySlots = slices.Repeat([]uint16{server}, discovery.Slots)
		return nil
	})
	must.Succeed(st.T, err)
}

// restore returns name server i to its backup from before the move.
func (st *movedSite) restore(i int) {
	id := st.volume.Names[i]
	o, err := st.cluster(nil).NameOptions(st.Context(), i)
	must.Succeed(st.T, err)
	_, err = nameserver.Restore(st.Context(), o, id, func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(st.backups[i].Bytes())), nil
	})
	must.Succeed(st.T, errors.Join(err, o.Owner.(Owner).Release(st.Context())))
}

// TestSlots makes the slot table and the name servers disagree in several ways. The check must
// report the right problem, and a repair must make the name reachable if any server still has it.
func TestSlots(t *testing.T) {
	t.Parallel()
	const misplaced = "that the slot table gives to"
	// In the accidents, name server 0 is the source of the move, and name server 1 is the receiver.
	for _, tc := range []struct {
		name      string
		published bool // the move has changed the slot table
		accident  func(*movedSite)
		problem   string // a part of the one problem that is expected; empty if there is none
		lost      bool   // no repair finds the name
	}{
		{"an unpublished move", false, func(*movedSite) {}, "", false},
		{"the source is restored", true, func(st *movedSite) { st.restore(0) }, "", false},
		{"the receiver is restored", true, func(st *movedSite) { st.restore(1) }, "slots are missing", true},
		{"both are restored", true, func(st *movedSite) {
			st.restore(0)
			st.restore(1)
		}, misplaced, false},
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
			wantProblems := 1
			if tc.problem == "" {
				wantProblems = 0
			}
			if len(got) != wantProblems || !strings.Contains(strings.Join(got, ""), tc.problem) {
				t.Fatalf("got %q, want %q", got, tc.problem)
			}
			s, got := st.check(Options{Repair: true, Rebuild: true})
			if problemsLeft := s.Repaired < s.Problems; problemsLeft != tc.lost {
				t.Errorf("the repair: %q", got)
			}

			// The repair may have changed the slot table.
			var err error
			st.volume, err = discovery.LoadVolume(st.fs, st.volume.ID)
			must.Succeed(t, err)
			s, got = st.check(Options{})
			healthy := len(got) == 0 && s.Links == 1
			if !tc.lost && !healthy {
				t.Errorf("after the repair: %d names, %q", s.Links, got)
			}
		})
	}
}
