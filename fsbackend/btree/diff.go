package btree

import (
	"bytes"
	"context"
)

// Diff holds the callbacks of Snapshot.Diff, which calls them in key order. Their arguments are
// only valid during the call.
type Diff struct {
	// Put is called for each entry of a leaf that was written after the older transaction.
	Put func(key, value []byte) error
	// Keep is called with the first and the last key of an unchanged part of the tree. The older
	// tree has these two keys, and exactly the same entries between them.
	Keep func(first, last []byte) error
}

// Diff compares the keys in [from, to) with the tree as it was after transaction since, which must
// be an earlier state of this tree. A key of the older tree has been deleted if no call of Put or
// Keep covers it. With since = 0, Put is called for every entry.
//
// Each page records the transaction that wrote it, and all pages below it are at least as old. So
// Diff reads only the branches that have changed, and their children. Of an unchanged subtree, it
// reads only the first and the last key.
func (s *Snapshot) Diff(ctx context.Context, since TxID, from, to []byte, d Diff) error {
	if s.root.Page == 0 { // The tree is empty.
		return nil
	}
	w := &differ{ctx: ctx, g: s.g, since: since, from: from, to: to, d: d}
	p, err := w.page(s.root.page(), s.root.Height-1)
	if err != nil {
		return err
	}
	return w.walk(p, nil, nil)
}

// differ is one run of Snapshot.Diff.
type differ struct {
	ctx      context.Context
	g        *pager
	since    TxID
	from, to []byte
	d        Diff
}

// page returns a leaf or a branch, without adding it to the cache.
func (w *differ) page(r ref, level int) (*page, error) {
	const keepInCache = false
	return w.g.get(r, kindAt(level), uint8(level), keepInCache)
}

// walk compares the subtree of p, whose keys are in [low, high). A nil high means no upper limit.
func (w *differ) walk(p *page, low, high []byte) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	unchanged := p.tx() <= w.since
	items := p.items(nil, low)
	if p.level == 0 {
		return w.leaf(items, unchanged)
	}
	startsInRange := bytes.Compare(low, w.from) >= 0
	endsInRange := high != nil && bytes.Compare(high, w.to) <= 0
	if unchanged && startsInRange && endsInRange {
		return w.keepAll(p)
	}
	return w.children(p, items, high)
}

// leaf reports the entries of a leaf that are in the range of the diff: with one call of Keep if
// the leaf is unchanged, and otherwise with a Put for each entry.
func (w *differ) leaf(items []item, unchanged bool) error {
	for len(items) > 0 && bytes.Compare(items[0].key, w.from) < 0 {
		items = items[1:]
	}
	for len(items) > 0 && bytes.Compare(items[len(items)-1].key, w.to) >= 0 {
		items = items[:len(items)-1]
	}
	if len(items) == 0 {
		return nil
	}
	if unchanged {
		return w.d.Keep(items[0].key, items[len(items)-1].key)
	}
	for _, it := range items {
		value := it.val
		if it.big.size > 0 { // The value is in overflow pages.
			var err error
			value, err = w.g.overflow(it.big)
			if err != nil {
				return err
			}
		}
		if err := w.d.Put(it.key, value); err != nil {
			return err
		}
	}
	return nil
}

// keepAll reports the whole subtree of an unchanged branch with one call of Keep.
func (w *differ) keepAll(p *page) error {
	first, err := w.edge(p, func(*page) int { return 0 })
	if err != nil {
		return err
	}
	last, err := w.edge(p, func(p *page) int { return p.n - 1 })
	if err != nil {
		return err
	}
	return w.d.Keep(first, last)
}

// edge returns the first or the last key below p. side chooses the entry to follow in each page.
func (w *differ) edge(p *page, side func(*page) int) (key []byte, err error) {
	for p.level > 0 {
		p, err = w.page(p.child(side(p)), int(p.level)-1)
		if err != nil {
			return nil, err
		}
	}
	// The descent has reached a leaf.
	return p.items(nil, nil)[side(p)].key, nil
}

// children walks those children of the branch p that have keys in [w.from, w.to). items has the
// branch's entries, and high is its upper bound, or nil if it has none. children reads several
// children at the same time, because each read can be a round trip.
func (w *differ) children(p *page, items []item, high []byte) error {
	// end returns the upper bound of child i.
	end := func(i int) []byte {
		if i+1 < len(items) {
			return items[i+1].key
		}
		return high
	}

	// Narrow the children down to [first, last), which overlap the range of the diff.
	first := 0
	last := len(items)
	for first < last && end(first) != nil && bytes.Compare(end(first), w.from) <= 0 {
		first++
	}
	for last > first && bytes.Compare(items[last-1].key, w.to) >= 0 {
		last--
	}

	// Read the children in concurrent batches, but walk them in key order.
	for ; first < last; first += readsAtOnce {
		pages := [readsAtOnce]*page{}
		errs := [readsAtOnce]error{}
		n := min(readsAtOnce, last-first)
		parallel(n, func(i int) { pages[i], errs[i] = w.page(items[first+i].child, int(p.level)-1) })
		for i := range n {
			if errs[i] != nil {
				return errs[i]
			}
			if err := w.walk(pages[i], items[first+i].key, end(first+i)); err != nil {
				return err
			}
		}
	}
	return nil
}
