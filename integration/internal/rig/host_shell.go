package rig

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// Run runs a shell script on the host, and returns its standard output. The script stops at its
// first error, which ends the test.
func (h *Host) Run(script string) string {
	h.t.Helper()
	out, err := h.Try(script)
	must.Succeed(h.t, err)
	return out
}

// Try is [Host.Run] for a script that may fail. The error has all that the script has printed.
func (h *Host) Try(script string) (string, error) {
	// A script may itself wait for as long as Timeout, so it gets twice that time.
	out, err := OutputWithin(2*Timeout, h.system.shell(script))
	if err != nil {
		return out, fmt.Errorf("%s# %s: %w", h.Name, script, err)
	}
	return out, nil
}

// Await repeats a script until it succeeds.
func (h *Host) Await(script string) {
	h.t.Helper()
	h.cluster.Poll.For(h.t, "a command", func() error {
		_, err := h.Try(script)
		return err
	})
}

// Quote returns words as a command line for a shell.
func Quote(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// OutputWithin runs a command, and returns its standard output, also after a failure. It does not
// wait for daemons that the command has started. It returns after the timeout even if the command
// hangs on a dead mount, where no signal ends it.
func OutputWithin(timeout time.Duration, cmd *exec.Cmd) (string, error) {
	// Collect the outputs in files. With pipes, the command would not count as ended while a daemon
	// that it has started keeps them open.
	var files [2]*os.File
	for i := range files {
		f, err := os.CreateTemp("", "output")
		if err != nil {
			return "", err
		}
		defer func() { _ = os.Remove(f.Name()) }()
		defer f.Close()
		files[i] = f
	}
	cmd.Stdout = files[0]
	cmd.Stderr = files[1]
	failure := runWithin(timeout, cmd)
	stdout, stdoutErr := os.ReadFile(files[0].Name())
	stderr, stderrErr := os.ReadFile(files[1].Name())
	if failure != nil {
		failure = fmt.Errorf("%w\n%s", failure, harness.Tail(string(stdout)+string(stderr), shownBytes))
	}
	return string(stdout), errors.Join(failure, stdoutErr, stderrErr)
}

// shownBytes is how much of an output or a log a failure shows.
const shownBytes = 8000

// runWithin runs a command to its end. After the timeout it kills the command, and returns without
// waiting for its exit.
func runWithin(timeout time.Duration, cmd *exec.Cmd) error {
	p, err := harness.Launch(cmd)
	if err != nil {
		return err
	}
	select {
	case <-p.Ended():
		return p.Wait()
	case <-time.After(timeout):
		return errors.Join(fmt.Errorf("no end within %v", timeout), cmd.Process.Kill())
	}
}
