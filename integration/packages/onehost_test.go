//go:build linux

package packages

import (
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/transcript"
)

// installDeb returns three commands of docs/install.md. The first installs the deb, the second
// starts the store, and the third shows its keys.
func installDeb(t *testing.T) []string {
	t.Helper()
	return commandsOf(slices.Concat(transcript.Read(t, "install.md", "Install the package")[0],
		transcript.Read(t, "install.md", "Start the store")[0]))
}

// commandsOf returns the commands of steps. It changes the names of package files to the
// architecture of this machine.
func commandsOf(steps []transcript.Step) (lines []string) {
	for _, s := range steps {
		lines = append(lines, strings.ReplaceAll(s.Command, "amd64", runtime.GOARCH))
	}
	return lines
}

// forAllReleases rewrites commands so that all releases understand them. It uses the program name
// ostor-s3-admin, because 0.2.0 has neither ostor admin nor ostor account.
func forAllReleases(lines []string) (spelt []string) {
	for _, line := range lines {
		spelt = append(spelt, strings.NewReplacer("ostor admin ", "ostor-s3-admin ",
			"ostor account show ", "ostor-s3-admin query-user-info -e ", " --secrets", "",
			"ostor account create ", "ostor-s3-admin create-user -e ").Replace(line))
	}
	return spelt
}

// firstObject runs commands of which the last prints the keys of the first user. With these keys it
// signs in to the console, and stores the object first/one.
func (m *machine) firstObject(lines ...string) user {
	m.t.Helper()
	u := m.user(localS3, parseKeys(m.t, m.Run(lines...)))
	u.signIn(localConsole)
	u.makeBucket("first")
	u.put("first", "one")
	return u
}

// wantManual checks the manual that is installed below prefix. ostor --help must name its path, and
// all its links and pictures must lead to installed files.
func (m *machine) wantManual(prefix string) {
	m.t.Helper()
	dir := prefix + "/share/doc/ostor"
	contains(m.t, m.Run("ostor --help"), dir+"/docs/tutorial.md")
	contains(m.t, m.Run("ostor --help"), dir+"/html/index.html")
	files := strings.Fields(m.Run("find " + dir + " -type f"))
	links := m.Run(`grep -roE --include='*.md' --include='*.html' '(\]\(|href="|src=")[a-zA-Z./][^):#" ]*[)#"]' ` + dir)
	contains(m.t, links, "images/cluster.svg")
	for line := range strings.Lines(links) {
		page, link, _ := strings.Cut(strings.TrimSpace(line), ":")
		// Cut the target out of the syntax around it, such as ](target) or href="target".
		link = link[strings.IndexAny(link, `("`)+1 : len(link)-1]
		if strings.HasSuffix(link, "/") {
			link += "README.md"
		}
		if !slices.Contains(files, path.Join(path.Dir(page), link)) {
			m.t.Errorf("%s links to %s, which is not installed", page, link)
		}
	}
}

// TestDeb follows a store from its installation to its removal.
func TestDeb(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	install := installDeb(t)
	r := m.reader().Fill("amd64", runtime.GOARCH)
	// The test's Debian image tells dpkg to leave out documentation. Make an exception for ostor.
	m.Append("/etc/dpkg/dpkg.cfg.d/zz-manual", "path-include=/usr/share/doc/ostor*")
	r.Follow("install.md", "Install the package")
	for _, unit := range []string{"ostor", "ostor-cfgd", "ostor-agentd", "ostor-backup.timer"} {
		m.WantUnit(unit, "ActiveState=inactive", "UnitFileState=disabled")
	}
	m.wantManual("/usr")
	r.Follow("install.md", "Start the store")
	showKeys := install[2]
	u := m.firstObject(showKeys)
	if strings.Contains(m.AwaitJournal("ostor", "access key"), u.secret) {
		t.Error("the journal has the secret key")
	}

	// Check that the unit's sandbox is really in force, because systemd silently leaves out what a
	// machine does not support. The process must run as the user ostor, without capabilities, with
	// a seccomp filter, and with read-only system directories.
	process := "/proc/" + m.Property("ostor", "MainPID")
	// 791 is the id of the user ostor, from contrib/ostor.sysusers. Seccomp mode 2 is a filter.
	for _, want := range []string{"Uid:\t791\t", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"} {
		contains(t, m.Run("cat "+process+"/status"), want)
	}
	for _, dir := range []string{"/usr", "/etc", "/var", "/run", "/opt"} {
		contains(t, m.Run("findmnt --tab-file "+process+"/mountinfo --noheadings --output VFS-OPTIONS "+dir), "ro,")
	}

	// systemd must restart the service after a kill.
	m.KillUnit("ostor", "KILL")
	u.check("first", "one")
	// After SIGQUIT, the Go runtime ends the program as it does after a panic.
	m.KillUnit("ostor", "QUIT")
	u.put("first", "two")

	// The trace of past requests must work without any setting.
	contains(t, m.Run("ostor trace --since 1h --operation PutObject"), "first/two")

	m.AddAddress(publicIP)
	r.Follow("install.md", "Serve other computers")

	// After a reboot, the service must run by itself, and must write an access log with the new
	// setting.
	m.Append(settings, "access-log: /var/log/ostor/access.log")
	m.Reboot()
	u = m.user(localS3, u.keys)
	m.WantUnit("ostor", "SubState=running", "NRestarts=0")
	u.check("first", "two")
	m.Run("systemctl stop ostor")
	m.WantUnit("ostor", "ActiveState=inactive", "Result=success")
	contains(t, m.Run("cat /var/log/ostor/access.log"), "two")

	// Settings and data survive a removal, and the data survives a purge too.
	m.Run("systemctl start ostor", "apt remove --yes ostor")
	m.WantUnit("ostor", "ActiveState=inactive", "LoadState=not-found")
	contains(t, m.Run("cat "+settings), "\naccess-log:")
	contains(t, m.Run("cat "+settings), "#backup-contents: true")
	contains(t, m.Run("apt purge --yes ostor"), "/var/lib/ostor stays, with all buckets")
	if left := m.Run("find /etc /usr -name 'ostor*'"); left != "" {
		t.Errorf("the purge has left:\n%s", left)
	}
	// A new installation must serve the data that the purge has left.
	m.Run(install...)
	u.check("first", "one")
}

