package removal

import (
	"testing"
	"time"

	"ostor/fsbackend/lease"
)

// TestDeadFollowsTheClaim checks that the wait for a silent server is never shorter than
// Stopping.Dead, and is longer if its claim has a slower lease profile, or an unknown one.
func TestDeadFollowsTheClaim(t *testing.T) {
	t.Parallel()
	s := Stopping{Dead: time.Minute, Profile: lease.Default}
	for claim, want := range map[lease.Status]time.Duration{
		{}:                                   time.Minute,
		{Generation: 1, Profile: lease.Fast}: time.Minute,
		{Generation: 1, Profile: lease.Safe}: 2 * time.Minute,
		{Generation: 1}:                      2 * time.Minute,
	} {
		if got := s.deadAfter(claim); got != want {
			t.Errorf("claim %+v: dead after %v, want %v", claim, got, want)
		}
	}
}
