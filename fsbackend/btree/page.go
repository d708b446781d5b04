package btree

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"ostor/internal/base/checksum"
)

// page is a verified page in memory. Its bytes never change, so callers may keep slices of them,
// also after the page left the cache.
type page struct {
	buf       []byte // PageBytes long
	id        PageID
	crc       uint32
	kind      uint8
	level     uint8        // 0 for leaves
	n         int          // number of entries
	prefixLen int          // length of the prefix that all stored keys share; a branch does not store its first key
	slots     int          // where the array with the offsets of the entries begins
	credit    atomic.Int32 // how many more rounds of the cache's CLOCK eviction the page survives
}

// decodePage verifies one page: its magic, checksum and address, and that every length and offset
// in it stays inside the page. Only Check verifies the order of the keys. The returned page keeps
// b. When the page is invalid, want and got describe the difference, for a fault.Corruption.
func decodePage(b []byte, id PageID) (p *page, want, got string) {
	le := binary.LittleEndian
	if len(b) != PageBytes {
		return nil, fmt.Sprintf("%d bytes", PageBytes), fmt.Sprintf("%d bytes", len(b))
	}
	// The offsets of the header's fields are those of putHeader and seal.
	if m := le.Uint32(b); m != pageMagic {
		return nil, fmt.Sprintf("magic %#x", uint32(pageMagic)), fmt.Sprintf("%#x", m)
	}
	stored := le.Uint32(b[4:])
	if sum := checksum.CRC32C(b[8:]); sum != stored {
		return nil, fmt.Sprintf("checksum %#x", stored), fmt.Sprintf("%#x", sum)
	}
	if at := PageID(le.Uint64(b[8:])); at != id {
		return nil, "page " + id.String(), "page " + at.String()
	}
	p = &page{
		buf:       b,
		id:        id,
		crc:       le.Uint32(b[4:]),
		kind:      b[24],
		level:     b[25],
		n:         int(le.Uint16(b[26:])),
		prefixLen: int(le.Uint16(b[28:])),
	}
	p.slots = pageHeaderBytes + p.prefixLen
	if got := p.findOutOfBounds(); got != "" {
		return nil, "entries inside the page", got
	}
	return p, "", ""
}

// findOutOfBounds describes the first length or offset that reaches outside the page. It returns ""
// when there is none.
func (p *page) findOutOfBounds() string {
	le := binary.LittleEndian
	used := int(le.Uint16(p.buf[30:])) // the header's count of used bytes
	if used < pageHeaderBytes || used > PageBytes {
		return fmt.Sprintf("%d bytes used", used)
	}
	// Only leaves and branches have entries of variable length, which are checked below.
	switch p.kind {
	case kindLeaf, kindBranch:
	case kindOverflow, kindMap:
		return ""
	case kindDirectory:
		if p.n > dirPageEntries {
			return fmt.Sprintf("%d directory entries", p.n)
		}
		return ""
	default:
		return fmt.Sprintf("kind %d", p.kind)
	}

	levelFitsKind := (p.kind == kindLeaf) == (p.level == 0)
	if p.n == 0 || !levelFitsKind || p.prefixLen > MaxKeyBytes {
		return fmt.Sprintf("a %s of level %d with %d entries and a prefix of %d bytes", kindNames[p.kind], p.level, p.n,
			p.prefixLen)
	}

	// The page has an array of offsets, followed by a cell for each entry. Each cell must lie
	// between that array and the end of the used bytes.
	cells := p.slots + p.n*slotBytes
	if cells > used {
		return fmt.Sprintf("%d slots in %d bytes", p.n, used)
	}
	for i := range p.n {
		off := p.cell(i)
		// "head" is the size of the cell's fixed header.
		head := leafCellBytes
		if p.kind == kindBranch {
			head = branchCellBytes
		}
		if off < cells || off+head > used {
			return fmt.Sprintf("entry %d at %d", i, off)
		}
		// A cell begins with the length of its key. In a leaf, the length of the value follows. For
		// a value in overflow pages, that length is overflowSentinel, and the cell has a reference
		// instead of the value.
		end := off + head + int(le.Uint16(p.buf[off:]))
		if p.kind == kindLeaf {
			if v := int(le.Uint16(p.buf[off+2:])); v == overflowSentinel {
				end += overflowRefBytes
			} else {
				end += v
			}
		}
		if end > used {
			return fmt.Sprintf("entry %d to %d", i, end)
		}
		if p.kind == kindLeaf {
			// Only a long value may be in overflow pages.
			_, o := p.value(i)
			isLong := o.size > maxInlineBytes && o.size <= MaxValueBytes
			if o.ref.id != 0 && !isLong {
				return fmt.Sprintf("entry %d of %d bytes in overflow pages", i, o.size)
			}
		}
	}
	return ""
}

