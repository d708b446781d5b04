package conn

import (
	"context"
	"net"

	"golang.org/x/sys/unix"

	"ostor/internal/base/sendbuffer"
)

// HungUp reports whether the client of the request with this context has closed its connection,
// also if bytes before that end are unread. It costs a system call. If so, it ends the context, as
// net/http does once it has read the body. That also ends the calls that are under way.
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
	hungUp := true // Control fails if this side has closed it
	_ = raw.Control(func(fd uintptr) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: pollPeerClosed}}
		n, err := unix.Poll(poll, 0)
		hungUp = err == nil && n > 0
	})
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok && hungUp {
		cancel()
	}
	return hungUp
}
