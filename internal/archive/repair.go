package archive

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Supply reads the bytes of e.Refs[i] from the store. It returns none if the store has them no
// more.
type Supply func(volume cluster.ServiceID, e *Entry, i int) (Origin, []byte, error)

// Repaired is the result of Repair.
type Repaired struct {
	*Findings     // Lost has what is still lost. The new point must not refer to it
	Entries   int // whose contents were put back
}

// Repair heals the archive, if Verify has left a note or files have gone since the last backup.
// Lost contents come from the store and get their old numbers, so all points have them again.
// The rest comes from its second copy.
func (w *Writer) Repair(ctx context.Context, supply Supply) (*Repaired, error) {
	if !w.health.untried && !w.health.changed {
		return &Repaired{Findings: &Findings{}}, nil
	}
	found, err := w.a.Verify(ctx, 0, func(int64) {})
	if err != nil {
		return nil, err
	}
	r := &Repaired{Findings: found}
	if !found.Lost.Empty() {
		if err := w.refill(ctx, r, supply); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(w.repairPacks(ctx, found), w.repairSmallFiles(ctx, found), w.a.Refresh(ctx)); err != nil {
		return nil, err
	}
	clear(w.health.damaged)
	for _, p := range w.a.allPacks() {
		if found.isDamaged(p.file) {
			w.health.damaged[p.name] = true
		}
	}
	return r, nil
}

func (f *Findings) isDamaged(of file) bool {
	_, found := slices.BinarySearch(f.Damaged, of.name)
	return found
}

func (w *Writer) refill(ctx context.Context, r *Repaired, supply Supply) error {
	// A pack has blobs of one serial, so that it overlaps few others.
	waiting, size := map[uint64][]blob{}, 0
	var failure error // Walk would pass over one that looks like damage
	write := func() error {
		for serial, blobs := range waiting {
			slices.SortFunc(blobs, func(x, y blob) int { return cmp.Compare(x.Ref, y.Ref) })
			failure = cmp.Or(failure, w.a.writeBlobs(ctx, blobs))
			delete(waiting, serial)
		}
		size = 0
		return failure
	}
	err := w.a.Walk(ctx, func(_ *Point, volume cluster.ServiceID, e *Entry) error {
		supplied := 0
		for i, ref := range e.Refs {
			if ref.kind() != contents || !r.Lost.Has(ref) {
				continue
			}
			origin, data, err := supply(volume, e, i)
			if len(data) > 0 {
				r.Lost.remove(ref)
				waiting[ref.serial()] = append(waiting[ref.serial()], blob{ref, origin, data})
				size, supplied = size+len(data), 1
			}
			if err != nil || size >= 2*packBytes && write() != nil {
				return cmp.Or(err, failure)
			}
		}
		r.Entries += supplied
		return nil
	})
	return cmp.Or(err, write())
}

// repairPacks rewrites damaged packs, and names that have only one copy.
func (w *Writer) repairPacks(ctx context.Context, f *Findings) error {
	weak := map[pack]bool{}
	for _, ref := range f.singleNames() {
		if packs := w.a.covering(ref); len(packs) > 0 {
			weak[packs[0]] = true
		}
	}
	for _, packs := range append(w.a.groups(contents), w.a.groups(names)...) {
		if slices.ContainsFunc(packs, func(p pack) bool { return weak[p] || f.isDamaged(p.file) }) {
			if err := w.rewrite(ctx, packs, func(Ref) bool { return true }, f.live); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *Writer) repairSmallFiles(ctx context.Context, f *Findings) error {
	a := w.a
	err := w.complete(ctx, f, a.heads, func(file) error { return a.writeHeader(ctx) })
	for _, p := range a.Points() {
		err = cmp.Or(err, w.complete(ctx, f, p.files, func(intact file) error {
			text, err := a.readSealed(ctx, intact)
			if err == nil {
				_, err = a.writeSealed(ctx, pointsDir, p.ID, text)
			}
			return err
		}))
	}
	for _, name := range f.Damaged {
		if strings.HasPrefix(name, indexDir+"/") {
			err = cmp.Or(err, w.tidy(ctx, file{name: name}))
		}
	}
	return err
}

// complete gives a file its second copy again, and then removes the damaged one.
func (w *Writer) complete(ctx context.Context, f *Findings, all []file, duplicate func(intact file) error) error {
	intact := slices.DeleteFunc(slices.Clone(all), f.isDamaged)
	if len(intact) == 0 {
		return nil
	}
	if len(intact) < copies {
		if err := duplicate(intact[0]); err != nil {
			return err
		}
	}
	return w.tidy(ctx, slices.DeleteFunc(slices.Clone(all), func(x file) bool { return !f.isDamaged(x) })...)
}
