package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/observe/loglevel"
	"ostor/internal/observe/metrics"
)

// A server starts even on a mount that package mounts knows to be unsafe, because released versions
// do so. It warns at each start, and exports the hazards for ostor status. With the setting
// accept-unsafe-mount, the status shows no problem, but the warning stays.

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

// noTakeover returns the reason why this process must not take a service over from another host, or
// nil if it may. A mount with stale listings is such a reason, unless the operator accepts it. The
// result is for lease.Options.NoTakeover.
func (e *Env) noTakeover() error {
	h, found := e.verdict.Find(mounts.StaleListings)
	if !found || e.Config.AcceptUnsafeMount {
		return nil
	}
	return fault.New(fault.Unavailable, "its owner on another host may still be running, and a takeover is not safe: "+
		"%s. On every host, %s. If you are sure that the owner has ended, set accept-unsafe-mount", h, h.Remedy)
}

// accepts reports whether a hazard is no problem for ostor status.
func (e *Env) accepts(h mounts.Hazard) bool { return e.Config.AcceptUnsafeMount || e.isThrowaway(h) }

// hazardCollector exports the hazards of the mount.
type hazardCollector struct{ e *Env }

// Describe implements prometheus.Collector. It describes nothing, like metrics.Func.
func (hazardCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c hazardCollector) Collect(ch chan<- prometheus.Metric) {
	// If an agent has started this process, the agent reports the hazards of the mount.
	if loglevel.IsChild() {
		return
	}
	var all []metrics.Sample
	for _, h := range c.e.verdict.Again().Hazards {
		all = append(all, metrics.Sample{Name: "ostor_mount_hazard", Kind: metrics.Gauge,
			Value:  metrics.Flag(!c.e.accepts(h)),
			Labels: prometheus.Labels{"hazard": h.ID},
			Help:   "1 for each known reason why the mount is not safe, or 0 if the operator has accepted it"})
	}
	metrics.Collect(ch, nil, all...)
}
