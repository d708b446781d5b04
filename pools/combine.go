package pools

import (
	"encoding/binary"

	"ostor/internal/base/checksum"
)

// chunkShift computes the CRC of two joined byte strings from their CRCs, for a second string of
// ChunkBytes. The CRC of the first string must be moved past the second, as if the second were
// zeros. CRCs are linear over GF(2), so for a fixed length that is one table look-up per byte of
// the CRC.
//
// This saves a second and third pass over the bytes of large objects, for the checksums of the
// block and of the whole object.
var chunkShift = makeChunkShift()

func makeChunkShift() (t [4][256]uint32) {
	zeros := make([]byte, ChunkBytes)
	base := checksum.CRC32C(zeros)
	var bit [32]uint32
	for i := range bit {
		bit[i] = checksum.Update(1<<i, zeros) ^ base
	}
	for i := range t {
		for v := range t[i] {
			for j := range 8 {
				if v>>j&1 != 0 {
					t[i][v] ^= bit[8*i+j]
				}
			}
		}
	}
	return t
}

// AppendChunkCRC returns the CRC32C of some bytes followed by a chunk. crc is the CRC32C of the
// bytes before, chunk the CRC32C of b. b is only read if it is shorter than ChunkBytes.
func AppendChunkCRC(crc, chunk uint32, b []byte) uint32 {
	if len(b) != ChunkBytes {
		return checksum.Update(crc, b)
	}
	t := &chunkShift
	return t[0][byte(crc)] ^ t[1][byte(crc>>8)] ^ t[2][byte(crc>>16)] ^ t[3][crc>>24] ^ chunk
}

// JoinCRC returns the CRC32C of some bytes followed by n others, at most ChunkBytes. crc covers the
// bytes before, and next covers the others.
func JoinCRC(crc, next uint32, n int64) uint32 {
	if n == ChunkBytes {
		return AppendChunkCRC(crc, next, zeroChunk[:])
	}
	// As in chunkShift: a change of the first CRC changes the result by its shifted value.
	return checksum.Update(crc, zeroChunk[:n]) ^ checksum.CRC32C(zeroChunk[:n]) ^ next
}

// BlockCRC returns the CRC32C of a payload of length bytes, from the checksums of its chunks: 4
// bytes each, little endian.
func BlockCRC(crcs []byte, length int64) (crc uint32) {
	if length > 0 {
		crc = binary.LittleEndian.Uint32(crcs)
	}
	for off := int64(ChunkBytes); off < length; off += ChunkBytes {
		crc = JoinCRC(crc, binary.LittleEndian.Uint32(crcs[off/ChunkBytes*4:]), min(length-off, ChunkBytes))
	}
	return crc
}

var zeroChunk [ChunkBytes]byte
