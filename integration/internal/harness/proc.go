package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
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
