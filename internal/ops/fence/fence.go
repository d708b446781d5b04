package fence

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/ops/contact"
	"ostor/internal/text/escape"
)

// Target is a host that is to be fenced.
type Target struct {
	Host    cluster.HostID
	Name    string // "" if the name is not known
	Address string // the IP address or DNS name at which the host's agent has answered
	Client  contact.CephClient
}

// Command is an operator's program that fences a host, for example by its power switch.
type Command struct{ Program string }

// Check returns an error if the program cannot be started.
func (c Command) Check() error {
	_, err := exec.LookPath(c.Program)
	return err
}

// Fence runs the program, and describes the target to it in environment variables. The exit code 0
// means success.
func (c Command) Fence(ctx context.Context, t Target) error {
	variables := []string{"FENCE_HOST_ID=" + t.Host.String(), "FENCE_HOST_NAME=" + t.Name,
		"FENCE_HOST_ADDRESS=" + t.Address}
	if t.Client.ID != 0 {
		variables = append(variables, "FENCE_CEPH_CLIENT="+strconv.FormatUint(t.Client.ID, 10))
	}
	_, err := run(ctx, variables, c.Program)
	return err
}

// passedVariables are the only environment variables of this process that a program inherits. The
// other variables can hold secrets.
var passedVariables = []string{"PATH", "HOME", "LANG", "TMPDIR", "CREDENTIALS_DIRECTORY", "CEPH_CONF", "CEPH_ARGS"}

// run runs a program with some additional environment variables, and returns its standard output.
// An error includes the last line of the standard error.
func run(ctx context.Context, variables []string, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	// Do not inherit the working directory, because it may be on the mount.
	cmd.Dir = "/"
	// Env must not be nil, or the program would inherit all variables.
	cmd.Env = append([]string{}, variables...)
	for _, name := range passedVariables {
		if value, isSet := os.LookupEnv(name); isSet {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	// Keep the program from inheriting a file of a mount that hangs.
	stall.BeforeExec()
	out, err := cmd.Output()
	if err == nil {
		return out, nil
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%s did not end in time: %w", program, ctx.Err())
	}
	text := strings.TrimSpace(stderr.String())
	if text == "" {
		return nil, fmt.Errorf("%s: %w", program, err)
	}
	lastLine := text[strings.LastIndexByte(text, '\n')+1:]
	return nil, fmt.Errorf("%s: %w: %s", program, err, escape.ASCII(lastLine))
}
