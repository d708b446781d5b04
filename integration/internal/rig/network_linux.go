package rig

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// InNetworkOf calls f in the network namespace of a process. The sockets and processes that f makes
// stay there. Goroutines that f starts are not in that namespace.
func InNetworkOf(pid int, f func() error) error {
	theirs, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return err
	}
	defer theirs.Close()
	ours, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer ours.Close()

	runtime.LockOSThread()
	if err := unix.Setns(int(theirs.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter the network of process %d: %w", pid, err)
	}
	result := f()
	// Switch back to our own namespace, so that the thread can be unlocked and reused. Go would end
	// a thread that stays locked, and that would kill the processes that the thread has started
	// with harness.EndWithParent.
	if err := unix.Setns(int(ours.Fd()), unix.CLONE_NEWNET); err != nil {
		return errors.Join(result, fmt.Errorf("leave the network of process %d: %w", pid, err))
	}
	runtime.UnlockOSThread()
	return result
}
