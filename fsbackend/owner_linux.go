package fsbackend

import (
	"errors"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// changingUser guards the process's flag "dumpable". The kernel clears that flag whenever a thread
// changes its ids, and setFileIDs restores it.
var changingUser sync.Mutex

// asUser calls create on a thread that accesses files as another user. It returns
// errors.ErrUnsupported without calling create if the process may not change its ids.
func asUser(user, group int, create func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Do not use the process's main thread. A change of its ids would clear the signal that the
	// process gets when its parent dies. While this goroutine is locked to the main thread, a new
	// goroutine must run on another thread.
	if unix.Gettid() == unix.Getpid() {
		done := make(chan error)
		go func() { done <- asUser(user, group, create) }()
		return <-done
	}

	// Switch this thread to the user's ids, and back to those of root at the end.
	defer setFileIDs(0, unix.Getegid())
	if !setFileIDs(user, group) {
		return errors.ErrUnsupported
	}
	return create()
}

// setFileIDs sets the user and group ids with which this thread accesses files, and reports whether
// that worked.
func setFileIDs(user, group int) bool {
	changingUser.Lock()
	defer changingUser.Unlock()
	// The kernel clears the process's flag "dumpable" when a thread changes its ids. Restore it
	// afterwards.
	if dumpable, _ := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable == 1 {
		defer func() { _ = unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) }()
	}
	// Setfsgid and Setfsuid do not report a refusal, so read the ids back. A call with -1 changes
	// nothing, and returns the current id.
	_ = unix.Setfsgid(group)
	_ = unix.Setfsuid(user)
	groupNow, _ := unix.SetfsgidRetGid(-1)
	userNow, _ := unix.SetfsuidRetUid(-1)
	return userNow == user && groupNow == group
}