// tx returns the transaction that wrote the page.
func (p *page) tx() TxID { return TxID(binary.LittleEndian.Uint64(p.buf[16:])) }

// used returns how many bytes of the page are used, from its start.
func (p *page) used() int { return int(binary.LittleEndian.Uint16(p.buf[30:])) }

// prefix returns the prefix that all stored keys of the page share.
func (p *page) prefix() []byte { return p.buf[pageHeaderBytes:p.slots:p.slots] }

// cell returns the offset in the page of the cell that stores entry i.
func (p *page) cell(i int) int { return int(binary.LittleEndian.Uint16(p.buf[p.slots+i*slotBytes:])) }

// leafSuffix returns the key of entry i of a leaf, without the page's common prefix.
func (p *page) leafSuffix(i int) []byte {
	// The cell's header begins with the length of the suffix. The suffix follows the header.
	o := p.cell(i)
	end := o + leafCellBytes + int(binary.LittleEndian.Uint16(p.buf[o:]))
	return p.buf[o+leafCellBytes : end : end]
}

// branchSuffix returns the key that separates child i of a branch from child i-1, without the
// page's common prefix. i must be above 0.
func (p *page) branchSuffix(i int) []byte {
	// The cell's header begins with the length of the suffix. The suffix follows the header.
	o := p.cell(i)
	end := o + branchCellBytes + int(binary.LittleEndian.Uint16(p.buf[o:]))
	return p.buf[o+branchCellBytes : end : end]
}

// overflow says where a long value is. The zero overflow means that there is none.
type overflow struct {
	ref  ref // the first of the consecutive overflow pages, and the checksum of the whole value
	size int // length of the value in bytes
}

// pages returns the number of overflow pages that the value takes.
func (o overflow) pages() int { return (o.size + overflowBytes - 1) / overflowBytes }

// value returns the value of entry i of a leaf. For a long value, it returns the reference to its
// overflow pages instead.
func (p *page) value(i int) ([]byte, overflow) {
	le := binary.LittleEndian
	// A cell has the length of the key's suffix, the length of the value, the suffix, and the
	// value.
	cell := p.cell(i)
	at := cell + leafCellBytes + int(le.Uint16(p.buf[cell:]))
	length := int(le.Uint16(p.buf[cell+2:]))
	if length != overflowSentinel {
		return p.buf[at : at+length : at+length], overflow{}
	}
	// In place of a long value, the cell has its first page, its length and its checksum.
	return nil, overflow{
		ref:  ref{PageID(le.Uint64(p.buf[at:])), le.Uint32(p.buf[at+12:])},
		size: int(le.Uint32(p.buf[at+8:])),
	}
}

// child returns the reference to child i of a branch.
func (p *page) child(i int) ref {
	// A cell has 2 bytes for the length of its key, 8 for the child's address, and 4 for the
	// child's checksum.
	o := p.cell(i)
	return ref{PageID(binary.LittleEndian.Uint64(p.buf[o+2:])), binary.LittleEndian.Uint32(p.buf[o+10:])}
}

