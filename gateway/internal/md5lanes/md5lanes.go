// Package md5lanes computes the MD5 of long streams beside the goroutines that receive them.
//
// MD5 is a chain of dependent steps, so nothing makes one stream faster than a processor that does
// nothing else. But with AVX-512 that processor hashes 16 streams in about the same time. A
// [Stream] therefore copies its bytes to a queue, and the workers of its [Group] take one buffer
// from each of several queues. The workers start on a queue only when it is due, which means that
// it is half full or that its stream has ended. The other queues have filled meanwhile.
//
// # Guarantees
//
//   - A stream never waits for the bytes of another one.
//   - The memory of a group is bounded. A stream that gets no buffer hashes its bytes itself.
//
// # Goroutines and locks
//
// A group has at most one worker for each processor. Workers never wait, and end when no queue is
// due. [Stream.Close] waits until the workers have hashed all bytes of the stream. The only lock is
// Group.mu.
package md5lanes

import (
	"crypto/md5"
	"encoding"
	"hash"
	"runtime"
	"slices"
	"sync"
)

const (
	maxLanes    = 16
	bufferBytes = 128 << 10
	maxQueued   = 16 // the most buffers in the queue of one stream
)

type buffer [bufferBytes]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// Group hashes streams together. It is safe for concurrent use.
type Group struct {
	lanes, maxWorkers int

	mu      sync.Mutex
	room    int       // how many more buffers the streams may take
	ready   []*Stream // the streams with queued buffers that no worker is hashing, in order of arrival
	due     int       // how many streams have a queue that the workers must empty
	workers int
}

// NewGroup returns a group whose queues hold at most memory bytes.
func NewGroup(memory int64) *Group {
	return &Group{lanes: lanes(), maxWorkers: runtime.GOMAXPROCS(0), room: int(memory / bufferBytes)}
}

// Stream is a hash.Hash for one goroutine.
type Stream struct {
	g *Group
	// The field "digest" may be used only by the workers while the queue is not empty.
	digest digest
	state  []byte // the workers' scratch space for the marshalled digest

	filling *buffer // the buffer that Write is filling, not yet queued; may be nil
	filled  int     // how many bytes are in the buffer s.filling
	size    int64   // how many bytes were written in all

	// Group.mu guards the following fields.
	queue   []*buffer
	due     bool      // the workers must run until this queue is empty
	wakeAt  int       // The writer waits until the queue has shrunk to wakeAt buffers.
	shorter sync.Cond // signalled when the queue has shrunk to wakeAt
}

type digest interface {
	hash.Hash
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}

// New returns an empty stream, which the caller must close.
func (g *Group) New() *Stream {
	s := &Stream{g: g, digest: md5.New().(digest)}
	s.shorter.L = &g.mu
	return s
}

// Write implements hash.Hash. It copies p into buffers, which it queues for the workers. If the
// stream gets no buffer, Write hashes the bytes itself. It does not keep p.
func (s *Stream) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		// The variable "at" is the offset in the current block of bufferBytes. Each block goes
		// wholly into a buffer, or wholly into the digest.
		at := int(s.size % bufferBytes)
		if at == 0 {
			s.takeBuffer()
		}
		n := min(len(rest), bufferBytes-at)
		if s.filling == nil {
			s.digest.Write(rest[:n])
		} else {
			s.filled += copy(s.filling[at:], rest)
			if s.filled == bufferBytes {
				s.enqueue()
			}
		}
		rest = rest[n:]
		s.size += int64(n)
	}
	return len(p), nil
}

// takeBuffer gets a new buffer for s.filling. If the group has none to spare, it waits until the
// stream's queue is empty, and tries again. s.filling may stay nil. The queue is then empty, so
// Write can use the digest directly.
func (s *Stream) takeBuffer() {
	g := s.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.room == 0 {
		s.waitLocked(0)
	}
	if g.room > 0 {
		g.room--
		s.filling = buffers.Get().(*buffer)
	}
}

