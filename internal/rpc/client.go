package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
)

// ClientOptions are the options of NewClient. Address, Service and Generation are required. For
// other fields, zero means the default.
type ClientOptions struct {
	Address    string // "unix:/path" or "tcp:host:port"
	Service    uint64
	Generation uint64 // the generation of the process that runs the service

	// TLS is required for TCP, and not used on unix sockets.
	TLS *tls.Config
	// Dial connects through a simulated network. If it is nil, the client connects to a socket,
	// with TLS on TCP.
	Dial Dialer
	// MaxConns limits the concurrent calls with a connection of their own, and separately the calls
	// on the shared connection. Further calls wait. The default is 256.
	MaxConns int
	// DialTimeout limits connecting, the TLS handshake and the first exchange of frames. The
	// default is 5 s.
	DialTimeout time.Duration
	// ReplyTimeout limits the wait for the reply, or for the first data of a download. An upload
	// gets one more second for each 32 MiB that it has sent. The default is 2 min.
	ReplyTimeout time.Duration
	// IOTimeout limits writing a request, and reading the rest of a frame. The default is 30 s.
	IOTimeout time.Duration
	// StreamTimeout limits the time between two data messages. The default is 2 min.
	StreamTimeout time.Duration
	// IdleTimeout is the time after which an unused connection is closed. The default is 2 min.
	IdleTimeout time.Duration

	OpName func(op uint16) string // names calls in traces. Default: their numbers
}

// Dialer connects to ClientOptions.Address.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// EnsureDefaults sets the defaults of all fields that are zero.
func (o *ClientOptions) EnsureDefaults() {
	if o.MaxConns == 0 {
		o.MaxConns = 256
	}
	if o.Dial == nil {
		cfg := o.TLS
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, address, cfg) }
	}
	o.DialTimeout = defaultTo(o.DialTimeout, 5*time.Second)
	o.ReplyTimeout = defaultTo(o.ReplyTimeout, 2*time.Minute)
	o.IOTimeout = defaultTo(o.IOTimeout, 30*time.Second)
	o.StreamTimeout = defaultTo(o.StreamTimeout, 2*time.Minute)
	o.IdleTimeout = defaultTo(o.IdleTimeout, 2*time.Minute)
	if o.OpName == nil {
		o.OpName = numberOf
	}
}

// numberOf names an operation by its number.
func numberOf(op uint16) string { return fmt.Sprintf("call %d", op) }

// Client calls one generation of one service. It is safe for concurrent use.
type Client struct {
	opts   ClientOptions
	slots  *fair.Queue  // has a permit for each call with a connection of its own
	small  *fair.Queue  // has a permit for each call on the shared connection
	active atomic.Int64 // how many calls have a permit, in both queues together
	// loneSharedCalls is how many more small calls will use the shared connection although no other
	// call is running. Each small call that overlaps another call resets the count.
	loneSharedCalls atomic.Int64
	highest         atomic.Uint64 // the highest generation that a server has reported

	shared  atomic.Pointer[sharedConn] // nil while there is no shared connection
	sharing chan struct{}              // a lock that is held while the shared connection is opened
	calls   sync.Pool                  // a pool of *sharedCall

	mu      sync.Mutex
	idle    []*clientConn // the unused connections, the most recently used one last
	slow    [2]slowConns  // the connections of slow downloads, and those of slow uploads
	maxSlow [2]int        // the most connections in each list of the field "slow"; constant
	closed  bool
}

// slowConns lists the connections whose calls have waited for their writer or body for longer than
// slowAfter, the oldest first. These calls do not count towards MaxConns.
type slowConns []*clientConn

// The types of calls that can be slow. They are the indexes of Client.slow and Client.maxSlow.
const (
	downloads = iota
	uploads
)

// A client keeps at most this many connections for slow calls. Uploads get more, because a download
// that loses its connection can resume with another call, but an upload fails. A server gives at
// most half of its connections to one IP address. The sum of these two limits and the default of
// ClientOptions.MaxConns stays below that half.
const (
	maxSlowDownloads = 128
	maxSlowUploads   = 1536
)

