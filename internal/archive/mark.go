package archive

import (
	"context"
	"maps"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// RefSet is a set of blobs. It is safe for concurrent use.
type RefSet struct {
	mu    sync.Mutex
	words map[Ref]uint64 // by number / 64
}

// add reports whether the blob is new.
func (s *RefSet) add(r Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.words == nil {
		s.words = map[Ref]uint64{}
	}
	before := s.words[r/64]
	s.words[r/64] |= 1 << (r % 64)
	return before&(1<<(r%64)) == 0
}

func (s *RefSet) remove(r Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.words[r/64] &^= 1 << (r % 64); s.words[r/64] == 0 {
		delete(s.words, r/64)
	}
}

// Has reports whether a blob is in the set.
func (s *RefSet) Has(r Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.words[r/64]&(1<<(r%64)) != 0
}

// Empty reports whether the set has no blobs.
func (s *RefSet) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.words) == 0
}

// without returns the blobs that another set lacks, ascending. Neither set may change meanwhile.
func (s *RefSet) without(other *RefSet) (refs []Ref) {
	for _, at := range slices.Sorted(maps.Keys(s.words)) {
		for w := s.words[at] &^ other.words[at]; w != 0; w &= w - 1 {
			refs = append(refs, at*64+Ref(bits.TrailingZeros64(w)))
		}
	}
	return refs
}

// between returns the blobs from first to last, in any order. It looks at the whole set.
func (s *RefSet) between(first, last Ref) (refs []Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, w := range s.words {
		for ; w != 0 && first/64 <= at && at <= last/64; w &= w - 1 {
			if r := at*64 + Ref(bits.TrailingZeros64(w)); first <= r && r <= last {
				refs = append(refs, r)
			}
		}
	}
	return refs
}

// Visit gets an entry with the oldest point that has it. volume is 0 for a file.
type Visit func(p *Point, volume cluster.ServiceID, e *Entry) error

// Walk visits the entries of all points, except those that cannot be read.
func (a *Archive) Walk(ctx context.Context, visit Visit) error {
	names := a.Points()
	for i, name := range names {
		p, err := a.Point(ctx, name)
		if err == nil {
			err = a.walkPoint(ctx, p, names[:i], visit)
		}
		if unlessDamage(err) != nil {
			return err
		}
	}
	return nil
}

// walkPoint visits the entries that may not be in the points before.
func (a *Archive) walkPoint(ctx context.Context, p *Point, before []PointName, visit Visit) error {
	for volume, tree := range p.trees {
		runs := tree.Runs
		if len(before) > 0 && before[len(before)-1].ID == p.Parent {
			runs = []Run{tree.Added}
		}
		if err := a.Entries(ctx, runs, nil).Each(func(e *Entry) error { return visit(p, volume, e) }); err != nil {
			return err
		}
	}
	return nil
}

// marks has the blobs that some points need. It is not complete if a point is broken.
type marks struct {
	live    RefSet
	broken  []PointName
	lacking atomic.Bool // see Findings.Lacking
}

func (a *Archive) mark(ctx context.Context, names []PointName) (*marks, error) {
	m := &marks{}
	broken := make([]bool, len(names))
	err := a.EachPoint(ctx, names, func(i int, p *Point) (err error) {
		if p != nil {
			m.lacking.CompareAndSwap(false, p.Lost > 0)
			err = a.markPoint(ctx, p, names[:i], &m.live)
		}
		broken[i] = p == nil || err != nil
		return unlessDamage(err)
	})
	for i, name := range names {
		if broken[i] {
			m.broken = append(m.broken, name)
		}
	}
	return m, err
}

func (a *Archive) markPoint(ctx context.Context, p *Point, before []PointName, live *RefSet) error {
	for r := range p.runs {
		if !live.add(r.Pages[0]) { // most runs are in many points
			continue
		}
		refs, err := a.refsOf(ctx, r)
		if err != nil {
			return err
		}
		for _, ref := range refs {
			live.add(ref)
		}
	}
	return a.walkPoint(ctx, p, before, func(_ *Point, _ cluster.ServiceID, e *Entry) error {
		for _, ref := range e.Refs {
			if ref != 0 {
				live.add(ref)
			}
		}
		return nil
	})
}

// refsOf returns the pages and blocks of a run.
func (a *Archive) refsOf(ctx context.Context, r Run) ([]Ref, error) {
	blocks, err := a.blocksOf(ctx, r)
	refs := slices.Clone(r.Pages)
	for _, b := range blocks {
		refs = append(refs, b.Refs[0])
	}
	return refs, err
}

func (m *marks) complete() error {
	if len(m.broken) == 0 {
		return nil
	}
	return fault.New(fault.Corrupt, "the names in the backup of %s are damaged, so no space is freed while it is kept",
		m.broken[0])
}
