package archive

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// longGap is the least time without a backup after which the clock is in doubt.
const longGap = 48 * time.Hour

// expired returns the points before a limit, but never the newest one. After a gap of twice the
// period the clock may have jumped. Then the points of one period before the gap stay, until the
// later ones cover a period.
func expired(points []PointName, limit, now time.Time) []PointName {
	count := func(limit time.Time) (n int) {
		// A point that seems to be of the future is at least as old as those after it.
		for i := 0; i < len(points) && (points[i].Time.Before(limit) || points[i].Time.After(now)); i++ {
			if points[i].Time.Before(limit) {
				n = i + 1
			}
		}
		return n
	}
	n, period, next := count(limit), now.Sub(limit), now
	if n < len(points) {
		next = points[n].Time
	}
	if n > 0 && next.Sub(points[n-1].Time) >= max(2*period, longGap) {
		n = count(points[n-1].Time.Add(-period))
	}
	return points[:max(min(n, len(points)-1), 0)]
}

// Prune removes the points before a limit, and then the blobs that only they needed. It returns the
// number of these points.
func (w *Writer) Prune(ctx context.Context, limit time.Time) (removed int, err error) {
	a := w.a
	points := a.Points()
	old := expired(points, limit, time.Now())
	if len(points) == 0 || len(old) == 0 && !w.health.changed { // otherwise an earlier Prune may have been killed
		return 0, nil
	}
	for _, p := range old { // the oldest first, so that each point keeps its parent or is the first
		if err := w.remove(ctx, p.files...); err != nil {
			return removed, err
		}
		removed++
	}
	// The next backup loads the index without the removed packs.
	unsaved, stale := a.index.unsaved, a.index.stale
	a.index = newIndex(a)
	a.index.unsaved, a.index.stale = unsaved, stale
	m, err := a.mark(ctx, points[len(old):])
	if err = cmp.Or(err, m.complete()); err == nil {
		err = w.sweep(ctx, &m.live, points[len(points)-1].files[0].serial)
	}
	return removed, cmp.Or(err, a.Refresh(ctx))
}

// group is packs whose ranges overlap, or that are joined.
type group struct {
	packs      []pack
	bytes      int64 // of all blobs
	needed     int64 // of those that points need, with their copies
	unreadable bool
}

// wasteful says when a pack is rewritten: a lower share would copy much to free little.
func (g *group) wasteful() bool { return g.needed < g.bytes-g.bytes/10 }

// sweep leaves the packs after the serial of the newest point, which the next backup can use.
func (w *Writer) sweep(ctx context.Context, live *RefSet, newest uint64) error {
	var rewrites []*group
	for k := range kinds {
		var groups []*group
		for _, packs := range w.a.groups(k) {
			if packs[0].first.serial() < newest {
				groups = append(groups, &group{packs: packs})
			}
		}
		// What nobody needs goes first, because that takes no space.
		err := each(ctx, groups, func(ctx context.Context, g *group) error {
			if err := w.a.measure(ctx, g, live); err != nil || g.needed > 0 || g.unreadable {
				return err
			}
			return w.removePacks(ctx, g.packs)
		})
		if err != nil {
			return err
		}
		rewrites = append(rewrites, planRewrites(groups)...)
	}
	if err := w.a.refreshPacks(ctx); err != nil {
		return err
	}
	for _, g := range rewrites {
		if err := w.rewrite(ctx, g.packs, live.Has, live); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) measure(ctx context.Context, g *group, live *RefSet) error {
	var seen RefSet
	for _, p := range g.packs {
		slots, err := a.table(ctx, p)
		if unlessDamage(err) != nil {
			return err
		}
		g.unreadable = g.unreadable || err != nil && len(live.between(p.first, p.last)) > 0
		for _, s := range slots {
			if g.bytes += int64(s.length); live.Has(s.ref) && seen.add(s.ref) {
				g.needed += int64(s.length) * int64(s.ref.kind().copies())
			}
		}
	}
	return nil
}

// planRewrites joins neighbours that are wasteful or small, as those of frequent backups are.
func planRewrites(groups []*group) (rewrites []*group) {
	const small, many = packBytes / 8, 8
	joined := &group{}
	wasteful := false
	end := func() {
		if wasteful || len(joined.packs) >= many {
			rewrites = append(rewrites, joined)
		}
		joined, wasteful = &group{}, false
	}
	for _, g := range groups {
		switch {
		case g.unreadable || !g.wasteful() && g.bytes >= small:
			end()
		case g.needed > 0:
			if joined.needed+g.needed > packBytes {
				end()
			}
			joined.packs, joined.needed = append(joined.packs, g.packs...), joined.needed+g.needed
			wasteful = wasteful || g.wasteful()
		}
	}
	end()
	return rewrites
}

// rewrite replaces packs by new ones with the wanted blobs. It does nothing if it cannot read one
// of the live blobs: somebody may still rescue it.
func (w *Writer) rewrite(ctx context.Context, packs []pack, wanted func(Ref) bool, live *RefSet) error {
	var refs []Ref
	origins, size := map[Ref]Origin{}, 0
	for _, p := range packs {
		slots, err := w.a.table(ctx, p)
		if isDamage(err) {
			refs = append(refs, live.between(p.first, p.last)...)
		} else if err != nil {
			return err
		}
		labels, err := w.a.allLabels(ctx, p)
		if unlessDamage(err) != nil {
			return err
		}
		for _, l := range labels {
			origins[l.ref] = l.origin
		}
		for _, s := range slots {
			if wanted(s.ref) {
				refs, size = append(refs, s.ref), size+int(s.length)
			}
		}
	}
	slices.Sort(refs)
	refs = slices.Compact(refs)
	if err := w.a.Pace(ctx, size); err != nil {
		return err
	}
	data, err := w.a.Read(ctx, refs, nil)
	if err != nil {
		return err
	}
	var blobs []blob
	for i, ref := range refs {
		if data[i] != nil {
			blobs = append(blobs, blob{ref, origins[ref], data[i]})
		} else if live.Has(ref) {
			return nil
		}
	}
	if err := w.a.writeBlobs(ctx, blobs); err != nil {
		return err
	}
	return w.removePacks(ctx, packs)
}

// blob has its number already.
type blob struct {
	Ref    Ref
	Origin Origin
	Data   []byte
}

// writeBlobs writes blobs of one kind, which ascend.
func (a *Archive) writeBlobs(ctx context.Context, blobs []blob) error {
	var d draft
	for i, b := range blobs {
		if d.add(label{b.Ref, b.Origin, hashOf(b.Data)}, b.Data); !d.full() && i < len(blobs)-1 {
			continue
		}
		if _, err := a.writePack(ctx, &d); err != nil {
			return err
		}
		d.reset()
	}
	return nil
}

func (w *Writer) removePacks(ctx context.Context, packs []pack) error {
	files := make([]file, len(packs))
	for i, p := range packs {
		files[i] = p.file
	}
	return w.remove(ctx, files...)
}
