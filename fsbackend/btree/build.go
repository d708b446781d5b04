package btree

import (
	"bytes"
	"encoding/binary"
)

// Invariants of a builder:
//
//  1. items ascend strictly by key.
//  2. low is at or below the first key, and above every key of the page to the left.
//  3. size returns the length of a page that holds all items. It grows with each item, so a subset
//     of the items never needs a longer page.

const (
	pageFull = PageBytes
	// A page below this size is merged with a neighbour when it is rewritten.
	pageSmall = PageBytes / 3
)

// item is an entry that waits to be written to a page. An entry of a leaf has either its value in
// val, or a reference to overflow pages in big. An entry of a branch has child.
type item struct {
	key   []byte
	val   []byte
	big   overflow
	child ref
}

// builder collects the entries of one level from left to right until they fill pages.
type builder struct {
	level int
	items []item

	// low is the lower bound of the next leaf's keys. Branches do not use it: their lower bound is
	// the key of their first item.
	low []byte

	lcp  int // length of the longest common prefix of the stored keys
	keys int // number of stored keys: a leaf stores all keys, a branch all but the first
	raw  int // bytes that the entries would take in a page without prefix compression
}

func (b *builder) empty() bool { return len(b.items) == 0 }

// skip returns the number of leading items whose keys a page does not store: 1 for a branch, and 0
// for a leaf.
func (b *builder) skip() int {
	if b.level > 0 {
		return 1
	}
	return 0
}

// cost returns the bytes that an item takes in a page, not counting its key.
func (b *builder) cost(it *item) int {
	switch {
	case b.level > 0: // an entry of a branch
		return slotBytes + branchCellBytes
	case it.big.size > 0: // an entry of a leaf, whose value is in overflow pages
		return slotBytes + leafCellBytes + overflowRefBytes
	}
	return slotBytes + leafCellBytes + len(it.val)
}

// push appends an item, and updates the builder's size.
func (b *builder) push(it item) {
	b.items = append(b.items, it)
	b.account(len(b.items) - 1)
}

// account updates the builder's size for item i. It must have been called for all earlier items.
func (b *builder) account(i int) {
	it := &b.items[i]
	b.raw += b.cost(it)
	switch skip := b.skip(); {
	case i < skip: // A branch does not store the key of its first item.
		return
	case i == skip: // The first stored key is the whole common prefix so far.
		b.lcp = len(it.key)
	default:
		b.lcp = commonPrefix(b.items[skip].key[:b.lcp], it.key)
	}
	b.raw += len(it.key)
	b.keys++
}

// size returns the length of a page that holds all items.
func (b *builder) size() int { return pageSize(b.raw, b.keys, b.lcp) }

// pageSize returns the length of a page with the given number of keys, whose entries would take raw
// bytes without prefix compression. The keys have a common prefix of lcp bytes, which the page
// stores only once.
func pageSize(raw, keys, lcp int) int { return pageHeaderBytes + raw - keys*lcp + lcp }

// recount computes the size again after items changed.
func (b *builder) recount() {
	b.lcp = 0
	b.keys = 0
	b.raw = 0
	for i := range b.items {
		b.account(i)
	}
}

// drop removes the first n items.
func (b *builder) drop(n int) {
	rest := copy(b.items, b.items[n:])
	clear(b.items[rest:])
	b.items = b.items[:rest]
	b.recount()
}

// fill returns how many items from the front fit into one page, at least one.
func (b *builder) fill() int {
	// Add the items one by one, and track the length of the keys' common prefix, the number of
	// stored keys, and the bytes before prefix compression.
	lcp := 0
	keys := 0
	raw := 0
	skip := b.skip()
	for i := range b.items {
		it := &b.items[i]
		raw += b.cost(it)
		if i >= skip { // A branch does not store the key of its first item.
			if i == skip {
				lcp = len(it.key)
			} else {
				lcp = commonPrefix(b.items[skip].key[:lcp], it.key)
			}
			keys++
			raw += len(it.key)
		}
		if pageSize(raw, keys, lcp) > pageFull {
			return i
		}
	}
	return len(b.items)
}

