package nameserver

import (
	"testing"
	"time"

	"ostor/internal/cluster"
)

// TestGuardWakes checks that a new guard wakes the job that ends expired guards only if the guard
// expires before the job's next round.
func TestGuardWakes(t *testing.T) {
	var x guardIndex
	x.init()
	// wakes adds a guard, and reports whether that has woken the job. Times are in milliseconds.
	// The server only serves to tell the guards apart.
	wakes := func(server cluster.ServiceID, deadline int64) bool {
		x.set(cluster.Link{Server: server}, deadline)
		select {
		case <-x.wake:
			return true
		default:
			return false
		}
	}
	// The argument of plan is the present time. plan schedules the job's next round.
	if wait := x.plan(0); wait != time.Hour {
		t.Errorf("without guards the job waits %s", wait)
	}
	if !wakes(1, 60_000) {
		t.Error("the first guard did not wake the job")
	}
	if wait := x.plan(0); wait != time.Minute {
		t.Errorf("the job waits %s for a guard of a minute", wait)
	}
	// The round that is planned for the time 60,000 ms stays planned after its guard was removed.
	x.remove(x.get(cluster.Link{Server: 1}))
	if wakes(2, 60_001) {
		t.Error("the guard of the next upload woke the job")
	}
	if !wakes(3, 59_999) {
		t.Error("an earlier guard did not wake the job")
	}
	// If guards have expired already, the job waits for the shortest time that plan returns.
	if wait := x.plan(70_000); wait != time.Millisecond {
		t.Errorf("the job waits %s for guards that have expired", wait)
	}
}
