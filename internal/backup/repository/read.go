package repository

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Blobs of one pack are read in one request if they are at most maxGap bytes apart, and all begin
// within maxSpan bytes of the first one.
const (
	maxGap  = 8 << 10
	maxSpan = 8 << 20
)

// Read returns the bytes of blobs. If a blob has no intact copy or does not match its checksum, its
// element is nil, and there is no error. The results use buffer as far as they fit. In buffer, each
// blob takes a few more bytes than its size.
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
		// A sum of zero means that the blob's checksum is unknown.
		if b.Sum != 0 && b.Sum != checksum.CRC32C(data[i]) {
			data[i] = nil
		}
	}
	return data, nil
}

// readRefs returns the bytes of blobs by their numbers, without comparing checksums. The element
// for a blob is nil if no copy of the blob is intact.
func (r *Repository) readRefs(ctx context.Context, refs []Ref, buffer []byte) ([][]byte, error) {
	blobs, err := r.readListed(ctx, refs, buffer)
	if err != nil || !r.sparse {
		return blobs, err
	}
	// A repository from OpenSparse knows only some packs, so search for those of the missing blobs.
	for i, ref := range refs {
		// The number 0 stands for a content that the store had lost before the backup, so no pack
		// has it.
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

// readListed reads blobs from the packs of the last listing. It tries the newest pack that covers
// each blob, then the next newest for the blobs that are still missing, and so on.
//
// A reader has no lock, so a prune can remove a pack that it wants to read. The replacement of that
// pack is durable by then (guarantee 3 in doc.go). So a missing pack is not yet a loss: readListed
// lists the packs again, and starts over.
func (r *Repository) readListed(ctx context.Context, refs []Ref, buffer []byte) ([][]byte, error) {
	if err := r.needPacks(ctx); err != nil {
		return nil, err
	}
	rd := reading{repo: r, refs: slices.Compact(slices.Sorted(slices.Values(refs))), buffer: buffer}
	rd.blobs = make([][]byte, len(rd.refs))
	const maxListings = 3
	// choice is the index among the packs that cover a blob, where 0 is the newest.
	for choice, listings := 0, 0; ; choice++ {
		spans, more, err := rd.plan(ctx, choice)
		if err == nil {
			err = each(ctx, spans, rd.readSpan)
		}
		// If a pack has gone, a prune has probably moved its blobs. Start again with a new listing,
		// unless the repository was opened with OpenSparse.
		if err == nil && rd.gone.Swap(false) && listings < maxListings && !r.sparse {
			// The loop's increment turns -1 into 0, which is the newest pack again.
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
	// After a failure of the local disk the list of packs is incomplete, so a blob may only seem to
	// have no pack.
	if err := r.Local.Err(); err != nil {
		return nil, err
	}

	// Return the blobs in the caller's order.
	blobs := make([][]byte, len(refs))
	for i, ref := range refs {
		blobs[i] = *rd.blob(ref)
	}
	return blobs, nil
}

// reading is the state of one call of readListed.
type reading struct {
	repo   *Repository
	refs   []Ref       // the numbers of the blobs to read, sorted and without duplicates
	blobs  [][]byte    // the bytes for each of refs; nil until the blob is read
	buffer []byte      // the part of the caller's buffer that is still unused
	gone   atomic.Bool // set when a listed pack turns out not to exist
}

// span is a range of a pack that is read with one request to the backend.
type span struct {
	pack  pack
	slots []slot // where the wanted blobs are in the pack, in ascending order
	data  []byte
}

// end returns the offset in the pack just after the span's last blob.
func (s *span) end() uint32 { return s.slots[len(s.slots)-1].offset + s.slots[len(s.slots)-1].length }

// takes reports whether the blob in the slot "at" of the pack p is close enough to be read as part
// of this span.
func (s *span) takes(p pack, at slot) bool {
	return s.pack == p && at.offset-s.end() <= maxGap && at.offset-s.slots[0].offset < maxSpan
}

// blob returns a pointer to the result for ref, which must be one of r.refs.
func (r *reading) blob(ref Ref) *[]byte {
	i, _ := slices.BinarySearch(r.refs, ref)
	return &r.blobs[i]
}

// plan returns the spans to read for the blobs that are still missing. Among the packs that cover a
// blob, it uses the one whose index is the parameter "choice", where 0 is the newest. The result
// "more" reports whether some blob has a further pack to try.
func (r *reading) plan(ctx context.Context, choice int) (spans []*span, more bool, err error) {
	for i, ref := range r.refs {
		packs := r.repo.covering(ref)
		if r.blobs[i] != nil || choice >= len(packs) {
			continue
		}
		p := packs[choice]
		more = more || choice+1 < len(packs)

		// Find the blob in the pack's table. Add it to the last span, or begin a new one.
		slots, err := r.repo.table(ctx, p)
		// Only a failure of the backend is an error. If the table is damaged or gone, the blob
		// stays missing, so that the next pack is tried.
		if err := r.note(err); err != nil {
			return nil, false, err
		}
		at, found := slices.BinarySearchFunc(slots, ref, func(s slot, ref Ref) int { return cmp.Compare(s.ref, ref) })
		if !found {
			continue
		}
		// A span is a range of one pack that is read at once. It takes a further blob only if that
		// blob is close enough.
		if len(spans) == 0 || !spans[len(spans)-1].takes(p, slots[at]) {
			spans = append(spans, &span{pack: p})
		}
		s := spans[len(spans)-1]
		s.slots = append(s.slots, slots[at])
	}

	// Give each span its memory, from the caller's buffer as long as that has room.
	for _, s := range spans {
		if n := int(s.end() - s.slots[0].offset); n <= len(r.buffer) {
			s.data = r.buffer[:n]
			r.buffer = r.buffer[n:]
		} else {
			s.data = make([]byte, n)
		}
	}
	return spans, more, nil
}

// readSpan reads a span with one request, and stores each of its blobs in the result. A blob that
// fails verification stays nil.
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

// note records whether err says that a pack has gone. It returns err only if the backend itself has
// failed. After damage, the blob stays nil, so that the next pack is tried.
func (r *reading) note(err error) error {
	if fault.KindOf(err) == fault.NotFound {
		r.gone.Store(true)
	}
	return unlessDamage(err)
}
