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

// PeakMemory returns the most resident memory that the process has had, in bytes. It needs the
// /proc of Linux.
func (p *Process) PeakMemory() (int64, error) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid())) // it goes with the process
	_, rest, ok := strings.Cut(string(status), "VmHWM:")
	if !ok {
		return 0, fmt.Errorf("%s has ended", p)
	}
	var kib int64
	_, err := fmt.Sscan(rest, &kib)
	return kib << 10, err
}
