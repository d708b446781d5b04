//go:build linux

package guide

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// olderCommit is the version from which TestUpgrade upgrades.
const olderCommit = "4bcadf6"

// TestUpgrade begins with three hosts that run an older commit as root. It installs the present
// programs on one host after the other, while clients store and read objects. Then the services get
// a user of their own in the same way.
func TestUpgrade(t *testing.T) {
	slow(t)
	t.Parallel()
	if exec.Command("git", "cat-file", "-e", olderCommit+"^{commit}").Run() != nil {
		t.Skipf("needs the git history with commit %s: a shallow clone or an archive has none", olderCommit)
	}
	s := newSite(t, 3)
	s.buildOlder()
	for _, h := range s.hosts { // until the host is upgraded, it sees the older programs
		h.run(fmt.Sprintf("mount --bind %[1]s/bin %[2]s; mount --bind %[1]s/bin /run/bin; "+
			"mount --bind %[1]s/contrib /run/units", s.path("older"), s.bin))
	}
	l := s.load(s.follow())
	for _, h := range s.hosts {
		l.work()
		l.reset()
		begin := time.Now()
		if n := h.outdated(); n == 0 {
			t.Errorf("host %d does not run the older programs", h.number)
		}
		h.run("umount -l " + s.bin + " /run/bin")
		h.restart()
		if n := h.outdated(); n != 0 {
			t.Errorf("host %d still runs %d older processes", h.number, n)
		}
		// While services are on their way back to this host, the status has problems.
		h.run("for i in $(seq 30); do ostor-ctl status && exit; sleep 1; done; exit 1")
		l.work()
		t.Logf("host %d is upgraded and has services after %.0f s, longest wait %.1f s", h.number,
			time.Since(begin).Seconds(), l.reset().Seconds())
	}
	for _, st := range steps(t, "The user of the services") {
		s.do(st)
	}
	for _, h := range s.hosts {
		h.run("umount -l /run/units")
		h.restart()
		l.work()
		t.Logf("host %d has services without root, longest wait %.1f s", h.number, l.reset().Seconds())
	}
	out := s.hosts[0].run("for p in $(pgrep -u root ^ostor-); do readlink /proc/$p/exe || true; done; " + // no zombies
		"find /mnt/cluster/ostor ! -user " + serviceUser)
	if out != "" {
		t.Errorf("processes and files of root:\n%s", out)
	}
	l.check(s.hosts[0])
}

// restart starts the services of a host again, and waits until it has some.
func (h *host) restart() {
	s := h.site
	s.t.Helper()
	begin := time.Now()
	for _, unit := range []string{"ostor-cfgd", "ostor-agentd"} {
		h.run(fmt.Sprintf("systemctl stop %s.service; systemctl start %[1]s.service", unit))
	}
	s.awaitServices(h, 11, "OS", "NS", "S3GW")
	for h.services(h) == 0 { // at first the other hosts may have all of them
		if time.Since(begin) > 3*time.Minute {
			s.t.Fatalf("host %d gets no services back:\n%s", h.number, h.run("ostor-ctl agent-status"))
		}
		time.Sleep(time.Second)
	}
}

// buildOlder copies the programs and units of the older commit to the directory of the test. They
// are built once, in the cache of the user.
func (s *site) buildOlder() {
	s.t.Helper()
	cache, err := os.UserCacheDir()
	s.must(err)
	const script = `set -eo pipefail
		commit=$1 kept=$2 to=$3
		if [ ! -d "$kept" ]; then
			export GOTOOLCHAIN=$(sed -n 's/^toolchain //p' ../../go.mod) CGO_ENABLED=0
			mkdir -p "$(dirname "$kept")"
			work=$(mktemp -d "$kept.XXXXXX")
			trap 'rm -rf "$work"' EXIT
			git -C ../.. archive "$commit" | tar -x -C "$work"
			go -C "$work" build -trimpath \
				-ldflags "-s -w -X ostor/internal/command.version=older" -o kept/bin/ ./cmd/...
			mv "$work/contrib" "$work/kept"
			mv -T "$work/kept" "$kept"
		fi
		cp -a "$kept" "$to"`
	build := exec.Command("bash", "-c", script, "bash", olderCommit,
		filepath.Join(cache, "ostor", "programs-"+olderCommit), s.path("older"))
	if out, err := build.CombinedOutput(); err != nil {
		s.t.Fatalf("cannot build commit %s: %v\n%s", olderCommit, err, out)
	}
}

// outdated returns how many processes on this host run programs of the older commit.
func (h *host) outdated() int {
	h.site.t.Helper()
	out := h.run("for p in $(pgrep ^ostor-); do if cmp -s /proc/$p/exe " + h.site.path("older/bin") +
		"/$(cat /proc/$p/comm); then echo $p; fi; done")
	return len(strings.Fields(out))
}
