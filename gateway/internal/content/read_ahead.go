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

// relay writes the portions of a range that lie in different parts (stretches) to a client, in
// order. While their servers are slower than the client, it starts the next reads early. Such a
// read blocks in its first write until all earlier reads are done. So the bytes stay in the buffers
// of the object server, and the gateway neither keeps nor copies them.
//
// A relay needs no lock: only the one read that may write to the client uses its fields.
type relay struct {
	ctx     context.Context
	client  io.Writer
	early   *atomic.Int32 // points to Store.earlyReads, which counts reads started ahead of time
	running sync.WaitGroup

	waiting []stretch // the portions of the range whose reads have not started
	started []*leg    // reads that were started early, and may not write to the client yet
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

	// These fields are set only for a read that was started ahead of time.
	ready chan struct{} // closed when the read may write to the client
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

// Begin holds the client's request, but only once all reads before this one are done. Until then it
// returns false.
func (r *earlyRequest) Begin(service uint64) bool {
	select {
	case <-r.ready:
		return r.Request.Begin(service)
	default:
		return false
	}
}

// readStretches writes the portions of a range that lie in consecutive parts to w, in order. It may
// start later reads ahead of time.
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

	// After an error, reads that were started ahead may be left. Stop them, and take them off the
	// Store's count.
	cancel()
	r.running.Wait()
	r.early.Add(-int32(len(r.started)))
	return err
}

// releaseNext lets the read of the next part write to the client, and waits until that read is
// done.
func (r *relay) releaseNext() error {
	if len(r.started) == 0 {
		return r.readNow(r.take())
	}
	next := r.started[0]
	r.started = r.started[1:]
	r.early.Add(-1)
	close(next.ready)
	if err := <-next.done; err == nil || next.writing {
		return err
	}
	// The read was started ahead of time, and failed before it wrote anything. Retry it, because
	// its server may be back.
	return r.readNow(next.stretch)
}

// readNow reads the requested bytes of one part in the calling goroutine, and writes them to the
// client.
func (r *relay) readNow(s stretch) error {
	return s.read(readahead.With(r.ctx, r.window), &leg{stretch: s, relay: r, begun: time.Now()})
}

// take removes the next read from the list of those that have not started, and adds its size to the
// bytes that are on their way.
func (r *relay) take() stretch {
	next := r.waiting[0]
	r.waiting = r.waiting[1:]
	r.ahead += next.size
	return next
}

// startEarly starts the reads of the following parts, as far as they begin within the read-ahead
// window. It stops when the Store has maxEarlyReads such reads.
func (r *relay) startEarly() {
	// The window exceeds readahead.Start only for a slow source and a client that keeps up.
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

// Write passes bytes to the client. If the read was started ahead of time, its first write waits
// until all earlier reads are done.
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

	// Adapt the read-ahead window to the server's latency and the client's speed.
	begin := time.Now()
	n, err := r.client.Write(p)
	if err == nil {
		r.ahead -= int64(n)
		r.window.Observe(n, l.latency, time.Since(begin))
		r.startEarly()
	}
	return n, err
}
