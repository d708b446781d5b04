package redolog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// maxGuesses limits how many sequence numbers Salvage tries for a segment with a damaged header.
const maxGuesses = 1 << 12

// Salvage calls fn for every valid record in the segments of generation home, also after damage.
// dir is the generation's directory. The records come in no particular order. A payload is valid
// during the call. An error of fn ends Salvage, and so does a segment of a newer ostor.
//
// The checksum of a record depends on the sequence number in its segment's header. When a header is
// damaged, Salvage tries the sequence numbers that no other segment has. It returns the number of
// lost segments, which could not be read, or have content but neither a valid header nor a valid
// record.
func Salvage(fsys fsbackend.FS, dir string, home uint64, fn func(*Record) error) (lost int, err error) {
	names, err := fsys.List(dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return 0, nil
		}
		return 0, fault.Wrap(fault.Unavailable, err, "redolog: list %s", dir)
	}

	// Read the headers, and collect the sequence numbers of the valid ones.
	var segs []Segment
	used := map[uint64]bool{}
	newest := uint64(0)
	for _, name := range names {
		n, ok := ParseSegmentName(name)
		if !ok {
			continue
		}
		s := Segment{Dir: dir, Number: n}
		if err := s.readHeader(fsys, home); fault.IsNewer(err) {
			return lost, err
		} else if err != nil && !errors.Is(err, fault.Corrupt) {
			lost++
			continue
		}
		segs = append(segs, s)
		if s.Valid {
			used[s.Header.Sequence] = true
			newest = max(newest, s.Header.Sequence)
		}
	}

	// Segments with damaged headers may be newer than all the others. So raise the highest sequence
	// number to try by the number of segments.
	newest += uint64(len(segs))
	for i := range segs {
		n, err := segs[i].salvage(fsys, home, newest, used, fn)
		lost += n
		if err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// salvage calls fn for every valid record of one segment. newest is the highest sequence number
// that the segment can have, and the map "used" has the sequence numbers of the other segments. The
// result "lost" is 1 if the segment is lost, and otherwise 0.
func (s *Segment) salvage(
	fsys fsbackend.FS, home, newest uint64, used map[uint64]bool, fn func(*Record) error,
) (lost int, err error) {
	b, free, err := readAll(fsys, s.Name(), s.SizeBytes)
	if err != nil {
		return 1, nil //nolint:nilerr // counted as lost; other segments may be readable
	}
	defer free()

	hasHeader := s.Valid
	if !hasHeader && len(b) > HeaderBytes {
		hasHeader = s.guessHeader(b, home, newest, used)
	}
	if !hasHeader {
		// A segment that has only zeroes was never used, so nothing is lost.
		if len(bytes.TrimLeft(b, "\x00")) > 0 {
			lost++
		}
		return lost, nil
	}

	// Try each aligned offset, so that the records after a damaged one are found too.
	seed := s.Header.seed()
	for off := HeaderBytes; off+RecordHeaderBytes <= len(b); {
		r, size, ok := decodeRecord(b[off:], seed)
		if !ok {
			off += recordAlign
			continue
		}
		// Pass a copy, so that r does not escape to the heap. That would cost an allocation for
		// each offset, and most offsets have no record.
		found := r
		if err := fn(&found); err != nil {
			return lost, err
		}
		off += max(size, recordAlign)
		off = (off + recordAlign - 1) &^ (recordAlign - 1) // Round up to the alignment.
	}
	return lost, nil
}

// guessHeader reconstructs a damaged header in s.Header. b is the segment's content. A record's
// checksum depends on the sequence number, so guessHeader tries sequence numbers downwards from the
// parameter "newest", until one of the segment's first records is valid. It does not accept a
// number that another segment has. It reports whether it has found a number.
func (s *Segment) guessHeader(b []byte, home, newest uint64, used map[uint64]bool) bool {
	// Find the first few offsets that look like records.
	const maxCandidates = 4
	var candidates []int
	for off := HeaderBytes; off+RecordHeaderBytes <= len(b) && len(candidates) < maxCandidates; off += recordAlign {
		if binary.LittleEndian.Uint32(b[off:]) == recordMagic {
			candidates = append(candidates, off)
		}
	}
	for tries := 0; newest > 0 && tries < maxGuesses; newest, tries = newest-1, tries+1 {
		h := SegmentHeader{Home: home, Number: s.Number, Sequence: newest}
		seed := h.seed()
		for _, off := range candidates {
			if _, _, ok := decodeRecord(b[off:], seed); ok && !used[newest] {
				s.Header = h
				return true
			}
		}
	}
	return false
}
