//go:build linux

// Command ostor-fuse simulates a cluster file system on one machine. It mounts one directory at
// several mount points, each of which acts as a host. `ostor-fuse ctl` causes faults.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

func main() { cli.Main(fuseCommand()) }

// fuseCommand returns the main command, which mounts the simulator.
func fuseCommand() *cobra.Command {
	var o fusesim.Options
	var control string
	cmd := &cobra.Command{
		Use:   "ostor-fuse --source DIR MOUNTPOINT...",
		Short: "mount one directory as a simulated cluster file system",
		Long: `ostor-fuse mounts the directory of --source at each MOUNTPOINT. Each mount is a host with its own
caches. What one host creates, all others see immediately, as on a cluster file system. ostor-fuse
prints "ready" and the mount points when they are mounted. It serves until it gets SIGTERM or SIGINT,
or until all mount points are unmounted.

With --control it accepts commands of ostor-fuse ctl, which cut power, cut hosts off, and make
operations fail. docs/reference/testing.md describes the limits of the simulation.

Root can mount without help. Other users need fusermount3 (package fuse3).

` + cli.ExitCodes,
		Example: `  mkdir -p /tmp/cluster /tmp/host0 /tmp/host1
  ostor-fuse --source /tmp/cluster --control /tmp/sim.sock /tmp/host0 /tmp/host1 &
  ostor serve /tmp/host0/ostor --local-dir /tmp/local0 --run-dir /tmp/run0 &
  ostor-fuse ctl --control /tmp/sim.sock power --host 0 --keep some --seed 7`,
		Args: func(_ *cobra.Command, args []string) error {
			if o.Source == "" || len(args) == 0 {
				return fault.New(fault.Invalid, "--source and at least one mount point are needed")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, mountpoints []string) error {
			o.Mountpoints = mountpoints
			// Only ctl can cut the power, so only then must the simulator track what is synced.
			o.PowerCuts = o.PowerCuts || control != ""
			return serve(cmd, o, control)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Source, "source", "", "`DIR` that holds the cluster's files (required)")
	f.StringVar(&control, "control", "", "listen for ostor-fuse ctl on this unix `SOCKET`, and track what is synced")
	f.Uint64Var(&o.Seed, "seed", uint64(time.Now().UnixNano()), "`SEED` of random choices")
	f.BoolVar(&o.FastSync, "fast-sync", false,
		"don't sync the disk below: safe only against simulated power cuts")
	f.BoolVar(&o.DirectIO, "direct-io", false, "no kernel cache of file content (always so with --control)")
	f.BoolVar(&o.LocalLocks, "local-locks", false, "file locks work only within a host")
	f.DurationVar(&o.StaleOverwrite, "stale-overwrite", 0, "how long other hosts read the old bytes after an overwrite")
	f.DurationVar(&o.StaleRename, "stale-rename", 0, "how long other hosts see the replaced file after a rename")
	f.BoolVar(&o.LostAppend, "lost-append", false, "O_APPEND of several hosts loses data")
	f.BoolVar(&o.NoFallocate, "no-fallocate", false, "fallocate is not supported")
	f.BoolVar(&o.NoPunchHole, "no-punch-hole", false, "punching holes is not supported")
	f.StringArrayVar(&o.Stores, "store", nil, "`DIR` of one host's disk; repeated, files have copies there as "+
		"user.vstorage.replicas says")
	cmd.AddCommand(ctlCommand())
	return cmd
}

// endWithin is how long the simulator may take to unmount after a signal. After that it prints its
// goroutines and exits, and the kernel removes the mounts. So a stuck operation cannot leave mounts
// behind.
const endWithin = 30 * time.Second

// endAnyway waits for endWithin, and then prints the stacks of all goroutines and exits the
// process.
func endAnyway() {
	time.Sleep(endWithin)
	fmt.Fprintf(os.Stderr, "ostor-fuse: unmounting has not ended after %v; goroutines:\n", endWithin)
	const fullStacks = 2
	_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, fullStacks)
	os.Exit(1)
}

// serve mounts the simulator, and runs until a signal comes or all mount points are unmounted.
func serve(cmd *cobra.Command, o fusesim.Options, control string) (err error) {
	// After a signal, make sure that the process exits even if the unmount hangs.
	defer context.AfterFunc(cmd.Context(), endAnyway)()
	c, err := fusesim.Mount(o)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		c.Wait()
		close(ended)
	}()
	defer func() {
		select {
		case <-ended: // Somebody else has already unmounted everything.
		default:
			err = errors.Join(err, c.Unmount())
		}
	}()
	if control != "" {
		s, err := c.Control(control)
		if err != nil {
			return err
		}
		defer func() { _ = s.Close() }()
	}
	if _, err := fmt.Fprintf(cmd.OutOrStdout(), "ready %s\n", strings.Join(c.Mountpoints(), " ")); err != nil {
		return err
	}
	select {
	case <-ended:
	case <-cmd.Context().Done():
	}
	return nil
}
