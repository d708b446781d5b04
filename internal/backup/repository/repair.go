package repository

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
)

// A repair changes no snapshot. It writes new packs with the old numbers of the blobs.
//
//  1. A content that is read from the store again must match the checksum in its entry.
//
//     Why: the object's key may have other bytes by now. Under the old blob number these would pass
//     as intact, and a snapshot would return them as the old object.
//
//  2. Lost contents are put back before damaged packs are rewritten.
//
//     Why: a rewrite leaves a pack alone while a needed blob of it has no intact copy.
//
//  3. A damaged file is removed only after its replacement is durable, and stays if there is none.
//
//     Why: the disk may recover, or somebody may still rescue a part of the file.
//
//  4. The new files are read back.
//
//     Why: the disk that damaged the old ones may damage these too.

// Supply reads the bytes of e.Blobs[i] from the store, to heal the repository. It returns no bytes
// if the store no longer has them. If the blob has no checksum, Supply must verify the bytes in
// another way.
type Supply func(ctx context.Context, volume cluster.ServiceID, e *Entry, i int) (SourceID, []byte, error)

// Repaired is the result of Repair.
type Repaired struct {
	Before, After *Findings // the state before and after the repair; nil if no file has changed
	Entries       int       // the number of entries whose contents were put back
}

// Repair finds out whether files were changed or lost since the last backup or the last Repair, and
// heals the damage. Lost contents come from the store and get their old numbers, so all snapshots
// have them again. All else is healed from its second copy.
func (w *Writer) Repair(ctx context.Context, supply Supply) (r Repaired, err error) {
	h := w.health
	defer w.endRemovals(ctx)
	// There is nothing to do if the check has no new findings since the last Repair.
	if err := w.check(ctx); err != nil || h.found == h.repaired {
		return r, err
	}
	r.Before = h.found
	// Single means that something that should have two copies has only one.
	if !h.found.Clean() || h.found.Single {
		r.Entries, err = w.refill(ctx, supply)
		if err != nil {
			return r, err
		}
		if err := w.repairPacks(ctx, h.found); err != nil {
			return r, err
		}
		if err := w.repairSmallFiles(ctx, h.found); err != nil {
			return r, err
		}
		// Check again, which reads the new files back. The disk that damaged the old ones may have
		// damaged these too.
		h.mustVerify = true
		if err := w.check(ctx); err != nil {
			return r, err
		}
	}
	r.After = h.found
	h.repaired = h.found
	// If no damage is left, write the inventory now. Then the next backup need not read the files
	// again, even if this one is interrupted.
	if w.CanKeepAll() {
		return r, w.writeInventory(ctx)
	}
	return r, nil
}

func (f *Findings) isDamaged(of file) bool {
	_, found := slices.BinarySearch(f.Damaged, of.name)
	return found
}

// refill gets lost contents from the store, and writes them to new packs under their old numbers.
// It returns the number of entries for which it has got contents.
func (w *Writer) refill(ctx context.Context, supply Supply) (entries int, err error) {
	lost := w.health.found.Lost
	if lost.Empty() {
		return 0, nil
	}
	// Collect the blobs by serial, and write a pack for each serial. Such a pack overlaps few other
	// packs.
	waiting := map[uint64][]labelled{}
	size := 0
	write := func() error {
		for serial, blobs := range waiting {
			slices.SortFunc(blobs, func(x, y labelled) int { return cmp.Compare(x.ref, y.ref) })
			if err := w.repo.writeBlobs(ctx, blobs); err != nil {
				return err
			}
			delete(waiting, serial)
		}
		size = 0
		return nil
	}

	// Walk all entries, and ask the store for each lost content that it has not supplied yet.
	supplied := w.repo.newRefSet()
	err = w.repo.Walk(ctx, func(_ *Snapshot, volume cluster.ServiceID, e *Entry) error {
		healed := 0 // becomes 1 if this entry gets any content back
		for i, b := range e.Blobs {
			if b.Ref.kind() != contents || !lost.Has(b.Ref) || supplied.Has(b.Ref) {
				continue
			}
			sourceID, data, err := supply(ctx, volume, e, i)
			if err != nil {
				return err
			}
			if len(data) == 0 {
				continue
			}
			if b.Sum != 0 && b.Sum != checksum.CRC32C(data) { // the store has other bytes by now
				continue
			}
			supplied.add(b.Ref)
			waiting[b.Ref.serial()] = append(waiting[b.Ref.serial()], labelOf(b.Ref, sourceID, data))
			size += len(data)
			healed = 1
			// Write the collected blobs once they would fill two packs, to bound the memory.
			if size < 2*packBytes {
				continue
			}
			if err := write(); err != nil {
				return err
			}
		}
		entries += healed
		return nil
	})
	if err != nil {
		return 0, err
	}
	return entries, write()
}

// repairPacks rewrites the damaged packs, and the packs with names that have only one copy.
func (w *Writer) repairPacks(ctx context.Context, f *Findings) error {
	needsRewrite := func(p pack) bool { return f.isDamaged(p.file) || !isEmpty(f.singleNames(p.first, p.last)) }
	for k := range kinds {
		for packs := range w.repo.packs.Load().groups(k) {
			if !slices.ContainsFunc(packs, needsRewrite) {
				continue
			}
			if err := w.rewrite(ctx, packs, func(Ref) bool { return true }, f.live); err != nil {
				return err
			}
		}
	}
	return nil
}

// repairSmallFiles gives each header and each snapshot two intact copies again. It simply removes
// damaged index files, because the labels in the packs have the same information.
func (w *Writer) repairSmallFiles(ctx context.Context, f *Findings) error {
	repo := w.repo
	for _, h := range repo.headers {
		const once = 1
		err := w.restoreCopies(ctx, f, h.files(repo.heads), func(file) error { return repo.writeHeader(ctx, h, once) })
		if err != nil {
			return err
		}
	}
	for _, name := range repo.Snapshots() {
		err := w.restoreCopies(ctx, f, name.files, func(intact file) error {
			text, err := repo.readSealed(ctx, intact)
			if err != nil {
				return err
			}
			_, err = repo.writeSealed(ctx, snapshotsDir, name.ID, text)
			return err
		})
		if err != nil {
			return err
		}
	}
	var index []file
	for _, name := range f.Damaged {
		if strings.HasPrefix(name, indexDir+"/") {
			index = append(index, file{name: name})
		}
	}
	return w.tidy(ctx, index...)
}

// restoreCopies makes sure that a file has two intact copies, and then removes its damaged copies.
// The parameter "all" has the existing copies, and duplicate writes a new one. If no copy is
// intact, it does nothing.
func (w *Writer) restoreCopies(ctx context.Context, f *Findings, all []file, duplicate func(intact file) error) error {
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
