package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"ostor/integration/internal/harness"
)

// checkRunning prints what fsck costs on a running volume of n objects, and how much it slows
// clients down.
func (s *backupStore) checkRunning(n int) error {
	if err := s.fill(0, n, checkedContent); err != nil {
		return err
	}
	c, err := s.measure(s.fsck(context.Background()), s.c.pids)
	if err != nil {
		return err
	}
	newTable(" objects\tcommand\tseconds\tCPU s per million, with the server\tpeak MiB\tof the server").
		row("%d\tfsck, running\t%.1f\t%.1f\t%d\t%d", n, c.took.Seconds(), c.cpu.Seconds()*1e6/float64(n), c.peak>>20,
			c.serverPeak>>20)

	// Compare the rate of clients without and with a running fsck, in alternating rounds.
	out := newTable("clients beside fsck\talone op/s\tbeside op/s\tratio")
	for _, r := range []row{
		{op: "GET", size: smallObject, conns: 1}, {op: "GET", size: smallObject, conns: 16},
		{op: "PUT", size: smallObject, conns: 1}, {op: "PUT", size: smallObject, conns: 16},
	} {
		r.time = s.c.time
		var alone, beside []float64
		// load runs one round of requests, and appends their rate to rates.
		load := func(rates *[]float64) error {
			res, err := measure(s.c, s.cl, r)
			r.round++
			if err == nil {
				*rates = append(*rates, float64(res.ops)/res.elapsed.Seconds())
			}
			return err
		}
		for range s.c.rounds {
			if err := load(&alone); err != nil {
				return err
			}
			if err := s.duringChecks(func() error { return load(&beside) }); err != nil {
				return err
			}
		}
		out.row("%s\t%.0f\t%.0f\t%.2f", r.name(), median(alone), median(beside), medianRatio(beside, alone))
	}
	return nil
}

// duringChecks runs fsck again and again while f runs. The last fsck is interrupted, and the next
// call of duringChecks resumes it.
func (s *backupStore) duringChecks(f func() error) error {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		defer cancel()
		done <- f()
	}()
	// ctx ends when f has returned, which kills the running fsck.
	for ctx.Err() == nil {
		if _, err := harness.Output(s.fsck(ctx)); err != nil && ctx.Err() == nil {
			return errors.Join(fmt.Errorf("fsck: %w", err), <-done)
		}
	}
	return <-done
}

func (s *backupStore) fsck(ctx context.Context) *exec.Cmd {
	return exec.CommandContext(ctx, s.c.programs().Path("ostor-ctl"), "fsck", s.path("store"),
		"--local-dir", s.path("host/local"), "--run-dir", s.path("host/run"))
}
