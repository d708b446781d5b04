package btree

import (
	"bytes"
	"slices"
)

// Split returns keys that divide [lo, hi) into ranges of similar size, so that several goroutines
// can read them at the same time. A nil hi is no limit. The keys are in order, and there are at
// most n-1 of them. Split reads only branches, and no more levels than it needs.
func (s *Snapshot) Split(lo, hi []byte, n int) (keys [][]byte, err error) {
	// A root without a page is that of an empty tree.
	if s.root.Page == 0 {
		return nil, nil
	}

	// Descend level by level, until at least n pages overlap the range.
	pages := []item{{child: s.root.page()}}
	for level := s.root.Height - 1; level > 0 && len(pages) < n; level-- {
		var children []item
		for _, it := range pages {
			p, err := s.page(it.child, level, it.key)
			if err != nil {
				return nil, err
			}
			children = p.items(children, it.key)
		}
		// Keep only the children that overlap [lo, hi). The key range of each child ends where that
		// of the next one begins.
		first := 0
		for first+1 < len(children) && bytes.Compare(children[first+1].key, lo) <= 0 {
			first++
		}
		end := len(children)
		for hi != nil && end > first+1 && bytes.Compare(children[end-1].key, hi) >= 0 {
			end--
		}
		pages = children[first:end]
	}

	// Choose evenly spaced pages, and return their lower bounds.
	for i := 1; i < n; i++ {
		if at := i * len(pages) / n; at > 0 {
			keys = append(keys, pages[at].key)
		}
	}
	return slices.CompactFunc(keys, bytes.Equal), nil
}
