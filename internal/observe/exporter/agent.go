package exporter

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery/agent"
	"ostor/internal/observe/metrics"
)

// Agent exports the metrics of an agent, and its failed calls to the configuration service.
func Agent(a *agent.Agent, relayFailures *atomic.Int64) prometheus.Collector {
	return metrics.Func(func(ch chan<- prometheus.Metric) {
		s := a.Stats()
		metrics.Collect(ch, nil, samples("ostor_agent_", agentTable, &s)...)
		metrics.Collect(ch, nil,
			metrics.Sample{Name: "ostor_svc_start_failed_count_total", Kind: counter, Value: number(s.FailedStarts),
				Help: "processes of services that ended before they served, or could not be started"},
			metrics.Sample{Name: "ostor_svc_registry_cfg_failed_total", Kind: counter,
				Value: number(relayFailures.Load()), Help: "failed calls to the configuration service"})
	})
}

// agentTable has the metrics of an agent: ostor_agent_<name>.
var agentTable = []metric[agent.Stats]{
	{"heartbeats_total", counter, "heartbeats published",
		func(s *agent.Stats) float64 { return number(s.Heartbeats) }},
	{"heartbeat_failures_total", counter, "heartbeats that could not be published",
		func(s *agent.Stats) float64 { return number(s.HeartbeatFailures) }},
	{"look_failures_total", counter, "failed attempts to read the state of hosts and services",
		func(s *agent.Stats) float64 { return number(s.LookFailures) }},
	{"late_names_total", counter, "new files of other hosts that the mount failed to show; any of these means that " +
		"the mount is not safe",
		func(s *agent.Stats) float64 { return number(s.LateNames) }},
	{"names_late", gauge, "1 while the agent knows that its mount shows new files of other hosts late",
		func(s *agent.Stats) float64 { return number(s.NamesAreLate) }},
	{"suspicions_total", counter, "times that this host suspected another host of being down",
		func(s *agent.Stats) float64 { return number(s.Suspicions) }},
	{"fences_total", counter, "lost hosts that this host has fenced",
		func(s *agent.Stats) float64 { return number(s.Fences) }},
	{"fence_failures_total", counter, "tries of this host to fence a lost host that have failed",
		func(s *agent.Stats) float64 { return number(s.FenceFailures) }},
	{"starts_total", counter, "processes started", func(s *agent.Stats) float64 { return number(s.Starts) }},
	{"unowned_services", gauge, "services of all volumes that no living host runs",
		func(s *agent.Stats) float64 { return number(s.Unowned) }},
	{"gateways_down", gauge, "gateways that this host should run, and that do not serve",
		func(s *agent.Stats) float64 { return number(s.GatewaysDown) }},
	{"restarts_total", counter, "processes started again after they had ended",
		func(s *agent.Stats) float64 { return number(s.Restarts) }},
	{"takeovers_total", counter, "attempts to take services over from other hosts",
		func(s *agent.Stats) float64 { return number(s.Takeovers) }},
	{"yields_total", counter, "services that this host gave up, because another host had claimed them",
		func(s *agent.Stats) float64 { return number(s.Yields) }},
	{"losses_total", counter, "processes that lost their ownership or storage",
		func(s *agent.Stats) float64 { return number(s.Losses) }},
	{"kills_total", counter, "processes killed because they did not answer",
		func(s *agent.Stats) float64 { return number(s.Kills) }},
	{"handovers_total", counter, "services handed over to balance the hosts or the sizes of object servers",
		func(s *agent.Stats) float64 { return number(s.Handovers) }},
	{"hosts", gauge, "hosts that are alive", func(s *agent.Stats) float64 { return number(s.Hosts) }},
	{"unable_hosts", gauge, "hosts that are alive but cannot start services, so other hosts run their services",
		func(s *agent.Stats) float64 { return number(s.Unable) }},
	{"calls_total", counter, "calls with which this host checks whether it can reach the other hosts",
		func(s *agent.Stats) float64 { return number(s.Calls) }},
	{"unreachable_hosts", gauge, "hosts that are alive but that this host cannot reach over the network",
		func(s *agent.Stats) float64 { return number(s.Unreachable) }},
	{"cut_off_hosts", gauge, "hosts that are alive but cut off from the others, so they get no services",
		func(s *agent.Stats) float64 { return number(s.CutOff) }},
	{"services", gauge, "services that run on this host", func(s *agent.Stats) float64 { return number(s.Services) }},
}
