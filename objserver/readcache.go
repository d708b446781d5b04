package objserver

import (
	"container/list"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"ostor/internal/base/frames"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
)

const (
	// frameBytes is the size of a frame. Frames begin at multiples of frameBytes in their block.
	// The last frame of a block may be shorter.
	frameBytes = frames.Size
	// minFrameBytes is the length of the shortest frame that is cached. Shorter frames would waste
	// most of their buffer.
	minFrameBytes = frameBytes / 2

	// A frame that was read within replaceAfter is not evicted for another frame. When clients
	// repeatedly read more than the cache can hold, the cache thus keeps one part of the data.
	// Otherwise it would evict every frame before its next read.
	replaceAfter = 10 * time.Second
	// A frame that nobody reads expires after keepPerFrame times the number of frames that the
	// cache can hold, which is 40 s for a GiB, but not before replaceAfter. A large cache keeps its
	// frames longer, because it takes longer to fill again.
	keepPerFrame = 40 * time.Millisecond
	forgetEvery  = 2 * time.Second

	// seenSets is the number of sets in the table of recently read frames, ReadCache.seen. That is
	// enough to remember reads of about 64 GiB.
	seenSets = 1 << 14
)

// ReadCache keeps frames: verified pieces of large objects. Reading one again costs neither a read
// of the file nor a checksum, and a socket can send it without a copy (package frames). All object
// servers and gateways of a process can share one.
//
// The bytes are in memory of this process, and never change while the frame exists. The page cache
// cannot do the same: the kernel may drop a verified page at any time, and read damaged bytes
// later.
//
// Readers look up the record of an object first. So they do not find frames of deleted objects.
//
// The cache takes over the buffer into which a frame was read, so filling it costs no copy. At its
// first read, a frame is cached only if there is free room, and if its whole object would fit into
// the cache.
type ReadCache struct {
	seed        maphash.Seed
	budget      int64
	forgetAfter time.Duration

	mu sync.Mutex
	// seen is a set-associative table with hashes of the frames that were read lately. One part of
	// a hash selects the set, and another part is stored. A set has several entries, because
	// otherwise two frames that are read alternately would evict each other.
	seen    [][4]uint32
	room    int // how many more frames fit; negative if Yield has taken more memory than was free
	frames  map[frameKey]*list.Element
	order   list.List // has *frame values, the most recently read first
	forgets bool      // a timer is running that will evict the expired frames
}

// frameKey identifies bytes that never change. Object and offset are not enough, because an id may
// be used again after its object was deleted. The new object then differs in time, size or
// checksum.
type frameKey struct {
	object  cluster.ObjectID
	created int64  // when the object was created, as Unix time in ms
	size    int64  // the size of the whole object
	crc     uint32 // the checksum of the whole object
	offset  int64  // where the frame begins in the object
}

// frame is up to 1 MiB of an object, which is in the read cache or is being read for it.
type frame struct {
	key    frameKey
	memory *frames.Frame
	// The bytes in the field "memory". It is set when the frame is added to the cache.
	data verified.Bytes
	read time.Time // when the frame was added or last read
	// The number of the frame's readers. Its memory may be freed only when there are none.
	readers int
	kept    bool // the frame is in the cache
}

// NewReadCache returns a cache that uses at most budget bytes of memory.
func NewReadCache(budget int64) *ReadCache {
	room := int(budget / frameBytes)
	return &ReadCache{seed: maphash.MakeSeed(), budget: budget, room: room, frames: make(map[frameKey]*list.Element),
		forgetAfter: max(replaceAfter, time.Duration(room)*keepPerFrame)}
}

// get returns a frame, or nil. The caller passes it to release after it has used the bytes.
func (c *ReadCache) get(key frameKey) *frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.frames[key]
	if e == nil {
		return nil
	}
	f := e.Value.(*frame)
	f.readers++
	f.read = time.Now()
	c.order.MoveToFront(e)
	return f
}

// has reports whether get would find a frame now.
func (c *ReadCache) has(key frameKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.frames[key] != nil
}

// release ends the use of a frame from get or admit. It frees the frame if the cache has not kept
// it.
func (c *ReadCache) release(f *frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.readers--
	if !f.kept {
		c.free(f)
	}
}

