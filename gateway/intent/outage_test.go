package intent

import (
	"testing"
	"time"

	"ostor/internal/fault"
)

// TestBriefOutage keeps a cluster that has just started from being degraded.
func TestBriefOutage(t *testing.T) {
	t.Parallel()
	now := time.Now()
	f := NewFinisher(nil, func() time.Time { return now })
	away := fault.New(fault.Unavailable, "it does not answer yet")
	for i, round := range []struct {
		err   error
		fails bool
	}{{away, false}, {away, false}, {away, true}, {nil, false}, {away, false}, {fault.Corrupt, true}} {
		if err := f.unlessBrief(round.err); (err != nil) != round.fails {
			t.Errorf("round %d: %v", i, err)
		}
		now = now.Add(30 * time.Second)
	}
}
