package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"time"
)

// This file prints the tables of growth: the CPU time of the same work in a small and in a large
// store. Both servers run with the default settings, and are measured alternately.

// growthConfig has the flags of the tables of growth.
type growthConfig struct {
	objects, buckets int
	keep             string
}

func (g *growthConfig) addFlags() {
	flag.IntVar(&g.objects, "hashes", 0, "compare a bucket of this many keys that are hashes with one of 100,000")
	flag.IntVar(&g.buckets, "buckets", 0, "compare a store of this many buckets, ten per account, with one of 1,000")
	flag.StringVar(&g.keep, "keep", "", "keep the filled stores in this `DIR`, and use those that it has")
}

// These are the sizes of the small stores. They are still large enough to fill a page of the
// console.
const fewObjects, fewBuckets = 100_000, 1000

// runGrowth prints the tables that -hashes and -buckets ask for. Each compares a large store with a
// small one.
func runGrowth(c config) error {
	scratch := c.tempDir()
	if c.growth.keep == "" {
		c.growth.keep = scratch + "/large"
	}
	if c.growth.objects > 0 {
		// The small store goes into the temporary directory, because the measured PUTs make it
		// grow.
		err := compareStores(c, "objects", hashStore, &grown{parent: scratch, load: hashLoad(fewObjects)},
			&grown{parent: c.growth.keep, load: hashLoad(c.growth.objects)})
		if err != nil {
			return err
		}
	}
	if c.growth.objects > 0 && wanted(c.only, "backups") {
		// The word "backups" in -only selects the whole table of backups, so that table gets no
		// filter.
		allRows := c
		allRows.only = ""
		allRows.rounds = 3
		allRows.backup.objects = min(c.backup.objects, c.growth.objects)
		if err := backupGrowth(allRows); err != nil {
			return err
		}
	}
	if c.growth.buckets == 0 {
		return nil
	}
	return compareStores(c, "buckets", bucketStore, &grown{parent: c.growth.keep, load: bucketLoad(fewBuckets)},
		&grown{parent: c.growth.keep, load: bucketLoad(c.growth.buckets)})
}

// workload sends requests to a filled store. cl has the operator's keys. position is any number,
// and selects what a request reads.
type workload interface {
	size() int
	put(cl *client) error
	get(cl *client, position int) error
	list(cl *client, position int) error
	// firstObject returns the owner and the bucket of hashedObject(0).
	firstObject(cl *client) (owner *client, bucket string)
}

// hashLoad sends the requests for a store with one large bucket, which the function hashStore has
// filled. Its value is the number of objects. Its PUTs add new keys.
type hashLoad int

func (n hashLoad) size() int                              { return int(n) }
func (hashLoad) firstObject(cl *client) (*client, string) { return cl, "bench" }

func (hashLoad) put(cl *client) error {
	key, body := hashedObject(rand.Int())
	const noQuery = ""
	_, err := cl.do(context.Background(), "PUT", "/bench/"+key, noQuery, body, io.Discard)
	return err
}

func (n hashLoad) get(cl *client, position int) error {
	key, _ := hashedObject(position % int(n))
	return cl.get(context.Background(), "/bench/"+key, hashedBytes, io.Discard)
}

// list reads one page of the bucket's listing, after a key that position selects.
func (hashLoad) list(cl *client, position int) error {
	key, _ := hashedObject(position)
	_, err := cl.do(context.Background(), "GET", "/bench", "list-type=2&start-after="+url.QueryEscape(key), nil,
		io.Discard)
	return err
}

// grown is one of the two stores that a table of growth compares.
type grown struct {
	parent string   // the directory below which the store is kept
	load   workload // sends requests to the store, and knows the store's size

	kept *keptStore
	*served
}

// growth is one table that compares a small store with a large one.
type growth struct {
	stores [2]*grown // the small store, then the large store
	only   string
	out    table
}

