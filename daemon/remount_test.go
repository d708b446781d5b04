package daemon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
)

// failingStat is a mount whose Stat fails.
type failingStat struct {
	fsbackend.FS
	err error
}

func (f failingStat) Stat(name string) (fsbackend.Info, error) {
	return fsbackend.Info{}, &os.PathError{Op: "stat", Path: name, Err: f.err}
}

// TestMountReplaced checks when a mount counts as replaced. A symbolic link stands for the mount
// point. It leads to one directory, then to none, and then to another one, as when a file system is
// unmounted and mounted again.
func TestMountReplaced(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	path := filepath.Join(tmp, "mnt")
	// show points the link at dir, or removes the link if dir is "".
	show := func(dir string) {
		t.Helper()
		_ = os.Remove(path)
		if dir == "" {
			return
		}
		if err := os.Symlink(filepath.Join(tmp, dir), path); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"old/volumes", "new/volumes", "empty"} {
		if err := os.MkdirAll(filepath.Join(tmp, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	show("empty")
	if _, err := findMount(path); !errors.Is(err, fault.NotFound) {
		t.Errorf("an empty mount point: got %v", err)
	}
	show("old")
	m, err := findMount(path)
	if err != nil {
		t.Fatal(err)
	}
	opened, err := fsbackend.NewOS(path)
	if err != nil {
		t.Fatal(err)
	}

	// Neither the unchanged mount nor a lack of file descriptors counts as a replacement.
	if m.state(opened) != mountKept {
		t.Error("replaced, and nothing has happened")
	}
	for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE} {
		if m.state(failingStat{opened, errno}) != mountKept {
			t.Errorf("replaced, because of %q", errno)
		}
	}

	// Remove the old directory, so that its open descriptor stops working. The mount counts as
	// replaced only once the path leads to a store again.
	if err := os.RemoveAll(filepath.Join(tmp, "old")); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"", "old", "empty"} {
		show(dir)
		if m.state(opened) != mountKept {
			t.Errorf("replaced, and the path leads to %q", dir)
		}
	}
	show("new")
	if m.state(opened) != mountReplaced {
		t.Error("the path leads to another directory, and nobody notices")
	}

	// If the old mount still works, only the device number shows the replacement.
	other := m
	other.device++
	opened, err = fsbackend.NewOS(path)
	if err != nil {
		t.Fatal(err)
	}
	if m.state(opened) != mountKept || other.state(opened) != mountReplaced {
		t.Error("an old mount that still works: only the device tells")
	}
}

// TestMountWatch checks that the watch reports a replaced mount after four checks, and not before.
func TestMountWatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "volumes"), 0o700); err != nil {
		t.Fatal(err)
	}
	opened, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	m, err := findMount(dir)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		// Both watches check once a second. The second one expects another device, as after a
		// remount.
		same := watched(t, m, opened)
		m.device++
		ctx := watched(t, m, opened)
		time.Sleep(3500 * time.Millisecond)
		synctest.Wait()
		if ctx.Err() != nil {
			t.Error("ended after three checks")
		}
		time.Sleep(time.Second)
		synctest.Wait()
		var lost lostError
		if !errors.As(context.Cause(ctx), &lost) {
			t.Errorf("after four checks: %v", context.Cause(ctx))
		}
		if same.Err() != nil {
			t.Error("a mount that stays ended the context")
		}
	})
}

// TestRestoreEndsSurvivors checks that a running process ends as soon as a restore begins in its
// emptied directory, and that no new process starts there.
func TestRestoreEndsSurvivors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	volumes := filepath.Join(dir, "volumes")
	if err := os.Mkdir(volumes, 0o700); err != nil {
		t.Fatal(err)
	}
	m, err := findMount(dir)
	if err != nil {
		t.Fatal(err)
	}

	// Turn the store into a directory with an unfinished restore. The first check, after a second,
	// must notice that.
	if err := os.Rename(volumes, filepath.Join(dir, discovery.UnfinishedRestore)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		// The watch needs no opened directory, because it notices the restore before it would use
		// one.
		ctx := watched(t, m, nil)
		time.Sleep(1500 * time.Millisecond)
		if err := context.Cause(ctx); !errors.Is(err, errRestoredOver) {
			t.Errorf("after one check: %v", err)
		}
	})

	// No process may start in that directory while the restore is unfinished, even if the directory
	// volumes is back already.
	if err := os.Mkdir(volumes, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := findMount(dir); !errors.Is(err, errRestoring) {
		t.Errorf("an agent that starts again: %v", err)
	}
	if err := CheckMount(Config{New: true}, dir); !errors.Is(err, errRestoring) {
		t.Errorf("ostor serve --new: %v", err)
	}
}

