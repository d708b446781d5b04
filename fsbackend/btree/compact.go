package btree

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"

	"ostor/fsbackend"
)

// Trim can only free long runs of unused pages in the home generation. A compaction recovers the
// rest of the unused space. It marks some files as "leaving", so that they get no new pages, and
// copies their live pages to other files. Each step is a normal transaction, and a file that has
// become empty is removed in the normal way. So a crash or an error at any point only stops the
// compaction.

const (
	stepPages   = 1024 // roughly the number of pages that one step reads or writes
	minWaste    = 32   // An idle tree counts as wasteful only if it wastes more than minWaste pages.
	fillSamples = 64   // the number of leaves from which hasSparseLeaves estimates how full all leaves are
)

// compaction is the state of Compact. Guarded by Tree.applying.
type compaction struct {
	running bool
	from    []byte // the key at which the next step begins
	deep    bool   // The second pass is running, which reads all leaves to find long values that must move.
	peak    uint64 // the most entries that the tree has had since its leaves were last packed
	// The field "planned" is the state of the tree when the last compaction ended, or when a
	// compaction was last found to be unnecessary.
	planned planState
}

// planState is the state of the tree on which the choice of files to compact depends. While it
// stays the same, Compact does not choose again.
type planState struct {
	tx      TxID
	pending int
	idle    bool
}

// Compact does one step of emptying files that waste space, and reports whether there is more to
// do. A step makes a new root with the same entries and the same LSN. Unless idle is set, it only
// empties files of older generations. It fails like Apply. After an error, the compaction begins
// again after the next Apply.
func (t *Tree) Compact(ctx context.Context, idle bool) (more bool, err error) {
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	// Do nothing if the tree cannot be changed, if files must be kept, or if the home generation
	// has no root yet.
	if t.failed != nil || t.opts.Keep || t.Root().Generation != t.opts.Home {
		return false, nil
	}

	c := &t.compaction
	state := func() planState { return planState{t.Root().TxID, len(t.pending), idle} }
	if !c.running {
		// Plan a new compaction, unless nothing has changed since the last plan.
		if c.planned == state() {
			return false, nil
		}
		err = t.planCompaction(idle)
	}
	if c.running {
		more, err = t.compactSome(ctx)
	}
	if !more {
		t.endCompaction()
		c.planned = state()
	}
	return more, err
}

// planCompaction chooses the files to be emptied. If there are any, it marks them as leaving, so
// that they get no new pages, and starts the compaction.
func (t *Tree) planCompaction(idle bool) error {
	leaving := slices.Concat(t.smallOldFiles(), t.wastefulFiles(idle))
	sparse := false
	if idle {
		var err error
		sparse, err = t.hasSparseLeaves()
		if err != nil {
			return err
		}
	}
	if sparse {
		// Emptying all files rewrites all leaves, which packs them.
		leaving = t.space.files
	}

	// Require room for twice the pages that will be copied. The leaving files keep their space
	// until the end, and clients need room too.
	var copyBytes uint64
	for _, f := range leaving {
		copyBytes += uint64(f.liveCount) * PageBytes
	}
	if room, ok := fsbackend.SpaceOf(t.opts.FS); ok && room.FreeBytes < 2*copyBytes {
		return nil
	}
	for _, f := range leaving {
		f.leaving = true
		t.compaction.running = true
	}
	if sparse {
		// This compaction packs the leaves. So count later deletions from the current number of
		// entries.
		t.compaction.peak = t.Root().Entries
	}
	return nil
}

// smallOldFiles returns the files of older generations whose live pages fill at most an eighth of a
// full file. Emptying them keeps the number of files from growing with each restart.
func (t *Tree) smallOldFiles() (files []*fileSpace) {
	for _, f := range t.space.files {
		if !f.home && f.liveCount > 0 && f.liveCount <= t.space.perFile/8 {
			files = append(files, f)
		}
	}
	return files
}

