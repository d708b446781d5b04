// Package keepalive keeps a client waiting for a request that takes long. As at Amazon, the client
// gets the status 200 and an XML declaration early, and then white space until the document
// follows. That document can be an error.
//
// A timer writes to the client, and only while [Reply.During] runs. A [Reply] has one mutex, under
// which the timer writes.
package keepalive

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

// filler is the white space that keeps the client waiting. It is long enough for clients that want
// one byte a second.
const filler = "  "

// Declaration begins the reply. The document that follows must not repeat it.
const Declaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

// Reply is the reply to a request that may take long.
type Reply struct {
	w     http.ResponseWriter
	agent string // the client's user agent
	pace  pace

	mu    sync.Mutex
	timer *time.Timer // nil unless During runs
	due   time.Time   // when the next keep-alive bytes must be sent
	sent  Sent
}

// Sent is what the client has got of a reply.
type Sent struct {
	Header http.Header // the headers that were sent; nil if the reply has not begun
	At     time.Time   // when the reply began
	Bytes  int64       // how many bytes of the body were sent
}

// New returns the reply to a request with these headers. The time until the first keep-alive bytes
// counts from this call.
func New(w http.ResponseWriter, request http.Header) *Reply {
	agent := agentOf(request)
	pace := paceFor(agent)
	return &Reply{w: w, agent: agent, pace: pace, due: time.Now().Add(pace.first)}
}

// During calls step, and sends keep-alive bytes until step returns. The first of them are preceded
// by the status 200 and by the headers that are set now. step must use neither the ResponseWriter
// nor its headers.
func (r *Reply) During(step func()) {
	r.mu.Lock()
	r.timer = time.AfterFunc(time.Until(r.due), r.sendKeepAlive)
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.timer.Stop()
		r.timer = nil
	}()
	step()
}

// Sent returns what was sent so far.
func (r *Reply) Sent() Sent {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sent
}

// sendKeepAlive is the timer's function. It sends the next keep-alive bytes, and restarts the
// timer.
func (r *Reply) sendKeepAlive() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer == nil { // the step ended while the timer fired
		return
	}
	text := filler
	if r.sent.Header == nil {
		r.begin()
		text = Declaration
	}

	// Ignore errors, because the work goes on even if the client has left. The writer reports its
	// error again at the end of the reply.
	n, _ := io.WriteString(r.w, text)
	_ = http.NewResponseController(r.w).Flush()
	r.sent.Bytes += int64(n)
	r.due = time.Now().Add(r.pace.between)
	r.timer.Reset(r.pace.between)
}

// begin sends the status 200 and the headers, and records them in r.sent. The caller holds r.mu.
func (r *Reply) begin() {
	h := r.w.Header()
	h.Set("Content-Type", "application/xml")
	h.Set("X-Accel-Buffering", "no") // by default, nginx would buffer the keep-alive bytes
	r.sent = Sent{Header: h.Clone(), At: time.Now()}
	r.w.WriteHeader(http.StatusOK)
}

// unattendedTime is how long work goes on after its client has left.
const unattendedTime = 15 * time.Minute

// Outlive returns the context for work that must be finished once the client has the status 200. A
// client that checks only the status leaves then, and believes that the work is done. So the
// context lasts for unattendedTime more. If the client leaves before it has the status, the context
// is cancelled at once.
func (r *Reply) Outlive(client context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(client))
	forget := context.AfterFunc(client, func() {
		defer cancel()
		if r.Sent().Header == nil {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(unattendedTime):
		}
	})
	return ctx, func() {
		forget()
		cancel()
	}
}
