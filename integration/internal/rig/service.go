package rig

import (
	"os/exec"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
)

// Service is a program that runs in the background, and that a test can start again. It is killed
// at the end of the test. A failed test shows the log of each of its processes.
type Service struct {
	*harness.Process        // the process that was started last
	Address          string // the address that the program has printed after "ready", if any
	MetricsSocket    string // the unix socket with the metrics; only the services of a Store have one

	t       T
	command func() *exec.Cmd
}

// StartService starts a program that prints a line when it is ready, and waits for that line. It
// calls command for each start.
func StartService(t T, command func() *exec.Cmd) *Service {
	t.Helper()
	s := &Service{t: t, command: command}
	s.Start()
	return s
}

// Start starts a service that does not run, and waits until it is ready.
func (s *Service) Start() {
	s.t.Helper()
	// SIGKILL is the signal that ends the process at the end of the test.
	s.Process = harness.Start(s.t, s.command(), syscall.SIGKILL)
	line := s.Ready(s.t, harness.AnyLine, Timeout)[0]
	// A server prints "ready ADDRESS", perhaps with more words. Other first lines leave Address
	// empty.
	_, rest, _ := strings.Cut(line, "ready ")
	s.Address, _, _ = strings.Cut(rest, " ")
}

// Stop stops the service with SIGTERM. The test fails if the service had exited before, or if its
// exit code is not 0.
func (s *Service) Stop() {
	s.t.Helper()
	if !s.Running() {
		s.t.Fatalf("%s has ended by itself: %v", s, s.Cmd.ProcessState)
	}
	if err := s.Process.Stop(syscall.SIGTERM, Timeout); err != nil {
		s.t.Fatalf("%s does not stop cleanly: %v", s, err)
	}
}

// Restart is [Service.Stop] and [Service.Start].
func (s *Service) Restart() {
	s.t.Helper()
	s.Stop()
	s.Start()
}

// Freeze stops all threads of the service until [Service.Thaw]. Its connections stay open.
func (s *Service) Freeze() {
	s.t.Helper()
	s.Process.Freeze(s.t)
}

// Thaw lets a frozen service go on.
func (s *Service) Thaw() { s.Signal(syscall.SIGCONT) }

// Metrics returns the present metrics of the service.
func (s *Service) Metrics() Metrics {
	s.t.Helper()
	return MetricsAt(s.t, s.MetricsSocket)
}
