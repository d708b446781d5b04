package miniodrive

import (
	"slices"
	"time"

	"github.com/tinylib/msgp/msgp"
)

// decoder reads MessagePack. After its first error it returns zero values.
type decoder struct {
	rest []byte
	err  error
}

// next decodes one value with a function of package msgp. MessagePack's nil becomes the zero value.
func next[T any](d *decoder, read func([]byte) (T, []byte, error)) (value T) {
	switch {
	case d.err != nil:
	case msgp.IsNil(d.rest):
		d.rest = d.rest[1:]
	default:
		value, d.rest, d.err = read(d.rest)
	}
	return value
}

func (d *decoder) int() int64      { return next(d, msgp.ReadInt64Bytes) }
func (d *decoder) bool() bool      { return next(d, msgp.ReadBoolBytes) }
func (d *decoder) time() time.Time { return next(d, msgp.ReadTimeBytes) }

// bytes returns a string or binary data, without a copy.
func (d *decoder) bytes() []byte { return next(d, msgp.ReadMapKeyZC) }

// ints reads an array of integers.
func (d *decoder) ints() (all []int64) {
	for n := next(d, msgp.ReadArrayHeaderBytes); n > 0 && d.err == nil; n-- {
		all = append(all, d.int())
	}
	return all
}

// fields calls read for each key of a map. read must decode or skip the value.
func (d *decoder) fields(read func(name []byte)) {
	for n := next(d, msgp.ReadMapHeaderBytes); n > 0 && d.err == nil; n-- {
		read(d.bytes())
	}
}

func (d *decoder) skip() {
	if d.err == nil {
		d.rest, d.err = msgp.Skip(d.rest)
	}
}

// skipEmpty skips a value, and reports whether it was nil, false, 0 or empty.
func (d *decoder) skipEmpty() bool {
	value := d.rest
	d.skip()
	// These are the encodings of nil, false, 0, and of an empty string, binary, map and array.
	return slices.Contains([]string{"\xc0", "\xc2", "\x00", "\xa0", "\xc4\x00", "\x80", "\x90"},
		string(value[:len(value)-len(d.rest)]))
}
