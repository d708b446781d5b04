package claim

import (
	"errors"
	"testing"
	"time"

	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
)

// TestTakeOver lets a second gateway claim the work of a frozen one, which then can neither write
// nor remove the record.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	const name = "/work"
	ctx := t.Context()
	servers := &clustertest.OneRecord{}
	now := time.Unix(0, 0)
	clock := func() time.Time { return now }
	var first, second Claim

	// The first gateway claims the work. The second cannot, because it has not read the record.
	if err := first.Write(ctx, servers, name, []byte("1"), clock); err != nil {
		t.Fatal(err)
	}
	if err := second.Write(ctx, servers, name, []byte("2"), clock); !errors.Is(err, fault.Precondition) {
		t.Fatalf("a claim without reading the record first: %v", err)
	}

	// The second gateway sees the record unchanged for a minute, and then takes the work over.
	r, err := servers.GetRecord(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []time.Duration{0, time.Minute} {
		now = now.Add(time.Minute)
		if got := second.Observe(r.Epoch, now); got != want {
			t.Errorf("unchanged for %v, want %v", got, want)
		}
	}
	if err := second.Write(ctx, servers, name, []byte("2"), clock); err != nil || !second.Written().Equal(now) {
		t.Fatalf("got %v, written at %v", err, second.Written())
	}

	// The first gateway wakes up, and finds that it has lost the claim.
	for _, err := range []error{first.Write(ctx, servers, name, []byte("1"), clock), first.Remove(ctx, servers, name)} {
		if !errors.Is(err, fault.Precondition) {
			t.Errorf("the first gateway goes on: %v", err)
		}
	}
}
