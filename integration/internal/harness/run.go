package harness

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"ostor/internal/testkit/must"
)

// Run runs a command to its end, and returns its standard output. The test fails if the command
// fails.
func Run(t T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := Output(cmd)
	must.Succeed(t, err)
	return out
}

// RunCombined is [Run], but also returns the standard error, mixed with the standard output.
func RunCombined(t T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// Output runs a command to its end, and returns its standard output, also after a failure. An error
// has the command line and both outputs.
func Output(cmd *exec.Cmd) (string, error) {
	var stdout, stderr strings.Builder
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, &stdout, &stderr)
	}
	return stdout.String(), err
}

// ExitCode returns the exit code in the error of a command, or -1 if the command did not run or a
// signal has ended it.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return -1
}
