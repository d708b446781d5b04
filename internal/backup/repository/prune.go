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
//  1. A snapshot goes only if a later one can be restored.
//
//     Why: if the newer snapshots are damaged, the expired ones are all that is left.
//
//  2. Nothing goes if that later snapshot lacks contents that the store could not read.
//
//     Why: an old snapshot may have the last copy of them.
//
//  3. A Writer that has committed no snapshot reads all files before it removes any.
//
//     Why: it prunes because the backend is full. No new snapshot has the contents of the store,
//     and a listing does not show a flipped bit in the snapshot that stays.
//
//  4. The snapshots go first, then the packs.
//
//     Why: a kill in between leaves only spare packs, and no snapshot without its blobs.
//
//  5. No pack goes while a snapshot that stays is broken (live_set.go).
//
//  6. Packs that are newer than the newest snapshot stay.
//
//     Why: they are from an interrupted backup, and the next one continues with them. Only a full
//     backend is a reason to remove them (reclaim.go).
//
//  7. After a long gap between backups, the snapshots before the gap stay for another period.
//
//     Why: a clock that jumps ahead by a year would otherwise expire all of them at once.
//
//  8. What a running restore or verification has pinned stays (pin.go).
//
//  9. Only files go that were listed before the headers were (Refresh).
//
//     Why: no snapshot of this repository needs the packs of a disk that was mounted meanwhile.

// longGap is the least time without a backup after which the clock is in doubt.
const longGap = 48 * time.Hour

// expired returns the snapshots before a limit, but never the newest one. After a gap of twice the
// period the clock may have jumped. Then the snapshots of one period before the gap stay, until the
// later ones cover a period.
func expired(snapshots []SnapshotName, limit, now time.Time) []SnapshotName {
	count := func(limit time.Time) (n int) {
		// A snapshot that seems to be of the future is at least as old as those after it.
		for i := 0; i < len(snapshots) && (snapshots[i].Time.Before(limit) || snapshots[i].Time.After(now)); i++ {
			if snapshots[i].Time.Before(limit) {
				n = i + 1
			}
		}
		return n
	}
	n := count(limit)
	period := now.Sub(limit)
	next := now
	if n < len(snapshots) {
		next = snapshots[n].Time
	}
	if n > 0 && next.Sub(snapshots[n-1].Time) >= max(2*period, longGap) {
		n = count(snapshots[n-1].Time.Add(-period))
	}
	return snapshots[:max(min(n, len(snapshots)-1), 0)]
}

// ErrLacking is the error of a Prune that has removed nothing.
var ErrLacking = errors.New("old backups stay, because they may have what the store has lost")

// Prune removes the snapshots before a limit, and then the blobs that only they needed. It returns
// the number of these snapshots. It never removes the last snapshot that can be restored.
func (w *Writer) Prune(ctx context.Context, limit time.Time) (removed int, err error) {
	repo := w.repo
	w.mayRoll = false
	defer w.endRemovals(ctx)
	snapshots, old, err := w.needless(ctx, limit)
	if err == nil && len(old) > 0 && !w.committed { // no new snapshot has the contents of the store
		w.Distrust()
		snapshots, old, err = w.needless(ctx, limit)
	}
	if err != nil {
		return 0, err
	}
	old, err = w.unpinned(ctx, old)
	if err != nil {
		return 0, err
	}
	unfinished := w.health.changed || len(w.removals.earlier) > 0 // an earlier Prune may have been killed
	if len(snapshots) == 0 || len(old) == 0 && !unfinished {
		return 0, nil
	}
	for _, name := range old { // the oldest first, so that each snapshot keeps its parent or is the first
		if err := w.remove(ctx, name.files...); err != nil {
			return removed, err
		}
		removed++
	}
	set, err := repo.mark(ctx, snapshots[len(old):], func(*Entry) error { return nil })
	if err != nil {
		return removed, err
	}
	if err := set.complete(); err != nil {
		return removed, err
	}
	pins, err := repo.readPins(ctx)
	if err != nil || pins.reachBefore(snapshots[len(old)]) { // the next Prune removes the packs
		return removed, err
	}
	rewrites, err := w.sweep(ctx, set, snapshots[len(snapshots)-1].files[0].serial)
	if err != nil || len(pins) > 0 {
		return removed, err
	}
	if err := w.compact(ctx, rewrites, set); err != nil {
		return removed, err
	}
	return removed, w.settle(ctx, set)
}

// Pinned returns how many expired snapshots the last Prune has left to running readers.
func (w *Writer) Pinned() int { return w.pinned }

// unpinned returns the snapshots of old that are before all pins.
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
		old, w.pinned = old[:i], len(old)-i
	}
	return old, nil
}

