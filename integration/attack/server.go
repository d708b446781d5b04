//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// server is a new store and the processes that serve it.
type server struct {
	*rig.Store
	t        rig.T
	endpoint string         // host:port of the gateway
	second   string         // host:port of another gateway, if there is one
	users    []harness.Keys // the keys of the tenants, and then of the attacker
	gateway  *rig.Gateway   // the first gateway, if it is a process of its own
	running  []*rig.Service
	files    int // how many files a process may open; 0 for the limit of this process
	log      *os.File
}

// withServer calls f with a server that has not started yet. Afterwards it removes the server's
// processes and files.
func (c config) withServer(f func(s *server) error) error {
	return rig.Run(context.Background(), func(t rig.T) {
		s := &server{Store: rig.Programs(c.bin).NewStore(t), t: t}
		s.Dir = s.Path("s3") // the tests of integration/s3 expect the store there
		s.Flags = []string{"--trusted-proxy", proxyAddress}
		s.Prepare = s.prepare
		log, err := os.Create(s.Path("log"))
		must.Succeed(t, err)
		s.log = log
		t.Cleanup(func() {
			if t.Failed() {
				t.Errorf("the end of the log:\n%s", harness.Tail(harness.ReadFile(t, log.Name()), 600))
			}
			must.Succeed(t, log.Close())
		})
		must.Succeed(t, f(s))
	})
}

// prepare makes a command write to the log that all processes of the server share, and applies the
// limit of open files if there is one.
func (s *server) prepare(cmd *exec.Cmd) {
	cmd.Stderr = s.log
	if s.files > 0 {
		// The shell sets the limit, which it gets as $0, and then replaces itself with the command.
		cmd.Args = append([]string{"sh", "-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(s.files)}, cmd.Args...)
		cmd.Path = "/bin/sh"
	}
}

// start runs `ostor serve` with more flags, and creates the users.
func (s *server) start(flags ...string) {
	s.Serve(flags...)
	s.running = append(s.running, s.Server)
	s.endpoint = strings.TrimPrefix(s.Endpoint, "http://")
	s.createUsers()
}

// startSeparate runs a name server, an object server and a gateway, with TLS between them.
func (s *server) startSeparate() {
	must.Succeed(s.t, certificate(s.Home))
	s.Init()
	s.Env = append(s.Env, "OSTOR_PROFILE=fast", "OSTOR_TLS_CERT="+s.Path("c.pem"), "OSTOR_TLS_KEY="+s.Path("k.pem"),
		"OSTOR_TLS_CA="+s.Path("c.pem"), "OSTOR_MOUNT_READS=own-host")
	s.StartServers("--rpc", "127.0.0.1:0")
	s.running = slices.Concat(s.ObjectServers, s.NameServers)
	s.createUsers()
	s.gateway, s.endpoint = s.addGateway()
}

// addGateway starts a gateway that seems to be on a host of its own.
func (s *server) addGateway() (gateway *rig.Gateway, address string) {
	gateway = s.OnAnotherHost().StartGateway("--trusted-proxy", proxyAddress)
	s.running = append(s.running, gateway.Service)
	return gateway, strings.TrimPrefix(gateway.Endpoint, "http://")
}

// nameServer returns host:port of the name server, if it is a process of its own.
func (s *server) nameServer() string { return strings.TrimPrefix(s.NameServers[0].Address, "tcp:") }

// certificate writes a self-signed certificate and its key to dir, as c.pem and k.pem.
func certificate(dir string) error {
	return harness.SelfSigned(dir+"/c.pem", dir+"/k.pem", "IP:127.0.0.1,URI:ostor:host")
}

// createUsers creates a user for each tenant, and one more for the attacker.
func (s *server) createUsers() {
	for i := range len(tenants) + 1 {
		s.users = append(s.users, s.CreateUser(fmt.Sprintf("user%d@example.com", i)).Keys)
	}
	s.Keys = s.users[0]
}

// peak returns the sum of the peak memory of all processes, in bytes. It fails if one of them has
// exited.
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

// healthy returns an error if a process has exited or panicked, if other users may read the file
// with the cluster key, or if a secret key appears in the log, the arguments or the environment of
// a process.
func (s *server) healthy() error {
	// Reading the peak memory fails if a process has exited.
	if _, err := s.peak(); err != nil {
		return err
	}
	key, err := os.Stat(s.Dir + "/control/cluster.key")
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

	// Search the log, and the arguments and environment of each process, for the secret keys.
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
