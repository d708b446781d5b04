//go:build linux

package packages

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/transcript"
)

// installDeb returns the commands that install the deb, start the store and show its keys.
func installDeb(t *testing.T) []string {
	t.Helper()
	return commandsOf(slices.Concat(transcript.Read(t, "install.md", "Install the package")[0],
		transcript.Read(t, "install.md", "Start the store")[0]))
}

// commandsOf returns the commands of steps, with the names of the files for this machine.
func commandsOf(steps []transcript.Step) (lines []string) {
	for _, s := range steps {
		lines = append(lines, strings.ReplaceAll(s.Command, "amd64", runtime.GOARCH))
	}
	return lines
}

// byLinks spells commands as all releases know them. 0.2.0 lacks ostor admin.
func byLinks(lines []string) (spelt []string) {
	for _, line := range lines {
		spelt = append(spelt, strings.NewReplacer("ostor admin ", "ostor-s3-admin ",
			"ostor account show ", "ostor-s3-admin query-user-info -e ", " --secrets", "",
			"ostor account create ", "ostor-s3-admin create-user -e ").Replace(line))
	}
	return spelt
}

// firstObject runs commands that end with the keys of the first user, who then stores an object.
func (m *machine) firstObject(lines ...string) user {
	m.Helper()
	u := m.user(localS3, parseKeys(m.T, m.run(lines...)))
	u.signIn(localConsole)
	u.makeBucket("first")
	u.put("first", "one")
	return u
}

// TestDeb follows a store from its installation to its removal.
func TestDeb(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	install, r := installDeb(t), m.reader().Fill("amd64", runtime.GOARCH)
	r.Follow("install.md", "Install the package")
	for _, unit := range []string{"ostor", "ostor-cfgd", "ostor-agentd", "ostor-backup.timer"} {
		m.expect(unit, "ActiveState=inactive", "UnitFileState=disabled")
	}
	r.Follow("install.md", "Start the store")
	u := m.firstObject(install[2])
	if strings.Contains(m.awaitLog("ostor", "access key"), u.secret) {
		t.Error("the journal has the secret key")
	}
	// The sandbox is in force: systemd leaves out silently what a machine cannot do.
	process := "/proc/" + m.property("ostor", "MainPID")
	for _, want := range []string{"Uid:\t791\t", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"} {
		contains(t, m.run("cat "+process+"/status"), want)
	}
	for _, dir := range []string{"/usr", "/etc", "/var", "/run", "/opt"} {
		contains(t, m.run("findmnt --tab-file "+process+"/mountinfo --noheadings --output VFS-OPTIONS "+dir), "ro,")
	}

	m.kill("ostor", "KILL")
	u.check("first", "one")
	m.kill("ostor", "QUIT") // the Go runtime ends the program as it does after a panic
	u.put("first", "two")

	m.addAddress(publicIP)
	r.Follow("install.md", "Serve other computers")

	m.add(settings, "access-log: /var/log/ostor/access.log")
	m.reboot()
	u = m.user(localS3, u.keys)
	m.expect("ostor", "SubState=running", "NRestarts=0")
	u.check("first", "two")
	m.run("systemctl stop ostor")
	m.expect("ostor", "ActiveState=inactive", "Result=success")
	contains(t, m.run("cat /var/log/ostor/access.log"), "two")

	// Settings and data survive a removal, and the data survives a purge too.
	m.run("systemctl start ostor", "apt remove --yes ostor")
	m.expect("ostor", "ActiveState=inactive", "LoadState=not-found")
	contains(t, m.run("cat "+settings), "\naccess-log:")
	contains(t, m.run("cat "+settings), "#backup-contents: true")
	contains(t, m.run("apt purge --yes ostor"), "/var/lib/ostor stays")
	if left := m.run("find /etc /usr -name 'ostor*'"); left != "" {
		t.Errorf("the purge has left:\n%s", left)
	}
	m.run(install...)
	u.check("first", "one")
}

// TestFailingStart checks that a service which cannot start does not flood the journal.
func TestFailingStart(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	m.run(installDeb(t)[0])

	// After a wrong setting, systemd gives up.
	m.add(settings, "log: loud")
	for _, unit := range []string{"ostor", "ostor-cfgd", "ostor-agentd", "ostor-backup"} {
		m.run("systemctl start --no-block " + unit)
		m.awaitUnit(unit, "ActiveState=failed", "ExecMainStatus=2", "NRestarts=0")
	}
	m.run("sed -i '$d' " + settings)

	// Other causes can go away by themselves, so systemd tries again after a pause. Here the host
	// lacks an address, a configuration and a mount.
	m.add(settings, "listen: 10.0.0.1:9000")
	m.add("/etc/ostor/agentd.env", "OSTOR_MOUNT=/mnt/cluster/ostor")
	for _, unit := range []string{"ostor-cfgd", "ostor-agentd", "ostor"} {
		m.run("systemctl start --no-block " + unit)
		m.awaitUnit(unit, "SubState=stop-post", "ExecMainStatus=1")
		if unit != "ostor" {
			m.run("systemctl stop " + unit)
		}
	}
	m.awaitLog("ostor", "choose another address")
	m.addAddress("10.0.0.1")
	m.awaitUnit("ostor", "SubState=running")
}

