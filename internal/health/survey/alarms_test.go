package survey

import (
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/health"
)

// TestAlarms checks that equal alarms of several hosts make one problem, and that expired or
// unknown alarms make none.
func TestAlarms(t *testing.T) {
	t.Parallel()
	fsys, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for _, a := range []discovery.Alarm{
		{Host: 1, Time: now, Problem: discovery.VaultTokenRefused},
		{Host: 1, Time: now.Add(-time.Minute), Problem: discovery.VaultTokenRefused},
		{Host: 2, Time: now.Add(time.Minute), Problem: discovery.VaultTokenRefused},
		{Host: 2, Time: now, Problem: discovery.VaultTokenEnds},
		{Host: 3, Time: now.Add(-time.Hour), Problem: discovery.VaultAway}, // expired; its gateway was killed
		{Host: 3, Time: now, Problem: "of-a-newer-ostor"},
		{Host: 1, Time: now, Problem: discovery.TargetFails("a.b")},
	} {
		if err := a.Raise(fsys); err != nil {
			t.Fatal(err)
		}
	}
	s := survey{fs: fsys, facts: health.Facts{Now: now, Names: map[cluster.HostID]string{1: "one"}}}
	s.readAlarms()
	h := health.Judge(s.facts)
	want := []health.Problem{
		{What: "Vault refuses the token of the hosts one, 0000000000000002: requests with SSE-KMS get 503", Down: true},
		{What: "the Vault token on host 0000000000000002 expires soon, and can't be renewed"},
		{What: `the event target "a.b" does not take events from host one, so the events wait`},
	}
	same := func(a, b health.Problem) bool { return a.What == b.What && a.Down == b.Down }
	if !slices.EqualFunc(h.Problems, want, same) {
		t.Errorf("got %+v, want %+v", h.Problems, want)
	}
}
