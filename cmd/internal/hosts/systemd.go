package hosts

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// unit is a service of systemd.
type unit string

// The systemd units that ostor's installation packages provide.
const (
	agentUnit   unit = "ostor-agentd"
	replicaUnit unit = "ostor-cfgd"
	serveUnit   unit = "ostor"
)

// enable starts the unit now, and at each boot.
func (u unit) enable(ctx context.Context) error { return u.run(ctx, "enable", "--now") }

// disable stops the unit, waits until it has stopped, and keeps it from starting at boot.
func (u unit) disable(ctx context.Context) error { return u.run(ctx, "disable", "--now") }

// stop stops the unit if it runs. The next boot starts it again.
func (u unit) stop(ctx context.Context) error {
	if !u.runs(ctx) {
		return nil
	}
	return u.run(ctx, "stop")
}

// run calls systemctl with args and the name of the unit.
func (u unit) run(ctx context.Context, args ...string) error {
	args = append(args, string(u))
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// property returns a value of systemctl show. It returns "not-found" without systemd.
func (u unit) property(ctx context.Context, name string) string {
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property", name, string(u)).Output()
	if err != nil {
		return "not-found"
	}
	return strings.TrimSpace(string(out))
}

func (u unit) isInstalled(ctx context.Context) bool {
	return u.property(ctx, "LoadState") != "not-found"
}

// runs reports whether the unit runs, or systemd is waiting to restart it.
func (u unit) runs(ctx context.Context) bool {
	state := u.property(ctx, "ActiveState")
	return state == "active" || state == "reloading" || strings.HasSuffix(state, "activating")
}

func (u unit) isEnabled(ctx context.Context) bool {
	return u.property(ctx, "UnitFileState") == "enabled"
}
