package btree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Change puts or deletes one key.
type Change struct {
	Key    []byte // at most MaxKeyBytes
	Value  []byte // at most MaxValueBytes
	Delete bool   // Deleting a missing key changes nothing.
}

// Apply merges changes into the tree and makes the result durable as the state at lsn. The changes
// must ascend strictly by key, and lsn must not be below the current root's. Each leaf with changes
// is written once. Keys and values must stay unmodified until Apply returns; they are not kept.
// Apply iterates over changes twice, from two goroutines at the same time.
//
// After an error the tree has its old root, and a later Apply may succeed: after fault.NoSpace when
// there is room again, after fault.Invalid with valid changes. Errors of SyncDir are final, and so
// are errors of Datasync except for lack of space, because then the state of the disk is unknown.
// Every later Apply fails, and reads continue from the old root. After a write that may still
// happen, another Apply is safe only if Options.FS is a fsbackend.Quarantine.
//
// Cancelling ctx stops an Apply unless it has begun to write its root. One Apply runs at a time,
// and the others wait.
func (t *Tree) Apply(ctx context.Context, lsn uint64, changes iter.Seq[Change]) error {
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	const compacting = false
	return t.apply(ctx, lsn, changes, compacting)
}

// apply does the work of Apply. If compacting is set, it does a step of Compact instead, in which
// the changes only name the leaves to be rewritten. The caller must hold t.applying.
func (t *Tree) apply(ctx context.Context, lsn uint64, changes iter.Seq[Change], compacting bool) error {
	if t.failed != nil {
		return t.failed
	}
	old := t.Root()
	if lsn < old.LSN {
		return fault.New(fault.Invalid, "btree: apply at LSN %d, before the tree's LSN %d", lsn, old.LSN)
	}
	if err := t.reclaim(); err != nil {
		return fmt.Errorf("btree: reuse pages: %w", err)
	}

	// Begin a transaction.
	a := &applier{t: t, ctx: ctx, tx: old.TxID + 1, entries: old.Entries, space: t.space, compacting: compacting}
	for l := range a.levels {
		a.levels[l].level = l
	}
	t.space.begin()
	if compacting {
		// Also rewrite the directory of files, and the maps that lie in the files to be emptied.
		t.space.moveMaps()
	}
	// Track the largest number of entries, from which a compaction tells how many were deleted.
	t.compaction.peak = max(t.compaction.peak, old.Entries)

	// Write the new pages and the new root.
	writtenBefore := t.written.Load()
	root, err := a.run(old, changes)
	if err == nil {
		root.LSN = lsn
		err = a.commit(&root)
	}
	t.writeBuf = t.writeBuf[:0]
	if err != nil {
		// Undo the transaction. A compaction ends too, because it keeps new pages out of some
		// files, and the next attempt may need all free pages.
		t.endCompaction()
		if retained := t.space.abort(a.rootInDoubt); len(retained) > 0 {
			// The root of this attempt may be on disk, so its pages can only be reused later.
			t.pending = append(t.pending, release{tx: a.tx, pages: retained})
		}
		// a.fatal says that a sync has failed for good, so the tree accepts no further changes.
		if a.fatal {
			t.failed = fault.Wrap(fault.Unavailable, err, "btree: an earlier sync failed")
			err = fault.Wrap(fault.Unavailable, err, "failed sync")
		}
		t.updateStats()
		return fmt.Errorf("btree: apply: %w", err)
	}
	t.finish(root, a.dirPages, int(t.written.Load()-writtenBefore))
	return nil
}

