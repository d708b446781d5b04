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

// awaitDrained waits for the requests that began before Drain, and for the next request of their
// clients, who believe that the connection stays open. It does nothing without Drain.
func (cs *connections) awaitDrained(ctx context.Context) {
	for cs.draining.Load() && cs.mayBeReused() {
		if pause.For(ctx, reuseTime/20) != nil {
			return
		}
	}
}

func (cs *connections) mayBeReused() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.all {
		if k.keptAlive && (k.waiting == nil || time.Since(k.idleSince) < reuseTime) {
			return true
		}
	}
	return false
}
