// Package socket sends and receives small messages with few wake-ups.
//
// Each system call that Go makes wakes the monitor thread of its runtime, which then looks at the
// process every 20 µs until that is idle again. A server that is idle between two messages spends a
// tenth of its time on this. But a call on a socket never blocks, so the runtime need not know.
//
// Now and then a connection makes an ordinary call. A large transfer can keep a processor busy, and
// only the monitor gives others a turn.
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

// quietBytes is how much a connection reads, or writes, between two ordinary calls.
const quietBytes = 512 << 10

// Conn is a connection whose small reads and writes do not wake the runtime. Like others, it is
// safe for concurrent use.
type Conn struct {
	net.Conn
	raw     syscall.RawConn // nil = not a socket
	tcp     *net.TCPConn    // nil = another kind
	in, out call
	waiting atomic.Bool // the kernel keeps bytes back: see WriteMore

	// See Expect. out.mu guards these.
	expected int
	gathered []byte
}

// call has the arguments and results of a system call. So it needs no allocation.
type call struct {
	mu    sync.Mutex
	run   func(fd uintptr) (done bool)
	quiet int // bytes since the last ordinary call
	p     []byte
	more  bool
	n     int
	errno syscall.Errno
}

// Wrap returns a Conn for c. If c is not a TCP or unix connection, it only passes calls on.
func Wrap(c net.Conn) *Conn {
	s := &Conn{Conn: c}
	switch t := c.(type) {
	case *net.TCPConn:
		s.raw, _ = t.SyscallConn() // fails only for nil
		s.tcp = t
	case *net.UnixConn:
		s.raw, _ = t.SyscallConn()
	}
	s.in.run = func(fd uintptr) bool {
		s.in.n, s.in.errno = receive(fd, s.in.p)
		return s.in.errno != syscall.EAGAIN
	}
	s.out.run = func(fd uintptr) bool {
		var n int
		for s.out.errno = 0; s.out.n < len(s.out.p) && s.out.errno == 0; s.out.n += n {
			n, s.out.errno = send(fd, s.out.p[s.out.n:], s.out.more)
		}
		return s.out.errno != syscall.EAGAIN
	}
	return s
}

// NetConn lets others find the socket.
func (s *Conn) NetConn() net.Conn { return s.Conn }

func (s *Conn) Read(p []byte) (int, error) {
	if s.waiting.Load() && s.waiting.Swap(false) {
		_ = s.tcp.SetNoDelay(true) // as it is already, but this sends the bytes. The read tells of a failure.
	}
	if s.raw == nil {
		return s.Conn.Read(p)
	}
	c := &s.in
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.needsOrdinary(p) {
		return s.Conn.Read(p)
	}
	c.p = p
	c.n = 0
	err := s.result("read", c, s.raw.Read(c.run))
	if err == nil && c.n == 0 {
		err = io.EOF
	}
	return c.n, err
}

func (s *Conn) Write(p []byte) (int, error) { return s.write(p, false) }

// WriteMore is Write for bytes that others will probably follow at once. The kernel sends them in
// one packet with those, so the peer wakes up only once. Otherwise it sends them with the next Read
// or Close, or after 200 ms.
func (s *Conn) WriteMore(p []byte) (int, error) {
	n, err := s.write(p, s.tcp != nil)
	s.waiting.Store(s.tcp != nil)
	return n, err
}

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

func (c *call) needsOrdinary(p []byte) bool {
	if len(p) > 0 && c.quiet+len(p) <= quietBytes {
		return false
	}
	c.quiet = 0
	return true
}

// result ends a call, and returns its error as package net would. err is the error of its wait.
func (s *Conn) result(op string, c *call, err error) error {
	c.p = nil
	c.quiet += c.n
	if waiting, ok := err.(*net.OpError); ok { //nolint:errorlint // package net returns it unwrapped
		waiting.Op = op
	}
	if err != nil || c.errno == 0 {
		return err
	}
	return &net.OpError{Op: op, Net: s.LocalAddr().Network(), Source: s.LocalAddr(), Addr: s.RemoteAddr(),
		Err: os.NewSyscallError(op, c.errno)}
}
