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
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(name))) // the matched directories are named by pid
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
			if isStoppedOrGone(name) {
				stopped++
			}
		}
		if stopped < len(threads) {
			return fmt.Errorf("%d of %d threads stopped", stopped, len(threads))
		}
		return nil
	})
}

// isStoppedOrGone reports whether the thread with this stat file in /proc is stopped, or has
// exited.
func isStoppedOrGone(statFile string) bool {
	stat, _ := os.ReadFile(statFile)
	if len(stat) == 0 {
		return true // the file vanishes with its thread
	}
	// The state follows the name of the program. That name is in parentheses, and may itself
	// contain parentheses. The state T means stopped.
	nameEnd := bytes.LastIndexByte(stat, ')')
	return nameEnd > 0 && bytes.HasPrefix(stat[nameEnd:], []byte(") T"))
}

// PeakMemory returns the most resident memory that the process has had, in bytes.
func (p *Process) PeakMemory() (int64, error) {
	peak, err := PeakMemory(p.Pid())
	if err != nil {
		return 0, fmt.Errorf("%s: %w", p, err)
	}
	return peak, nil
}

// ResetPeakMemory lowers the [PeakMemory] of a process to its current resident memory.
func ResetPeakMemory(pid int) error {
	const resetPeakRSS = "5" // see clear_refs in proc(5)
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte(resetPeakRSS), 0o600)
}

// PeakMemory returns the most resident memory that a process has had, in bytes. It needs the
// /proc of Linux.
func PeakMemory(pid int) (int64, error) {
	// Ignore the error of the read. If the process has ended, its file is gone, and the check for
	// the field VmHWM below reports that.
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, ok := strings.Cut(string(status), "VmHWM:")
	if !ok {
		return 0, fmt.Errorf("process %d has ended", pid)
	}
	var kib int64
	_, err := fmt.Sscan(rest, &kib)
	return kib << 10, err
}
