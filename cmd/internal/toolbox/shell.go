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

// shell runs a script. It is often the first process of a container, whose end kills all others. So
// it passes a signal on to its children, also those in the background, and waits for them.
func shell(ctx context.Context, args []string) error {
	script, params, err := readScript(args)
	if err != nil {
		return err
	}
	var c children
	runner, err := interp.New(interp.StdIO(os.Stdin, os.Stdout, os.Stderr), interp.Params(params...),
		interp.OpenHandler(open),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return c.run }))
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer c.running.Lock()
	defer stop()
	return runner.Run(ctx, script)
}

// readScript returns the script of a command line, and its options and arguments as for set.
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
	text := flags.Arg(0)
	name := "sh"
	rest := flags.Args()[1:]
	if !*inline {
		content, err := parse.ReadFile(text, parse.ScriptLimit)
		if err != nil {
			return nil, nil, err
		}
		text, name = string(content), text
	} else if len(rest) > 0 {
		name, rest = rest[0], rest[1:]
	}
	script, err = syntax.NewParser().Parse(strings.NewReader(text), name)
	return script, append(append(params, "--"), rest...), err
}

// children runs the programs of a script.
type children struct {
	running sync.RWMutex // each child has a read lock; unlike with a WaitGroup, one may start late
}

func (c *children) run(ctx context.Context, args []string) error {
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
	for name := range h.Env.Each { // it also has the values that the script has replaced or unset
		if v := h.Env.Get(name); v.Exported && v.Kind == expand.String {
			cmd.Env = append(cmd.Env, name+"="+v.String())
		}
	}
	return runChild(cmd)
}

// open opens a file, or as bash does /dev/tcp/HOST/PORT. Health checks use that in place of curl.
func open(ctx context.Context, path string, flag int, mode os.FileMode) (io.ReadWriteCloser, error) {
	address, ok := strings.CutPrefix(path, "/dev/tcp/")
	if !ok {
		return interp.DefaultOpenHandler()(ctx, path, flag, mode)
	}
	host, port, _ := strings.Cut(address, "/")
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err} // other errors would end the script
	}
	return conn, nil
}
