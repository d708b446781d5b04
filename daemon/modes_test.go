package daemon

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"ostor/internal/fault"
)

// TestOpenRunDir checks that ostor gives a world-writable run directory the mode 0700 only if the
// directory and all its entries are ostor's own.
func TestOpenRunDir(t *testing.T) {
	t.Parallel()
	file := func(name string) func(string) error {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, name), nil, 0o600) }
	}
	socket := func(dir string) error { return syscall.Mknod(filepath.Join(dir, "a.sock"), syscall.S_IFSOCK|0o777, 0) }
	type example struct {
		fill func(dir string) error
		ok   bool
	}
	examples := map[string]example{
		"a socket":         {socket, true},
		"a copied socket":  {file("a.sock"), true},
		"clutter":          {file(".DS_Store"), true},
		"a home directory": {file("notes.txt"), false},
		"a link":           {func(dir string) error { return os.Symlink("/", filepath.Join(dir, "a.sock")) }, false},
		"like /tmp":        {func(dir string) error { return os.Chmod(dir, 0o777|fs.ModeSticky) }, false},
	}
	// Only root can give files to another user. 4711 is an arbitrary one.
	if os.Geteuid() == 0 {
		examples["a socket of another user"] = example{func(dir string) error {
			return errors.Join(socket(dir), os.Lchown(filepath.Join(dir, "a.sock"), 4711, 4711))
		}, false}
		examples["of another user"] = example{func(dir string) error { return os.Lchown(dir, 4711, 4711) }, false}
	}
	for name, tc := range examples {
		dir := t.TempDir()
		if err := errors.Join(os.Chmod(dir, 0o777), tc.fill(dir)); err != nil {
			t.Fatal(err)
		}
		err := privateDir(dir)
		want := fs.FileMode(0o700)
		if !tc.ok {
			want = 0o777
		}
		if tc.ok && err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !tc.ok && !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v, want fault.Invalid", name, err)
		}
		if st, err := os.Stat(dir); err != nil || st.Mode().Perm() != want {
			t.Errorf("%s: want the mode %o: %v, %v", name, want, st, err)
		}
	}
}
