package btree

import (
	"bytes"
	"encoding/binary"
)

// Invariants of a builder:
//
//  1. items ascend strictly by key.
//  2. low is at or below the first key, and above every key of the page to the left.
//  3. size is the length of a page with all items. It grows with each item. A part of the items
//     never needs a longer page than all of them.

const (
	pageFull  = PageBytes
	pageSmall = PageBytes / 3 // smaller pages are merged with a neighbour when they are rewritten
)

// item is an entry that waits to be written to a page. Entries of a leaf have val or big, entries
// of a branch have child.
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
	low   []byte // lower bound of the first item; leaves only: a branch uses the key of its first item

	lcp  int // length of the prefix that all stored keys share
	keys int // number of stored keys: all of a leaf, all but the first of a branch
	raw  int // bytes of slots, cells and keys with their prefix
}

func (b *builder) empty() bool { return len(b.items) == 0 }

// skip returns how many items at the front have keys that a page does not store.
func (b *builder) skip() int {
	if b.level > 0 {
		return 1
	}
	return 0
}

// cost returns the bytes of an item in a page without its key.
func (b *builder) cost(it *item) int {
	switch {
	case b.level > 0:
		return slotBytes + branchCellBytes
	case it.big.size > 0:
		return slotBytes + leafCellBytes + overflowRef
	}
	return slotBytes + leafCellBytes + len(it.val)
}

func (b *builder) push(it item) {
	b.items = append(b.items, it)
	b.account(len(b.items) - 1)
}

// account adds item i to the size. All items before it must have been added.
func (b *builder) account(i int) {
	it := &b.items[i]
	b.raw += b.cost(it)
	switch skip := b.skip(); {
	case i < skip:
		return
	case i == skip:
		b.lcp = len(it.key)
	default:
		b.lcp = commonPrefix(b.items[skip].key[:b.lcp], it.key)
	}
	b.raw += len(it.key)
	b.keys++
}

func (b *builder) size() int { return pageHeaderBytes + b.raw - b.keys*b.lcp + b.lcp }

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
	lcp := 0
	keys := 0
	raw := 0
	skip := b.skip()
	for i := range b.items {
		it := &b.items[i]
		raw += b.cost(it)
		if i >= skip {
			if i == skip {
				lcp = len(it.key)
			} else {
				lcp = commonPrefix(b.items[skip].key[:lcp], it.key)
			}
			keys++
			raw += len(it.key)
		}
		if pageHeaderBytes+raw-keys*lcp+lcp > pageFull {
			return i
		}
	}
	return len(b.items)
}

// halve returns how many items go to the first of two pages, so that the longer page is as short as
// possible. When two pages are not enough, it returns the number that fits into one. There must be
// at least two items.
func (b *builder) halve() int {
	n, skip := len(b.items), b.skip()
	right := make([]int, n+1) // right[i] is the size of a page with items [i, n)
	lcp := 0
	keys := 0
	raw := 0
	for i := n - 1; i > 0; i-- {
		it := &b.items[i]
		// A branch page does not store the key of its first item. So the size of [i, n) includes
		// the key of item i in leaves only.
		raw += b.cost(it)
		if skip == 0 {
			lcp, keys, raw = b.widen(i, n, lcp, keys, raw)
			right[i] = pageHeaderBytes + raw - keys*lcp + lcp
		} else {
			right[i] = pageHeaderBytes + raw - keys*lcp + lcp
			lcp, keys, raw = b.widen(i, n, lcp, keys, raw)
		}
	}
	best := 0
	bestMax := 0
	left := builder{level: b.level, items: b.items}
	for i := 1; i < n; i++ {
		left.account(i - 1)
		if left.size() > pageFull {
			break
		}
		longer := max(left.size(), right[i])
		if right[i] <= pageFull && (best == 0 || longer < bestMax) {
			best = i
			bestMax = longer
		}
	}
	if best == 0 {
		return min(b.fill(), n-1)
	}
	return best
}

// widen adds the key of item i to the size of a page that ends with item n-1.
func (b *builder) widen(i, n, lcp, keys, raw int) (int, int, int) {
	key := b.items[i].key
	if keys == 0 {
		lcp = len(key)
	} else {
		lcp = commonPrefix(b.items[n-1].key[:lcp], key)
	}
	return lcp, keys + 1, raw + len(key)
}

// encode returns a page with the first n items, which must fit. buf has PageBytes zeroes.
func (b *builder) encode(buf []byte, n int, id PageID, tx TxID) *page {
	items, skip, le := b.items[:n], b.skip(), binary.LittleEndian
	var prefix []byte
	if n > skip {
		first := items[skip].key
		prefix = first[:commonPrefix(first, items[n-1].key)]
	}
	copy(buf[pageHeaderBytes:], prefix)
	p := &page{
		buf:   buf,
		id:    id,
		level: uint8(b.level),
		kind:  kindLeaf,
		n:     n,
		plen:  len(prefix),
		slots: pageHeaderBytes + len(prefix),
	}
	if b.level > 0 {
		p.kind = kindBranch
	}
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
		case b.level > 0:
			le.PutUint64(buf[at+2:], uint64(it.child.id))
			le.PutUint32(buf[at+10:], it.child.crc)
			at += branchCellBytes
			at += copy(buf[at:], suffix)
		case it.big.size > 0:
			le.PutUint16(buf[at+2:], overflowSentinel)
			at += leafCellBytes
			at += copy(buf[at:], suffix)
			le.PutUint64(buf[at:], uint64(it.big.ref.id))
			le.PutUint32(buf[at+8:], uint32(it.big.size))
			le.PutUint32(buf[at+12:], it.big.ref.crc)
			at += overflowRef
		default:
			le.PutUint16(buf[at+2:], uint16(len(it.val)))
			at += leafCellBytes
			at += copy(buf[at:], suffix)
			at += copy(buf[at:], it.val)
		}
	}
	putHeader(buf, id, tx, p.kind, p.level, n, p.plen, at)
	p.crc = seal(buf)
	return p
}

func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	i := 0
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
