package agent

import (
	"time"

	"ostor/internal/cluster"
	"ostor/internal/health"
)

// Facts returns what the checks of ostor status need to know about the agent.
func (a *Agent) Facts() health.Agent {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	facts := health.Agent{Uptime: now, Leaving: a.leaving, Stopping: map[cluster.ServiceID]time.Duration{},
		LateNames: a.names.late, HidesOverwrites: a.view == ViewOld}
	for id, j := range a.jobs {
		if stopAskedAt := j.stopping; stopAskedAt != 0 {
			// The duration is at least 1 ns, so that it differs from that of a missing entry.
			facts.Stopping[id] = max(now-stopAskedAt, 1)
		}
	}
	return facts
}