// clientConn is a connection of a client.
type clientConn struct {
	*conn
	permit    fair.Permit       // the permit of the running call; a slow call gives it back early
	spans     bool              // the server wants the caller's span with each traced call
	first     [prefixBytes]byte // buffer for the deadline, user and span that precede a request
	used      time.Time         // when the last call on the connection ended
	abort     func()            // closes the connection; may run concurrently with a call
	user      uint64            // the user of the running call; 0 if it is not known
	kind      int               // the type of the running call: downloads or uploads
	slowTimer *time.Timer       // calls setAside when the call has waited for slowAfter; nil until first used
	ended     bool              // the slow call on this connection has ended; guarded by Client.mu
	evicted   atomic.Bool       // the client has closed the connection, because too many calls were slow
}

// NewClient returns a client. It connects at the first call. See also Dial.
func NewClient(opts ClientOptions) *Client {
	opts.EnsureDefaults()
	c := &Client{
		opts:    opts,
		slots:   fair.NewFixed(opts.MaxConns),
		small:   fair.NewFixed(opts.MaxConns),
		sharing: make(chan struct{}, 1),
		maxSlow: [2]int{downloads: maxSlowDownloads, uploads: maxSlowUploads},
	}
	c.highest.Store(opts.Generation)
	return c
}

// Dial returns a client that has connected once. It returns fault.Stale when the server there has
// another generation, and fault.Unavailable when no server answers.
func Dial(ctx context.Context, opts ClientOptions) (*Client, error) {
	c := NewClient(opts)
	if err := c.Ping(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// Close refuses new calls and closes idle connections. The connections of running calls are closed
// after the calls.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()
	for _, cc := range idle {
		cc.close()
	}
	if sc := c.shared.Load(); sc != nil {
		sc.retire()
	}
	return nil
}

func (c *Client) errClosed() error {
	return fault.New(fault.Unavailable, "rpc: the client of %s is closed", c.opts.Address)
}

// Highest returns the highest generation of the service that any server has reported. If it is
// higher than ClientOptions.Generation, the client refuses all calls with fault.Stale.
func (c *Client) Highest() uint64 { return c.highest.Load() }

// occupy waits for one of the MaxConns permits of queue, which is c.slots or c.small. A free permit
// goes to the user who has the fewest. The errors of occupy are marked NotExecuted.
func (c *Client) occupy(ctx context.Context, queue *fair.Queue) (p fair.Permit, err error) {
	// All calls enter the queue as the same kind, fair.Reads, whether they read or write.
	if err := p.Enter(ctx, queue, fair.Sender{User: fair.UserOf(ctx)}, fair.Reads); err != nil {
		return p, refusal{
			fault.Wrap(fault.Unavailable, cmp.Or(context.Cause(ctx), err), "rpc: wait for a connection to %s",
				c.opts.Address),
		}
	}
	c.active.Add(1)
	return p, nil
}

// vacate gives back a permit that occupy has returned.
func (c *Client) vacate(p *fair.Permit) {
	c.active.Add(-1)
	p.Leave()
}

// acquire returns a connection for one call. All its errors are marked NotExecuted.
func (c *Client) acquire(ctx context.Context) (*clientConn, error) {
	permit, err := c.occupy(ctx, c.slots)
	if err != nil {
		return nil, err
	}
	cc, err := c.take(ctx)
	if err != nil {
		c.vacate(&permit)
		return nil, refusal{err}
	}
	cc.permit = permit
	cc.user = fair.UserOf(ctx)
	return cc, nil
}

// take returns an idle connection that is still open, or a new one.
func (c *Client) take(ctx context.Context) (*clientConn, error) {
	// A server has reported a higher generation, so the service has a new owner.
	if highest := c.highest.Load(); highest != c.opts.Generation {
		return nil, staleError(c.opts.Service, c.opts.Generation, highest)
	}
	for {
		c.mu.Lock()
		if c.closed {
			c.mu.Unlock()
			return nil, c.errClosed()
		}
		n := len(c.idle)
		if n == 0 {
			c.mu.Unlock()
			return c.connect(ctx, 0 /* flags */)
		}
		cc := c.idle[n-1]
		c.idle[n-1] = nil
		c.idle = c.idle[:n-1]
		c.mu.Unlock()
		// A server sends nothing on an idle connection. So if there is something to read, it is the
		// end of the connection. We must not send a call there, because its body may not be
		// available a second time.
		if !cc.pending() {
			return cc, nil
		}
		cc.close()
	}
}

// release returns a connection to the pool, or closes it when it cannot be used again. Then it
// gives back the permit of the connection's call.
func (c *Client) release(cc *clientConn, reusable bool) {
	permit := cc.permit // copied first, because another call can take cc as soon as it is in the pool
	pooled := reusable && c.putIdle(cc)
	if !pooled {
		cc.close()
	}
	c.vacate(&permit)
}

// putIdle adds a connection to the pool, and closes the oldest one there if it has been idle for
// too long. It returns false if the client is closed.
func (c *Client) putIdle(cc *clientConn) bool {
	cc.used = time.Now()
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return false
	}
	c.idle = append(c.idle, cc)
	oldest := c.idle[0]
	expired := cc.used.Sub(oldest.used) > c.opts.IdleTimeout
	if expired {
		c.idle = c.idle[1:]
	}
	c.mu.Unlock()
	if expired {
		oldest.close()
	}
	return true
}

