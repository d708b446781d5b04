//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"ostor/integration/internal/harness"
)

// server is a new store and the processes that serve it.
type server struct {
	bin, dir string
	endpoint string         // host:port of the gateway
	second   string         // host:port of another gateway, if there is one
	names    string         // host:port of the name server, if it is a process of its own
	users    []harness.Keys // the tenants, and then the attacker
	running  []*harness.Process
	files    int // that a process may open; 0 = as many as this process
	log      *os.File

	startGateway func(address, host string) (endpoint string, err error) // if it is a process of its own
}

// newServer makes a directory, where start and startSeparate make a store. stop removes it.
func newServer(bin string) (*server, error) {
	dir, err := os.MkdirTemp("", "ostor-attack-")
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	return &server{bin: bin, dir: dir, log: log}, err
}

func (s *server) stop() {
	for _, p := range s.running {
		p.Kill()
	}
	s.log.Close()
	_ = os.RemoveAll(s.dir)
}

// common returns the arguments that say where everything is.
func (s *server) common() []string {
	return []string{s.store(), "--local-dir", s.dir + "/local", "--run-dir", s.dir + "/run"}
}

func (s *server) store() string { return s.dir + "/s3" }

// run starts a process, and returns the first submatch in the first line of its output that
// matches.
func (s *server) run(ready, name string, args ...string) (string, error) {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	if s.files > 0 {
		cmd = exec.Command("sh", append([]string{"-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(s.files), cmd.Path},
			args...)...)
	}
	cmd.Stderr = s.log
	p, err := harness.Launch(harness.EndWithParent(cmd, syscall.SIGKILL))
	if err != nil {
		return "", err
	}
	s.running = append(s.running, p)
	m, err := p.WaitLine(ready, patience)
	if err != nil {
		p.Kill()
		log, _ := os.ReadFile(s.log.Name())
		return "", fmt.Errorf("%s did not start: %w%s", name, err, log)
	}
	return m[1], nil
}

// output runs a program to its end.
func (s *server) output(name string, args ...string) (string, error) {
	return harness.Output(exec.Command(filepath.Join(s.bin, name), args...))
}

// start runs `ostor serve` with more arguments, and creates the users.
func (s *server) start(args ...string) error {
	if err := s.serve(args...); err != nil {
		return err
	}
	return s.createUsers()
}

func (s *server) serve(args ...string) (err error) {
	s.endpoint, err = s.run(`"endpoint":"http://([^"]+)"`, "ostor", slices.Concat([]string{"serve"}, s.common(),
		[]string{"--json", "--listen", "127.0.0.1:0", "--trusted-proxy", proxyAddress}, args)...)
	return err
}

// startSeparate runs a name server and an object server, and a gateway that seems to be on another
// host. There is TLS between them.
func (s *server) startSeparate() error {
	if err := certificate(s.dir); err != nil {
		return err
	}
	if _, err := s.output("ostor", append([]string{"init"}, s.common()...)...); err != nil {
		return err
	}
	secure := []string{"--tls-cert", s.dir + "/c.pem", "--tls-key", s.dir + "/k.pem", "--tls-ca", s.dir + "/c.pem"}
	common := append(s.common(), append(secure, "--profile", "fast")...)
	if _, err := s.run("(ready)", "ostor-os", append(common, "--service", "1000000000000000", "--rpc",
		"127.0.0.1:0")...); err != nil {
		return err
	}
	var err error
	if s.names, err = s.run(`ready tcp:(\S+)`, "ostor-ns", append(common, "--service", "0800000000000000", "--rpc",
		"127.0.0.1:0")...); err != nil {
		return err
	}
	s.startGateway = func(address, host string) (string, error) {
		return s.run(`ready http://(\S+)`, "ostor-s3gw", append(common, "--listen", address, "--trusted-proxy",
			proxyAddress, "--local-dir", s.dir+host, "--run-dir", s.dir+host+"/run")...)
	}
	if s.endpoint, err = s.startGateway("127.0.0.1:0", "/other-host"); err != nil {
		return err
	}
	return s.createUsers(secure...)
}

// startSecond starts another gateway, which seems to be on a host of its own.
func (s *server) startSecond() (err error) {
	s.second, err = s.startGateway("127.0.0.1:0", "/third-host")
	return err
}

// restartGateway ends the gateway, and starts it again at the same address.
func (s *server) restartGateway() error {
	last := len(s.running) - 1
	s.running[last].Kill()
	s.running = s.running[:last]
	_, err := s.startGateway(s.endpoint, "/other-host")
	return err
}

// certificate makes a certificate and its key, c.pem and k.pem, which is also its own authority.
func certificate(dir string) error {
	return harness.SelfSigned(dir+"/c.pem", dir+"/k.pem", "IP:127.0.0.1,URI:ostor:host")
}

func (s *server) createUsers(args ...string) error {
	for i := range len(tenants) + 1 {
		out, err := s.output("ostor-s3-admin", append([]string{"create-user", "-e",
			fmt.Sprintf("user%d@example.com", i), "--mount", s.store(), "--run-dir", s.dir + "/run", "--json"},
			args...)...)
		if err != nil {
			return err
		}
		made, err := harness.ParseUser(out)
		if err != nil {
			return err
		}
		s.users = append(s.users, made.Keys)
	}
	return nil
}

// peak returns the most memory that the processes have used, in bytes.
func (s *server) peak() (sum int64, err error) {
	for _, p := range s.running {
		peak, err := p.PeakMemory()
		if err != nil {
			return 0, err
		}
		sum += peak
	}
	return sum, nil
}

// healthy returns an error if a process has ended or panicked, or shows a secret to others.
func (s *server) healthy() error {
	if _, err := s.peak(); err != nil {
		return err
	}
	key, err := os.Stat(s.store() + "/control/cluster.key")
	if err != nil {
		return err
	}
	if key.Mode().Perm() != 0o600 {
		return fmt.Errorf("the cluster key has mode %v", key.Mode())
	}
	shown, err := os.ReadFile(s.log.Name())
	if err != nil {
		return err
	}
	if _, rest, found := bytes.Cut(shown, []byte("panic")); found {
		return fmt.Errorf("the server panicked: %.500s", rest)
	}
	for _, p := range s.running {
		for _, file := range []string{"cmdline", "environ"} {
			b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Pid(), file))
			if err != nil {
				return err
			}
			shown = append(shown, b...)
		}
	}
	for _, u := range s.users {
		if bytes.Contains(shown, []byte(u.SecretKey)) {
			return errors.New("the log, the arguments or the environment of the server contain a secret key")
		}
	}
	return nil
}
