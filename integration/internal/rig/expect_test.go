package rig

import (
	"os/exec"
	"testing"
)

// Exits passes only if both the exit code and the output are as expected.
func TestExits(t *testing.T) {
	for script, passes := range map[string]bool{
		"echo refused >&2; exit 2": true,
		"echo refused; exit 1":     false,
		"echo other words; exit 2": false,
	} {
		const wantCode = 2
		err := Run(t.Context(), func(t T) { Exits(t, wantCode, "refused", exec.Command("sh", "-c", script)) })
		if (err == nil) != passes {
			t.Errorf("%s: got %v, want a pass: %t", script, err, passes)
		}
	}
}
