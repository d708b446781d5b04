// Package socket sends and receives small messages with few wake-ups.
//
// Each ordinary system call in Go wakes the runtime's monitor thread, which then polls the process
// every 20 µs until it is idle again. A server that is idle between two messages spends a tenth of
// its time on this. A call on a socket never blocks, so the runtime need not know about it, and
// this package makes raw calls instead.
//
// Now and then a connection still makes an ordinary call. A large transfer can keep a processor
// busy, and only the monitor thread preempts it so that other goroutines can run.
//
// The package runs no goroutines.
package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// quietBytes is how many bytes a connection reads, or writes, with raw system calls before it makes
// an ordinary one.
const quietBytes = 512 << 10

// Conn is a connection whose small reads and writes do not wake the runtime. Like any net.Conn, it
// is safe for concurrent use.
type Conn struct {
	net.Conn
	raw     syscall.RawConn // nil unless this is a TCP or unix connection
	tcp     *net.TCPConn    // nil unless this is a TCP connection
	in, out call
	// waiting says that the kernel may still be holding back bytes from a call of WriteMore.
	waiting atomic.Bool

	// out.mu guards these fields.
	expected int    // how many of the bytes promised to Expect are still to come
	gathered []byte // bytes that were written, but not sent yet
}

// call has the arguments and results of a system call. A Conn reuses one for each direction, so
// that reads and writes do not allocate.
type call struct {
	mu    sync.Mutex
	run   func(fd uintptr) (done bool) // makes the call for syscall.RawConn; false means "wait for the socket"
	quiet int                          // bytes that raw calls have moved since the last ordinary call
	p     []byte
	more  bool // the write comes from WriteMore
	n     int
	errno syscall.Errno
}

// Wrap returns a Conn for c. If c is not a TCP or unix connection, it only passes calls on.
func Wrap(c net.Conn) *Conn {
	s := &Conn{Conn: c}
	switch t := c.(type) {
	case *net.TCPConn:
		s.raw, _ = t.SyscallConn() // fails only for a nil connection
		s.tcp = t
	case *net.UnixConn:
		s.raw, _ = t.SyscallConn()
	}

	// Make the callbacks for reads and writes once, so that no call allocates. After EAGAIN they
	// return false, and the runtime calls them again when the socket is ready.
	s.in.run = func(fd uintptr) bool {
		s.in.n, s.in.errno = receive(fd, s.in.p)
		return s.in.errno != syscall.EAGAIN
	}
	s.out.run = func(fd uintptr) bool {
		s.out.errno = 0
		for s.out.n < len(s.out.p) && s.out.errno == 0 {
			var n int
			n, s.out.errno = send(fd, s.out.p[s.out.n:], s.out.more)
			s.out.n += n
		}
		return s.out.errno != syscall.EAGAIN
	}
	return s
}

// NetConn returns the wrapped connection, so that callers can reach its socket.
func (s *Conn) NetConn() net.Conn { return s.Conn }

// Read implements net.Conn. It first sends the bytes that [Conn.WriteMore] has held back, because
// the peer may need them before it answers.
func (s *Conn) Read(p []byte) (int, error) {
	// The Load avoids the more costly Swap in the usual case, in which no bytes are held back.
	if s.waiting.Load() && s.waiting.Swap(false) {
		// Flush the bytes that WriteMore has left in the kernel. TCP_NODELAY is set already, but
		// setting it again sends them. If that fails, the read below reports the error.
		_ = s.tcp.SetNoDelay(true)
	}
	// s.raw is nil unless the connection uses TCP or a Unix socket.
	if s.raw == nil {
		return s.Conn.Read(p)
	}
	// c holds the arguments and results of a raw read, and is reused so that reads do not allocate.
	// An empty read, and one after quietBytes of raw reads, go through package net instead.
	c := &s.in
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.needsOrdinary(p) {
		return s.Conn.Read(p)
	}
	// c.run makes the system call. It reads into c.p, and stores the number of bytes in c.n.
	c.p = p
	c.n = 0
	err := s.result("read", c, s.raw.Read(c.run))
	if err == nil && c.n == 0 {
		err = io.EOF
	}
	return c.n, err
}

// Write implements net.Conn.
func (s *Conn) Write(p []byte) (int, error) {
	const more = false
	return s.write(p, more)
}

// WriteMore is like Write, for bytes that more bytes will probably follow at once. The kernel holds
// them back and sends them in one packet with the next write, so the peer wakes up only once. If no
// write follows, they are sent at the next Read or Close, or after 200 ms.
func (s *Conn) WriteMore(p []byte) (int, error) {
	canHoldBack := s.tcp != nil // only TCP can hold bytes back
	n, err := s.write(p, canHoldBack)
	s.waiting.Store(canHoldBack)
	return n, err
}

// write sends p, or adds it to the buffer while bytes promised to Expect are outstanding. If more
// is set, the kernel may hold p back for the next write.
func (s *Conn) write(p []byte, more bool) (int, error) {
	if s.raw == nil {
		return s.Conn.Write(p)
	}
	s.waiting.Store(false)
	s.out.mu.Lock()
	defer s.out.mu.Unlock()
	if s.expected > 0 {
		return s.gatherLocked(p)
	}
	return s.writeLocked(p, more)
}

// writeLocked sends p, with raw system calls if possible. The caller must have locked s.out.mu.
func (s *Conn) writeLocked(p []byte, more bool) (int, error) {
	c := &s.out
	if c.needsOrdinary(p) {
		return s.Conn.Write(p)
	}
	c.p = p
	c.n = 0
	c.more = more
	err := s.result("write", c, s.raw.Write(c.run))
	return c.n, err
}

// needsOrdinary reports whether p must go through an ordinary system call, because it is empty or
// would exceed quietBytes. If so, the count of quiet bytes starts again.
func (c *call) needsOrdinary(p []byte) bool {
	if len(p) > 0 && c.quiet+len(p) <= quietBytes {
		return false
	}
	c.quiet = 0
	return true
}

// result finishes a call, and returns its error in the form that package net would use. err is the
// error of waiting for the socket to become ready.
func (s *Conn) result(op string, c *call, err error) error {
	c.p = nil
	c.quiet += c.n
	if opErr, ok := err.(*net.OpError); ok { //nolint:errorlint // package net returns it unwrapped
		opErr.Op = op
	}
	if err != nil || c.errno == 0 {
		return err
	}
	return &net.OpError{Op: op, Net: s.LocalAddr().Network(), Source: s.LocalAddr(), Addr: s.RemoteAddr(),
		Err: os.NewSyscallError(op, c.errno)}
}