// compareStores fills and starts a small and a large store, and prints what the same work costs in
// each. unit says what their sizes count, and fill returns a stopped store of size n.
func compareStores(c config, unit string, fill func(c config, parent string, n int) (*keptStore, error),
	small, large *grown) (err error) {
	t := growth{stores: [2]*grown{small, large}, only: c.only}
	for _, g := range t.stores {
		g.kept, err = fill(c, g.parent, g.load.size())
		if err != nil {
			return err
		}
	}
	c.extra += " --console 127.0.0.1:0"
	for _, g := range t.stores {
		g.served = g.kept.serve(c)
		defer g.stop()
	}
	t.out = newTable(fmt.Sprintf("%48s\t%9s\t%9s\tratio", "CPU µs with so many "+unit, countName(small.load.size()),
		countName(large.load.size())))
	for _, rows := range []func() error{t.restarts, t.reads, t.pages, t.upkeep, t.writes, t.memory} {
		if err := rows(); err != nil {
			return err
		}
	}
	return nil
}

// rows calls f for both stores in each round, and prints a row with the medians for each title. f
// returns one figure for each title.
func (t *growth) rows(titles []string, rounds int, f func(*grown) ([]float64, error)) error {
	if !wanted(t.only, titles[0]) {
		return nil
	}
	// results has the figures of all rounds, by title and store.
	results := make([][2][]float64, len(titles))
	for range rounds {
		for side, g := range t.stores {
			figures, err := f(g)
			if err != nil {
				return fmt.Errorf("%s: %w", titles[0], err)
			}
			for i, figure := range figures {
				results[i][side] = append(results[i][side], figure)
			}
		}
	}
	for i, r := range results {
		small := median(r[0])
		large := median(r[1])
		t.out.row("%s\t%.0f\t%.0f\t%.2f", titles[i], small, large, large/small)
	}
	return nil
}

// cpuRow prints the server's CPU time for one call of f. Each round makes n calls on conns
// goroutines.
func (t *growth) cpuRow(title string, conns, n int, f func(*grown) error) error {
	const rounds = 5
	return t.rows([]string{title}, rounds, func(g *grown) ([]float64, error) {
		cost, err := g.cpuOfEach(conns, n, func(int) error { return f(g) })
		return []float64{cost}, err
	})
}

// cpuOfEach calls f n times on conns goroutines, and returns the server's mean CPU time per call,
// in µs.
func (g *grown) cpuOfEach(conns, n int, f func(i int) error) (micros float64, _ error) {
	before, err := cpuOf(g.c.pids)
	if err != nil {
		return 0, err
	}
	if err := parallel(conns, n, f); err != nil {
		return 0, err
	}
	after, err := cpuOf(g.c.pids)
	return float64((after - before).Microseconds()) / float64(n), err
}

// restarts measures the CPU time of a server from its start to its exit, when it answers one GET in
// between.
func (t *growth) restarts() error {
	const rounds, position = 5, 0
	return t.rows([]string{"restart"}, rounds, func(g *grown) ([]float64, error) {
		if err := g.load.get(g.cl, position); err != nil {
			return nil, err
		}
		g.stop()
		used := usedMicros(g.store.Server.Cmd)
		g.start()
		return []float64{used}, nil
	})
}

// usedMicros returns the CPU time of a command that has exited, in µs.
func usedMicros(ended *exec.Cmd) float64 {
	return float64((ended.ProcessState.UserTime() + ended.ProcessState.SystemTime()).Microseconds())
}

const growthConns = 16

// reads prints the CPU time of a GET, and of a page of a listing.
func (t *growth) reads() error {
	const gets = 10_000
	if err := t.readTwice("GET", growthConns, gets, workload.get); err != nil {
		return err
	}
	const conns, listings = 1, 300
	return t.readTwice("page of a listing", conns, listings, workload.list)
}

// readTwice makes n reads at random positions, and then at the same positions again. It prints a
// row for each pass. In a large bucket the first pass touches too many pages for the server's
// cache, but the second pass finds them in the page cache of the kernel.
func (t *growth) readTwice(title string, conns, n int, read func(workload, *client, int) error) error {
	const rounds = 5
	return t.rows([]string{title, title + ", repeated"}, rounds, func(g *grown) (costs []float64, _ error) {
		positions := make([]int, n)
		for i := range positions {
			positions[i] = rand.Int()
		}
		for range 2 {
			cost, err := g.cpuOfEach(conns, n, func(i int) error { return read(g.load, g.cl, positions[i]) })
			if err != nil {
				return nil, err
			}
			costs = append(costs, cost)
		}
		return costs, nil
	})
}

