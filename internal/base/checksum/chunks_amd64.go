package checksum

import "golang.org/x/sys/cpu"

// appendChunksAtOnce does the work of AppendChunks for the start of b, four chunks at a time. It
// returns the extended dst, and the rest of b that it has not processed.
//
// It is faster than hash/crc32, which jumps between three positions in each 4 KiB. The processor's
// prefetcher does not follow those jumps, but it does follow four long sequential reads. With
// AVX-512 this function is not needed, because updateWide reads sequentially.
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

// fourChunks stores the CRC32C of each of the four chunks in b in sums, little endian.
//
//go:noescape
func fourChunks(sums *[16]byte, b *[4 * ChunkBytes]byte)
