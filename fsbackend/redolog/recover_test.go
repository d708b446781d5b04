package redolog

import (
	"encoding/binary"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// staleFile has other bytes in the host's cache than on the storage.
type staleFile struct {
	fsbackend.File
	stored, cached []byte
}

func (f staleFile) ReadUncachedAt(p []byte, _ int64) (int, error) { return copy(p, f.stored), nil }
func (f staleFile) ReadAt(p []byte, _ int64) (int, error)         { return copy(p, f.cached), nil }

// TestStaleCacheHidesNoNewerSegment lets a newer ostor reuse a segment. If recovery trusted the old
// header in the cache, it would silently skip the segment's records.
func TestStaleCacheHidesNoNewerSegment(t *testing.T) {
	t.Parallel()
	header := SegmentHeader{Home: 1, Number: 1, Sequence: 1, SizeBytes: MinSegmentBytes, Generation: 1, First: 1}
	newer := header.append(nil)
	const versionOffset = 8
	binary.LittleEndian.PutUint32(newer[versionOffset:], formatVersion+1)
	for name, cached := range map[string][]byte{
		"an older header": header.append(nil),
		"no header":       make([]byte, SegmentHeaderBytes),
	} {
		if h, err := newestHeader(staleFile{stored: newer, cached: cached}); !fault.IsNewer(err) {
			t.Errorf("with %s in the cache: got %+v, %v", name, h, err)
		}
	}
}
