// Package frames provides the buffers of 1 MiB through which large objects pass.
//
// On Linux, frames are outside of the Go heap, where the garbage collector would let twice as much
// garbage grow beside them. Two of them share a huge page, and free ones go back to the system
// within seconds. Elsewhere they are ordinary memory.
//
// # Sending without a copy
//
// A socket can send a frozen frame without a copy. The kernel then refers to its pages long after
// the write has returned, and does not report when it is done. Even a TCP acknowledgement proves
// nothing: a peer on this host has the same pages in its queue, and may splice them on. So [Free]
// gives such pages to the kernel instead of using them again. Unlike the pages of sendfile, they
// never change and are never read from a file again: the peer gets the bytes that were verified.
//
// [Write] recognises a frame by its address. The writers between a file and the socket therefore
// need not know about frames, and a writer that encrypts or copies simply passes other memory on.
//
// A unix socket to another process of ostor is different: the socket reports how much its peer has
// not read yet, and that peer copies what it reads. So the owner of a frame can [Lend] it, and
// [Regain] it once the peer has read it.
//
// # Goroutines and locks
//
// A timer runs while any free frame still has memory. The package has one lock for frames and one
// for pipes, and never holds both.
package frames

import (
	"io"
	"net"
)

// Size is the size of a frame.
const Size = 1 << 20

// MinLent is the smallest write that [Write] and [Lend] send without a copy. For fewer bytes,
// copying is cheaper.
const MinLent = 128 << 10

// Frame is memory from [Alloc], aligned for direct I/O. Its initial content is undefined.
type Frame [Size]byte

// writeCopies writes header and p in the ordinary way, with one system call if possible.
func writeCopies(c io.Writer, header, p []byte) (int, error) {
	n, err := (&net.Buffers{header, p}).WriteTo(c)
	return int(n), err
}
