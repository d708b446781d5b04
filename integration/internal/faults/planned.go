package faults

import (
	"sync"
	"time"

	"ostor/discovery"
	"ostor/integration/internal/promise"
	"ostor/internal/health"
	"ostor/internal/testkit/must"
)

// pollStatus runs ostor status in a loop, until the caller calls stop. The test fails if the status
// is ever DOWN or UNKNOWN, which are the exit codes above 1.
func (x *Trial) pollStatus() (stop func()) {
	stopped := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for {
			if out, code := x.status(); code > 1 {
				x.t.Errorf("during planned work, ostor status has the exit code %d:\n%s", code, out)
				return
			}
			select {
			case <-stopped:
				return
			case <-time.After(200 * time.Millisecond):
			}
		}
	})
	return func() {
		close(stopped)
		asking.Wait()
	}
}

// stopForGood simulates an agent that was stopped cleanly and has not come back. At first, ostor
// status shows such a stop only as a note and not as a problem, because the host may be rebooting.
// The function then backdates the last heartbeat, so that the test need not wait until the time for
// a reboot has passed.
func (x *Trial) stopForGood() {
	x.victim.StopAgent()
	x.AwaitTakeover(x.victim)
	// The status must be "All is well", with a note from this check.
	x.watch.Quiet("host-restarts")

	fsys := x.observersVolume()
	last, _, err := discovery.LastCompleteHeartbeat(fsys, x.victimID())
	must.Succeed(x.t, err)
	// Publish the heartbeat again, as a newer one but with an earlier time.
	last.Seq++
	last.Wall = last.Wall.Add(-health.RestartLimit)
	must.Succeed(x.t, discovery.PublishHeartbeat(fsys, last))
}

// killInMaintenance kills the victim while its maintenance is announced, and then ends the
// maintenance.
func (x *Trial) killInMaintenance() {
	x.observer.Run("ostor cluster maintenance " + x.victim.Name + " --for 1h")
	// Each call of Quiet waits for the status "All is well", with a note from the named check.
	x.watch.Quiet("host-maintenance")
	x.victim.Kill()
	// The victim's servers are unavailable until the takeover, even during maintenance.
	x.checkNotWell()
	x.AwaitTakeover(x.victim)
	x.watch.Quiet("host-silent")
	x.observer.Run("ostor cluster maintenance " + x.victim.Name + " --end")
}

// stoppedTooLong is what ostor status must report for a host that has not come back from a clean
// stop.
var stoppedTooLong = promise.Row{State: promise.Degraded, Check: "host-stopped", Alert: "OstorHostDown",
	Says: "the agent of host host3 does not run", Within: health.RestartLimit + time.Minute}
