package rpc

import (
	"encoding/binary"
	"net"
	"runtime"
	"sync"
	"time"

	"ostor/internal/base/checksum"
)

// maxWaitingBytes limits the unwritten frames in an outbox. Above it, callers wait for a write
// before they add more.
const maxWaitingBytes = 1 << 20

// maxYields is how often a writer yields to other goroutines, so that they can add frames to its
// write.
const maxYields = 4

// outbox sends the frames of many calls on one connection. While one goroutine writes, the others
// add their frames. One of them writes all these frames next, with one system call.
type outbox struct {
	nc     net.Conn
	plain  bool          // payloads need no checksum, as in conn.plain
	within time.Duration // the timeout of a write

	write chan struct{} // a lock that is held during I/O: a send locks it. Take it before mu
	by    time.Time     // the write deadline that is set on nc; guarded by write

	mu     sync.Mutex
	buf    []byte // the frames that wait for the next write
	spare  []byte // a free buffer, which replaces buf at the next write
	failed error  // the error of the write that failed; nothing is sent after it
}

func newOutbox(c *conn, within time.Duration) outbox {
	return outbox{nc: c.rw, plain: c.plain, within: within, write: make(chan struct{}, 1)}
}

// begin locks the outbox until end, so that the caller can add all frames of a message in a row. It
// waits while the outbox is full. The result "first" reports whether the outbox is empty. The
// caller must pass that result to end.
func (o *outbox) begin() (first bool) {
	o.mu.Lock()
	for len(o.buf) > maxWaitingBytes && o.failed == nil {
		o.mu.Unlock()
		// o.write is a lock. Taking and releasing it waits for the current write.
		o.write <- struct{}{}
		<-o.write
		o.mu.Lock()
	}
	return len(o.buf) == 0
}

// add adds a frame to the outbox. The frame's payload consists of the bytes of "first", and then
// those of "payload". add copies both.
func (o *outbox) add(h header, first, payload []byte) {
	h.length = uint32(len(first) + len(payload))
	if !o.plain && h.length > 0 {
		h.flags |= flagPayloadCRC
	}
	var b [headerBytes]byte
	h.put(&b)
	// put has stored the checksum of the header at offset 12. Extend it over the payload.
	if h.flags&flagPayloadCRC != 0 {
		binary.LittleEndian.PutUint32(b[12:], checksum.Update(checksum.Update(h.crc, first), payload))
	}
	o.buf = append(append(append(o.buf, b[:]...), first...), payload...)
}

// addMessage adds the bytes of first, followed by those of b, as a message of one or more frames.
func (o *outbox) addMessage(h header, first, b []byte) {
	for len(first)+len(b) > MaxFrameBytes {
		n := MaxFrameBytes - len(first)
		more := h
		more.flags |= flagMore
		o.add(more, first, b[:n])
		first = nil
		b = b[n:]
	}
	o.add(h, first, b)
}

// end unlocks the outbox and sends the frames that were added. The parameter "first" is the result
// of begin. Only the goroutine that found the outbox empty writes, and its write includes the
// frames that others have added since. The other goroutines return at once. If the write fails,
// they learn it from the end of the connection.
func (o *outbox) end(first bool) error {
	if !first {
		err := o.failed
		o.mu.Unlock()
		return err
	}
	// Let other runnable goroutines add their frames. Stop as soon as a yield brings no new frame.
	for i, had := 0, 0; i < maxYields && had < len(o.buf); i++ {
		had = len(o.buf)
		o.mu.Unlock()
		runtime.Gosched()
		o.mu.Lock()
	}
	o.mu.Unlock()

	// Take the lock o.write, which waits for the previous write. Then take all frames that have
	// been added by then.
	o.write <- struct{}{}
	defer func() { <-o.write }()
	o.mu.Lock()
	b := o.buf
	err := o.failed
	o.buf = o.spare[:0]
	o.spare = nil
	o.mu.Unlock()

	if err == nil {
		// o.by is the present write deadline, and o.within the timeout of a write. To avoid setting
		// the deadline for every write, move it only if it is too near, and then a little further
		// than needed.
		if now := time.Now(); o.by.Before(now.Add(o.within)) {
			o.by = now.Add(o.within + slack(o.within))
			_ = o.nc.SetWriteDeadline(o.by)
		}
		_, err = o.nc.Write(b)
	}

	// Record the result, and keep the buffer for a later write unless it has grown large.
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failed = err
	if err != nil {
		_ = o.nc.Close() // makes the goroutine that reads the connection end all calls
	} else if cap(b) <= 4*keepBytes {
		o.spare = b
	}
	return err
}
