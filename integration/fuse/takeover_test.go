//go:build linux

package fuse

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestTakeoverByHand takes the mount of a server that has no agent, and starts the server on
// another host with --takeover. The former owner must end by itself, with the exit code that tells
// a supervisor why.
func TestTakeoverByHand(t *testing.T) {
	long(t)
	for name, loss := range mountLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if longest, least := takeOver(t, loss), 4*lease.Fast.N; longest < least {
				t.Errorf("the longest wait is %v, want at least %v for the lease of the former owner", longest, least)
			}
		})
	}
}

// BenchmarkBoundLossOfAHost fails if a client waits much longer than the 9.4N of the successor.
func BenchmarkBoundLossOfAHost(b *testing.B) {
	longtest.Only(b, "waits for leases")
	for b.Loop() {
		for name, loss := range mountLosses {
			if longest, most := takeOver(b, loss), 15*lease.Fast.N; longest > most {
				b.Errorf("%s: a client waited %v for a reply, want at most %v", name, longest, most)
			}
		}
	}
}

// mountLosses are requests to the simulator. SEED stands for the test's seed.
var mountLosses = map[string]string{
	"freeze":    "freeze --host 0 --drop-locks",
	"partition": "partition --host 0",
	"power":     "power --host 0 --keep some --seed SEED",
}

// takeOver loses the first host with a name server and an object server. It returns the longest
// time that a client has waited.
func takeOver(t testing.TB, loss string) time.Duration {
	// The new owner must see the overwrites of the old one before its wait of 9.4 s ends.
	simulator := rig.Simulate(t, 2, append([]string{"--stale-overwrite", "5s"}, rig.WeakMount...)...)
	c := rig.PlainCluster(t, simulator)
	c.Set("profile", "fast")
	c.Set("hold-for", "3m")
	lost, other := c.Hosts[0], c.Hosts[1]
	old := lost.Plain
	old.Init()
	old.StartServers()
	lost.Gateway = ""
	c.Keys = other.Plain.StartGateway("--listen", other.Gateway).Keys
	seed := testseed.New(t)
	load := c.Load(seed)

	report := load.Under(loss, nil, func() {
		simulator.Ctl(strings.ReplaceAll(loss, "SEED", fmt.Sprint(seed)))
		s := other.Plain.Store
		names := launch(t, s, "ostor-ns", s.Dir, "--takeover", "--service", old.Volume.NameServers[0])
		s.Start("ostor-os", s.Dir, "--takeover", "--service", old.Volume.ObjectServers[0])
		names.Ready(t, harness.AnyLine, rig.Timeout)
	})
	load.Verify()
	simulator.Ctl("boot --host 0")
	lost.MendMount()
	rig.AwaitExit(t, old.NameServers[0].Process, daemon.ExitLost)
	rig.AwaitExit(t, old.ObjectServers[0].Process, daemon.ExitLost)
	load.Verify() // the late writes have arrived
	return report.Longest
}
