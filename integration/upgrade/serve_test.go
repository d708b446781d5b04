//go:build linux

package upgrade

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
)

// serve runs all services in one process.
type serve struct {
	process *harness.Process
	printed harness.Served
}

func (h *serve) create(s *store) {
	h.start(s)
	s.admin = user{email: "admin@ostor.local", accessKey: h.printed.AccessKey, secretKey: h.printed.SecretKey}
	h.stop(s, syscall.SIGTERM)
}

func (h *serve) start(s *store) {
	s.Helper()
	h.startWith(s, "--ns", fmt.Sprint(nameServers), "--os", "2")
	if s.admin.accessKey != "" && h.printed.AccessKey != s.admin.accessKey {
		s.Errorf("serve prints the access key %q, but the first user has %q", h.printed.AccessKey, s.admin.accessKey)
	}
}

func (h *serve) startWith(s *store, flags ...string) {
	s.Helper()
	if s.has("0.3.0") {
		flags = with(flags, "--console", "127.0.0.1:0", "--sign-on", s.path(signOnFile))
	}
	h.process = s.spawn("ostor", with([]string{"serve", s.mount(), "--json", "--listen", "127.0.0.1:0"}, flags...)...)
	h.printed = h.process.Served(s, patience)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint, s.console = h.printed.Endpoint, h.printed.Console
}

func (h *serve) stop(s *store, signal syscall.Signal) { s.end(h.process, signal) }

// spawn starts a program, and waits for the line that it prints when it works.
func (s *store) spawn(program string, args ...string) *harness.Process {
	s.Helper()
	log, err := os.OpenFile(s.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	harness.Must(s.T, err)
	defer log.Close()
	cmd := s.command(context.Background(), program, args...)
	cmd.Stderr = log
	fmt.Fprintln(log, time.Now().UTC().Format(time.TimeOnly), "starting", cmd)
	p := harness.Start(s.T, cmd, syscall.SIGKILL)
	p.Ready(s, harness.AnyLine, patience)
	return p
}

// end sends a signal and waits for the end. After SIGTERM the exit code must be 0.
func (s *store) end(p *harness.Process, signal syscall.Signal) {
	if !p.Running() {
		s.Fatalf("%s has ended by itself: %v", p.Cmd, p.Wait())
	}
	if err := p.Stop(signal, patience); err != nil && signal != syscall.SIGKILL {
		s.Fatalf("%s does not stop cleanly: %v", p.Cmd, err)
	}
}