// TestFailingStart checks that a service which cannot start does not flood the journal.
func TestFailingStart(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	m.Run(installDeb(t)[0])

	// A wrong setting gives the exit code 2, after which systemd must not restart the unit.
	m.Append(settings, "log: loud")
	for _, unit := range []string{"ostor", "ostor-cfgd", "ostor-agentd", "ostor-backup"} {
		m.Run("systemctl start --no-block " + unit)
		m.AwaitUnit(unit, "ActiveState=failed", "ExecMainStatus=2", "NRestarts=0")
	}
	// Remove the last line, which has the wrong setting.
	m.Run("sed -i '$d' " + settings)

	// Other causes of a failure can go away by themselves, so systemd retries after a pause, during
	// which the unit is in the state stop-post. Here each unit lacks one thing: a configuration, a
	// mount or an address.
	m.Append(settings, "listen: 10.0.0.1:9000")
	m.Append("/etc/ostor/agentd.env", "OSTOR_MOUNT=/mnt/cluster/ostor")
	for _, unit := range []string{"ostor-cfgd", "ostor-agentd", "ostor"} {
		m.Run("systemctl start --no-block " + unit)
		m.AwaitUnit(unit, "SubState=stop-post", "ExecMainStatus=1")
		if unit != "ostor" {
			m.Run("systemctl stop " + unit)
		}
	}
	m.AwaitJournal("ostor", "choose another address")
	m.AddAddress("10.0.0.1")
	m.AwaitUnit("ostor", "SubState=running")
}

// TestUpgrade installs the deb of each release, and upgrades it to the current one.
func TestUpgrade(t *testing.T) {
	begin(t)
	fromEachRelease(t, upgradePackage)
}

// upgradePackage upgrades a machine from the deb of the release r to the current one. The service
// must run the new program afterwards, and must have kept its objects.
func upgradePackage(t *testing.T, r releases.Release) {
	// upgrade installs the current deb. The added setting creates the bucket "after" at the next
	// start, which shows that the service has restarted.
	upgrade := func(m *machine) {
		m.t.Helper()
		m.Append(settings, "default-buckets: [after]")
		m.Run("rm " + debFile)
		m.Copy(built(m.t, debFile), "/")
		m.Run(installDeb(m.t)[0])
	}
	expectUpgraded := func(m *machine) {
		m.t.Helper()
		m.WantUnit("ostor", "SubState=running")
		m.WantUnit("ostor-agentd", "ActiveState=inactive")
		m.Run("cmp /usr/bin/ostor /proc/" + m.Property("ostor", "MainPID") + "/exe")
	}
	// The unit of 0.2.0 forbids a system call that its program needs.
	broken := r.Version == "0.2.0"
	if broken {
		t.Run("of a service that fails", func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, released(t, r, debFile))
			install := installDeb(t)
			m.Run(install[0], install[1]+" --no-block")
			m.AwaitJournal("ostor", "needs Linux 5.6")
			upgrade(m)
			// Wait for the service. It may be in its pause before a retry, if the old program has
			// failed once more under the new unit.
			m.AwaitUnit("ostor", "SubState=running")
			expectUpgraded(m)
			m.firstObject(install[2]).put("after", "two")
		})
	}
	t.Run("of a service with data", func(t *testing.T) {
		t.Parallel()
		m := newMachine(t, released(t, r, debFile))
		install := forAllReleases(installDeb(t))
		m.Run(install[0])
		if broken {
			m.Override("ostor.service", "[Service]", "RestrictSUIDSGID=no")
		}
		u := m.firstObject(install[1:]...)
		upgrade(m)
		expectUpgraded(m)
		u.check("first", "one")
		u.put("after", "two")
		// Remove the override that the broken release has needed. The new unit must work without
		// it.
		m.Run("systemctl revert ostor", "systemctl restart ostor")
		u.check("after", "two")
	})
}

