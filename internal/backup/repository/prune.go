package repository

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/internal/backup/spill"
)

// A prune is the only step that destroys data on purpose. These rules keep it from destroying more.
//
//  1. A snapshot is removed only if a later one can be restored.
//
//     Why: if the newer snapshots are damaged, the expired ones are all that is left.
//
//  2. Nothing is removed if that later snapshot lacks contents that the store could not read.
//
//     Why: an old snapshot may have the last copy of them.
//
//  3. A Writer that has committed no snapshot reads all files before it removes any.
//
//     Why: such a Writer prunes because the backend is full. No new snapshot has the contents of
//     the store, and a listing would not show a flipped bit in the snapshot that stays.
//
//  4. The snapshots are removed first, then the packs.
//
//     Why: a kill in between leaves only spare packs, and no snapshot without its blobs.
//
//  5. No pack is removed while a snapshot that stays is broken (live_set.go).
//
//  6. Packs that are newer than the newest snapshot stay.
//
//     Why: they are from an interrupted backup, and the next one continues with them. Only a full
//     backend is a reason to remove them (reclaim.go).
//
//  7. After a long gap between backups, the snapshots before the gap stay for another retention
//     period.
//
//     Why: a clock that jumps ahead by a year would otherwise expire all of them at once.
//
//  8. What a running restore or verification has pinned stays (pin.go).
//
//  9. A file is removed only if it was listed before the headers were last checked (see Refresh).
//
//     Why: if another disk was mounted meanwhile, no snapshot of this repository needs that disk's
//     packs, and they would all look unused.

// longGap is the shortest gap between backups that makes a prune suspect a jump of the clock.
const longGap = 48 * time.Hour

// expired returns the snapshots that are older than limit, but never the newest snapshot.
//
// The retention period is the time from limit to now. If the expired snapshots are followed by a
// gap of twice that period, and of at least longGap, the clock may have jumped. In that case the
// snapshots from the last retention period before the gap stay, until the snapshots after the gap
// cover a whole period.
func expired(snapshots []SnapshotName, limit, now time.Time) []SnapshotName {
	// countBefore returns how many snapshots at the beginning of the list are older than limit.
	countBefore := func(limit time.Time) (n int) {
		for i, s := range snapshots {
			// Do not stop counting at a snapshot whose time is in the future. It is really at least
			// as old as the snapshots after it, so it expires with them.
			if s.Time.Before(limit) {
				n = i + 1
			} else if !s.Time.After(now) {
				break
			}
		}
		return n
	}
	n := countBefore(limit)

	// If a long gap follows the expired snapshots, count the retention period back from the
	// beginning of the gap, and not from now.
	period := now.Sub(limit)
	next := now
	if n < len(snapshots) {
		next = snapshots[n].Time
	}
	if n > 0 && next.Sub(snapshots[n-1].Time) >= max(2*period, longGap) {
		n = countBefore(snapshots[n-1].Time.Add(-period))
	}

	n = min(n, len(snapshots)-1) // the newest snapshot always stays
	return snapshots[:max(n, 0)]
}

// ErrLacking says that Prune has removed nothing, because a later snapshot lacks contents that the
// store could not read. An old snapshot may have the last copy of them.
var ErrLacking = errors.New("old backups stay, because they may have what the store has lost")

// Prune removes the snapshots that are older than limit, and then the blobs that only they needed.
// It returns the number of removed snapshots. It never removes the last snapshot that can be
// restored.
func (w *Writer) Prune(ctx context.Context, limit time.Time) (removed int, err error) {
	repo := w.repo
	// Make the next check list all files, and not only a part of them as a rolling check does.
	w.mayRoll = false
	defer w.endRemovals(ctx)

	// Choose the snapshots to remove.
	snapshots, old, err := w.chooseExpired(ctx, limit)
	// If this Writer has made no snapshot, the snapshots that stay are the only copy of the store.
	// So verify all files first, and then choose the expired snapshots again (rule 3 above).
	if err == nil && len(old) > 0 && !w.committed {
		w.ForceFullCheck()
		snapshots, old, err = w.chooseExpired(ctx, limit)
	}
	if err != nil {
		return 0, err
	}
	// Keep the expired snapshots that a reader has pinned.
	old, err = w.unpinned(ctx, old)
	if err != nil {
		return 0, err
	}
	// Even if no snapshot has expired, go on if an earlier Prune may have been killed halfway. That
	// may be so if the files differ from the inventory, or if an earlier Writer has left a notice
	// of removals.
	unfinished := w.health.changed || len(w.removals.earlier) > 0
	hasWork := len(old) > 0 || unfinished
	if len(snapshots) == 0 || !hasWork {
		return 0, nil
	}

	// Remove the oldest snapshot first, so that each remaining snapshot still has its parent, or is
	// the first.
	for _, name := range old {
		if err := w.remove(ctx, name.files...); err != nil {
			return removed, err
		}
		removed++
	}

	// Remove the packs that the remaining snapshots do not need. If one of these snapshots is
	// broken, their live set is incomplete, and no pack may be removed.
	set, err := repo.mark(ctx, snapshots[len(old):], func(*Entry) error { return nil })
	if err != nil {
		return removed, err
	}
	if err := set.checkComplete(); err != nil {
		return removed, err
	}
	pins, err := repo.readPins(ctx)
	// If a reader has pinned a snapshot that was just removed, leave the packs to the next Prune.
	if err != nil || pins.reachBefore(snapshots[len(old)]) {
		return removed, err
	}
	// The sweep leaves the packs that begin after the newest snapshot, because the next backup
	// continues with them.
	newestSerial := snapshots[len(snapshots)-1].files[0].serial
	rewrites, err := w.sweep(ctx, set, newestSerial)
	// Rewrite the packs with much unused space, but not while there is any pin. A reader's listing
	// could miss both the old pack and the new one.
	if err != nil || len(pins) > 0 {
		return removed, err
	}
	if err := w.compact(ctx, rewrites, set); err != nil {
		return removed, err
	}
	// Remove the notices of earlier Writers, if none of their removals can still be pending.
	return removed, w.clearNotices(ctx, set)
}

