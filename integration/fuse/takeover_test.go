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

// TestTakeoverByHand runs a server without an agent, and either kills it or cuts off its mount. It
// then starts the server on another host with --takeover. If the former owner is still alive, it
// must end by itself, with the exit code that tells a supervisor why.
func TestTakeoverByHand(t *testing.T) {
	long(t)
	for _, loss := range losses(t) {
		t.Run(loss.name, func(t *testing.T) {
			t.Parallel()
			longest := takeOver(t, loss)
			if least := 4 * lease.Fast.N; longest < least {
				t.Errorf("the longest wait is %v, want at least %v for the lease of the former owner", longest, least)
			}
		})
	}
}

// BenchmarkBoundLossOfAHost fails if a client waits much longer than the 9.4N for which a successor
// must wait.
func BenchmarkBoundLossOfAHost(b *testing.B) {
	longtest.Only(b, "waits for leases")
	for b.Loop() {
		for _, loss := range losses(b) {
			longest := takeOver(b, loss)
			if most := 15 * lease.Fast.N; longest > most {
				b.Errorf("%s: a client waited %v for a reply, want at most %v", loss.name, longest, most)
			}
		}
	}
}

// serverLoss is a fault of the first host, which runs one server.
type serverLoss struct {
	name    string
	request string // the fault that the simulator causes; "" to kill the server instead
	program string // the server's program, ostor-ns or ostor-os
}

// losses returns all faults. Half of them hit the name server, and half the object server. The seed
// says which.
func losses(t testing.TB) []serverLoss {
	seed := testseed.New(t)
	one := "ostor-ns"
	other := "ostor-os"
	if seed%2 == 1 {
		one, other = other, one
	}
	return []serverLoss{
		{"kill", "", one},
		{"freeze", "freeze --host 0 --drop-locks", other},
		{"partition", "partition --host 0", one},
		{"power", fmt.Sprint("power --host 0 --keep some --seed ", seed), other},
	}
}

// takeOver loses one server, while the other server and the gateway go on. It returns the longest
// time that a client has waited.
func takeOver(t testing.TB, loss serverLoss) time.Duration {
	// The mount shows stale data only for a time that is shorter than the new owner's wait of 9.4
	// s. With a longer time, the new owner would miss overwrites of the old one, and lose
	// acknowledged writes.
	simulator := rig.Simulate(t, 2, append([]string{"--stale-overwrite", "5s"}, rig.WeakMount...)...)
	c := rig.PlainCluster(t, simulator)
	c.Set("profile", "fast")
	c.Set("hold-for", "3m")
	lost, other := c.Hosts[0], c.Hosts[1]
	lost.Plain.Init()
	volume := lost.Plain.Volume
	ids := map[string]string{"ostor-ns": volume.NameServers[0], "ostor-os": volume.ObjectServers[0]}
	start := func(h *rig.Host, program string) *rig.Service {
		server := h.Plain.Start(program, h.Dir(), "--takeover", "--service", ids[program])
		stopAtEnd(t, server)
		return server
	}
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
	simulator.Ctl("boot --host 0")
	lost.MendMount()
	rig.AwaitExit(t, old.Process, daemon.ExitLost)
	load.Verify() // By now the old owner's late writes have arrived.
	return report.Longest
}
