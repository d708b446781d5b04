package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// This file prints the table of slow mounts: what requests cost when each read of a file takes
// milliseconds, as on many cluster file systems. ostor serves from a mount of ostor-fuse, which
// delays the reads. Its files are not in the page cache.

// slowConns is the number of connections of each row.
const slowConns = 64

// slowRounds is how often each row is measured. Each round goes through all delays, so that
// checkpoints and other programs on the machine slow down all rows alike.
const slowRounds = 3

// slowRow has the measurements for one operation with one delay of the mount.
type slowRow struct {
	took, refused, reads, syncs float64 // the seconds, replies with 503, preads and syncs of all rounds together
	latency                     []time.Duration
}

// runSlow prints the table of slow mounts, with a row for each operation and each delay in the flag
// -slow.
func runSlow(c config) error {
	// Create a store on the simulated mount, and fill a bucket while the server is stopped.
	parent := c.tempDir()
	fuse := mountSlow(c, parent)
	dir := filepath.Join(fuse.Mounts()[0], "ostor")
	host := filepath.Join(parent, "host")
	server := serve(c, dir, host)
	defer server.stop()
	bucket, err := server.createBucket("slow")
	if err != nil {
		return err
	}
	server.stop()
	if err := fillSlow(c, dir, host, bucket); err != nil {
		return fmt.Errorf("fill the bucket: %w", err)
	}
	server.start()
	s := &scale{c: server.c, cl: server.cl, n: c.names}
	fmt.Printf("%-10s %6s %8s %6s %8s %8s %8s %7s %9s %9s\n", "operation", "delay", "ops/s", "share", "p50 ms",
		"p99 ms", "max ms", "503/s", "preads/op", "syncs/op")
	for _, op := range []string{"PUT", "DELETE", "HEAD"} {
		if !wanted(c.only, op) {
			continue
		}

		// Go through all delays in each round.
		delays := strings.Split(c.slow, ",")
		rows := make([]slowRow, len(delays))
		for i := range slowRounds * len(delays) {
			delay := delays[i%len(delays)]
			d, err := time.ParseDuration(delay)
			if err == nil {
				setDelay(fuse, "read", d)
				err = s.slowRow(op, &rows[i%len(delays)])
			}
			if err != nil {
				return fmt.Errorf("%s with %s: %w", op, delay, err)
			}
		}

		// The column "share" compares the rate of each row with the rate at the first delay.
		base := float64(len(rows[0].latency)) / rows[0].took
		for i, r := range rows {
			n := float64(len(r.latency))
			at := func(q float64) float64 { return quantile(r.latency, q).Seconds() * 1000 }
			fmt.Printf("%-10s %6s %8.0f %6.2f %8.1f %8.1f %8.0f %7.1f %9.2f %9.2f\n", op, delays[i], n/r.took,
				n/r.took/base, at(.5), at(.99), at(1), r.refused/r.took, r.reads/n, r.syncs/n)
		}
	}
	// Remove the delay, so that the server stops quickly.
	setDelay(fuse, "read", 0)
	return nil
}

// fillSlow creates the names in the stopped name server, which is ten times faster than requests.
func fillSlow(c config, dir, host string, b cluster.Bucket) error {
	o := daemon.Defaults()
	o.Local = host + "/local"
	o.Run = host + "/run"
	const usesLocalFiles = true
	if err := o.Complete(usesLocalFiles); err != nil {
		return err
	}
	env, err := daemon.OpenEnv(o, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	begun := time.Now()
	ctx := context.Background()
	firstNameServer := cluster.NewServiceID(cluster.TypeName, 0)
	err = env.WithName(ctx, firstNameServer, func(ns *nameserver.Server) error {
		const workers = 256
		return parallel(workers, c.names, func(i int) error {
			_, err := ns.CreateEntry(ctx, emptyObject(b, slowName(i)))
			return err
		})
	})
	fmt.Fprintf(os.Stderr, "%d names after %s\n", c.names, time.Since(begun).Round(time.Second))
	return err
}

func slowName(i int) string { return fmt.Sprintf("photos/img-%09d.jpg", i) }

// slowRow measures one operation on random names, and adds the result to r.
func (s *scale) slowRow(op string, r *slowRow) error {
	const noQuery = ""
	body := make([]byte, 4<<10)
	var mu sync.Mutex
	var work sync.WaitGroup
	var refused atomic.Int64
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	begun := time.Now()
	var failed error
	for range slowConns {
		work.Go(func() {
			var own []time.Duration // the latencies of this connection
			for time.Since(begun) < s.c.time {
				key := "/slow/" + slowName(rand.IntN(s.n))
				t := time.Now()
				var err error
				if op == "PUT" {
					_, err = s.cl.do(context.Background(), op, key, noQuery, body, io.Discard)
				} else {
					_, err = s.cl.do(context.Background(), op, key, noQuery, nil, io.Discard)
				}
				// A HEAD may hit a name that an earlier DELETE has removed, so its 404 is no
				// failure.
				isDeleted := err != nil && op == "HEAD" && strings.Contains(err.Error(), " 404 ")
				switch {
				case err != nil && strings.Contains(err.Error(), " 503 "):
					refused.Add(1)
					time.Sleep(time.Second) // wait as long as the reply's Retry-After asks
					continue
				case err != nil && !isDeleted:
					mu.Lock()
					failed = err
					mu.Unlock()
					return
				}
				own = append(own, time.Since(t))
			}
			mu.Lock()
			defer mu.Unlock()
			r.latency = append(r.latency, own...)
		})
	}
	work.Wait()
	if failed != nil {
		return failed
	}
	r.took += time.Since(begun).Seconds()
	r.refused += float64(refused.Load())
	after, err := sample(s.c)
	r.reads += after.preads - before.preads
	r.syncs += after.syncs - before.syncs
	return err
}

// mountSlow mounts the simulated file system, whose calls can be delayed, below the directory
// parent.
func mountSlow(c config, parent string) *rig.Simulator {
	mount := rig.MountSimulator(c.t, rig.SimulatorOptions{Program: c.fuse, Source: parent + "/files",
		Mounts: []string{parent + "/mount"}, Control: parent + "/control", Prepare: detach})
	// Before the unmount, let finalizers close the files that this process still has open there.
	c.t.Cleanup(runtime.GC)
	return mount
}

// setDelay makes some operations on the mount take d longer, and removes all other delays. ops
// names the operations, with commas between them.
func setDelay(mount *rig.Simulator, ops string, d time.Duration) {
	mount.Ctl("clear --host all")
	if d > 0 {
		mount.Ctl(fmt.Sprintf("fail --host all --ops %s --delay-ms %d", ops, d.Milliseconds()))
	}
}
