package harness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Children returns the child processes of a process. It needs the /proc of Linux.
func Children(parent int) (pids []int) {
	line := fmt.Sprintf("\nPPid:\t%d\n", parent)
	all, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	for _, name := range all {
		if b, err := os.ReadFile(name); err == nil && strings.Contains(string(b), line) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(name))) // all such names are numbers
			pids = append(pids, pid)
		}
	}
	return pids
}

// Freeze stops a process and waits until all its threads have stopped. kill(2) does not wait for
// running threads, and one of them could still answer a request. It needs the /proc of Linux.
func (p *Process) Freeze(t T) {
	t.Helper()
	p.Signal(syscall.SIGSTOP)
	Within(time.Minute).Every(time.Millisecond).For(t, "SIGSTOP", func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.Pid()))
		if err != nil || len(threads) == 0 {
			t.Fatalf("no threads of process %d: %v", p.Pid(), err)
		}
		stopped := 0
		for _, name := range threads {
			b, _ := os.ReadFile(name) // the thread has ended
			if i := bytes.LastIndexByte(b, ')'); len(b) == 0 || i > 0 && bytes.HasPrefix(b[i:], []byte(") T")) {
				stopped++
			}
		}
		if stopped < len(threads) {
			return fmt.Errorf("%d of %d threads stopped", stopped, len(threads))
		}
		return nil
	})
}

// PeakMemory is [PeakMemory] of the process.
func (p *Process) PeakMemory() (int64, error) {
	peak, err := PeakMemory(p.Pid())
	if err != nil {
		return 0, fmt.Errorf("%s: %w", p, err)
	}
	return peak, nil
}

// ResetPeakMemory lowers the [PeakMemory] of a process to its current resident memory.
func ResetPeakMemory(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0o600)
}

// PeakMemory returns the most resident memory that a process has had, in bytes. It needs the
// /proc of Linux.
func PeakMemory(pid int) (int64, error) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it goes with the process
	_, rest, ok := strings.Cut(string(status), "VmHWM:")
	if !ok {
		return 0, fmt.Errorf("process %d has ended", pid)
	}
	var kib int64
	_, err := fmt.Sscan(rest, &kib)
	return kib << 10, err
}
