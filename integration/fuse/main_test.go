//go:build linux

package fuse

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
)

func TestMain(m *testing.M) { rig.Main(m, 4) }

// hang is the time after which a request counts as never answered. Benchmarks have tighter bounds.
const hang = time.Minute

var bucket = "hosts"

// long marks a test as long and parallel.
func long(t *testing.T) {
	t.Helper()
	longtest.Only(t, "builds the programs, and waits for leases")
	t.Parallel()
}

// launch starts a program on the host of a store, and does not wait until it is ready.
func launch(t rig.T, s *rig.Store, program string, args ...string) *harness.Process {
	t.Helper()
	return harness.Start(t, s.Command(program, args...), syscall.SIGTERM)
}

// stopAtEnd checks at the end of the test that SIGTERM still stops the services, after all faults.
// Call it after their last start: each start registers a cleanup that kills the service, and
// cleanups run in reverse order.
func stopAtEnd(t rig.T, services ...*rig.Service) {
	for _, service := range services {
		t.Cleanup(func() {
			if t.Failed() { // A failed test may have left the service frozen.
				return
			}
			err := service.Process.Stop(syscall.SIGTERM, rig.Timeout)
			if errors.Is(err, harness.ErrStuck) {
				t.Error(err)
			}
		})
	}
}

// ended returns a condition for a wait, which holds once the process has exited.
func ended(p *harness.Process) func() bool { return func() bool { return !p.Running() } }
