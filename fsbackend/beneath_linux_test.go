package fsbackend

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"ostor/internal/testkit/seccomptest"
)

// TestWithoutNewSystemCalls runs other tests of the FS again, under a seccomp filter that refuses
// openat2 and fallocate.
func TestWithoutNewSystemCalls(t *testing.T) {
	t.Parallel()
	seccomptest.Run(t, "TestConformance", "TestNewOSRoot", "TestSymbolicLinks", "TestFIFO", "TestModes",
		"TestOpeners")
}

// TestOpeners checks that the opener chosen for this kernel and the fallback openInSteps refuse the
// same names with the same errors. Neither may follow a symbolic link.
func TestOpeners(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	outside := t.TempDir()
	// Make a file, and three symbolic links: one that stays in the tree, one that leaves it, and
	// one whose target is missing.
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "a/b"), 0o700),
		os.WriteFile(filepath.Join(dir, "a/b/file"), nil, 0o600),
		os.WriteFile(filepath.Join(outside, "file"), nil, 0o600),
		os.Symlink("b", filepath.Join(dir, "a/inside")), os.Symlink(outside, filepath.Join(dir, "a/outside")),
		os.Symlink(filepath.Join(outside, "new"), filepath.Join(dir, "a/dangling"))); err != nil {
		t.Fatal(err)
	}
	root, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }()
	const create = unix.O_RDWR | unix.O_CREAT | unix.O_EXCL
	for _, tc := range []struct {
		name  string
		flags int
		want  error
	}{
		{".", openDirFlags, nil},
		{"a/b", openDirFlags, nil},
		{"a/b/file", unix.O_RDWR, nil},
		{"a/b/file", create, unix.EEXIST},
		{"a/none/file", unix.O_RDONLY, unix.ENOENT},
		{"a/b/file/below", unix.O_RDONLY, unix.ENOTDIR},
		{"a/inside/file", unix.O_RDONLY, unix.ELOOP},
		{"a/outside/file", unix.O_RDONLY, unix.ELOOP},
		{"a/outside/new", create, unix.ELOOP},
		{"a/outside", unix.O_RDONLY, unix.ELOOP},
		{"a/outside", openDirFlags, unix.ENOTDIR},
		{"a/dangling", create, unix.EEXIST},
	} {
		for way, open := range map[string]opener{"chosen": chooseOpener(int(root.Fd())), "in steps": openInSteps} {
			fd, err := open(int(root.Fd()), tc.name, tc.flags, 0)
			if !errors.Is(err, tc.want) {
				t.Errorf("%s: %s with flags %#x: got %v, want %v", way, tc.name, tc.flags, err, tc.want)
			}
			if err == nil {
				_ = unix.Close(fd)
			}
		}
	}
}
