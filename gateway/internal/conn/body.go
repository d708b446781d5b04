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

// A slow client may stall, or move a few bytes at a time, for stallTimeout. Whenever it has moved
// ProgressBytes, that time starts again. So a client that reads 2 KiB a second may read an object
// for days, and a client that reads a byte a second is cut off. An upload must also end before its
// guard expires.
const (
	stallTimeout  = 60 * time.Second
	ProgressBytes = 64 << 10
)

// RefusalTimeout limits how long the gateway tries to send its reply to a client that was cut off,
// and how long it waits for a request body that no handler wants.
const RefusalTimeout = 10 * time.Second

// readerLimits say how slowly a client may read a reply. The connection enforces them for all
// replies, so handlers set no write deadlines.
var readerLimits = slowreader.Limits{Bytes: ProgressBytes, Time: stallTimeout, Most: 3 * stallTimeout}

// Progress extends the deadline for reading from one connection while data arrives. Only one
// goroutine at a time may use it.
type Progress struct {
	rc    *http.ResponseController
	moved int64     // bytes that have arrived since the deadline was set
	last  time.Time // when the deadline was set
}

// Begin sets the first deadline of a transfer.
func (p *Progress) Begin(w http.ResponseWriter) {
	p.rc = http.NewResponseController(w)
	p.extend(time.Now())
}

// extend moves the read deadline to stallTimeout after now, and restarts the count of bytes.
func (p *Progress) extend(now time.Time) {
	p.moved = 0
	p.last = now
	// This fails only for the ResponseWriters of tests, which have no connection and need no
	// deadline.
	_ = p.rc.SetReadDeadline(now.Add(stallTimeout))
}

// Add counts n bytes that have arrived, and extends the read deadline after each ProgressBytes. It
// does so at most once a second, because setting a deadline takes a lock in the runtime.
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

// Received clears the read deadline when the body is complete. net/http sets the deadline for
// the next request.
func (p *Progress) Received() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetReadDeadline(time.Time{})
}

// failed sets a deadline for the reply after the body has broken off. It leaves the read deadline
// in place: net/http reads up to 256 KiB more before the next request, and would otherwise wait
// forever for a client that was cut off because it was slow.
func (p *Progress) failed() {
	if p.rc == nil {
		return
	}
	_ = p.rc.SetWriteDeadline(time.Now().Add(RefusalTimeout))
}

// Body wraps the body of a request. It counts the bytes that arrive, and extends the read deadline
// while they do. While it waits for the client, it pauses the request's permit in the fair queue,
// so that other requests can run.
type Body struct {
	io.ReadCloser
	Progress Progress
	Paces    throttle.Paces // the bandwidth limits that apply to the request
	Bytes    int64          // how many bytes were read
	End      time.Time      // when the body ended or broke off; zero until then
	Waited   time.Duration  // the total time spent waiting for the client
	Guard    Guard          // nil if nothing may abort the transfer

	permit *fair.Permit
	held   *held.Request

	// chunked is set for a body in chunked encoding. net/http returns from reading such a body only
	// when the buffer is full or a chunk ends.
	chunked bool
}

// Guard can abort a transfer by returning an error. Body calls Check after each read, so it must be
// cheap.
type Guard interface{ Check() error }

// NewBody returns the body of a request that the fair queue has admitted with permit.
func NewBody(r *http.Request, permit *fair.Permit, h *held.Request) Body {
	return Body{ReadCloser: r.Body, permit: permit, held: h, chunked: len(r.TransferEncoding) > 0}
}

// Read reads from the client, within the bandwidth limits and the deadline.
func (b *Body) Read(p []byte) (int, error) {
	b.permit.Pause()
	defer b.permit.Resume()
	if b.held.KeptWaiting() {
		// The request has waited for a service, so the delay is not the client's fault.
		b.Excuse()
	}

	// Keep the read small if b.Paces has limits on the bandwidth. Do the same for a chunked body:
	// net/http returns from its read only when the buffer is full or a chunk ends, which would hide
	// the progress of a slow client.
	if len(b.Paces) > 0 {
		p = p[:min(len(p), b.Paces.Piece())]
	}
	if b.chunked {
		p = p[:min(len(p), ProgressBytes/2)]
	}
	begin := Elapsed()
	n, err := b.ReadCloser.Read(p)
	b.Waited += Elapsed() - begin
	// b.Guard may abort the transfer. In that case, drop the bytes that were just read.
	if b.Guard != nil {
		if refused := b.Guard.Check(); refused != nil {
			n = 0
			err = refused
		}
	}

	// Account for the bytes that have arrived.
	if len(b.Paces) > 0 {
		b.Paces.Moved(n)
	}
	if n > 0 {
		b.held.Moved()
	}
	b.Bytes += int64(n)
	b.Progress.Add(n)

	// Record the end of the body once, and adjust the connection's deadlines.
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

// Elapsed returns the time since the process started, for measuring waits. It is cheaper than
// time.Now, which reads the wall clock as well as the monotonic clock.
func Elapsed() time.Duration { return time.Since(started) }

// Excuse restarts the read deadline, because the delay was the gateway's and not the client's. It
// implements [throttle.Client].
func (b *Body) Excuse() {
	if b.Progress.rc != nil && b.End.IsZero() {
		b.Progress.extend(time.Now())
	}
}
