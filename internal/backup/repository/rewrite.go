package repository

import (
	"cmp"
	"context"
	"slices"
)

// rewrite replaces packs by new ones with the wanted blobs. It does nothing if it cannot read a
// blob that a snapshot may need: the disk may recover, or somebody may still rescue it.
//
// The blobs keep their numbers, so no snapshot changes. A blob that differs from the hash in its
// label counts as unreadable, because the new pack would give it a label that fits. The old packs
// go when the new ones are durable.
func (w *Writer) rewrite(ctx context.Context, packs []pack, wanted func(Ref) bool, set *liveSet) error {
	if copied, err := w.copyPacks(ctx, packs, wanted, set); !copied {
		return err
	}
	return w.removePacks(ctx, packs)
}

// copyPacks writes the new packs of a rewrite, and reports whether the old ones may go.
func (w *Writer) copyPacks(ctx context.Context, packs []pack, wanted func(Ref) bool, set *liveSet) (bool, error) {
	var refs []Ref
	labels := map[Ref]label{}
	size := 0
	slices.SortFunc(packs, func(x, y pack) int { return cmp.Compare(x.serial, y.serial) }) // the newest copy counts
	for _, p := range packs {
		slots, err := w.repo.table(ctx, p)
		if isDamage(err) && len(set.broken) == 0 {
			refs = slices.AppendSeq(refs, set.live.between(p.first, p.last, nil))
			continue
		} else if err != nil {
			return false, unlessDamage(err)
		}
		for _, s := range slots {
			delete(labels, s.ref)
			if wanted(s.ref) {
				refs = append(refs, s.ref)
				size += int(s.length)
			}
		}
		found, err := w.repo.allLabels(ctx, p)
		if unlessDamage(err) != nil {
			return false, err
		}
		for _, l := range found {
			if wanted(l.ref) { // thousands of nearly unused packs can become one
				labels[l.ref] = l
			}
		}
	}
	slices.Sort(refs)
	refs = slices.Compact(refs)
	if err := w.repo.Pace(ctx, size); err != nil {
		return false, err
	}
	data, err := w.repo.readRefs(ctx, refs, nil)
	if err != nil {
		return false, err
	}
	var blobs []labelled
	for i, ref := range refs {
		old, known := labels[ref]
		b := labelOf(ref, old.sourceID, data[i])
		if data[i] != nil && (!known || [blakeBytes]byte(old.hash[:]) == [blakeBytes]byte(b.hash[:])) {
			blobs = append(blobs, b)
		} else if set.mayNeed(ref) {
			return false, nil
		}
	}
	if err := w.repo.writeBlobs(ctx, blobs); err != nil {
		return false, err
	}
	return true, nil
}

// labelled is a blob that has its number already.
type labelled struct {
	label
	data []byte
}

func labelOf(ref Ref, sourceID SourceID, data []byte) labelled {
	hash, _ := hashOf(data)
	return labelled{label{ref, sourceID, hash}, data}
}

// writeBlobs writes blobs of one kind, which ascend.
func (r *Repository) writeBlobs(ctx context.Context, blobs []labelled) error {
	var d draft
	for i, b := range blobs {
		d.add(b.label, b.data)
		if !d.full() && i < len(blobs)-1 {
			continue
		}
		if _, err := r.writePack(ctx, &d); err != nil {
			return err
		}
		d.reset()
	}
	return nil
}
