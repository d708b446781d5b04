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
	// frameBytes is the size of a frame. Frames begin at multiples of it in their block, and end
	// with the block.
	frameBytes = frames.Size
	// minFrameBytes is the length from which a frame is kept. Shorter ones would waste most of
	// their buffer.
	minFrameBytes = frameBytes / 2

	// A frame that was read within replaceAfter is not replaced by others. So when clients read
	// more than the cache can hold, over and over, it keeps one part of it instead of replacing
	// everything before it is read again.
	replaceAfter = 10 * time.Second
	// A frame that nobody reads gives its memory back after replaceAfter, or after this time for
	// each frame of a larger cache: 40 s for a GiB. A large cache takes longer to fill again.
	keepPerFrame = 40 * time.Millisecond
	forgetEvery  = 2 * time.Second

	// seenSets is the size of ReadCache.seen, which covers about 64 GiB.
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
// The cache takes the buffer into which a frame was read, so filling it costs no copy. A frame that
// is read for the first time needs free room, and an object that the cache could hold.
type ReadCache struct {
	seed        maphash.Seed
	budget      int64
	forgetAfter time.Duration

	mu sync.Mutex
	// seen has hashes of frames that were read. Another part of the same hash is the index. Each
	// index has several, or two frames that are read in turns would keep each other out.
	seen    [][4]uint32
	room    int // number of frames that may be added; negative if more has been yielded
	frames  map[frameKey]*list.Element
	order   list.List // of *frame; the one that was read last is in front
	forgets bool      // a timer will call forget
}

// frameKey names bytes that never change. The id alone would do so, but an id may be used again
// after its object was deleted. Then time, size or checksum differ.
type frameKey struct {
	object  cluster.ObjectID
	created int64
	size    int64
	crc     uint32
	offset  int64 // in the object
}

type frame struct {
	key     frameKey
	memory  *frames.Frame
	data    verified.Bytes // in memory, once the frame is kept
	read    time.Time      // when it was added or read last
	readers int            // the memory may be freed only when there are none
	kept    bool           // the frame is in the cache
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

func (c *ReadCache) release(f *frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.readers--
	if !f.kept {
		c.free(f)
	}
}

// admit is called before a frame is read from its file. again is the result of seenBefore. If the
// cache wants the frame, the caller gives it memory, fills that, calls keep if the bytes are right,
// and then release.
func (c *ReadCache) admit(key frameKey, again bool) *frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !again && (c.room <= 0 || key.size > c.budget) {
		return nil
	}
	if c.room <= 0 && !c.remove(time.Now().Add(-replaceAfter)) {
		return nil
	}
	c.room--
	return &frame{key: key, readers: 1}
}

// seenBefore reports whether a frame was read lately, and notes that it is read now.
func (c *ReadCache) seenBefore(key frameKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen = make([][4]uint32, seenSets)
	}
	h := maphash.Comparable(c.seed, key)
	last := c.seen[h%uint64(len(c.seen))][:]
	tag := uint32(h >> 32)
	if slices.Contains(last, tag) {
		return true
	}
	copy(last[1:], last)
	last[0] = tag
	return false
}

// keep adds a frame from admit whose memory has the data.
func (c *ReadCache) keep(f *frame, data verified.Bytes) {
	frames.Freeze(f.memory)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frames[f.key] != nil {
		return // another reader was faster
	}
	f.data = data
	f.kept = true
	f.read = time.Now()
	c.frames[f.key] = c.order.PushFront(f)
	if !c.forgets {
		c.forgets = true
		time.AfterFunc(c.forgetAfter, c.forget)
	}
}

// Yield leaves a number of bytes of the budget to others, and frees frames if it must. A negative
// number takes them back. It must be a multiple of the size of a frame.
func (c *ReadCache) Yield(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.room -= int(bytes / frameBytes)
	for more := true; more && c.room < 0; {
		more = c.remove(time.Now())
	}
}

// remove frees the oldest frame. It returns false if there is none.
func (c *ReadCache) remove(before time.Time) bool {
	e := c.oldest(before)
	if e == nil {
		return false
	}
	f := c.order.Remove(e).(*frame)
	delete(c.frames, f.key)
	c.free(f)
	return true
}

func (c *ReadCache) free(f *frame) {
	frames.Free(f.memory)
	c.room++
}

// oldest returns the frame that was not read for the longest time, or nil if it was read after
// before. It passes frames that slow clients are still reading.
func (c *ReadCache) oldest(before time.Time) *list.Element {
	for e := c.order.Back(); e != nil; e = e.Prev() {
		f := e.Value.(*frame)
		if f.read.After(before) {
			return nil
		}
		if f.readers == 0 {
			return e
		}
	}
	return nil
}

// forget removes the frames that nobody has read for forgetAfter. It runs until the cache is empty,
// also after its servers were closed: the garbage collector does not free frames.
func (c *ReadCache) forget() {
	for before, more := time.Now().Add(-c.forgetAfter), true; more; {
		c.mu.Lock() // for one frame at a time, because each takes a system call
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
