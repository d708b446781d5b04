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

// TestRandomCounts moves slots to and fro while clients write. Meanwhile messages get lost, servers
// are killed and count again, tools open them, and 0.1.0 seems to have served. In the end the
// counters must equal a new count, and no name may be lost.
func TestRandomCounts(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 0))
	v := newSlotVolume(t, 64)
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
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Duration(intn(40)) * time.Millisecond):
			}
			s := v.servers[intn(2)].Load()
			action := intn(4)
			if action < 2 && v.spared.Load() { // a server that counts again refuses moves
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
	})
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
			served := intn(3) == 0
			if served { // as if an earlier version had served
				_ = old.store.Update(ctxb, func(tx *store.Tx) error {
					u, err := getUsageState(tx)
					u.generation = 1
					tx.Put(table.UsageStateKey, u.encode())
					return err
				})
			}
			v.sites[i].kill(old)
			v.sites[i].opts.Served = 0
			if served {
				v.sites[i].opts.Served = v.sites[i].generation
			}
			if intn(3) == 0 {
				tool := *v.sites[i]
				tool.opts.Moves = nil
				tool.opts.Tool = true
				s, err := tool.open(ctxb, false)
				if err != nil {
					t.Fatal(err)
				}
				if intn(2) == 0 {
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
				v.sites[i].generation = tool.generation
			}
			v.open(t, i, false)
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
	v.spared.Store(true)
	close(stop)
	wg.Wait()
	c.check(t)
	for i := range v.servers {
		if err := v.servers[i].Load().SweepSlots(ctxb); err != nil {
			t.Fatal(err)
		}
	}
	var sum [2]cluster.ClassUsage
	for i := range v.servers {
		s := v.servers[i].Load()
		if err := s.CountUsage(ctxb); err != nil {
			t.Error(err)
		}
		here := v.sites[i].opts.Moves.Assigned()
		for k := range 2 {
			if k == 1 {
				if err := s.RecountUsage(ctxb); err != nil {
					t.Error(err)
				}
			}
			u, err := s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}, Slots: &here})
			if err != nil {
				t.Error(err)
				continue
			}
			sum[k].Add(new(u[0].Total()))
		}
	}
	if sum[0] != sum[1] {
		t.Errorf("the counters say %+v, and a new count %+v", sum[0], sum[1])
	}
}
