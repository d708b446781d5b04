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
	if !ok || len(p) < MinLent || refused.Load() || !lend(p, frozen) {
		return c.Write(p)
	}
	return splice(tcp, nil, p)
}

// Lend writes a short header and p to a process of ostor on this host. If p lies in a frame, that
// process gets the pages themselves. So p must not change before [Regain] or [Free].
func Lend(c *net.UnixConn, header, p []byte) (err error) {
	if len(p) < MinLent || refused.Load() || !lend(p, used) {
		_, err = writeCopies(c, header, p)
	} else {
		_, err = splice(c, header, p)
	}
	return err
}

// Unread returns how many bytes the peer of c has not read yet, or more.
func Unread(c *net.UnixConn) (n int, err error) {
	socket, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	ended := socket.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	return n, cmp.Or(ended, err)
}

// splicer is a connection of the kernel.
type splicer interface {
	io.Writer
	syscall.Conn
}

// splice writes header and p. It does not copy p, as far as that is possible.
func splice(c splicer, header, p []byte) (int, error) {
	socket, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	through, ok := takePipe()
	if !ok {
		return writeCopies(c, header, p)
	}
	n, err := through.send(socket, through.fill(header, p))
	complete := n == len(header)+len(p)
	through.release(complete)
	if err != nil || complete {
		return n, err
	}
	ofHeader := min(n, len(header))
	rest, err := writeCopies(c, header[ofHeader:], p[n-ofHeader:])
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

// fill puts a copy of header and the pages of b into the pipe. It returns how many bytes of them
// the pipe has taken.
func (p pipe) fill(header, b []byte) int {
	if len(header) > 0 {
		if n, _ := unix.Write(p.in, header); n < len(header) {
			return max(n, 0)
		}
	}
	pages := unix.Iovec{Base: &b[0]}
	pages.SetLen(len(b))
	n, err := unix.Vmsplice(p.in, []unix.Iovec{pages}, unix.SPLICE_F_NONBLOCK)
	if err != nil {
		noteRefusal(err)
		return len(header)
	}
	return len(header) + n
}

// send returns how many of the piped bytes the socket has taken. Without an error, the caller can
// write the rest in the usual way.
func (p pipe) send(socket syscall.RawConn, piped int) (sent int, err error) {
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
