//go:build linux

package fuse

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/testseed"
)

// seed decides the random choices of the running test. The tests of this package run one after the
// other.
var seed uint64

// leaseUnit is N of the profile fast, which the services use.
const leaseUnit = time.Second

// killed is the exit code of a process after SIGKILL.
const killed = -1

// These are the faults of a host.
type ending struct {
	name  string
	fault func(s *site, host int, p *harness.Process)
	heal  func(s *site, host int)
	exit  int // exit codes of the old owner
}

func endings() []ending {
	boot := func(s *site, host int) { s.do(fusesim.Request{Do: "boot", Host: host}) }
	heal := func(s *site, host int) { s.do(fusesim.Request{Do: "heal", Host: host}) }
	kill := func(p *harness.Process) { p.Signal(syscall.SIGKILL) }
	return []ending{
		{"kill", func(_ *site, _ int, p *harness.Process) { kill(p) }, heal, killed},
		{"freeze", func(s *site, host int, _ *harness.Process) {
			s.do(fusesim.Request{Do: "freeze", Host: host, Locks: "drop"})
		}, heal, 3},
		{"partition", func(s *site, host int, _ *harness.Process) {
			s.do(fusesim.Request{Do: "partition", Host: host})
		}, heal, 3},
		{"power cut", func(s *site, host int, p *harness.Process) {
			s.do(fusesim.Request{Do: "power", Host: host, Keep: fusesim.KeepSome, Seed: seed})
			kill(p)
		}, boot, killed},
	}
}

// TestLossOfAHost loses the host of the name server or of the object server under load, in each
// possible way.
func TestLossOfAHost(t *testing.T) {
	seed = testseed.New(t)
	for i, e := range endings() {
		victims := []int{i % 2} // host 0 has the name server, host 1 the object server
		if os.Getenv("OSTOR_CRASH") == "long" {
			victims = []int{0, 1}
		}
		for _, victim := range victims {
			t.Run(fmt.Sprintf("%s of %s", e.name, []string{"name server", "object server"}[victim]),
				func(t *testing.T) {
					t.Parallel()
					loseHost(t, e, victim)
				})
		}
	}
}

// BenchmarkBoundLossOfAHost fails if a client waits much longer than the 9.4N of the successor.
func BenchmarkBoundLossOfAHost(b *testing.B) {
	seed = testseed.New(b)
	for b.Loop() {
		for i, e := range endings() {
			if longest := loseHost(b, e, i%2); longest > 15*leaseUnit {
				b.Errorf("%s: a client waited %v for a reply", e.name, longest)
			}
		}
	}
}

// loseHost returns the longest time that a client waited for a reply.
func loseHost(t testing.TB, e ending, victim int) (longest time.Duration) {
	s := newSite(t)
	id := []string{s.name, s.object}[victim]
	w, old := s.workload(1, *s.s3.Options().BaseEndpoint), s.services[id]
	longest = s.under(w, e.name, func() {
		e.fault(s, victim, old)
		s.await(s.serve(2, id, "--takeover"), 2*time.Minute)
	})
	harness.Must(t, w.Check(t.Context(), 0))
	e.heal(s, victim)
	waitEnd(t, e, old)
	harness.Must(t, w.Check(t.Context(), 0))
	if longest < 4*leaseUnit {
		t.Errorf("clients waited for %v only: the old owner cannot have been waited for", longest)
	}
	return longest
}

// workload prepares clients for some gateways.
func (s *site) workload(transfers int, endpoints ...string) *workload.Workload {
	s.t.Helper()
	w, err := workload.New(s.t.Context(), workload.Options{Endpoints: endpoints, Keys: s.keys, Seed: seed,
		Sharers: 3, Transfers: transfers, Rest: 100 * time.Millisecond})
	harness.Must(s.t, err)
	return w
}

// under causes a fault under load, and returns the longest wait. Only the clients of doomed
// gateways may get errors.
func (s *site) under(w *workload.Workload, fault string, cause func(), doomed ...int) time.Duration {
	s.t.Helper()
	run := w.Start(s.t.Context(), fault, doomed...)
	cause()
	report := run.Stop()
	s.t.Logf("\n%s\n%s", workload.Header, report)
	if err := report.Err(); err != nil {
		s.t.Error(err)
	}
	return report.Longest
}

func units(d time.Duration) float64 { return float64(d) / float64(leaseUnit) }

// waitEnd waits for the end of the old owner and checks its exit code.
func waitEnd(t testing.TB, e ending, old *harness.Process) {
	t.Helper()
	select {
	case <-old.Ended():
	case <-time.After(time.Minute):
		t.Fatal("the old owner is still there")
	}
	// it can notice the loss of its mount before the signal
	if got := old.Cmd.ProcessState.ExitCode(); got != e.exit && !(e.exit == killed && got == 3) {
		t.Errorf("the old owner ended with %v (code %d), want code %d: %s", old.Cmd.ProcessState, got, e.exit,
			old.Log())
	}
}
