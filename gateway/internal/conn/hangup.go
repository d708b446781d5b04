package conn

import (
	"context"
	"net"

	"golang.org/x/sys/unix"

	"ostor/internal/base/sendbuffer"
)

// HungUp reports whether the client has closed the connection of the request with this context,
// even if some of its bytes are still unread. It costs a system call.
//
// If the client has hung up, HungUp cancels the context, and with it the calls to other servers
// that are under way. net/http would do so only after the whole body has been read.
func HungUp(ctx context.Context) bool {
	c, _ := ctx.Value(connKey{}).(net.Conn)
	socket := sendbuffer.Socket(c)
	if socket == nil {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	// If the server has closed the socket itself, Control fails without calling the function, and
	// the result stays true.
	hungUp := true
	_ = raw.Control(func(fd uintptr) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: pollPeerClosed}}
		const noWait = 0
		n, err := unix.Poll(poll, noWait)
		hungUp = err == nil && n > 0
	})
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok && hungUp {
		cancel()
	}
	return hungUp
}
