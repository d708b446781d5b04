package sim

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
)

var (
	seedFlag    = flag.Uint64("seed", 0, "replay the ownership run of this seed, with a trace")
	clusterFlag = flag.Uint64("cluster-seed", 0, "replay the cluster run of this seed, with a trace")
	mutantFlag  = flag.String("mutant", "", "the mutant to try or to replay, by prefix of its name")
	hintFlag    = flag.Uint("hint", 0, "the hint of a replayed run, or of all runs, by number; 0 = as their seeds say")
	unitsFlag   = flag.Int("units", 120, "length of the faulty time of a replayed run, in N")
)

// budget sets how long a campaign runs. Usually that is a number of runs, so that the result does
// not depend on the speed of the machine. The number is SIM_RUNS divided by the parameter "part".
// SIM_TIME sets a time instead, of which TestOwnership and TestCluster each get half.
func (c *campaign) budget(t *testing.T, part int) *campaign {
	runs, _ := strconv.Atoi(os.Getenv("SIM_RUNS"))
	limit, _ := time.ParseDuration(os.Getenv("SIM_TIME"))
	switch {
	case runs > 0: // SIM_RUNS has priority
	case limit > 0:
		c.limit = limit / 2
		return c
	case long():
		c.limit = 5 * time.Minute
		return c
	case longtest.On(t):
		runs = 80
	default:
		runs = 4
	}
	c.most = max(runs/part, 1)
	c.limit = time.Hour
	return c
}

// firstSeed returns the value of the environment variable SEED, or else a random seed.
func firstSeed() uint64 {
	if n, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64); err == nil && n != 0 {
		return n
	}
	return 1 + rand.Uint64N(1<<40)
}

// campaign runs one seed after the other on two goroutines, until its limit is reached or a run
// finds an error.
type campaign struct {
	simulate func(*testing.T, settings) *world
	first    uint64
	limit    time.Duration
	most     int // the most runs to make; 0 = no limit
	units    int // how long each run has faults, in units of N
	mutant   string
	hint     hint // the hint of all runs; with hintNone, hintOf chooses one from the seed

	mu    sync.Mutex
	began time.Time
	runs  int
	sum   counters
	gaps  []time.Duration
	kinds map[string]int // the number of checked operations by kind
	seed  uint64         // the seed of the first run that has found errors
	bad   []string       // the errors of the first run that has found any
}

// run simulates one seed after the other in two parallel subtests, and returns when both have
// ended.
func (c *campaign) run(t *testing.T) {
	c.began = time.Now()
	var next atomic.Uint64
	t.Run("runs", func(t *testing.T) {
		for i := range min(2, runtime.GOMAXPROCS(0)) {
			t.Run(strconv.Itoa(i), func(t *testing.T) {
				t.Parallel()
				for time.Since(c.began) < c.limit {
					// n numbers the runs of both subtests from 0.
					n := next.Add(1) - 1
					isOver := c.most > 0 && n >= uint64(c.most)
					if isOver || !c.one(t, c.first+n) {
						return
					}
				}
			})
		}
	})
}

// one does the run of one seed, and adds up its results. It reports whether no run has found an
// error so far.
func (c *campaign) one(t *testing.T, seed uint64) bool {
	w := c.simulate(t, settings{seed: seed, hosts: 3, faults: time.Duration(c.units) * unit, mutant: c.mutant,
		hint: hintOf(seed, c.hint)})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs++
	c.sum.add(&w.n)
	for _, s := range w.svcs {
		c.gaps = append(c.gaps, s.gaps...)
	}
	if c.kinds == nil {
		c.kinds = make(map[string]int)
	}
	for k, n := range w.kinds {
		c.kinds[k] += n
	}
	if len(w.bad) > 0 && len(c.bad) == 0 {
		c.seed = seed
		c.bad = w.bad
	}
	return len(c.bad) == 0
}

// hintOf returns the hint of a run: want, or one that depends on the seed if want is hintNone. A
// sixth of the seeds get hintShort, because most clusters have short leases. Another third take all
// hints in turn, and the rest get none.
func hintOf(seed uint64, want hint) hint {
	if want == hintNone && seed%6 == 2 {
		return hintShort
	}
	if want == hintNone && seed%3 == 0 {
		// Dividing by 3 first numbers these seeds consecutively, so that each hint gets its turn.
		return hint(seed / 3 % uint64(hints))
	}
	return want
}

// report logs the results of a campaign without a mutant, and fails the test if a run has found an
// error.
func (c *campaign) report(t *testing.T, kind string) {
	if len(c.bad) > 0 {
		t.Errorf("%s seed %d (replay with make sim SEED=%d, or with a trace: -%s %d -units %d):\n%s", kind, c.seed,
			c.seed, map[string]string{"cluster": "cluster-seed", "ownership": "seed"}[kind], c.seed, c.units,
			strings.Join(c.bad, "\n"))
	}
	perRun := time.Duration(c.units)*unit + calm
	hours := float64(c.runs) * perRun.Hours()
	if kind == "ownership" {
		t.Logf("from the last reply of one owner to the service of the next: %s", percentiles(c.gaps))
	}
	checked := 0
	for _, n := range c.kinds {
		checked += n
	}
	t.Logf("%s: seeds from %d: %d runs, %.1f simulated hours in %.0f s\nchecked=%d %v\n%v\nviolations=%d seed=%d", kind,
		c.first, c.runs, hours, time.Since(c.began).Seconds(), checked, c.kinds, &c.sum, len(c.bad), c.first)
}

