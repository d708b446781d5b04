package rig

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/base/pause"
	"ostor/internal/testkit/must"
)

// Supervisor starts processes, and starts them again when they have ended, as systemd would. Unlike
// a [Service], such a process may fail at its start, and nobody waits until it is ready. The test
// fails if one of them panics.
//
// Any goroutine may call the methods. The supervisor's own goroutine ends with the test.
type Supervisor struct {
	Log *os.File // has the standard error of all processes; the test may add lines

	t      T
	wanted func() map[string]*exec.Cmd

	mu         sync.Mutex
	running    map[string]*harness.Process // the present or last process with each name
	blocked    map[string]bool             // the names of the processes that must not be started
	allBlocked bool
}

// Supervise keeps a set of commands running. The function wanted returns these commands, each under
// the name of its process. It is called several times a second, so the set may grow. The standard
// error of all processes goes to the file logPath.
func Supervise(t T, logPath string, wanted func() map[string]*exec.Cmd) *Supervisor {
	t.Helper()
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(t, err)
	s := &Supervisor{Log: log, t: t, wanted: wanted, running: map[string]*harness.Process{}, blocked: map[string]bool{}}
	stop := pause.Every(250*time.Millisecond, s.startMissing)
	t.Cleanup(func() {
		stop()
		s.EndAll(syscall.SIGKILL)
		s.reviewLog()
		must.Succeed(t, log.Close())
	})
	s.startMissing()
	return s
}

// startMissing starts each wanted process that does not run, unless End or EndAll has blocked it.
func (s *Supervisor) startMissing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.allBlocked {
		return
	}
	for name, cmd := range s.wanted() {
		last := s.running[name]
		isRunning := last != nil && last.Running()
		if isRunning || s.blocked[name] {
			continue
		}
		cmd.Stderr = s.Log
		p, err := harness.Launch(cmd)
		if err != nil {
			s.t.Error(err)
			continue
		}
		s.running[name] = p
	}
}

// Names returns the sorted names of the processes that should run.
func (s *Supervisor) Names() []string { return slices.Sorted(maps.Keys(s.wanted())) }

// Signal sends a signal to a process, if it runs.
func (s *Supervisor) Signal(name string, sig syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.running[name]; p != nil {
		p.Signal(sig)
	}
}

// End sends a signal to the named process, and waits until it has exited. The process stays down
// until [Supervisor.Start] is called.
func (s *Supervisor) End(name string, sig syscall.Signal) {
	s.mu.Lock()
	s.blocked[name] = true
	p := s.running[name]
	s.mu.Unlock()
	if p != nil {
		p.Signal(sig)
		<-p.Ended()
	}
}

// Start starts a process after [Supervisor.End].
func (s *Supervisor) Start(name string) {
	s.mu.Lock()
	delete(s.blocked, name)
	s.mu.Unlock()
	s.startMissing()
}

// Restart is [Supervisor.End] and [Supervisor.Start].
func (s *Supervisor) Restart(name string, sig syscall.Signal) {
	s.End(name, sig)
	s.Start(name)
}

// EndAll ends all processes at once. They stay down until [Supervisor.StartAll].
func (s *Supervisor) EndAll(sig syscall.Signal) {
	s.mu.Lock()
	s.allBlocked = true
	all := slices.Collect(maps.Values(s.running))
	s.mu.Unlock()
	for _, p := range all {
		p.Signal(sig)
	}
	for _, p := range all {
		<-p.Ended()
	}
}

// StartAll starts the processes after [Supervisor.EndAll].
func (s *Supervisor) StartAll() {
	s.mu.Lock()
	s.allBlocked = false
	s.mu.Unlock()
	s.startMissing()
}

// LastWarnings returns the end of the log, without the lines of the level INFO.
func (s *Supervisor) LastWarnings() string {
	lines := slices.Collect(strings.Lines(s.readLog()))
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "level=INFO") })
	const shownLines = 60
	return "the last warnings and commands:\n" + strings.Join(lines[max(0, len(lines)-shownLines):], "")
}

// reviewLog fails the test if a process has crashed, and shows the end of the log after a failure.
func (s *Supervisor) reviewLog() {
	log := s.readLog()
	for _, crash := range []string{"\npanic: ", "\nfatal error: "} {
		if at := strings.Index(log, crash); at >= 0 {
			s.t.Errorf("a process has crashed:%.4000s", log[at:])
		}
	}
	if s.t.Failed() {
		s.t.Log(s.LastWarnings())
	}
}

func (s *Supervisor) readLog() string {
	log, err := os.ReadFile(s.Log.Name())
	if err != nil {
		s.t.Error(err)
	}
	return string(log)
}
