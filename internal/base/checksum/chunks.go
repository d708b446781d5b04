package checksum

import (
	"encoding/binary"
	"slices"
)

// ChunkBytes is the size of the chunks of [AppendChunks].
const ChunkBytes = 64 << 10

// AppendChunks appends the CRC32C of each chunk of b to dst, 4 bytes each, little endian. The last
// chunk may be shorter. For bytes that are not in a cache of the processor, such as those of a
// direct read, it is up to three times as fast as [CRC32C].
func AppendChunks(dst, b []byte) []byte {
	dst, b = appendChunksAtOnce(dst, b)
	for chunk := range slices.Chunk(b, ChunkBytes) {
		dst = binary.LittleEndian.AppendUint32(dst, CRC32C(chunk))
	}
	return dst
}
