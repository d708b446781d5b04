package repository

import "encoding/binary"

// decoder reads varints and fields. After a failure it returns zeros.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) more() bool { return len(d.rest) > 0 }

func (d *decoder) fail() {
	d.rest = nil
	d.failed = true
}

// number reads an unsigned varint.
func (d *decoder) number() uint64 {
	n, width := binary.Uvarint(d.rest)
	if width <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[width:]
	return n
}

// signed reads a varint in zigzag encoding, as binary.AppendVarint writes it.
func (d *decoder) signed() int64 {
	n := d.number()
	return int64(n>>1) ^ -int64(n&1)
}

// sum reads a checksum of 4 bytes.
func (d *decoder) sum() uint32 {
	if len(d.rest) < 4 {
		d.fail()
		return 0
	}
	sum := binary.LittleEndian.Uint32(d.rest)
	d.rest = d.rest[4:]
	return sum
}

// field reads a length and that many bytes. The result shares its memory with the input.
func (d *decoder) field() []byte {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.fail()
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

// appendField appends the length of field and then its bytes, as decoder.field reads them.
func appendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}
