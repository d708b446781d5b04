//go:build linux

package soak

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/base/pause"
)

// process is the id of a server, or one of these names.
type process string

const (
	gateway process = "gateway"
	archive process = "archive" // the second store
)

// supervisor starts processes, and starts them again when they have ended, as systemd would.
type supervisor struct {
	t      *testing.T
	log    *os.File
	wanted func() map[process]*exec.Cmd

	mu      sync.Mutex
	running map[process]*harness.Process // the present or last one
	held    map[process]bool             // must not start
	allHeld bool
}

func supervise(t *testing.T, logPath string, wanted func() map[process]*exec.Cmd) *supervisor {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	harness.Must(t, err)
	s := &supervisor{t: t, log: log, wanted: wanted, running: map[process]*harness.Process{}, held: map[process]bool{}}
	stop := pause.Every(250*time.Millisecond, s.startMissing)
	t.Cleanup(func() {
		stop()
		s.endAll(syscall.SIGKILL)
		log.Close()
		s.reviewLog()
	})
	s.startMissing()
	return s
}

func (s *supervisor) startMissing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.allHeld {
		return
	}
	for p, cmd := range s.wanted() {
		if c := s.running[p]; c != nil && c.Running() || s.held[p] {
			continue
		}
		cmd.Stderr = s.log
		c, err := harness.Launch(cmd)
		if err != nil {
			s.t.Error(err)
			continue
		}
		s.running[p] = c
	}
}

// all returns the processes that should run, in the same order each time.
func (s *supervisor) all() []process { return slices.Sorted(maps.Keys(s.wanted())) }

func (s *supervisor) signal(p process, sig syscall.Signal) *harness.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.running[p]
	if c != nil {
		c.Signal(sig)
	}
	return c
}

// end ends a process with a signal. It stays down until the caller calls again.
func (s *supervisor) end(p process, sig syscall.Signal) (again func()) {
	s.hold(p, true)
	if c := s.signal(p, sig); c != nil {
		<-c.Ended()
	}
	return func() {
		s.hold(p, false)
		s.startMissing()
	}
}

func (s *supervisor) hold(p process, held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[p] = held
}

// endAll ends all processes at once. They stay down until startAll.
func (s *supervisor) endAll(sig syscall.Signal) {
	s.mu.Lock()
	s.allHeld = true
	children := slices.Collect(maps.Values(s.running))
	s.mu.Unlock()
	for _, c := range children {
		c.Signal(sig)
	}
	for _, c := range children {
		<-c.Ended()
	}
}

func (s *supervisor) stopAll() { s.endAll(syscall.SIGTERM) }

func (s *supervisor) startAll() {
	s.mu.Lock()
	s.allHeld = false
	s.mu.Unlock()
	s.startMissing()
}

// reviewLog fails the test if a process has crashed, and shows the end of the log after a failure.
func (s *supervisor) reviewLog() {
	log, _ := os.ReadFile(s.log.Name())
	for _, crash := range []string{"\npanic: ", "\nfatal error: "} {
		if at := bytes.Index(log, []byte(crash)); at >= 0 {
			s.t.Errorf("a process has crashed:%s", log[at:min(at+4000, len(log))])
		}
	}
	if s.t.Failed() {
		s.t.Log(s.lastWarnings())
	}
}

// lastWarnings returns the end of the log.
func (s *supervisor) lastWarnings() string {
	log, _ := os.ReadFile(s.log.Name())
	lines := slices.DeleteFunc(slices.Collect(bytes.Lines(log)), func(line []byte) bool {
		return bytes.Contains(line, []byte("level=INFO"))
	})
	return "the last warnings and commands:\n" + string(bytes.Join(lines[max(0, len(lines)-60):], nil))
}
