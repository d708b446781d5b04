package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/fastcgi"
	"ostor/internal/stall"
	"ostor/internal/worker"
)

// Server serves a gateway on a listener. It limits the number of connections, their headers, the
// time in which a body may stall (deadline.go), and the time between requests. It runs one
// goroutine for each listener, those of net/http, and the background jobs (job.go).
type Server struct {
	gateway     *Gateway
	connections *connections
	http        []*http.Server // one for each listener
	jobs        startedJobs
	serving     errgroup.Group // returns the errors of the listeners
}

// cutTimeout is how long Shutdown waits for requests whose connections it has closed.
const cutTimeout = 2 * time.Second

// logTimeout is how long Shutdown still delivers access logs of buckets after its time has ended.
const logTimeout = 2 * time.Second

// Limits of a connection.
const (
	headerTimeout  = 15 * time.Second
	idleTimeout    = 120 * time.Second
	maxHeaderBytes = 32 << 10 // S3 allows 8 KB of headers and 2 KB of metadata; net/http adds 4 KB
)

// Serve starts to answer requests on l, and returns. The server closes l.
func Serve(l net.Listener, g *Gateway) *Server {
	s := &Server{gateway: g, connections: newConnections(g.memory), jobs: g.startJobs()}
	g.admission.queue.WatchNetwork()
	s.Also(l, g)
	return s
}

// Jobs describes the background jobs.
func (s *Server) Jobs() []worker.Status { return s.jobs.status() }

// Also answers the requests on another listener with h, under the same limits. The server closes l.
// It must not be called after Shutdown.
func (s *Server) Also(l net.Listener, h http.Handler) {
	g := s.gateway
	l = stall.Listener{Listener: g.settings.front().proxies.Listen(l), Limits: cmp.Or(g.readers, readerLimits)}
	if g.tls != nil {
		l = tls.NewListener(l, g.tls)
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
		ErrorLog:          slog.NewLogLogger(g.log.Handler(), slog.LevelDebug), // caused by clients
	}
	s.http = append(s.http, server)
	s.serving.Go(func() error {
		err := server.Serve(expectListener{l})
		if errors.Is(err, http.ErrServerClosed) {
			return nil
		}
		g.log.Error("the listener failed", slog.Any("error", err))
		return err
	})
}

// onAll calls f for the servers of all listeners at the same time.
func (s *Server) onAll(f func(*http.Server) error) error {
	var calls errgroup.Group
	for _, server := range s.http {
		calls.Go(func() error { return f(server) })
	}
	return calls.Wait()
}

// Shutdown closes the listeners and waits for running requests until ctx ends. Then it closes their
// connections. At last it delivers the access logs of buckets. It returns the error of ctx or of
// a listener.
func (s *Server) Shutdown(ctx context.Context) error {
	s.connections.stopLingering()
	err := s.onAll(func(server *http.Server) error { return server.Shutdown(ctx) })
	if err != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cutTimeout+logTimeout)
		defer cancel()
		err = errors.Join(err, s.onAll((*http.Server).Close))
		// Their requests end now, and are counted.
		for end := time.Now().Add(cutTimeout); s.gateway.admission.inFlight.Load() > 0 && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
	}
	failed := s.serving.Wait()
	s.jobs.stop(ctx)
	return errors.Join(err, failed)
}
