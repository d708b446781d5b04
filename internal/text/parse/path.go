package parse

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Path reads the name of a file or directory that no shell has expanded, such as one in an
// environment variable. It cleans the text with [Line], and expands ~/ to the home directory. But
// if a file has exactly the name in the text, Path returns the text unchanged, because a store or a
// key may be there.
func Path(text string) (string, error) {
	clean, err := CleanPath(text)
	// In the usual case, return without touching the file system, which may hang.
	if err == nil && clean == text {
		return text, nil
	}
	if _, err := os.Lstat(text); err == nil {
		return text, nil
	}
	return clean, err
}

// CleanPath is like [Path], but does not check the file system, so it always cleans the text.
func CleanPath(text string) (string, error) {
	below, inHome := strings.CutPrefix(Line(text), "~/")
	if !inHome {
		return below, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", refuse(text, "begins with ~, but HOME is not set; write the whole path, such as /var/lib/ostor")
	}
	return filepath.Join(home, below), nil
}

// RealPath returns an absolute path without symbolic links. Its last parts need not exist.
func RealPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}

	// If the path does not exist, resolve its parent and append the last name.
	real, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || path == "/" {
		return real, err
	}
	parent, err := RealPath(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}

// IsBelow reports whether dir is parent or lies inside it, after resolving symbolic links.
func IsBelow(dir, parent string) bool {
	dir, dirErr := RealPath(dir)
	parent, parentErr := RealPath(parent)

	// The slashes at the ends keep /ab from counting as below /a.
	return dirErr == nil && parentErr == nil && strings.HasPrefix(dir+"/", strings.TrimSuffix(parent, "/")+"/")
}

// SamePath reports whether two paths lead to the same file, or would if it existed.
func SamePath(a, b string) bool {
	// Two paths whose absolute forms are equal are the same, even if the file does not exist.
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	if a != "" && b != "" && errA == nil && errB == nil && absA == absB {
		return true
	}

	// Different paths can still lead to one file, for example through a symbolic link.
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
