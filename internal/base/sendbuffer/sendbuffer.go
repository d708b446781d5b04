// Package sendbuffer bounds how much the kernel keeps for a client that reads slowly. Without a
// bound, the kernel buffers up to 4 MiB for each TCP connection. A few hundred slow readers then
// keep the servers busy for seconds, and tie up a gigabyte of memory.
package sendbuffer

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent is how many unsent bytes the kernel may buffer for a connection. Bytes that are on
// their way to the client do not count, so connections over long distances stay fast.
const maxUnsent = 256 << 10

// Bound limits the unsent bytes of a TCP connection, which may be wrapped in TLS. It does nothing
// to other connections.
func Bound(c net.Conn) { set(c, maxUnsent) }

// Free removes the limit that [Bound] has set. A fast client costs less without the limit, because
// the server writes more at a time.
func Free(c net.Conn) { set(c, 0) }

// set limits the unsent bytes of a connection. A limit of 0 restores the system's default.
func set(c net.Conn, bytes int) {
	socket := Socket(c)
	if socket == nil {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			// This fails for a unix socket, which buffers little anyway.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
		})
	}
}

// Socket returns the socket of a connection, or nil.
func Socket(c net.Conn) syscall.Conn {
	for {
		switch t := c.(type) {
		case syscall.Conn:
			return t
		case interface{ NetConn() net.Conn }: // such as tls.Conn
			c = t.NetConn()
		case interface{ Raw() net.Conn }: // proxyproto.Conn
			c = t.Raw()
		default:
			return nil
		}
	}
}
