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

// creators are the functions with which the user root can create a file or directory. Each creates
// the name "new" in dir, which is also the root of f.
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

// makeForUser calls a creator in a directory that belongs to someUser and has the given mode. It
// checks that the new name belongs to someUser too. It reports whether the owner was changed after
// the creation, which it learns from inotify.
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

	// Watch for changes of attributes in the directory. A chown is such a change.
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

	// The read does not block. It returns bytes only if there was an event.
	n, _ := unix.Read(watch, make([]byte, 4096))
	return n > 0
}

// TestAppearsWithOwner checks that a new name has the right owner from the start, so that neither a
// kill nor another process can catch it while it belongs to root. The test is not parallel, because
// it reads the flag "dumpable" of the whole process.
func TestAppearsWithOwner(t *testing.T) {
	for name, creator := range creators {
		t.Run(name, func(t *testing.T) {
			if wasChowned := makeForUser(t, creator, 0o700); wasChowned {
				t.Error("it belonged to root at first")
			}
			// Changing a thread's ids clears this flag, so the creator must have restored it.
			if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 1 {
				t.Errorf("the process is not dumpable: %v", err)
			}
		})
	}
}

// TestOwnerMayNotWrite makes a directory read-only for its owner. Root must still be able to create
// a name there, and must change its owner afterwards.
func TestOwnerMayNotWrite(t *testing.T) {
	for name, creator := range creators {
		t.Run(name, func(t *testing.T) {
			const readOnly = 0o500
			if wasChowned := makeForUser(t, creator, readOnly); !wasChowned {
				t.Error("the user has written into a directory that forbids it")
			}
		})
	}
}

// TestSecondStepIsTakenLater lets root find an empty directory that belongs to root, as a killed
// process would leave it. Root must give that directory to the user. It must not give away a
// directory with contents, or the target of a link, which the user could have put there.
func TestSecondStepIsTakenLater(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	for name, use := range map[string]func(f FS, dir, name string) error{
		"FinishHostDir": func(_ FS, dir, name string) error { return FinishHostDir(filepath.Join(dir, name)) },
		"MkdirAll":      func(f FS, _, name string) error { return f.MkdirAll(name) },
	} {
		dir := t.TempDir()
		outside := t.TempDir()
		f, err := NewOS(dir)
		err = errors.Join(err, os.Chown(dir, someUser, someUser), os.Mkdir(dir+"/empty", 0o700),
			os.MkdirAll(dir+"/full/secret", 0o700), os.Symlink(outside, dir+"/link"))
		if err != nil {
			t.Fatal(err)
		}
		// Only the empty directory may change its owner. The others stay with root (uid 0).
		for found, want := range map[string]uint32{"empty": someUser, "full": 0, "link": 0} {
			// MkdirAll fails for the link, because it never follows one.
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
