//go:build !linux

package conn

import "golang.org/x/sys/unix"

const pollPeerClosed = unix.POLLHUP
