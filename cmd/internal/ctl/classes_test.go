package ctl

import (
	"errors"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestChangeNeedsClass checks that cfg-storage refuses a change without --class, instead of
// applying it to class 0.
func TestChangeNeedsClass(t *testing.T) {
	t.Parallel()
	cmd := root()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetArgs([]string{"cfg-storage", "-V", "0100000000000001", "--vstorage-attr", "replicas=2"})
	if err := cmd.Execute(); !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "needs --class") {
		t.Error(err)
	}
}