// setAside adds the connection of a call that waits for a slow writer or body to the list of slow
// calls. It gives back the call's permit, so that other calls can run. If the list gets too long,
// the user who has the most connections in it loses their newest one, whose call ends with ErrSlow.
func (c *Client) setAside(cc *clientConn) {
	var victim *clientConn
	c.mu.Lock()
	if !cc.ended { // the call may have ended since its timer fired
		slow := &c.slow[cc.kind]
		*slow = append(*slow, cc)
		if len(*slow) > c.maxSlow[cc.kind] {
			victim = slow.newestOfTopUser()
			slow.remove(victim)
		}
	}
	c.mu.Unlock()
	c.vacate(&cc.permit)
	if victim != nil {
		victim.evicted.Store(true)
		victim.abort()
	}
}

// newestOfTopUser returns the newest connection of the user who has the most connections in the
// list.
func (a slowConns) newestOfTopUser() (last *clientConn) {
	count := map[uint64]int{}
	most := 0
	for _, cc := range a {
		count[cc.user]++
		most = max(most, count[cc.user])
	}
	for _, cc := range a {
		if count[cc.user] == most {
			last = cc
		}
	}
	return last
}

func (a *slowConns) remove(cc *clientConn) {
	if i := slices.Index(*a, cc); i >= 0 {
		*a = slices.Delete(*a, i, i+1)
	}
}

// endSlow closes the connection of a slow call that has ended, and removes it from the client's
// list of slow calls. The timer that adds it to that list may still be running, so endSlow also
// marks the connection as ended.
func (c *Client) endSlow(cc *clientConn) {
	c.mu.Lock()
	cc.ended = true
	c.slow[cc.kind].remove(cc)
	c.mu.Unlock()
	cc.close()
}

// connect opens a connection, and sends the hello frame that names the service. flags go into the
// header of that frame. All errors have the kind fault.Stale or fault.Unavailable.
func (c *Client) connect(ctx context.Context, flags uint8) (*clientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.DialTimeout)
	defer cancel()
	nc, err := c.opts.Dial(ctx, c.opts.Address)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "rpc: connect to %s", c.opts.Address)
	}
	if local, ok := nc.(*net.UnixConn); ok {
		// Enlarge the send buffer. The default is smaller than one message, so both processes would
		// wake up for each message. If the system allows less than the requested size, it grants
		// its maximum.
		_ = local.SetWriteBuffer(2 * dataBytes)
	}
	cc := &clientConn{conn: newConn(nc), abort: func() { _ = nc.Close() }}
	stop := context.AfterFunc(ctx, cc.abort)
	err = c.hello(cc, flags)
	if !stop() { // ctx has ended, and abort closes the connection
		err = fault.Wrap(fault.Unavailable, context.Cause(ctx), "rpc: hello to %s", c.opts.Address)
	}
	if err != nil {
		cc.close()
		if k := fault.KindOf(err); k != fault.Stale && k != fault.Unavailable {
			err = fault.Wrap(fault.Unavailable, err, "rpc: hello to %s", c.opts.Address)
		}
		return nil, err
	}
	return cc, nil
}

