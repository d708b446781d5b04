//go:build linux

package upgrade

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// serve runs all services in one process.
type serve struct {
	process *process
	printed struct{ Endpoint, AccessKey, SecretKey string }
}

func (h *serve) create(s *store) {
	h.start(s)
	s.admin = user{email: "admin@ostor.local", accessKey: h.printed.AccessKey, secretKey: h.printed.SecretKey}
	h.stop(s, syscall.SIGTERM)
}

func (h *serve) start(s *store) {
	s.Helper()
	h.process = s.spawn("ostor", "serve", s.mount(), "--json", "--listen", "127.0.0.1:0",
		"--ns", fmt.Sprint(nameServers), "--os", "2")
	must(s.T, json.Unmarshal([]byte(h.process.ready), &h.printed))
	if s.admin.accessKey != "" && h.printed.AccessKey != s.admin.accessKey {
		s.Errorf("serve prints the access key %q, but the first user has %q", h.printed.AccessKey, s.admin.accessKey)
	}
	s.setURL(h.printed.Endpoint)
}

func (h *serve) stop(s *store, signal syscall.Signal) { h.process.end(s, signal) }

// process is a program that runs until it gets a signal.
type process struct {
	*exec.Cmd
	ready string // the first line of its output
}

// spawn starts a program, and waits for the line that it prints when it works.
func (s *store) spawn(program string, args ...string) *process {
	s.Helper()
	log, err := os.OpenFile(s.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(s.T, err)
	defer log.Close()
	p := &process{Cmd: s.command(context.Background(), program, args...)}
	p.Stderr = log
	fmt.Fprintln(log, time.Now().UTC().Format(time.TimeOnly), "starting", p.Cmd)
	stdout, err := p.StdoutPipe()
	must(s.T, err)
	must(s.T, p.Start())
	s.Cleanup(func() {
		p.Process.Kill()
		p.Wait()
	})
	defer p.killIfStuck().Stop()
	if p.ready, err = bufio.NewReader(stdout).ReadString('\n'); err != nil {
		s.Fatalf("%s does not start: %v", p.Cmd, p.Wait())
	}
	return p
}

// end sends a signal and waits for the end. After SIGTERM the exit code must be 0.
func (p *process) end(s *store, signal syscall.Signal) {
	must(s.T, p.Process.Signal(signal))
	defer p.killIfStuck().Stop()
	if err := p.Wait(); err != nil && signal != syscall.SIGKILL {
		s.Fatalf("%s does not stop cleanly: %v", p.Cmd, err)
	}
}

func (p *process) killIfStuck() *time.Timer {
	return time.AfterFunc(patience, func() { p.Process.Kill() })
}