// admit decides whether the cache wants a frame that is about to be read from its file. If so, it
// reserves room and returns an empty frame, and otherwise nil. readBefore says that the same bytes
// were read lately.
//
// The caller gives the new frame memory and fills it. Then the caller must call keep if the bytes
// are right, and release in any case.
func (c *ReadCache) admit(key frameKey, readBefore bool) *frame {
	c.mu.Lock()
	defer c.mu.Unlock()

	// At its first read, a frame is wanted only if it evicts nothing, and if the cache is large
	// enough for its whole object. c.room is the number of frames that still fit.
	objectSize := key.size
	wantedAtFirstRead := c.room > 0 && objectSize <= c.budget
	if !readBefore && !wantedAtFirstRead {
		return nil
	}

	// If the cache is full, evict a frame that nobody has read for replaceAfter, or else give up.
	if c.room <= 0 && !c.remove(time.Now().Add(-replaceAfter)) {
		return nil
	}
	c.room--
	return &frame{key: key, readers: 1} // the caller is its first reader
}

// seenBefore reports whether a frame was read lately, and notes that it is read now.
func (c *ReadCache) seenBefore(key frameKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen = make([][4]uint32, seenSets)
	}

	// The low bits of the hash select a set, and its high half is the tag that stands for the
	// frame.
	hash := maphash.Comparable(c.seed, key)
	set := c.seen[hash%uint64(len(c.seen))][:]
	tag := uint32(hash >> 32)
	if slices.Contains(set, tag) {
		return true
	}

	// Insert the tag at the front, which pushes the oldest one out of the set.
	copy(set[1:], set)
	set[0] = tag
	return false
}

// keep adds a frame from admit to the cache. data is the verified content of the frame's memory.
func (c *ReadCache) keep(f *frame, data verified.Bytes) {
	frames.Freeze(f.memory) // the bytes will not change any more, so sockets may send them without a copy
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frames[f.key] != nil {
		return // another reader was faster
	}
	f.data = data
	f.kept = true
	f.read = time.Now()
	c.frames[f.key] = c.order.PushFront(f)

	// Start the timer that evicts expired frames, unless it is running.
	if !c.forgets {
		c.forgets = true
		time.AfterFunc(c.forgetAfter, c.forget)
	}
}

// Yield shrinks the cache by a number of bytes, so that others can use the memory, and evicts
// frames if necessary. A negative number lets the cache grow again. The number must be a multiple
// of the size of a frame.
func (c *ReadCache) Yield(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.room -= int(bytes / frameBytes)
	for more := true; more && c.room < 0; {
		more = c.remove(time.Now())
	}
}

// remove evicts the least recently read frame that nobody is reading now, unless it was read after
// notReadSince. It reports whether it has evicted a frame.
func (c *ReadCache) remove(notReadSince time.Time) bool {
	e := c.oldest(notReadSince)
	if e == nil {
		return false
	}
	f := c.order.Remove(e).(*frame)
	delete(c.frames, f.key)
	c.free(f)
	return true
}

// free frees the memory of a frame, which makes room for another one. The caller holds mu.
func (c *ReadCache) free(f *frame) {
	frames.Free(f.memory)
	c.room++
}

// oldest returns the least recently read frame that nobody is reading now. It returns nil if there
// is none, or if that frame was read after notReadSince.
func (c *ReadCache) oldest(notReadSince time.Time) *list.Element {
	for e := c.order.Back(); e != nil; e = e.Prev() {
		f := e.Value.(*frame)
		if f.read.After(notReadSince) {
			return nil
		}
		if f.readers == 0 {
			return e
		}
	}
	return nil
}

// forget evicts the frames that nobody has read for forgetAfter. It reschedules itself until the
// cache is empty, even after the servers were closed, because Go's garbage collector does not free
// frames.
func (c *ReadCache) forget() {
	for before, more := time.Now().Add(-c.forgetAfter), true; more; {
		c.mu.Lock() // lock for one frame at a time, because freeing a frame takes a system call
		more = c.remove(before)
		c.mu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgets = len(c.frames) > 0
	if c.forgets {
		time.AfterFunc(forgetEvery, c.forget)
	}
}

// Bytes returns the memory that the cache uses.
func (c *ReadCache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.frames)) * frameBytes
}
