package conn

import (
	"io"
	"net/http"
	"time"

	"ostor/gateway/internal/held"
	"ostor/gateway/internal/slowreader"
	"ostor/gateway/internal/throttle"
	"ostor/internal/base/fair"
)

// A slow client may stall, or move a few bytes at a time, for stallTimeout. Each ProgressBytes give
// it the same time again. So a client with 2 KiB a second may read an object for days, and one with
// a byte a second is cut off. An upload must also end before its guard expires.
const (
	stallTimeout  = 60 * time.Second
	ProgressBytes = 64 << 10
)

// RefusalTimeout is the time for the reply to a client that was cut off, and for a body that no
// handler wants.
const RefusalTimeout = 10 * time.Second

// readerLimits apply to all replies. The connection keeps them, so handlers set no deadlines for
// writing.
var readerLimits = slowreader.Limits{Bytes: ProgressBytes, Time: stallTimeout, Most: 3 * stallTimeout}

// Progress extends the deadline for reading from one connection while data arrives. Only one
// goroutine at a time may use it.
type Progress struct {
	rc    *http.ResponseController
	moved int64     // since the deadline was set
	last  time.Time // when it was set
}

// Begin sets the first deadline of a transfer.
func (p *Progress) Begin(w http.ResponseWriter) {
	p.rc = http.NewResponseController(w)
	p.extend(time.Now())
}

func (p *Progress) extend(now time.Time) {
	p.moved = 0
	p.last = now
	// Writers without a connection, in tests, return an error. They need no deadline.
	_ = p.rc.SetReadDeadline(now.Add(stallTimeout))
}

// Add counts n bytes. It sets deadlines at most once a second, because setting one takes a lock in
// the runtime.
func (p *Progress) Add(n int) {
	if p.rc == nil {
		return
	}
	p.moved += int64(n)
	if p.moved < ProgressBytes {
		return
	}
	if now := time.Now(); now.Sub(p.last) >= time.Second {
		p.extend(now)
	}
}

// Received ends the deadline for reading when the body is complete. net/http sets the deadline for
// the next request.
func (p *Progress) Received() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetReadDeadline(time.Time{})
}

// failed is called when the body broke off. It keeps the deadline for reading: net/http reads up to
// 256 KiB more before the next request, and would otherwise wait forever for a client that was cut
// off because it was slow.
func (p *Progress) failed() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetWriteDeadline(time.Now().Add(RefusalTimeout))
}

// Body is the body of a request as the client sends it. It extends the deadlines while bytes
// arrive, and counts them. Other requests run while it waits for the client.
type Body struct {
	io.ReadCloser
	Progress Progress
	Paces    throttle.Paces // limits of bandwidth
	Bytes    int64          // that were read
	End      time.Time      // when the body ended or broke off; zero before
	Waited   time.Duration  // for the client
	Guard    Guard          // nil = none

	permit  *fair.Permit
	held    *held.Request
	chunked bool // net/http returns from a read only when the buffer is full or a chunk ends
}

// Guard can end a transfer. It is asked after each read, so it must be cheap.
type Guard interface{ Check() error }

// NewBody returns the body of a request that has a place in the queue.
func NewBody(r *http.Request, permit *fair.Permit, h *held.Request) Body {
	return Body{ReadCloser: r.Body, permit: permit, held: h, chunked: len(r.TransferEncoding) > 0}
}

func (b *Body) Read(p []byte) (int, error) {
	b.permit.Pause()
	defer b.permit.Resume()
	if b.held.KeptWaiting() {
		b.Excuse()
	}
	if len(b.Paces) > 0 {
		p = p[:min(len(p), b.Paces.Piece())]
	}
	if b.chunked {
		p = p[:min(len(p), ProgressBytes/2)]
	}
	begin := Elapsed()
	n, err := b.ReadCloser.Read(p)
	b.Waited += Elapsed() - begin
	if b.Guard != nil {
		if refused := b.Guard.Check(); refused != nil {
			n = 0
			err = refused
		}
	}
	if len(b.Paces) > 0 {
		b.Paces.Moved(n)
	}
	if n > 0 {
		b.held.Moved()
	}
	b.Bytes += int64(n)
	b.Progress.Add(n)
	if err != nil && b.End.IsZero() {
		b.End = time.Now()
		if err == io.EOF {
			b.Progress.Received()
		} else {
			b.Progress.failed()
		}
	}
	return n, err
}

var started = time.Now()

// Elapsed returns a time for measuring waits. It reads one clock, and time.Now reads two.
func Elapsed() time.Duration { return time.Since(started) }

// Excuse gives the client its time anew, because the gateway has kept it waiting. It implements
// [throttle.Client].
func (b *Body) Excuse() {
	if b.Progress.rc != nil && b.End.IsZero() {
		b.Progress.extend(time.Now())
	}
}
