package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// StartedAs returns the program and the arguments with which this process can be started again.
// Call it early, before an upgrade replaces the program. The path keeps its symbolic links, because
// an upgrade may point them at a new program.
func StartedAs() (path string, line []string, err error) {
	line = slices.Clone(startedLine)
	file, err := os.Executable()
	if err != nil {
		return "", nil, err
	}

	// Prefer the name on the command line, if it leads to the running executable.
	if named, err := exec.LookPath(line[0]); err == nil && isSamePath(named, file) {
		path, err = filepath.Abs(named)
		return path, line, err
	}
	return file, line, nil
}

// isSamePath reports whether two paths lead to the same existing file.
func isSamePath(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
