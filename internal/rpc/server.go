package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/sendbuffer"
	"ostor/internal/base/socket"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/trace"
	"ostor/internal/rpc/role"
	"ostor/internal/rpc/unauthenticated"
)

// Handler serves the calls of one service. It runs in the goroutine of the connection, and must not
// use c after it returns. If it returns nil, the client receives c.Reply, otherwise the kind and
// the text of the error. ctx ends at the deadline of the client, when the client closes the
// connection, and when the server is closed.
type Handler func(ctx context.Context, c *Call) error

// Service is a service of a server.
type Service struct {
	ID         uint64
	Generation uint64 // calls for other generations are refused with fault.Stale
	Handler    Handler
}

// ServerOptions are the options of NewServer. Zero fields mean the default.
type ServerOptions struct {
	// TLS is required for TCP, and must require client certificates. It is not used on unix
	// sockets.
	TLS *tls.Config
	// MaxConns limits the connections. Further ones are refused. One IP address can have half of
	// them. The default is 4096.
	MaxConns int
	// HelloTimeout limits the TLS handshake, and then separately the wait for the client's first
	// frame. The default is 5 s.
	HelloTimeout time.Duration
	// IdleTimeout is the time after which a connection without calls is closed. The default is 5
	// min.
	IdleTimeout time.Duration
	// IOTimeout limits writing a reply, and reading the rest of a frame. The default is 30 s.
	IOTimeout time.Duration
	// StreamTimeout limits the time between two data messages. The default is 2 min.
	StreamTimeout time.Duration
	// Logger gets the log of the server. By default nothing is logged.
	Logger *slog.Logger

	Tracer *trace.Tracer          // continues the traces of callers. Default: none
	OpName func(op uint16) string // names calls in traces. Default: their numbers
}

// EnsureDefaults sets the defaults of all fields that are zero.
func (o *ServerOptions) EnsureDefaults() {
	if o.MaxConns == 0 {
		o.MaxConns = 4096
	}
	o.HelloTimeout = defaultTo(o.HelloTimeout, 5*time.Second)
	o.IdleTimeout = defaultTo(o.IdleTimeout, 5*time.Minute)
	o.IOTimeout = defaultTo(o.IOTimeout, 30*time.Second)
	o.StreamTimeout = defaultTo(o.StreamTimeout, 2*time.Minute)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OpName == nil {
		o.OpName = numberOf
	}
}

// defaultTo returns d, or def if d is zero.
func defaultTo(d, def time.Duration) time.Duration {
	if d == 0 {
		return def
	}
	return d
}

// Server answers the calls of any number of services on any number of listeners. It is safe for
// concurrent use.
type Server struct {
	opts   ServerOptions
	log    *slog.Logger
	ctx    context.Context // parent of the contexts of all calls; ends when Close stops waiting
	cancel context.CancelFunc
	work   sync.WaitGroup

	calls           atomic.Int64
	refused         atomic.Int64
	shared          atomic.Int64          // running calls on shared connections
	unauthenticated *unauthenticated.List // connections without a valid certificate yet

	mu        sync.Mutex
	services  map[uint64]*registered
	listeners map[net.Listener]struct{}
	conns     map[*serverConn]struct{}
	from      map[string]int // the number of connections from each IP address
	closed    bool
}

// maxUnauthenticated is how many connections may be in the TLS handshake at the same time. The
// handshake takes milliseconds, so the hosts of the cluster need only a few of them.
const maxUnauthenticated = 512

// registered is a service with the context of its calls.
type registered struct {
	Service
	ctx    context.Context
	cancel context.CancelFunc
}

// ServerStats are the counters of a server.
type ServerStats struct {
	Conns   int   // open connections
	Calls   int64 // calls that a handler got, since NewServer
	Refused int64 // connections and calls that no handler saw, since NewServer
}

