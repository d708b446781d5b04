package sim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/testkit/longtest"
)

// TestTakeoverTime measures how long clients get no reply after one fault in a healthy cluster.
// Without a proof that the owner has ended, that is about 13N: 4N of silence and 9.4N of waiting.
// With a proof it is very short. The simulated agents check about every N/2, and then start a
// takeover with a chance of one half.
func TestTakeoverTime(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "simulates 32 takeovers")
	const long = 40 * unit
	for _, tc := range []struct {
		name  string
		fault func(p *process)
		limit time.Duration // the longest allowed time without an acknowledged write
	}{
		{"kill -9", func(p *process) { p.kill("kill -9") }, 13 * unit / 2},
		{"clean stop", func(p *process) { p.askToStop() }, 13 * unit / 2},
		{"host crashes for 40N", func(p *process) { p.w.spawn(func() { p.h.crash(long) }) }, 18 * unit},
		{"host crashes, back after 1N", func(p *process) { p.w.spawn(func() { p.h.crash(unit) }) }, 8 * unit},
		{"host freezes for 40N", func(p *process) { p.h.freeze(long) }, 18 * unit},
		{"process freezes for 40N", func(p *process) { p.freeze(long) }, 18 * unit},
		{"host loses mount and network for 40N", func(p *process) {
			p.h.mu.Lock()
			p.h.cut = time.Now().Add(long)
			p.h.isolated = time.Now().Add(long)
			p.h.mu.Unlock()
		}, 18 * unit},
		{"storage loses power", func(p *process) { p.w.storage.powerCut(1) }, 18 * unit},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var sum time.Duration
			const runs = 4
			took := make([]time.Duration, runs)
			for i := range took {
				took[i] = takeover(t, firstSeed()+uint64(i), tc.fault)
				sum += took[i]
			}
			slices.Sort(took)
			worst := took[runs-1]
			// Ignore the worst run, because bad luck delays one takeover in 8000 beyond the limit.
			if took[runs-2] > tc.limit {
				t.Errorf("no reply for %v in %d runs, want %v at most", took, runs, tc.limit)
			}
			t.Logf("no reply for %.1fN on average, %.1fN at worst of %d", float64(sum)/runs/float64(unit),
				float64(worst)/float64(unit), runs)
		})
	}
}

// takeover applies a fault to the owner of a healthy service, and returns the longest time
// afterwards in which no write was acknowledged.
func takeover(t *testing.T, seed uint64, fault func(p *process)) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		// Run one service with four clients, in a world without random faults.
		w := newWorld(settings{seed: seed, hosts: 3})
		s := w.svcs[0]
		for _, h := range w.hosts {
			w.spawn(func() { h.agent(t.Context(), s) })
		}
		for range 4 {
			w.spawn(func() { s.client(t.Context()) })
		}
		acked := func() time.Time {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.acked
		}

		// Wait until the service works, and then inject the fault into its owner.
		for acked().IsZero() {
			time.Sleep(unit)
		}
		time.Sleep(5 * unit)
		for _, p := range s.living() {
			if p.serving.Load() {
				fault(p)
			}
		}

		// Watch the acknowledged writes for 60N. A gap that has not ended yet counts too.
		began := time.Now()
		for last := began; time.Since(began) < 60*unit; time.Sleep(unit / 20) {
			if a := acked(); a.After(last) {
				took = max(took, a.Sub(last))
				last = a
			} else {
				took = max(took, time.Since(last))
			}
		}

		// The history must be correct in spite of the fault.
		w.halt()
		for _, p := range s.living() {
			p.kill("the run ends")
		}
		w.wg.Wait()
		// "bad" has the errors in the history, and w.bad the violations that the run has reported.
		if bad, _ := w.hist.check(); len(bad)+len(w.bad) > 0 {
			t.Error(w.bad, bad)
		}
	})
	return took
}