// applier is one run of Apply. It walks the old tree from left to right. Pages without changes are
// kept. The entries of changed pages go into one builder for each level, which writes new pages.
//
// Invariant: for each level, take the pages written so far, then the items of its builder, then the
// items of the builders below it. Together they are in key order, and form the new tree up to the
// key that the walk has reached.
type applier struct {
	t          *Tree
	ctx        context.Context
	tx         TxID
	space      *space
	compacting bool // The changes only name the leaves to be rewritten; see moveLeaf.

	next  func() (Change, bool) // pulls the following change from the caller's sequence
	cur   Change                // the next change to merge; invalid once all changes are merged
	more  bool                  // There are changes left.
	ahead *readAhead            // reads the leaves that will change, before the merge needs them

	levels [maxLevels + 1]builder
	// begun[l] is true once level l of the new tree has an entry. The next page of level l is then
	// not the leftmost one.
	begun   [maxLevels + 1]bool
	entries uint64
	scratch [maxLevels][]item // for each level, the entries of the old page that is being merged

	// leafBuf is reused for each new leaf if new leaves bypass the cache. Otherwise it is nil.
	leafBuf []byte

	out         output
	dirPages    []PageID
	rootInDoubt bool // This attempt's root may be on disk, even if the attempt fails.
	fatal       bool // A sync has failed for good, so no further Apply is allowed.
}

// run writes the leaves and branches of the new tree, and returns its root. The caller still has to
// fill in the root's LSN and its new directory.
func (a *applier) run(old Root, changes iter.Seq[Change]) (Root, error) {
	next, stop := iter.Pull(changes)
	defer stop()
	a.next = next
	a.out.init(a)
	if a.t.pager.cache.dwarfedBy(old.Pages) {
		// The new leaves will not be cached, so they can share one buffer.
		a.leafBuf = make([]byte, PageBytes)
	}
	root := Root{Generation: a.t.opts.Home, TxID: a.tx, Page: old.Page, pageCRC: old.pageCRC, Height: old.Height,
		Directory: old.Directory, dirCRC: old.dirCRC}
	if err := a.advance(); err != nil {
		return Root{}, err
	}
	if !a.more {
		// Without changes, the new root has the old pages.
		root.Entries = old.Entries
		return root, nil
	}

	// Merge the changes into the old tree. At the top, the range of keys has no upper limit.
	const bounded = false
	var err error
	if old.Page == 0 { // The old tree is empty.
		err = a.mergeItems(nil, nil, nil, bounded)
	} else {
		a.ahead = newReadAhead(a.t.pager, old, changes)
		defer a.ahead.stop()
		err = a.merge(item{child: old.page()}, old.Height-1, nil, bounded)
	}
	if err != nil {
		return Root{}, err
	}

	// Write the entries that still wait for a page, and find the root page.
	top, height, err := a.finish()
	if err != nil {
		return Root{}, err
	}
	root.Page = top.id
	root.pageCRC = top.crc
	root.Height = height
	root.Entries = a.entries
	return root, nil
}

// advance moves a.cur to the next change and validates it. a.more says whether there is one.
func (a *applier) advance() error {
	previous := a.cur.Key
	hasPrevious := a.more
	a.cur, a.more = a.next()
	if !a.more {
		return nil
	}
	switch {
	case len(a.cur.Key) > MaxKeyBytes:
		return fault.New(fault.Invalid, "key of %d bytes, at most %d", len(a.cur.Key), MaxKeyBytes)
	case len(a.cur.Value) > MaxValueBytes && !a.cur.Delete:
		return fault.New(fault.Invalid, "value of %d bytes, at most %d", len(a.cur.Value), MaxValueBytes)
	case hasPrevious && bytes.Compare(previous, a.cur.Key) >= 0:
		return fault.New(fault.Invalid, "changes out of order: key %q after %q", a.cur.Key, previous)
	}
	return nil
}

// inRange reports whether there is another change, and its key is below hi. If bounded is false,
// there is no upper limit.
func (a *applier) inRange(hi []byte, bounded bool) bool {
	if !a.more {
		return false
	}
	return !bounded || bytes.Compare(a.cur.Key, hi) < 0
}