// NewServer returns a server without services and listeners.
func NewServer(opts ServerOptions) *Server {
	opts.EnsureDefaults()
	s := &Server{
		opts:            opts,
		log:             opts.Logger.With("component", "rpc"),
		services:        map[uint64]*registered{},
		listeners:       map[net.Listener]struct{}{},
		conns:           map[*serverConn]struct{}{},
		from:            map[string]int{},
		unauthenticated: unauthenticated.New(maxUnauthenticated, opts.HelloTimeout),
	}
	if opts.TLS != nil {
		s.opts.TLS = role.Require(opts.TLS, role.Host)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Register adds a service. It returns fault.Exists if the server already has a service with this
// id.
func (s *Server) Register(svc Service) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.services[svc.ID]; ok {
		return fault.New(fault.Exists, "rpc: service %016x is already registered", svc.ID)
	}
	r := &registered{Service: svc}
	r.ctx, r.cancel = context.WithCancel(s.ctx)
	s.services[svc.ID] = r
	return nil
}

// Unregister removes a service, ends the contexts of its calls, and closes its connections. It does
// not wait for the handlers.
func (s *Server) Unregister(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.services[id]
	if !ok {
		return
	}
	delete(s.services, id)
	r.cancel()
	for c := range s.conns {
		if c.service == r {
			_ = c.nc.Close()
		}
	}
}

// Serve accepts connections until Close, and then returns nil. It closes l. It returns
// fault.Invalid for a TCP listener if the server's TLS configuration does not require client
// certificates.
func (s *Server) Serve(l net.Listener) error {
	if err := s.checkListener(l); err != nil {
		return errors.Join(err, l.Close())
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return l.Close()
	}
	s.work.Add(1)
	s.listeners[l] = struct{}{}
	s.mu.Unlock()
	defer s.work.Done()
	defer func() { _ = l.Close() }()

	secure := l.Addr().Network() == "tcp"
	retry := worker.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		nc, err := l.Accept()
		if err != nil {
			if s.isClosed() {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			outOfFiles := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
			// Connections that have not shown a certificate yet are the first to give way.
			if outOfFiles && s.unauthenticated.CloseOne() {
				continue // a file descriptor is free again
			}
			s.log.Warn("cannot accept connections", logkey.Error, err)
			_ = pause.For(s.ctx, retry.Next()) // if Close interrupts the pause, the next Accept fails
			continue
		}
		retry.Reset()
		// On a unix socket, refuse a process of a user who may not call this service.
		if err := checkPeer(nc); err != nil {
			s.log.Warn("connection refused", logkey.Error, err)
			s.refused.Add(1)
			_ = nc.Close()
			continue
		}
		sendbuffer.Bound(nc)
		if secure {
			s.handshake(nc)
		} else {
			s.start(nc)
		}
	}
}

// handshake runs the TLS handshake of a TCP connection in a goroutine, and then starts to serve the
// connection. The connection counts towards MaxConns only once the client has shown its
// certificate.
func (s *Server) handshake(nc net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = nc.Close()
		return
	}
	// Until the handshake ends, the connection is in a bounded list that may close it.
	leave := s.unauthenticated.Enter(nc)
	s.work.Go(func() {
		t := tls.Server(socket.Wrap(nc), s.opts.TLS)
		err := t.HandshakeContext(s.ctx)
		leave()
		if err == nil {
			s.start(t)
			return
		}
		_ = nc.Close()
		s.refused.Add(1)
		level := slog.LevelDebug // anybody can fail a handshake, and must not be able to fill the log
		if errors.Is(err, fault.Denied) {
			level = slog.LevelWarn
		}
		s.log.Log(s.ctx, level, "connection refused", logkey.Error, err, logkey.Addr, nc.RemoteAddr())
	})
}

// start serves a connection in its own goroutine.
func (s *Server) start(nc net.Conn) {
	c := newServerConn(s, nc)
	from := unauthenticated.Address(nc)
	if !s.add(c, from) {
		_ = nc.Close()
		return
	}
	s.work.Go(func() {
		c.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
		s.from[from]--
		if s.from[from] == 0 {
			delete(s.from, from)
		}
	})
}

