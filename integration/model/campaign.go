package main

import (
	"runtime"
	"sync"
	"time"
)

// campaign is a range of seeds to run with one set of rules.
type campaign struct {
	rules       Rules
	faults      int
	from, seeds int64
	limit       time.Duration
	stopAtFirst bool // stop at the first run with a violation
}

// result adds up the runs of a campaign.
type result struct {
	runs, violating int64  // how many runs there were, and how many of them had a violation
	silent          int64  // how many runs gave a client a wrong answer
	firstSeed       int64  // the lowest seed with a violation
	example         string // the first violation in the run of firstSeed
	count           counts
}

// run simulates the campaign's seeds on all processors, and adds their results up.
func (c *campaign) run() result {
	var mu sync.Mutex // guards r and next
	var r result
	next := c.from
	start := time.Now()
	// take hands out the next seed. It returns false when the campaign is over.
	take := func() (seed int64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		isExhausted := next >= c.from+c.seeds || time.Since(start) > c.limit
		hasFound := c.stopAtFirst && r.violating > 0
		if isExhausted || hasFound {
			return 0, false
		}
		next++
		return next - 1, true
	}
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				seed, ok := take()
				if !ok {
					return
				}
				const tracing = false
				w := run(seed, c.rules, c.faults, tracing)
				mu.Lock()
				r.add(seed, w)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return r
}

// add adds the finished run of one seed to the result.
func (r *result) add(seed int64, w *World) {
	r.runs++
	for i, n := range w.count {
		r.count[i] += n
	}
	if len(w.violations) == 0 {
		return
	}
	r.violating++
	if w.silent {
		r.silent++
	}
	if r.firstSeed == 0 || seed < r.firstSeed {
		r.firstSeed = seed
		r.example = w.violations[0]
	}
}

// smallestFaults looks for a small set of fault classes that still causes a violation. It removes
// one class after the other, and puts a class back if no seed fails without it. It returns the
// remaining classes, the failing seed with the shortest trace, and the number of lines of that
// trace.
func (c *campaign) smallestFaults() (faults int, seed int64, lines int) {
	smaller := *c
	smaller.limit = 8 * time.Second
	smaller.stopAtFirst = true
	// Each class is one bit of the set.
	for class := 1; class < allFaults; class <<= 1 {
		smaller.faults &^= class
		if r := smaller.run(); r.violating == 0 {
			smaller.faults |= c.faults & class
		}
	}

	// Run all seeds with the remaining classes, to find the shortest trace of a violation.
	const tracing = true
	for s := c.from; s < c.from+c.seeds; s++ {
		w := run(s, c.rules, smaller.faults, tracing)
		if len(w.violations) == 0 {
			continue
		}
		if seed == 0 || len(w.trace) < lines {
			seed = s
			lines = len(w.trace)
		}
	}
	return smaller.faults, seed, lines
}
