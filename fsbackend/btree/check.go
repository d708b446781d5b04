package btree

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"ostor/internal/base/invariant"
	"ostor/internal/base/timeslice"
	"ostor/internal/fault"
)

// Report counts the items that a check has read.
type Report struct {
	Entries       uint64
	Leaves        uint64
	Branches      uint64
	OverflowPages uint64
	SpacePages    uint64 // the pages of the space map, including its directory pages
	Files         int
	UsedBytes     uint64 // used bytes of leaves and branches, out of (Leaves+Branches)*PageBytes
	SmallPages    uint64 // leaves and branches that are less than a third full; they are merged when rewritten
}

// Pages returns the number of pages of all kinds.
func (r Report) Pages() uint64 { return r.Leaves + r.Branches + r.OverflowPages + r.SpacePages }

// Check reads everything that the current root reaches from the disk, not from the cache, and
// verifies it:
//
//   - each page has the right address and the checksum that its parent expects
//   - keys are in order and within the bounds of their page; levels and long values are right
//   - no page is reached twice
//   - maps and directory agree with the pages that are reached, and all counts are right
//
// It also verifies the in-memory record of used and free pages. The tree may change during a Check,
// because only this last step blocks Apply.
func (t *Tree) Check(ctx context.Context, workers int) error {
	sn := t.Snapshot()
	defer sn.Release()
	if _, err := check(ctx, t.pager, sn.Root(), workers); err != nil {
		return fmt.Errorf("btree: check: %w", err)
	}
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	if t.closed {
		// Close has set t.failed to the error for a closed tree.
		return t.failed
	}
	return t.checkMemory()
}

// checkMemory verifies the in-memory record of used and free pages, against the invariants at the
// top of space.go. No transaction may be running.
func (t *Tree) checkMemory() error {
	s := t.space

	// Collect the pages that wait for their release.
	awaiting := make(map[fileKey]bitset)
	for _, r := range t.pending {
		for _, id := range r.pages {
			b := awaiting[id.file()]
			if b == nil {
				b = make(bitset, bitsetWords)
				awaiting[id.file()] = b
			}
			if b.has(id.index()) {
				return fault.New(fault.Internal, "btree: check: %v will be released twice", id)
			}
			b.set(id.index())
		}
	}

	// In each file of the home generation, a page must be busy (not allocatable) exactly if it is
	// live (reached by the root) or waits for its release.
	var live uint64
	for _, f := range s.files {
		live += uint64(f.liveCount)
		if !f.home {
			continue
		}
		countsMatch := f.live.count() == f.liveCount && f.busy.count() == f.busyCount
		// Between transactions, no page may be newly allocated (fresh), and no map may be unwritten
		// (dirty).
		hasUncommitted := f.fresh.count() != 0 || f.dirty
		if !countsMatch || hasUncommitted {
			return fault.New(fault.Internal, "btree: check: counts of %s differ from its bits", f.key.name(t.opts.Dir))
		}
		// Compare the bitsets word by word. A word covers the same 64 pages as one bit of the
		// bitset f.holes.
		b := awaiting[f.key]
		for w := range f.busy {
			want := f.live[w]
			if b != nil {
				if want&b[w] != 0 {
					return fault.New(fault.Internal, "btree: check: a page of %s will be released and is live",
						f.key.name(t.opts.Dir))
				}
				want |= b[w]
			}
			if f.holesKnown && f.busy[w] != 0 && f.holes.has(w) {
				return fault.New(fault.Internal, "btree: check: a page of %s is busy but in a hole",
					f.key.name(t.opts.Dir))
			}
			if f.busy[w] != want {
				return fault.New(fault.Internal, "btree: check: a page of %s is busy but unused, or free but used",
					f.key.name(t.opts.Dir))
			}
		}
	}
	if live != s.live {
		return fault.New(fault.Internal, "btree: check: files have %d live pages, the tree counts %d", live, s.live)
	}
	return nil
}

// checkWorkers is the default number of pages that a check reads at the same time. On a cluster
// mount, each read is a round trip.
const checkWorkers = 16

