package btree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"ostor/fsbackend"
)

// PageInfo describes one page, for tools.
type PageInfo struct {
	ID          PageID
	Kind        string // leaf, branch, overflow, map or directory
	Level       int
	TxID        TxID
	Entries     int
	UsedBytes   int
	PrefixBytes int
	CRC         uint32
}

func (p *page) info() PageInfo {
	return PageInfo{p.id, kindNames[p.kind], int(p.level), p.tx(), p.n, p.used(), p.prefixLen, p.crc}
}

// PageEntry is one entry of a leaf (Key and Value) or of a branch (Key and Child). The key of a
// page's first child may be missing.
type PageEntry struct {
	Key      []byte
	Value    []byte // in a leaf only; nil for a long value whose overflow pages are damaged
	Child    PageID // in a branch only
	Overflow PageID // first page of a long value; 0 if the value is in the leaf
	Bytes    int    // length of the value
}

// Pages holds the callbacks of Walk. Each may be nil. Their arguments are only valid during the
// call.
type Pages struct {
	Page   func(PageInfo, []PageEntry) error // called for each leaf and branch, with its entries
	Reach  func(PageID)                      // called for every page that the root reaches, even a damaged one
	Damage func(error)                       // called for each page that cannot be read; the walk continues
}

// Walk reads the pages that a root reaches with keys in [from, to), in key order, then the
// directory and the maps. A nil bound is no limit. Unlike Inspect, it continues after damage and
// reports it to Damage. It does not verify order, bounds and counts. It writes nothing.
func Walk(ctx context.Context, fs fsbackend.FS, dir string, root Root, from, to []byte, fn Pages) error {
	const cacheBytes = 1 // The walk does not use the cache.
	g := newPager(fs, dir, noHome, cacheBytes)
	defer func() { _ = g.close() }()
	w := &walker{ctx: ctx, g: g, from: from, to: to, fn: fn}
	if root.Page != 0 {
		if err := w.walk(root.page(), root.Height-1, nil); err != nil {
			return err
		}
	}

	// The root also reaches the pages of the directory of files, and the map of each file.
	files, pages, err := g.directory(root.directory())
	if err != nil {
		w.damage(err)
	}
	for _, id := range pages {
		w.reach(id, 1)
	}
	for _, e := range files {
		if e.mapPage.id == 0 {
			continue
		}
		w.reach(e.mapPage.id, 1)
		if _, err := g.read(e.mapPage, kindMap, 0); err != nil {
			w.damage(err)
		}
	}
	return nil
}

type walker struct {
	ctx      context.Context
	g        *pager
	from, to []byte
	fn       Pages
}

func (w *walker) damage(err error) {
	if w.fn.Damage != nil {
		w.fn.Damage(err)
	}
}

// reach reports n consecutive pages, from id on, to the callback Reach.
func (w *walker) reach(id PageID, n int) {
	for i := 0; i < n && w.fn.Reach != nil; i++ {
		w.fn.Reach(id + PageID(i))
	}
}

// walk reports the page r to the callbacks, and then its children that overlap the range of keys.
// low is the lower bound of the page's keys. A damaged page is reported, and its subtree is
// skipped.
func (w *walker) walk(r ref, level int, low []byte) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	w.reach(r.id, 1)
	p, err := w.g.read(r, kindAt(level), uint8(level))
	if err != nil {
		w.damage(err)
		return nil
	}
	items := p.items(nil, low)
	// Convert the entries for the callback. That reads their long values, and reports the overflow
	// pages as reached.
	list, errs := w.g.entries(p, items, w.reach)
	for _, err := range errs {
		w.damage(err)
	}
	if w.fn.Page != nil {
		if err := w.fn.Page(p.info(), list); err != nil {
			return err
		}
	}
	if level == 0 {
		return nil
	}
	for i, it := range items {
		startsAfterRange := w.to != nil && bytes.Compare(it.key, w.to) >= 0
		endsBeforeRange := i+1 < len(items) && bytes.Compare(items[i+1].key, w.from) <= 0
		if startsAfterRange || endsBeforeRange {
			continue
		}
		if err := w.walk(it.child, level-1, it.key); err != nil {
			return err
		}
	}
	return nil
}

// entries converts the items of a page for tools. It reads each long value, and passes the value's
// pages to reach. errs has the errors of these reads.
func (g *pager) entries(p *page, items []item, reach func(PageID, int)) (list []PageEntry, errs []error) {
	list = make([]PageEntry, len(items))
	for i, it := range items {
		list[i] = PageEntry{Key: it.key, Value: it.val, Child: it.child.id, Bytes: len(it.val)}
		// Only a long value needs more work.
		if p.kind != kindLeaf || it.big.size == 0 {
			continue
		}
		list[i].Overflow = it.big.ref.id
		list[i].Bytes = it.big.size
		reach(it.big.ref.id, it.big.pages())
		v, err := g.overflow(it.big)
		if err != nil {
			errs = append(errs, err)
		}
		list[i].Value = v
	}
	return list, errs
}

// ScanFile reads every page of a tree file, whether a root reaches it or not. It calls fn with the
// page and its entries, or with the reason why it is not a valid page. It skips pages of zeroes:
// they were never written, or Trim gave their space back. It writes nothing.
func ScanFile(
	ctx context.Context, fs fsbackend.FS, dir string, generation uint64, number uint32,
	fn func(PageInfo, []PageEntry, error) error,
) error {
	const cacheBytes = 1 // The scan does not use the cache.
	g := newPager(fs, dir, noHome, cacheBytes)
	defer func() { _ = g.close() }()
	k := makeFileKey(generation, number)
	f, err := g.file(k)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	pages := int((size + PageBytes - 1) / PageBytes)
	for i := range min(pages, maxFilePages) {
		if err := ctx.Err(); err != nil {
			return err
		}
		b := make([]byte, PageBytes)
		n, err := f.ReadAt(b, int64(i)*PageBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("btree: read %s: %w", f.Name(), err)
		}
		if zeroes(b) {
			continue
		}
		// If the page is invalid, p is nil, and the texts "want" and "got" describe the fault.
		p, want, got := decodePage(b[:n], k.page(i))
		if p == nil {
			const unknownKind = 0
			why := g.undecodable(b[:n], k.page(i), unknownKind, want, got)
			if err := fn(PageInfo{ID: k.page(i)}, nil, why); err != nil {
				return err
			}
			continue
		}
		var items []item
		if p.kind == kindLeaf || p.kind == kindBranch {
			items = p.items(nil, nil)
		}
		// Read the long values, and ignore their errors, so that they stay nil: if no root reaches
		// this page, its overflow pages may have been reused. The callback gets the overflow pages,
		// which the scan does not need.
		list, _ := g.entries(p, items, func(PageID, int) {})
		if err := fn(p.info(), list, nil); err != nil {
			return err
		}
	}
	return nil
}
