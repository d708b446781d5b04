package content

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/readahead"
)

// maxEarlyReads bounds how many reads of a Store run early, that is, while the client still gets
// the bytes of earlier parts. Each of them may occupy a connection to an object server.
const maxEarlyReads = 32

// stretch is the portion of a requested range that lies in one part, with the function that reads
// it.
type stretch struct {
	size int64
	read func(context.Context, io.Writer) error
}

// relay writes stretches to a client, in order. While their servers are slower than the client, it
// starts the next reads early. Such a read waits in its first write until its turn comes. So the
// bytes stay in the buffers of the object server, and the gateway neither keeps nor copies them.
//
// A relay needs no lock: only the read whose turn it is uses its fields.
type relay struct {
	ctx     context.Context
	client  io.Writer
	early   *atomic.Int32 // points to Store.earlyReads
	running sync.WaitGroup

	waiting []stretch // the stretches whose reads have not started
	started []*leg    // the early reads that wait for their turn
	ahead   int64     // bytes of started reads that the client has not taken
	window  readahead.Window
}

// leg is the read of one stretch. It is also the writer to which that read sends its bytes.
type leg struct {
	stretch
	relay   *relay
	begun   time.Time
	latency time.Duration // how long the first bytes took to arrive
	writing bool          // the read has begun to write to the client

	// These fields are set only for an early read.
	ready chan struct{} // closed when the read's turn has come
	done  chan error    // receives the read's result; capacity 1
	early earlyRequest  // set if the client's request can be held
}

// earlyRequest wraps the client's request for an early read. It refuses to be held before the
// read's turn, because the client is still getting the bytes of earlier parts. The early read fails
// instead, and is repeated when its turn comes.
type earlyRequest struct {
	hold.Request
	ready <-chan struct{}
}

func (r *earlyRequest) Begin(service uint64) bool {
	select {
	case <-r.ready:
		return r.Request.Begin(service)
	default:
		return false
	}
}

// readStretches writes the stretches to w, in order.
func (s *Store) readStretches(ctx context.Context, stretches []stretch, w io.Writer) error {
	if len(stretches) == 1 {
		return stretches[0].read(ctx, w)
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &relay{ctx: ctx, client: w, early: &s.earlyReads, waiting: stretches}
	var err error
	for err == nil && len(r.started)+len(r.waiting) > 0 {
		err = r.releaseNext()
	}
	cancel()
	r.running.Wait()
	r.early.Add(-int32(len(r.started)))
	return err
}

// releaseNext lets the next stretch write to the client, and waits until it is done.
func (r *relay) releaseNext() error {
	if len(r.started) == 0 {
		return r.readNow(r.take())
	}
	l := r.started[0]
	r.started = r.started[1:]
	r.early.Add(-1)
	close(l.ready)
	if err := <-l.done; err == nil || l.writing {
		return err
	}
	// The early read failed before it wrote anything. Retry it, because its server may be back.
	return r.readNow(l.stretch)
}

// readNow reads a stretch in the calling goroutine.
func (r *relay) readNow(s stretch) error {
	return s.read(readahead.With(r.ctx, r.window), &leg{stretch: s, relay: r, begun: time.Now()})
}

// take removes the next stretch from the waiting ones, and counts its bytes as started.
func (r *relay) take() stretch {
	next := r.waiting[0]
	r.waiting = r.waiting[1:]
	r.ahead += next.size
	return next
}

// startEarly starts the reads of the stretches that begin within the read-ahead window.
func (r *relay) startEarly() {
	for len(r.waiting) > 0 && r.window > readahead.Start && r.ahead < int64(r.window) {
		if r.early.Add(1) > maxEarlyReads {
			r.early.Add(-1)
			return
		}
		next := r.take()
		ctx := readahead.With(r.ctx, r.window)
		l := &leg{stretch: next, relay: r, begun: time.Now(), ready: make(chan struct{}), done: make(chan error, 1)}
		r.started = append(r.started, l)
		if request := hold.Of(ctx); request != nil {
			l.early = earlyRequest{request, l.ready}
			ctx = hold.With(ctx, &l.early)
		}
		r.running.Go(func() { l.done <- next.read(ctx, l) })
	}
}

// Write passes bytes to the client. The first write of an early read waits for the read's turn.
func (l *leg) Write(p []byte) (int, error) {
	r := l.relay
	if !l.writing {
		l.latency = time.Since(l.begun)
		if l.ready != nil {
			select {
			case <-l.ready:
			case <-r.ctx.Done():
				return 0, r.ctx.Err()
			}
		}
		l.writing = true
	}
	begin := time.Now()
	n, err := r.client.Write(p)
	if err == nil {
		r.ahead -= int64(n)
		r.window.Observe(n, l.latency, time.Since(begin))
		r.startEarly()
	}
	return n, err
}
