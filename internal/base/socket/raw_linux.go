//go:build !race

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// receive reads from a socket without notifying the Go runtime.
func receive(fd uintptr, p []byte) (int, syscall.Errno) { return raw(unix.SYS_READ, fd, p, 0) }

// send writes to a socket without notifying the Go runtime. If more is set, the kernel holds the
// bytes back for the next write.
func send(fd uintptr, p []byte, more bool) (int, syscall.Errno) {
	if more {
		return raw(unix.SYS_SENDTO, fd, p, unix.MSG_MORE)
	}
	return raw(unix.SYS_WRITE, fd, p, 0)
}

// raw makes a system call on p without notifying the Go runtime, and retries it after EINTR.
func raw(number, fd uintptr, p []byte, flags uintptr) (int, syscall.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), flags, 0, 0)
		switch errno {
		case 0:
			return int(n), 0
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}