// TestUpgrade begins with the package of each release.
func TestUpgrade(t *testing.T) {
	begin(t)
	fromEachRelease(t, upgradePackage)
}

func upgradePackage(t *testing.T, r releases.Release) {
	upgrade := func(m *machine) {
		m.Helper()
		m.add(settings, "default-buckets: [after]")
		m.run("rm " + debFile)
		onHost(m.T, "cp", built(m.T, debFile), m.dir)
		m.run(installDeb(m.T)[0])
	}
	expectUpgraded := func(m *machine) {
		m.Helper()
		m.expect("ostor", "SubState=running")
		m.expect("ostor-agentd", "ActiveState=inactive")
		m.run("cmp /usr/bin/ostor /proc/" + m.property("ostor", "MainPID") + "/exe")
	}
	// The unit of 0.2.0 forbids a system call that its program needs.
	broken := r.Version == "0.2.0"
	if broken {
		t.Run("of a service that fails", func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, released(t, r, debFile))
			install := installDeb(t)
			m.run(install[0], install[1]+" --no-block")
			m.awaitLog("ostor", "needs Linux 5.6")
			upgrade(m)
			// If the old program failed once more under the new unit, the service is in its pause.
			m.awaitUnit("ostor", "SubState=running")
			expectUpgraded(m)
			m.firstObject(install[2]).put("after", "two")
		})
	}
	t.Run("of a service with data", func(t *testing.T) {
		t.Parallel()
		m := newMachine(t, released(t, r, debFile))
		install := byLinks(installDeb(t))
		m.run(install[0])
		if broken {
			m.override("ostor.service", "[Service]", "RestrictSUIDSGID=no")
		}
		u := m.firstObject(install[1:]...)
		upgrade(m)
		expectUpgraded(m)
		u.check("first", "one")
		u.put("after", "two")
		m.run("systemctl revert ostor", "systemctl restart ostor")
		u.check("after", "two")
	})
}

// TestBackup lets the timer make a name backup, and restores lost names from it.
func TestBackup(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	install := installDeb(t)
	m.run(install[0], "mkdir -p /var/lib/ostor/data", "mount -t tmpfs -o mode=755 disk /var/lib/ostor/data")
	u := m.firstObject(install[1:]...)
	m.backUpByTimer(false)

	m.env = []string{"OSTOR_MOUNT=/var/lib/ostor/data", "NAMES=/backup/ostor"}
	m.run(commands(t, repairReference, nameBackup)...)
	m.run("systemctl stop ostor")
	names := strings.TrimSpace(m.run("echo $OSTOR_MOUNT/services/08*"))
	m.run("rm -r " + names)
	for _, line := range commands(t, repairReference, lostNames) {
		m.run(strings.Replace(line, "0800000000000001", filepath.Base(names), 1))
	}
	m.run("systemctl start ostor") // it can use the files that root has made
	u.check("first", "one")
	u.put("first", "two")
}

// backUpByTimer turns the timer on, on a machine that has missed its last backup. Only the random
// delay of up to an hour is taken from the timer. Without contents it makes a name backup.
func (m *machine) backUpByTimer(contents bool) {
	m.Helper()
	everyDay := blocks(m.T, backupReference, "Daily backups")
	keys, done := everyDay[0], ", with contents"
	if !contents {
		keys = slices.DeleteFunc(keys, func(line string) bool { return strings.HasPrefix(line, "backup-contents:") })
		done = ", everything"
	}
	m.add(settings, keys...)
	m.override("ostor-backup.timer", "[Timer]", "RandomizedDelaySec=0")
	m.run("mkdir -p /var/lib/systemd/timers",
		"touch --date '2 days ago' /var/lib/systemd/timers/stamp-ostor-backup.timer")
	lines := everyDay[1]
	m.run(lines[:len(lines)-1]...) // the last one starts the service by hand
	m.awaitLog("ostor-backup", done)
	m.awaitUnit("ostor-backup", "ActiveState=inactive", "Result=success")
	if m.run("find /backup/ostor -type f -size +0 -user ostor") == "" {
		m.Error("the directory has no backup")
	}
	m.run(lines[len(lines)-1])
}

// TestRPM installs the rpm with Debian's rpm, which does not know what apt has installed.
func TestRPM(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, rpmFile))
	install := commands(t, "reference/packages.md", "Fedora, RHEL and SUSE")
	m.run(install[0] + " --nodeps --force-debian")
	m.firstObject(installDeb(t)[1:]...)
	m.run("rpm -e ostor --force-debian")
	m.expect("ostor", "ActiveState=inactive", "LoadState=not-found")
	m.run("test -d /var/lib/ostor/data/volumes", "test ! -e /usr/bin/ostor-ctl")
}

func TestTarball(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, tarballFile))
	m.run(commands(t, "reference/packages.md", "Other systems")...)
	m.firstObject(installDeb(t)[1:]...)
}
