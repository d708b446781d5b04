package gateway

import (
	"io"
	"net/http"
	"time"

	"ostor/gateway/internal/throttle"
	"ostor/internal/fair"
	"ostor/internal/stall"
)

// A slow client may stall, or move a few bytes at a time, for stallTimeout. Each progressBytes give
// it the same time again. So a client with 2 KiB a second may read an object for days, and one with
// a byte a second is cut off. Uploads must also end within guardTimeout.
const (
	stallTimeout   = 60 * time.Second
	progressBytes  = 64 << 10
	refusalTimeout = 10 * time.Second // for the reply to a client that was cut off
)

// readerLimits are those of all replies. The connection keeps them, so handlers set no deadlines
// for writing.
var readerLimits = stall.Limits{Bytes: progressBytes, Time: stallTimeout, Most: 3 * stallTimeout}

// progress extends the deadline for reading from one connection while data arrives. Only one
// goroutine at a time may use it.
type progress struct {
	rc    *http.ResponseController
	moved int64     // since the deadline was set
	last  time.Time // when it was set
}

// begin sets the first deadline of a transfer.
func (p *progress) begin(w http.ResponseWriter) {
	p.rc = http.NewResponseController(w)
	p.extend(time.Now())
}

func (p *progress) extend(now time.Time) {
	p.moved, p.last = 0, now
	// Writers without a connection, in tests, return an error. They need no deadline.
	_ = p.rc.SetReadDeadline(now.Add(stallTimeout))
}

// add counts n bytes. It sets deadlines at most once a second, because setting one takes a lock in
// the runtime.
func (p *progress) add(n int) {
	if p.rc == nil {
		return
	}
	if p.moved += int64(n); p.moved < progressBytes {
		return
	}
	if now := time.Now(); now.Sub(p.last) >= time.Second {
		p.extend(now)
	}
}

// received ends the deadline for reading when the body is complete. net/http sets the deadline for
// the next request.
func (p *progress) received() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetReadDeadline(time.Time{})
}

// failed is called when the body broke off. It keeps the deadline for reading: net/http reads up to
// 256 KiB more before the next request, and would otherwise wait forever for a client that was cut
// off because it was slow.
func (p *progress) failed() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetWriteDeadline(time.Now().Add(refusalTimeout))
}

// bodyReader is the body of a request as the client sends it. It extends the deadlines while bytes
// arrive, and counts them. Other requests run while it waits for the client.
type bodyReader struct {
	io.ReadCloser
	progress progress
	n        int64
	end      time.Time // when the body ended or broke off; zero before
	now      func() time.Time
	paces    throttle.Paces // limits of bandwidth
	place    *fair.Place
	chunked  bool // net/http returns from a read only when the buffer is full or a chunk ends
}

func (b *bodyReader) Read(p []byte) (int, error) {
	b.place.Pause()
	defer b.place.Resume()
	if len(b.paces) > 0 {
		p = p[:min(len(p), b.paces.Piece())]
	}
	if b.chunked {
		p = p[:min(len(p), progressBytes/2)]
	}
	n, err := b.ReadCloser.Read(p)
	if len(b.paces) > 0 {
		b.paces.Moved(n)
	}
	b.n += int64(n)
	b.progress.add(n)
	if err != nil && b.end.IsZero() {
		b.end = b.now()
		if err == io.EOF {
			b.progress.received()
		} else {
			b.progress.failed()
		}
	}
	return n, err
}

// Excuse implements [throttle.Client].
func (b *bodyReader) Excuse() {
	if b.progress.rc != nil && b.end.IsZero() {
		b.progress.extend(time.Now())
	}
}
