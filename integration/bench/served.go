package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// This file starts servers for the tables with package rig. The rig reports a failure with Fatal,
// which ends the calling goroutine. So a function that inScope calls may start processes only on
// its own goroutine.

// inScope calls f. Then it ends the processes that f has started, and removes its directories.
func inScope(c config, f func(config) error) error {
	return rig.Run(context.Background(), func(t rig.T) {
		c.t = t
		must.Succeed(t, f(c))
	})
}

// tempDir makes a directory on the measured file system, which lasts until the end of the scope.
func (c config) tempDir() string {
	dir, err := os.MkdirTemp(c.mount, "ostor-bench-")
	must.Succeed(c.t, err)
	c.t.Cleanup(func() { must.Succeed(c.t, os.RemoveAll(dir)) })
	return dir
}

// programs returns the directory of c.bin, which has the other commands of the measured version
// too.
func (c config) programs() rig.Programs { return rig.Programs(filepath.Dir(c.program())) }

// program returns the absolute path of c.bin.
func (c config) program() string {
	path, err := exec.LookPath(c.bin)
	must.Succeed(c.t, err)
	path, err = filepath.Abs(path)
	must.Succeed(c.t, err)
	return path
}

// storeAt returns the store in dir, as seen from a host that keeps its local files in hostDir.
func (c config) storeAt(dir, hostDir string) *rig.Store {
	store := c.programs().NewStore(c.t)
	store.Dir = dir
	store.LocalDir = filepath.Join(hostDir, "local")
	store.RunDir = filepath.Join(hostDir, "run")
	program := c.program()
	store.Prepare = func(cmd *exec.Cmd) {
		// Run the program that -bin or -against names in place of "ostor", because its file may
		// have any name.
		if filepath.Base(cmd.Path) == "ostor" {
			cmd.Path = program
		}
		detach(cmd)
	}
	return store
}

// detach makes a server log to the terminal, and stop cleanly if the benchmark dies. It also
// shields the server from Ctrl-C, so that the benchmark can stop processes in order: a mount must
// outlast the server that uses it.
func detach(cmd *exec.Cmd) {
	cmd.Stderr = os.Stderr
	harness.EndWithParent(cmd, syscall.SIGTERM)
	// In a session of its own, the process gets no signals from the terminal.
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setsid = true
}

// stopTimeout is how long a program may need to stop, also with millions of names.
const stopTimeout = 30 * time.Minute

// end stops a process cleanly, unless it has exited. It ignores the exit code, because the process
// logs its failures to the terminal.
func end(p *harness.Process) { _ = p.Stop(syscall.SIGINT, stopTimeout) }

// served is a store that runs under `ostor serve`. The server is killed at the end of its scope,
// unless it was stopped before.
type served struct {
	store *rig.Store
	c     config // has the address, the keys and the process of the server
	cl    *client
}

// serve starts `ostor serve` on the store in dir, with the host's local files in hostDir. If the
// store exists already, c must have its keys.
func serve(c config, dir, hostDir string) *served {
	metrics := harness.FreeAddress(c.t)
	c.dir = dir
	c.metrics = "http://" + metrics + "/metrics"
	s := &served{store: c.storeAt(dir, hostDir), c: c}
	s.store.Env = []string{"OSTOR_CONSOLE=127.0.0.1:0"} // the console runs, as it does by default
	s.store.Flags = slices.Concat([]string{"--metrics", metrics, "--log", "warn"}, strings.Fields(c.extra),
		c.https.flags())
	s.start()
	return s
}

// start starts the server, and points s.c and s.cl at the new process.
func (s *served) start() {
	s.store.Serve()
	s.c.endpoint = s.store.Endpoint
	s.c.console = s.store.Console
	s.c.pids = []int{s.store.Server.Pid()}
	if keys := s.store.Keys; keys.SecretKey != "" { // only the first start prints the keys
		s.c.access = keys.AccessKey
		s.c.secret = keys.SecretKey
	}
	s.cl = newClient(s.c)
}

func (s *served) stop() { end(s.store.Server.Process) }

// restart ends the server and starts it again. stop is SIGKILL for a crash, or SIGTERM for a clean
// stop. restart returns how long the start has taken.
func (s *served) restart(stop syscall.Signal) time.Duration {
	if stop == syscall.SIGKILL {
		s.store.Kill()
	} else {
		s.store.Stop()
	}
	begin := time.Now()
	s.start()
	return time.Since(begin)
}

// createBucket creates a bucket, and returns its record.
func (s *served) createBucket(name string) (cluster.Bucket, error) {
	// The record comes from a name server, to which newScale connects.
	direct, err := newScale(s.c, s.cl)
	if err != nil {
		return cluster.Bucket{}, err
	}
	const versioned = false
	b, err := direct.bucket(name, versioned)
	return b, errors.Join(err, direct.close())
}
