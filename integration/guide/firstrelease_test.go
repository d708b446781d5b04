//go:build linux

package guide

import (
	"fmt"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

// TestUpgradeOfFirstRelease begins with three hosts of 0.1.0, whose agents run as root and have no
// configuration service. A host that starts the present programs too early says what to do. All
// stop, and the present programs start with the unit and the settings of 0.1.0. A host that comes
// back with 0.1.0 gets nothing. Then the services get a user of their own. Clients store and read
// objects all the time.
func TestUpgradeOfFirstRelease(t *testing.T) {
	slow(t)
	t.Parallel()
	r := releases.All(t)[0]
	s := newSite(t, 3)
	s.install(r)
	l := s.load(s.followFirstRelease())
	l.work()
	for _, h := range s.hosts {
		if h.running(r) == 0 {
			t.Fatalf("host %d does not run the programs of %s", h.number, r.Version)
		}
		h.run("systemctl stop ostor-agentd.service")
		if h.number == 1 { // too early
			h.installPrograms()
			h.run("systemctl start ostor-agentd.service")
			h.await("ostor-s3-admin query-users 2>&1 | grep 'ostor 0.1.0.* stop '")
			l.work()
			h.run("systemctl stop ostor-agentd.service")
		}
	}
	s.hosts[1].installPrograms()
	for _, h := range s.hosts[:2] {
		h.run("systemctl start ostor-agentd.service")
	}
	s.awaitServices(s.hosts[0], 11, "OS", "NS", "S3GW")
	l.work()

	// The agent of 0.1.0 cannot read the heartbeats of the others, and wants all their services.
	forgotten := s.hosts[2]
	const log = " /var/lib/ostor/ostor-agentd.service.log"
	forgotten.run("systemctl start ostor-agentd.service")
	forgotten.await("grep -E 'msg=acquired|volume descriptor of version'" + log)
	l.work()
	if out := forgotten.run("systemctl stop ostor-agentd.service; grep msg=acquired" + log + " || true"); out != "" {
		t.Fatalf("%s has taken services of the upgraded cluster:\n%s", r.Version, out)
	}
	forgotten.installPrograms()
	forgotten.run("systemctl start ostor-agentd.service")
	l.work()
	t.Logf("all hosts are upgraded, longest wait %.1f s", l.reset().Seconds())
	s.do(steps(t, "reference/upgrades.md", "From 0.1.0")...)
	for _, h := range s.hosts {
		h.run("chown ostor /etc/ostor/k.pem")
		h.installUnits()
		h.run("systemctl stop ostor-agentd.service; systemctl start ostor-agentd.service")
		s.awaitServices(h, 11, "OS", "NS", "S3GW")
		l.work()
		t.Logf("host %d runs without root, longest wait %.1f s", h.number, l.reset().Seconds())
	}
	for _, h := range s.hosts {
		out := h.run("for p in $(pgrep -u root ^ostor-); do readlink /proc/$p/exe || true; done") // no zombies
		if out != "" {
			t.Errorf("processes of root on host %d:\n%s", h.number, out)
		}
	}
	s.hosts[0].checkOwners("/mnt/cluster/ostor")
	l.check(s.hosts[0])
}

// followFirstRelease makes a cluster as the manual of 0.1.0 says, with the certificates that the
// upgrade needs. It returns what create-user has printed.
func (s *site) followFirstRelease() (user string) {
	s.t.Helper()
	const newKey = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
	ca := s.path("ca")
	s.hosts[0].run(fmt.Sprintf(newKey+"-subj /CN=ostor -keyout %s.key -out %[1]s.pem", ca))
	s.hosts[0].run("ostor init /mnt/cluster/ostor --ns 3 --os 6")
	for _, h := range s.hosts {
		address := fmt.Sprint("10.0.0.", h.number)
		settings := []string{"rpc: " + address + ":2530", "tls-cert: /etc/ostor/c.pem", "tls-key: /etc/ostor/k.pem",
			"tls-ca: /etc/ostor/ca.pem"}
		if h.number < 3 {
			settings = append(settings, "gateway: "+address+":9000")
		}
		h.run(fmt.Sprintf("cd /etc/ostor; cp %s.pem .; "+newKey+"-CA ca.pem -CAkey %[1]s.key -subj /CN=%[2]s "+
			"-addext subjectAltName=IP:%[2]s,URI:ostor:host -addext basicConstraints=CA:FALSE -keyout k.pem -out c.pem",
			ca, address))
		h.run("cd /etc/ostor; echo OSTOR_MOUNT=/mnt/cluster/ostor >agentd.env; echo '" + strings.Join(settings, "\n") +
			"' >ostor.yaml; systemctl start ostor-agentd.service")
	}
	s.env = []string{"OSTOR_MOUNT=/mnt/cluster/ostor"}
	s.awaitServices(s.hosts[0], 11, "OS", "NS", "S3GW")
	return s.hosts[0].run("ostor-s3-admin create-user -e user@example.com")
}
