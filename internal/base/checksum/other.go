//go:build !amd64

package checksum

// updateWide processes nothing, because only amd64 has AVX-512.
func updateWide(crc uint32, b []byte) (_ uint32, rest []byte) { return crc, b }

// appendChunksAtOnce processes nothing, because only amd64 has assembly code for it.
func appendChunksAtOnce(dst, b []byte) (_, rest []byte) { return dst, b }
