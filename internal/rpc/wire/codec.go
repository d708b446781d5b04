package wire

import (
	"encoding/binary"
	"math"
	"sync"
	"time"
	"unsafe"

	"ostor/internal/fault"
)

// codec encodes the fields of a message, or decodes them.
//
// Each message has one list of fields: a function that calls the codec once for every field, in the
// order of WIRE.md. When the codec encodes, the calls read the fields. When it decodes, they set
// them. After the first error of a decoder all further fields are set to zero.
type codec struct {
	decoding bool
	b        []byte // the message: what is encoded so far, or all that is to be decoded
	off      int    // when decoding: how much of b was read
	text     string // when decoding: a copy of b, of which all decoded strings are substrings
	err      string // when decoding: the first thing that was wrong with b
}

// encoders is a pool of codecs, which saves an allocation in each call of encode.
var encoders = sync.Pool{New: func() any { return new(codec) }}

// encode appends v to b.
func encode[T any](b []byte, v *T, fields func(*codec, *T)) []byte {
	c := encoders.Get().(*codec)
	c.b = b
	fields(c, v)
	b = c.b
	c.b = nil
	encoders.Put(c)
	return b
}

// decode returns the value in b. It returns fault.Invalid for bytes that encode does not make.
func decode[T any](b []byte, fields func(*codec, *T)) (T, error) {
	m := &struct { // one allocation for the codec and the value
		codec codec
		value T
	}{codec: codec{decoding: true, b: b}}
	fields(&m.codec, &m.value)
	return m.value, m.codec.end()
}

// end returns an error unless the whole message was decoded.
func (c *codec) end() error {
	if c.err == "" && c.off != len(c.b) {
		c.fail("trailing bytes")
	}
	if c.err != "" {
		return fault.New(fault.Invalid, "wire: malformed message: %s at byte %d of %d", c.err, c.off, len(c.b))
	}
	return nil
}

// fail records what is wrong with the message, unless an earlier error is recorded.
func (c *codec) fail(what string) {
	if c.err == "" {
		c.err = what
	}
}

// take returns the next n bytes of the input, or nil when there are fewer.
func (c *codec) take(n int) []byte {
	if c.err != "" || n < 0 || len(c.b)-c.off < n {
		c.fail("too short")
		return nil
	}
	p := c.b[c.off : c.off+n]
	c.off += n
	return p
}

// u8 encodes or decodes an integer of one byte.
func u8[T ~uint8](c *codec, v *T) {
	if !c.decoding {
		c.b = append(c.b, byte(*v))
	} else if p := c.take(1); p != nil {
		*v = T(p[0])
	}
}

// u16 encodes or decodes a little-endian integer of 2 bytes.
func u16[T ~uint16](c *codec, v *T) {
	if !c.decoding {
		c.b = binary.LittleEndian.AppendUint16(c.b, uint16(*v))
	} else if p := c.take(2); p != nil {
		*v = T(binary.LittleEndian.Uint16(p))
	}
}

// u32 encodes or decodes a little-endian integer of 4 bytes.
func u32[T ~uint32 | ~int32](c *codec, v *T) {
	if !c.decoding {
		c.b = binary.LittleEndian.AppendUint32(c.b, uint32(*v))
	} else if p := c.take(4); p != nil {
		*v = T(binary.LittleEndian.Uint32(p))
	}
}

// u64 encodes or decodes a little-endian integer of 8 bytes.
func u64[T ~uint64 | ~int64 | ~int](c *codec, v *T) {
	if !c.decoding {
		c.b = binary.LittleEndian.AppendUint64(c.b, uint64(*v))
	} else if p := c.take(8); p != nil {
		*v = T(binary.LittleEndian.Uint64(p))
	}
}

// id encodes or decodes an id of 16 bytes.
func id[T ~[16]byte](c *codec, v *T) {
	if !c.decoding {
		c.b = append(c.b, (*v)[:]...)
	} else {
		copy((*v)[:], c.take(16))
	}
}

// bool encodes or decodes a boolean as one byte.
func (c *codec) bool(v *bool) { c.bits(v) }

