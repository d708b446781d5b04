package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// This file compares one process with separate processes on one host. One side is `ostor serve`.
// The other side is ostor-agentd with a gateway, a name server and an object server, as on each
// host of a cluster.

// compareProcesses prints, for each row, what a request costs in `ostor serve` and in separate
// processes. With -against, it compares two versions that both run as separate processes.
func compareProcesses(c config) error {
	sides := [2]side{{"one process", c}, {"separate processes", c}}
	first := (*deployment).serve
	columns := "one µs/op\tseparate µs/op\tseparate/one"
	if c.against != "" {
		sides[0].name = c.against
		sides[0].bin = c.against
		first = (*deployment).separate
		columns = "old µs/op\tnew µs/op\tnew/old"
	}
	for i, wiring := range []wiring{first, (*deployment).separate} {
		if _, err := deploy(&sides[i].config, wiring); err != nil {
			return fmt.Errorf("start %s: %w", sides[i].name, err)
		}
	}
	if err := measureSides(c, sides, columns); err != nil {
		return err
	}

	// For comparison, print the least that any call between two processes costs.
	for _, conns := range []int{1, 16} {
		cost, err := echoCost(c.t, conns)
		if err != nil {
			return fmt.Errorf("echo: %w", err)
		}
		fmt.Printf("a message between two processes and its echo, %d connections: %.1f µs\n", conns,
			float64(cost.Nanoseconds())/1000)
	}
	return nil
}

// switches returns the number of voluntary context switches of some processes: how often their
// threads had to wait, and so needed a wake-up.
func switches(pids []int) (sum int64, err error) {
	for _, pid := range pids {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		if err != nil {
			return 0, err
		}
		for _, name := range threads {
			b, err := os.ReadFile(name)
			if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
				continue // the thread has ended
			}
			if err != nil {
				return 0, err
			}
			_, rest, _ := strings.Cut(string(b), "\nvoluntary_ctxt_switches:")
			line, _, _ := strings.Cut(rest, "\n")
			n, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", name, err)
			}
			sum += n
		}
	}
	return sum, nil
}
