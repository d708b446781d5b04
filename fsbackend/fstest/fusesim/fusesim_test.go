//go:build linux

package fusesim

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// TestMain runs the tests, or serves the mounts of one test if OSTOR_FUSESIM_SERVE is set. Each
// test starts this binary again for that, because a process should not serve a mount that it uses.
func TestMain(m *testing.M) {
	if dirs := os.Getenv("OSTOR_FUSESIM_SERVE"); dirs != "" {
		serve(strings.Split(dirs, ":"))
		return
	}
	os.Exit(m.Run())
}

// serve is the main function of the process that serves the mounts. dirs has the source directory,
// followed by the mount points. serve prints "ready", and ends when its standard input is closed.
func serve(dirs []string) {
	o := Options{Source: dirs[0], Mountpoints: dirs[1:], Intercept: intercept}
	if more := os.Getenv("OSTOR_FUSESIM_OPTIONS"); more != "" {
		o = Options{}
		if err := json.Unmarshal([]byte(more), &o); err != nil {
			fmt.Printf("error %v\n", err)
			os.Exit(1)
		}
	}
	c, err := Mount(o)
	if err != nil {
		fmt.Printf("error %v\n", err)
		os.Exit(1)
	}
	control, err := c.Control(filepath.Join(filepath.Dir(dirs[0]), "control"))
	if err != nil {
		fmt.Printf("error %v\n", err)
		os.Exit(1)
	}
	defer func() { _ = control.Close() }()
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	if err := c.Unmount(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// intercept makes operations fail by the name of their file. On a file "fail-<kind>", that kind of
// operation fails on all hosts. On the file "only-0", all operations of host 1 fail.
func intercept(host int, op faultfs.Op, name string) syscall.Errno {
	base := path.Base(name)
	if kind, ok := strings.CutPrefix(base, "fail-"); ok && opNames[kind]&op != 0 {
		return syscall.EIO
	}
	if host == 1 && base == "only-0" {
		return syscall.ENOTCONN
	}
	return 0
}

// mount starts a process that serves n hosts on a new source directory. It returns the file systems
// of the hosts, and the source directory. opts has at most one element, whose Stores are names of
// directories that mount creates.
func mount(t *testing.T, n int, opts ...Options) ([]fsbackend.FS, string) {
	t.Helper()
	needFUSE(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "source")}
	for i := range n {
		dirs = append(dirs, filepath.Join(root, fmt.Sprint("host", i)))
	}
	for _, d := range dirs {
		if err := os.Mkdir(d, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	// Start this test binary again as the server. It gets its options from the environment.
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "OSTOR_FUSESIM_SERVE="+strings.Join(dirs, ":"))
	for _, o := range opts {
		o.Source = dirs[0]
		o.Mountpoints = dirs[1:]
		for i, name := range o.Stores {
			o.Stores[i] = filepath.Join(root, name)
			if err := os.Mkdir(o.Stores[i], 0o700); err != nil {
				t.Fatal(err)
			}
		}
		b, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		cmd.Env = append(cmd.Env, "OSTOR_FUSESIM_OPTIONS="+string(b))
	}
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	// Wait until the server has mounted all hosts.
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if strings.TrimSpace(line) != "ready" {
		_ = cmd.Wait()
		if strings.Contains(line, "operation not permitted") {
			t.Skipf("this process may not mount: %s", line)
		}
		t.Fatalf("the server printed %q, %v", line, err)
	}
	t.Cleanup(func() {
		// The server unmounts and ends when its standard input is closed.
		_ = stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the server of the mounts: %v", err)
		}
	})
	hosts := make([]fsbackend.FS, n)
	for i := range hosts {
		hosts[i], err = fsbackend.NewOS(dirs[i+1])
		if err != nil {
			t.Fatal(err)
		}
		closeFS(t, hosts[i])
	}
	return hosts, dirs[0]
}

// closeFS closes a file system at the end of the test, so that its mount is not busy.
func closeFS(t *testing.T, f fsbackend.FS) {
	t.Cleanup(func() {
		if err := f.(io.Closer).Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestConformance runs the tests of fstest in every mode of the simulator. The tests of a mode
// share one mount, and each has a directory of its own.
func TestConformance(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{
		"plain":  {DirectIO: true},
		"power":  {PowerCuts: true, FastSync: true},
		"stores": {PowerCuts: true, FastSync: true, Stores: []string{"s0", "s1", "s2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosts, source := mount(t, 1, o)
			// With Options.Stores, every file gets three copies.
			if len(o.Stores) > 0 {
				setReplicas(t, filepath.Join(filepath.Dir(source), "host0"), "3")
			}
			var n atomic.Int32
			fstest.Run(t, func(t *testing.T) fsbackend.FS {
				sub := fmt.Sprint("part", n.Add(1))
				if err := hosts[0].MkdirAll(sub); err != nil {
					t.Fatal(err)
				}
				f, err := fsbackend.NewOS(filepath.Join(filepath.Dir(source), "host0", sub))
				if err != nil {
					t.Fatal(err)
				}
				closeFS(t, f)
				return f
			})
		})
	}
}

// write creates a file with the given content, without a sync. The file stays open until the test
// ends.
func write(t *testing.T, f fsbackend.FS, name, content string) fsbackend.File {
	t.Helper()
	h, err := f.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	if _, err := h.WriteAt([]byte(content), 0); err != nil {
		t.Fatal(err)
	}
	return h
}

// read returns the content of a file of less than 1000 bytes.
func read(t *testing.T, f fsbackend.FS, name string) string {
	t.Helper()
	h, err := f.OpenRead(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = h.Close() }()
	b := make([]byte, 1000)
	n, err := h.ReadAt(b, 0)
	if err != io.EOF {
		t.Fatal(err)
	}
	return string(b[:n])
}

// TestTwoHosts checks what ostor needs from other hosts: new names, their content and removals are
// visible at once, only one host creates a name, and a file that is opened again shows overwrites.
func TestTwoHosts(t *testing.T) {
	hosts, _ := mount(t, 2)
	a, b := hosts[0], hosts[1]
	for i := range 50 {
		name := fmt.Sprint("beat-", i)
		if _, err := b.Stat(name); !errors.Is(err, fs.ErrNotExist) { // the kernel must not cache this result
			t.Fatal(err)
		}
		write(t, a, name, name)
		if names, err := b.List(""); err != nil || len(names) != 1 || names[0] != name {
			t.Fatalf("the other host lists %q, %v", names, err)
		}
		if got := read(t, b, name); got != name {
			t.Fatalf("the other host reads %q", got)
		}
		if _, err := b.Create(name); !errors.Is(err, fs.ErrExist) {
			t.Fatalf("the other host creates it again: %v", err)
		}
		if err := b.Remove(name); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Stat(name); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("the removed name is still visible: %v", err)
		}
	}

	// Host b sees an overwrite when it opens the file again.
	h := write(t, a, "x", "one")
	if got := read(t, b, "x"); got != "one" {
		t.Errorf("read %q", got)
	}
	if _, err := h.WriteAt([]byte("two"), 0); err != nil {
		t.Fatal(err)
	}
	if got := read(t, b, "x"); got != "two" {
		t.Errorf("after an overwrite the other host reopens and reads %q", got)
	}

	// A lock of host a keeps host b out, until a closes the file.
	hb, err := b.Open("x")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = hb.Close() }()
	if err := h.Lock(); err != nil {
		t.Fatal(err)
	}
	if err := hb.Lock(); !errors.Is(err, fault.Exists) {
		t.Errorf("lock held by the other host: %v, want fault.Exists", err)
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	// The kernel may report a close to the server only after the call has returned.
	for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
		err = hb.Lock()
		if err == nil || time.Now().After(deadline) {
			break
		}
	}
	if err != nil {
		t.Errorf("lock after the other host has released it: %v", err)
	}
}

// TestCreateRaceOfHosts lets two goroutines on each of three hosts create the same name at once.
// Exactly one must succeed.
func TestCreateRaceOfHosts(t *testing.T) {
	hosts, _ := mount(t, 3)
	for round := range 30 {
		var wins atomic.Int32
		var wg sync.WaitGroup
		for _, f := range hosts {
			for range 2 {
				wg.Go(func() {
					h, err := f.Create(fmt.Sprint("claim-", round))
					if err == nil {
						wins.Add(1)
						_ = h.Close()
					} else if !errors.Is(err, fs.ErrExist) {
						t.Errorf("create: %v", err)
					}
				})
			}
		}
		wg.Wait()
		if wins.Load() != 1 {
			t.Fatalf("%d hosts created the name, want 1", wins.Load())
		}
	}
}

// TestIntercept checks that Options.Intercept is called for every kind of operation, and that the
// caller gets its error.
func TestIntercept(t *testing.T) {
	hosts, source := mount(t, 2)
	f := hosts[0]
	// The function intercept makes one kind of operation fail on the file "fail-<kind>". To avoid
	// these failures during the setup, made creates a file directly in the source directory,
	// without the mounts. It then opens the file on host 0.
	made := func(name string) fsbackend.File {
		t.Helper()
		if err := os.WriteFile(filepath.Join(source, name), []byte("content"), 0o600); err != nil {
			t.Fatal(err)
		}
		h, err := f.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		return h
	}
	for _, d := range []string{"fail-list", "fail-syncdir"} {
		if err := os.Mkdir(filepath.Join(source, d), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"fail-open", "only-0"} {
		if err := os.WriteFile(filepath.Join(source, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ops := map[string]func() error{
		"create": func() error {
			_, err := f.Create("fail-create")
			return err
		},
		"open": func() error {
			_, err := f.Open("fail-open")
			return err
		},
		"mkdir": func() error { return f.MkdirAll("fail-mkdir") },
		"list": func() error {
			_, err := f.List("fail-list")
			return err
		},
		"syncdir": func() error { return f.SyncDir("fail-syncdir") },
		"write": func() error {
			_, err := made("fail-write").WriteAt([]byte("x"), 0)
			return err
		},
		"read": func() error {
			_, err := made("fail-read").ReadAt(make([]byte, 3), 0)
			return err
		},
		"datasync": func() error {
			h := made("fail-datasync")
			return errors.Join(h.Sync(), h.Datasync())
		},
		"sync": func() error {
			h := made("fail-sync")
			return errors.Join(h.Datasync(), h.Sync())
		},
		"truncate": func() error { return made("fail-truncate").Truncate(1) },
		"allocate": func() error { return made("fail-allocate").Allocate(0, 4096) },
		"punch":    func() error { return made("fail-punch").PunchHole(0, 4096) },
		"lock":     func() error { return made("fail-lock").Lock() },
		"remove": func() error {
			made("fail-remove")
			return f.Remove("fail-remove")
		},
		"rename": func() error {
			made("fail-rename")
			return f.Rename("fail-rename", "to")
		},
	}
	for name, op := range ops {
		if err := op(); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: %v, want EIO", name, err)
		}
	}

	// Intercept can also tell the hosts apart.
	if _, err := hosts[0].Stat("only-0"); err != nil {
		t.Errorf("host 0: %v", err)
	}
	if _, err := hosts[1].Stat("only-0"); !errors.Is(err, syscall.ENOTCONN) {
		t.Errorf("host 1: %v, want ENOTCONN", err)
	}
}

// TestUnmountWithCopies checks that the server can end although a process with its own mount
// namespace has copies of the mounts.
func TestUnmountWithCopies(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root makes mount namespaces")
	}
	t.Parallel()
	other := exec.Command("sleep", "600")
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	// This cleanup is registered before the mounts, so it runs after the server has ended.
	t.Cleanup(func() {
		if other.Process != nil {
			_ = other.Process.Kill()
			_ = other.Wait()
		}
	})
	mount(t, 2)
	// The new namespace gets copies of the mounts. The check is in the cleanup of mount, which
	// waits for the server to end without an error.
	if err := other.Start(); err != nil {
		t.Skipf("mount namespaces are not available: %v", err)
	}
}

func TestMountRefusesBadDirectories(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	inner := filepath.Join(dir, "inner")
	if err := os.Mkdir(inner, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, o := range map[string]Options{
		"no source":      {Source: filepath.Join(dir, "none"), Mountpoints: []string{t.TempDir()}},
		"file as source": {Source: file, Mountpoints: []string{t.TempDir()}},
		"no mount point": {Source: dir},
		"missing point":  {Source: dir, Mountpoints: []string{filepath.Join(t.TempDir(), "none")}},
		"point inside":   {Source: dir, Mountpoints: []string{inner}},
		"source inside":  {Source: inner, Mountpoints: []string{dir}},
	} {
		needFUSE(t)
		if c, err := Mount(o); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: %v, want fault.Invalid", name, err)
			if err == nil {
				_ = c.Unmount()
			}
		}
	}
}

// needFUSE skips a test unless this user may mount with FUSE.
func needFUSE(t *testing.T) {
	t.Helper()
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("FUSE is not available: %v", err)
	}
	_ = device.Close()
	if _, err := exec.LookPath("fusermount3"); err != nil && os.Geteuid() != 0 {
		t.Skipf("FUSE needs root or fusermount3: %v", err)
	}
}
