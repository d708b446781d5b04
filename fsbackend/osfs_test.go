package fsbackend_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
)

// newOS returns an FS on a new temporary directory, and the path of that directory.
func newOS(t *testing.T) (fsbackend.FS, string) {
	t.Helper()
	dir := t.TempDir()
	f, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	return f, dir
}

func TestConformance(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(t *testing.T) fsbackend.FS {
		f, _ := newOS(t)
		return f
	})
}

func TestConformanceCounted(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(t *testing.T) fsbackend.FS {
		f, _ := newOS(t)
		f, _ = fsbackend.Count(f)
		return f
	})
}

// TestConformanceFinal runs the conformance suite on an FS that is wrapped by FinalDirSyncs.
func TestConformanceFinal(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(t *testing.T) fsbackend.FS {
		f, _ := newOS(t)
		return fsbackend.FinalDirSyncs(f)
	})
}

// TestNewOSRoot checks that NewOS refuses a missing path or a file as its root, and accepts a
// symbolic link to a directory.
func TestNewOSRoot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := fsbackend.NewOS(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing root: %v", err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := fsbackend.NewOS(file); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("a file as root: %v", err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	if _, err := fsbackend.NewOS(link); err != nil {
		t.Errorf("a link to the root: %v", err)
	}
}

// TestSymbolicLinks puts symbolic links below the root. No operation may follow or damage them.
func TestSymbolicLinks(t *testing.T) {
	t.Parallel()
	f, dir := newOS(t)

	// Make a secret file outside the root and one inside, and links of every kind in the root.
	outside := t.TempDir()
	secret := filepath.Join(outside, "secret")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "real"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "real", "secret"), []byte("inside"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, to := range map[string]string{
		"file": secret, "dir": outside, "inside": "real", "up": "../..",
		"dangling": filepath.Join(outside, "new"), "proc": "/proc/self/root",
	} {
		if err := os.Symlink(to, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}

	// Each operation must fail for a link, and for a name below a link.
	for _, name := range []string{
		"file", "dir", "inside", "up", "dangling", "proc", "dir/secret", "inside/secret", "dir/made",
	} {
		if h, err := f.Open(name); err == nil {
			_ = h.Close()
			t.Errorf("Open(%s) followed a link", name)
		}
		if h, err := f.OpenRead(name); err == nil {
			_ = h.Close()
			t.Errorf("OpenRead(%s) followed a link", name)
		}
		if h, err := f.Create(name); err == nil {
			_ = h.Close()
			t.Errorf("Create(%s) followed a link", name)
		}
		if _, err := f.List(name); err == nil {
			t.Errorf("List(%s) followed a link", name)
		}
		if err := f.SyncDir(name); err == nil {
			t.Errorf("SyncDir(%s) followed a link", name)
		}
		if err := f.MkdirAll(name + "/x"); err == nil {
			t.Errorf("MkdirAll(%s/x) followed a link", name)
		}
	}
	for _, name := range []string{"dir/secret", "inside/secret"} {
		if err := f.Remove(name); err == nil {
			t.Errorf("Remove(%s) followed a link", name)
		}
		if err := f.Rename("real/secret", name); err == nil {
			t.Errorf("Rename to %s followed a link", name)
		}
	}

	// Stat and Remove act on the link itself.
	in, err := f.Stat("file")
	if err != nil || !in.Link || in.Dir {
		t.Errorf("Stat of a link: %+v, %v", in, err)
	}
	if err := f.Remove("file"); err != nil {
		t.Error(err)
	}

	// Nothing outside the root may have changed.
	if b, err := os.ReadFile(secret); err != nil || string(b) != "secret" {
		t.Errorf("the file outside of the root: %q, %v", b, err)
	}
	if names, err := os.ReadDir(outside); err != nil || len(names) != 1 {
		t.Errorf("the directory outside of the root: %v, %v", names, err)
	}
}

// TestFIFO opens a FIFO, which must fail and not wait for the other end.
func TestFIFO(t *testing.T) {
	t.Parallel()
	f, dir := newOS(t)
	if err := syscall.Mkfifo(filepath.Join(dir, "fifo"), 0o600); err != nil {
		t.Skip(err)
	}
	if _, err := f.OpenRead("fifo"); err == nil {
		t.Error("OpenRead of a FIFO succeeded")
	}
	if _, err := f.Open("fifo"); err == nil {
		t.Error("Open of a FIFO succeeded")
	}
}

// TestModes checks that only the owner can access new directories and files.
func TestModes(t *testing.T) {
	t.Parallel()
	f, dir := newOS(t)
	if err := f.MkdirAll("a/b"); err != nil {
		t.Fatal(err)
	}
	h, err := f.Create("a/b/c")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = h.Close() }()
	for name, want := range map[string]fs.FileMode{"a": fs.ModeDir | 0o700, "a/b": fs.ModeDir | 0o700, "a/b/c": 0o600} {
		in, err := os.Stat(filepath.Join(dir, name))
		if err != nil || in.Mode() != want {
			t.Errorf("mode of %s: %v (%v), want %v", name, in.Mode(), err, want)
		}
	}
}

// TestCount makes a few calls through a counting FS, and checks the counters.
func TestCount(t *testing.T) {
	t.Parallel()
	inner, _ := newOS(t)
	f, c := fsbackend.Count(inner)
	h, err := f.Create("a")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = h.WriteAt(make([]byte, 100), 0)
	_, _ = h.WriteAt(make([]byte, 50), 100)
	_, _ = h.ReadAt(make([]byte, 1000), 0) // This reads the 150 bytes that the file has.
	_ = h.Datasync()
	_ = h.Sync()
	_ = f.SyncDir("")
	_ = h.Close()
	_ = h.Datasync() // This fails, because the file is closed.
	for _, tc := range []struct {
		name    string
		counter *atomic.Int64
		want    int64
	}{
		{"reads", &c.Reads, 1},
		{"read bytes", &c.ReadBytes, 150},
		{"writes", &c.Writes, 2},
		{"written bytes", &c.WrittenBytes, 150},
		{"datasyncs", &c.Datasyncs, 2},
		{"syncs", &c.Syncs, 1},
		{"directory syncs", &c.DirSyncs, 1},
		{"opens", &c.Opens, 1},
		{"errors", &c.Errors, 1}, // The Datasync after Close has failed.
	} {
		if got := tc.counter.Load(); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
	}
}

// TestOwners checks that the files that root creates belong to the owner of the directory, who
// could not read them otherwise.
func TestOwners(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	f, dir := newOS(t)
	if err := os.Chown(dir, user, user); err != nil {
		t.Fatal(err)
	}

	// Create names through the FS. Also create a tree directly, and pass it to InheritOwner.
	h, err := f.Create("file")
	err = errors.Join(err, h.Close(), f.MkdirAll("a/b"), os.Mkdir(dir+"/tree", 0o700),
		os.WriteFile(dir+"/tree/file", nil, 0o600), fsbackend.InheritOwner(dir+"/tree"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"file", "a", "a/b", "tree", "tree/file"} {
		st, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if owner := st.Sys().(*syscall.Stat_t); owner.Uid != user || owner.Gid != user {
			t.Errorf("%s belongs to %d:%d", name, owner.Uid, owner.Gid)
		}
	}
}