// enqueue queues the full buffer s.filling. If that fills the queue, enqueue waits until half of
// the queued buffers are hashed.
func (s *Stream) enqueue() {
	g := s.g
	g.mu.Lock()
	defer g.mu.Unlock()
	s.queue = append(s.queue, s.filling)
	s.filling = nil
	s.filled = 0

	// The first buffer makes the stream visible to running workers. A half-full queue makes sure
	// that a worker runs.
	switch len(s.queue) {
	case 1:
		g.ready = append(g.ready, s)
	case maxQueued / 2:
		s.hurryLocked()
	case maxQueued:
		s.waitLocked(maxQueued / 2)
	}
}

// waitLocked has the workers hash the stream's queue, and waits until at most n buffers are left in
// it. The caller holds the group's mutex.
func (s *Stream) waitLocked(n int) {
	s.wakeAt = n
	for len(s.queue) > n {
		s.hurryLocked()
		s.shorter.Wait()
	}
}

// hurryLocked tells the workers to run until this stream's queue is empty. It starts another worker
// if the running workers cannot hash all streams with that demand at once. The queue must not be
// empty, and the caller holds the group's mutex.
func (s *Stream) hurryLocked() {
	if s.due {
		return
	}
	g := s.g
	s.due = true
	g.due++
	if g.due > g.workers*g.lanes && g.workers < g.maxWorkers {
		g.workers++
		go g.work()
	}
}

// Close hashes all bytes that wait, and gives their memory back. Sum still works after it.
func (s *Stream) Close() {
	g := s.g
	g.mu.Lock()
	// Wait for the workers to empty the queue.
	s.waitLocked(0)
	if s.filling != nil {
		g.room++
	}
	g.mu.Unlock()

	// Hash the last, partly filled buffer here.
	if s.filling != nil {
		s.digest.Write(s.filling[:s.filled])
		buffers.Put(s.filling)
		s.filling = nil
		s.filled = 0
	}
}

// Sum implements hash.Hash.
func (s *Stream) Sum(b []byte) []byte {
	s.Close()
	return s.digest.Sum(b)
}

// Reset implements hash.Hash.
func (s *Stream) Reset() {
	s.Close()
	s.digest.Reset()
	s.size = 0
}

// Size implements hash.Hash.
func (s *Stream) Size() int { return md5.Size }

// BlockSize implements hash.Hash.
func (s *Stream) BlockSize() int { return md5.BlockSize }

// lane is the first buffer of a queue, while a worker hashes it.
type lane struct {
	stream *Stream
	data   *buffer
}

// work is the loop of a worker. It takes the first buffer of several streams, and hashes them
// together. It ends when the other workers are enough for the streams that must be hashed soon
// (g.due), or when no buffer waits.
func (g *Group) work() {
	batch := make([]lane, 0, maxLanes)

	// The Go scheduler runs this new goroutine before others that wait. Yield, so that other
	// writers can first queue buffers for the free lanes.
	runtime.Gosched()
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.due > (g.workers-1)*g.lanes && len(g.ready) > 0 {
		batch = batch[:0]
		for _, s := range g.ready[:min(len(g.ready), g.lanes)] {
			batch = append(batch, lane{s, s.queue[0]})
		}
		g.ready = slices.Delete(g.ready, 0, len(batch))
		g.mu.Unlock()
		hashTogether(batch)
		g.mu.Lock()
		for _, l := range batch {
			l.stream.dequeueLocked()
		}
	}
	g.workers--
}

// dequeueLocked frees the first buffer of the queue after a worker has hashed it. It offers the
// stream to the workers again if more buffers wait, and wakes the writer if the queue is short
// enough.
func (s *Stream) dequeueLocked() {
	g := s.g
	buffers.Put(s.queue[0])
	g.room++
	s.queue = slices.Delete(s.queue, 0, 1)
	if len(s.queue) > 0 {
		g.ready = append(g.ready, s)
	} else if s.due {
		s.due = false
		g.due--
	}
	if len(s.queue) == s.wakeAt {
		s.shorter.Signal()
	}
}
