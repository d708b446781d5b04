package rpc

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestCallsOfOtherUsers checks that a unix socket refuses the processes of other users, whatever
// the modes of its files are. The second half runs only as root, because only root can connect as
// another user.
func TestCallsOfOtherUsers(t *testing.T) {
	t.Parallel()
	// A service accepts its own user, and root, whose id is 0.
	for _, tc := range []struct {
		peer, self int
		want       bool
	}{{1000, 1000, true}, {0, 1000, true}, {0, 0, true}, {1001, 1000, false}, {1000, 0, false}} {
		if got := mayCall(tc.peer, tc.self); got != tc.want {
			t.Errorf("user %d calls a service of user %d: %v", tc.peer, tc.self, got)
		}
	}
	f := newFixture(t, "unix", ServerOptions{})
	if err := f.client(t).Ping(t.Context()); err != nil {
		t.Errorf("our own user: %v", err)
	}
	if os.Getuid() != 0 {
		return
	}

	// Open the socket to everybody, so that only the server's own check can refuse the user.
	const nobody = 65534
	path := strings.TrimPrefix(f.addr, "unix:")
	if err := errors.Join(os.Chmod(filepath.Dir(path), 0o755), os.Chmod(path, 0o666)); err != nil {
		t.Fatal(err)
	}
	before := f.srv.Stats()
	if n, err := readAs(nobody, path); n != 0 || err != nil {
		t.Errorf("another user: got %d bytes, %v, want the end of the connection", n, err)
	}
	if after := f.srv.Stats(); after.Refused != before.Refused+1 {
		t.Errorf("%d connections refused, want 1", after.Refused-before.Refused)
	}
}

// readAs connects to a socket as another user and reads from it. Only the calling thread changes
// its user.
func readAs(user int, path string) (int, error) {
	runtime.LockOSThread()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(fd) }()
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}); err != nil {
		return 0, err
	}

	// Switch the effective user for the connect, and then back to root. A raw system call affects
	// only this thread.
	const same = ^uintptr(0) // -1 tells setresuid to leave an id unchanged
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, same, uintptr(user), same); errno != 0 {
		return 0, errno
	}
	err = unix.Connect(fd, &unix.SockaddrUnix{Name: path})
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, same, 0, same); errno != 0 {
		return 0, errno // the thread stays locked, so it ends with its goroutine
	}
	runtime.UnlockOSThread()
	if err != nil {
		return 0, err
	}
	return unix.Read(fd, make([]byte, 1))
}
