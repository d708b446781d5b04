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

// The files of a point in time are some moments apart, and the descriptor can be behind a move for
// any time. So the files themselves decide which name server had which slots.

// owners returns who had the slots, according to the files and a descriptor. A damaged file says
// nothing: who verifies it reports the damage.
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

// slotsOf returns which slots a backup has.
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

// OneIn is One for a volume that has the descriptor now. If slots have moved to the name server
// since, State.Moved takes their names from the other files of the same point in time. OneIn
// verifies these files.
func (d *Dir) OneIn(ctx context.Context, now *discovery.Volume, id cluster.ServiceID, at time.Time) (State, error) {
	s, err := d.One(id, at)
	if err != nil {
		return s, err
	}
	p := &d.points[slices.IndexFunc(d.points, func(p Point) bool { return p.Time.Equal(s.Time) })]
	then := p.Volume
	if then == nil {
		then = now
	}
	owners, err := d.owners(p.Files, then)
	if err != nil {
		return s, err
	}
	wanted := now.KeySlotsOf(id)
	s.Moved = nameserver.MovedSlots{Placement: now.BucketSlots, Incomplete: owners.Incomplete}
	s.Moved.Incomplete.KeepAll(&wanted)
	for i := range p.Files {
		f := &p.Files[i]
		slots := owners.SlotsOf(f.Service)
		if slots.KeepAll(&wanted); f.Service == id || slots.Empty() {
			continue
		}
		other, err := d.state(f)
		if err == nil {
			_, err = d.Verify(ctx, &other, f.Service, func(int) {})
		}
		if err != nil && f.Err == nil && fault.KindOf(err) != fault.Corrupt {
			return s, err
		}
		if err != nil { // the other slots can still be restored
			s.Moved.Incomplete.AddAll(&slots)
			continue
		}
		s.Moved.From = append(s.Moved.From, nameserver.SlotSource{Slots: slots,
			Open: func() (io.ReadCloser, error) { return other.Open(func(int) {}) }})
	}
	return s, nil
}
