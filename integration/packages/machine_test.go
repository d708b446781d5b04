//go:build linux

package packages

import (
	"context"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/integration/internal/harness"
)

// machine is a Debian with systemd that runs in systemd-nspawn. Its network has only loopback,
// unless it is a host of a site.
type machine struct {
	*testing.T
	dir      string   // its root directory
	name     string   // unique on this host
	env      []string // variables that its administrator has exported
	pid      int      // of its systemd; 0 = it is off
	options  []string // of systemd-nspawn
	powerOff func()
}

// newMachine boots a fresh Debian that has the files in the working directory of its administrator.
func newMachine(t *testing.T, files ...string) *machine {
	t.Helper()
	m := unpackMachine(t, files...)
	m.boot()
	return m
}

// unpackMachine is newMachine without the boot.
func unpackMachine(t *testing.T, files ...string) *machine {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), "ostor-test-")
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{T: t, dir: dir, name: filepath.Base(dir), options: []string{"--private-network"}}
	onHost(t, "tar", "-xf", os.Getenv("OSTOR_DEBIAN"), "-C", dir)
	for _, file := range files {
		onHost(t, "cp", file, dir)
	}
	t.Cleanup(func() {
		if m.pid == 0 {
			return
		}
		if t.Failed() {
			log, _ := m.try("systemctl --failed; journalctl --no-hostname --lines 100 --unit 'ostor*' | cut -c-300")
			t.Log(log)
		}
		m.powerOff()
	})
	return m
}

var leader = regexp.MustCompile(`X_NSPAWN_LEADER_PID=(\d+)`)

// boot returns when systemd has started all units.
func (m *machine) boot() {
	m.Helper()
	notes, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@" + m.name, Net: "unixgram"})
	if err != nil {
		m.Fatal(err)
	}
	defer notes.Close()
	groups := m.makeControlGroups()
	nspawn := exec.Command("sh", slices.Concat([]string{"-ec", `
		while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift
		exec systemd-nspawn --directory "$0" --boot --register=no --keep-unit --link-journal=no \
			--notify-ready=yes --console=read-only "$@"`, m.dir}, groups, []string{"--"}, m.options)...)
	nspawn.Env = append(os.Environ(), "NOTIFY_SOCKET=@"+m.name)
	harness.EndWithParent(nspawn, syscall.SIGTERM)
	p, err := harness.Launch(nspawn)
	harness.Must(m, err)
	go func() {
		<-p.Ended()
		_ = notes.Close() // a boot that fails must not wait for notes
	}()
	m.powerOff = func() {
		_ = p.Stop(syscall.SIGTERM, patience) // an orderly shutdown
		m.pid = 0
		m.removeControlGroups(groups)
	}
	_ = notes.SetReadDeadline(time.Now().Add(patience))
	for note := make([]byte, 4096); ; {
		n, err := notes.Read(note)
		if err != nil {
			m.powerOff()
			m.Fatalf("the machine does not boot: %v\n%s%s", err, p.Printed(), p.Log())
		}
		if found := leader.FindSubmatch(note[:n]); found != nil {
			m.pid, _ = strconv.Atoi(string(found[1]))
		}
		if strings.Contains(string(note[:n]), "READY=1") {
			return
		}
	}
}

// makeControlGroups makes a group below the test's group in each hierarchy in which systemd tracks
// processes. In a common group, machines would take each other's services for their own.
func (m *machine) makeControlGroups() (groups []string) {
	m.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		m.Fatal(err)
	}
	for _, hierarchy := range []struct {
		mount, controllers string
		magic              int64
	}{
		{"/sys/fs/cgroup", "", unix.CGROUP2_SUPER_MAGIC},
		{"/sys/fs/cgroup/unified", "", unix.CGROUP2_SUPER_MAGIC},
		{"/sys/fs/cgroup/systemd", "name=systemd", unix.CGROUP_SUPER_MAGIC},
	} {
		var mounted unix.Statfs_t
		path := regexp.MustCompile(`(?m)^\d+:` + hierarchy.controllers + `:(.*)$`).FindSubmatch(own)
		if path == nil || unix.Statfs(hierarchy.mount, &mounted) != nil || mounted.Type != hierarchy.magic {
			continue
		}
		group := filepath.Join(hierarchy.mount, string(path[1]), m.name)
		if err := os.Mkdir(group, 0o755); err != nil {
			m.Fatal(err)
		}
		groups = append(groups, group)
	}
	if groups == nil {
		m.Fatal("systemd needs control groups in /sys/fs/cgroup")
	}
	return groups
}

