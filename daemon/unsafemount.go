package daemon

import (
	"cmp"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery/agent"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/observe/loglevel"
	"ostor/internal/observe/metrics"
)

// A server starts on a mount that package mounts knows to be unsafe, because released versions did.
// It warns at each start, and exports the hazards for ostor status. The setting accept-unsafe-mount
// ends the problem in the status, but not the warning.

// WarnOfMount logs what is known against the file system of the store. [Run] calls it.
func (e *Env) WarnOfMount() {
	if e.verdict.IsUntested() {
		e.Log.Warn("ostor is untested on this file system", "type", e.verdict.Type,
			"advice", "see docs/reference/file-systems.md for what it must do")
	}
	for _, h := range e.verdict.Hazards {
		if e.isThrowaway(h) {
			e.Log.Warn("a reboot loses the data of this store", "cause", h.Cause)
			continue
		}
		e.Log.Warn("the mount is not safe", "risk", h.Risk.String(), "cause", h.Cause, "advice", h.Remedy)
	}
}

// isThrowaway reports whether a hazard only means that the store of a single process is in memory.
// People choose that for tests, so it is no problem.
func (e *Env) isThrowaway(h mounts.Hazard) bool { return h.Risk == mounts.LostAtReboot && !e.inCluster }

// noTakeover returns lease.Options.NoTakeover.
func (e *Env) noTakeover() error {
	h, found := e.verdict.Find(mounts.StaleListings)
	if !found || e.Config.AcceptUnsafeMount {
		return nil
	}
	return fault.New(fault.Unavailable, "its owner on another host may still be running, and a takeover is not safe: "+
		"%s. On every host, %s. If you are sure that the owner has ended, set accept-unsafe-mount", h, h.Remedy)
}

const (
	hazardMetric    = "ostor_mount_hazard"
	lateNamesMetric = "ostor_agent_names_late"
)

// hazardCollector exports the hazards of the mount.
type hazardCollector struct{ e *Env }

// Describe implements prometheus.Collector. It describes nothing, like metrics.Func.
func (hazardCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c hazardCollector) Collect(ch chan<- prometheus.Metric) {
	if loglevel.IsChild() { // its agent reports the mount
		return
	}
	var all []metrics.Sample
	for _, h := range c.e.verdict.Again().Hazards {
		value := 1.0
		if c.e.Config.AcceptUnsafeMount || c.e.isThrowaway(h) {
			value = 0
		}
		all = append(all, metrics.Sample{Name: hazardMetric, Kind: metrics.Gauge, Value: value,
			Labels: prometheus.Labels{"hazard": h.ID},
			Help:   "1 for each known reason why the mount is not safe, or 0 if the operator has accepted it"})
	}
	metrics.Collect(ch, nil, all...)
}

// hazardProblem describes a hazard that a host reports by its id. name is the host's own name.
func hazardProblem(id, host, name string, s agent.Supervisor) agent.Problem {
	what := "the mount of " + host + " is not safe"
	h, known := mounts.HazardByID(id)
	if !known {
		return agent.Problem{What: what, Advice: "for the cause, see " + s.Log(name)}
	}
	return agent.Problem{What: fmt.Sprintf("%s: %s", what, h),
		Advice: h.Remedy + ". To accept the risk instead, " + howToAccept(name, s)}
}

func howToAccept(host string, s agent.Supervisor) string {
	const line = "add the line accept-unsafe-mount: true to /etc/ostor/ostor.yaml"
	switch s {
	case agent.SystemdServe:
		return line + ", and run systemctl restart ostor"
	case agent.SystemdAgent:
		return line + " on " + cmp.Or(host, "that host") + ", and run systemctl restart ostor-agentd there"
	case agent.Kubernetes:
		return "upgrade the Helm release with the value settings.accept-unsafe-mount=true"
	}
	return "start ostor with --accept-unsafe-mount, or with OSTOR_ACCEPT_UNSAFE_MOUNT=true"
}

func lateNamesProblem(host string) agent.Problem {
	return agent.Problem{
		What: "the mount of " + host + " shows the new files of other hosts late, so a service could get two owners",
		Advice: "mount the file system on every host without a cache of names and listings. docs/file-systems.md " +
			"has the options"}
}
