package objserver

import (
	"math/bits"
	"time"

	"golang.org/x/sync/semaphore"

	"ostor/fsbackend"
)

// ceph-fuse asks an OSD for each 128 KiB on its own, unless it has read them ahead. It reads ahead
// while each read of a descriptor begins where the last one ended, and doubles the length each
// time. After a run of 2^n bytes it has asked for about 2^(n+1).
//
// Left alone, it would read far into the next objects of a pool file. So a download reads each
// span, a row of adjacent blocks, in order and through its own descriptor. It breaks off the run
// when ceph-fuse has asked for the whole span. Only the cost depends on this, and not the bytes.
const (
	cephRequest = 128 << 10
	minSpan     = 2 << 20 // shorter ones save less than their descriptor costs
	maxSpan     = 32 << 20

	// The cache of ceph-fuse has 200 MiB, and must keep what it has read ahead until it is read.
	// That is a third of each span on average, and takes long if the client is slow.
	spanBytes = 192 << 20
	slowPiece = 200 * time.Millisecond // in the hands of the client
)

// spanBudget is shared by the servers of a process, because they share the mount.
var spanBudget = semaphore.NewWeighted(spanBytes)

// span is a part of a download whose blocks are adjacent.
type span struct {
	begin, end int64         // in the object
	users      int           // the rangeReader while it is in the span, and its fetches
	last       chan struct{} // closed when the newest read has ended; nil = none has begun

	// The reads take turns at these.
	fs           fsbackend.FS
	file         fsbackend.File // nil until the first read
	next, runEnd int64          // in the file
}

// spanRead is the turn of one piece in a span.
type spanRead struct {
	*span
	left        int64 // bytes from the piece to the end of the span
	after, done chan struct{}
}

// joinSpan returns the turn of the piece that begins at an offset of the object, in the current
// extent. It returns nil if the piece is read on its own.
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

// adjacentEnd returns how far the object goes on in the next blocks of the same file.
func (r *rangeReader) adjacentEnd(at int64) int64 {
	for last, rest := r.current, r.extents; ; {
		end := last.Offset + last.Length
		if end >= r.end {
			return end
		}
		e, ok, err := rest.next() // findExtent reports the error
		if err != nil || !ok || e.Addr.FileID != last.Addr.FileID || e.Addr.Block != last.Addr.Block+1 ||
			end+e.Length-at > maxSpan {
			return end
		}
		last = e
	}
}

// leaveSpan closes a span after its last user.
func (r *reader) leaveSpan(s *span) {
	if s == nil {
		return
	}
	s.users--
	if s.users > 0 {
		return
	}
	if r.timeout > 0 {
		go s.close() // ends when the mount answers
	} else {
		s.close()
	}
}

func (s *span) close() {
	<-s.last
	if s.file != nil {
		_ = s.file.Close() // it was only read
	}
	spanBudget.Release(s.end - s.begin)
}

// wait returns when the read before this one has ended.
func (s *spanRead) wait() {
	if s.after != nil {
		<-s.after
	}
}

// readAt is a fsbackend.ReadFunc.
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

// beginRun plans the longest run that lets ceph-fuse read no more than the left bytes. To break off
// the run before it, it reads a byte of that run again.
func (s *span) beginRun(at, left int64) {
	length, back := int64(cephRequest), int64(2) // a request that follows no other reads nothing ahead
	if left >= 2*cephRequest {
		length = 1 << (bits.Len64(uint64(left)) - 2)
		back = 1
	}
	if at == s.next {
		_, _ = s.file.ReadAt(make([]byte, 1), at-back) // the next read reports an error
	}
	s.runEnd = at + length
}

// readBackwards is a fsbackend.ReadFunc after which ceph-fuse reads nothing ahead. After an error
// it returns no bytes.
func readBackwards(f fsbackend.File, b []byte, off int64) (int, error) {
	for end := len(b); end > 0; end -= cephRequest {
		begin := max(0, end-cephRequest)
		if n, err := f.ReadAt(b[begin:end], off+int64(begin)); n < end-begin {
			return 0, err
		}
	}
	return len(b), nil
}
