package cluster

import "encoding/binary"

// FormatTags is the first byte of AttrTags. gateway/FORMAT.md describes the value.
const FormatTags = 1

// HasTag reports whether tags, the encoded value of AttrTags, has a tag with this key and value.
func HasTag(tags []byte, key, value string) bool {
	if len(tags) == 0 || tags[0] != FormatTags {
		return false
	}
	for tags = tags[1:]; len(tags) > 0; {
		k, rest, _ := CutString(tags) // if this fails, rest is nil and the next call fails too
		v, rest, ok := CutString(rest)
		if !ok {
			return false
		}
		if string(k) == key && string(v) == value {
			return true
		}
		tags = rest
	}
	return false
}

// CutString returns the first string of b, which has its length in front as a varint, and the bytes
// behind it. ok is false if b is malformed.
func CutString(b []byte) (s, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	return b[size:][:n], b[size:][n:], true
}
