package rig

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"ostor/integration/internal/harness"
)

// Exits runs a command, and checks that it exits with the given code and that its output matches a
// regular expression. It returns the standard output mixed with the standard error. A failure does
// not end the test, so any goroutine may call Exits.
func Exits(t T, code int, pattern string, cmd *exec.Cmd) string {
	t.Helper()
	var out strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &out
	p, err := harness.Launch(cmd)
	if err != nil {
		t.Error(err)
		return ""
	}
	timer := time.AfterFunc(Timeout, p.Kill)
	defer timer.Stop()
	if harness.ExitCode(p.Wait()) != code || !regexp.MustCompile(pattern).MatchString(out.String()) {
		t.Errorf("%s: got %v, want exit code %d and %q:\n%s", cmd, cmd.ProcessState, code, pattern, &out)
	}
	return out.String()
}

// AwaitLog waits until a process has logged a text. It fails at once if the process has ended
// without it.
func AwaitLog(t T, p *harness.Process, text string) {
	t.Helper()
	logged := func() bool { return strings.Contains(p.Log(), text) }
	Wait.Until(t, fmt.Sprintf("%q in the log of %s", text, p), func() bool { return logged() || !p.Running() })
	if !logged() {
		t.Fatalf("%s has ended without %q in its log", p, text)
	}
}

// AwaitExit waits until a process exits by itself, and checks its exit code.
func AwaitExit(t T, p *harness.Process, code int) {
	t.Helper()
	Wait.Until(t, fmt.Sprint("the end of ", p), func() bool { return !p.Running() })
	if harness.ExitCode(p.Wait()) != code {
		t.Errorf("%s has ended with %v, want exit code %d", p, p.Cmd.ProcessState, code)
	}
}