// merge adds the old page that e refers to, at the given level, to the new tree, together with the
// changes in the page's range of keys. That range ends before hi, or has no end if bounded is
// false.
func (a *applier) merge(e item, level int, hi []byte, bounded bool) error {
	if !a.inRange(hi, bounded) {
		// No change falls into this page's range.
		return a.keep(e, level)
	}
	if level == 0 {
		// The leaf has normally been read ahead. If the read-ahead has stopped, read it here.
		p, ok, err := a.ahead.next(e.child)
		if !ok {
			p, err = a.read(e.child, 0)
		}
		if err != nil {
			return err
		}
		// In a compaction, a change only names a leaf that must be rewritten with the same entries.
		if a.compacting {
			return a.moveLeaf(e, p)
		}
		return a.mergeLeaf(e, p, hi, bounded)
	}

	// A branch with changes is replaced. Merge each of its children.
	p, err := a.read(e.child, level)
	if err != nil {
		return err
	}
	a.space.free(e.child.id)
	p.retire() // Let the cache evict the old branch before other pages.
	// Decode the branch's entries into the buffer of this level, which is kept for reuse.
	children := p.items(a.scratch[level][:0], e.key)
	a.scratch[level] = children
	for i, c := range children {
		// A child's range ends where that of the next child begins.
		childHi := hi
		childBounded := bounded
		if i+1 < len(children) {
			childHi = children[i+1].key
			childBounded = true
		}
		if err := a.merge(c, level-1, childHi, childBounded); err != nil {
			return err
		}
	}
	return nil
}

// mergeLeaf adds the old leaf p, which e refers to, to the new tree together with the changes below
// hi. It keeps the leaf as it is if the changes have no effect: they delete missing keys, or put
// values that the keys already have.
func (a *applier) mergeLeaf(e item, p *page, hi []byte, bounded bool) error {
	for a.inRange(hi, bounded) {
		// a.cur is the next change.
		i, found := p.seek(a.cur.Key)
		noEffect := a.cur.Delete && !found
		if found && !a.cur.Delete {
			// A value in overflow pages is not read for this comparison, and counts as changed.
			v, big := p.value(i)
			noEffect = big.size == 0 && bytes.Equal(v, a.cur.Value)
		}
		if !noEffect {
			// The leaf changes, so it is rewritten with this change and all further ones in its
			// range.
			a.space.free(e.child.id)
			return a.mergeItems(p, e.key, hi, bounded)
		}
		if err := a.advance(); err != nil {
			return err
		}
	}
	return a.keep(e, 0)
}

// mergeItems merges the entries of leaf p with the changes whose keys are below hi, and adds the
// result to the builder of the leaves. low is the lower bound of the leaf's keys. p is nil if the
// old tree is empty.
func (a *applier) mergeItems(p *page, low, hi []byte, bounded bool) error {
	if err := a.ctx.Err(); err != nil {
		return err
	}
	// If the leaf's entries begin a new page, that page gets the leaf's lower bound.
	b := &a.levels[0]
	if b.empty() {
		b.low = low
	}
	var items []item
	if p != nil {
		// Decode the entries into the buffer for leaves, which is kept for reuse.
		items = p.items(a.scratch[0][:0], low)
		a.scratch[0] = items[:0]
	}

	for a.inRange(hi, bounded) {
		// Keep the old entries that sort before the next change, a.cur.
		replaces := false
		for len(items) > 0 {
			if c := bytes.Compare(items[0].key, a.cur.Key); c >= 0 {
				replaces = c == 0
				break
			}
			if err := a.add(0, items[0]); err != nil {
				return err
			}
			items = items[1:]
		}

		// Drop the old entry with the change's key, and add the new one.
		if replaces {
			a.freeOverflow(items[0].big)
			items = items[1:]
			a.entries--
		}
		if !a.cur.Delete {
			it, err := a.entry(a.cur)
			if err == nil {
				err = a.add(0, it)
			}
			if err != nil {
				return err
			}
			a.entries++
		}
		if err := a.advance(); err != nil {
			return err
		}
	}

	// Keep the old entries that sort after the last change.
	for _, it := range items {
		if err := a.add(0, it); err != nil {
			return err
		}
	}
	return nil
}

