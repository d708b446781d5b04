package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// asDetached is the environment variable that makes the test program run as a detached command. Its
// value says what the command does.
const asDetached = "CLI_TEST_DETACHED"

// detachedHangCode is the exit code of the detached test command if it gives no result.
const detachedHangCode = 7

// codedError is an error that chooses the exit code of its command.
type codedError int

func (e codedError) Error() string { return "failed" }
func (e codedError) ExitCode() int { return int(e) }

// init turns the test program into a detached command if the variable asDetached is set. The
// command prints a line on each output, and then does what the variable says.
func init() {
	what := os.Getenv(asDetached)
	if what == "" {
		return
	}
	cmd := &cobra.Command{Use: "detached", RunE: func(cmd *cobra.Command, _ []string) error {
		fmt.Fprintln(cmd.ErrOrStderr(), "first")
		fmt.Fprintln(cmd.OutOrStdout(), "second")
		switch what {
		case "fails":
			return codedError(5)
		case "reads descriptor 3":
			_, err := io.Copy(cmd.OutOrStdout(), os.NewFile(3, "input"))
			return err
		case "is killed":
			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		case "hangs":
			time.Sleep(time.Hour)
		case "gets a signal":
			// Signal the parent, which must pass the signal on to this process.
			_ = syscall.Kill(os.Getppid(), syscall.SIGTERM)
			<-cmd.Context().Done()
			return codedError(6)
		}
		return nil
	}}
	limit := time.Hour
	if what == "hangs" {
		limit = time.Second
	}
	Detach(cmd, limit, detachedHangCode)
	Main(cmd)
}

// TestDetach runs a detached command that ends in various ways. The parent must pass on its output
// in order, its exit code, inherited descriptors and signals. Without a result, it must exit with
// the code given to Detach.
func TestDetach(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for what, want := range map[string]struct {
		code int
		end  string // how the output must end
	}{
		// The command itself chooses the exit codes 5 and 6: see init.
		"works":              {ExitOK, "first\nsecond\n"},
		"fails":              {5, "first\nsecond\ndetached: failed\n"},
		"reads descriptor 3": {ExitOK, "first\nsecond\ninput\n"},
		"is killed":          {detachedHangCode, "first\nsecond\ndetached: the command has ended without a result\n"},
		"hangs":              {detachedHangCode, "detached: there is no result after 1s: does a mount hang?\n"},
		"gets a signal":      {6, "first\nsecond\ndetached: failed\n"},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			// The pipe becomes the command's descriptor 3.
			input, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer input.Close()
			_, err = writer.WriteString("input\n")
			if err := errors.Join(err, writer.Close()); err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command(self)
			cmd.Env = append(os.Environ(), asDetached+"="+what)
			cmd.ExtraFiles = []*os.File{input}
			out, _ := cmd.CombinedOutput()
			if code := cmd.ProcessState.ExitCode(); code != want.code || !strings.HasSuffix(string(out), want.end) {
				t.Errorf("exit code %d and %q, want %d and %q", code, out, want.code, want.end)
			}
		})
	}
}
