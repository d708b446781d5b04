//go:build linux

package guide

import (
	"fmt"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

// TestUpgradeOfFirstRelease upgrades three hosts from 0.1.0, whose agents run as root and have no
// configuration service. Clients store and read objects in each phase:
//
//  1. One host starts the new programs while the others still run 0.1.0. Its commands must tell the
//     operator to stop the old hosts.
//  2. All hosts stop, and two start the new programs with the unit and the settings of 0.1.0.
//  3. The third host comes back with 0.1.0. It must get no service.
//  4. The services change from root to a user of their own.
func TestUpgradeOfFirstRelease(t *testing.T) {
	slow(t)
	t.Parallel()
	const services = 11 // nine servers and two gateways
	r := releases.All(t)[0]
	s := newSite(t, 3)
	s.install(r)
	s.followFirstRelease()
	l := s.RetryingLoad(bucket)
	l.Work()

	// Stop all hosts, one after the other.
	for _, h := range s.Hosts {
		if s.running(h, r) == 0 {
			t.Fatalf("host %d does not run the programs of %s", h.Number, r.Version)
		}
		h.Run("systemctl stop ostor-agentd.service")
		if h.Number == 1 { // Upgrade this host too early, while the others still run.
			s.installPrograms(h)
			h.Run("systemctl start ostor-agentd.service")
			h.Await("ostor-s3-admin query-users 2>&1 | grep 'ostor 0.1.0.* stop '")
			l.Work()
			h.Run("systemctl stop ostor-agentd.service")
		}
	}

	// Start the first two hosts with the new programs.
	s.installPrograms(s.Hosts[1])
	for _, h := range s.Hosts[:2] {
		h.Run("systemctl start ostor-agentd.service")
	}
	s.Hosts[0].AwaitActive(services)
	l.Work()

	// The third host comes back with 0.1.0. Its agent cannot read the heartbeats of the upgraded
	// hosts, so it tries to take over all their services, and must fail.
	forgotten := s.Hosts[2]
	const log = " /var/lib/ostor/ostor-agentd.service.log"
	forgotten.Run("systemctl start ostor-agentd.service")
	forgotten.Await("grep -E 'msg=acquired|volume descriptor of version'" + log)
	l.Work()
	if out := forgotten.Run("systemctl stop ostor-agentd.service; grep msg=acquired" + log + " || true"); out != "" {
		t.Fatalf("%s has taken services of the upgraded cluster:\n%s", r.Version, out)
	}
	s.installPrograms(forgotten)
	forgotten.Run("systemctl start ostor-agentd.service")
	l.Work()
	t.Logf("all hosts are upgraded, longest wait %.1f s", l.LongestWait().Seconds())

	// Follow the manual's steps for running the services as the user ostor.
	s.do(steps(t, "reference/upgrades.md", "From 0.1.0")...)
	for _, h := range s.Hosts {
		h.Run("chown ostor /etc/ostor/k.pem")
		s.installUnits(h)
		h.Run("systemctl stop ostor-agentd.service; systemctl start ostor-agentd.service")
		h.AwaitActive(services)
		l.Work()
		t.Logf("host %d runs without root, longest wait %.1f s", h.Number, l.LongestWait().Seconds())
	}
	for _, h := range s.Hosts {
		// readlink prints nothing for a zombie, so only living processes count.
		out := h.Run("for p in $(pgrep -u root ^ostor-); do readlink /proc/$p/exe || true; done")
		if out != "" {
			t.Errorf("processes of root on host %d:\n%s", h.Number, out)
		}
	}
	checkOwners(s.Hosts[0], "/mnt/cluster/ostor")
	l.Verify()
}

// followFirstRelease makes a cluster as the manual of 0.1.0 says, with the certificates that the
// upgrade needs.
func (s *site) followFirstRelease() {
	s.t.Helper()

	// Make a certificate authority, and then a certificate and a configuration for each host. Only
	// the first two hosts get a gateway.
	const newKey = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
	ca := s.path("ca")
	s.Hosts[0].Run(fmt.Sprintf(newKey+"-subj /CN=ostor -keyout %s.key -out %[1]s.pem", ca))
	s.Hosts[0].Run("ostor init /mnt/cluster/ostor --ns 3 --os 6")
	for _, h := range s.Hosts {
		address := h.Isolated.Address
		settings := []string{"rpc: " + address + ":2530", "tls-cert: /etc/ostor/c.pem", "tls-key: /etc/ostor/k.pem",
			"tls-ca: /etc/ostor/ca.pem"}
		if h.Number < 3 {
			settings = append(settings, "gateway: "+address+":9000")
		}
		h.Run(fmt.Sprintf("cd /etc/ostor; cp %s.pem .; "+newKey+"-CA ca.pem -CAkey %[1]s.key -subj /CN=%[2]s "+
			"-addext subjectAltName=IP:%[2]s,URI:ostor:host -addext basicConstraints=CA:FALSE -keyout k.pem -out c.pem",
			ca, address))
		h.Run("cd /etc/ostor; echo OSTOR_MOUNT=/mnt/cluster/ostor >agentd.env; echo '" + strings.Join(settings, "\n") +
			"' >ostor.yaml; systemctl start ostor-agentd.service")
		h.Isolated.Env = []string{"OSTOR_MOUNT=/mnt/cluster/ostor"}
	}
	s.Hosts[2].Gateway = ""
	const services = 11 // nine servers and two gateways
	s.Hosts[0].AwaitActive(services)
	s.Keys = s.CreateUser("user@example.com").Keys
}
