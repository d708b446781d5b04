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

// maxEarlyReads bounds the reads of a Store that run before their turn. Each may hold a connection
// to an object server.
const maxEarlyReads = 32

// stretch is what one part contributes to a range.
type stretch struct {
	size int64
	read func(context.Context, io.Writer) error
}

// relay writes stretches to a client, in order. While their servers are slower than the client, it
// starts the next reads early. Such a read waits in its first write until its turn comes. So the
// bytes stay in the buffers of the object server, and the gateway neither keeps nor copies them.
//
// The fields belong to the read whose turn it is.
type relay struct {
	ctx     context.Context
	client  io.Writer
	early   *atomic.Int32 // Store.earlyReads
	running sync.WaitGroup

	waiting []stretch // not started
	started []*leg    // before their turn
	ahead   int64     // bytes of started reads that the client has not taken
	window  readahead.Window
}

// leg is the read of one stretch, and the writer for it.
type leg struct {
	stretch
	relay   *relay
	begun   time.Time
	latency time.Duration // until the first bytes came
	writing bool
	ready   chan struct{} // closed when the turn of an early read has come; nil for others
	done    chan error    // of an early read; capacity 1
	early   earlyRequest  // of an early read whose request can be held
}

// earlyRequest keeps a read from being held before its turn, because the client still gets the
// bytes of others. The read fails instead, and is repeated in its turn.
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
	return r.readNow(l.stretch) // its server may have come back meanwhile
}

func (r *relay) readNow(s stretch) error {
	return s.read(readahead.With(r.ctx, r.window), &leg{stretch: s, relay: r, begun: time.Now()})
}

func (r *relay) take() stretch {
	next := r.waiting[0]
	r.waiting = r.waiting[1:]
	r.ahead += next.size
	return next
}

// startEarly starts the reads that begin within the window.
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
