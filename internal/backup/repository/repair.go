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
//  1. A content from the store must have the sum in the entry.
//
//     Why: its key may have other bytes by now. Under the old number they would get a good seal,
//     and a snapshot would return them as the old object.
//
//  2. Lost contents are put back before damaged packs are rewritten.
//
//     Why: a rewrite leaves a pack alone while a needed blob of it has no intact copy.
//
//  3. A damaged file goes only after its replacement is durable, and stays if there is none.
//
//     Why: the disk may recover, or somebody may still rescue a part of the file.
//
//  4. The new files are read back.
//
//     Why: the disk that damaged the old ones may damage these too.

// Supply reads the bytes of e.Blobs[i] from the store. It returns none if the store has them no
// more. If the blob has no sum, it must have checked them in another way.
type Supply func(ctx context.Context, volume cluster.ServiceID, e *Entry, i int) (SourceID, []byte, error)

// Repaired is the result of Repair.
type Repaired struct {
	Before, After *Findings // nil if no file has changed
	Entries       int       // whose contents were put back
}

// Repair finds out what others have done to the files since the last backup or the last Repair, and
// heals it. Lost contents come from the store and get their old numbers, so all snapshots have them
// again. The rest comes from its second copy.
func (w *Writer) Repair(ctx context.Context, supply Supply) (r Repaired, err error) {
	h := w.health
	defer w.endRemovals(ctx)
	if err := w.check(ctx); err != nil || h.found == h.repaired {
		return r, err
	}
	r.Before = h.found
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
		h.noted = true // so the new files are read back
		if err := w.check(ctx); err != nil {
			return r, err
		}
	}
	r.After = h.found
	h.repaired = h.found
	if w.CanKeepAll() { // an interrupted backup need not read them again
		return r, w.writeInventory(ctx)
	}
	return r, nil
}

func (f *Findings) isDamaged(of file) bool {
	_, found := slices.BinarySearch(f.Damaged, of.name)
	return found
}

// refill returns the number of entries for which it has got contents.
func (w *Writer) refill(ctx context.Context, supply Supply) (entries int, err error) {
	lost := w.health.found.Lost
	if lost.Empty() {
		return 0, nil
	}
	// A pack has blobs of one serial, so that it overlaps few others.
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
	supplied := w.repo.newRefSet()
	err = w.repo.Walk(ctx, func(_ *Snapshot, volume cluster.ServiceID, e *Entry) error {
		healed := 0
		for i, b := range e.Blobs {
			if b.Ref.kind() != contents || !lost.Has(b.Ref) || supplied.Has(b.Ref) {
				continue
			}
			sourceID, data, err := supply(ctx, volume, e, i)
			if err != nil {
				return err
			}
			if len(data) == 0 || b.Sum != 0 && b.Sum != checksum.CRC32C(data) {
				continue
			}
			supplied.add(b.Ref)
			waiting[b.Ref.serial()] = append(waiting[b.Ref.serial()], labelOf(b.Ref, sourceID, data))
			size += len(data)
			healed = 1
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

// repairPacks rewrites damaged packs, and names that have only one copy.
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

// repairSmallFiles completes the copies of headers and snapshots. It just removes a damaged file of
// the index, because the labels in the packs have the same.
func (w *Writer) repairSmallFiles(ctx context.Context, f *Findings) error {
	repo := w.repo
	for _, h := range repo.headers {
		err := w.complete(ctx, f, h.files(repo.heads), func(file) error { return repo.writeHeader(ctx, h, 1) })
		if err != nil {
			return err
		}
	}
	for _, name := range repo.Snapshots() {
		err := w.complete(ctx, f, name.files, func(intact file) error {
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
