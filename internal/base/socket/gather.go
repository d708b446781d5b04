package socket

import "sync"

// gatherBytes is the size of the buffer that joins writes. It holds eight full TLS records, and a
// short one.
const gatherBytes = 132 << 10

var gatherBuffers = sync.Pool{New: func() any { return new([gatherBytes]byte) }}

// Expect promises that writes of at least n bytes in total follow at once. The connection joins
// them into fewer system calls. When the write of the last promised byte returns, all bytes have
// been sent. This is for TLS, which writes each 16 KiB on its own.
func (s *Conn) Expect(n int) {
	s.out.mu.Lock()
	defer s.out.mu.Unlock()
	s.expected = n
}

// gatherLocked appends p to the buffer. It sends the buffer when that is full, or when all bytes
// promised to Expect have arrived.
func (s *Conn) gatherLocked(p []byte) (int, error) {
	if s.gathered == nil {
		s.gathered = gatherBuffers.Get().(*[gatherBytes]byte)[:0]
	}
	s.expected -= len(p)
	var err error
	for rest := p; len(rest) > 0 && err == nil; {
		n := min(len(rest), gatherBytes-len(s.gathered))
		s.gathered = append(s.gathered, rest[:n]...)
		rest = rest[n:]
		// If bytes are left over, the buffer is full. s.expected counts the promised bytes that
		// have not arrived yet.
		if len(rest) > 0 || s.expected <= 0 {
			const more = false // the kernel must not hold these bytes back
			_, err = s.writeLocked(s.gathered, more)
			s.gathered = s.gathered[:0]
		}
	}

	// After the last promised byte or an error, return the buffer to the pool.
	if err != nil || s.expected <= 0 {
		gatherBuffers.Put((*[gatherBytes]byte)(s.gathered[:gatherBytes]))
		s.gathered = nil
		s.expected = 0
	}
	if err != nil {
		return 0, err
	}
	return len(p), nil
}
