package btree

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"

	"ostor/fsbackend"
)

// Holes free only runs of unused pages in the home generation. The rest of the unused space comes
// back by a compaction: it marks files as leaving, so that they get no new pages, and writes their
// pages again. Each step is a usual transaction, and an empty file is removed as always. So a crash
// or an error at any point only ends the compaction.

const (
	stepPages   = 1024 // that one step reads or writes, about
	minWaste    = 32   // pages: for less, no compaction begins
	fillSamples = 64
)

// compaction is the state of Compact. Guarded by Tree.applying.
type compaction struct {
	running bool
	from    []byte // the next step begins at this key
	deep    bool   // this is the second pass, which reads all leaves to find long values
	peak    uint64 // largest number of entries since the leaves were last packed
	planned planState
}

// planState has all that a plan depends on.
type planState struct {
	tx      TxID
	pending int
	idle    bool
}

// Compact does one step of emptying files that waste space, and reports whether there is more to
// do. A step makes a new root with the same entries and the same LSN. Unless idle is set, it only
// empties files of older generations. It fails like Apply, and begins again after the next Apply.
func (t *Tree) Compact(ctx context.Context, idle bool) (more bool, err error) {
	t.applying <- struct{}{}
	defer func() { <-t.applying }()
	c := &t.compaction
	state := func() planState { return planState{t.Root().TxID, len(t.pending), idle} }
	if t.failed != nil || t.opts.Keep || t.Root().Generation != t.opts.Home || !c.running && c.planned == state() {
		return false, nil
	}
	if !c.running {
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

// planCompaction chooses the files that leave.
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
		leaving = t.space.files
	}
	var moves uint64
	for _, f := range leaving {
		moves += uint64(f.liveCount) * PageBytes
	}
	if room, ok := fsbackend.SpaceOf(t.opts.FS); ok && room.FreeBytes < 2*moves {
		return nil // the old files stay until the end, and clients need room too
	}
	for _, f := range leaving {
		f.leaving = true
		t.compaction.running = true
	}
	if sparse {
		t.compaction.peak = t.Root().Entries
	}
	return nil
}

// smallOldFiles returns the files of older generations that have few pages, so that restarts do not
// add up to many files.
func (t *Tree) smallOldFiles() (files []*fileSpace) {
	for _, f := range t.space.files {
		if !f.home && f.liveCount > 0 && f.liveCount <= t.space.perFile/8 {
			files = append(files, f)
		}
	}
	return files
}

// wastefulFiles returns the files of older generations that are half unused. In an idle tree that
// wastes a tenth of its size, it returns all files that have their share in that.
func (t *Tree) wastefulFiles(idle bool) []*fileSpace {
	var halfUnused, wasteful []*fileSpace
	total := 0
	for _, f := range t.space.files {
		if f.liveCount == 0 || f.home && !idle {
			continue
		}
		info, err := t.opts.FS.Stat(f.key.name(t.opts.Dir))
		if err != nil {
			continue // reads report it
		}
		taken := min(info.Alloc, info.Size)
		if file, err := t.pager.file(f.key); err == nil && fsbackend.SharesExtents(file) {
			taken = info.Size // its holes may have freed nothing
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

// hasSparseLeaves reports whether deletions have thinned the leaves out. Leaves that splits have
// left half full do not count: once they were packed, the next insertions would split them again.
func (t *Tree) hasSparseLeaves() (bool, error) {
	root := t.Root()
	if root.Height < 2 || root.Pages < 4*minWaste {
		return false, nil
	}
	rng := rand.New(rand.NewPCG(uint64(root.TxID), 0))
	used := 0
	for range fillSamples {
		at := root.page()
		for level := root.Height - 1; level >= 0; level-- {
			p, err := t.pager.get(at, kindAt(level), uint8(level), false)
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
	percent := 100 * used / (fillSamples * PageBytes)
	return percent < 45 || percent < 90 && root.Entries < t.compaction.peak/10*9, nil
}

// compactSome moves the next pages out of the files that leave.
func (t *Tree) compactSome(ctx context.Context) (more bool, err error) {
	c, root := &t.compaction, t.Root()
	search := leafSearch{t: t, budget: stepPages}
	if root.Page != 0 {
		if err := search.visit(ctx, item{child: root.page()}, root.Height-1, false); err != nil {
			return false, err
		}
	}
	if len(search.found) > 0 || search.next == nil { // at last, for the maps and the directory
		if err := t.apply(ctx, root.LSN, slices.Values(search.found), true); err != nil {
			return false, err
		}
	}
	c.from = search.next
	if c.from != nil {
		return true, nil
	}
	left := slices.ContainsFunc(t.space.files, func(f *fileSpace) bool { return f.leaving && f.liveCount > 0 })
	more = left && !c.deep
	c.deep = true
	return more, nil
}

func (t *Tree) endCompaction() {
	c := &t.compaction
	c.running = false
	c.from = nil
	c.deep = false
	for _, f := range t.space.files {
		f.leaving = false
	}
}

// leafSearch finds the leaves that a step writes again.
type leafSearch struct {
	t      *Tree
	budget int      // pages
	found  []Change // a key in the range of each leaf
	next   []byte   // where the budget has ended; nil if it has not
}

// visit searches below page e. With force it chooses the first leaf in any case, because a branch
// above must move.
func (s *leafSearch) visit(ctx context.Context, e item, level int, force bool) error {
	c := &s.t.compaction
	space := s.t.space
	force = force || space.isLeaving(e.child.id)
	if level == 0 && !force && !c.deep {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.budget--
	p, err := s.t.pager.get(e.child, kindAt(level), uint8(level), false)
	if err != nil {
		return err
	}
	if level == 0 {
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
	for i, child := range children {
		if i+1 < len(children) && bytes.Compare(children[i+1].key, c.from) <= 0 {
			continue
		}
		if s.budget <= 0 && bytes.Compare(child.key, c.from) > 0 {
			s.next = bytes.Clone(child.key)
			return nil
		}
		if level == 1 && i%readsAtOnce == 0 {
			s.warm(children[i:min(i+readsAtOnce, len(children))])
		}
		if err := s.visit(ctx, child, level-1, force); err != nil || s.next != nil {
			return err
		}
		force = false
	}
	return nil
}

// warm reads the leaves that visit will need into the cache, all at the same time.
func (s *leafSearch) warm(leaves []item) {
	leaves = slices.DeleteFunc(slices.Clone(leaves), func(e item) bool {
		return !s.t.compaction.deep && !s.t.space.isLeaving(e.child.id)
	})
	parallel(len(leaves), func(i int) {
		_, _ = s.t.pager.get(leaves[i].child, kindLeaf, 0, true) // visit reports errors
	})
}

// moveLeaf is mergeLeaf for a compaction, whose change only names the leaf.
func (a *applier) moveLeaf(e item, p *page) (err error) {
	a.space.free(e.child.id)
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

func (s *space) isLeaving(id PageID) bool {
	f := s.byKey[id.file()]
	return f != nil && f.leaving
}

// moveMaps makes the running transaction write the directory, and the maps that must leave.
func (s *space) moveMaps() {
	s.changed = true
	for _, f := range s.files {
		f.dirty = f.dirty || f.bits.id != 0 && s.isLeaving(f.bits.id)
	}
}
