// Package verified has a type for bytes that have matched a checksum. Code that must not handle
// other bytes takes that type, so the compiler refuses a buffer that was only read.
//
// Two rules are left to the callers. They pass a checksum that was stored before the bytes were
// read, and they do not change a buffer while they use its [Bytes].
package verified

import (
	"encoding/binary"

	"ostor/internal/base/checksum"
)

// Bytes have matched a checksum. The zero value is empty.
type Bytes struct{ b []byte }

// Mismatch says which bytes do not have their checksum.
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

// Chunks compares each checksum.ChunkBytes of b with their CRC32C in sums: 4 bytes, little endian.
func Chunks(b, sums []byte) (Bytes, *Mismatch) {
	var room [64]byte // enough for 1 MiB
	for i, all := 0, checksum.AppendChunks(room[:0], b); 4*i < len(all); i++ {
		if got, want := binary.LittleEndian.Uint32(all[4*i:]), binary.LittleEndian.Uint32(sums[4*i:]); got != want {
			return Bytes{}, &Mismatch{Offset: i * checksum.ChunkBytes, Want: want, Got: got}
		}
	}
	return Bytes{b}, nil
}

// ByServer returns bytes that an object server has verified, and has sent through a connection that
// notices damage.
func ByServer(b []byte) Bytes { return Bytes{b} }

// Data returns the bytes.
func (v Bytes) Data() []byte { return v.b }

// Len returns the number of bytes.
func (v Bytes) Len() int { return len(v.b) }

// Range returns n bytes from an offset on. They must be within Len: the rest of the buffer is not
// verified.
func (v Bytes) Range(offset, n int) Bytes { return Bytes{v.b[:len(v.b):len(v.b)][offset : offset+n]} }

// CRC32C computes a new checksum.
func (v Bytes) CRC32C() uint32 { return checksum.CRC32C(v.b) }
