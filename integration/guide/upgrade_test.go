//go:build linux

package guide

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
)

// TestUpgrade does a rolling upgrade of three hosts from a release to today's programs, while
// clients store and read objects. While the cluster has both versions, the checks in mixed_test.go
// delete buckets, move slots, change the configuration, manage users and make backups.
func TestUpgrade(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, r := range releases.Sample(t, "0.2.0") { // 0.1.0 cannot run beside a later version.
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			upgradeHosts(t, r)
		})
	}
}

// upgradeHosts sets up three hosts with the release r, and upgrades one after the other.
func upgradeHosts(t *testing.T, r releases.Release) {
	s := newSite(t, 3)
	s.install(r)
	s.follow()
	l := s.RetryingLoad(bucket)
	l.Work()
	names := s.pinNameServers()
	for _, h := range s.Hosts {
		l.LongestWait() // This call resets the measurement.
		begin := time.Now()
		if s.running(h, r) == 0 {
			t.Fatalf("host %d does not run the programs of %s", h.Number, r.Version)
		}
		s.installPrograms(h)
		s.installUnits(h)
		s.restart(h, "ostor-cfgd", "ostor-agentd")
		if n := s.running(h, r); n != 0 {
			t.Fatalf("host %d still runs %d processes of %s", h.Number, n, r.Version)
		}

		// All hosts must report a healthy store. After the first upgrade, the status must also say
		// which hosts run which version.
		s.awaitPinned(names)
		for _, other := range s.Hosts {
			other.Await("ostor-ctl status")
		}
		if h.Number == 1 {
			// The status must name the old version for host2 and host3, and another version for
			// host1.
			h.Await("ostor status | grep '^hosts run .*" + r.Version + ".* on host2, host3;.* on host1$'")
		}
		l.Work()
		t.Logf("host %d is upgraded and has services after %.0f s, longest wait %.1f s", h.Number,
			time.Since(begin).Seconds(), l.LongestWait().Seconds())

		// Run the checks for mixed versions. After the third host, there is only one version.
		switch h.Number {
		case 1: // Only one gateway and one name server are upgraded.
			s.deleteBuckets(l, "one")
			if r.AtLeast(t, "0.3.0") {
				s.manageIAMUsers(l)
				s.backUpTogether(r, h, s.Hosts[2])
			}
			s.moveUnpublished(l, names[1], names[0])
		case 2: // Only one name server is still old.
			s.deleteBuckets(l, "two")
			s.Hosts[0].Run(s.moveAll(names[0], names[2]))
		default:
			continue
		}
		l.CheckListing(0)
		l.CheckListing(1)
		s.administer(h, s.Hosts[2])
	}
	l.Verify()
}

// install makes all hosts run a release, by mounting its programs and units over those of the
// working tree.
func (s *site) install(r releases.Release) {
	s.t.Helper()
	s.released = true
	for _, h := range s.Hosts {
		h.Run(fmt.Sprintf("mount -Br %[1]s %[2]s; mount -Br %[1]s /run/bin; mount -Br %[3]s /run/units",
			r.Bin(s.t), s.Programs, filepath.Join(r.Source(s.t), "contrib")))
	}
}

// installPrograms upgrades the programs of a host, by unmounting those of the release.
func (s *site) installPrograms(h *rig.Host) { h.Run("umount -l " + string(s.Programs) + " /run/bin") }

// installUnits upgrades the systemd units of a host, by unmounting those of the release.
func (s *site) installUnits(h *rig.Host) { h.Run("umount -l /run/units") }

// running returns how many processes on this host run programs of a release.
func (s *site) running(h *rig.Host, r releases.Release) int {
	s.t.Helper()
	// Print the pid of each process whose executable is the same file (-ef) as the release's
	// program of that name.
	out := h.Run("for p in $(pgrep ^ostor-); do if [ /proc/$p/exe -ef " + r.Bin(s.t) +
		"/$(cat /proc/$p/comm) ]; then echo $p; fi; done")
	return len(strings.Fields(out))
}

// restart starts some units of a host again, and waits until the host has services.
func (s *site) restart(h *rig.Host, units ...string) {
	s.t.Helper()
	for _, unit := range units {
		h.Run(fmt.Sprintf("systemctl stop %s.service; systemctl start %[1]s.service", unit))
	}
	const services = 11 // nine servers and two gateways
	h.AwaitActive(services)
	// Right after the restart, the other hosts may run all servers. Wait until this host has one.
	h.Await(`ostor-ctl agent-status | grep -E "^[NO]S .* ACTIVE .* $(head -c 16 /var/lib/ostor/local/host-id)"`)
}
