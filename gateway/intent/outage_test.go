package intent

import (
	"testing"
	"time"

	"ostor/internal/fault"
)

// TestBriefOutage checks that a short outage of a name server is no failure of the job. Otherwise a
// cluster would look degraded after each start.
func TestBriefOutage(t *testing.T) {
	t.Parallel()
	now := time.Now()
	f := NewFinisher(nil, func() time.Time { return now })
	away := fault.New(fault.Unavailable, "it does not answer yet")
	// The rounds are 30 seconds apart, so the outage has lasted a minute at the third failure in a
	// row.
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
