package pools

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"ostor/internal/base/checksum"
)

func TestBlockCRC(t *testing.T) {
	t.Parallel()
	r := rand.NewChaCha8([32]byte{1})
	for _, n := range []int{1, ChunkBytes - 1, ChunkBytes, ChunkBytes + 1, 3 * ChunkBytes, 5*ChunkBytes + 777} {
		b := make([]byte, n)
		_, _ = r.Read(b)
		var crcs []byte
		for chunk := range slices.Chunk(b, ChunkBytes) {
			crcs = binary.LittleEndian.AppendUint32(crcs, checksum.CRC32C(chunk))
		}
		got := BlockCRC(crcs, int64(n))
		if want := checksum.CRC32C(b); got != want {
			t.Errorf("%d bytes: %08x, want %08x", n, got, want)
		}
	}
}