// TestOwnership simulates single services without a mutant, and wants no violation.
func TestOwnership(t *testing.T) {
	if *seedFlag != 0 {
		replay(t)
		return
	}
	if *clusterFlag != 0 {
		t.Skip("replaying a run of another kind")
	}
	c := &campaign{simulate: simulate, first: firstSeed(), units: 120, hint: hint(*hintFlag)}
	c.budget(t, 1).run(t)
	c.report(t, "ownership")
}

// replay does the run that the flag -seed names, and prints its trace.
func replay(t *testing.T) {
	w := simulate(t, settings{seed: *seedFlag, hosts: 3, faults: time.Duration(*unitsFlag) * unit,
		mutant: mutantNamed(*mutantFlag), hint: hintOf(*seedFlag, hint(*hintFlag)), trace: true})
	fmt.Println(strings.Join(w.traceLines, "\n"))
	t.Log(&w.n)
	if len(w.bad) > 0 {
		t.Error(strings.Join(w.bad, "\n"))
	}
}

// mutantNamed returns the first mutant whose name has this prefix. It returns "", which is no
// mutant, if the prefix is empty or unknown.
func mutantNamed(prefix string) string {
	for _, m := range mutants {
		if prefix != "" && strings.HasPrefix(m.name, prefix) {
			return m.name
		}
	}
	for _, m := range clusterMutants {
		if prefix != "" && strings.HasPrefix(m.name, prefix) {
			return m.name
		}
	}
	return ""
}

// wantNoticed fails the test if no run has noticed the mutant.
func (c *campaign) wantNoticed(t *testing.T) {
	if len(c.bad) == 0 {
		t.Errorf("%s: not noticed in %d runs from seed %d: %v", c.mutant, c.runs, c.first, &c.sum)
		return
	}
	t.Logf("noticed after %d runs, %.1f s: seed %d: %s", c.runs, time.Since(c.began).Seconds(), c.seed,
		strings.TrimSpace(c.bad[0]))
}

// long reports whether the tests should try everything.
func long() bool { return os.Getenv("OSTOR_CRASH") == "long" }

// triesMutant reports whether the tests try a mutant. Slow ones need OSTOR_CRASH=long, and the flag
// -mutant selects by name.
func triesMutant(name string, quick bool) bool {
	if !quick && !long() {
		return false
	}
	return strings.HasPrefix(name, *mutantFlag)
}

// mutants lists the mutants that TestMutants tries. The runs of each mutant begin with seed 1.
var mutants = []struct {
	name  string
	hint  hint // the hint that helps to notice the mutant
	runs  int  // the mutant must be noticed within this many runs; 0 = too rare for a limit
	quick bool // the mutant is tried even without OSTOR_CRASH=long
}{
	{ackWithoutCheck, hintFreezes, 150, false},
	{noWait, hintFreezes, 100, true},
	{waitFromSuspicion, hintFreezes, 100, true},
	{sharedFiles, hintFreezes, 100, false},
	{reuseWithoutCheck, hintThaws, 150, false},
	{deadlineFromEnd, hintFreezes, 100, false},
	{inheritTimeout, hintFreezes, 150, false},
	{noLookUp, hintFreezes, 100, true},
	{clockDrift, hintFreezes, 250, false},
	{inheritBoot, hintReboots, 100, false},
	{clockStops, hintNone, 150, true},
	{releaseWithoutDrain, hintReleases, 200, false},
	{serveBeforeManifest, hintNone, 100, true},
	{lapseWithoutLookUp, hintFreezes, 100, true},
	{lapseWithoutWait, hintFreezes, 100, true},
	{shortClaimLongReplies, hintShort, 100, true},
	{shortWaitForLongLease, hintShort, 100, true},
	{shortFromEndOfListing, hintShort, 100, true},
	{sleepUnnoticed, hintShort, 100, true},
	{renewalFromCache, hintShort, 100, true},
	{inheritExit, hintKills, 200, false},
	{bootDiffers, hintFreezes, 100, true},
	{proofOfLastOnly, hintFreezes, 100, true},
	{sealWithoutSync, hintCuts, 100, false},
	{lookAtNextOnly, hintClaims, 50, true},
	{trustCache, hintNone, 50, true},
	{noSecondLook, hintNone, 100, true},
	{syncOnlyAgain, hintNone, 100, true},
}

// TestMutants checks that the runs of single services notice broken rules. It tries the mutants
// that are noticed quickly, or all of them with OSTOR_CRASH=long.
func TestMutants(t *testing.T) {
	longtest.Only(t, "simulates hundreds of runs")
	// Skip the test if one of the two flags names a seed.
	if *seedFlag+*clusterFlag != 0 {
		t.Skip("replaying one seed")
	}
	for _, m := range mutants {
		if !triesMutant(m.name, m.quick) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			c := &campaign{simulate: simulate, first: 1, limit: 10 * time.Minute, most: cmp.Or(m.runs, 300), units: 120,
				mutant: m.name, hint: m.hint}
			c.run(t)
			// m.runs is 0 for a mutant that is noticed too rarely to demand it.
			if m.runs == 0 && len(c.bad) == 0 {
				t.Logf("%s: not noticed in %d runs", m.name, c.runs)
				return
			}
			c.wantNoticed(t)
		})
	}
}
