package conn

import (
	"context"
	"time"

	"ostor/internal/base/pause"
)

// A server that closes an idle connection races with the client's next request, which then fails.
// So a server that drains announces the end of each connection in a reply.

// reuseTime is how long after a reply a busy client sends its next request.
const reuseTime = time.Second

// Drain lets each further request be the last one of its connection. The listeners stay open.
func (s *Server) Drain() { s.connections.draining.Store(true) }

// AwaitQuiet waits after Drain for a good moment to shut down: busy clients have learnt of the
// drain, and no long request runs. The server goes on serving meanwhile.
func (s *Server) AwaitQuiet(ctx context.Context) {
	if pause.For(ctx, reuseTime) == nil {
		s.connections.awaitNone(ctx, func(k *connection) bool { return k.mayBeReused() || k.runsLong() })
	}
}

// finishDrain waits for the requests that began before Drain, and for the next request of their
// clients, who believe that the connection stays open. Then it closes the listeners, and waits for
// the first request of each new connection, which net/http would drop during its Shutdown.
func (s *Server) finishDrain(ctx context.Context) {
	s.connections.awaitNone(ctx, (*connection).mayBeReused)
	s.unlistened.Store(true)
	for _, l := range s.listeners {
		_ = l.Close() // an earlier Shutdown may have closed it
	}
	_ = s.serving.Wait() // Wait reports the error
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

func (k *connection) mayBeReused() bool {
	return k.keptAlive && (k.waiting == nil || time.Since(k.idleSince) < reuseTime)
}

func (k *connection) runsLong() bool { return k.waiting == nil && time.Since(k.busySince) >= reuseTime }

func (k *connection) isNew() bool { return time.Since(k.accepted) < reuseTime }