// upkeep prints the server's CPU time for a scrape of its metrics, for ostor status, and for an
// idle second.
func (t *growth) upkeep() error {
	const conns = 1
	const scrapes, statusCalls, idleSeconds = 20, 2, 3 // how many of each a round has
	err := t.cpuRow("metrics", conns, scrapes, func(g *grown) error { return fetch(http.DefaultClient, g.c.metrics) })
	if err != nil {
		return err
	}
	err = t.cpuRow("status", conns, statusCalls, func(g *grown) error {
		out, err := exec.Command(g.c.bin, "status", g.store.Dir, "--local-dir", g.store.LocalDir).CombinedOutput()
		// Accept DEGRADED, because a large store may leave little free space.
		if err != nil && !bytes.HasPrefix(out, []byte("DEGRADED")) {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return t.cpuRow("idle second", conns, idleSeconds, func(*grown) error {
		time.Sleep(time.Second)
		return nil
	})
}

// writes prints the CPU time of a PUT and the bytes that it writes, including its share of a
// checkpoint.
func (t *growth) writes() error {
	const rounds, leadingPuts = 3, 0
	return t.rows([]string{"PUT", "bytes that a PUT writes", "of these, to the tree"}, rounds,
		func(g *grown) ([]float64, error) { return g.putCheckpoints(leadingPuts) })
}

// putCheckpoints sends n PUTs, and then more until a whole checkpoint has happened. It returns
// three figures per PUT: the CPU time in µs, the bytes written, and the bytes written to the tree.
// It has to poll the metrics to notice the checkpoint, and subtracts the CPU time of these polls.
func (g *grown) putCheckpoints(n int) ([]float64, error) {
	const burst = 2500 // how many PUTs are sent between two polls of the metrics
	// Two samples in a row show what one sample costs.
	first, err := sample(g.c)
	if err != nil {
		return nil, err
	}
	before, err := sample(g.c)
	if err != nil {
		return nil, err
	}
	sampleCost := before.cpu - first.cpu
	now := before
	puts := 0.0
	pollCost := time.Duration(0)
	// step sends n PUTs, and waits until no checkpoint is running.
	step := func(n int) (err error) {
		if err := parallel(growthConns, n, func(int) error { return g.load.put(g.cl) }); err != nil {
			return err
		}
		puts += float64(n)
		for {
			pollCost += sampleCost
			now, err = sample(g.c)
			// No bytes are frozen once the checkpoint has finished.
			if err != nil || now.frozen == 0 {
				return err
			}
			time.Sleep(time.Second)
		}
	}

	// Send the first n PUTs, and then bursts until one more checkpoint has finished.
	err = step(n)
	checkpoints := now.checkpoints
	for err == nil && now.checkpoints == checkpoints {
		err = step(burst)
	}
	return []float64{float64((now.cpu - before.cpu - pollCost).Microseconds()) / puts,
		(now.written - before.written) / puts, (now.treeWritten - before.treeWritten) / puts}, err
}

// memory prints the peak memory since the last restart, and the bytes that a PUT writes at full
// load. It sends many PUTs without waiting for checkpoints, so that a new memtable fills while the
// old one is still being written.
func (t *growth) memory() error {
	titles := []string{"peak of memory, MiB", "bytes that a PUT writes at full load"}
	const rounds, puts = 1, 120_000
	return t.rows(titles, rounds, func(g *grown) ([]float64, error) {
		costs, err := g.putCheckpoints(puts)
		if err != nil {
			return nil, err
		}
		peak, err := memoryOf(g.c.pids, "VmHWM")
		// putCheckpoints returns the bytes written per PUT as its second value.
		writtenPerPut := costs[1]
		return []float64{float64(peak >> 20), writtenPerPut}, err
	})
}
