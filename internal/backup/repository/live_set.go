package repository

import (
	"context"
	"sync/atomic"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Marking finds the live set: the blobs that a list of snapshots needs. Prune removes all other
// blobs, and Verify checks that the live ones exist. There are no reference counts, because a kill
// or a lost file could leave them wrong.
//
//  1. The first snapshot is walked whole. Of a snapshot whose parent is the one before it, only the
//     changes are walked (Tree.Added).
//
//     Why: a backup every minute makes thousands of snapshots, which share nearly all entries.
//
//  2. After a broken snapshot, the next one is walked whole.
//
//     Why: the snapshot has entries that its broken parent has added, and that nobody has marked.
//     Their blobs would look unused.
//
//  3. While any snapshot is broken, every blob counts as possibly needed.
//
//     Why: the names of that snapshot may become readable again, and then its contents must still
//     be there.

// Visit is called for an entry, together with the oldest snapshot that has the entry. volume is 0
// if the entry describes a file of the store.
type Visit func(snap *Snapshot, volume cluster.ServiceID, e *Entry) error

// Walk visits the entries of all snapshots. It skips snapshots that cannot be read.
func (r *Repository) Walk(ctx context.Context, visit Visit) error {
	walked := "" // the id of the previous snapshot, if all its entries were visited
	for _, name := range r.Snapshots() {
		// Keep the error of visit apart from those of the reads. It must end the walk even if it
		// looks like damage.
		var visitErr error
		snap, err := r.Snapshot(ctx, name)
		if err == nil {
			err = r.walkSnapshot(ctx, snap, walked, func(snap *Snapshot, volume cluster.ServiceID, e *Entry) error {
				visitErr = visit(snap, volume, e)
				return visitErr
			})
		}
		if visitErr != nil || unlessDamage(err) != nil {
			return err
		}
		walked = name.ID
		if err != nil {
			walked = ""
		}
	}
	// visit may have used a RefSet, which gives wrong answers after the local disk has failed.
	return r.Local.Err()
}

// walkSnapshot visits the entries of a snapshot. The parameter "known" is the id of a snapshot that
// the caller has already walked, or "". If that is the parent, only the entries added since then
// are visited.
func (r *Repository) walkSnapshot(ctx context.Context, snap *Snapshot, known string, visit Visit) error {
	for volume, tree := range snap.trees {
		runs := tree.Runs
		if known != "" && known == snap.Parent {
			runs = []Run{tree.Added}
		}
		if err := r.Entries(ctx, runs, nil).Each(func(e *Entry) error { return visit(snap, volume, e) }); err != nil {
			return err
		}
	}
	return nil
}

// liveSet has the blobs that some snapshots need. It is not complete if a snapshot is broken.
type liveSet struct {
	live    *RefSet
	broken  []SnapshotName
	lacking atomic.Bool // a snapshot has entries whose contents the store had lost
}

// mark returns the live set of the given snapshots. It also calls see for the entries that it
// walks, from several goroutines at once.
func (r *Repository) mark(ctx context.Context, names []SnapshotName, see func(*Entry) error) (*liveSet, error) {
	set := &liveSet{live: r.newRefSet()}
	broken := make([]bool, len(names))
	// markOne marks the snapshot names[i]. If the parameter "known" is the id of that snapshot's
	// parent, markOne walks only the changes since the parent.
	markOne := func(i int, known string) error {
		snap, err := r.Snapshot(ctx, names[i])
		if err == nil {
			// Set the flag if the store had lost contents when any of the snapshots was made.
			set.lacking.CompareAndSwap(false, snap.Lost > 0)
			err = r.markSnapshot(ctx, snap, known, set.live, see)
		}
		// Damage only makes the snapshot broken. Any other error ends the walk.
		broken[i] = err != nil
		return unlessDamage(err)
	}

	// Walk the first snapshot whole, and of each later one only what the one before lacks.
	err := each(ctx, indexesBelow(len(names)), func(_ context.Context, i int) error {
		if i == 0 {
			return markOne(i, "")
		}
		return markOne(i, names[i-1].ID)
	})
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		// Only the changes of this snapshot were walked above. If its parent is broken, walk it
		// whole, to mark the blobs that it has inherited from that parent.
		if i > 0 && broken[i-1] && !broken[i] {
			if err := markOne(i, ""); err != nil {
				return nil, err
			}
		}
		if broken[i] {
			set.broken = append(set.broken, name)
		}
	}
	return set, nil
}

// markSnapshot adds the blobs of a snapshot to live: the pages and blocks of its runs, and the
// blobs of its entries. The parameter "known" is the id of a snapshot that is marked already, or
// "". If that is the parent, only the entries added since then are visited.
func (r *Repository) markSnapshot(ctx context.Context, snap *Snapshot, known string, live *RefSet,
	see func(*Entry) error) error {
	for run := range snap.runs {
		// Skip a run that is marked already. Most runs are shared by many snapshots.
		if !live.addNew(run.Pages[0]) {
			continue
		}
		if err := r.eachRefOf(ctx, run, live.add); err != nil {
			return err
		}
	}
	return r.walkSnapshot(ctx, snap, known, func(_ *Snapshot, _ cluster.ServiceID, e *Entry) error {
		for _, b := range e.Blobs {
			// The number 0 stands for a content that the store had lost before the backup.
			if b.Ref != 0 {
				live.add(b.Ref)
			}
		}
		return see(e)
	})
}

// eachRefOf calls fn with the blob number of each page and each block of a run.
func (r *Repository) eachRefOf(ctx context.Context, run Run, fn func(Ref)) error {
	for _, page := range run.Pages {
		blocks, err := r.readPage(ctx, page)
		if err != nil {
			return err
		}
		fn(page)
		// Each entry of a page refers to one block.
		for _, b := range blocks {
			fn(b.Blobs[0].Ref)
		}
	}
	return nil
}

// mayNeed reports whether a snapshot needs a blob. While a snapshot is broken, nobody can tell, so
// it returns true for every blob.
func (set *liveSet) mayNeed(ref Ref) bool { return len(set.broken) > 0 || set.live.Has(ref) }

// checkComplete returns fault.Corrupt if a snapshot is broken, because the set may then lack blobs
// that this snapshot needs (rule 3 above).
func (set *liveSet) checkComplete() error {
	if len(set.broken) == 0 {
		return nil
	}
	return fault.New(fault.Corrupt, "the names in the backup of %s are damaged, so no space is freed while it is kept",
		set.broken[0])
}
