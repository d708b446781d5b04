package nameserver

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

// TestRandomCounts checks the usage counters while slots move to and fro and a client writes.
// Meanwhile messages are lost, counters are rebuilt, servers are killed, and tools such as fsck
// open the stopped servers. Sometimes a server finds that release 0.1.0, which keeps no counters,
// has served before it. In the end the counters must equal a new count, and no name may be lost.
func TestRandomCounts(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, noCleanStop = 64, false
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 0))
	v := newSlotVolume(t, slotsPerBucket)
	var mu sync.Mutex
	intn := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(n)
	}
	v.loseOneIn(40, r, &mu)
	const bucket = 7
	c := &slotClient{v: v, bucket: bucket, r: rand.New(rand.NewPCG(seed, 1)), want: map[string]string{}}
	for range 200 {
		c.step(t)
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { disturbCounts(v, bucket, intn, stop) })
	// The direction changes with each round. During each move, the client writes, and a random
	// server is killed three times.
	for round := range 6 {
		from := round % 2
		here := v.sites[from].opts.Moves.Assigned()
		moving := halfOf(here, intn(2))
		if moving.Empty() {
			moving = here
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			v.move(t, from, moving)
		}()
		for range 3 {
			for range 20 {
				c.step(t)
			}
			i := intn(2)
			old := v.servers[i].Load()
			oldReleaseServed := intn(3) == 0
			if oldReleaseServed {
				// Date the counters back, as if a release without counters had served since.
				_ = old.store.Update(ctxb, func(tx *store.Tx) error {
					u, err := getUsageState(tx)
					u.generation = 1
					tx.Put(table.UsageStateKey, u.encode())
					return err
				})
			}
			v.sites[i].kill(old)
			// The option Served is the newest generation that has served. To pretend that an old
			// release has served, set the option to a generation that is newer than that of the
			// counters.
			v.sites[i].opts.Served = 0
			if oldReleaseServed {
				v.sites[i].opts.Served = v.sites[i].generation
			}
			// Sometimes a tool opens the stopped server first.
			if intn(3) == 0 {
				sweep := intn(2) == 0
				checkAsTool(t, v.sites[i], sweep)
			}
			v.open(t, i, noCleanStop)
		}
		<-done
		for i := range v.servers {
			s := v.servers[i].Load()
			if err := s.Check(ctxb); err != nil {
				t.Errorf("round %d, server %d: %v", round, i, err)
			}
			checkTotal(t, s)
		}
	}
	v.faultsOff.Store(true)
	close(stop)
	wg.Wait()
	c.check(t)
	for i := range v.servers {
		if err := v.servers[i].Load().SweepSlots(ctxb); err != nil {
			t.Fatal(err)
		}
	}

	// Add up the usage of both servers, before and after they have counted anew.
	var counted, recounted cluster.ClassUsage
	for i := range v.servers {
		s := v.servers[i].Load()
		here := v.sites[i].opts.Moves.Assigned()
		addUsage := func(sum *cluster.ClassUsage) {
			u, err := s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}, Slots: &here})
			if err != nil {
				t.Error(err)
				return
			}
			sum.Add(new(u[0].Total()))
		}
		if err := s.CountUsage(ctxb); err != nil {
			t.Error(err)
		}
		addUsage(&counted)
		if err := s.RecountUsage(ctxb); err != nil {
			t.Error(err)
		}
		addUsage(&recounted)
	}
	if counted != recounted {
		t.Errorf("the counters say %+v, and a new count %+v", counted, recounted)
	}
}

// disturbCounts makes random servers rebuild their counters, remove the leftovers of moved slots,
// and report their usage, until stop is closed. It ignores errors, because the servers are killed
// meanwhile.
func disturbCounts(v *slotVolume, bucket cluster.BucketID, intn func(int) int, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(intn(40)) * time.Millisecond):
		}
		s := v.servers[intn(2)].Load()
		action := intn(4)
		// A server refuses moves while it rebuilds its counters. So start no more rebuilds once
		// faultsOff says that a move has taken long.
		rebuilds := action < 2
		if rebuilds && v.faultsOff.Load() {
			continue
		}
		switch action {
		case 0:
			_ = s.RecountUsage(ctxb)
		case 1:
			_ = s.countAgain(ctxb)
		case 2:
			_ = s.SweepSlots(ctxb)
		case 3:
			_, _ = s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}, Counted: true})
			_, _ = s.CountNames(ctxb)
		}
	}
}

// checkAsTool opens a stopped server as a command such as fsck does, checks it, and kills it. If
// sweep is set, it first removes what is left of moved slots.
func checkAsTool(t *testing.T, st *site, sweep bool) {
	t.Helper()
	const noCleanStop = false
	tool := *st
	tool.opts.Moves = nil
	tool.opts.Tool = true
	s, err := tool.open(ctxb, noCleanStop)
	if err != nil {
		t.Fatal(err)
	}
	if sweep {
		if err := s.SweepSlots(ctxb); err != nil {
			t.Error(err)
		}
	}
	if err := s.CountUsage(ctxb); err != nil {
		t.Error(err)
	}
	if err := s.Check(ctxb); err != nil {
		t.Errorf("a tool: %v", err)
	}
	tool.kill(s)
	st.generation = tool.generation
}
