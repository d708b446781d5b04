//go:build !linux || race

package socket

import (
	"errors"
	"syscall"
)

// These functions make ordinary system calls. The race detector needs those, because they tell it
// that a read happens after the matching write.

func receive(fd uintptr, p []byte) (int, syscall.Errno) { return ordinary(syscall.Read, fd, p) }

func send(fd uintptr, p []byte, _ bool) (int, syscall.Errno) { return ordinary(syscall.Write, fd, p) }

// ordinary makes a read or write that the Go runtime knows about, and retries it after EINTR.
func ordinary(call func(int, []byte) (int, error), fd uintptr, p []byte) (int, syscall.Errno) {
	for {
		n, err := call(int(fd), p)
		if errno, _ := errors.AsType[syscall.Errno](err); errno != syscall.EINTR {
			return max(n, 0), errno
		}
	}
}