// needless returns all snapshots, and those that may go.
func (w *Writer) needless(ctx context.Context, limit time.Time) (snapshots, old []SnapshotName, err error) {
	if err := w.check(ctx); err != nil {
		return nil, nil, err
	}
	snapshots = w.repo.Snapshots()
	old, err = w.spare(ctx, snapshots, len(expired(snapshots, limit, time.Now())))
	return snapshots, old, err
}

// spare returns those of the first n snapshots that a later snapshot makes needless, because it is
// whole. Each try can read all names of a snapshot, so it only tries the newest, and some from n
// downwards.
func (w *Writer) spare(ctx context.Context, snapshots []SnapshotName, n int) ([]SnapshotName, error) {
	const tries = 8
	for try, i := 0, len(snapshots)-1; try < tries && i >= 0; try, i = try+1, min(i-1, n) {
		snap, err := w.repo.Snapshot(ctx, snapshots[i])
		if isDamage(err) {
			continue
		} else if err != nil {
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

// group is packs whose ranges overlap, or that are joined.
type group struct {
	packs      []pack
	bytes      int64 // of all blobs
	needed     int64 // of those that snapshots need, with their copies
	blobs      int   // that snapshots need
	unreadable bool
	suspect    bool // the removal of one of its packs may be in doubt
}

// wasteful says when a pack is rewritten: a lower share would copy much to free little.
func (g *group) wasteful() bool { return g.suspect || g.needed < g.bytes-g.bytes/10 }

// sweep removes the packs that nobody needs, and returns the wasteful ones. newest is the serial of
// the newest snapshot (rule 6).
func (w *Writer) sweep(ctx context.Context, set *liveSet, newest uint64) (*rewritePlan, error) {
	plan := &rewritePlan{packs: w.repo.Local.NewRecords()}
	isOld := func(packs []pack) bool { return packs[0].first.serial() < newest }
	for k := range kinds {
		for some := range chunks(only(w.repo.packs.Load().groups(k), isOld), 1024) {
			groups := make([]*group, len(some))
			for i, packs := range some {
				groups[i] = &group{packs: packs, suspect: w.removals.suspects(packs, set.live)}
			}
			// What nobody needs goes first, because that takes no space.
			err := each(ctx, groups, func(ctx context.Context, g *group) error {
				if err := w.repo.measure(ctx, g, set.live); err != nil || g.needed > 0 || g.unreadable {
					return err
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

// compact rewrites packs until a reader comes. A rewrite needs room for its new pack first, so this
// step is the last one.
func (w *Writer) compact(ctx context.Context, plan *rewritePlan, set *liveSet) error {
	for i := range plan.rewrites {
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
		if pins, err := w.repo.readPins(ctx); err != nil || len(pins) > 0 {
			return err
		}
		if err := w.removePacks(ctx, packs); err != nil {
			return err
		}
	}
	return nil
}

// measure fills in a group. A pack whose table cannot be read makes it unreadable if a snapshot
// needs a blob in its range. Such a group stays as it is.
func (r *Repository) measure(ctx context.Context, g *group, live *RefSet) error {
	seen := r.newRefSet()
	for _, p := range g.packs {
		slots, err := r.table(ctx, p)
		if unlessDamage(err) != nil {
			return err
		}
		g.unreadable = g.unreadable || err != nil && !isEmpty(live.between(p.first, p.last, nil))
		for _, s := range slots {
			g.bytes += int64(s.length)
			if live.Has(s.ref) && (len(g.packs) == 1 || seen.addNew(s.ref)) {
				g.blobs++
				g.needed += int64(s.length) * int64(s.ref.kind().copies())
			}
		}
	}
	return nil
}

// rewritePlan joins neighbours that are wasteful or small, as those of frequent backups are.
type rewritePlan struct {
	packs    *spill.Records // by the number of their rewrite
	rewrites uint64

	joined   group // may become the next rewrite
	wasteful bool
}

// add gets the groups in their order.
func (p *rewritePlan) add(groups []*group) {
	for _, g := range groups {
		switch small := g.bytes < packBytes/8 && g.blobs < packBlobs/8; {
		case g.unreadable || !g.wasteful() && !small:
			p.end()
		case g.needed > 0:
			if p.joined.needed+g.needed > packBytes || p.joined.blobs+g.blobs > packBlobs { // a rewrite is in memory
				p.end()
			}
			p.joined.packs = append(p.joined.packs, g.packs...)
			p.joined.needed += g.needed
			p.joined.blobs, p.wasteful = p.joined.blobs+g.blobs, p.wasteful || g.wasteful()
		}
	}
}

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
