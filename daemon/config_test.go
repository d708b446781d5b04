package daemon

import (
	"testing"

	"ostor/internal/testkit/must"
)

// TestDefaultHoldOutlastsTakeover checks that the loss of a host fails no request with the default
// settings. The tests with real faults cannot check that: they hold requests for longer, because
// their machine may be busy.
func TestDefaultHoldOutlastsTakeover(t *testing.T) {
	c := Defaults()
	profile, err := c.LeaseProfile()
	must.Succeed(t, err)
	takeover := 15 * profile.N // fuse.BenchmarkBoundLossOfAHost enforces this bound on a takeover.
	if c.HoldFor <= takeover {
		t.Errorf("requests are held for %s, but a takeover can take %s", c.HoldFor, takeover)
	}
}