func (m *machine) removeControlGroups(groups []string) {
	var dirs []string
	for _, group := range groups {
		_ = filepath.WalkDir(group, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		})
	}
	for _, dir := range slices.Backward(dirs) {
		if err := os.Remove(dir); err != nil {
			m.Log(err) // it does no harm
		}
	}
}

func (m *machine) reboot() {
	m.Helper()
	m.powerOff()
	m.boot()
}

// try runs a line in a shell of root.
func (m *machine) try(line string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.pid), "--mount", "--uts", "--ipc", "--net",
		"--pid", "--root", "--wd", "/bin/sh", "-ec", line)
	shell.Env = append([]string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root",
		"DEBIAN_FRONTEND=noninteractive"}, m.env...)
	shell.Stdin = strings.NewReader("a password\na password\n") // for commands that ask
	shell.WaitDelay = time.Second
	out, err := shell.CombinedOutput()
	return string(out), err
}

// run runs lines that must succeed, and returns what the last one prints.
func (m *machine) run(lines ...string) (out string) {
	m.Helper()
	for _, line := range lines {
		var err error
		if out, err = m.try(line); err != nil {
			m.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	return out
}

// settings is the file that the documents tell users to edit.
const settings = "/etc/ostor/ostor.yaml"

// add appends lines to a file.
func (m *machine) add(file string, lines ...string) {
	m.Helper()
	m.run("mkdir -p " + filepath.Dir(file) + "; cat >>" + file + " <<'END'\n" + strings.Join(lines, "\n") + "\nEND")
}

// override gives a unit a drop-in, as `systemctl edit` does.
func (m *machine) override(unit string, lines ...string) {
	m.Helper()
	m.add("/etc/systemd/system/"+unit+".d/override.conf", lines...)
	m.run("systemctl daemon-reload")
}

// property returns what systemd knows about a unit.
func (m *machine) property(unit, name string) string {
	m.Helper()
	return strings.TrimSpace(m.run("systemctl show --value --property " + name + " " + unit))
}

// expect checks properties of a unit, given as NAME=VALUE.
func (m *machine) expect(unit string, properties ...string) {
	m.Helper()
	if seen, ok := m.has(unit, properties); !ok {
		m.Fatalf("%s has\n%swant %q", unit, seen, properties)
	}
}

// awaitUnit waits until a unit has all the properties at once.
func (m *machine) awaitUnit(unit string, properties ...string) {
	m.Helper()
	await(m.T, unit+" with "+strings.Join(properties, " "), func() (string, bool) { return m.has(unit, properties) })
}

func (m *machine) has(unit string, properties []string) (seen string, ok bool) {
	m.Helper()
	line := "systemctl show " + unit
	for _, p := range properties {
		name, _, _ := strings.Cut(p, "=")
		line += " --property " + name
	}
	seen = m.run(line)
	return seen, !slices.ContainsFunc(properties, func(p string) bool { return !strings.Contains(seen, p+"\n") })
}

// awaitLog waits until the journal of a unit has a text, and returns the journal.
func (m *machine) awaitLog(unit, text string) (log string) {
	m.Helper()
	await(m.T, text+" in the journal", func() (string, bool) {
		log = m.run("journalctl -u " + unit)
		return log, strings.Contains(log, text)
	})
	return log
}

// kill sends a signal to the main process of a service, and waits until systemd has replaced it.
func (m *machine) kill(unit, signal string) {
	m.Helper()
	restarts, err := strconv.Atoi(m.property(unit, "NRestarts"))
	if err != nil {
		m.Fatal(err)
	}
	m.run("kill -" + signal + " " + m.property(unit, "MainPID"))
	m.awaitUnit(unit, "SubState=running", "NRestarts="+strconv.Itoa(restarts+1))
}

// user returns a user on this machine. They stay connected to it until it is turned off.
func (m *machine) user(address string, k keys) user { return user{m.T, networkOf(m.pid), address, k} }
