package rpc

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// A full disk may have no room for the file of a socket. Then the server listens under the same
// name in the abstract namespace, and clients look there when the file is missing. That namespace
// has no permissions, so each side checks which user runs the other side.

// listenAbstract listens in the abstract namespace, as a substitute for the socket file at path.
func listenAbstract(ctx context.Context, path string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "unix", "@"+path)
	if err != nil {
		return nil, err
	}
	return abstractListener{l, path}, nil
}

// abstractListener is a listener in the abstract namespace that checks the user of each client.
type abstractListener struct {
	net.Listener
	path string
}

// Accept returns the next connection that passes checkUser. It closes the connections that fail.
func (l abstractListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || checkUser(c, l.path) == nil {
			return c, err
		}
		_ = c.Close()
	}
}

// dialAbstract connects to a listener of listenAbstract.
func dialAbstract(ctx context.Context, path string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "unix", "@"+path)
	if err != nil {
		return nil, err
	}
	if err := checkUser(c, path); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// checkUser returns nil if the process at the other end could have used a socket file at path: it
// belongs to root, or to the owner of the directory.
func checkUser(c net.Conn, path string) error {
	var dir unix.Stat_t
	if err := unix.Lstat(filepath.Dir(path), &dir); err != nil {
		return err
	}
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var peer *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) {
		peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err := errors.Join(controlErr, err); err != nil {
		return err
	}
	if peer.Uid != 0 && peer.Uid != dir.Uid {
		return os.ErrPermission
	}
	return nil
}
