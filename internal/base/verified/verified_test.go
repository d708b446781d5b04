package verified

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"ostor/internal/base/checksum"
	"ostor/internal/testkit/testseed"
)

// TestMismatchGivesNoBytes changes the last byte of a buffer of four chunks. Both checks must then
// return an empty result, and describe the mismatch.
func TestMismatchGivesNoBytes(t *testing.T) {
	b := bytes.Repeat([]byte("0123456789"), 20_000)
	whole := checksum.CRC32C(b)
	sums := checksum.AppendChunks(nil, b)
	if v, wrong := Chunks(b, sums); wrong != nil || v.CRC32C() != whole {
		t.Fatalf("the right bytes give %+v", wrong)
	}
	b[len(b)-1]++
	if v, wrong := Chunks(b, sums); v.Len() > 0 || wrong == nil || wrong.Offset != 3*checksum.ChunkBytes {
		t.Errorf("Chunks gives %d bytes and %+v", v.Len(), wrong)
	}
	if v, wrong := Whole(b, whole); v.Len() > 0 || wrong == nil || wrong.Want != whole {
		t.Errorf("Whole gives %d bytes and %+v", v.Len(), wrong)
	}
}

// TestRangeEndsWithTheVerifiedBytes verifies the first five bytes of a longer buffer. A range that
// goes one byte further must panic.
func TestRangeEndsWithTheVerifiedBytes(t *testing.T) {
	buffer := []byte("right, wrong")
	v, _ := Whole(buffer[:5], checksum.CRC32C(buffer[:5]))
	defer func() {
		if recover() == nil {
			t.Error("a range has gone on into the buffer")
		}
	}()
	v.Range(1, 5)
}

// TestPatchGivesOnlyWhatWasPut puts random pieces into a Patch. After each piece, every possible
// range must be readable exactly if it has no gap.
func TestPatchGivesOnlyWhatWasPut(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	const size = 40
	data := bytes.Repeat([]byte{1, 2, 3, 4, 5}, size/5)
	all, _ := Whole(data, checksum.CRC32C(data))
	for range 100 {
		p := NewPatch(size)
		want := make([]byte, size) // the data has no zero, so a zero here marks a gap
		for range 12 {
			at := rnd.IntN(size - 6)
			n := 1 + rnd.IntN(6)
			p.Put(at, all.Range(at, n))
			copy(want[at:], data[at:][:n])
			for from := range size {
				for to := from + 1; to <= size; to++ {
					v, ok := p.Range(from, to-from)
					hasGap := slices.Contains(want[from:to], 0)
					if ok == hasGap {
						t.Fatalf("%v gives ok = %v from %d to %d", want, ok, from, to)
					}
					if ok && !bytes.Equal(v.Data(), data[from:to]) {
						t.Fatalf("%v gives %v from %d to %d", want, v.Data(), from, to)
					}
				}
			}
		}
		// Padded returns all bytes with zeros in the gaps, and the checksums of their chunks.
		if got, sums := p.Padded(); !bytes.Equal(got, want) || !bytes.Equal(sums, checksum.AppendChunks(nil, want)) {
			t.Fatalf("%v is padded to %v", want, got)
		}
	}
}
