package gateway

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"ostor/gateway/internal/conn"
	"ostor/internal/base/worker"
)

// Server serves a gateway on listeners (package conn), and runs its background jobs (job.go).
type Server struct {
	gateway *Gateway
	conns   *conn.Server
	jobs    startedJobs
}

// refuseTimeout is how long Shutdown waits for the replies to held requests.
const refuseTimeout = time.Second

// cutTimeout is how long Shutdown waits for requests whose connections it has closed.
const cutTimeout = 2 * time.Second

// logTimeout is how long Shutdown still delivers the access logs of buckets after its context has
// ended.
const logTimeout = 2 * time.Second

// Serve starts to answer requests on l, and returns. The server closes l.
func Serve(l net.Listener, g *Gateway) *Server { return serve(l, g, g) }

// serve starts the background jobs of g, and answers the requests on l with h.
func serve(l net.Listener, g *Gateway, h http.Handler) *Server {
	s := &Server{gateway: g, conns: conn.NewServer(g.conns), jobs: g.startJobs()}
	g.admission.queue.WatchNetwork() // notice new clients even while the processors are busy
	s.Also(l, h)
	return s
}

// Jobs describes the background jobs.
func (s *Server) Jobs() []worker.Status { return s.jobs.status() }

// DownloadTrouble returns why the gateway cannot tell a name server about its running downloads, or
// nil.
func (g *Gateway) DownloadTrouble() error { return g.downloads.Trouble() }

// Also adds another listener to the server, and answers its requests with h, under the same limits.
// The server closes l. Also must not be called after Shutdown.
func (s *Server) Also(l net.Listener, h http.Handler) {
	s.conns.Serve(s.gateway.settings.front().proxies.Listen(l), h)
}

// Drain sends clients to other gateways before a Shutdown. The server still answers every request,
// but reports that it is not ready, and closes each connection after its next reply.
func (s *Server) Drain() {
	s.gateway.draining.Store(true)
	s.conns.Drain()
}

// AwaitQuiet waits after Drain until busy clients have learnt of the drain and no long request
// runs, or until ctx ends. A Shutdown that follows is then short.
func (s *Server) AwaitQuiet(ctx context.Context) { s.conns.AwaitQuiet(ctx) }

// Shutdown closes the listeners and waits for running requests until ctx ends. Then it answers held
// requests with 503, and closes the connections of the others. Finally it delivers the access logs
// of buckets. It returns the error of ctx or of a listener.
func (s *Server) Shutdown(ctx context.Context) error {
	s.gateway.watchers.Close() // requests that stream events never end by themselves
	err := s.conns.Shutdown(ctx)
	if err != nil { // the time is up, but some requests still run
		// The remaining steps get some more time of their own.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), refuseTimeout+cutTimeout+logTimeout)
		defer cancel()

		// Wake the held requests, and give them a moment to send their 503.
		if s.gateway.admission.held.Close() {
			refusing, cancel := context.WithTimeout(ctx, refuseTimeout)
			defer cancel()
			_ = s.conns.Shutdown(refusing) // err already says that the time is up
		}
		err = errors.Join(err, s.conns.Close())
		// Wait briefly for the requests whose connections were closed, so that they are counted and
		// logged.
		deadline := time.Now().Add(cutTimeout)
		for s.gateway.admission.inFlight.Load() > 0 && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
	}

	// Wait for the listeners, and end the work in the background.
	failed := s.conns.Wait()
	s.jobs.stop(ctx)
	s.gateway.content.Wait(ctx)
	s.gateway.downloads.Close(ctx)
	return errors.Join(err, failed)
}
