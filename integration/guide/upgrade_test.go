//go:build linux

package guide

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/releases"
)

// TestUpgrade begins with three hosts that run a release. It installs the present programs on one
// host after the other, while clients store and read objects. In between, both versions delete
// buckets, move slots, change the configuration, manage users and make backups together
// (mixed_test.go).
func TestUpgrade(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, r := range releases.Since(t, "0.2.0") { // 0.1.0 cannot run beside a later version
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			upgradeHosts(t, r)
		})
	}
}

func upgradeHosts(t *testing.T, r releases.Release) {
	s := newSite(t, 3)
	s.install(r)
	l := s.load(s.follow())
	l.work()
	names := s.pinNameServers()
	for _, h := range s.hosts {
		l.reset()
		begin := time.Now()
		if h.running(r) == 0 {
			t.Fatalf("host %d does not run the programs of %s", h.number, r.Version)
		}
		h.installPrograms()
		h.installUnits()
		h.restart("ostor-cfgd", "ostor-agentd")
		if n := h.running(r); n != 0 {
			t.Fatalf("host %d still runs %d processes of %s", h.number, n, r.Version)
		}
		s.awaitPinned(names)
		for _, other := range s.hosts {
			other.await("ostor-ctl status")
		}
		if h.number == 1 {
			h.await("ostor status | grep '^hosts run .*" + r.Version + ".* on host2, host3;.* on host1$'")
		}
		l.work()
		t.Logf("host %d is upgraded and has services after %.0f s, longest wait %.1f s", h.number,
			time.Since(begin).Seconds(), l.reset().Seconds())
		switch h.number {
		case 1: // one gateway and one name server are new
			l.deleteBuckets("one")
			if r.AtLeast(t, "0.3.0") {
				l.manageMembers()
				s.backUpTogether(r, h, s.hosts[2])
			}
			s.moveUnpublished(l, names[1], names[0])
		case 2: // one name server is old
			l.deleteBuckets("two")
			s.hosts[0].run(s.moveAll(names[0], names[2]))
		default:
			continue
		}
		l.compareListings()
		s.administer(h, s.hosts[2])
	}
	l.check(s.hosts[0])
}

// install lets all hosts see the programs and units of a release.
func (s *site) install(r releases.Release) {
	s.t.Helper()
	s.released = true
	for _, h := range s.hosts {
		h.run(fmt.Sprintf("mount -Br %[1]s %[2]s; mount -Br %[1]s /run/bin; mount -Br %[3]s /run/units",
			r.Bin(s.t), s.bin, filepath.Join(r.Source(s.t), "contrib")))
	}
}

// installPrograms and installUnits replace the release's files by the present ones.
func (h *host) installPrograms() { h.run("umount -l " + h.site.bin + " /run/bin") }
func (h *host) installUnits()    { h.run("umount -l /run/units") }

// running returns how many processes on this host run programs of a release.
func (h *host) running(r releases.Release) int {
	h.site.t.Helper()
	out := h.run("for p in $(pgrep ^ostor-); do if [ /proc/$p/exe -ef " + r.Bin(h.site.t) +
		"/$(cat /proc/$p/comm) ]; then echo $p; fi; done")
	return len(strings.Fields(out))
}

// restart starts some units of a host again, and waits until the host has services.
func (h *host) restart(units ...string) {
	s := h.site
	s.t.Helper()
	for _, unit := range units {
		h.run(fmt.Sprintf("systemctl stop %s.service; systemctl start %[1]s.service", unit))
	}
	s.awaitServices(h, 11, "OS", "NS", "S3GW")
	// At first the other hosts may have all of them.
	h.await(`ostor-ctl agent-status | grep -E "^[NO]S .* ACTIVE .* $(head -c 16 /var/lib/ostor/local/host-id)"`)
}

// await repeats a command until it succeeds.
func (h *host) await(command string) {
	h.site.t.Helper()
	h.run(fmt.Sprintf("while [ $SECONDS -lt 180 ]; do { %s; } >/dev/null 2>&1 && exit; sleep 1; done; "+
		"ostor-ctl agent-status || true; %[1]s", command))
}
