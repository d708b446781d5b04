package table

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"

	"ostor/internal/cluster"
)

// Decoder reads fields one after the other. After the first malformed field all fields are zero,
// and End returns an error.
type Decoder struct {
	b []byte
	// s is empty, or a copy of b as one string. Decoded strings are then parts of s, and need no
	// allocations of their own.
	s   string
	off int
	bad bool
}

// NewDecoder returns a decoder for the fields in b.
func NewDecoder(b []byte) Decoder { return Decoder{b: b} }

// Fail marks the value as malformed.
func (d *Decoder) Fail() { d.bad = true }

// Failed reports whether a field was malformed.
func (d *Decoder) Failed() bool { return d.bad }

// Rest returns the bytes that were not read yet, without copying them.
func (d *Decoder) Rest() []byte { return d.b[d.off:] }

// intern copies the remaining bytes into one string, so that all strings that are decoded from now
// on share that allocation.
func (d *Decoder) intern() {
	// Three bytes are only the counts of empty headers, user metadata and attributes.
	const emptyLists = 3
	if !d.bad && len(d.b)-d.off > emptyLists {
		d.b = d.b[d.off:]
		d.s = string(d.b)
		d.off = 0
	}
}

// End returns an error unless all bytes were read and all fields were valid.
func (d *Decoder) End() error {
	if d.bad || d.off != len(d.b) {
		return ErrMalformed
	}
	return nil
}

// take returns the next n bytes, without copying them.
func (d *Decoder) take(n uint64) []byte {
	if d.bad || n > uint64(len(d.b)-d.off) {
		d.bad = true
		return nil
	}
	p := d.b[d.off : d.off+int(n) : d.off+int(n)]
	d.off += int(n)
	return p
}

func (d *Decoder) U8() byte {
	if p := d.take(1); p != nil {
		return p[0]
	}
	return 0
}

func (d *Decoder) U16() uint16 {
	if p := d.take(2); p != nil {
		return binary.LittleEndian.Uint16(p)
	}
	return 0
}

func (d *Decoder) U32() uint32 {
	if p := d.take(4); p != nil {
		return binary.LittleEndian.Uint32(p)
	}
	return 0
}

func (d *Decoder) U64() uint64 {
	if p := d.take(8); p != nil {
		return binary.LittleEndian.Uint64(p)
	}
	return 0
}

// ID reads the 16 bytes of an id.
func (d *Decoder) ID() (id [16]byte) {
	copy(id[:], d.take(16))
	return id
}

func (d *Decoder) Version() cluster.VersionID {
	return cluster.VersionID{Generation: d.U64(), Sequence: d.U64()}
}

// uvarint reads a count or a length. Each counted item has at least one byte, so a number above the
// remaining bytes is malformed.
func (d *Decoder) uvarint() uint64 {
	if d.bad {
		return 0
	}
	v, n := binary.Uvarint(d.b[d.off:])
	if n <= 0 || v > uint64(len(d.b)-d.off-n) {
		d.bad = true
		return 0
	}
	d.off += n
	return v
}

// Number reads a uvarint that is no count or length, and so may have any value.
func (d *Decoder) Number() uint64 {
	v, n := binary.Uvarint(d.b[d.off:])
	if d.bad || n <= 0 {
		d.bad = true
		return 0
	}
	d.off += n
	return v
}

// Text reads a string that AppendString has written.
func (d *Decoder) Text() string {
	n := d.uvarint()
	at := d.off
	p := d.take(n)
	// After intern, d.s is a copy of the buffer, and a part of that string needs no allocation.
	if d.s != "" && p != nil {
		return d.s[at : at+int(n)]
	}
	return string(p)
}

// bytes reads a length and that many bytes, and returns a copy of them.
func (d *Decoder) bytes() []byte {
	p := d.take(d.uvarint())
	if d.bad {
		return nil
	}
	return append(make([]byte, 0, len(p)), p...)
}

// etag reads an ETag that is stored in the given form, and returns it as text.
func (d *Decoder) etag(form byte) string {
	if form == etagRaw {
		return d.Text()
	}
	p := d.take(16)
	if p == nil {
		return ""
	}
	var out [38]byte // 32 hex digits, "-", and up to 5 decimal digits
	hex.Encode(out[:], p)
	if form == etagMD5 {
		return string(out[:32])
	}
	out[32] = '-'
	return string(strconv.AppendUint(out[:33], uint64(d.U16()), 10))
}

// checksum reads a checksum: its algorithm and, unless that is none, a flag for composite
// checksums, a length and the value. The value is kept only with DetailAll.
func (d *Decoder) checksum(detail Detail) (c cluster.Checksum) {
	c.Algorithm = cluster.ChecksumAlgorithm(d.U8())
	if c.Algorithm == cluster.ChecksumNone {
		return c
	}
	switch d.U8() {
	case 0:
	case 1:
		c.Composite = true
	default:
		d.bad = true
	}
	if p := d.take(uint64(d.U8())); len(p) > 0 && detail == DetailAll {
		c.Value = append(make([]byte, 0, len(p)), p...)
	}
	return c
}

func (d *Decoder) headers() []cluster.Header {
	n := d.uvarint()
	if n == 0 {
		return nil
	}
	if 2*n > uint64(len(d.b)-d.off) { // each header has at least two length bytes
		d.bad = true
		return nil
	}
	hs := make([]cluster.Header, n)
	for i := range hs {
		hs[i] = cluster.Header{Name: d.Text(), Value: d.Text()}
	}
	return hs
}

// skipHeaders reads past a list of headers, each of which has two strings: a name and a value.
func (d *Decoder) skipHeaders() {
	for n := 2 * d.uvarint(); n > 0 && !d.bad; n-- {
		d.take(d.uvarint())
	}
}

// attrs reads a list of attributes, whose ids must ascend. Unless detail is DetailAll, it returns
// only the attributes that listings show.
func (d *Decoder) attrs(detail Detail) []cluster.Attribute {
	n := d.uvarint()
	if n == 0 {
		return nil
	}
	// Each attribute takes at least three bytes. And each has a different 16-bit id, which bounds
	// their number too.
	if 3*n > uint64(len(d.b)-d.off) || n > math.MaxUint16+1 {
		d.bad = true
		return nil
	}
	var as []cluster.Attribute
	// last is the previous id. It begins below the lowest possible one.
	for last := -1; n > 0 && !d.bad; n-- {
		id := d.U16()
		if int(id) <= last {
			d.bad = true
		}
		last = int(id)
		if detail == DetailAll || cluster.IsListed(id) {
			as = append(as, cluster.Attribute{ID: id, Value: d.bytes()})
		} else {
			// Skip the value, which is stored as a length followed by that many bytes.
			d.take(d.uvarint())
		}
	}
	return as
}
