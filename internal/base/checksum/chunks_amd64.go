package checksum

import "golang.org/x/sys/cpu"

// appendChunksAtOnce is AppendChunks for the start of b. It returns the bytes that it has left.
//
// hash/crc32 jumps between three places in each 4 KiB, which the prefetcher of the processor does
// not follow. It does follow four long runs, and so does it with the one run of updateWide.
func appendChunksAtOnce(dst, b []byte) (_, rest []byte) {
	if hasWide || !cpu.X86.HasSSE42 {
		return dst, b
	}
	for ; len(b) >= 4*ChunkBytes; b = b[4*ChunkBytes:] {
		var sums [16]byte
		fourChunks(&sums, (*[4 * ChunkBytes]byte)(b))
		dst = append(dst, sums[:]...)
	}
	return dst, b
}

//go:noescape
func fourChunks(sums *[16]byte, b *[4 * ChunkBytes]byte)