// entry returns the leaf entry for a put. It writes a long value to overflow pages.
func (a *applier) entry(c Change) (item, error) {
	if len(c.Value) <= maxInlineBytes {
		return item{key: c.Key, val: c.Value}, nil
	}

	// Allocate consecutive overflow pages, and spread the value over them.
	o := overflow{ref: ref{crc: checksum.CRC32C(c.Value)}, size: len(c.Value)}
	id, err := a.alloc(o.pages())
	if err != nil {
		return item{}, err
	}
	o.ref.id = id
	for i := range o.pages() {
		buf := make([]byte, PageBytes)
		n := copy(buf[pageHeaderBytes:], c.Value[i*overflowBytes:])
		// An overflow page has no level and no key prefix. In place of a count of entries, its
		// header has its index among the pages of the value.
		putHeader(buf, id+PageID(i), a.tx, kindOverflow, 0, i, 0, pageHeaderBytes+n)
		seal(buf)
		if err := a.out.write(id+PageID(i), buf); err != nil {
			return item{}, err
		}
	}
	return item{key: c.Key, big: o}, nil
}

// freeOverflow frees the overflow pages of a long value. It does nothing if o is zero.
func (a *applier) freeOverflow(o overflow) {
	for i := range o.pages() {
		a.space.free(o.ref.id + PageID(i))
	}
}

// keep adds the unchanged page that e refers to, at the given level, to the new tree without
// copying it. The items that wait in the builders sort before that page, so they are written first.
// If they are too few for a page of their own, they are merged with the entries of e's page
// instead.
func (a *applier) keep(e item, level int) error {
	for l := 0; l <= level; l++ {
		b := &a.levels[l]
		if b.empty() {
			continue
		}
		if b.size() < pageSmall {
			// The waiting items are too few for a page, so merge them with the entries of e's page.
			return a.unfold(e, level)
		}
		if err := a.flush(l); err != nil {
			return err
		}
	}
	for l := range level + 1 {
		a.begun[l] = true // The subtree of e has entries at all levels up to its own.
	}
	return a.add(level+1, e)
}

// unfold frees the old page that e refers to, and adds its entries to the new tree one by one, so
// that they can share a page with their neighbours.
func (a *applier) unfold(e item, level int) error {
	p, err := a.read(e.child, level)
	if err != nil {
		return err
	}
	a.space.free(e.child.id)
	if level == 0 {
		// If the leaf's entries begin a new page, that page gets the leaf's lower bound.
		if a.levels[0].empty() {
			a.levels[0].low = e.key
		}
		for _, it := range p.items(nil, e.key) {
			if err := a.add(0, it); err != nil {
				return err
			}
		}
		return nil
	}
	// The children of a branch are unchanged, so they need not be copied.
	for _, c := range p.items(nil, e.key) {
		if err := a.keep(c, level-1); err != nil {
			return err
		}
	}
	return nil
}

// add adds an entry to a level. When the level has more than two pages of entries, it writes a full
// page.
func (a *applier) add(level int, it item) error {
	if level > maxLevels {
		return fault.New(fault.Internal, "tree of more than %d levels", maxLevels)
	}
	b := &a.levels[level]
	if level > 0 && !a.begun[level] {
		it.key = nil // The leftmost page has no lower bound.
	}
	a.begun[level] = true
	b.push(it)
	for b.size() > 2*pageFull {
		if err := a.emit(level, b.fill()); err != nil {
			return err
		}
	}
	return nil
}

// flush writes all items of a level as pages.
func (a *applier) flush(level int) error {
	b := &a.levels[level]
	for !b.empty() {
		n := len(b.items)
		if b.size() > pageFull {
			// The items need more than one page. Split them evenly.
			n = b.halve()
		}
		if err := a.emit(level, n); err != nil {
			return err
		}
	}
	return nil
}