// checker walks one root.
type checker struct {
	g    *pager
	root Root

	mu    sync.Mutex // guards the fields below
	r     Report
	reach map[fileKey]bitset // for each file, the pages that the walk has reached
}

// check reads and verifies all pages that root reaches. workers is the number of concurrent reads,
// or 0 for the default.
func check(ctx context.Context, g *pager, root Root, workers int) (Report, error) {
	c := &checker{g: g, root: root, reach: make(map[fileKey]bitset)}
	if err := c.run(ctx, workers); err != nil {
		return c.r, err
	}
	return c.r, nil
}

// run verifies the leaves and branches, then the root's count of entries, and then the maps and the
// directory of files.
func (c *checker) run(ctx context.Context, workers int) error {
	if c.root.Page != 0 { // The tree is not empty.
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(cmp.Or(workers, checkWorkers) - 1) // This goroutine is a worker too.

		// The keys of the whole tree have no upper limit.
		const bounded = false
		err := c.walk(ctx, group, c.root.page(), c.root.Height-1, nil, nil, bounded)
		// If a worker has failed, the walk above only reports its cancellation. Prefer the worker's
		// error.
		if werr := group.Wait(); err == nil || errors.Is(err, context.Canceled) {
			err = cmp.Or(werr, err)
		}
		if err != nil {
			return err
		}
	}
	if c.r.Entries != c.root.Entries {
		return fault.New(fault.Corrupt, "the root of transaction %d counts %d entries, the leaves hold %d", c.root.TxID,
			c.root.Entries, c.r.Entries)
	}
	return c.space()
}

// mark records that the walk has reached a page. Reaching a page twice is corruption.
func (c *checker) mark(id PageID, kind uint8) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.reach[id.file()]
	if b == nil {
		// The extra word makes room for page 65535. No file is that long, but a damaged address can
		// name that page.
		b = make(bitset, bitsetWords+1)
		c.reach[id.file()] = b
	}
	if b.has(id.index()) {
		return c.g.corrupt(id, kind, "one way to the page", "two")
	}
	b.set(id.index())
	return nil
}

// walk verifies a subtree whose keys must be in [low, high). These bounds ensure that keys are also
// in order across subtrees. If bounded is false, there is no upper limit. Leaves are verified in
// goroutines of group while group has idle workers.
func (c *checker) walk(ctx context.Context, group *errgroup.Group, r ref, level int, low, high []byte,
	bounded bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	kind := kindAt(level)
	// Record that the walk has reached the page. Reaching a page twice is an error.
	if err := c.mark(r.id, kind); err != nil {
		return err
	}
	p, err := c.g.read(r, kind, uint8(level))
	if err != nil {
		return err
	}
	c.count(p)

	// The page's keys must ascend, and be within the bounds.
	items := p.items(nil, low)
	for i, it := range items {
		if i > 0 && !ascending(items[i-1].key, it.key) {
			return c.g.corrupt(r.id, kind, "ascending keys", fmt.Sprintf("entry %d not after the one before", i))
		}
		tooLow := bytes.Compare(it.key, low) < 0
		tooHigh := bounded && !ascending(it.key, high)
		if tooLow || tooHigh {
			return c.g.corrupt(r.id, kind, "keys in the range that the parent gives",
				fmt.Sprintf("entry %d outside", i))
		}
	}

	// Verify the children of a branch. A child's range ends where that of the next child begins.
	if level > 0 {
		if level == c.root.Height-1 && p.n < 2 {
			return c.g.corrupt(r.id, kind, "a root with two children at least", fmt.Sprint(p.n))
		}
		for i, it := range items {
			childHigh := high
			childBounded := bounded
			if i+1 < len(items) {
				childHigh = items[i+1].key
				childBounded = true
			}
			child := func() error { return c.walk(ctx, group, it.child, level-1, it.key, childHigh, childBounded) }
			// The children of level 1 are leaves. An idle worker takes a leaf, if there is one.
			if level == 1 && group.TryGo(child) {
				continue
			}
			if err := child(); err != nil {
				return err
			}
		}
		return nil
	}

	// The page is a leaf. Pause if the caller's time slice is used up.
	if err := timeslice.Wait(ctx, len(items)); err != nil {
		return err
	}
	return c.leaf(p, items)
}

