// Package checksum computes the checksums of stored data. All of them are CRC32C (Castagnoli).
//
// Long inputs use AVX-512 where the processor has it. hash/crc32 and klauspost/crc32 1.3 use it
// only for the IEEE polynomial; BenchmarkCRC32C shows the difference. All other inputs go to
// hash/crc32, which uses the CRC instructions of amd64 and arm64.
package checksum

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CRC32C returns the CRC32C of b.
func CRC32C(b []byte) uint32 { return Update(0, b) }

// Update returns the CRC32C of a longer input: first the bytes whose checksum is crc, then b.
func Update(crc uint32, b []byte) uint32 {
	crc, b = updateWide(crc, b)
	return crc32.Update(crc, castagnoli, b)
}
