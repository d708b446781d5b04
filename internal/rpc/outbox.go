package rpc

import (
	"encoding/binary"
	"net"
	"runtime"
	"sync"
	"time"

	"ostor/internal/base/checksum"
)

// maxWaitingBytes is the size from which new frames wait until the others are written.
const maxWaitingBytes = 1 << 20

// maxYields is how often a write lets other goroutines run first.
const maxYields = 4

// outbox sends the frames of many calls on one connection. While one goroutine writes, the others
// add their frames. One of them writes all these frames next, with one system call.
type outbox struct {
	nc     net.Conn
	plain  bool // see conn
	within time.Duration

	write chan struct{} // lock, capacity 1: held during I/O; comes before mu
	by    time.Time     // the deadline that is set; guarded by write

	mu     sync.Mutex
	buf    []byte // frames that wait
	spare  []byte // an empty buffer for the next ones
	failed error  // of a write; nothing is sent after it
}

func newOutbox(c *conn, within time.Duration) outbox {
	return outbox{nc: c.rw, plain: c.plain, within: within, write: make(chan struct{}, 1)}
}

// begin lets the caller add frames, until end. No other goroutine can add frames meanwhile. So all
// frames of a message lie together.
func (o *outbox) begin() (first bool) {
	o.mu.Lock()
	for len(o.buf) > maxWaitingBytes && o.failed == nil {
		o.mu.Unlock()
		o.write <- struct{}{} // wait for the current write
		<-o.write
		o.mu.Lock()
	}
	return len(o.buf) == 0
}

// add adds a frame. The payload consists of first and payload, which are not kept.
func (o *outbox) add(h header, first, payload []byte) {
	h.length = uint32(len(first) + len(payload))
	if !o.plain && h.length > 0 {
		h.flags |= flagPayloadCRC
	}
	var b [headerBytes]byte
	h.put(&b)
	if h.flags&flagPayloadCRC != 0 {
		binary.LittleEndian.PutUint32(b[12:], checksum.Update(checksum.Update(h.crc, first), payload))
	}
	o.buf = append(append(append(o.buf, b[:]...), first...), payload...)
}

// addMessage adds first and b as a message of one or more frames.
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

// end sends the frames that were added. first is the result of begin: the goroutine that added the
// first frame after a write does the next one. The others return at once. They learn of a failure
// by the end of the connection.
func (o *outbox) end(first bool) error {
	if !first {
		err := o.failed
		o.mu.Unlock()
		return err
	}
	// Goroutines that are ready can add their frames, as long as some do.
	for i, had := 0, 0; i < maxYields && had < len(o.buf); i++ {
		had = len(o.buf)
		o.mu.Unlock()
		runtime.Gosched()
		o.mu.Lock()
	}
	o.mu.Unlock()
	o.write <- struct{}{}
	defer func() { <-o.write }()
	o.mu.Lock()
	b := o.buf
	err := o.failed
	o.buf = o.spare[:0]
	o.spare = nil
	o.mu.Unlock()
	if err == nil {
		if now := time.Now(); o.by.Before(now.Add(o.within)) {
			o.by = now.Add(o.within + slack(o.within))
			_ = o.nc.SetWriteDeadline(o.by)
		}
		_, err = o.nc.Write(b)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failed = err
	if err != nil {
		_ = o.nc.Close() // so that the reader ends all calls
	} else if cap(b) <= 4*keepBytes {
		o.spare = b
	}
	return err
}
