package objserver

import (
	"math/bits"
	"time"

	"golang.org/x/sync/semaphore"

	"ostor/fsbackend"
)

// ceph-fuse asks an OSD for each 128 KiB separately, unless it has read them ahead. It reads ahead
// while each read of a descriptor begins where the last one ended, and doubles the length each
// time. Such a sequence of reads is a run. After a run of 2^n bytes, ceph-fuse has asked for about
// 2^(n+1).
//
// Left alone, ceph-fuse would read far into the next objects of a pool file. So a download reads
// each span, a row of adjacent blocks, in order and through its own descriptor. It breaks off the
// run when ceph-fuse has asked for the whole span. This only affects the cost of a download, and
// never which bytes it gets.
const (
	cephRequest = 128 << 10 // the size of one request of ceph-fuse to Ceph's servers
	minSpan     = 2 << 20   // a shorter span is not worth opening a file descriptor of its own
	maxSpan     = 32 << 20

	// spanBytes limits the total size of the spans, the rows of adjacent blocks, that downloads are
	// reading. The cache of ceph-fuse has 200 MiB, and must keep the bytes that it has read ahead
	// until a download reads them. On average these waiting bytes are a third of each span.
	spanBytes = 192 << 20

	// If a client takes slowPiece or longer to accept one piece, ceph-fuse is not made to read
	// further blocks ahead for it, because their bytes would stay in its cache for long.
	slowPiece = 200 * time.Millisecond
)

// spanBudget limits the bytes that downloads let ceph-fuse read ahead. The servers of a process
// share it, because they share the mount.
var spanBudget = semaphore.NewWeighted(spanBytes)

// span is a part of a download whose blocks are adjacent in one file. On ceph-fuse it is read in
// order through a descriptor of its own, so that ceph-fuse reads it ahead.
type span struct {
	begin, end int64         // the offsets in the object at which the span begins and ends
	users      int           // the references to the span: one per fetch, and one from the rangeReader
	last       chan struct{} // closed when the newest read has ended; nil if none has begun

	// The reads of a span run one after the other, so these fields need no lock.
	fs   fsbackend.FS
	file fsbackend.File // the span's own descriptor; nil until the first read
	next int64          // the offset in the file at which the last read has ended
	// The offset in the file at which the current run of consecutive reads ends: see beginRun.
	runEnd int64
}

// spanRead is the read of one piece of a span. It waits for the read of the piece before it.
type spanRead struct {
	*span
	left int64 // bytes from the piece to the end of the span
	// The channel "after" is closed when the previous read has ended, and "done" when this read has
	// ended.
	after, done chan struct{}
}

// joinSpan adds the piece that begins at an offset of the object to the current span, the row of
// adjacent blocks that ceph-fuse reads ahead, or to a new span. The piece lies in the current
// extent. joinSpan returns nil if the piece is read without a span.
func (r *rangeReader) joinSpan(at int64) *spanRead {
	if r.span != nil && at >= r.span.end {
		r.leaveSpan(r.span)
		r.span = nil
	}
	if r.span == nil {
		r.span = r.newSpan(at)
		if r.span == nil {
			return nil
		}
	}

	// Chain the read behind the previous one of the span, so that they run in order.
	bytesLeft := r.span.end - at
	previousDone := r.span.last
	inSpan := &spanRead{r.span, bytesLeft, previousDone, make(chan struct{})}
	r.span.last = inSpan.done
	r.span.users++
	return inSpan
}

// newSpan returns a span, a row of blocks for ceph-fuse to read ahead, that begins at an offset of
// the object. It covers the adjacent blocks, or only the current block if spanBudget is short.
// newSpan returns nil if a span is not worthwhile, or does not fit into spanBudget.
func (r *rangeReader) newSpan(at int64) *span {
	// Spans are only for ceph-fuse, and not for a slow client, whose bytes would stay in the cache
	// for long.
	if r.mount.cephFUSE == nil || r.lastWrite >= slowPiece {
		return nil
	}
	for _, end := range []int64{r.adjacentEnd(at), r.current.Offset + r.current.Length} {
		end = min(end, r.end)
		if end-at >= minSpan && spanBudget.TryAcquire(end-at) {
			return &span{begin: at, end: end, users: 1, fs: r.mount.cephFUSE}
		}
	}
	return nil
}

