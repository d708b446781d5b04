package removal

import (
	"context"
	"errors"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
)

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

func TestCanceledRemovalRemovesNothing(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	if err := fsys.MkdirAll("service/gen"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := removeAll(ctx, fsys, "service"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	if _, err := fsys.Stat("service/gen"); err != nil {
		t.Error(err)
	}
}