// watched returns a context that ends when a watch finds the mount replaced. The watch checks once
// a second.
func watched(t *testing.T, m mountPoint, opened fsbackend.FS) context.Context {
	ctx, cancel := context.WithCancelCause(t.Context())
	m.watch(ctx, new(worker.Group), opened, time.Second, cancel)
	return ctx
}

// hungFS is a mount on which Stat waits until over is closed.
type hungFS struct {
	fsbackend.FS
	over    <-chan struct{}
	waiting atomic.Int32
}

func (h *hungFS) Stat(name string) (fsbackend.Info, error) {
	h.waiting.Add(1)
	<-h.over
	return h.FS.Stat(name)
}

// TestHungMountReplaced checks that a process on a mount that never answers ends only when a
// working mount replaces it. It also checks that few goroutines hang meanwhile.
func TestHungMountReplaced(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	path := filepath.Join(tmp, "link")
	// The name of the mount point has a space, which the mount table writes as \040.
	err := errors.Join(os.MkdirAll(filepath.Join(tmp, "m t", "volumes"), 0o700), os.Symlink("m t", path))
	if err != nil {
		t.Fatal(err)
	}
	m, err := findMount(path)
	if err != nil {
		t.Fatal(err)
	}
	opened, err := fsbackend.NewOS(path)
	if err != nil {
		t.Fatal(err)
	}
	// The path is a symbolic link, which the test changes to simulate other mounts.
	m.volumes = path
	m.table = filepath.Join(tmp, "mountinfo")
	// The mount table spells a space as \040.
	point := strings.ReplaceAll(filepath.Dir(m.real), " ", `\040`)
	synctest.Test(t, func(t *testing.T) {
		// mount writes a mount table with the root and the given lines.
		mount := func(lines string) {
			t.Helper()
			if err := os.WriteFile(m.table, []byte("1 1 8:1 / / rw - ext4 disk rw\n"+lines), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		// The mount hangs. An unrelated new mount must not end the process, or start a second
		// check.
		old := "2 1 0:50 / " + point + " rw - fuse fs rw\n"
		mount(old)
		hung := &hungFS{FS: opened, over: t.Context().Done()}
		ctx := watched(t, m, hung)
		time.Sleep(time.Second / 2) // The table then changes between two polls, and not during one.
		time.Sleep(time.Minute)
		mount(old + "3 1 0:51 / " + point + "2 rw - tmpfs none rw\n")
		time.Sleep(time.Minute)
		if n := hung.waiting.Load(); ctx.Err() != nil || n != 1 {
			t.Fatalf("a stall and an unrelated mount: %v, and %d checks hang", context.Cause(ctx), n)
		}

		// The file system is unmounted.
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		mount("")
		time.Sleep(time.Minute)
		if ctx.Err() != nil {
			t.Fatal("ended while nothing is mounted")
		}

		// The file system is mounted again, and hangs again.
		if err := os.Symlink("m t", path); err != nil {
			t.Fatal(err)
		}
		mount("4 1 0:52 / " + point + " rw - fuse fs rw\n")
		time.Sleep(time.Minute)
		if n := hung.waiting.Load(); ctx.Err() != nil || n < 2 || n > 3 {
			t.Fatalf("a second mount that hangs: %v, and %d checks hang", context.Cause(ctx), n)
		}

		// A mount that works takes its place. /dev stands for it, because it is on another device.
		if err := errors.Join(os.Remove(path), os.Symlink("/dev", path)); err != nil {
			t.Fatal(err)
		}
		mount("5 1 0:53 / " + point + " rw - fuse fs rw\n")
		time.Sleep(7 * time.Second) // This is enough for remountChecks checks, one in each second.
		var lost lostError
		if !errors.As(context.Cause(ctx), &lost) {
			t.Errorf("a new mount: %v", context.Cause(ctx))
		}
	})
}

// TestWhenHung checks that whenHung reports a mount that hangs, and does not report one that
// answers.
func TestWhenHung(t *testing.T) {
	t.Parallel()
	opened, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var works, hangs atomic.Bool
		go whenHung(t.Context(), opened, time.Second, func() { works.Store(true) })
		go whenHung(t.Context(), &hungFS{FS: opened, over: t.Context().Done()}, time.Second,
			func() { hangs.Store(true) })
		time.Sleep(time.Minute)
		if works.Load() || !hangs.Load() {
			t.Errorf("taken for hung: a mount that works %t, one that hangs %t", works.Load(), hangs.Load())
		}
	})
}
