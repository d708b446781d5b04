package fsbackend

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const someUser = 4711

// creators are the ways in which root makes the name "new" in a directory.
var creators = map[string]func(f FS, dir string) error{
	"MakeHostDir":  func(_ FS, dir string) error { return MakeHostDir(filepath.Join(dir, "new")) },
	"MakeHostFile": func(_ FS, dir string) error { return MakeHostFile(filepath.Join(dir, "new")) },
	"OpenHostFile": func(_ FS, dir string) error {
		file, err := OpenHostFile(filepath.Join(dir, "new"))
		if err != nil {
			return err
		}
		return file.Close()
	},
	"MkdirAll": func(f FS, _ string) error { return f.MkdirAll("new") },
	"Create": func(f FS, _ string) error {
		file, err := f.Create("new")
		if err != nil {
			return err
		}
		return file.Close()
	},
}

// makeForUser calls a creator in a directory of someUser, who must get what it makes. It reports
// whether the owner was changed in a second step.
func makeForUser(t *testing.T, creator func(FS, string) error, mode fs.FileMode) (isChanged bool) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := t.TempDir()
	f, err := NewOS(dir)
	err = errors.Join(err, os.Chown(dir, someUser, someUser), os.Chmod(dir, mode))
	if err != nil {
		t.Fatal(err)
	}
	watch, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(watch) }()
	if _, err := unix.InotifyAddWatch(watch, dir, unix.IN_ATTRIB); err != nil {
		t.Fatal(err)
	}
	if err := creator(f, dir); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, "new"))
	if err != nil {
		t.Fatal(err)
	}
	if st := info.Sys().(*syscall.Stat_t); st.Uid != someUser || st.Gid != someUser {
		t.Errorf("it belongs to %d:%d", st.Uid, st.Gid)
	}
	n, _ := unix.Read(watch, make([]byte, 4096))
	return n > 0
}

// TestAppearsWithOwner: no kill and no other process can meet a new name that is still root's. It
// is not parallel, because it reads a flag of the process.
func TestAppearsWithOwner(t *testing.T) {
	for name, creator := range creators {
		t.Run(name, func(t *testing.T) {
			if makeForUser(t, creator, 0o700) {
				t.Error("it belonged to root at first")
			}
			if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 1 {
				t.Errorf("the process is not dumpable: %v", err)
			}
		})
	}
}

// TestOwnerMayNotWrite: root still can, and gives the new name away afterwards.
func TestOwnerMayNotWrite(t *testing.T) {
	for name, creator := range creators {
		t.Run(name, func(t *testing.T) {
			if !makeForUser(t, creator, 0o500) {
				t.Error("the user has written into a directory that forbids it")
			}
		})
	}
}

// TestSecondStepIsTakenLater: root finds a directory of root where a killed process made one. It
// gives that away, but nothing that the user has renamed or linked to this name for its contents.
func TestSecondStepIsTakenLater(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	for name, use := range map[string]func(f FS, dir, name string) error{
		"FinishHostDir": func(_ FS, dir, name string) error { return FinishHostDir(filepath.Join(dir, name)) },
		"MkdirAll":      func(f FS, _, name string) error { return f.MkdirAll(name) },
	} {
		dir, outside := t.TempDir(), t.TempDir()
		f, err := NewOS(dir)
		err = errors.Join(err, os.Chown(dir, someUser, someUser), os.Mkdir(dir+"/empty", 0o700),
			os.MkdirAll(dir+"/full/secret", 0o700), os.Symlink(outside, dir+"/link"))
		if err != nil {
			t.Fatal(err)
		}
		for found, want := range map[string]uint32{"empty": someUser, "full": 0, "link": 0} {
			if err := use(f, dir, found); err != nil && found != "link" {
				t.Errorf("%s(%s): %v", name, found, err)
			}
			var st unix.Stat_t
			if err := unix.Stat(filepath.Join(dir, found), &st); err != nil || st.Uid != want {
				t.Errorf("after %s, %s belongs to %d, want %d: %v", name, found, st.Uid, want, err)
			}
		}
	}
}
