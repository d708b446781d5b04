package pools

import (
	"encoding/binary"

	"ostor/internal/base/checksum"
)

// chunkShift is the table with which AppendChunkCRC computes the CRC of two joined byte strings
// from their own CRCs, if the second string has ChunkBytes. For that, the first CRC must be
// advanced over ChunkBytes zeros. CRCs are linear over GF(2), so this takes one table look-up for
// each byte of the CRC.
//
// With the table, the checksums of a block and of a whole object need no further pass over the
// bytes.
var chunkShift = makeChunkShift()

// makeChunkShift computes a table that advances a CRC over ChunkBytes zeros. If byte i of the CRC
// has the value v, it contributes t[i][v] to the result. The contributions of the four bytes are
// combined by XOR.
func makeChunkShift() (t [4][256]uint32) {
	zeros := make([]byte, ChunkBytes)
	base := checksum.CRC32C(zeros)
	// bit[i] is the change in the result if bit i of the first CRC flips.
	var bit [32]uint32
	for i := range bit {
		bit[i] = checksum.Update(1<<i, zeros) ^ base
	}
	// t[i][v] combines these changes for the bits of v, as byte i of the first CRC.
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

// AppendChunkCRC returns the CRC32C of some bytes followed by the chunk b. crc is the CRC32C of the
// earlier bytes, and chunk is the CRC32C of b. b is only read if it is shorter than ChunkBytes.
func AppendChunkCRC(crc, chunk uint32, b []byte) uint32 {
	if len(b) != ChunkBytes {
		return checksum.Update(crc, b)
	}
	// Advance crc over the length of b, with one table look-up for each of the four bytes of crc.
	t := &chunkShift
	return t[0][byte(crc)] ^ t[1][byte(crc>>8)] ^ t[2][byte(crc>>16)] ^ t[3][crc>>24] ^ chunk
}

// JoinCRC returns the CRC32C of two joined byte strings. crc is the CRC32C of the first string, and
// next that of the second, which has n bytes. n is at most ChunkBytes.
func JoinCRC(crc, next uint32, n int64) uint32 {
	if n == ChunkBytes {
		return AppendChunkCRC(crc, next, zeroChunk[:]) // only the length of the slice matters
	}
	// CRCs are linear, as chunkShift explains. So advance the first CRC over n zeros. Then XOR out
	// the CRC of these zeros, and XOR in the CRC of the second string.
	return checksum.Update(crc, zeroChunk[:n]) ^ checksum.CRC32C(zeroChunk[:n]) ^ next
}

// BlockCRC returns the CRC32C of a payload of length bytes, from the checksums of its chunks: 4
// bytes each, little endian.
func BlockCRC(crcs []byte, length int64) (crc uint32) {
	if length > 0 {
		crc = binary.LittleEndian.Uint32(crcs)
	}
	// Join the checksum of each further chunk to that of the chunks before it.
	for off := int64(ChunkBytes); off < length; off += ChunkBytes {
		crc = JoinCRC(crc, binary.LittleEndian.Uint32(crcs[off/ChunkBytes*4:]), min(length-off, ChunkBytes))
	}
	return crc
}

var zeroChunk [ChunkBytes]byte
