//go:build !linux

package frames

import (
	"errors"
	"net"
	"sync"
)

var free = sync.Pool{New: func() any { return new(Frame) }}

// Alloc returns a frame.
func Alloc() *Frame { return free.Get().(*Frame) }

// Freeze does nothing, because only Linux sends frames without a copy.
func Freeze(*Frame) {}

// Free ends the use of a frame.
func Free(f *Frame) { free.Put(f) }

// Bytes returns 0, because all frames are in the heap.
func Bytes() int64 { return 0 }

// Write is c.Write.
func Write(c net.Conn, p []byte) (int, error) { return c.Write(p) }

// Lend writes header and p in the ordinary way, because only Linux sends frames without a copy.
func Lend(c *net.UnixConn, header, p []byte) error {
	_, err := writeCopies(c, header, p)
	return err
}

// Unread returns errors.ErrUnsupported.
func Unread(*net.UnixConn) (int, error) { return 0, errors.ErrUnsupported }

// IsLent returns false, because the kernel never refers to a frame on this system.
func IsLent(*Frame) bool { return false }

// Regain does nothing, because [Lend] copies the bytes on this system.
func Regain(*Frame) {}
