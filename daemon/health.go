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

// The checks of ostor status are in internal/health. This file connects them to an Env.

// AskFor is how long processes may take to answer ostor status. It includes the 2 s that an agent
// waits for a frozen server.
const AskFor = report.AskFor

// HeartbeatWait is how long ostor status waits for the next heartbeat of a host that seems to be
// silent.
const HeartbeatWait = 7 * time.Second

// Inquiry returns an inquiry that asks all processes of the cluster for their state. wait is how
// long it waits for the next heartbeat of a host that seems to be silent. If seen is not nil, it is
// called with the metrics of the processes after each round of questions.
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

// askReplicas calls the replicas of the configuration service in s, and returns their errors.
func (e *Env) askReplicas(ctx context.Context, s *configuration.State) []error {
	security, err := MemberTLS(e.Config.Local)
	if err != nil || security == nil {
		// Report nothing here. Without certificates this host cannot ask the agents either, and
		// [Env.Inquiry] reports that.
		return nil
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

// Supervisor finds out what starts the processes of the store: Kubernetes, systemd or a shell. It
// works even while none of these processes runs.
func (e *Env) Supervisor() agent.Supervisor {
	_, membershipErr := ReadMembership(e.Config.localDir())
	_, agentUnitErr := os.Lstat("/etc/systemd/system/multi-user.target.wants/ostor-agentd.service")
	_, systemdErr := os.Stat("/run/systemd/system")
	isMember := membershipErr == nil
	isAgentEnabled := agentUnitErr == nil
	hasSystemd := systemdErr == nil

	// A store that was imported from a drive of MinIO is in a subdirectory of that drive.
	dir := strings.TrimSuffix(e.Path, "/")
	dir = strings.TrimSuffix(dir, "/"+cli.DriveStore)

	switch {
	case os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		return health.Kubernetes
	case hasSystemd && dir == PackagedDir:
		return health.SystemdServe
	case isMember || isAgentEnabled:
		return health.SystemdAgent
	}
	return health.Shell
}
