package fsbackend

import (
	"bytes"
	"errors"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// mountSmall mounts a file system of 64 KiB and returns an FS on it.
func mountSmall(t *testing.T) FS {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skipf("cannot mount a small file system: %v", err) // Mounting needs root.
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	fsys, err := NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	return fsys
}

// TestNoSpace checks that a write and an allocation of 1 MiB fail with fault.NoSpace on a file
// system of 64 KiB.
func TestNoSpace(t *testing.T) {
	t.Parallel()
	f, err := mountSmall(t).Create("a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteAt(make([]byte, 1<<20), 0)
	if !errors.Is(err, fault.NoSpace) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("write to a full file system: %v", err)
	}
	if err := f.Allocate(0, 1<<20); !errors.Is(err, fault.NoSpace) {
		t.Errorf("allocate on a full file system: %v", err)
	}
}

// TestReopenAfterNoSpace fills the disk until writes are refused. Once there is space again, the
// next write must succeed through new descriptors, while other goroutines read the file. A locked
// file must keep its descriptors.
func TestReopenAfterNoSpace(t *testing.T) {
	fsys := mountSmall(t)
	create := func(name string) *osFile {
		f, err := fsys.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f.(*osFile)
	}

	// Write one page to an ordinary file and to a locked file.
	page := bytes.Repeat([]byte{7}, 4<<10)
	filler := create("filler")
	f := create("a")
	locked := create("locked")
	if err := locked.Lock(); err != nil {
		t.Fatal(err)
	}
	for _, f := range []*osFile{f, locked} {
		if _, err := f.WriteAt(page, 0); err != nil {
			t.Fatal(err)
		}
	}

	// Fill the disk, so that the next write to each file is refused.
	if _, err := filler.WriteAt(make([]byte, 128<<10), 0); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("write to a full disk: %v", err)
	}
	refused := f.h
	lockedHandle := locked.h
	for _, f := range []*osFile{f, locked} {
		if _, err := f.WriteAt(page, 4<<10); !errors.Is(err, fault.NoSpace) {
			t.Fatalf("write to a full disk: %v", err)
		}
	}

	// Free the space again.
	if err := fsys.Remove("filler"); err != nil {
		t.Fatal(err)
	}
	_ = filler.Close()

	// Repeat the refused writes while other goroutines read. The ordinary file must get a new
	// handle, and the locked file must keep its old one.
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 200 {
				got := make([]byte, len(page))
				if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, page) {
					t.Errorf("read: %v", err)
				}
			}
		})
	}
	for _, f := range []*osFile{f, locked} {
		if _, err := f.WriteAt(page, 4<<10); err != nil {
			t.Errorf("write after space was freed: %v", err)
		}
		if err := f.Datasync(); err != nil {
			t.Error(err)
		}
	}
	readers.Wait()
	if f.h == refused {
		t.Error("the refused descriptor is still in use")
	}
	if locked.h != lockedHandle {
		t.Error("the descriptor of a locked file was replaced, so the lock has ended")
	}
}
