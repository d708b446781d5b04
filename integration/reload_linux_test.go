package integration

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testhttp"
)

const reloadPatience = time.Minute

// TestHangup sends SIGHUP to real processes.
func TestHangup(t *testing.T) {
	longtest.Only(t, "builds the program")
	bin, err := programs.Build("ostor/cmd/...")
	harness.Must(t, err)
	for name, test := range map[string]func(reloadHost){"serve": reloadServe, "start": hangupAtStart,
		"agent": reloadAgent, "terminal": closeTerminal} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(reloadHost{t, bin, harness.ShortDir(t)})
		})
	}
}

// reloadHost has the files of one test.
type reloadHost struct {
	*testing.T
	bin, dir string
}

func (h reloadHost) file() string { return filepath.Join(h.dir, "ostor.yaml") }

func (h reloadHost) write(text string) {
	harness.Must(h, os.WriteFile(h.file(), []byte(text), 0o600))
}

func (h reloadHost) command(word string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(h.bin, "ostor"), append([]string{word, h.dir + "/s3", "--config", h.file(),
		"--local-dir", h.dir + "/local", "--run-dir", h.dir + "/run"}, args...)...)
	cmd.Env = []string{"HOME=" + h.dir, "OSTOR_LISTEN=127.0.0.1:0", "OSTOR_CONSOLE=none"}
	return cmd
}

// reload changes the file, sends SIGHUP, and returns what the process logs up to a text.
func (h reloadHost) reload(p *harness.Process, settings, text string) string {
	h.Helper()
	h.write(settings)
	before := len(p.Log())
	p.Signal(syscall.SIGHUP)
	harness.Within(reloadPatience).Until(h, text, func() bool { return strings.Contains(p.Log()[before:], text) })
	return p.Log()[before:]
}

func reloadServe(h reloadHost) {
	h.write("log: error")
	p := harness.Start(h, h.command("serve", "--json"), syscall.SIGTERM)
	served := p.Served(h, reloadPatience)
	log := h.reload(p, "log: info\nregion: hush\ngateway: hush:1", "need_restart=1")
	if !strings.Contains(log, "setting=region") || strings.Contains(log, "hush") {
		h.Errorf("the log must name only region, and no value:\n%s", log)
	}
	h.reload(p, "log: error\ncache: lots", h.file()+", line 2")
	reply, err := harness.Request{Method: http.MethodGet, URL: served.Endpoint + "/", Keys: served.Keys}.Send(
		h.Context(), testhttp.Transport)
	if err != nil || reply.Status != http.StatusOK {
		h.Errorf("after the reloads: %+v, %v", reply, err)
	}
	before := len(p.Log())
	harness.Must(h, p.Stop(syscall.SIGTERM, reloadPatience))
	if log := p.Log()[before:]; !strings.Contains(log, "level=INFO") {
		h.Errorf("the stop was not logged at the level info:\n%s", log)
	}
}

// hangupAtStart sends the signal while the program waits for its settings in a named pipe.
func hangupAtStart(h reloadHost) {
	harness.Must(h, unix.Mkfifo(h.file(), 0o600))
	p := harness.Start(h, h.command("serve", "--json"), syscall.SIGKILL)
	var pipe *os.File
	harness.Within(reloadPatience).For(h, "the program to open the pipe", func() (err error) {
		pipe, err = os.OpenFile(h.file(), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err
	})
	p.Signal(syscall.SIGHUP)
	harness.Must(h, pipe.Close())
	p.Served(h, reloadPatience)
	harness.Within(reloadPatience).Until(h, "the reload", func() bool {
		return strings.Contains(p.Log(), "cannot be read again")
	})
}

// reloadAgent checks that running services get the level, and also those that start later.
func reloadAgent(h reloadHost) {
	h.write("log: error\nprofile: fast")
	harness.Run(h, h.command("init"))
	p := harness.Start(h, h.command("agentd"), syscall.SIGTERM)
	p.Ready(h, harness.AnyLine, reloadPatience)
	first := h.awaitChild(p, "ostor-os", 0)
	h.awaitChild(p, "ostor-ns", 0)
	h.reload(p, "log: info\nprofile: fast", "need_restart=0")
	harness.Must(h, syscall.Kill(first, syscall.SIGKILL))
	h.awaitChild(p, "ostor-os", first)
	logs := func(process string) bool {
		return regexp.MustCompile(`level=INFO.* process=` + process).MatchString(p.Log())
	}
	harness.Within(reloadPatience).Until(h, "the log of the new object server", func() bool { return logs("os/") })
	harness.Must(h, p.Stop(syscall.SIGTERM, reloadPatience))
	if !logs("ns/") {
		h.Error("the name server has kept the level error")
	}
}

// awaitChild returns the id of a child of p that runs a program, and is not the process former.
func (h reloadHost) awaitChild(p *harness.Process, program string, former int) (pid int) {
	harness.Within(reloadPatience).Until(h, program, func() bool {
		files, err := filepath.Glob("/proc/[0-9]*/cmdline")
		harness.Must(h, err)
		for _, file := range files {
			line, _ := os.ReadFile(file) // the process may have ended
			if strings.Contains(string(line), program+"\x00"+h.dir+"/") && !strings.Contains(string(line), "dry-run") {
				if pid, _ = strconv.Atoi(filepath.Base(filepath.Dir(file))); pid != former {
					return true
				}
			}
		}
		return !p.Running()
	})
	if !p.Running() {
		h.Fatal("the agent has ended")
	}
	return pid
}

// closeTerminal checks that SIGHUP reloads a program on a terminal, until the terminal closes.
func closeTerminal(h reloadHost) {
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	harness.Must(h, err)
	defer window.Close()
	harness.Must(h, unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	harness.Must(h, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	harness.Must(h, err)
	defer terminal.Close()

	h.write("")
	cmd := h.command("serve", "--json")
	cmd.Stdout, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 1}
	p := harness.Start(h, cmd, syscall.SIGKILL)
	harness.Must(h, terminal.Close()) // so that the read ends with the program
	_, err = io.ReadFull(window, make([]byte, 1))
	harness.Must(h, err)
	h.reload(p, "", "reloaded the settings")
	harness.Must(h, window.Close())
	harness.Within(reloadPatience).Until(h, "the end of the program", func() bool { return !p.Running() })
	if err := p.Wait(); err != nil || !strings.Contains(p.Log(), "the terminal has closed") {
		h.Errorf("want a clean stop, got %v", err)
	}
}
