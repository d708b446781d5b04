package toolbox

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"ostor/internal/text/parse"
)

// shell runs a script. It is often the first process of a container, and its exit then kills all
// other processes. So it forwards a signal to its children, also to those in the background, and
// waits for them.
func shell(ctx context.Context, args []string) error {
	script, params, err := readScript(args)
	if err != nil {
		return err
	}
	var c children
	// The handler c.run replaces the interpreter's own way to run programs.
	runner, err := interp.New(interp.StdIO(os.Stdin, os.Stdout, os.Stderr), interp.Params(params...),
		interp.OpenHandler(open),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return c.run }))
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	// On return, stop signals the children, and Lock then waits until all have exited.
	defer c.running.Lock()
	defer stop()
	return runner.Run(ctx, script)
}

// readScript parses the script that a command line of sh names. params are the script's options and
// arguments, in the form that the builtin set takes.
func readScript(args []string) (script *syntax.File, params []string, err error) {
	flags := pflag.NewFlagSet("sh", pflag.ContinueOnError)
	flags.SetInterspersed(false)
	inline := flags.BoolP("command", "c", false, "the first argument is the script")
	flags.BoolP("login", "l", false, "has no effect")
	for name, short := range map[string]string{"errexit": "e", "nounset": "u", "xtrace": "x"} {
		flags.BoolFuncP(name, short, "as set -"+short, func(string) error {
			params = append(params, "-"+short)
			return nil
		})
	}
	if err := flags.Parse(args); err != nil || flags.NArg() == 0 {
		return nil, nil, usage("sh [-eux] -c SCRIPT, or sh [-eux] FILE")
	}

	// The first argument is the script itself with -c, and otherwise the name of its file.
	text := flags.Arg(0)
	name := "sh"
	rest := flags.Args()[1:]
	if !*inline {
		content, err := parse.ReadFile(text, parse.ScriptLimit)
		if err != nil {
			return nil, nil, err
		}
		name = text
		text = string(content)
	} else if len(rest) > 0 {
		// After sh -c SCRIPT, the next argument is $0.
		name = rest[0]
		rest = rest[1:]
	}
	script, err = syntax.NewParser().Parse(strings.NewReader(text), name)
	return script, append(append(params, "--"), rest...), err
}

// children runs the programs of a script.
type children struct {
	// Each running child holds a read lock, and the shell takes the write lock to wait for them. A
	// WaitGroup would not do, because the script may try to start a child during that wait.
	running sync.RWMutex
}

// run runs one program of the script, with the script's exported variables.
func (c *children) run(ctx context.Context, args []string) error {
	// The read lock is refused once the shell has begun to wait for its children. No further child
	// may start then.
	if !c.running.TryRLock() {
		return ctx.Err()
	}
	defer c.running.RUnlock()
	h := interp.HandlerCtx(ctx)
	path, err := interp.LookPathDir(h.Dir, h.Env, args[0])
	if err != nil {
		fmt.Fprintf(h.Stderr, "sh: %s: ostor's image has no such program\n", args[0])
		return interp.ExitStatus(exitNotFound)
	}
	cmd := exec.CommandContext(ctx, path, args[1:]...)
	cmd.Dir = h.Dir
	cmd.Stdin = h.Stdin
	cmd.Stdout = h.Stdout
	cmd.Stderr = h.Stderr
	cmd.Env = []string{}
	// The iterator Env.Each also yields values that the script has replaced or unset, so look each
	// name up again.
	for name := range h.Env.Each {
		if v := h.Env.Get(name); v.Exported && v.Kind == expand.String {
			cmd.Env = append(cmd.Env, name+"="+v.String())
		}
	}
	return runChild(cmd)
}

// open opens a file for a redirection. As in bash, /dev/tcp/HOST/PORT opens a connection. Health
// checks use that in place of curl.
func open(ctx context.Context, path string, flag int, mode os.FileMode) (io.ReadWriteCloser, error) {
	address, ok := strings.CutPrefix(path, "/dev/tcp/")
	if !ok {
		return interp.DefaultOpenHandler()(ctx, path, flag, mode)
	}
	host, port, _ := strings.Cut(address, "/")
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		// Only a PathError makes just this command fail. Any other error would abort the script.
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return conn, nil
}
