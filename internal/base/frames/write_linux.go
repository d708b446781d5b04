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
	// maxPipes limits how many zero-copy writes run at once, each of which needs a pipe. Linux
	// gives all pipes of a user 64 MiB (fs.pipe-user-pages-soft).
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

// Unread returns an upper bound on the bytes that the peer of c has not read yet.
func Unread(c *net.UnixConn) (n int, err error) {
	socket, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := socket.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	return n, cmp.Or(controlErr, err)
}

// splicer is a connection with a file descriptor, into which pages can be spliced.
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
	kernelPipe, ok := takePipe()
	if !ok {
		return writeCopies(c, header, p)
	}

	// Pass the pages into the pipe, and from there to the socket.
	piped := kernelPipe.fill(header, p)
	n, err := kernelPipe.send(socket, piped)
	complete := n == len(header)+len(p)
	kernelPipe.release(complete)
	if err != nil || complete {
		return n, err
	}

	// Copy the bytes that could not be spliced.
	headerSent := min(n, len(header))
	rest, err := writeCopies(c, header[headerSent:], p[n-headerSent:])
	return n + rest, err
}

// pipe carries references to pages, from this process to a socket.
// out is the descriptor of its read end, and in that of its write end.
type pipe struct{ out, in int }

// pipes counts the open pipes of the process, and keeps the idle ones for reuse.
var pipes struct {
	sync.Mutex
	open int
	idle []pipe // only empty pipes are kept
}

// takePipe returns an idle pipe, or opens a new one that can hold a whole frame. ok is false if
// there is none to be had.
func takePipe() (p pipe, ok bool) {
	pipes.Lock()
	defer pipes.Unlock()
	if last := len(pipes.idle) - 1; last >= 0 {
		p = pipes.idle[last]
		pipes.idle = pipes.idle[:last]
		return p, true
	}
	var ends [2]int
	if pipes.open == maxPipes || unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return p, false
	}
	p = pipe{ends[0], ends[1]} // the read end and the write end
	if _, err := unix.FcntlInt(uintptr(p.in), unix.F_SETPIPE_SZ, Size); err != nil {
		p.close()
		return p, false
	}
	pipes.open++
	return p, true
}

// release keeps an empty pipe for reuse. It closes any other pipe, which may still contain bytes
// that were meant for the last client.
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

// send moves the piped bytes from the pipe to the socket, and returns how many the socket has
// taken. If it took fewer and there is no error, the caller can write the rest in the usual way.
func (p pipe) send(socket syscall.RawConn, piped int) (sent int, err error) {
	var failed error
	err = socket.Write(func(fd uintptr) (done bool) {
		for sent < piped {
			n, err := unix.Splice(p.out, nil, int(fd), nil, piped-sent, unix.SPLICE_F_NONBLOCK)
			switch {
			case err == unix.EINTR: // try again
			case err == unix.EAGAIN:
				return false // the socket is full, so the runtime calls again when it has room
			case noteRefusal(err):
				return true // splicing is not allowed, so the caller copies the rest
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

// noteRefusal reports whether err means that the system does not allow splicing. If so, it turns
// splicing off for good.
func noteRefusal(err error) bool {
	if err != unix.EPERM && err != unix.ENOSYS && err != unix.EINVAL {
		return false
	}
	refused.Store(true)
	return true
}