// adjacentEnd follows the blocks that lie side by side in one file, beginning with the current
// block, and returns the offset in the object at which they end. It stops at the end of the range,
// and before the distance from the offset at would exceed maxSpan.
func (r *rangeReader) adjacentEnd(at int64) int64 {
	// rest is a copy of the iterator, so looking ahead does not advance r.extents.
	for last, rest := r.current, r.extents; ; {
		end := last.Offset + last.Length
		if end >= r.end {
			return end
		}
		e, ok, err := rest.next()
		if err != nil || !ok { // findExtent will meet the same error, and report it
			return end
		}
		isAdjacent := e.Addr.FileID == last.Addr.FileID && e.Addr.Block == last.Addr.Block+1
		if !isAdjacent || end+e.Length-at > maxSpan {
			return end
		}
		last = e
	}
}

// leaveSpan drops a reference to a span, and closes the span if that was the last one. s may be
// nil.
func (r *reader) leaveSpan(s *span) {
	if s == nil {
		return
	}
	s.users--
	if s.users > 0 {
		return
	}
	if r.timeout > 0 {
		go s.close() // the mount may hang, and the caller must not wait for it
	} else {
		s.close()
	}
}

// close waits for the last read of the span, closes its descriptor, and returns its bytes to
// spanBudget.
func (s *span) close() {
	<-s.last
	if s.file != nil {
		_ = s.file.Close() // the file was only read, so an error loses nothing
	}
	spanBudget.Release(s.end - s.begin)
}

// wait returns when the read before this one has ended.
func (s *spanRead) wait() {
	if s.after != nil {
		<-s.after
	}
}

// readAt is a fsbackend.ReadFunc that reads through the span's own descriptor. It reads in runs,
// sequences of consecutive reads whose length determines how far ceph-fuse reads ahead. If it
// cannot open the file, it uses the shared descriptor.
func (s *spanRead) readAt(shared fsbackend.File, b []byte, off int64) (n int, err error) {
	if s.file == nil {
		f, err := s.fs.OpenRead(shared.Name())
		if err != nil {
			return shared.ReadAt(b, off)
		}
		s.file = f
	}
	for n < len(b) && err == nil {
		at := off + int64(n)
		// Begin a new run if this read does not continue the last one, or if the run is complete.
		if at != s.next || at == s.runEnd {
			s.beginRun(at, s.left-int64(n))
		}
		var got int
		// Read no further than the end of the run.
		got, err = s.file.ReadAt(b[n:min(int64(len(b)), s.runEnd-off)], at)
		n += got
		s.next = at + int64(got)
	}
	return n, err
}

// beginRun plans a run, a sequence of consecutive reads from the offset at. After a run of 2^n
// bytes, ceph-fuse has read about twice as many, so beginRun chooses the longest run for which
// ceph-fuse stays within the number of bytes in the parameter "left". If the new run would continue
// the previous one, beginRun breaks the sequence by reading a byte of the previous run again.
func (s *span) beginRun(at, left int64) {
	// The byte that is read again is at the offset at-back. Reading the byte at-1 starts a new
	// sequence, which the run continues. After reading the byte at-2, the next request continues no
	// sequence, so ceph-fuse reads nothing ahead.
	length := int64(cephRequest)
	back := int64(2)
	if left >= 2*cephRequest {
		length = 1 << (bits.Len64(uint64(left)) - 2) // the largest power of two that is at most left/2
		back = 1
	}
	if at == s.next {
		_, _ = s.file.ReadAt(make([]byte, 1), at-back) // if the mount fails, the next read reports that
	}
	s.runEnd = at + length
}

// readBackwards is a fsbackend.ReadFunc that reads from the end of b to its start, so that
// ceph-fuse reads nothing ahead. After an error it returns no bytes.
func readBackwards(f fsbackend.File, b []byte, off int64) (int, error) {
	for end := len(b); end > 0; end -= cephRequest {
		begin := max(0, end-cephRequest)
		if n, err := f.ReadAt(b[begin:end], off+int64(begin)); n < end-begin {
			return 0, err
		}
	}
	return len(b), nil
}
