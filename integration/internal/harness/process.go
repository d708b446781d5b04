package harness

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/testkit/must"
)

// ErrStuck says that a process has ignored a signal, and was killed.
var ErrStuck = errors.New("it does not stop")

// stopTimeout is how long a process may take to exit at the end of a test.
const stopTimeout = time.Minute

// logTail is how many bytes of a log a failed test shows.
const logTail = 8000

// Process is a program that runs in the background.
type Process struct {
	Cmd *exec.Cmd // Cmd.ProcessState is valid once the process has ended

	stdout, stderr output
	ended          chan struct{} // closed when Cmd.Wait has returned
	exit           error         // the result of Cmd.Wait; read it only after the channel ended is closed
}

// Start starts a command in the background, as [Launch] does, or fails the test. stop is the signal
// that the process gets at the end of the test, after which it must exit within a minute. A failed
// test shows the end of the process's log.
func Start(t T, cmd *exec.Cmd, stop syscall.Signal) *Process {
	t.Helper()
	p, err := Launch(cmd)
	must.Succeed(t, err)
	t.Cleanup(func() {
		if err := p.Stop(stop, stopTimeout); errors.Is(err, ErrStuck) {
			t.Error(err)
		}
		if log := p.Log(); t.Failed() && log != "" {
			t.Logf("the log of %s (%v):\n%s", p, cmd.ProcessState, Tail(log, logTail))
		}
	})
	return p
}

// Launch starts a command, and collects each output that the caller has not redirected. The
// [Process] counts as ended only when these outputs are closed, so it lasts until the last child
// that has inherited one of them exits.
//
// The calling thread starts the process, so the process gets the namespaces of that thread.
func Launch(cmd *exec.Cmd) (*Process, error) {
	p := &Process{Cmd: cmd, ended: make(chan struct{})}
	p.stdout.grown = make(chan struct{}, 1)
	if cmd.Stderr == nil {
		cmd.Stderr = &p.stderr
	}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.stdout
	}

	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", p, err)
	}
	go func() {
		defer close(p.ended)
		p.exit = cmd.Wait()
	}()
	return p, nil
}

// AnyLine is a pattern for [Process.WaitLine] that matches any line that is not empty. The services
// of ostor print their first line when they are ready.
const AnyLine = `.+`

// Ready waits until the process prints a line that matches a pattern, and returns the submatches.
// It fails the test where [Process.WaitLine] returns an error.
func (p *Process) Ready(t T, pattern string, timeout time.Duration) []string {
	t.Helper()
	match, err := p.WaitLine(pattern, timeout)
	must.Succeed(t, err)
	return match
}

// WaitLine waits for a line of the standard output that matches a regular expression, and returns
// the submatches of the first one. It fails as soon as the process has ended without such a line.
func (p *Process) WaitLine(pattern string, timeout time.Duration) ([]string, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	timedOut := time.After(timeout)
	for {
		// Check for the end before reading the output, so that the search includes the last line.
		ended := !p.Running()
		for line := range strings.Lines(p.Printed()) {
			line, whole := strings.CutSuffix(line, "\n")
			if match := re.FindStringSubmatch(line); whole && match != nil {
				return match, nil
			}
		}
		if ended {
			return nil, fmt.Errorf("%s ended before it was ready (%v):\n%s", p, p.Cmd.ProcessState, p.outputTails())
		}
		select {
		case <-p.stdout.grown:
		case <-p.ended:
		case <-timedOut:
			return nil, fmt.Errorf("%s was not ready in %v:\n%s", p, timeout, p.outputTails())
		}
	}
}

// outputTails returns the end of both outputs, for an error message.
func (p *Process) outputTails() string { return Tail(p.Printed(), logTail) + Tail(p.Log(), logTail) }

// Signal sends a signal, unless the process has ended. If the process leads a process group, the
// whole group gets the signal.
func (p *Process) Signal(sig syscall.Signal) {
	// The errors are ignored, because sending the signal fails only if the process has just ended.
	if attr := p.Cmd.SysProcAttr; attr != nil && attr.Setpgid && p.Running() {
		_ = syscall.Kill(-p.Pid(), sig)
	} else {
		_ = p.Cmd.Process.Signal(sig)
	}
}

// Stop sends a signal, and returns the result of [Process.Wait]. If the process has not exited
// after the timeout, Stop kills it and returns [ErrStuck]. Stop may be called more than once.
func (p *Process) Stop(sig syscall.Signal, timeout time.Duration) error {
	p.Signal(sig)
	select {
	case <-p.ended:
		return p.exit
	case <-time.After(timeout):
		p.Kill()
		return fmt.Errorf("%s, %v after the signal %q: %w", p, timeout, sig, ErrStuck)
	}
}

// Kill ends the process as kill -9 does, and waits for its end.
func (p *Process) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.ended
}

// Wait waits for the end of the process. It returns nil after exit code 0.
func (p *Process) Wait() error {
	<-p.ended
	return p.exit
}

// Ended returns a channel that is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Running reports whether the process has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Pid returns the id of the process.
func (p *Process) Pid() int { return p.Cmd.Process.Pid }

// Printed returns the standard output so far.
func (p *Process) Printed() string { return p.stdout.String() }

// Log returns the standard error so far.
func (p *Process) Log() string { return p.stderr.String() }

// String returns the name of the program.
func (p *Process) String() string { return filepath.Base(p.Cmd.Path) }

// output is a buffer for what a process writes. Other goroutines may read it at the same time.
type output struct {
	grown chan struct{} // wakes one waiting reader after each write; may be nil

	mu   sync.Mutex
	text strings.Builder
}

// Write appends b to the collected output, and wakes a reader that waits for more.
func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer pause.Wake(o.grown)
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Tail returns the last n bytes of a text.
func Tail(text string, n int) string { return text[max(0, len(text)-n):] }
