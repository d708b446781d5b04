package serve

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// storeWithFile returns a store whose commands read their settings from a file, which does not
// exist yet.
func storeWithFile(t *testing.T) *rig.Store {
	t.Helper()
	longtest.Only(t, "builds the program")
	s := rig.NewSmallStore(t)
	s.Prepare = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, "--config", s.Path(settingsFile)) }
	return s
}

// settingsFile is the name of the file from which the commands of storeWithFile read their
// settings.
const settingsFile = "ostor.yaml"

// reload writes new settings to the file, and sends SIGHUP. It waits until the process logs text,
// and returns all that it has logged since the signal.
func reload(t *testing.T, s *rig.Store, p *harness.Process, settings, text string) string {
	t.Helper()
	harness.WriteFile(t, s.Path(settingsFile), settings)
	before := len(p.Log())
	p.Signal(syscall.SIGHUP)
	rig.Wait.Until(t, text, func() bool { return strings.Contains(p.Log()[before:], text) })
	return p.Log()[before:]
}

// TestHangupReloadsServe checks that SIGHUP makes ostor serve reload its settings. A new log level
// must apply at once, and an invalid file must change nothing.
func TestHangupReloadsServe(t *testing.T) {
	t.Parallel()
	s := storeWithFile(t)
	harness.WriteFile(t, s.Path(settingsFile), "log: error")
	p := s.Serve().Server.Process

	// The region is the only setting that needs a restart, because ostor serve does not use the
	// setting gateway. The value "hush" stands for a secret.
	log := reload(t, s, p, "log: info\nregion: hush\ngateway: hush:1", "need_restart=1")
	if !strings.Contains(log, "setting=region") || strings.Contains(log, "hush") {
		t.Errorf("the log must name only region, and no value:\n%s", log)
	}

	// This file is invalid, so its log level must not apply.
	reload(t, s, p, "log: error\ncache: lots", s.Path(settingsFile)+", line 2")
	s.Get("/")
	before := len(p.Log())
	s.Stop()
	if log := p.Log()[before:]; !strings.Contains(log, "level=INFO") {
		t.Errorf("the stop was not logged at the level info:\n%s", log)
	}
}

// TestHangupAtStart checks that SIGHUP does not kill a program that is still starting. Its settings
// file is a named pipe, so that it waits until the test closes the pipe. The reload that follows
// the start must then say that the file cannot be read again.
func TestHangupAtStart(t *testing.T) {
	t.Parallel()
	s := storeWithFile(t)
	must.Succeed(t, unix.Mkfifo(s.Path(settingsFile), 0o600))
	p := harness.Start(t, s.ServeCommand(), syscall.SIGKILL)
	var pipe *os.File
	rig.Wait.For(t, "the program to open the pipe", func() (err error) {
		// This open fails at once as long as the program has not opened the pipe for reading.
		pipe, err = os.OpenFile(s.Path(settingsFile), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err
	})
	p.Signal(syscall.SIGHUP)
	must.Succeed(t, pipe.Close())
	p.Served(t, rig.Timeout)
	rig.AwaitLog(t, p, "cannot be read again")
}

// TestHangupReloadsAgent changes the log level of an agent with SIGHUP. Its running services must
// get the new level, and so must services that start later.
func TestHangupReloadsAgent(t *testing.T) {
	t.Parallel()
	s := storeWithFile(t)
	s.Env = append(s.Env, "OSTOR_PROFILE=fast")
	harness.WriteFile(t, s.Path(settingsFile), "log: error")
	s.Init()
	agent := s.Start("ostor", "agentd")
	const noFormerPid = 0
	first := awaitChild(t, agent, "ostor-os", noFormerPid)
	awaitChild(t, agent, "ostor-ns", noFormerPid)
	reload(t, s, agent.Process, "log: info", "need_restart=0")

	// Kill the object server, so that the agent starts a new one. The name server keeps running.
	must.Succeed(t, syscall.Kill(first, syscall.SIGKILL))
	awaitChild(t, agent, "ostor-os", first)
	logs := func(process string) bool {
		return regexp.MustCompile(`level=INFO.* process=` + process).MatchString(agent.Log())
	}
	rig.Wait.Until(t, "the log of the new object server", func() bool { return logs("os/") })

	// The name server logs its stop, but only if it has got the level info.
	agent.Stop()
	if !logs("ns/") {
		t.Error("the name server has kept the level error")
	}
}

// awaitChild waits until an agent has a child process that runs program, and returns its process
// id. It ignores the process whose id is in the argument former.
func awaitChild(t *testing.T, agent *rig.Service, program string, former int) (pid int) {
	t.Helper()
	rig.Wait.Until(t, program, func() bool {
		if !agent.Running() {
			t.Fatal("the agent has ended")
		}
		for _, child := range harness.Children(agent.Pid()) {
			// The read fails if the process has just exited, and line is then empty.
			line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child))
			// With --dry-run, the agent only tries whether the service could start.
			serves := bytes.Contains(line, []byte(program+"\x00")) && !bytes.Contains(line, []byte("dry-run"))
			if serves && child != former {
				pid = child
			}
		}
		return pid != 0
	})
	return pid
}

// TestHangupOfTerminal runs a server on a terminal. SIGHUP must reload it while the terminal is
// open, but closing the terminal must stop it.
func TestHangupOfTerminal(t *testing.T) {
	t.Parallel()
	s := storeWithFile(t)

	// Open a pseudo-terminal. window is the side that a terminal emulator would have. The two
	// ioctls unlock the other side, and return its number.
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must.Succeed(t, err)
	defer window.Close()
	must.Succeed(t, unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	must.Succeed(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	must.Succeed(t, err)
	defer terminal.Close()

	// Start the server in a new session, with its standard output as the controlling terminal.
	harness.WriteFile(t, s.Path(settingsFile), "")
	cmd := s.ServeCommand()
	cmd.Stdout = terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 1}
	p := harness.Start(t, cmd, syscall.SIGKILL)
	// Close the test's copy of the terminal, so that the read below ends if the program exits.
	must.Succeed(t, terminal.Close())

	// The server's first output shows that it has started.
	_, err = io.ReadFull(window, make([]byte, 1))
	must.Succeed(t, err)
	reload(t, s, p, "", "reloaded the settings")
	must.Succeed(t, window.Close())
	rig.AwaitExit(t, p, 0)
	rig.AwaitLog(t, p, "the terminal has closed")
}
