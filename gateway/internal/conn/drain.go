package conn

import (
	"context"
	"time"

	"ostor/internal/base/pause"
)

// A server that closes an idle connection races with the client's next request, which then fails.
// So a server that drains announces the end of each connection in a reply.

// reuseTime is the time within which a busy client is expected to send its next request after a
// reply.
const reuseTime = time.Second

// Drain makes the server close each connection after its next request, and say so in the reply. The
// listeners stay open.
func (s *Server) Drain() { s.connections.draining.Store(true) }

// AwaitQuiet waits after Drain for a good moment to shut down: busy clients have learnt of the
// drain, and no long request runs. The server goes on serving meanwhile.
func (s *Server) AwaitQuiet(ctx context.Context) {
	if pause.For(ctx, reuseTime) == nil {
		s.connections.awaitNone(ctx, func(k *connection) bool { return k.mayBeReused() || k.runsLong() })
	}
}

// finishDrain waits for the requests that began before Drain, and then for one more request on each
// of their connections, because those clients believe that the connection stays open. Then it
// closes the listeners, and waits for the first request of each new connection, which net/http
// would drop during its Shutdown.
func (s *Server) finishDrain(ctx context.Context) {
	s.connections.awaitNone(ctx, (*connection).mayBeReused)
	// Tell Serve that the errors of the closed listeners are expected.
	s.unlistened.Store(true)
	for _, l := range s.listeners {
		_ = l.Close() // an earlier Shutdown may have closed it
	}
	_ = s.serving.Wait() // Server.Wait reports the error later
	s.connections.awaitNone(ctx, (*connection).isNew)
}

// awaitNone waits until no connection matches, or ctx ends.
func (cs *connections) awaitNone(ctx context.Context, matches func(*connection) bool) {
	for cs.has(matches) {
		if pause.For(ctx, reuseTime/20) != nil {
			return
		}
	}
}

// has reports whether matches returns true for any connection.
func (cs *connections) has(matches func(*connection) bool) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.all {
		if matches(k) {
			return true
		}
	}
	return false
}

// mayBeReused reports whether the client may be about to send another request, because it has not
// learnt of the drain, and its last request still runs or has just ended.
func (k *connection) mayBeReused() bool {
	if !k.keptAlive {
		return false
	}
	busy := k.waiting == nil
	return busy || time.Since(k.idleSince) < reuseTime
}

// runsLong reports whether the connection has a request that has run for reuseTime or longer.
func (k *connection) runsLong() bool { return k.waiting == nil && time.Since(k.busySince) >= reuseTime }

// isNew reports whether the connection was accepted a moment ago, during the drain, and has not
// sent a request yet.
func (k *connection) isNew() bool { return time.Since(k.accepted) < reuseTime }
