package rig

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// Machine is a host with systemd: a fresh Debian in systemd-nspawn, on which a test installs
// packages. It needs root. The environment variable OSTOR_DEBIAN must name the archive that `make
// debian` builds.
type Machine struct {
	Dir string   // the machine's root directory
	Env []string // additional environment variables for the machine's commands
	Pid int      // the process id of the machine's systemd, or 0 while the machine is off

	// These two fields are set only if the machine is in a [Rack].
	Hostname string
	Link     *Link

	t       T
	options []string // additional flags of systemd-nspawn
	nspawn  *harness.Process
	groups  []string // the directories of the machine's control groups
}

// NewMachine boots a machine whose network has only loopback. It copies the given files into the
// machine's root directory, where commands run.
func NewMachine(t T, files ...string) *Machine {
	t.Helper()
	m := unpackMachine(t, files)
	m.options = []string{"--private-network"}
	m.Boot()
	return m
}

// unpackMachine unpacks Debian into a new directory, and copies the files into it. The machine is
// still off. If it is on at the end of the test, it is shut down.
func unpackMachine(t T, files []string) *Machine {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), "ostor-test-")
	must.Succeed(t, err)
	harness.Run(t, exec.Command("tar", "-xf", os.Getenv("OSTOR_DEBIAN"), "-C", dir))
	m := &Machine{t: t, Dir: dir}
	for _, file := range files {
		m.Copy(file, "/")
	}
	t.Cleanup(func() {
		if m.Pid == 0 {
			return
		}
		if t.Failed() {
			t.Log(m.Try("systemctl --failed; journalctl --no-hostname --lines 100 --unit 'ostor*' | cut -c-300"))
		}
		m.PowerOff()
	})
	return m
}

// For returns a copy of the machine for a subtest, so that a failed command fails that subtest. The
// subtest must leave the machine on.
func (m *Machine) For(t T) *Machine {
	sub := *m
	sub.t = t
	return &sub
}

// bootScript runs systemd-nspawn on the directory $0. The arguments before "--" are control groups,
// which the script joins first. The later arguments are flags of nspawn.
const bootScript = `while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift
	exec systemd-nspawn --directory "$0" --boot --register=no --keep-unit --link-journal=no \
		--notify-ready=yes --console=read-only "$@"`