// Pinned returns how many expired snapshots the last Prune has kept because a reader had pinned
// them.
func (w *Writer) Pinned() int { return w.pinned }

// unpinned returns the snapshots in old that no pin protects, and sets w.pinned to the number of
// the others.
func (w *Writer) unpinned(ctx context.Context, old []SnapshotName) ([]SnapshotName, error) {
	w.pinned = 0
	if len(old) == 0 {
		return nil, nil
	}
	pins, err := w.repo.readPins(ctx)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(old, pins.cover); i >= 0 {
		w.pinned = len(old) - i
		old = old[:i]
	}
	return old, nil
}

// chooseExpired checks the repository. It returns all snapshots, and the expired snapshots that can
// safely be removed.
func (w *Writer) chooseExpired(ctx context.Context, limit time.Time) (snapshots, old []SnapshotName, err error) {
	if err := w.check(ctx); err != nil {
		return nil, nil, err
	}
	snapshots = w.repo.Snapshots()
	old, err = w.removable(ctx, snapshots, len(expired(snapshots, limit, time.Now())))
	return snapshots, old, err
}

// removable returns which of the n oldest snapshots can be removed because a later snapshot can be
// restored. Testing a snapshot can mean reading all its names. So it tests only the newest
// snapshot, and then a few snapshots from index n downwards.
func (w *Writer) removable(ctx context.Context, snapshots []SnapshotName, n int) ([]SnapshotName, error) {
	const tries = 8
	// The index i begins at the newest snapshot, jumps to n, and then goes down one by one.
	for try, i := 0, len(snapshots)-1; try < tries && i >= 0; try, i = try+1, min(i-1, n) {
		snap, err := w.repo.Snapshot(ctx, snapshots[i])
		if isDamage(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if snap.Lost > 0 {
			return nil, ErrLacking
		}
		whole, err := w.CanRestore(ctx, snap)
		if err != nil {
			return nil, err
		}
		if whole {
			return snapshots[:min(i, n)], nil
		}
	}
	return nil, nil
}

// group is a set of packs that a prune treats as one, because their ranges overlap or because they
// will be merged.
type group struct {
	packs []pack
	bytes int64 // the size of all blobs in the packs
	// needed is the size of the blobs that snapshots need. A blob of names counts twice, because it
	// is stored twice.
	needed     int64
	blobs      int  // the number of blobs that snapshots need
	unreadable bool // a pack that snapshots may need has a damaged table
	suspect    bool // an earlier removal of one of the packs has failed, and may still happen
}

// wasteful reports whether a group should be rewritten, because a removal of one of its packs may
// be pending, or because more than a tenth of it is unused. A lower threshold would copy much to
// free little.
func (g *group) wasteful() bool { return g.suspect || g.needed < g.bytes-g.bytes/10 }

// sweep removes the packs that no snapshot needs, and returns a plan for rewriting the packs with
// much unused space. newest is the serial of the newest snapshot. Packs that begin after it are
// left alone, because the next backup continues with them.
func (w *Writer) sweep(ctx context.Context, set *liveSet, newest uint64) (*rewritePlan, error) {
	plan := &rewritePlan{packs: w.repo.Local.NewRecords()}
	isOld := func(packs []pack) bool { return packs[0].first.serial() < newest }
	for k := range kinds {
		// Handle the groups in batches, to bound the memory.
		for some := range chunks(filter(w.repo.packs.Load().groups(k), isOld), 1024) {
			groups := make([]*group, len(some))
			for i, packs := range some {
				groups[i] = &group{packs: packs, suspect: w.removals.mayBePending(packs, set.live)}
			}
			// Remove wholly unused groups before any rewrite, because a removal needs no free
			// space.
			err := each(ctx, groups, func(ctx context.Context, g *group) error {
				if err := w.repo.measure(ctx, g, set.live); err != nil {
					return err
				}
				if g.needed > 0 || g.unreadable {
					return nil
				}
				return w.removePacks(ctx, g.packs)
			})
			if err != nil {
				return nil, err
			}
			plan.add(groups)
		}
		plan.end()
	}
	return plan, w.repo.refreshPacks(ctx)
}

// compact carries out the rewrites of a plan, and stops as soon as a reader has pinned a snapshot.
// It is the last step of a prune, because a rewrite needs room for its new pack before it frees the
// old packs.
func (w *Writer) compact(ctx context.Context, plan *rewritePlan, set *liveSet) error {
	for i := range plan.rewrites {
		// Load the old packs of the ith rewrite.
		var packs []pack
		for b := range plan.packs.Between(i, i) {
			packs = append(packs, decodePack(b))
		}
		copied, err := w.copyPacks(ctx, packs, set.live.Has, set)
		if err != nil {
			return err
		}
		if !copied {
			continue
		}
		// Look for pins only after the new pack is written. A reader that comes later will find the
		// new pack in its listing.
		if pins, err := w.repo.readPins(ctx); err != nil || len(pins) > 0 {
			return err
		}
		if err := w.removePacks(ctx, packs); err != nil {
			return err
		}
	}
	return nil
}

// measure reads the tables of a group's packs, and fills in the group's sizes. If a table is
// damaged and a snapshot needs a blob in that pack's range, it marks the group as unreadable. A
// prune leaves such a group as it is.
func (r *Repository) measure(ctx context.Context, g *group, live *RefSet) error {
	seen := r.newRefSet()
	for _, p := range g.packs {
		slots, err := r.table(ctx, p)
		if unlessDamage(err) != nil {
			return err
		}
		if err != nil && !g.unreadable {
			g.unreadable = !isEmpty(live.between(p.first, p.last, nil))
		}
		for _, s := range slots {
			g.bytes += int64(s.length)
			if !live.Has(s.ref) {
				continue
			}
			// Count a blob only once, even if several packs of the group have it.
			if len(g.packs) == 1 || seen.addNew(s.ref) {
				g.blobs++
				// A blob of names is stored twice, so its size counts twice.
				g.needed += int64(s.length) * int64(s.ref.kind().copies())
			}
		}
	}
	return nil
}

// rewritePlan says which packs a prune rewrites. It merges neighbouring packs that are wasteful or
// small. Frequent backups leave many small packs.
type rewritePlan struct {
	packs    *spill.Records // the old packs, by the number of the rewrite that replaces them
	rewrites uint64

	joined   group // the groups collected so far, which may become the next rewrite
	wasteful bool  // at least one of the collected groups needs a rewrite (group.wasteful)
}

// add adds groups to the plan. They must come in the order of their blobs.
func (p *rewritePlan) add(groups []*group) {
	for _, g := range groups {
		// A group is small if it has less than an eighth of a full pack, both in bytes and in
		// blobs.
		small := g.bytes < packBytes/8 && g.blobs < packBlobs/8
		worthRewriting := g.wasteful() || small
		// A group that stays as it is ends the current rewrite, because only neighbours are merged.
		// A group without needed blobs has been removed already.
		switch {
		case g.unreadable || !worthRewriting:
			p.end()
		case g.needed > 0:
			// p.joined has the groups collected for the current rewrite, and the field "needed" is
			// the size of the blobs that snapshots need. Limit a rewrite to the size of one pack,
			// because it is held in memory.
			if p.joined.needed+g.needed > packBytes || p.joined.blobs+g.blobs > packBlobs {
				p.end()
			}
			p.joined.packs = append(p.joined.packs, g.packs...)
			p.joined.needed += g.needed
			p.joined.blobs += g.blobs
			p.wasteful = p.wasteful || g.wasteful()
		}
	}
}

// end turns the collected groups into a rewrite if one of them needs it, or if they have many
// packs. Otherwise their packs stay as they are.
func (p *rewritePlan) end() {
	const many = 8
	if p.wasteful || len(p.joined.packs) >= many {
		for _, old := range p.joined.packs {
			p.packs.Add(p.rewrites, old.encode())
		}
		p.rewrites++
	}
	p.joined = group{}
	p.wasteful = false
}
