package repository

import (
	"context"
	"sync/atomic"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Marking finds the blobs that some snapshots need. Prune removes the others, and Verify checks
// that these exist. There are no reference counts, which a kill or a lost file could leave wrong.
//
//  1. The first snapshot is walked whole. Of a snapshot whose parent is the one before it, only the
//     changes are walked (Tree.Added).
//
//     Why: a backup every minute makes thousands of snapshots, which share nearly all entries.
//
//  2. After a broken snapshot, the next one is walked whole.
//
//     Why: it has entries that its parent has added, and that nobody has marked. Their blobs would
//     look unused.
//
//  3. While any snapshot is broken, each blob may be needed.
//
//     Why: its names may become readable again, and then its contents must still be there.

// Visit gets an entry with the oldest snapshot that has it. volume is 0 for a file.
type Visit func(snap *Snapshot, volume cluster.ServiceID, e *Entry) error

// Walk visits the entries of all snapshots, except those that cannot be read.
func (r *Repository) Walk(ctx context.Context, visit Visit) error {
	walked := "" // the snapshot before, if all its entries were visited
	for _, name := range r.Snapshots() {
		var refusal error // of visit, which may look like damage
		snap, err := r.Snapshot(ctx, name)
		if err == nil {
			err = r.walkSnapshot(ctx, snap, walked, func(snap *Snapshot, volume cluster.ServiceID, e *Entry) error {
				refusal = visit(snap, volume, e)
				return refusal
			})
		}
		if refusal != nil || unlessDamage(err) != nil {
			return err
		}
		walked = name.ID
		if err != nil {
			walked = ""
		}
	}
	return r.Local.Err() // visit may have asked a RefSet
}

// walkSnapshot visits the entries that may not be in the snapshot with the id known.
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
	lacking atomic.Bool // see Findings.Lacking
}

// mark also passes the entries to see, several at a time.
func (r *Repository) mark(ctx context.Context, names []SnapshotName, see func(*Entry) error) (*liveSet, error) {
	set := &liveSet{live: r.newRefSet()}
	broken := make([]bool, len(names))
	markOne := func(i int, known string) error {
		snap, err := r.Snapshot(ctx, names[i])
		if err == nil {
			set.lacking.CompareAndSwap(false, snap.Lost > 0)
			err = r.markSnapshot(ctx, snap, known, set.live, see)
		}
		broken[i] = err != nil
		return unlessDamage(err)
	}
	err := each(ctx, positions(len(names)), func(_ context.Context, i int) error {
		if i == 0 {
			return markOne(i, "")
		}
		return markOne(i, names[i-1].ID)
	})
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		if i > 0 && broken[i-1] && !broken[i] { // it also needs what its parent has added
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

func (r *Repository) markSnapshot(ctx context.Context, snap *Snapshot, known string, live *RefSet,
	see func(*Entry) error) error {
	for run := range snap.runs {
		if !live.addNew(run.Pages[0]) { // most runs are in many snapshots
			continue
		}
		if err := r.eachRefOf(ctx, run, live.add); err != nil {
			return err
		}
	}
	return r.walkSnapshot(ctx, snap, known, func(_ *Snapshot, _ cluster.ServiceID, e *Entry) error {
		for _, b := range e.Blobs {
			if b.Ref != 0 {
				live.add(b.Ref)
			}
		}
		return see(e)
	})
}

// eachRefOf calls fn for the pages and blocks of a run.
func (r *Repository) eachRefOf(ctx context.Context, run Run, fn func(Ref)) error {
	for _, page := range run.Pages {
		blocks, err := r.readPage(ctx, page)
		if err != nil {
			return err
		}
		fn(page)
		for _, b := range blocks {
			fn(b.Blobs[0].Ref)
		}
	}
	return nil
}

// mayNeed reports whether a snapshot is known to need a blob, or nobody can tell.
func (set *liveSet) mayNeed(ref Ref) bool { return len(set.broken) > 0 || set.live.Has(ref) }

// complete returns fault.Corrupt unless the marks have all that the snapshots need (rule 3).
func (set *liveSet) complete() error {
	if len(set.broken) == 0 {
		return nil
	}
	return fault.New(fault.Corrupt, "the names in the backup of %s are damaged, so no space is freed while it is kept",
		set.broken[0])
}
