package store

import (
	"testing"
	"testing/synctest"

	"ostor/internal/testkit/fake"
)

// TestResumeInFullSmallSegment starts a store whose only log segment is small and full. Begin must
// not need to write a record, or the service could not even answer reads.
func TestResumeInFullSmallSegment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		fsys.SetCapacity(2 * smallSegmentBytes)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.SegmentBytes = 1 << 20
		o.LogBytes = 8 << 20
		s := mustOpen(t, o)
		// Fill the segment to its end, with ever smaller values.
		for size := smallSegmentBytes / 2; size > 0; size /= 2 {
			for err := error(nil); err == nil; {
				_, err = timed(s, freeing("!", string(make([]byte, size-1))))
			}
		}

		// Resume the generation while there is no room at all.
		s.abandon()
		again := resumeOptions(fsys, 1)
		again.SegmentBytes = o.SegmentBytes
		again.LogBytes = o.LogBytes
		s = mustOpen(t, again)
		defer s.abandon()
		if err := s.Begin(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
