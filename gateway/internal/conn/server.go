package conn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/fastcgi"
	"ostor/gateway/internal/slowreader"
)

// Options configure a [Server].
type Options struct {
	// Memory is how many bytes all requests together may use. Idle connections get half as much.
	Memory int64

	TLS     *tls.Config       // if nil, the server speaks plain HTTP and FastCGI
	Readers slowreader.Limits // how slowly a client may read a reply; zero selects readerLimits
	Logger  *slog.Logger      // required

	// Held returns how many requests are held. Their connections do not count against the limit,
	// because held requests have a limit of their own. Held may be nil.
	Held func() int
}

// Server answers HTTP requests on several listeners, which share one bound on connections.
type Server struct {
	opts        Options
	connections *connections
	http        []*http.Server // one HTTP server for each listener
	listeners   []net.Listener
	unlistened  atomic.Bool    // set when Shutdown closes the listeners after a drain
	serving     errgroup.Group // returns the errors of the listeners
}

// Limits of a connection.
const (
	headerTimeout  = 15 * time.Second
	idleTimeout    = 120 * time.Second
	maxHeaderBytes = 32 << 10 // S3 allows 8 KB of headers and 2 KB of metadata; net/http adds 4 KB
)

// NewServer returns a server without listeners.
func NewServer(o Options) *Server {
	s := &Server{opts: o, connections: newConnections(o.Memory)}
	s.connections.held = o.Held
	return s
}

// Serve starts to answer the requests on l with h, and returns. The server closes l. Serve must not
// be called after Shutdown.
func (s *Server) Serve(l net.Listener, h http.Handler) {
	l = slowreader.Listener{Listener: l, Limits: cmp.Or(s.opts.Readers, readerLimits)}
	if s.opts.TLS != nil {
		l = tls.NewListener(l, s.opts.TLS)
	} else {
		l = fastcgi.Listener{Listener: l}
	}
	server := &http.Server{
		Handler:           s.connections.handler(h),
		ConnState:         s.connections.noteState,
		ConnContext:       connContext,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// net/http logs errors that clients cause, so they are only of interest for debugging.
		ErrorLog: slog.NewLogLogger(s.opts.Logger.Handler(), slog.LevelDebug),
	}
	s.http = append(s.http, server)
	s.listeners = append(s.listeners, l)
	s.serving.Go(func() error {
		err := server.Serve(expectListener{l})
		if errors.Is(err, http.ErrServerClosed) || s.unlistened.Load() {
			return nil
		}
		s.opts.Logger.Error("the listener failed", slog.Any("error", err))
		return err
	})
}

// Shutdown closes the listeners and the connections without a request. It waits for running
// requests until ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	if s.connections.draining.Load() {
		s.finishDrain(ctx)
	}
	s.connections.stopLingering()
	return s.onAll(func(server *http.Server) error { return server.Shutdown(ctx) })
}

// Close closes the listeners and all connections.
func (s *Server) Close() error { return s.onAll((*http.Server).Close) }

// Wait waits until the listeners are closed. It returns the error of a listener that has failed.
func (s *Server) Wait() error { return s.serving.Wait() }

// onAll calls f for the servers of all listeners at the same time.
func (s *Server) onAll(f func(*http.Server) error) error {
	var calls errgroup.Group
	for _, server := range s.http {
		calls.Go(func() error { return f(server) })
	}
	return calls.Wait()
}
