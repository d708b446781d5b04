package toolbox

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestMain runs a tool instead of the tests if the test binary was started under that tool's name.
func TestMain(m *testing.M) {
	if code, ok := Run(os.Args); ok {
		os.Exit(code)
	}
	m.Run()
}

// script returns a command that runs text in the toolbox's shell. That shell finds no programs but
// the tools of this package.
func script(t *testing.T, text string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name := range tools {
		if err := os.Symlink(self, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), dir+"/sh", "-euc", text)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + dir, "OLD=old", "GORACE=atexit_sleep_ms=0"}
	return cmd
}

// TestScripts runs short shell scripts that use the tools, and checks their exit codes and a part
// of their output.
func TestScripts(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	// The field text is the script, and the field prints is a part of its output. Each script runs
	// in a new directory, with the variable OLD set.
	for _, c := range []struct {
		text, prints string
		code         int
	}{
		{"mkdir -p d/{a,b} d/a && echo d/*", "d/a d/b", 0},
		{"mkdir d/a; echo not reached", "no such file", 1},
		{`unset OLD; NEW=new sh -c 'echo "[$OLD $NEW $1]"' name first`, "[ new first]", 0},
		{"echo 'exit $1' >file; exec sh file 7", "", 7},
		{"curl -s " + server.URL, "404 page", 0},
		{"curl -sf " + server.URL + " || exit 9", "404 Not Found", 9},
		{"curl -X PUT " + server.URL, "usage", 1},
		{":> /dev/tcp/" + strings.ReplaceAll(server.Listener.Addr().String(), ":", "/"), "", 0},
		{"timeout 0.1 sleep 1h", "", exitTimeout},
		{"timeout 0.5 sleep infinity", "", exitTimeout},
		{"timeout 0.5 tail -f /dev/null", "", exitTimeout},
		{"tail -n 1 file", "usage", 1},
		{`echo secret >file; sh -lc 'echo "[$(cat file)]"'`, "[secret]", 0},
		{"MC_CONFIG_DIR=. mc mb local/box", "run mc alias set first", 1},
		{"MC_CONFIG_DIR=. mc mb -p a b/c $PWD/d a && echo */ b/*", "a/ b/ d/ b/c", 0},
		{"mc --json -C . mb box; mc anonymous set public box", "its bucket stays as it is", 0},
		{`echo '{"url":"http://h","accessKey":"a"}' >alias-own.json; mc -C . cp own/box/key .`, "on a server", 1},
		{"echo >file; mc mb file", "not a directory", 1},
		{"mc cp local/box/key .", "a source is on a server", 1},
		{"mc mirror --watch . local/box", "unknown flag: --watch", 1},
		{"mc alias set local", "usage: mc alias set ALIAS", 1},
		{"mc rm -r local/box", "not MinIO's client", 1},
		{"grep x", "no such program", exitNotFound},
	} {
		cmd := script(t, c.text)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.prints) {
			t.Errorf("%s: %v: %s", c.text, err, out)
		}
	}
}

// TestShellStopsItsChildren checks that the shell forwards SIGTERM to a child in the background,
// and waits until that child has exited.
func TestShellStopsItsChildren(t *testing.T) {
	// The child prints an empty line when it is ready. At SIGTERM it waits a moment, and then
	// creates the file "stopped".
	cmd := script(t,
		`/bin/sh -c 'trap "/bin/sleep 0.1; : >stopped; exit" TERM; echo; while /bin/sleep 0.1; do :; done' &
		wait`)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, out, 1)
	}
	if err == nil {
		err = cmd.Process.Signal(syscall.SIGTERM)
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // The shell may exit with the code of the signal.
	if _, err := os.Stat(cmd.Dir + "/stopped"); err != nil {
		t.Errorf("the shell has ended before its child: %v", err)
	}
}
