package cli

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
)

// asCommand is the environment variable that makes the test program run as a command that occupies
// many threads.
const asCommand = "CLI_TEST_THREADS"

// init turns the test program into a command if the variable asCommand is set. The command ties up
// 50 threads, and fails if it or any of its goroutines gets the main thread, whose id is the
// process's.
func init() {
	if os.Getenv(asCommand) == "" {
		return
	}
	Main(&cobra.Command{Use: "threads", RunE: func(*cobra.Command, []string) error {
		threads := make(chan int)
		for range 50 {
			go func() {
				runtime.LockOSThread()
				threads <- syscall.Gettid()
				select {}
			}()
			if <-threads == os.Getpid() || syscall.Gettid() == os.Getpid() {
				return errors.New("the command runs on the main thread")
			}
		}
		return nil
	}})
}

// TestMainThreadStaysIdle checks that no work of a command can block the thread that gets signals.
func TestMainThreadStaysIdle(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// With the variable asCommand, the test program runs as a command that fails if any of its
	// goroutines gets the main thread.
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), asCommand+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
