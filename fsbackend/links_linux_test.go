package fsbackend_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/internal/testkit/longtest"
)

// TestOwnerPlantsLinks lets the owner of a tree replace a directory by a symbolic link while root
// gives the tree to that owner. The files that the link leads to must still belong to root.
func TestOwnerPlantsLinks(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	dir := t.TempDir()
	outside := t.TempDir()
	// The user's directory has a tree, and a link to a directory outside that belongs to root.
	if err := errors.Join(os.Chown(dir, user, user), os.MkdirAll(dir+"/tree/d", 0o700),
		os.WriteFile(dir+"/tree/d/file", nil, 0o600), os.WriteFile(outside+"/file", nil, 0o600),
		os.Symlink(outside, dir+"/link")); err != nil {
		t.Fatal(err)
	}
	inside, err := os.Open(dir + "/tree/d/file")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = inside.Close() }()

	// In the background, keep exchanging a directory of the tree with the link.
	swaps := longtest.Size(t, 2000, 20_000)
	done := make(chan bool)
	go func() {
		defer close(done)
		for range swaps {
			_ = unix.Renameat2(unix.AT_FDCWD, dir+"/tree/d", unix.AT_FDCWD, dir+"/link", unix.RENAME_EXCHANGE)
		}
	}()

	// Meanwhile, call InheritOwner again and again, which makes the user the owner of the tree.
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		_ = fsbackend.InheritOwner(dir + "/tree") // It fails when it finds the link.
		// Give the file back to root, so that the next InheritOwner has something to change.
		if err := inside.Chown(0, 0); err != nil {
			t.Fatal(err)
		}
	}
	st, err := os.Stat(outside + "/file")
	if err != nil {
		t.Fatal(err)
	}
	if owner := st.Sys().(*syscall.Stat_t); owner.Uid != 0 {
		t.Errorf("a file outside of the tree belongs to %d", owner.Uid)
	}
}
