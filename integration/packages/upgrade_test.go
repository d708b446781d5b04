//go:build linux

package packages

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/transcript"
)

// TestUpgradeGuide follows docs/upgrade.md from the deb of the last release.
func TestUpgradeGuide(t *testing.T) {
	begin(t)
	all := releases.All(t)
	old := released(t, all[len(all)-1], debFile)

	t.Run("one host", func(t *testing.T) {
		t.Parallel()
		m := newMachine(t, old, built(t, debFile))
		u := m.firstObject("apt install ./"+filepath.Base(old), "systemctl enable --now ostor",
			"ostor admin query-user-info -e admin@ostor.local")
		r := upgradeReader(t, m.reader())
		r.Follow("upgrade.md", "Before you begin")
		r.Follow("upgrade.md", "Upgrade one host")
		// The running process must be the newly installed program.
		m.Run("cmp /usr/bin/ostor /proc/" + m.Property("ostor", "MainPID") + "/exe")
		u.check("first", "one")
		// Only a new installation turns the access log on. An upgrade must not.
		m.Run("test ! -e /var/log/ostor/access.log")
		r.Follow("reference/configuration.md", "Change a setting")
		u.put("first", "two")

		r.Follow("upgrade.md", "Go back")
		// The running process must be the old program, which is installed again.
		m.Run("cmp /usr/bin/ostor /proc/" + m.Property("ostor", "MainPID") + "/exe")
		u.check("first", "one")
		u.check("first", "two")
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		s := newFleet(t, 0)
		s.deb = old
		k := s.setUpReleasedCluster()
		s.hosts[0].s3(k).makeBucket("first")
		s.hosts[0].s3(k).put("first", "one")
		r := upgradeReader(t, s.reader())
		// follow runs the steps of a section. Wherever the page checks the status, each host must
		// also serve reads and writes.
		follow := func(blocks [][]transcript.Step) {
			for _, block := range blocks {
				for _, step := range block {
					if step.Command != "ostor status" {
						r.Type(step)
						continue
					}
					r.Await(step)
					for _, h := range s.hosts {
						h.s3(k).check("first", "one")
						h.s3(k).put("first", h.Hostname)
					}
				}
			}
		}
		follow(transcript.Read(t, "upgrade.md", "Upgrade a cluster"))
		s.hosts[0].awaitHosts("host1 up replica, host2 up replica, host3 up replica")

		// The first host goes back to the old release. Its status has more lines than the page
		// shows, because it also names the versions of the other hosts.
		back := transcript.Read(t, "upgrade.md", "Go back")
		back[0][len(back[0])-1].Shown += "...\n"
		follow(back)

		// Commands that need the help of all agents must name the host whose version is too old.
		s.hosts[1].Refuses("ostor cluster restart", "cannot restart hosts of 0.5.0 and older: host1.")
		for _, h := range s.hosts {
			h.Run(mountNew)
		}
		s.hosts[1].Refuses("ostor cluster move /mnt/new/moved", "host1 runs an older ostor")
		s.hosts[0].awaitStatus("All is well.")
	})
}

// upgradeReader adapts a reader of docs/upgrade.md to the package files of this machine. The
// version of a package that is not released yet has a suffix such as ~dev, which the page does not
// show.
func upgradeReader(t *testing.T, r *transcript.Reader) *transcript.Reader {
	t.Helper()
	file := filepath.Base(built(t, debFile))
	// The name of a deb is PACKAGE_VERSION_ARCHITECTURE.deb. Fill replaces a text of the page, and
	// Vary names output that may differ from the page.
	version := strings.Split(file, "_")[1]
	release, _, _ := strings.Cut(version, "~")
	return r.Fill("ostor_"+release+"_amd64.deb", file).Fill("amd64", runtime.GOARCH).
		Vary(`\(`+release+`[^)]*\)`, `\d+ changes, .* written`, `line \d+`)
}

// setUpReleasedCluster boots three hosts, and makes a cluster with commands that release 0.4.0
// already has. Each host also gets the file of the current package, but does not install it. It
// returns the keys of an account.
func (s *fleet) setUpReleasedCluster() keys {
	s.Helper()
	for range 3 {
		h := s.addHost()
		h.Copy(built(s.T, debFile), "/")
	}

	// Start the configuration service on all hosts.
	one := s.hosts[0]
	one.Run("ostor ctl create -r /var/lib/ostor/configuration -n 10.0.0.1", "systemctl enable --now ostor-cfgd")
	for _, h := range s.hosts[1:] {
		h.Run("ostor ctl join -n 10.0.0.1 -a "+h.Link.Address, "systemctl enable --now ostor-cfgd")
	}

	// Add the file system, the hosts, a volume and the gateways, and start the agents.
	one.Run("ostor ctl init-storage -n 10.0.0.1 -s /mnt/cluster")
	for _, h := range s.hosts {
		h.Run("ostor ctl add-host --roles OBJ --hostname " + h.Hostname)
	}
	one.Run("ostor ctl add-vol --type OBJ -s /mnt/cluster --os-count 2 --ns-count 2")
	for _, h := range s.hosts {
		h.Run(fmt.Sprintf("ostor ctl add-s3gw -a %s:9000 -V 0100000000000001", h.Link.Address),
			"systemctl enable --now ostor-agentd")
	}
	await(s.T, "a healthy cluster", func() (string, bool) {
		out, err := one.Try("ostor status")
		return out, err == nil
	})
	return parseKeys(s.T, one.Run("ostor admin create-user -e user@example.com"))
}
