package checksum

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

const (
	foldBytes = 256 // the size of four AVX-512 registers
	// minWideBytes is the smallest input for which AVX-512 is used. The processor takes
	// microseconds to power up its AVX-512 units, which would slow down small requests.
	minWideBytes = 16 << 10
)

var hasWide = cpu.X86.HasAVX512F && cpu.X86.HasAVX512VPCLMULQDQ && cpu.X86.HasSSE42

// foldFactors are the multipliers for the two halves of a 16-byte block. They move the block
// forward by foldBytes without changing the CRC.
var foldFactors = [2]uint64{powerOfX(8*foldBytes + 32), powerOfX(8*foldBytes - 32)}

// updateWide continues crc over the start of b with AVX-512, and returns the rest of b that it has
// not processed.
func updateWide(crc uint32, b []byte) (_ uint32, rest []byte) {
	if len(b) < minWideBytes || !hasWide {
		return crc, b
	}
	n := len(b) &^ (foldBytes - 1) // rounded down to a multiple of foldBytes

	// fold works on the CRC register, which holds the checksum with all bits inverted.
	return ^fold(^crc, b[:n], &foldFactors), b[n:]
}

// powerOfX returns x^n modulo the polynomial, in the bit order of a carry-less multiplication.
func powerOfX(n int) uint64 {
	// The bits are in reverse order, so the highest bit stands for x^0. Each round multiplies by x.
	r := uint32(1) << 31
	for range n {
		// If the bit for x^31 is shifted out, reduce the result by the polynomial.
		r = (r >> 1) ^ ((r & 1) * crc32.Castagnoli)
	}
	return uint64(r) << 1
}

// fold continues a CRC register over b. The length of b must be a multiple of foldBytes, and at
// least 2*foldBytes.
//
//go:noescape
func fold(crc uint32, b []byte, factors *[2]uint64) uint32
