package fsbackend

import (
	"errors"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// changingUser guards the process's flag "dumpable", which each change of a thread's ids clears.
var changingUser sync.Mutex

// asUser calls create on a thread that file systems take for another user. It returns
// errors.ErrUnsupported without calling create if the process may not do that.
func asUser(user, group int, create func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Gettid() == unix.Getpid() { // the first thread would lose its signal for the parent's death
		done := make(chan error)
		go func() { done <- asUser(user, group, create) }()
		return <-done
	}
	defer setFileIDs(0, unix.Getegid())
	if !setFileIDs(user, group) {
		return errors.ErrUnsupported
	}
	return create()
}

// setFileIDs sets the ids with which this thread uses files, and reports whether it has them.
func setFileIDs(user, group int) bool {
	changingUser.Lock()
	defer changingUser.Unlock()
	if dumpable, _ := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable == 1 {
		defer func() { _ = unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) }()
	}
	// These calls report no refusal. They return the id from before, and -1 changes nothing.
	_ = unix.Setfsgid(group)
	_ = unix.Setfsuid(user)
	groupNow, _ := unix.SetfsgidRetGid(-1)
	userNow, _ := unix.SetfsuidRetUid(-1)
	return userNow == user && groupNow == group
}
