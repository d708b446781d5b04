package repository

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Blobs of one pack are read together if they are at most maxGap apart.
const (
	maxGap  = 8 << 10
	maxSpan = 8 << 20
)

// Read returns the bytes of blobs. One that no intact copy has, or that does not have its sum, is
// nil, and no error. The result is in buffer as far as it fits. Each blob needs some more bytes
// than it has.
func (r *Repository) Read(ctx context.Context, blobs []Blob, buffer []byte) ([][]byte, error) {
	refs := make([]Ref, len(blobs))
	for i, b := range blobs {
		refs[i] = b.Ref
	}
	data, err := r.readRefs(ctx, refs, buffer)
	if err != nil {
		return nil, err
	}
	for i, b := range blobs {
		if b.Sum != 0 && b.Sum != checksum.CRC32C(data[i]) {
			data[i] = nil
		}
	}
	return data, nil
}

// readRefs returns nil for a blob of which no copy is intact.
func (r *Repository) readRefs(ctx context.Context, refs []Ref, buffer []byte) ([][]byte, error) {
	blobs, err := r.readListed(ctx, refs, buffer)
	if err != nil || !r.sparse {
		return blobs, err
	}
	for i, ref := range refs {
		if blobs[i] != nil || ref == 0 {
			continue
		}
		blobs[i], err = r.search(ctx, ref)
		if err != nil {
			return nil, err
		}
	}
	return blobs, nil
}

// readListed tries the newest pack that covers each blob, then the next one for the blobs that are
// still missing, and so on.
//
// A reader has no lock, so a prune can remove a pack under it. The replacement is durable by then
// (guarantee 3). So a missing pack leads to a new listing, and is not yet a loss.
func (r *Repository) readListed(ctx context.Context, refs []Ref, buffer []byte) ([][]byte, error) {
	if err := r.needPacks(ctx); err != nil {
		return nil, err
	}
	rd := reading{repo: r, refs: slices.Compact(slices.Sorted(slices.Values(refs))), buffer: buffer}
	rd.blobs = make([][]byte, len(rd.refs))
	for choice, listings := 0, 0; ; choice++ {
		spans, more, err := rd.plan(ctx, choice)
		if err == nil {
			err = each(ctx, spans, rd.readSpan)
		}
		if err == nil && rd.gone.Swap(false) && listings < 3 && !r.sparse { // the writer has moved its blobs
			choice = -1
			more = true
			listings++
			err = r.refreshPacks(ctx)
		}
		if err != nil {
			return nil, err
		}
		if !more {
			break
		}
	}
	if err := r.Local.Err(); err != nil { // otherwise a blob would seem to have no pack
		return nil, err
	}
	blobs := make([][]byte, len(refs))
	for i, ref := range refs {
		blobs[i] = *rd.blob(ref)
	}
	return blobs, nil
}

// reading is one call of Read.
type reading struct {
	repo   *Repository
	refs   []Ref // ascending
	blobs  [][]byte
	buffer []byte
	gone   atomic.Bool // a pack of the listing does not exist
}

// span is one request to the backend.
type span struct {
	pack  pack
	slots []slot
	data  []byte
}

func (s *span) end() uint32 { return s.slots[len(s.slots)-1].offset + s.slots[len(s.slots)-1].length }

func (s *span) takes(p pack, at slot) bool {
	return s.pack == p && at.offset-s.end() <= maxGap && at.offset-s.slots[0].offset < maxSpan
}

func (r *reading) blob(ref Ref) *[]byte {
	i, _ := slices.BinarySearch(r.refs, ref)
	return &r.blobs[i]
}

// plan looks for each missing blob in one of the packs that cover it. more says that there is
// another choice.
func (r *reading) plan(ctx context.Context, choice int) (spans []*span, more bool, err error) {
	for i, ref := range r.refs {
		packs := r.repo.covering(ref)
		if r.blobs[i] != nil || choice >= len(packs) {
			continue
		}
		p := packs[choice]
		more = more || choice+1 < len(packs)
		slots, err := r.repo.table(ctx, p)
		if err := r.note(err); err != nil {
			return nil, false, err
		}
		at, found := slices.BinarySearchFunc(slots, ref, func(s slot, ref Ref) int { return cmp.Compare(s.ref, ref) })
		if !found {
			continue
		}
		if len(spans) == 0 || !spans[len(spans)-1].takes(p, slots[at]) {
			spans = append(spans, &span{pack: p})
		}
		s := spans[len(spans)-1]
		s.slots = append(s.slots, slots[at])
	}
	for _, s := range spans {
		if n := int(s.end() - s.slots[0].offset); n <= len(r.buffer) {
			s.data, r.buffer = r.buffer[:n], r.buffer[n:]
		} else {
			s.data = make([]byte, n)
		}
	}
	return spans, more, nil
}

func (r *reading) readSpan(ctx context.Context, s *span) error {
	start := s.slots[0].offset
	if err := r.repo.readAt(ctx, s.pack.file, s.data, int64(start)); err != nil {
		return r.note(err)
	}
	sealer := r.repo.sealerOf(s.pack.file)
	for _, at := range s.slots {
		*r.blob(at.ref), _ = sealer.open(s.data[at.offset-start:][:at.length], pieceBlob, uint64(at.ref))
	}
	return nil
}

// note returns only errors of the backend. After damage the blob stays nil, for the next choice.
func (r *reading) note(err error) error {
	if fault.KindOf(err) == fault.NotFound {
		r.gone.Store(true)
	}
	return unlessDamage(err)
}