// halve returns how many items go to the first of two pages, so that the longer page is as short as
// possible. When two pages are not enough, it returns the number that fits into one. There must be
// at least two items.
func (b *builder) halve() int {
	n := len(b.items)
	// "skip" is 1 for a branch, which does not store the key of its first item, and 0 for a leaf.
	skip := b.skip()

	// Compute the size of the right page for each split: right[i] is for the items [i, n).
	right := make([]int, n+1)
	// The variables describe the right page: the length of the common prefix of its keys, the
	// number of its keys, and its bytes before that prefix is taken out.
	lcp := 0
	keys := 0
	raw := 0
	for i := n - 1; i > 0; i-- {
		it := &b.items[i]
		// Add the bytes of item i without its key. The method widen adds the key. A branch does not
		// store the key of its first item, so its size is taken before the key is added.
		raw += b.cost(it)
		if skip == 0 {
			lcp, keys, raw = b.widen(i, n, lcp, keys, raw)
			right[i] = pageSize(raw, keys, lcp)
		} else {
			right[i] = pageSize(raw, keys, lcp)
			lcp, keys, raw = b.widen(i, n, lcp, keys, raw)
		}
	}

	// Among the splits with which both pages fit, choose the one whose longer page is shortest.
	best := 0
	bestMax := 0
	left := builder{level: b.level, items: b.items}
	for i := 1; i < n; i++ {
		// Add one more item to the size of the left page, which then has the items [0, i).
		left.account(i - 1)
		if left.size() > pageFull {
			break
		}
		longer := max(left.size(), right[i])
		isBest := best == 0 || longer < bestMax
		if right[i] <= pageFull && isBest {
			best = i
			bestMax = longer
		}
	}
	if best == 0 {
		// No split lets both pages fit, so fill the first page, and leave at least one item.
		return min(b.fill(), n-1)
	}
	return best
}

// widen adds the key of item i to the figures of a page that holds the items after it, up to item
// n-1. It takes and returns the length of the keys' common prefix, the number of keys, and the
// page's bytes before prefix compression.
func (b *builder) widen(i, n, lcp, keys, raw int) (int, int, int) {
	key := b.items[i].key
	if keys == 0 {
		lcp = len(key)
	} else {
		lcp = commonPrefix(b.items[n-1].key[:lcp], key)
	}
	return lcp, keys + 1, raw + len(key)
}

// encode writes the first n items into buf as a page, and returns that page. The items must fit,
// and buf must consist of PageBytes zeroes.
func (b *builder) encode(buf []byte, n int, id PageID, tx TxID) *page {
	le := binary.LittleEndian
	items := b.items[:n]

	// The common prefix is stored once, after the header. The keys are sorted, so the first and the
	// last stored key determine it. A branch does not store the key of its first item, so skip is 1
	// for a branch.
	skip := b.skip()
	var prefix []byte
	if n > skip {
		first := items[skip].key
		prefix = first[:commonPrefix(first, items[n-1].key)]
	}
	copy(buf[pageHeaderBytes:], prefix)
	p := &page{
		buf:       buf,
		id:        id,
		level:     uint8(b.level),
		kind:      kindLeaf,
		n:         n,
		prefixLen: len(prefix),
		slots:     pageHeaderBytes + len(prefix),
	}
	if b.level > 0 {
		p.kind = kindBranch
	}

	// Write a cell for each item, and the cell's offset into the array of slots that precedes the
	// cells. Each cell begins with the length of its key's suffix. FORMAT.md has the layout.
	at := p.slots + n*slotBytes
	for i := range items {
		it := &items[i]
		le.PutUint16(buf[p.slots+i*slotBytes:], uint16(at))
		var suffix []byte
		if i >= skip {
			suffix = it.key[len(prefix):]
		}
		le.PutUint16(buf[at:], uint16(len(suffix)))
		switch {
		// The cell of a branch's child has the length (2 bytes), the child's address (8) and
		// checksum (4), and then the suffix.
		case b.level > 0:
			le.PutUint64(buf[at+2:], uint64(it.child.id))
			le.PutUint32(buf[at+10:], it.child.crc)
			at += branchCellBytes
			at += copy(buf[at:], suffix)
		// The value is in overflow pages. The cell has a marker in place of the value's length,
		// then the suffix, and then the value's address (8 bytes), size (4) and checksum (4).
		case it.big.size > 0:
			le.PutUint16(buf[at+2:], overflowSentinel)
			at += leafCellBytes
			at += copy(buf[at:], suffix)
			le.PutUint64(buf[at:], uint64(it.big.ref.id))
			le.PutUint32(buf[at+8:], uint32(it.big.size))
			le.PutUint32(buf[at+12:], it.big.ref.crc)
			at += overflowRefBytes
		// The value is in the leaf. The cell has the value's length (2 bytes), the suffix and the
		// value.
		default:
			le.PutUint16(buf[at+2:], uint16(len(it.val)))
			at += leafCellBytes
			at += copy(buf[at:], suffix)
			at += copy(buf[at:], it.val)
		}
	}
	putHeader(buf, id, tx, p.kind, p.level, n, p.prefixLen, at)
	p.crc = seal(buf)
	return p
}

// commonPrefix returns the length of the longest common prefix of a and b.
func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	i := 0
	// Compare 8 bytes at a time, and then single bytes.
	for i+8 <= n && binary.LittleEndian.Uint64(a[i:]) == binary.LittleEndian.Uint64(b[i:]) {
		i += 8
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}

// separator returns the shortest key s with a < s <= b, for a < b. It is a slice of b.
func separator(a, b []byte) []byte {
	n := commonPrefix(a, b) + 1
	return b[:n:n]
}

// ascending reports whether a sorts before b.
func ascending(a, b []byte) bool { return bytes.Compare(a, b) < 0 }