// emit writes the first n items of a level as a page and adds it to the level above.
func (a *applier) emit(level, n int) error {
	b := &a.levels[level]
	id, err := a.alloc(1)
	if err != nil {
		return err
	}

	// A page that goes into the cache needs its own buffer. Other leaves reuse one.
	buf := a.leafBuf
	cached := level > 0 || a.leafBuf == nil
	if cached {
		buf = make([]byte, PageBytes)
	} else {
		clear(buf)
	}
	p := b.encode(buf, n, id, a.tx)
	if err := a.out.write(id, p.buf); err != nil {
		return err
	}
	if cached {
		a.t.pager.cache.put(p)
	}

	// The parent's entry needs the lower bound of the page's keys.
	up := item{key: b.low, child: ref{id, p.crc}}
	if level > 0 {
		up.key = b.items[0].key
	} else if n < len(b.items) {
		// Compute the lower bound of the following leaf.
		b.low = separator(b.items[n-1].key, b.items[n].key)
	}
	b.drop(n)
	return a.add(level+1, up)
}

// finish writes all items that are still in builders. It returns the root page and the number of
// levels.
func (a *applier) finish() (ref, int, error) {
	for l := 0; l <= maxLevels; l++ {
		b := &a.levels[l]
		hasItemsAbove := a.hasItemsAbove(l)
		switch {
		case !hasItemsAbove && l == 0 && b.empty():
			return ref{}, 0, nil // The tree is empty.
		case !hasItemsAbove && l > 0 && len(b.items) == 1:
			return b.items[0].child, l, nil // The only page of the level below is the root.
		case hasItemsAbove && !b.empty() && b.size() < pageSmall:
			// The last page of this level would be too small, so join it with the page before it.
			if err := a.borrow(l); err != nil {
				return ref{}, 0, err
			}
		}
		if err := a.flush(l); err != nil {
			return ref{}, 0, err
		}
	}
	return ref{}, 0, fault.New(fault.Internal, "tree of more than %d levels", maxLevels)
}

// hasItemsAbove reports whether a builder above level l has items.
func (a *applier) hasItemsAbove(l int) bool {
	for k := l + 1; k <= maxLevels; k++ {
		if !a.levels[k].empty() {
			return true
		}
	}
	return false
}

// borrow moves the entries of the last finished page of level l back into that level's builder. It
// is called when the builder's own items are too few for a page.
func (a *applier) borrow(l int) error {
	up := &a.levels[l+1]
	if up.empty() {
		// The last page of level l is a child of a parent that was already written. Take that
		// parent back into its builder first.
		if !a.hasItemsAbove(l + 1) {
			return nil
		}
		if err := a.borrow(l + 1); err != nil {
			return err
		}
	}

	// Take the last page of level l out of its parent's builder.
	last := len(up.items) - 1
	e := up.items[last]
	up.items = up.items[:last]
	up.recount()
	p, err := a.read(e.child, l)
	if err != nil {
		return err
	}
	a.space.free(e.child.id)

	// Put that page's entries in front of the builder's items.
	b := &a.levels[l]
	b.low = e.key
	b.items = append(p.items(make([]item, 0, p.n+len(b.items)), e.key), b.items...)
	b.recount()
	return nil
}

// read returns a page of the old tree, or a page that this run wrote.
func (a *applier) read(r ref, level int) (*page, error) {
	if a.space.fresh(r.id) {
		// This run wrote the page, so it may still be in the write buffer.
		if err := a.out.flush(); err != nil {
			return nil, err
		}
	}
	const keepInCache = false
	return a.t.pager.get(r, kindAt(level), uint8(level), keepInCache)
}

// alloc returns the first of n consecutive free pages. It creates a new file when the others are
// full.
func (a *applier) alloc(n int) (PageID, error) {
	if id, ok := a.space.take(n); ok {
		return id, nil
	}
	if err := a.out.newFile(); err != nil {
		return 0, err
	}
	id, ok := a.space.take(n)
	if !ok {
		return 0, errors.New("a new file has no free pages")
	}
	return id, nil
}