// Boot turns the machine on, and returns when systemd has started all units. The machine has its
// address and its mounts before any unit starts.
func (m *Machine) Boot() {
	m.t.Helper()
	if m.Link != nil {
		m.Link.Connect()
	}

	// Listen for the notification with which nspawn reports that the machine has booted.
	name := filepath.Base(m.Dir) // unique, because the directory has a random name
	notifications, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@" + name, Net: "unixgram"})
	must.Succeed(m.t, err)
	defer func() { _ = notifications.Close() }()

	m.groups = makeControlGroups(m.t, name)
	// bootScript gets the machine's directory, the control groups to join, and after "--" the flags
	// of nspawn.
	cmd := exec.Command("sh", slices.Concat([]string{"-ec", bootScript, m.Dir}, m.groups, []string{"--"}, m.options)...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET=@"+name)
	nspawn, err := harness.Launch(harness.EndWithParent(cmd, syscall.SIGTERM))
	must.Succeed(m.t, err)
	m.nspawn = nspawn
	go func() {
		<-nspawn.Ended()
		// Interrupt awaitSystemd, so that a failed boot does not wait for the timeout.
		_ = notifications.Close()
	}()

	m.Pid, err = awaitSystemd(notifications)
	if err != nil {
		m.PowerOff()
		m.t.Fatalf("the machine does not boot: %v\n%s%s", err, nspawn.Printed(), nspawn.Log())
	}
}

var leaderPid = regexp.MustCompile(`X_NSPAWN_LEADER_PID=(\d+)`)

// awaitSystemd reads the notifications of nspawn until systemd is ready, and returns the process id
// of systemd.
func awaitSystemd(notifications net.Conn) (int, error) {
	if err := notifications.SetReadDeadline(time.Now().Add(Timeout)); err != nil {
		return 0, err
	}
	var pid string
	buffer := make([]byte, 4096)
	for {
		n, err := notifications.Read(buffer)
		if err != nil {
			return 0, err
		}
		text := string(buffer[:n])
		if found := leaderPid.FindStringSubmatch(text); found != nil {
			pid = found[1]
		}
		if strings.Contains(text, "READY=1") {
			return strconv.Atoi(pid)
		}
	}
}

// PowerOff shuts the machine down cleanly.
func (m *Machine) PowerOff() {
	// Ignore the exit code, because systemd-nspawn exits with an error after a power cut or a
	// failed boot.
	_ = m.nspawn.Stop(syscall.SIGTERM, Timeout)
	m.Pid = 0
	removeControlGroups(m.t, m.groups)
}

// Reboot is [Machine.PowerOff] and [Machine.Boot].
func (m *Machine) Reboot() {
	m.t.Helper()
	m.PowerOff()
	m.Boot()
}

// CutPower kills all processes of the machine at once. Other machines get no answer from it, not
// even a refused connection. Unlike in a real power cut, unsynced writes are not lost.
func (m *Machine) CutPower() {
	m.t.Helper()
	// Without this check, the kill below would go to process 0, which means the test's own process
	// group.
	if m.Pid == 0 {
		m.t.Fatal("the machine is off already")
	}
	if m.Link != nil {
		m.Link.Isolate()
	}
	must.Succeed(m.t, syscall.Kill(m.Pid, syscall.SIGKILL))
	m.PowerOff()
}

// Try runs a script on the machine as root, and returns its standard output mixed with its standard
// error.
func (m *Machine) Try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.Pid), "--mount", "--uts", "--ipc", "--net",
		"--pid", "--root", "--wd", "/bin/sh", "-ec", script)
	shell.Env = append([]string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root",
		"DEBIAN_FRONTEND=noninteractive"}, m.Env...)
	shell.Stdin = strings.NewReader("a password\na password\n") // for commands that ask for a password
	shell.WaitDelay = time.Minute
	out, err := shell.CombinedOutput()
	return string(out), err
}

// Run runs scripts that must succeed, and returns what the last one prints.
func (m *Machine) Run(scripts ...string) string {
	m.t.Helper()
	var last string
	for _, script := range scripts {
		out, err := m.Try(script)
		if err != nil {
			m.t.Fatalf("%s: %v\n%s", script, err, out)
		}
		last = out
	}
	return last
}

// Refuses runs a script, and checks that it fails and prints the given advice.
func (m *Machine) Refuses(script, advice string) {
	m.t.Helper()
	out, err := m.Try(script)
	m.t.Logf("%s# %s\n%s", m.Hostname, script, out)
	if err == nil || !strings.Contains(out, advice) {
		m.t.Fatalf("got %v, want a failure with %q", err, advice)
	}
}

// Copy copies a file of the test's own system to a file or directory of the machine.
func (m *Machine) Copy(file, to string) {
	m.t.Helper()
	harness.Run(m.t, exec.Command("cp", file, filepath.Join(m.Dir, to)))
}

// Append appends lines to a file, which it creates if necessary.
func (m *Machine) Append(file string, lines ...string) {
	m.t.Helper()
	m.Run("mkdir -p " + filepath.Dir(file) + "; cat >>" + file + " <<'END'\n" + strings.Join(lines, "\n") + "\nEND")
}

// AddAddress gives the loopback interface of the machine one more IP address.
func (m *Machine) AddAddress(ip string) {
	m.t.Helper()
	harness.Run(m.t, exec.Command("nsenter", "--target", strconv.Itoa(m.Pid), "--net",
		"ip", "address", "add", ip+"/32", "dev", "lo"))
}
