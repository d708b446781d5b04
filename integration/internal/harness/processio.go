package harness

import (
	"fmt"
	"os"
	"strings"
)

// ProcessIO counts the bytes that a process has read and written since it started.
type ProcessIO struct {
	// Read and Written count the bytes of all system calls, on files and sockets alike.
	Read, Written int64
	// DiskRead and DiskWritten count only the bytes that move between the page cache and a disk.
	DiskRead, DiskWritten int64
}

// IOOf returns the counters that Linux keeps for a process.
func IOOf(pid int) (ProcessIO, error) {
	path := fmt.Sprintf("/proc/%d/io", pid)
	text, err := os.ReadFile(path)
	if err != nil {
		return ProcessIO{}, err
	}
	var counters ProcessIO
	for name, counter := range map[string]*int64{
		"rchar:":       &counters.Read,
		"wchar:":       &counters.Written,
		"read_bytes:":  &counters.DiskRead,
		"write_bytes:": &counters.DiskWritten,
	} {
		_, rest, _ := strings.Cut(string(text), name)
		if _, err := fmt.Sscan(rest, counter); err != nil {
			return ProcessIO{}, fmt.Errorf("%s: %s %w", path, name, err)
		}
	}
	return counters, nil
}