// add registers a connection from the IP address from. If the server is full, add closes a slow
// upload to make room. If there is none, it marks the connection, so that the client's first frame
// gets a refusal. It returns false if the server is closed, or too full even to send a refusal.
func (s *Server) add(c *serverConn, from string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}

	// One IP address may have only half of MaxConns, so its connections are counted twice for the
	// comparison with that limit. If the address is closer to its limit than the whole server is,
	// only a slow upload from this address may be closed to make room.
	load := len(s.conns)
	evictFrom := "" // all addresses
	if own := 2 * s.from[from]; from != "" && own > load {
		load = own
		evictFrom = from
	}

	// A connection that only waits for its refusal needs resources too, so the number of such
	// connections is limited as well.
	maxRefused := s.opts.MaxConns/4 + 16
	if load >= s.opts.MaxConns+maxRefused {
		s.refused.Add(1)
		return false
	}
	if load >= s.opts.MaxConns {
		madeRoom := s.endSlowUpload(evictFrom)
		c.refused = !madeRoom
	}
	s.conns[c] = struct{}{}
	s.from[from]++
	return true
}

// endSlowUpload closes the connection of one upload that has sent nothing for slowAfter. It chooses
// the user who has the most such uploads, and of these the one that stalled last. from restricts
// the choice to one IP address, unless it is empty. The result is false if there is no such upload.
//
// Each client limits its own slow uploads, but many clients together can still fill the server.
func (s *Server) endSlowUpload(from string) bool {
	cutoff := time.Now().Add(-slowAfter).UnixMilli()
	slow := map[uint64][]*serverConn{} // the slow uploads of each user
	var most []*serverConn             // the slow uploads of the user who has the most
	for c := range s.conns {
		since := c.waitingSince.Load()
		if since == 0 || since > cutoff {
			continue
		}
		if from != "" && unauthenticated.Address(c.nc) != from {
			continue
		}
		user := c.user.Load()
		slow[user] = append(slow[user], c)
		if len(slow[user]) > len(most) {
			most = slow[user]
		}
	}
	if len(most) == 0 {
		return false
	}
	last := slices.MaxFunc(most, func(a, b *serverConn) int {
		return cmp.Compare(a.waitingSince.Load(), b.waitingSince.Load())
	})
	// Clear waitingSince here, because the upload's own goroutine may do it too late. The next new
	// connection would then choose the same upload again.
	last.waitingSince.Store(0)
	_ = last.nc.Close()
	return true
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// lookup returns a service, or nil.
func (s *Server) lookup(id uint64) *registered {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.services[id]
}

// Stats returns the counters of the server.
func (s *Server) Stats() ServerStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return ServerStats{Conns: len(s.conns), Calls: s.calls.Load(), Refused: s.refused.Load()}
}

// longUpload is the interval at which AwaitUploads polls. An upload counts as long if two polls in
// a row see it.
const longUpload = 100 * time.Millisecond

// AwaitUploads returns when no upload has been running for a whole interval of longUpload, or when
// ctx ends. The server goes on as usual, and uploads that begin meanwhile count too.
func (s *Server) AwaitUploads(ctx context.Context) {
	for before := s.uploads(); len(before) > 0 && pause.For(ctx, longUpload) == nil; {
		now := s.uploads()
		if !slices.ContainsFunc(now, func(call int64) bool { return slices.Contains(before, call) }) {
			return
		}
		before = now
	}
}

// uploads returns the numbers of the running calls that have a body and a connection of their own.
func (s *Server) uploads() (calls []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if call := c.upload.Load(); call != 0 {
			calls = append(calls, call)
		}
	}
	return calls
}

// Close stops accepting connections and waits for running calls until ctx ends. Then it closes the
// connections of these calls, and only afterwards cancels their contexts. So a client sees a broken
// connection, and not the error that a cancelled handler returns. Close returns when all goroutines
// of the server have ended, with the error of ctx if calls were interrupted.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for l := range s.listeners {
		_ = l.Close()
	}
	// Make each connection end as soon as it has no running call.
	for c := range s.conns {
		c.retire()
	}
	// Close all connections that are in their TLS handshake. A closed server starts no new ones.
	for s.unauthenticated.CloseOne() {
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		s.work.Wait()
		close(done)
	}()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
		s.mu.Lock()
		for c := range s.conns {
			c.closeNow()
		}
		s.mu.Unlock()
		s.cancel()
		<-done
	}
	s.cancel()
	return err
}
