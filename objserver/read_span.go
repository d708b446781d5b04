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
	cephRequest = 128 << 10
	minSpan     = 2 << 20 // a shorter span saves less than opening its descriptor costs
	maxSpan     = 32 << 20

	// spanBytes limits the total size of all spans. The cache of ceph-fuse has 200 MiB, and must
	// keep the bytes that it has read ahead until a download reads them. On average these are a
	// third of each span.
	spanBytes = 192 << 20

	// A client that takes slowPiece or longer for one piece gets no new span, because its bytes
	// would stay in the cache of ceph-fuse for long.
	slowPiece = 200 * time.Millisecond
)

// spanBudget is shared by the servers of a process, because they share the mount.
var spanBudget = semaphore.NewWeighted(spanBytes)

// span is a part of a download whose blocks are adjacent.
type span struct {
	begin, end int64         // offsets in the object
	users      int           // reference count: each fetch, and the rangeReader while it is in the span
	last       chan struct{} // closed when the newest read has ended; nil if none has begun

	// The reads of a span run one after the other, so these fields need no lock.
	fs     fsbackend.FS
	file   fsbackend.File // nil until the first read
	next   int64          // the offset in the file at which the last read has ended
	runEnd int64          // the offset in the file at which the present run is broken off
}

// spanRead is the read of one piece of a span. It waits for the read of the piece before it.
type spanRead struct {
	*span
	left        int64         // bytes from the piece to the end of the span
	after, done chan struct{} // closed when the previous read has ended, and when this read has
}

// joinSpan adds the piece that begins at an offset of the object to the current span, or to a new
// span. The piece lies in the current extent. joinSpan returns nil if the piece is read without a
// span.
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
	inSpan := &spanRead{r.span, r.span.end - at, r.span.last, make(chan struct{})}
	r.span.last = inSpan.done
	r.span.users++
	return inSpan
}

// newSpan returns a span that begins at an offset of the object. The span covers the adjacent
// blocks, or only the current block if the budget is short. newSpan returns nil if a span is not
// worthwhile, or does not fit into the budget.
func (r *rangeReader) newSpan(at int64) *span {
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

// adjacentEnd returns the offset in the object at which the row of adjacent blocks ends that begins
// with the current block. It stops at the end of the range, and before a span from at would exceed
// maxSpan.
func (r *rangeReader) adjacentEnd(at int64) int64 {
	for last, rest := r.current, r.extents; ; {
		end := last.Offset + last.Length
		if end >= r.end {
			return end
		}
		e, ok, err := rest.next() // findExtent will meet the same error, and report it
		if err != nil || !ok {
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

// readAt is a fsbackend.ReadFunc that reads through the span's own descriptor, in runs. If it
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
		if at != s.next || at == s.runEnd {
			s.beginRun(at, s.left-int64(n))
		}
		var got int
		got, err = s.file.ReadAt(b[n:min(int64(len(b)), s.runEnd-off)], at)
		n += got
		s.next = at + int64(got)
	}
	return n, err
}

// beginRun plans the longest run from the offset at that makes ceph-fuse read no more than left
// bytes. If the new run would continue the previous one, beginRun breaks the sequence by reading a
// byte of the previous run again.
func (s *span) beginRun(at, left int64) {
	// Reading the byte at-1 starts a new sequence, which the run continues. After reading the byte
	// at-2, the next request continues no sequence, so ceph-fuse reads nothing ahead.
	length := int64(cephRequest)
	back := int64(2)
	if left >= 2*cephRequest {
		length = 1 << (bits.Len64(uint64(left)) - 2)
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
