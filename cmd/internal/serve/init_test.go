package serve

import (
	"errors"
	"io"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestInitNeedsAddForEachFurtherVolume repeats ostor init on stores with one and with two volumes.
func TestInitNeedsAddForEachFurtherVolume(t *testing.T) {
	dir := t.TempDir()
	runInit := func(flags ...string) error {
		cmd := initCommand()
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(append([]string{dir}, flags...))
		return cmd.Execute()
	}
	for volumes := 1; volumes <= 2; volumes++ {
		must.Succeed(t, runInit("--add"))
		if err := runInit(); !errors.Is(err, fault.Exists) {
			t.Errorf("with %d volumes: got %v, want a refusal", volumes, err)
		}
	}
}
