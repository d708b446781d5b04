package daemon

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/health"
	"ostor/internal/health/report"
	"ostor/internal/space/freespace"
)

// The checks are in internal/health. This file connects them to an Env.

// AskFor is how long processes may take to answer. An agent waits 2 s for a frozen server.
const AskFor = report.AskFor

// HeartbeatWait is how long a host that seems to be silent may take for its next heartbeat.
const HeartbeatWait = 7 * time.Second

// Inquiry returns an inquiry that asks all processes of the cluster. seen gets their metrics each
// time, and may be nil.
func (e *Env) Inquiry(wait time.Duration, seen func([]HostMetrics)) agent.Inquiry {
	ask := func(ctx context.Context, beats []discovery.Heartbeat) []agent.Answer {
		answers, replies := report.Ask(ctx, e.liveCluster(), beats)
		if seen != nil {
			seen(replies)
		}
		return answers
	}
	return agent.Inquiry{Supervisor: e.Supervisor(), Dir: e.Path, Wait: wait, Ask: ask, AskReplicas: e.askReplicas}
}

func (e *Env) askReplicas(ctx context.Context, s *configuration.State) []error {
	security, err := MemberTLS(e.Config.Local)
	if err != nil || security == nil {
		return nil // then this host can't ask the agents either, which the inquiry reports
	}
	return report.AskReplicas(ctx, security, s)
}

// statusCollector exports the verdict of ostor status.
func (e *Env) statusCollector() prometheus.Collector {
	return report.Watcher{FS: e.FS, Host: e.liveCluster().Self, Metrics: e.metrics, Wait: HeartbeatWait,
		Space: func() (uint64, uint64, error) { return freespace.Of(e.Path) }, AskReplicas: e.askReplicas}.Collector()
}

// PackagedDir is where ostor.service of the packages keeps its store.
const PackagedDir = "/var/lib/ostor/data"

// Supervisor finds out what starts the processes of the store, also while none of them runs.
func (e *Env) Supervisor() agent.Supervisor {
	_, notMember := ReadMembership(e.Config.localDir())
	_, notEnabled := os.Lstat("/etc/systemd/system/multi-user.target.wants/ostor-agentd.service")
	_, noSystemd := os.Stat("/run/systemd/system")
	switch {
	case os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		return health.Kubernetes
	case noSystemd == nil && strings.TrimSuffix(strings.TrimSuffix(e.Path, "/"), "/"+cli.DriveStore) == PackagedDir:
		return health.SystemdServe
	case notMember == nil || notEnabled == nil:
		return health.SystemdAgent
	}
	return health.Shell
}
