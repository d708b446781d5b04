//go:build linux

package upgrade

import (
	"fmt"
	"syscall"

	"ostor/integration/internal/rig"
)

// serve runs all services of a store in one ostor serve process.
type serve struct{}

// create creates the store by starting ostor serve once. The first user, whose keys it prints,
// becomes the test's administrator.
func (h *serve) create(s *store) {
	h.start(s)
	s.admin = user{email: "admin@ostor.local", accessKey: s.rig.Keys.AccessKey, secretKey: s.rig.Keys.SecretKey}
	h.stop(s, syscall.SIGTERM)
}

// start starts ostor serve with two name servers and two object servers. It must print the same
// access key as on its first start.
func (h *serve) start(s *store) {
	s.Helper()
	h.startWith(s, "--ns", fmt.Sprint(nameServers), "--os", "2")
	if printed := s.rig.Server.Served(s, rig.Timeout); printed.AccessKey != s.rig.Keys.AccessKey {
		s.Errorf("serve prints the access key %q, but the first user has %q", printed.AccessKey, s.rig.Keys.AccessKey)
	}
}

// startWith starts ostor serve with these flags, and remembers its addresses. Since 0.3.0 it also
// serves the console, with single sign-on.
func (h *serve) startWith(s *store, flags ...string) {
	s.Helper()
	if s.has("0.3.0") {
		flags = with(flags, "--console", "127.0.0.1:0", "--sign-on", s.path(signOnFile))
	}
	s.rig.Serve(flags...)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint = s.rig.Endpoint
	s.console = s.rig.Console
}

func (h *serve) stop(s *store, signal syscall.Signal) { s.end(s.rig.Server, signal) }

// end stops a service with SIGTERM, or kills it with SIGKILL. The service must not have exited
// already.
func (s *store) end(service *rig.Service, signal syscall.Signal) {
	s.Helper()
	s.rig.Transport.CloseIdleConnections()
	// For a service that has already exited, Stop fails the test.
	if signal == syscall.SIGKILL && service.Running() {
		service.Kill()
	} else {
		service.Stop()
	}
}
