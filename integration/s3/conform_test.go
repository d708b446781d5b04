package s3

import (
	"context"
	"math/rand/v2"
	"net/http/httptest"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/integration/conform"
	"ostor/internal/cluster"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestConformanceTable runs the conformance table on a cluster in this process.
func TestConformanceTable(t *testing.T) {
	t.Parallel()
	table := newSite(t, 2, 3).conformSite(t)
	table.Quick = !longtest.On(t)
	table.Run(t)
}

// TestConformanceDuringMoves runs the table while slots move between two name servers. Each slot
// moves once, at a random time.
func TestConformanceDuringMoves(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "runs the whole table a second time")
	s := newSite(t, 2, 3)
	seed := testseed.New(t)
	ctx, cancel := context.WithCancel(t.Context())
	moved := make(chan int)
	go func() {
		moves := 0
		defer func() { moved <- moves }()
		r := rand.New(rand.NewPCG(seed, 0))
		volume := s.topology.Volume()
		unmoved := [2]cluster.SlotSet{volume.KeySlotsOf(volume.Names[0]), volume.KeySlotsOf(volume.Names[1])}
		// The servers take turns. Each gives the other about a sixteenth of its unmoved slots.
		for from := 0; ctx.Err() == nil; from = 1 - from {
			var some cluster.SlotSet
			for slot := range unmoved[from].All() {
				if r.IntN(16) == 0 {
					some.Add(slot)
				}
			}
			if err := s.cluster.Names[from].MoveSlots(ctx, some, volume.Names[1-from]); err == nil {
				unmoved[from].RemoveAll(&some)
				moves++
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	}()
	// The table runs in parallel subtests that outlive this function, so a cleanup stops the moves.
	cleanup.Register(t, func() {
		cancel()
		if n := <-moved; n < 10 {
			t.Errorf("slots moved only %d times", n)
		}
	})
	s.conformSite(t).Run(t)
}

// conformSite serves the site with and without TLS, for a conformance table.
func (s *site) conformSite(t *testing.T) *conform.Site {
	user := func(u *account.User) conform.User {
		return conform.User{ID: u.ID.String(), Email: u.Email, AccessKey: u.Keys[0].AccessKey,
			SecretKey: u.Keys[0].Secret}
	}
	plain := s.withJobs().gateway
	secure := httptest.NewTLSServer(s.gateway)
	cleanup.Register(t, secure.Close)
	return &conform.Site{Endpoint: plain.URL, Secure: secure.URL, Main: user(&s.alice),
		Alt: user(&s.bob), Other: user(&s.carol)}
}
