// Package verified has a type for bytes that have matched a checksum. Code that must not handle
// unverified bytes takes that type, so the compiler refuses a buffer that was read but not checked.
//
// Two rules are left to the callers. They pass a checksum that was stored before the bytes were
// read, and they do not change a buffer while they use its [Bytes].
package verified

import (
	"encoding/binary"
	"slices"

	"ostor/internal/base/checksum"
)

// Bytes is a buffer whose content has matched a checksum. The zero value is empty.
type Bytes struct{ b []byte }

// Mismatch describes bytes that do not match their checksum.
type Mismatch struct {
	Offset    int
	Want, Got uint32
}

// Whole compares b with its CRC32C.
func Whole(b []byte, want uint32) (Bytes, *Mismatch) {
	if got := checksum.CRC32C(b); got != want {
		return Bytes{}, &Mismatch{Want: want, Got: got}
	}
	return Bytes{b}, nil
}

// Chunks compares each chunk of b, of checksum.ChunkBytes, with its CRC32C in sums. sums has 4
// bytes for each chunk, little endian.
func Chunks(b, sums []byte) (Bytes, *Mismatch) {
	var room [64]byte // the checksums of 1 MiB fit without an allocation
	computed := checksum.AppendChunks(room[:0], b)
	// Each checksum has 4 bytes.
	for i := range len(computed) / 4 {
		got := binary.LittleEndian.Uint32(computed[4*i:])
		want := binary.LittleEndian.Uint32(sums[4*i:])
		if got != want {
			return Bytes{}, &Mismatch{Offset: i * checksum.ChunkBytes, Want: want, Got: got}
		}
	}
	return Bytes{b}, nil
}

// ByServer marks b as verified without a check. Use it only for bytes that an object server has
// verified, and has sent through a connection that detects damage.
func ByServer(b []byte) Bytes { return Bytes{b} }

// Data returns the bytes.
func (v Bytes) Data() []byte { return v.b }

// Len returns the number of bytes.
func (v Bytes) Len() int { return len(v.b) }

// Range returns the n bytes at offset. It panics if they go beyond Len, because the rest of the
// buffer is not verified.
func (v Bytes) Range(offset, n int) Bytes {
	return Bytes{slices.Clip(v.b)[offset : offset+n]}
}

// CRC32C computes a new checksum.
func (v Bytes) CRC32C() uint32 { return checksum.CRC32C(v.b) }
