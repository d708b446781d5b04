package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// This file measures downloads of more than a server keeps in its own memory, as in a restore or a
// scan of a data lake. Each pass reads every object once. Before the first one, the page cache has
// none of them.

const (
	passBytes = 2 << 30
	passTurns = 8 // in which the servers read a pass
)

var passNames = [...]string{"", ", first read", ", second read", ", third read"}

// measurePasses calls done when the servers have their scores for a pass. A score is the mean of
// the whole pass, because a cache makes some turns cheaper than others.
func measurePasses(c config, servers []*contestant, r row, done func(row)) error {
	r.objects = passBytes / r.size
	stop, err := startFilled(c, servers, r)
	defer stop()
	if err != nil {
		return err
	}
	syscall.Sync()
	for _, s := range servers {
		if err := dropCachedPages(s.cl.c.dir); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if err := s.resetPeak(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	for r.pass = 1; r.pass < len(passNames); r.pass++ {
		sums := make([]result, len(servers))
		for r.round = range passTurns {
			for turn := range servers {
				i := (turn + r.round) % len(servers)
				if err := servers[i].readTurn(r, &sums[i]); err != nil {
					return fmt.Errorf("%s: %w", servers[i].name, err)
				}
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

// readTurn reads the objects of one turn, and adds the cost to sum.
func (s *contestant) readTurn(r row, sum *result) error {
	latency := make([]time.Duration, r.objects/passTurns)
	server, client, err := s.cpuTimes()
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := parallel(r.conns, len(latency), func(i int) error {
		path, sent := objectPath(r.prefix(), int64(r.round*len(latency)+i)), time.Now()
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
	sum.ops, sum.latency = sum.ops+int64(len(latency)), append(sum.latency, latency...)
	sum.cpu, sum.client = sum.cpu+serverAfter-server, sum.client+clientAfter-client
	return nil
}

func (s *contestant) cpuTimes() (server, client time.Duration, err error) {
	if server, err = cpuOf(s.cl.c.pids); err != nil {
		return 0, 0, err
	}
	client, err = cpuTime(os.Getpid())
	return server, client, err
}