// cut compares key with the page's prefix. If key begins with the prefix, side is 0 and rest is the
// remainder of key. Otherwise side is -1 if key sorts before all keys with the prefix, and 1 if it
// sorts after them.
func (p *page) cut(key []byte) (rest []byte, side int) {
	if p.prefixLen == 0 {
		return key, 0
	}
	if len(key) < p.prefixLen {
		if bytes.Compare(key, p.prefix()) < 0 {
			return nil, -1
		}
		return nil, 1
	}
	if c := bytes.Compare(key[:p.prefixLen], p.prefix()); c != 0 {
		return nil, c
	}
	return key[p.prefixLen:], 0
}

// seek returns the index of the first entry of a leaf at or after key, or p.n when there is none.
// The result "found" reports whether that entry's key equals key.
func (p *page) seek(key []byte) (i int, found bool) {
	// A key without the page's common prefix sorts before or after all entries.
	rest, side := p.cut(key)
	if side < 0 {
		return 0, false
	}
	if side > 0 {
		return p.n, false
	}

	// Do a binary search among the suffixes.
	lo, hi := 0, p.n
	for lo < hi {
		m := int(uint(lo+hi) >> 1)
		switch c := bytes.Compare(p.leafSuffix(m), rest); {
		case c < 0:
			lo = m + 1
		case c > 0:
			hi = m
		default:
			return m, true
		}
	}
	return lo, false
}

// route returns the index of the child of a branch whose range contains key.
func (p *page) route(key []byte) int {
	// A key without the page's common prefix sorts before or after all separators.
	rest, side := p.cut(key)
	if side < 0 {
		return 0
	}
	if side > 0 {
		return p.n - 1
	}
	// Search for the first separator that is above key. The child before it covers key.
	lo, hi := 1, p.n
	for lo < hi {
		m := int(uint(lo+hi) >> 1)
		if bytes.Compare(p.branchSuffix(m), rest) <= 0 {
			lo = m + 1
		} else {
			hi = m
		}
	}
	return lo - 1
}

// items appends the page's entries with whole keys to dst. low is the lower bound of the page,
// which is also the key of a branch's first child. Keys and values are slices of the page or of one
// new buffer.
func (p *page) items(dst []item, low []byte) []item {
	leaf := p.kind == kindLeaf

	// The page stores its keys without their common prefix. One buffer holds all the whole keys.
	var arena []byte
	if p.prefixLen > 0 {
		total := 0
		for i := range p.n {
			// p.cell(i) is the offset of entry i, which begins with the length of the rest of its
			// key.
			total += p.prefixLen + int(binary.LittleEndian.Uint16(p.buf[p.cell(i):]))
		}
		arena = make([]byte, 0, total)
	}
	for i := range p.n {
		var it item
		if leaf {
			// The value is either in the page (val), or in overflow pages (big).
			it.key = p.leafSuffix(i)
			it.val, it.big = p.value(i)
		} else {
			it.key = p.branchSuffix(i)
			it.child = p.child(i)
		}
		if !leaf && i == 0 {
			// A branch does not store the key of its first child.
			it.key = low
		} else if p.prefixLen > 0 {
			start := len(arena)
			arena = append(append(arena, p.prefix()...), it.key...)
			it.key = arena[start:len(arena):len(arena)]
		}
		dst = append(dst, it)
	}
	return dst
}

// putHeader fills the header of a page, except for the checksum, which the function seal adds. n is
// the number of entries, and used is the number of used bytes, including the header.
func putHeader(b []byte, id PageID, tx TxID, kind, level uint8, n, prefixLen, used int) {
	le := binary.LittleEndian
	le.PutUint32(b, pageMagic)
	le.PutUint64(b[8:], uint64(id))
	le.PutUint64(b[16:], uint64(tx))
	b[24] = kind
	b[25] = level
	le.PutUint16(b[26:], uint16(n))
	le.PutUint16(b[28:], uint16(prefixLen))
	le.PutUint16(b[30:], uint16(used))
}

// seal computes the checksum of a finished page, stores it in the page's header, and returns it.
func seal(b []byte) uint32 {
	crc := checksum.CRC32C(b[8:])
	binary.LittleEndian.PutUint32(b[4:], crc)
	return crc
}