// hello sends the first frame of a connection, which names the service and the highest generation
// that the client knows. Then it reads the server's answer: a welcome frame, or an error.
func (c *Client) hello(cc *clientConn, flags uint8) error {
	var b [helloBytes]byte
	binary.LittleEndian.PutUint64(b[:], c.opts.Service)
	binary.LittleEndian.PutUint64(b[8:], c.highest.Load())
	cc.sendWithin(c.opts.IOTimeout)
	cc.readWithin(c.opts.DialTimeout)
	if err := cc.send(header{kind: typeHello, flags: flags, generation: c.opts.Generation}, nil, b[:]); err != nil {
		return err
	}
	if err := cc.flush(); err != nil {
		return err
	}
	h, sum, err := cc.receive()
	if err != nil {
		return err
	}
	switch {
	case h.kind == typeError:
		b, err := cc.payload(nil, h, sum)
		if err != nil {
			return err
		}
		err = c.remoteError(h, b)
		if fault.KindOf(err) == fault.Unavailable { // a server refuses a hello with this kind only if it is full
			return fullError{err}
		}
		return err
	case h.kind != typeWelcome || h.length != 0:
		return frameError("type %d of %d bytes instead of a welcome", h.kind, h.length)
	// In a welcome frame, the field "request" has the bits of the server's features.
	case h.request&featureUsers == 0:
		return fault.New(fault.Unavailable, "rpc: %s runs ostor 0.1.0, which cannot work with this version: "+
			"stop ostor on all hosts, then start the new version", c.opts.Address)
	case h.generation != c.opts.Generation:
		c.noteGeneration(h.generation)
		return staleError(c.opts.Service, c.opts.Generation, h.generation)
	}
	// Remember whether the server wants the caller's span with each traced call.
	cc.spans = h.request&featureTraces != 0
	return nil
}

// prefixOf returns what the server wants to know about a call. The parameter "left" is the time
// until the deadline, 0 if there is none.
func (cc *clientConn) prefixOf(ctx context.Context, left time.Duration) prefix {
	p := prefix{limit: left, user: fair.UserOf(ctx)}
	if cc.spans {
		p.span = trace.Of(ctx).Parent()
	}
	return p
}

// noteGeneration raises c.highest to g, unless it is at least g already.
func (c *Client) noteGeneration(g uint64) {
	for {
		h := c.highest.Load()
		if g <= h || c.highest.CompareAndSwap(h, g) {
			return
		}
	}
}

// remoteError returns the error in an error frame. It also records the generation that the server
// has reported in the frame.
func (c *Client) remoteError(h header, payload []byte) error {
	c.noteGeneration(h.generation)
	err := decodeError(fault.Kind(h.code), payload)
	if h.flags&flagRefused != 0 {
		return refusal{err}
	}
	return err
}

// broken returns the error of a call whose connection failed. The call may have been executed.
func (c *Client) broken(err error) error {
	if errors.Is(err, fault.Invalid) {
		// The server sent a malformed frame. The request is not the reason, so the kind must not be
		// Invalid.
		return &fault.Error{
			Kind: fault.Unavailable,
			Msg:  "rpc: " + c.opts.Address + " sent a malformed frame: " + err.Error(),
		}
	}
	return &fault.Error{Kind: fault.Unavailable, Msg: "rpc: " + c.opts.Address, Err: truncated(err)}
}
