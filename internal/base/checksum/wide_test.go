package checksum

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestLongInputs compares Update with the standard library, for every alignment of the input and
// every remainder of its length modulo foldBytes.
func TestLongInputs(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	data := make([]byte, 2<<20)
	_, _ = source.Read(data)
	for _, around := range []int{300, 16 << 10, 64 << 10, 1 << 20} {
		for n := around - 300; n < around+300; n++ {
			crc := uint32(source.Uint64())
			b := data[n%67:][:n] // the varying offset changes the alignment
			if got, want := Update(crc, b), crc32.Update(crc, castagnoli, b); got != want {
				t.Fatalf("%d bytes after %08x: got %08x, want %08x", n, crc, got, want)
			}
		}
	}
}

// TestChunks compares AppendChunks with the standard library, for inputs of up to nine whole chunks
// and a partial one. A byte that is already in the destination must stay.
func TestChunks(t *testing.T) {
	data := make([]byte, 10*ChunkBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for chunks := range 10 {
		for _, more := range []int{0, 1, ChunkBytes - 3} {
			// The varying offset of 0 to 3 bytes changes the alignment.
			b := data[chunks%4:][:chunks*ChunkBytes+more]
			want := []byte{7}
			for c := range slices.Chunk(b, ChunkBytes) {
				want = binary.LittleEndian.AppendUint32(want, crc32.Checksum(c, castagnoli))
			}
			if got := AppendChunks([]byte{7}, b); !bytes.Equal(got, want) {
				t.Errorf("%d bytes: got %x, want %x", len(b), got, want)
			}
		}
	}
}

// BenchmarkChunks compares AppendChunks with one CRC32C call per chunk, on data that does not fit
// into the processor's caches.
func BenchmarkChunks(b *testing.B) {
	data := bytes.Repeat([]byte{1}, 256<<20)
	sums := []byte(nil)
	b.Run("together", func(b *testing.B) {
		b.SetBytes(int64(len(data)))
		for b.Loop() {
			sums = AppendChunks(sums[:0], data)
		}
	})
	b.Run("in turn", func(b *testing.B) {
		b.SetBytes(int64(len(data)))
		for b.Loop() {
			for c := range slices.Chunk(data, ChunkBytes) {
				CRC32C(c)
			}
		}
	})
}

func BenchmarkCRC32C(b *testing.B) {
	chunk := make([]byte, 64<<10)
	for name, sum := range map[string]func([]byte) uint32{
		"ostor":    CRC32C,
		"standard": func(b []byte) uint32 { return crc32.Checksum(b, castagnoli) },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(chunk)))
			for b.Loop() {
				sum(chunk)
			}
		})
	}
}
