//go:build linux

package fuse

import (
	"fmt"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestTakeoverByHand kills a server that has no agent, or takes its mount away, and starts the
// server on another host with --takeover. The new owner must wait for the old lease. If the old
// process is still alive, it must exit by itself with daemon.ExitLost.
func TestTakeoverByHand(t *testing.T) {
	long(t)
	for _, loss := range losses(t) {
		t.Run(loss.name, func(t *testing.T) {
			t.Parallel()
			// A short wait would mean that the new owner has not waited for the old lease.
			least := 4 * lease.Fast.N
			if longest := takeOver(t, loss); longest < least {
				t.Errorf("the longest wait is %v, want at least %v for the lease of the former owner", longest, least)
			}
		})
	}
}

// BenchmarkBoundLossOfAHost measures how long clients wait when a server is lost. A new owner must
// wait for 9.4 units of the lease profile (N), and the benchmark fails if a client waits for more
// than 15.
func BenchmarkBoundLossOfAHost(b *testing.B) {
	longtest.Only(b, "waits for leases")
	for b.Loop() {
		for _, loss := range losses(b) {
			most := 15 * lease.Fast.N
			if longest := takeOver(b, loss); longest > most {
				b.Errorf("%s: a client waited %v for a reply, want at most %v", loss.name, longest, most)
			}
		}
	}
}

// serverLoss is a fault of the first host, which runs one server.
type serverLoss struct {
	name    string
	request string // the simulator's command that causes the fault, or "" to kill the server
	program string // the server's program: ostor-ns or ostor-os
}

// losses returns one serverLoss of each kind. Half of them hit the name server, and half the object
// server. The seed decides which half hits which server.
func losses(t testing.TB) []serverLoss {
	seed := testseed.New(t)
	one := "ostor-ns"
	other := "ostor-os"
	if seed%2 == 1 {
		one, other = other, one
	}
	// Each row has a name, the simulator's command that causes the fault, and the server's program.
	// An empty command means that the test kills the server.
	return []serverLoss{
		{"kill", "", one},
		{"freeze", "freeze --host 0 --drop-locks", other},
		{"partition", "partition --host 0", one},
		{"power", fmt.Sprint("power --host 0 --keep some --seed ", seed), other},
	}
}

// takeOver causes the loss of one server and starts that server on another host, while the other
// server and the gateway keep running. It returns the longest time that a client has waited.
func takeOver(t testing.TB, loss serverLoss) time.Duration {
	// Let hosts see stale data for 5 s, which is less than the 9.4 s that a new owner waits. A new
	// owner that had not seen the old owner's overwrites by then would lose acknowledged writes.
	simulator := rig.Simulate(t, 2, append([]string{"--stale-overwrite", "5s"}, rig.WeakMount...)...)
	c := rig.PlainCluster(t, simulator)
	c.Set("profile", "fast")
	c.Set("hold-for", "3m")
	lost := c.Hosts[0]
	other := c.Hosts[1]
	lost.Plain.Init()
	volume := lost.Plain.Volume
	ids := map[string]string{"ostor-ns": volume.NameServers[0], "ostor-os": volume.ObjectServers[0]}
	start := func(h *rig.Host, program string) *rig.Service {
		server := h.Plain.Start(program, h.Dir(), "--takeover", "--service", ids[program])
		stopAtEnd(t, server)
		return server
	}

	// The server that will be lost runs on the first host. The other server and the only gateway
	// run on the second.
	var old *rig.Service
	for _, program := range []string{"ostor-os", "ostor-ns"} {
		if program == loss.program {
			old = start(lost, program)
		} else {
			start(other, program)
		}
	}
	lost.Gateway = ""
	gateway := other.Plain.StartGateway("--listen", other.Gateway)
	stopAtEnd(t, gateway.Service)
	c.Keys = gateway.Keys
	load := c.Load(testseed.New(t))

	// Cause the fault, and start the server on the second host. No request may fail.
	report := load.Under(loss.name+" of "+loss.program, nil, func() {
		if loss.request == "" {
			old.Kill()
		} else {
			simulator.Ctl(loss.request)
		}
		start(other, loss.program)
	})
	load.Verify()
	if loss.request == "" {
		return report.Longest
	}

	// The old process is still alive. When its mount works again, it must notice its loss and exit.
	simulator.Ctl("boot --host 0")
	lost.MendMount()
	rig.AwaitExit(t, old.Process, daemon.ExitLost)
	load.Verify() // Verify again, because the old owner's late writes have landed.
	return report.Longest
}
