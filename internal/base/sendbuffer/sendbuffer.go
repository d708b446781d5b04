// Package sendbuffer bounds how much the kernel keeps for a client that reads slowly. Without a
// bound, it takes up to 4 MiB for each TCP connection. Then a few hundred slow readers keep the
// servers busy for seconds, and a gigabyte of memory waits with them.
package sendbuffer

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// most is how many bytes the kernel takes that it has not sent yet. Connections over long distances
// stay fast: bytes on their way to the client don't count.
const most = 256 << 10

// Bound sets the bound of a TCP connection, which may be below TLS. It does nothing to others.
func Bound(c net.Conn) { set(c, most) }

// Free removes the bound. A fast client costs less without it, because the server writes more at a
// time.
func Free(c net.Conn) { set(c, 0) }

func set(c net.Conn, bytes int) {
	socket := Socket(c)
	if socket == nil {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // it fails for a unix socket, which takes little anyway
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
