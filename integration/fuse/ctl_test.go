//go:build linux

package fuse

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cli"
)

// TestCtl checks the mounts, faults and exit codes of ostor-fuse, through its command line.
func TestCtl(t *testing.T) {
	long(t)
	const hosts = 2
	simulator := rig.Simulate(t, hosts, "--no-punch-hole")
	want := "ready " + strings.Join(simulator.Mounts(), " ") + "\n"
	if got := simulator.Process.Printed(); got != want {
		t.Errorf("it says %q, want %q", got, want)
	}

	// Create a file without syncing its name, and let one write to it fail.
	name := filepath.Join(simulator.Mounts()[0], "f")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	simulator.Ctl("fail --host 0 --ops write --errno ENOSPC --count 1")
	if _, err := f.WriteString("x"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("write: %v, want ENOSPC", err)
	}
	printed := simulator.Ctl("status")
	status := harness.Decode[fusesim.Status](t, printed)
	if len(status.Hosts) != 2 || len(status.Rules) != 1 || status.Rules[0].Fired != 1 || status.UnsyncedOps != 1 {
		t.Errorf("got %s, want two hosts, a rule that has fired once, and one name without a sync", printed)
	}

	// A power cut loses the unsynced name.
	if out := simulator.Ctl("power --host all"); !strings.Contains(out, `"names": 1`) {
		t.Errorf("power says %s", out)
	}
	simulator.Ctl("boot --host all")
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file whose name was not synced: %v", err)
	}

	// An unknown host is a failure, and an unknown request is a mistake of usage.
	const anyOutput = ""
	rig.Exits(t, cli.ExitFailed, anyOutput, simulator.CtlCommand("freeze --host 7"))
	rig.Exits(t, cli.ExitUsage, anyOutput, simulator.CtlCommand("dance --host 0"))
}