// bits encodes or decodes up to eight booleans in one byte, the first one in the lowest bit.
func (c *codec) bits(flags ...*bool) {
	var b uint8
	if !c.decoding {
		for i, f := range flags {
			if *f {
				b |= 1 << i
			}
		}
	}
	u8(c, &b)
	if !c.decoding {
		return
	}
	// The bits above those of flags must be zero.
	if b>>len(flags) != 0 {
		c.fail("unknown bits")
		return
	}
	for i, f := range flags {
		*f = b&(1<<i) != 0
	}
}

// appendLength encodes a length as an unsigned varint.
func (c *codec) appendLength(n int) { c.b = binary.AppendUvarint(c.b, uint64(n)) }

// length decodes a length, and refuses one that reaches beyond the end of the message. It allows
// one more than the remaining bytes, because the method bytes encodes n bytes with the length n+1.
func (c *codec) length() int {
	if c.err != "" {
		return 0
	}
	v, n := binary.Uvarint(c.b[c.off:])
	switch {
	case n <= 0:
		c.fail("malformed length")
		return 0
	case n > 1 && c.b[c.off+n-1] == 0: // a last byte of zero adds nothing, and each value has only one encoding
		c.fail("length with needless bytes")
		return 0
	}
	c.off += n
	if v > uint64(len(c.b)-c.off)+1 {
		c.fail("length beyond the end")
		return 0
	}
	return int(v)
}

// string encodes or decodes a string, with its length before it.
func (c *codec) string(v *string) {
	if !c.decoding {
		c.appendLength(len(*v))
		c.b = append(c.b, *v...)
		return
	}
	n := c.length()
	if n == 0 || c.take(n) == nil {
		return
	}
	if c.text == "" {
		c.text = string(c.b) // one allocation for all strings of the message
	}
	*v = c.text[c.off-n : c.off]
}

// bytes encodes or decodes a byte slice. It distinguishes nil from empty: the length 0 stands for
// nil, and n+1 for n bytes.
func (c *codec) bytes(v *[]byte) {
	if !c.decoding {
		if *v == nil {
			c.appendLength(0)
			return
		}
		c.appendLength(len(*v) + 1)
		c.b = append(c.b, *v...)
		return
	}
	n := c.length()
	if n == 0 {
		return
	}
	if p := c.take(n - 1); p != nil {
		*v = append(make([]byte, 0, len(p)), p...)
	}
}

// noTime stands for the zero time, which means "not set".
const noTime = math.MinInt64

// time encodes or decodes a time as milliseconds since 1970. A decoded time is in UTC.
func (c *codec) time(v *time.Time) {
	ms := int64(noTime)
	if !c.decoding && !v.IsZero() {
		ms = v.UnixMilli()
	}
	u64(c, &ms)
	if !c.decoding || ms == noTime {
		return
	}
	t := time.UnixMilli(ms).UTC()
	// Refuse a number that would not be encoded to the same bytes again.
	if t.IsZero() || t.UnixMilli() != ms {
		c.fail("time out of range")
		return
	}
	*v = t
}

// float encodes or decodes a float64 as its IEEE 754 bits.
func (c *codec) float(v *float64) {
	bits := math.Float64bits(*v)
	u64(c, &bits)
	*v = math.Float64frombits(bits)
}

// optional encodes or decodes a pointer that may be nil.
func optional[T any](c *codec, v **T, fields func(*codec, *T)) {
	set := *v != nil
	c.bool(&set)
	if !set {
		return
	}
	if c.decoding {
		*v = new(T)
	}
	fields(c, *v)
}

// list encodes or decodes a slice. An empty slice is decoded as nil.
func list[T any](c *codec, v *[]T, fields func(*codec, *T)) {
	if !c.decoding {
		c.appendLength(len(*v))
		for i := range *v {
			fields(c, &(*v)[i])
		}
		return
	}
	n := c.length()
	if n == 0 {
		return
	}
	// A malformed message may claim far too many elements. So the first allocation takes at most
	// four times the bytes that are left. That is enough for a valid list, unless its elements are
	// much larger than their encoding.
	var element T
	room := 4*(len(c.b)-c.off)/int(unsafe.Sizeof(element)) + 1
	l := make([]T, 0, min(n, room))
	for i := range n {
		l = append(l, element)
		fields(c, &l[i])
		if c.err != "" {
			return
		}
	}
	*v = l
}
