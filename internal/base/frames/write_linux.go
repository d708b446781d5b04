package frames

import (
	"cmp"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// maxPipes bounds the writes without a copy that run at once. Linux gives all pipes of a user
	// 64 MiB (fs.pipe-user-pages-soft).
	maxPipes = 16
)

// refused is set when the system does not allow splicing, as with the seccomp filter of Podman.
var refused atomic.Bool

// Write is c.Write. If p lies in a frozen frame and c is a plain TCP connection, it passes the
// pages to the kernel instead of copying them.
func Write(c net.Conn, p []byte) (int, error) {
	tcp, ok := c.(*net.TCPConn)
	if !ok || len(p) < MinLent || refused.Load() || !lend(p) {
		return c.Write(p)
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}
	through, ok := takePipe()
	if !ok {
		return c.Write(p)
	}
	n, err := through.send(socket, p)
	through.release(n == len(p))
	if err != nil || n == len(p) {
		return n, err
	}
	rest, err := c.Write(p[n:])
	return n + rest, err
}

// pipe carries references to pages, from this process to a socket.
type pipe struct{ out, in int }

var pipes struct {
	sync.Mutex
	open int
	idle []pipe // all empty
}

func takePipe() (p pipe, ok bool) {
	pipes.Lock()
	defer pipes.Unlock()
	if last := len(pipes.idle) - 1; last >= 0 {
		p, pipes.idle = pipes.idle[last], pipes.idle[:last]
		return p, true
	}
	var ends [2]int
	if pipes.open == maxPipes || unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return p, false
	}
	p = pipe{ends[0], ends[1]}
	if _, err := unix.FcntlInt(uintptr(p.in), unix.F_SETPIPE_SZ, Size); err != nil {
		p.close()
		return p, false
	}
	pipes.open++
	return p, true
}

// release keeps an empty pipe for later. Any other pipe may have bytes of the last client.
func (p pipe) release(empty bool) {
	pipes.Lock()
	defer pipes.Unlock()
	if empty {
		pipes.idle = append(pipes.idle, p)
		return
	}
	p.close()
	pipes.open--
}

func (p pipe) close() {
	_ = unix.Close(p.in)
	_ = unix.Close(p.out)
}

// send returns how many bytes of b the socket has taken. Without an error, the caller can write the
// rest in the usual way.
func (p pipe) send(socket syscall.RawConn, b []byte) (sent int, err error) {
	pages := unix.Iovec{Base: &b[0]}
	pages.SetLen(len(b))
	piped, err := unix.Vmsplice(p.in, []unix.Iovec{pages}, unix.SPLICE_F_NONBLOCK)
	if err != nil {
		noteRefusal(err)
		return 0, nil
	}
	var failed error
	err = socket.Write(func(fd uintptr) (done bool) {
		for sent < piped {
			n, err := unix.Splice(p.out, nil, int(fd), nil, piped-sent, unix.SPLICE_F_NONBLOCK)
			switch {
			case err == unix.EINTR:
			case err == unix.EAGAIN:
				return false
			case noteRefusal(err):
				return true
			case err != nil || n == 0:
				failed = os.NewSyscallError("splice", cmp.Or(err, io.ErrNoProgress))
				return true
			default:
				sent += int(n)
			}
		}
		return true
	})
	return sent, cmp.Or(err, failed)
}

func noteRefusal(err error) bool {
	if err != unix.EPERM && err != unix.ENOSYS && err != unix.EINVAL {
		return false
	}
	refused.Store(true)
	return true
}
