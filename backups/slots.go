package backups

import (
	"context"
	"io"
	"os"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// The files of a point in time are made at slightly different moments, and the descriptor can lag
// behind a move of slots for any time. So the files themselves decide which name server had which
// slots.

// owners works out from the files and the descriptor v which name server had each slot. It ignores
// damaged files, because their damage is reported when they are verified.
func (d *Dir) owners(files []File, v *discovery.Volume) (*discovery.SlotOwners, error) {
	reports := make(map[cluster.ServiceID]*cluster.SlotReport)
	for i := range files {
		r, err := d.slotsOf(&files[i])
		if err != nil && files[i].Err == nil && fault.KindOf(err) != fault.Corrupt {
			return nil, err
		}
		if err == nil {
			reports[files[i].Service] = r
		}
	}
	return v.Owners(reports), nil
}

// slotsOf returns which slots a backup has. An incremental backup says that only if the slots have
// changed, so slotsOf searches the chain backwards.
func (d *Dir) slotsOf(f *File) (*cluster.SlotReport, error) {
	chain, err := d.chain(f)
	if err != nil {
		return nil, err
	}
	for _, part := range slices.Backward(chain) {
		r, err := os.Open(part.Path)
		if err != nil {
			return nil, err
		}
		report, err := nameserver.ReadBackupSlots(r)
		_ = r.Close()
		if report != nil || err != nil {
			return report, err
		}
	}
	return nil, fault.New(fault.Corrupt, "%s needs an earlier backup", chain[0].Path)
}

// OneIn is like One, for a restore into a volume. The parameter "now" is the current descriptor of
// that volume. If slots have moved to the name server since the backup, State.Moved takes the names
// in these slots from the other files of the same point in time. OneIn verifies these files, and
// counts the slots of damaged files as incomplete.
func (d *Dir) OneIn(ctx context.Context, now *discovery.Volume, id cluster.ServiceID, at time.Time) (State, error) {
	s, err := d.One(id, at)
	if err != nil {
		return s, err
	}

	// Find out who had which slots at the time of the backup. Without a descriptor of that time,
	// use the current one.
	p := &d.points[slices.IndexFunc(d.points, func(p Point) bool { return p.Time.Equal(s.Time) })]
	then := p.Volume
	if then == nil {
		then = now
	}
	owners, err := d.owners(p.Files, then)
	if err != nil {
		return s, err
	}
	err = s.borrow(id, now, p, owners, func(f *File) (*State, error) {
		other, err := d.state(f)
		if err == nil {
			_, err = d.Verify(ctx, &other, f.Service, func(int) {})
		}
		isDamaged := f.Err != nil || fault.KindOf(err) == fault.Corrupt
		if err != nil && isDamaged {
			return nil, nil //nolint:nilerr // the other slots can still be restored
		}
		return &other, err
	})
	return s, err
}

// AllIn is like All, for a restore into a volume. The parameter "now" is the current descriptor of
// that volume. If a name server was removed since the backup, the returned descriptor gives its
// slots to a name server that still exists. The State.Moved of that server has the names of these
// slots.
func (d *Dir) AllIn(now *discovery.Volume, at time.Time) (*Point, []State, error) {
	p, states, err := d.All(at)
	// The result of All needs no change if it is of another volume, or can be restored as it is.
	if err != nil || p.Volume.ID != now.ID || now.CanRestoreSlots(p.Volume) == nil {
		return p, states, err
	}
	owners, err := d.owners(p.Files, p.Volume)
	if err != nil {
		return nil, nil, err
	}

	// The first name server that still exists inherits the slots of all removed ones.
	stays := func(id cluster.ServiceID) bool { return slices.Contains(now.Names, id) }
	heir := slices.IndexFunc(p.Volume.Names, stays)
	if heir < 0 {
		return nil, nil, now.CanRestoreSlots(p.Volume)
	}
	// Work on copies of the slot table, the descriptor and the point, because the variables owners
	// and p must keep describing the backup.
	table := *owners
	v := *p.Volume
	point := *p
	for slot, id := range table.Of {
		if !stays(id) {
			table.Of[slot] = v.Names[heir]
		}
	}
	if err := v.SetOwners(&table); err != nil {
		return nil, nil, err
	}
	point.Volume = &v

	// The name server that inherits the slots reads their names from the files of the removed
	// servers. borrow records these files in the heir's State.Moved. The field "needs" makes Verify
	// check them too.
	i := slices.IndexFunc(p.Files, func(f File) bool { return f.Service == v.Names[heir] })
	err = states[i].borrow(v.Names[heir], &v, p, owners, func(f *File) (*State, error) {
		other, err := d.state(f)
		states[i].needs = append(states[i].needs, &other)
		return &other, err
	})
	return &point, states, err
}

// borrow sets s.Moved to the slots that the descriptor v gives to the name server id, but that
// other name servers had at the point p. The function in the parameter "state" returns the state in
// another server's file, or nil if that file is unusable.
func (s *State) borrow(id cluster.ServiceID, v *discovery.Volume, p *Point, owners *discovery.SlotOwners,
	state func(*File) (*State, error)) error {
	wanted := v.KeySlotsOf(id)
	s.Moved = nameserver.MovedSlots{Placement: v.BucketSlots, Incomplete: owners.Incomplete}
	// KeepAll intersects two sets of slots.
	s.Moved.Incomplete.KeepAll(&wanted)
	for i := range p.Files {
		f := &p.Files[i]
		slots := owners.SlotsOf(f.Service)
		slots.KeepAll(&wanted)
		if f.Service == id || slots.Empty() {
			continue
		}
		other, err := state(f)
		if err != nil {
			return err
		}
		if other == nil {
			s.Moved.Incomplete.AddAll(&slots)
			continue
		}
		s.Moved.From = append(s.Moved.From, nameserver.SlotSource{Slots: slots,
			Open: func() (io.ReadCloser, error) { return other.Open(func(int) {}) }})
	}
	return nil
}
