package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"syscall"
	"time"
)

// This file measures downloads of more data than a server keeps in its own memory, as in a restore
// or a scan of a data lake. Each pass reads every object once, in a random order. The first pass
// starts with empty caches.

// passTrials is the number of parts into which a pass is divided, so that the servers can take
// turns within it.
const passTrials = 8

// passNames has what the title of a row says about each pass. Index 0 is for rows without passes.
var passNames = [...]string{"", ", first read", ", second read", ", third read"}

// measurePasses measures the passes of a row, and calls done after each pass, when the servers have
// their scores. A score is the mean over the whole pass and not a median, because a cache makes
// some trials cheaper than others.
func measurePasses(c config, servers []*contestant, r row, done func(row)) error {
	stop, err := startFilled(c, servers, r)
	defer stop()
	if err != nil {
		return err
	}
	syscall.Sync()
	if err := emptyCaches(c, servers); err != nil {
		return err
	}
	for _, s := range servers {
		if err := s.resetPeak(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	for pass, keys := range keysOfPasses(r) {
		r.pass = pass + 1
		sums := make([]result, len(servers))
		// All servers read one part of the keys before any server reads the next part. A different
		// server goes first for each part.
		for r.round = range passTrials {
			part := keys[r.round*len(keys)/passTrials : (r.round+1)*len(keys)/passTrials]
			for trial := range servers {
				i := (trial + r.round) % len(servers)
				fs, hosts, err := servers[i].during(func() error { return servers[i].readTrial(r, part, &sums[i]) })
				if err != nil {
					return fmt.Errorf("%s: %w", servers[i].name, err)
				}
				sums[i].fs.add(fs)
				sums[i].hosts.add(hosts)
			}
		}
		for i, s := range servers {
			if err := s.record(&sums[i]); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		done(r)
	}
	return nil
}

// emptyCaches makes the next reads come from the storage, unless -keep-caches is set. On a cluster
// file system it restarts the servers for that.
func emptyCaches(c config, servers []*contestant) error {
	if c.keepCaches {
		return nil
	}
	if c.fs != "" {
		return c.fs.restartCold(c.mount, servers)
	}
	for _, s := range servers {
		if err := dropCachedPages(s.cl.c.dir); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// keysOfPasses returns the numbers of the objects that each pass reads. With r.random, it returns a
// single list of random numbers that is as long as all passes together, because they are reported
// as one.
func keysOfPasses(r row) (passes [][]int) {
	random := rand.New(rand.NewPCG(1, 1))
	if r.random {
		keys := make([]int, r.passes*r.objects)
		for i := range keys {
			keys[i] = random.IntN(r.objects)
		}
		return [][]int{keys}
	}
	for range r.passes {
		passes = append(passes, random.Perm(r.objects))
	}
	return passes
}

// readTrial downloads the objects with the numbers in keys, and adds the time and the CPU time to
// sum.
func (s *contestant) readTrial(r row, keys []int, sum *result) error {
	latency := make([]time.Duration, len(keys))
	server, client, err := s.cpuTimes()
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := parallel(s.cl.c.connections(r), len(latency), func(i int) error {
		path := objectPath(r.prefix(), int64(keys[i]))
		sent := time.Now()
		err := s.cl.get(context.Background(), path, r.size, io.Discard)
		latency[i] = time.Since(sent)
		return err
	}); err != nil {
		return err
	}
	sum.elapsed += time.Since(begin)
	serverAfter, clientAfter, err := s.cpuTimes()
	if err != nil {
		return err
	}
	sum.ops += int64(len(latency))
	sum.latency = append(sum.latency, latency...)
	sum.cpu += serverAfter - server
	sum.client += clientAfter - client
	return nil
}

// cpuTimes returns the CPU time that the server and this process have used so far.
func (s *contestant) cpuTimes() (server, client time.Duration, err error) {
	server, err = s.cl.c.cpu(s.cl.c.livePids())
	if err != nil {
		return 0, 0, err
	}
	client, err = cpuTime(os.Getpid())
	return server, client, err
}
