package cli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"ostor/internal/text/parse"
)

// TestSignalWhileReading checks that a signal stops a command that is blocked reading a pipe.
func TestSignalWhileReading(t *testing.T) {
	t.Parallel()

	// The test starts its own program again, as the command that reads the pipe.
	if pipe := os.Getenv("OSTOR_TEST_PIPE"); pipe != "" {
		root := &cobra.Command{Use: "child", RunE: func(*cobra.Command, []string) error {
			_, err := parse.ReadFile(pipe, parse.SettingsLimit)
			return Usage(err)
		}}
		root.SetArgs([]string{})
		Main(root)
	}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		pipe := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSignalWhileReading$")
		cmd.Env = append(os.Environ(), "OSTOR_TEST_PIPE="+pipe)
		cmd.Stderr = &out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // blocks until the command opens the pipe
		if err != nil {
			t.Fatal(err)
		}
		_ = cmd.Process.Signal(signal)
		_ = cmd.Wait()
		writer.Close()
		if cmd.ProcessState.ExitCode() != ExitFailed || !strings.Contains(out.String(), pipe+": stopped by a signal") {
			t.Errorf("%v: got %v and %q", signal, cmd.ProcessState, &out)
		}
	}
}
