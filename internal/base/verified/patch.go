package verified

import (
	"slices"

	"ostor/internal/base/checksum"
)

// Patch collects verified pieces of a range of bytes. The gaps between the pieces are zeros, and
// only Padded ever returns them.
type Patch struct {
	b     []byte
	spans []span // the verified ranges of b; no two of them overlap or touch
}

type span struct{ from, to int }

// NewPatch returns a Patch for a range of n bytes, of which none is filled in yet.
func NewPatch(n int) *Patch { return &Patch{b: make([]byte, n)} }

// PatchOf returns a Patch whose whole range is filled with the bytes of v. It shares their buffer.
func PatchOf(v Bytes) *Patch { return &Patch{v.b, []span{{0, len(v.b)}}} }

// Len returns the length of the whole range, including the gaps.
func (p *Patch) Len() int { return len(p.b) }

// Put copies verified bytes into the range at offset.
func (p *Patch) Put(offset int, v Bytes) {
	copy(p.b[offset:][:len(v.b)], v.b)

	// Record the piece as verified, merged with all spans that it overlaps or touches.
	joined := span{offset, offset + len(v.b)}
	p.spans = slices.DeleteFunc(p.spans, func(s span) bool {
		touches := s.from <= joined.to && joined.from <= s.to
		if touches {
			joined = span{min(s.from, joined.from), max(s.to, joined.to)}
		}
		return touches
	})
	p.spans = append(p.spans, joined)
}

// Range returns the n bytes at offset. ok is false if they include a gap, or if n is not positive.
func (p *Patch) Range(offset, n int) (v Bytes, ok bool) {
	covers := func(s span) bool { return s.from <= offset && offset+n <= s.to }
	if n <= 0 || !slices.ContainsFunc(p.spans, covers) {
		return Bytes{}, false
	}
	return Bytes{p.b[offset : offset+n]}, true
}

// Padded returns the whole range with zeros in its gaps, and new checksums for its chunks. If the
// new checksums differ from the old ones, whoever stores them must also record that the bytes are
// not the original ones.
func (p *Patch) Padded() (data, sums []byte) { return p.b, checksum.AppendChunks(nil, p.b) }
