package frames

import (
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	pageBytes = 2 * Size // the size of a huge page
	// arenaFrames is the number of frames in an arena, which is a range of addresses that is mapped
	// in one call.
	arenaFrames = 256
	// sweepEvery is how often the memory of unused frames goes back to the kernel. A free frame
	// keeps its memory for one to two such intervals.
	sweepEvery = 5 * time.Second

	readWrite = unix.PROT_READ | unix.PROT_WRITE
	private   = unix.MAP_PRIVATE | unix.MAP_ANON
)

// state says what a frame is used for.
type state uint8

const (
	// empty is a frame without memory. It is reused once the other frame of its huge page is empty
	// too.
	empty  state = iota
	warm         // The frame is free, and has memory that nobody else refers to.
	used         // The frame belongs to a caller.
	frozen       // The frame belongs to a caller, who has promised not to change it.
	lent         // The frame belongs to a caller, and the kernel may refer to its pages.
	stuck        // The frame's memory is being returned to the kernel, or that has failed.
)

// slot is the bookkeeping for one frame.
type slot struct {
	frame *Frame
	other *slot // the other frame in the same huge page
	state state
}

// pool manages all frames of the process.
var pool struct {
	sync.Mutex
	arenas []*[arenaFrames]slot // never unmapped
	pages  []*slot              // the huge pages whose two frames are both empty, each given by its first frame
	warm   []*slot              // the free frames that still have memory, in the order in which they were freed
	unused int                  // how many frames at the start of the list "warm" were unused since the last sweep
	filled int64                // the number of frames that have memory
	sweeps bool                 // a timer will call sweep
}

// Alloc returns a frame, or nil if the system has no memory for it.
func Alloc() *Frame {
	pool.Lock()
	defer pool.Unlock()

	// Prefer a free frame that still has its memory.
	if len(pool.warm) > 0 {
		s := pop(&pool.warm)
		s.state = used
		pool.unused = min(pool.unused, len(pool.warm))
		return s.frame
	}

	// Otherwise take a whole huge page. Its first frame is for the caller, and its second becomes a
	// free frame with memory.
	if len(pool.pages) == 0 && !addArena() {
		return nil
	}
	s := pop(&pool.pages)
	s.state = used
	s.other.state = used
	pool.filled += 2
	pool.Unlock()
	// Touch the page before another thread can get its second frame. If two threads touched it at
	// once, the kernel would clear a huge page for each of them.
	s.frame[0] = 0
	pool.Lock()
	s.other.keepWarm()
	return s.frame
}

// pop removes the last element from a list of frames, and returns it.
func pop(slots *[]*slot) (s *slot) {
	last := len(*slots) - 1
	s = (*slots)[last]
	*slots = (*slots)[:last]
	return s
}

// addArena maps the addresses for arenaFrames more frames, and reports whether it could.
func addArena() bool {
	// Map one huge page more than needed, so that the arena can begin at the boundary of one.
	b, err := unix.Mmap(-1, 0, arenaFrames*Size+pageBytes, readWrite, private)
	if err != nil {
		return false
	}
	padding := -address(b) % pageBytes // the distance to the next boundary of a huge page
	b = b[padding:][:arenaFrames*Size]
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // huge pages are cheaper to fill and to send, but optional

	// Frames i and i^1 share a huge page. The pages are added from the highest address down, so
	// that Alloc uses the lowest first.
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

// lend marks the frame that contains p as lent, so that the kernel may keep references to p. It
// returns false if p is in no frame, or if the frame is neither in the given state nor lent
// already.
func lend(p []byte, from state) bool {
	pool.Lock()
	defer pool.Unlock()
	s := slotOf(p)
	if s == nil {
		return false
	}
	if s.state != from && s.state != lent {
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

// Regain tells the package that the peer has read all bytes of a frame that [Lend] has sent. The
// frame may change again, and keeps its memory at [Free].
func Regain(f *Frame) {
	pool.Lock()
	defer pool.Unlock()
	if s := slotOf(f[:]); s.state == lent {
		s.state = used
	}
}

// Free ends the use of a frame. If a socket still has to send the frame, it sends the right bytes
// nevertheless.
func Free(f *Frame) {
	pool.Lock()
	defer pool.Unlock()
	switch s := slotOf(f[:]); s.state {
	case used, frozen:
		s.keepWarm()
	case lent:
		// The kernel may still send these pages, so they must not be reused.
		s.release()
	default:
		panic("frames: a frame is freed twice")
	}
}

// keepWarm makes a frame free for reuse with its memory, and schedules a sweep.
func (s *slot) keepWarm() {
	s.state = warm
	pool.warm = append(pool.warm, s)
	if !pool.sweeps {
		pool.sweeps = true
		time.AfterFunc(sweepEvery, sweep)
	}
}

// sweep releases the memory of the free frames that were not needed since the last sweep. It
// schedules itself again as long as a free frame has memory.
func sweep() {
	pool.Lock()
	defer pool.Unlock()
	// The first pool.unused frames of pool.warm were not needed since the last sweep. All remaining
	// frames count as unused from here on, until Alloc takes them.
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
		// The kernel may still send the frame's pages, so the frame stays in the state "stuck" and
		// is never reused.
		return
	}
	s.state = empty
	pool.filled--
	if s.other.state != empty {
		return
	}
	// Go on with the frame at the start of the huge page.
	if address(s.frame[:])%pageBytes != 0 {
		s = s.other
	}
	// Both frames of the page are empty, so map the page afresh. The old mapping keeps a table of
	// small pages, and would never get a huge page again.
	page := unsafe.Slice(&s.frame[0], pageBytes)
	_, err = unix.MmapPtr(-1, 0, unsafe.Pointer(s.frame), pageBytes, readWrite, private|unix.MAP_FIXED)
	if err == nil {
		_ = unix.Madvise(page, unix.MADV_HUGEPAGE)
		pool.pages = append(pool.pages, s)
	}
}

// Bytes returns the memory of all frames, including the free ones.
func Bytes() int64 {
	pool.Lock()
	defer pool.Unlock()
	return pool.filled * Size
}

// slotOf returns the bookkeeping of the frame in which p begins, or nil if p is in no frame.
func slotOf(p []byte) *slot {
	for _, arena := range pool.arenas {
		// The subtraction is unsigned, so an address below the arena also gives an index that is
		// too large.
		if i := (address(p) - address(arena[0].frame[:])) / Size; i < arenaFrames {
			return &arena[i]
		}
	}
	return nil
}

func address(p []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(p))) }
