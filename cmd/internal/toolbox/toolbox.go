// Package toolbox has the few programs that compose files expect in MinIO's image, for their entry
// points and health checks. In our image they are links to ostor. Each refuses what it cannot do.
package toolbox

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/interp"

	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// tools maps the name of each program to its function. internal/tools/image makes a link to ostor
// for each name.
var tools = map[string]func(ctx context.Context, args []string) error{
	"sh": shell, "bash": shell, "curl": curl, "mc": mc, "mkdir": mkdir, "sleep": sleep, "timeout": timeout,
	"cat": cat, "tail": tail,
}

// Run runs the tool that a command line names, if it names one, and returns its exit code.
func Run(line []string) (code int, ok bool) {
	name := filepath.Base(line[0])
	tool := tools[name]
	if tool == nil {
		return 0, false
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, parse.StopWaiting)
	err := tool(ctx, line[1:])
	// A tool may end with its own exit code. Without an error, status is 0.
	if status, ended := errors.AsType[interp.ExitStatus](err); ended || err == nil {
		return int(status), true
	}
	if ctx.Err() != nil {
		return exitSignal + int(syscall.SIGTERM), true
	}
	fmt.Fprintf(os.Stderr, "%s (ostor's small substitute): %s\n", name, escape.Text(err.Error()))
	return cli.ExitFailed, true
}

// Exit codes of shells and of timeout.
const (
	exitTimeout  = 124
	exitNotFound = 127
	exitSignal   = 128 // after a signal, the exit code is 128 plus the signal's number
)

// runChild runs a command that was created with exec.CommandContext. When its context is cancelled,
// the child gets SIGTERM, so that it can stop cleanly. A failure of the child is returned as the
// exit status that a shell would report.
func runChild(cmd *exec.Cmd) error {
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	// Without a ProcessState, the child has not even started.
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err
	}
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return interp.ExitStatus(exitSignal + status.Signal())
	}
	if code := cmd.ProcessState.ExitCode(); code != 0 {
		return interp.ExitStatus(code)
	}
	return nil
}

func usage(text string) error { return fault.New(fault.Invalid, "usage: %s", text) }

// mkdir is a small substitute for mkdir(1). It knows only the flag -p.
func mkdir(_ context.Context, args []string) error {
	flags := pflag.NewFlagSet("mkdir", pflag.ContinueOnError)
	parents := flags.BoolP("parents", "p", false, "make parents too, and accept existing directories")
	if err := flags.Parse(args); err != nil || flags.NArg() == 0 {
		return usage("mkdir [-p] DIR...")
	}
	create := os.Mkdir
	if *parents {
		create = os.MkdirAll
	}
	var err error
	for _, dir := range flags.Args() {
		err = errors.Join(err, create(dir, 0o777))
	}
	return err
}

// sleep is a small substitute for sleep(1).
func sleep(ctx context.Context, args []string) error {
	d, err := seconds(strings.Join(args, " "))
	if err != nil {
		return usage("sleep SECONDS")
	}
	return pause.For(ctx, d)
}

// cat prints files. Start scripts use it to read secrets.
func cat(_ context.Context, args []string) error {
	if len(args) == 0 {
		args = []string{"-"}
	}
	for _, name := range args {
		b, err := parse.ReadInput(name, os.Stdin, parse.ScriptLimit)
		if err != nil {
			return err
		}
		if _, err := os.Stdout.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// tail supports only tail -f /dev/null, with which a script keeps its container running.
func tail(ctx context.Context, args []string) error {
	if len(args) != 2 || !strings.EqualFold(args[0], "-f") || args[1] != os.DevNull {
		return usage("tail -f /dev/null")
	}
	return pause.For(ctx, math.MaxInt64)
}

// timeout is a small substitute for timeout(1). It runs a command, and stops it with SIGTERM when
// the time is over.
func timeout(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return usage("timeout SECONDS COMMAND...")
	}
	d, err := seconds(args[0])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[1], args[2:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	err = runChild(cmd)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return interp.ExitStatus(exitTimeout)
	}
	return err
}

// seconds parses a duration. A number without a unit means seconds.
func seconds(text string) (time.Duration, error) {
	if text == "infinity" {
		return math.MaxInt64, nil
	}
	if strings.Trim(text, "0123456789.") == "" {
		text += "s"
	}
	return time.ParseDuration(text)
}
