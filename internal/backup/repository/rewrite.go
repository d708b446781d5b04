package repository

import (
	"cmp"
	"context"
	"slices"
)

// rewrite replaces packs by new packs that hold the wanted blobs. It does nothing if it cannot read
// a blob that a snapshot may need, because the disk may recover, or somebody may still rescue the
// blob.
//
// The blobs keep their numbers, so no snapshot changes. A blob that differs from the hash in its
// label counts as unreadable, because a new label would hide that the blob is wrong. The old packs
// are removed once the new ones are durable.
func (w *Writer) rewrite(ctx context.Context, packs []pack, wanted func(Ref) bool, set *liveSet) error {
	if copied, err := w.copyPacks(ctx, packs, wanted, set); !copied {
		return err
	}
	return w.removePacks(ctx, packs)
}

// copyPacks writes the new packs of a rewrite, and reports whether the old packs may be removed.
func (w *Writer) copyPacks(ctx context.Context, packs []pack, wanted func(Ref) bool, set *liveSet) (bool, error) {
	var refs []Ref
	labels := map[Ref]label{}
	size := 0

	// Collect the wanted blobs and their labels, which have the blobs' source ids and hashes. Go
	// from the oldest pack to the newest, so that the label of the newest copy wins.
	slices.SortFunc(packs, func(x, y pack) int { return cmp.Compare(x.serial, y.serial) })
	for _, p := range packs {
		slots, err := w.repo.table(ctx, p)
		if isDamage(err) && len(set.broken) == 0 {
			// The pack's table of blobs is damaged or missing. But no snapshot is broken, so the
			// live set is complete. Collect each live blob whose number is in the pack's range, in
			// order to read it from another pack.
			refs = slices.AppendSeq(refs, set.live.between(p.first, p.last, nil))
			continue
		}
		if err != nil {
			// Give up, and keep the old packs. If the error is damage, then a snapshot is broken
			// too, so the live set cannot tell which blobs of this pack are needed. Only other
			// errors are returned to the caller.
			return false, unlessDamage(err)
		}
		for _, s := range slots {
			// This pack has a newer copy of the blob, so forget the label from any older pack.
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
			// Keep only the wanted labels, to bound the memory. One rewrite can merge thousands of
			// nearly unused packs.
			if wanted(l.ref) {
				labels[l.ref] = l
			}
		}
	}
	slices.Sort(refs)
	refs = slices.Compact(refs)

	// Read the blobs, compare them with their labels, and write the intact ones.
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
		// Compare only the BLAKE3 part of the hashes, which both format versions have in common.
		fitsLabel := !known || [blakeBytes]byte(old.hash[:]) == [blakeBytes]byte(b.hash[:])
		if data[i] != nil && fitsLabel {
			blobs = append(blobs, b)
		} else if set.mayNeed(ref) {
			// A snapshot may need the blob that could not be copied, so the old packs must stay.
			return false, nil
		}
	}
	if err := w.repo.writeBlobs(ctx, blobs); err != nil {
		return false, err
	}
	return true, nil
}

// labelled is the bytes of a blob together with its label, which has the blob's number.
type labelled struct {
	label
	data []byte
}

// labelOf computes the label of a blob from its bytes.
func labelOf(ref Ref, sourceID SourceID, data []byte) labelled {
	hash, _ := hashOf(data)
	return labelled{label{ref, sourceID, hash}, data}
}

// writeBlobs writes blobs to new packs. The blobs must be of one kind, and ascend by number.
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
