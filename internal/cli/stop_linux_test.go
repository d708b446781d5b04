package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

// signals is how many times TestSecondSignal sends its second signal.
const signals = 20

// TestSecondSignal sends signals to a process that is stopping. After SIGTERM the process must
// finish its stop, and SIGINT must end it at once.
func TestSecondSignal(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		signal syscall.Signal
		want   string
	}{
		{syscall.SIGTERM, "exit status 7"}, // the child exits with 7 when it has finished its stop
		{syscall.SIGINT, "signal: interrupt"},
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestSecondSignalChild$", "-test.count=1")
		cmd.Env = append(os.Environ(), "OSTOR_TEST_STOP=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		// await reads the child's output up to the given line.
		await := func(want string) {
			t.Helper()
			for lines.Scan() {
				if lines.Text() == want {
					return
				}
			}
			t.Errorf("the process ended before it said %q", want)
		}

		// The first signal begins the stop.
		await("ready")
		_ = cmd.Process.Signal(syscall.SIGTERM)
		await("stopping")
		// Send many signals, because a single one could be handled too late to have a visible
		// effect.
		for range signals {
			_ = cmd.Process.Signal(tc.signal)
			if tc.signal == syscall.SIGINT {
				// The process is dying. Under the race detector, another signal can turn that into
				// a segmentation fault.
				break
			}
			_, _ = fmt.Fprintln(in, "go on") // fails if the process is gone, which await reports
			await("going on")
		}

		// Read the output to its end, and then check how the process has ended.
		for lines.Scan() {
		}
		_ = cmd.Wait()
		if got := cmd.ProcessState.String(); got != tc.want {
			t.Errorf("%v while it stops: %s, want %s", tc.signal, got, tc.want)
		}
	}
}

// TestSecondSignalChild is the child process that TestSecondSignal starts. While it stops, it
// answers one line of input for each signal, to show that it is still alive.
func TestSecondSignalChild(t *testing.T) {
	if os.Getenv("OSTOR_TEST_STOP") == "" {
		return // not started by TestSecondSignal
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	fmt.Println("ready")
	if err := WaitAndStop(ctx, func(context.Context) error {
		fmt.Println("stopping")
		in := bufio.NewReader(os.Stdin)
		for range signals {
			if _, err := in.ReadString('\n'); err != nil {
				return err
			}
			fmt.Println("going on")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	// Exit before the deferred cancel removes the signal handler, because the last signal may still
	// be on its way. The code 7 tells the parent that the stop has finished.
	os.Exit(7)
}