// TestBackup lets the timer make a name backup, and restores lost names from it.
func TestBackup(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	install := installDeb(t)
	// The store gets its own file system, so that the backups are on another one.
	m.Run(install[0], "mkdir -p /var/lib/ostor/data", "mount -t tmpfs -o mode=755 disk /var/lib/ostor/data")
	u := m.firstObject(install[1:]...)
	const withContents = false
	m.backUpByTimer(withContents)

	// Make a name backup by hand too, and delete the directory of the only name server. The ids of
	// name servers begin with 08.
	m.Env = []string{"OSTOR_MOUNT=/var/lib/ostor/data", "NAMES=/backup/ostor"}
	m.Run(commands(t, repairReference, nameBackup)...)
	m.Run("systemctl stop ostor")
	names := strings.TrimSpace(m.Run("echo $OSTOR_MOUNT/services/08*"))
	m.Run("rm -r " + names)
	for _, line := range commands(t, repairReference, lostNames) {
		m.Run(strings.Replace(line, "0800000000000001", filepath.Base(names), 1))
	}
	// The service must be able to use the files that root has made.
	m.Run("systemctl start ostor")
	u.check("first", "one")
	u.put("first", "two")
}

// backUpByTimer enables the backup timer on a machine that has missed its last backup, and waits
// for the backup. It changes nothing in the timer but its random delay of up to an hour. If
// contents is false, it makes a name backup.
func (m *machine) backUpByTimer(contents bool) {
	m.t.Helper()
	everyDay := blocks(m.t, backupReference, "Daily backups")
	backupSettings := everyDay[0]
	done := ", with contents" // the text with which the journal reports the backup
	if !contents {
		backupSettings = slices.DeleteFunc(backupSettings,
			func(line string) bool { return strings.HasPrefix(line, "backup-contents:") })
		// The journal says "everything" for a name backup that is complete, and not only the
		// changes since an earlier one.
		done = ", everything"
	}
	m.Append(settings, backupSettings...)
	m.Override("ostor-backup.timer", "[Timer]", "RandomizedDelaySec=0")

	// Pretend that the timer last fired two days ago, so that it fires as soon as it is enabled.
	m.Run("mkdir -p /var/lib/systemd/timers",
		"touch --date '2 days ago' /var/lib/systemd/timers/stamp-ostor-backup.timer")
	lines := everyDay[1]
	// The page's last command starts a backup by hand, so the test runs that command only after the
	// timer's backup.
	m.Run(lines[:len(lines)-1]...)
	m.AwaitJournal("ostor-backup", done)
	m.AwaitUnit("ostor-backup", "ActiveState=inactive", "Result=success")
	if m.Run("find /backup/ostor -type f -size +0 -user ostor") == "" {
		m.t.Error("the directory has no backup")
	}
	m.Run(lines[len(lines)-1])
}

// TestRPM installs the rpm on Debian. It must skip the check of dependencies, because rpm does not
// know what apt has installed.
func TestRPM(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, rpmFile))
	install := commands(t, "reference/packages.md", "Fedora, RHEL and SUSE")
	m.Run(install[0] + " --nodeps --force-debian")
	m.wantManual("/usr")
	// Start the store and show its keys, with the same commands as after installing the deb.
	m.firstObject(installDeb(t)[1:]...)
	m.Run("rpm -e ostor --force-debian")
	m.WantUnit("ostor", "ActiveState=inactive", "LoadState=not-found")
	m.Run("test -d /var/lib/ostor/data/volumes", "test ! -e /usr/bin/ostor-ctl")
}

// TestTarball installs the tarball with the manual's commands, and starts a store.
func TestTarball(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, tarballFile))
	m.Run(commands(t, "reference/packages.md", "Other systems")...)
	m.wantManual("/usr/local")
	m.firstObject(installDeb(t)[1:]...)
}
