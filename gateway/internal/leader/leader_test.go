package leader

import (
	"errors"
	"testing"
	"time"

	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
)

// TestElection lets a second gateway take over from one that was frozen.
func TestElection(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	r := &clustertest.OneRecord{}
	gateway := func() *Election[int] {
		return &Election[int]{Topology: r, Record: "/work", Clock: func() time.Time { return now }}
	}
	first := gateway()
	second := gateway()
	ctx := t.Context()
	// wantRead checks the three results of g.Read: the job's state, for how long it has been
	// unchanged, and whether the record exists.
	wantRead := func(g *Election[int], state int, unchanged time.Duration, found bool) {
		t.Helper()
		gotState, gotUnchanged, gotFound, err := g.Read(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if gotState != state || gotFound != found {
			t.Fatalf("got state %d, found %t; want %d, %t", gotState, gotFound, state, found)
		}
		if found && gotUnchanged != unchanged {
			t.Fatalf("unchanged for %v, want %v", gotUnchanged, unchanged)
		}
	}
	one := 1
	two := 2

	// The first gateway becomes the leader, and the second sees the state grow old.
	wantRead(first, 0, 0, false)
	if err := first.Write(ctx, &one); err != nil {
		t.Fatal(err)
	}
	wantRead(second, 1, 0, true)
	now = now.Add(time.Minute)
	wantRead(second, 1, time.Minute, true)

	// Keep writes only if the last write is old enough.
	if err := first.Keep(ctx, &one, time.Hour); err != nil {
		t.Fatal(err)
	}
	wantRead(second, 1, time.Minute, true)
	if err := first.Keep(ctx, &one, time.Second); err != nil {
		t.Fatal(err)
	}
	wantRead(second, 1, 0, true)

	// The second gateway takes over, and the next write of the first one fails.
	if err := second.Write(ctx, &two); err != nil {
		t.Fatal(err)
	}
	if err := first.Write(ctx, &one); !errors.Is(err, fault.Precondition) || IgnoreLost(err) != nil {
		t.Errorf("the first gateway goes on: %v", err)
	}
	wantRead(first, 2, 0, true)
}
