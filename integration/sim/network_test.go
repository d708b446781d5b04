package sim

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/rpc"
)

// network connects the processes of a world. Bytes take time. A partition delays them until it
// ends. Now and then a connection breaks, before or after the last bytes have arrived. Then a
// request or its reply is lost, and clients repeat it if they may.
type network struct {
	w *world

	mu        sync.Mutex
	listeners map[string]*listener
}

// listener accepts connections for a process.
type listener struct {
	p     *process
	addr  address
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

type address string

func (a address) Network() string { return "sim" }
func (a address) String() string  { return string(a) }

// listen opens an address for a process. It accepts connections until Close, or until the process
// dies.
func (n *network) listen(p *process, addr string) *listener {
	l := &listener{p: p, addr: address(addr), conns: make(chan net.Conn), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[addr] = l
	return l
}

// Accept waits for a connection. A frozen process gets it only when it runs again.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, l.p.pause()
	case <-l.done:
	case <-l.p.dead:
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

// dialer returns the function with which a process connects.
func (n *network) dialer(p *process) rpc.Dialer {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if err := p.pause(); err != nil {
			return nil, err
		}
		n.mu.Lock()
		l := n.listeners[addr]
		n.mu.Unlock()
		if l == nil {
			return nil, syscall.ECONNREFUSED
		}
		// Wait for the trip to the listener, and for the end of any partition. n.w.hop returns the
		// time of the trip, and n.delay the time for which a partition still lasts.
		for {
			select {
			case <-time.After(max(n.delay(p, l.p), n.w.hop(p, l.p))):
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			case <-p.dead:
				return nil, errDead
			}
			if n.delay(p, l.p) <= 0 {
				break
			}
		}
		if l.p.isDead() {
			return nil, syscall.ECONNREFUSED
		}

		// Make a stream for each direction, and hand the server's end to the listener.
		there := newStream()
		here := newStream()
		client := &simConn{n: n, p: p, peer: l.p, in: here, out: there}
		server := &simConn{n: n, p: l.p, peer: p, in: there, out: here}
		select {
		case l.conns <- server:
			return client, nil
		case <-l.done:
			return nil, syscall.ECONNREFUSED
		case <-l.p.dead:
			return nil, syscall.ECONNREFUSED
		case <-p.dead:
			return nil, errDead
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// delay returns for how much longer a partition separates two processes.
func (n *network) delay(a, b *process) time.Duration {
	if a.h == b.h {
		return 0
	}
	return max(a.h.isolatedFor(), b.h.isolatedFor())
}

// isolatedFor returns for how much longer the host is cut off from the network.
func (h *host) isolatedFor() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.up {
		// Nobody knows when the host will be back, so make the caller ask again soon.
		return unit / 4
	}
	return time.Until(h.isolated)
}

// hop returns a random time for which a write travels through the network. Most of these times are
// very short, but during faults a few are longer than a lease.
func (w *world) hop(a, b *process) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	// One trip in 1000 takes up to 12N, and one in 50 up to N/10.
	switch r := w.rnd.Float64(); {
	case r < 0.001 && time.Now().Before(w.end()):
		return time.Duration(w.rnd.Int64N(int64(12 * unit)))
	case r < 0.02:
		return time.Duration(w.rnd.Int64N(int64(unit / 10)))
	}
	return time.Duration(1 + w.rnd.Int64N(int64(unit/2000)))
}

// stream is one direction of a connection.
type stream struct {
	mu     sync.Mutex
	chunks []chunk
	closed bool
	reset  bool          // the connection has broken, so the reader gets an error
	read   time.Time     // deadline of the reader
	write  time.Time     // deadline of the writer
	wake   chan struct{} // tells a waiting reader that the stream has changed
}

// chunk is the bytes of one write, on their way to the reader.
type chunk struct {
	b  []byte
	at time.Time // time of arrival
}

func newStream() *stream { return &stream{wake: make(chan struct{}, 1)} }

// changed wakes the reader of the stream. The caller holds mu.
func (s *stream) changed() {
	pause.Wake(s.wake)
}

// close ends the stream. The reader gets the remaining bytes and then EOF, or with reset an error
// at once.
func (s *stream) close(reset bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if reset {
		s.reset = true
		s.chunks = nil
	}
	s.changed()
}

// simConn is one end of a connection from process p to process peer.
type simConn struct {
	n       *network
	p, peer *process
	in, out *stream
}

var _ net.Conn = (*simConn)(nil)

// Read waits until bytes have arrived, the connection has ended, or the deadline has passed. A
// frozen process reads nothing.
func (c *simConn) Read(b []byte) (int, error) {
	for {
		if err := c.p.pause(); err != nil {
			return 0, err
		}
		// If no bytes have arrived, "wait" is the time until the next try.
		n, wait, err := c.take(b)
		if n > 0 || err != nil {
			return n, err
		}
		timer := time.NewTimer(wait)
		select {
		case <-c.in.wake:
		case <-timer.C:
		case <-c.p.dead:
		case <-c.peer.dead:
			// The peer has died. Its host closes the connection after a short delay, but only if
			// the host itself is reachable.
			select {
			case <-time.After(unit / 100):
			case <-c.p.dead:
			}
			if c.peer.h.answers() {
				const reset = false
				c.in.close(reset)
			} else if wait > unit/2 {
				// The host is unreachable, so check again in a while.
				select {
				case <-time.After(unit / 2):
				case <-c.p.dead:
				}
			}
		}
		timer.Stop()
	}
}

// take copies bytes that have arrived into b. If there are none, it returns how long to wait before
// the next try, or the error with which the stream has ended.
func (c *simConn) take(b []byte) (n int, wait time.Duration, err error) {
	cut := c.n.delay(c.p, c.peer)
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	wait = time.Hour // the wait if the stream is empty; a write wakes the reader earlier
	switch {
	case s.reset:
		return 0, 0, syscall.ECONNRESET
	case len(s.chunks) > 0:
		first := &s.chunks[0]
		// The bytes arrive when their trip is over, and no partition separates the hosts.
		wait = max(first.at.Sub(now), cut)
		if wait <= 0 {
			n = copy(b, first.b)
			first.b = first.b[n:]
			if len(first.b) == 0 {
				s.chunks = s.chunks[1:]
			}
			return n, 0, nil
		}
	case s.closed:
		return 0, 0, io.EOF
	}

	// Wait no longer than until the reader's deadline.
	if !s.read.IsZero() {
		left := s.read.Sub(now)
		if left <= 0 {
			return 0, 0, os.ErrDeadlineExceeded
		}
		wait = min(wait, left)
	}
	return 0, wait, nil
}

// Write sends bytes to the peer. Now and then it breaks the connection, and the bytes may or may
// not arrive.
func (c *simConn) Write(b []byte) (int, error) {
	if err := c.p.pause(); err != nil {
		return 0, err
	}
	w := c.n.w

	// Decide whether the connection breaks, and whether and when the bytes arrive.
	breakChance := 0.0008 * w.faultRate
	if w.hint == hintBreaks {
		breakChance = 0.01
	}
	breaks := w.faulty() && w.chance(breakChance)
	arrives := !breaks || w.chance(0.5)
	at := time.Now().Add(w.hop(c.p, c.peer))
	s := c.out
	s.mu.Lock()
	if s.closed || s.reset {
		s.mu.Unlock()
		return 0, syscall.EPIPE
	}
	// s.write is the writer's deadline, or zero if there is none.
	if !s.write.IsZero() && !time.Now().Before(s.write) {
		s.mu.Unlock()
		return 0, os.ErrDeadlineExceeded
	}
	if n := len(s.chunks); n > 0 && s.chunks[n-1].at.After(at) { // bytes arrive in order
		at = s.chunks[n-1].at
	}
	if arrives {
		s.chunks = append(s.chunks, chunk{append([]byte(nil), b...), at})
		s.changed()
	}
	s.mu.Unlock()
	if breaks {
		w.n.broken.Add(1)
		// The peer gets the bytes and then EOF, or a reset if they are lost. This end gets a reset.
		s.close(!arrives)
		c.in.close(true)
		return 0, syscall.ECONNRESET
	}
	return len(b), nil
}

// Pending reports whether there is something to read. The end of the connection counts too.
func (c *simConn) Pending() bool {
	if c.peer.isDead() {
		return true
	}
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed || s.reset || len(s.chunks) > 0
}

// Close closes this end. The peer can still read what was sent, but unread bytes for this end are
// dropped.
func (c *simConn) Close() error {
	const gracefully, withReset = false, true
	c.out.close(gracefully)
	c.in.close(withReset)
	return nil
}

func (c *simConn) LocalAddr() net.Addr  { return address("") }
func (c *simConn) RemoteAddr() net.Addr { return address("") }

func (c *simConn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *simConn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	c.in.read = t
	c.in.changed()
	return nil
}

func (c *simConn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.write = t
	return nil
}
