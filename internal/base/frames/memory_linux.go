package frames

import (
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	pageBytes = 2 * Size // of a huge page
	// arenaFrames is for how many frames addresses are mapped at a time.
	arenaFrames = 256
	// sweepEvery is how long a free frame keeps its memory at least, and half of the longest time.
	sweepEvery = 5 * time.Second

	readWrite = unix.PROT_READ | unix.PROT_WRITE
	private   = unix.MAP_PRIVATE | unix.MAP_ANON
)

// state says what a frame is used for.
type state uint8

const (
	empty  state = iota // has no memory; it is used again together with the other frame of its page
	warm                // is free, and has memory that nobody else refers to
	used                // belongs to a caller
	frozen              // is used, and does not change
	lent                // is used or frozen, and the kernel may refer to it
	stuck               // is losing its memory, or could not
)

// slot describes a frame.
type slot struct {
	frame *Frame
	other *slot // in the same page
	state state
}

var pool struct {
	sync.Mutex
	arenas []*[arenaFrames]slot // never unmapped
	pages  []*slot              // the first ones of pages whose frames are both empty
	warm   []*slot              // the last one was freed last
	unused int                  // so many at the start of warm were not needed since the last sweep
	filled int64                // frames that have memory
	sweeps bool                 // a timer will call sweep
}

// Alloc returns a frame, or nil if the system has no memory for it.
func Alloc() *Frame {
	pool.Lock()
	defer pool.Unlock()
	if len(pool.warm) > 0 {
		s := pop(&pool.warm)
		s.state = used
		pool.unused = min(pool.unused, len(pool.warm))
		return s.frame
	}
	if len(pool.pages) == 0 && !addArena() {
		return nil
	}
	s := pop(&pool.pages)
	s.state, s.other.state = used, used
	pool.filled += 2
	pool.Unlock()
	s.frame[0] = 0 // if two threads touched the page at once, the kernel would clear one for each
	pool.Lock()
	s.other.keepWarm()
	return s.frame
}

func pop(slots *[]*slot) (s *slot) {
	last := len(*slots) - 1
	s, *slots = (*slots)[last], (*slots)[:last]
	return s
}

func addArena() bool {
	b, err := unix.Mmap(-1, 0, arenaFrames*Size+pageBytes, readWrite, private)
	if err != nil {
		return false
	}
	b = b[-address(b)%pageBytes:][:arenaFrames*Size]
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // they are cheaper to fill and to send, but optional
	arena := new([arenaFrames]slot)
	for i := arenaFrames - 1; i >= 0; i-- {
		arena[i] = slot{frame: (*Frame)(b[i*Size:]), other: &arena[i^1]}
		if i%2 == 0 {
			pool.pages = append(pool.pages, &arena[i])
		}
	}
	pool.arenas = append(pool.arenas, arena)
	return true
}

// Freeze promises that a frame will not change before [Free]. From then on [Write] may lend it to
// the kernel.
func Freeze(f *Frame) {
	pool.Lock()
	defer pool.Unlock()
	if s := slotOf(f[:]); s.state == used {
		s.state = frozen
	}
}

// lend reports whether the kernel may keep references to p. For that, the frame of p must be in the
// given state, or be lent already.
func lend(p []byte, from state) bool {
	pool.Lock()
	defer pool.Unlock()
	s := slotOf(p)
	if s == nil || s.state != from && s.state != lent {
		return false
	}
	s.state = lent
	return true
}

// IsLent reports whether the kernel may refer to the pages of a frame.
func IsLent(f *Frame) bool {
	pool.Lock()
	defer pool.Unlock()
	return slotOf(f[:]).state == lent
}

// Regain says that the peer has read all bytes of a frame that [Lend] has sent. The frame may
// change again, and keeps its memory at [Free].
func Regain(f *Frame) {
	pool.Lock()
	defer pool.Unlock()
	if s := slotOf(f[:]); s.state == lent {
		s.state = used
	}
}

// Free ends the use of a frame. Sockets that still have to send it keep its bytes.
func Free(f *Frame) {
	pool.Lock()
	defer pool.Unlock()
	switch s := slotOf(f[:]); s.state {
	case used, frozen:
		s.keepWarm()
	case lent:
		s.release()
	default:
		panic("frames: a frame is freed twice")
	}
}

func (s *slot) keepWarm() {
	s.state, pool.warm = warm, append(pool.warm, s)
	if !pool.sweeps {
		pool.sweeps = true
		time.AfterFunc(sweepEvery, sweep)
	}
}

// sweep releases the frames that were not needed since its last call. It runs until none is warm.
func sweep() {
	pool.Lock()
	defer pool.Unlock()
	unused := slices.Clone(pool.warm[:pool.unused])
	pool.warm = slices.Delete(pool.warm, 0, pool.unused)
	pool.unused = len(pool.warm)
	pool.sweeps = len(pool.warm) > 0
	if pool.sweeps {
		time.AfterFunc(sweepEvery, sweep)
	}
	for _, s := range unused {
		s.release()
	}
}

// release gives the memory of a frame to the kernel. It unlocks the pool meanwhile.
func (s *slot) release() {
	s.state = stuck
	pool.Unlock()
	err := unix.Madvise(s.frame[:], unix.MADV_DONTNEED)
	pool.Lock()
	if err != nil {
		return // the address still has the old pages, so nobody may get it again
	}
	s.state = empty
	pool.filled--
	if s.other.state != empty {
		return
	}
	if address(s.frame[:])%pageBytes != 0 {
		s = s.other
	}
	// The old mapping keeps a table of small pages, and would never get a huge one again.
	page := unsafe.Slice(&s.frame[0], pageBytes)
	_, err = unix.MmapPtr(-1, 0, unsafe.Pointer(s.frame), pageBytes, readWrite, private|unix.MAP_FIXED)
	if err == nil {
		_ = unix.Madvise(page, unix.MADV_HUGEPAGE)
		pool.pages = append(pool.pages, s)
	}
}

// Bytes returns how much memory all frames have, also the free ones.
func Bytes() int64 {
	pool.Lock()
	defer pool.Unlock()
	return pool.filled * Size
}

// slotOf returns the slot of the frame in which p begins, or nil.
func slotOf(p []byte) *slot {
	for _, arena := range pool.arenas {
		if i := (address(p) - address(arena[0].frame[:])) / Size; i < arenaFrames {
			return &arena[i]
		}
	}
	return nil
}

func address(p []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(p))) }
