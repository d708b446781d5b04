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
	look := func(g *Election[int], state int, unchanged time.Duration, found bool) {
		t.Helper()
		if s, d, ok, err := g.Read(ctx); s != state || ok && d != unchanged || ok != found || err != nil {
			t.Fatalf("got %d, unchanged for %v, %v, %v", s, d, ok, err)
		}
	}
	look(first, 0, 0, false)
	one := 1
	two := 2
	if err := first.Write(ctx, &one); err != nil {
		t.Fatal(err)
	}
	look(second, 1, 0, true)
	now = now.Add(time.Minute)
	look(second, 1, time.Minute, true)
	if err := first.Keep(ctx, &one, time.Hour); err != nil { // too early
		t.Fatal(err)
	}
	look(second, 1, time.Minute, true)
	if err := first.Keep(ctx, &one, time.Second); err != nil {
		t.Fatal(err)
	}
	look(second, 1, 0, true)
	if err := second.Write(ctx, &two); err != nil {
		t.Fatal(err)
	}
	if err := first.Write(ctx, &one); !errors.Is(err, fault.Precondition) || IgnoreLost(err) != nil {
		t.Errorf("the first gateway goes on: %v", err)
	}
	look(first, 2, 0, true)
}
