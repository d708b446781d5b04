//go:build linux

package fuse

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cli"
	"ostor/internal/testkit/must"
)

// TestAgentd runs an agent on a plain directory. A second agent must fail. Services that are killed
// or stopped must come back. When the agent is killed, its services must stop cleanly, and the next
// agent must get them without waiting.
func TestAgentd(t *testing.T) {
	long(t)
	c := rig.PlainCluster(t, rig.SharedDirectory(t, 1))
	h := c.Hosts[0]
	socket := h.Plain.Path("metrics")
	h.Plain.AgentFlags = []string{"--metrics", "unix:" + socket}
	const nameServers, objectServers = 1, 1
	c.Start(nameServers, objectServers)
	rig.Exits(t, cli.ExitFailed, "runs already", h.Plain.Command("ostor-agentd", h.Dir()))

	// Kill two of the three services, and freeze the third. The agent must kill the frozen service
	// when it has not answered for four units of the lease (4N), and must restart all three.
	before := h.ServicePids()
	if len(before) != 3 {
		t.Fatalf("the agent has the children %v, want 3", before)
	}
	h.SignalPids(syscall.SIGKILL, before[0], before[1])
	h.SignalPids(syscall.SIGSTOP, before[2])
	h.AwaitEnd(before...)
	h.AwaitServices("three services that were restarted once", func(all rig.ServiceTable) bool {
		notOnce := func(r rig.ServiceRow) bool { return r.Restarts != 1 }
		return len(all.Active()) == 3 && !slices.ContainsFunc(all, notOnce)
	})

	// The agent's metrics include those of its services.
	metrics, err := harness.Metrics(socket)
	must.Succeed(t, err)
	for _, want := range []string{"ostor_agent_services 3", "ostor_agent_restarts_total 3",
		`ostor_ns_guards{service="0800000000000000",volume="`, `ostor_os_objects{service="1000000000000000",volume="`,
		`ostor_s3gw_in_flight{service="80`, "\ngo_goroutines ", `go_goroutines{service="1000000000000000"}`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics do not tell of %s", want)
		}
	}

	// When the agent is killed, its services release their leases and exit.
	children := h.ServicePids()
	h.Plain.Agent.Kill()
	h.AwaitEnd(children...)
	for _, r := range h.Services().Servers() {
		if r.Status != "STOPPED" {
			t.Errorf("after the agent's death %s is %s, want STOPPED", r.ID, r.Status)
		}
	}
	h.StartAgent()
	c.AwaitServing()
	h.StopAgent()
	rig.AwaitExit(t, h.Plain.Agent, cli.ExitOK)
}