// count adds a leaf or a branch to the report.
func (c *checker) count(p *page) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.r.UsedBytes += uint64(p.used())
	if p.used() < pageSmall {
		c.r.SmallPages++
	}
	if p.kind == kindLeaf {
		c.r.Leaves++
		c.r.Entries += uint64(p.n)
	} else {
		c.r.Branches++
	}
}

// word returns 64 bits of b. A nil bitset has only zeroes.
func (b bitset) word(w int) uint64 {
	if b == nil {
		return 0
	}
	return b[w]
}

// leaf verifies the overflow pages of a leaf's long values, and counts them in the report.
func (c *checker) leaf(p *page, items []item) error {
	for i, it := range items {
		if it.big.size == 0 { // The value is in the leaf itself.
			continue
		}
		if it.big.ref.id.index()+it.big.pages() > maxFilePages {
			return c.g.corrupt(p.id, kindLeaf, "a long value inside a file",
				fmt.Sprintf("entry %d at %v", i, it.big.ref.id))
		}
		for j := range it.big.pages() {
			if err := c.mark(it.big.ref.id+PageID(j), kindOverflow); err != nil {
				return err
			}
		}
		if _, err := c.g.overflow(it.big); err != nil {
			return err
		}
		c.mu.Lock()
		c.r.OverflowPages += uint64(it.big.pages())
		c.mu.Unlock()
	}
	return nil
}

// space verifies the tree's record of its used pages. It compares the directory of files, and each
// file's bitmap of live pages, with the pages that the walk has reached.
func (c *checker) space() error {
	// The directory and the maps are reachable pages too, so mark them first.
	entries, pages, err := c.g.directory(c.root.directory())
	if err != nil {
		return err
	}
	for _, id := range pages {
		c.r.SpacePages++
		if err := c.mark(id, kindDirectory); err != nil {
			return err
		}
	}
	maps := make(map[fileKey]bitset)
	for _, e := range entries {
		if e.mapPage.id == 0 { // The file has no map.
			continue
		}
		c.r.SpacePages++
		if err := c.mark(e.mapPage.id, kindMap); err != nil {
			return err
		}
		p, err := c.g.read(e.mapPage, kindMap, 0)
		if err != nil {
			return err
		}
		maps[e.key] = decodeMap(p.buf[pageHeaderBytes:])
	}

	// Each file's count and map must match the pages that were reached in it.
	known := make(map[fileKey]bool)
	for _, e := range entries {
		known[e.key] = true
		reached := c.reach[e.key]
		n := 0
		if reached != nil {
			n = reached.count()
		}
		if n != int(e.live) {
			return fault.New(fault.Corrupt, "%s has %d reachable pages, the directory says %d", e.key.name(c.g.dir), n,
				e.live)
		}
		// Compare the map with the reached pages word by word. A word has the bits of 64 pages.
		for w, word := range maps[e.key] {
			if reached.word(w) != word {
				return c.g.corrupt(e.mapPage.id, kindMap,
					fmt.Sprintf("bits %#x of pages from %d as reached", reached.word(w), w*64),
					fmt.Sprintf("%#x: a page is lost, or both free and reached", word))
			}
		}
		// Only the files of the root's own generation have a map.
		hasMap := e.mapPage.id != 0
		needsMap := e.key.generation() == c.root.Generation
		if hasMap != needsMap {
			return fault.New(fault.Corrupt, "%s has no map, or has one although it needs none", e.key.name(c.g.dir))
		}
	}

	// No page may be reached outside the directory's files, and the total must match the root.
	for k := range c.reach {
		if !known[k] {
			return fault.New(fault.Corrupt, "%s has reachable pages and is not in the directory", k.name(c.g.dir))
		}
	}
	c.r.Files = len(entries)
	if c.r.Pages() != c.root.Pages {
		return fault.New(fault.Corrupt, "the root of transaction %d counts %d pages, %d are reached", c.root.TxID,
			c.root.Pages, c.r.Pages())
	}
	invariant.Assert(len(known) == len(entries), "directory with files twice")
	return nil
}