// wastefulFiles returns the files that a compaction should empty because of their waste, which is
// the space that their unused pages take. Normally these are the files of older generations that
// are more than half unused. If the tree is idle and wastes more than a tenth of its size, they are
// the files of all generations whose waste is more than a sixteenth of their live pages.
func (t *Tree) wastefulFiles(idle bool) []*fileSpace {
	var halfUnused, wasteful []*fileSpace
	total := 0
	for _, f := range t.space.files {
		if f.liveCount == 0 {
			continue
		}
		if f.home && !idle {
			continue
		}
		info, err := t.opts.FS.Stat(f.key.name(t.opts.Dir))
		if err != nil {
			continue // Reads of the file will report the error.
		}
		// Compare the space that the file takes with the pages that are in use.
		taken := min(info.Alloc, info.Size)
		if file, err := t.pager.file(f.key); err == nil && fsbackend.SharesExtents(file) {
			// On this file system, holes may free no space, so the whole size of the file counts.
			taken = info.Size
		}
		waste := int(taken/PageBytes) - max(f.liveCount, f.busyCount)
		total += waste
		if waste > f.liveCount/16 {
			wasteful = append(wasteful, f)
		}
		if !f.home && waste > f.liveCount {
			halfUnused = append(halfUnused, f)
		}
	}
	if idle && total > max(int(t.space.live/10), minWaste) {
		return wasteful
	}
	return halfUnused
}

// hasSparseLeaves reports whether deletions have left the leaves mostly empty, judging by a random
// sample. Leaves that are half full because of splits do not count: if they were packed, the next
// insertions would split them again.
func (t *Tree) hasSparseLeaves() (bool, error) {
	root := t.Root()
	if root.Height < 2 || root.Pages < 4*minWaste { // The tree is too small to be worth packing.
		return false, nil
	}

	// Descend to random leaves, and add up their used bytes.
	rng := rand.New(rand.NewPCG(uint64(root.TxID), 0))
	const keepInCache = false
	used := 0
	for range fillSamples {
		at := root.page()
		for level := root.Height - 1; level >= 0; level-- {
			p, err := t.pager.get(at, kindAt(level), uint8(level), keepInCache)
			if err != nil {
				return false, err
			}
			if level == 0 {
				used += p.used()
			} else {
				at = p.child(rng.IntN(p.n))
			}
		}
	}

	percentFull := 100 * used / (fillSamples * PageBytes)
	if percentFull < 45 {
		// The leaves are emptier than page splits would leave them, which is about half full.
		return true, nil
	}
	// Leaves that are at least 45 % full are only worth packing if many entries have been deleted.
	// The peak is the largest number of entries since the leaves were last packed.
	hasShrunkByATenth := root.Entries < t.compaction.peak/10*9
	return percentFull < 90 && hasShrunkByATenth, nil
}

// compactSome does one step of a compaction: it copies the next pages out of the "leaving" files,
// which are those to be emptied.
func (t *Tree) compactSome(ctx context.Context) (more bool, err error) {
	c := &t.compaction
	root := t.Root()

	// Find the next leaves to be rewritten.
	search := leafSearch{t: t, budget: stepPages}
	// A root without a page is that of an empty tree.
	if root.Page != 0 {
		const force = false
		if err := search.visit(ctx, item{child: root.page()}, root.Height-1, force); err != nil {
			return false, err
		}
	}

	// Rewrite these leaves. The last step of a pass over the tree runs even without leaves, because
	// the maps and the directory must move too.
	if len(search.found) > 0 || search.next == nil {
		const compacting = true
		if err := t.apply(ctx, root.LSN, slices.Values(search.found), compacting); err != nil {
			return false, err
		}
	}
	// search.next is the key at which the next step begins, or nil at the end of the tree.
	c.from = search.next
	if c.from != nil {
		return true, nil
	}

	// The pass is complete. If the first pass has left live pages in leaving files, a second pass
	// (c.deep) reads all leaves to find their overflow pages there.
	pagesRemain := slices.ContainsFunc(t.space.files, func(f *fileSpace) bool { return f.leaving && f.liveCount > 0 })
	more = pagesRemain && !c.deep
	c.deep = true
	return more, nil
}

// endCompaction stops a compaction. The files that it was emptying may get new pages again.
func (t *Tree) endCompaction() {
	c := &t.compaction
	c.running = false
	c.from = nil
	c.deep = false
	for _, f := range t.space.files {
		f.leaving = false
	}
}

// leafSearch finds the leaves that one step of a compaction must rewrite.
type leafSearch struct {
	t      *Tree
	budget int      // the number of pages that this step may still read
	found  []Change // for each leaf to be rewritten, a key in its range
	next   []byte   // the key at which the budget ran out; nil if it has not
}

// visit searches the subtree of e for leaves that a compaction must rewrite. If force is set, it
// chooses the subtree's first leaf in any case: a branch above that leaf is in a file to be
// emptied, and a branch is only rewritten together with one of its leaves.
func (s *leafSearch) visit(ctx context.Context, e item, level int, force bool) error {
	c := &s.t.compaction
	space := s.t.space
	force = force || space.isLeaving(e.child.id)
	// The first pass of a compaction reads only the leaves that it is going to rewrite. The second
	// pass (c.deep) reads all leaves, to find the long values that must move.
	if level == 0 && !force && !c.deep {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// s.budget is the number of pages that this step may still read.
	s.budget--
	const keepInCache = false
	p, err := s.t.pager.get(e.child, kindAt(level), uint8(level), keepInCache)
	if err != nil {
		return err
	}
	if level == 0 {
		// A leaf must also be rewritten if one of its long values is in a file to be emptied.
		for i := range p.n {
			if _, big := p.value(i); big.size > 0 && space.isLeaving(big.ref.id) {
				force = true
				s.budget -= big.pages()
			}
		}
		if force {
			s.found = append(s.found, Change{Key: e.key})
		}
		return nil
	}
	children := p.items(nil, e.key)
	// c.from is the key at which this step begins.
	for i, child := range children {
		if i+1 < len(children) && bytes.Compare(children[i+1].key, c.from) <= 0 {
			continue // An earlier step has handled this child.
		}
		if s.budget <= 0 && bytes.Compare(child.key, c.from) > 0 {
			// This step has read enough. The next step begins with this child.
			s.next = bytes.Clone(child.key)
			return nil
		}
		// Read the next few leaves concurrently, before they are visited one by one.
		if level == 1 && i%readsAtOnce == 0 {
			s.warm(children[i:min(i+readsAtOnce, len(children))])
		}
		// s.next is set when the budget has run out within the child.
		if err := s.visit(ctx, child, level-1, force); err != nil || s.next != nil {
			return err
		}
		force = false // One rewritten leaf is enough to move the branches above it.
	}
	return nil
}

// warm reads the leaves that visit will need into the cache, all at the same time.
func (s *leafSearch) warm(leaves []item) {
	// The first pass of a compaction needs only the leaves that are in files to be emptied.
	leaves = slices.DeleteFunc(slices.Clone(leaves), func(e item) bool {
		return !s.t.compaction.deep && !s.t.space.isLeaving(e.child.id)
	})
	const level, keepInCache = 0, true
	parallel(len(leaves), func(i int) {
		// Ignore errors. visit reads the leaf again, and reports the error.
		_, _ = s.t.pager.get(leaves[i].child, kindLeaf, level, keepInCache)
	})
}

// moveLeaf rewrites a leaf for a compaction, with the same entries. It also moves the leaf's long
// values out of the files to be emptied. The current change only serves to name the leaf, so it is
// skipped and not applied.
func (a *applier) moveLeaf(e item, p *page) (err error) {
	a.space.free(e.child.id)
	// If the leaf's entries begin a new page, that page gets the leaf's lower bound.
	if a.levels[0].empty() {
		a.levels[0].low = e.key
	}
	for _, it := range p.items(nil, e.key) {
		if it.big.size > 0 && a.space.isLeaving(it.big.ref.id) {
			value, err := a.t.pager.overflow(it.big)
			if err != nil {
				return err
			}
			a.freeOverflow(it.big)
			it, err = a.entry(Change{Key: it.key, Value: value})
			if err != nil {
				return err
			}
		}
		if err := a.add(0, it); err != nil {
			return err
		}
	}
	return a.advance()
}

// isLeaving reports whether a page is in a file that a compaction is emptying.
func (s *space) isLeaving(id PageID) bool {
	f := s.byKey[id.file()]
	return f != nil && f.leaving
}

// moveMaps makes the running transaction rewrite the directory of files, and every map page that is
// stored in a file that a compaction is emptying.
func (s *space) moveMaps() {
	s.changed = true
	for _, f := range s.files {
		if f.mapPage.id != 0 && s.isLeaving(f.mapPage.id) {
			f.dirty = true
		}
	}
}
