package pools

import (
	"cmp"
	"errors"
	"io"
	"math/bits"
	"sync"
	"sync/atomic"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// file is one pool file with the busy set of its blocks.
type file struct {
	id         FileID
	name       string
	geo        Geometry
	writable   bool  // the file is in the home generation, and is not damaged
	unreadable error // not nil if no block can be read: the file is missing or belongs to another service
	systemErr  error // not nil if the system block is damaged. Then the file is never written.

	sharesExtents bool // holes in this file may free nothing: see extents.go

	mu             sync.Mutex
	h              fsbackend.File // the open file; nil until the first use
	busy           bitset         // blocks that are in use or reserved
	free           uint32         // number of blocks that are not busy
	searchFrom     int            // index in busy at which the search for a free block begins
	retired        bool           // no block can be reserved any more, because the file will be unlinked
	missing        error          // not nil if the file has disappeared since Open: see lost.go
	laterSystemErr error          // not nil if the system block was damaged since Open
	emptyPasses    int            // calls of RetireEmpty in a row that found the file empty
	draining       bitset         // blocks that BeginDrain keeps from being reserved; nil if none
	// The free blocks in which a failed call may still punch a hole, and which are therefore never
	// reserved. It is nil if there are none.
	inDoubt bitset

	// These fields track the space of free blocks: see spare.go.
	infoAtOpen fsbackend.Info // length and allocated space of the file at Open
	reached    uint32         // the end of the file, in blocks: no later block is busy or has space
	spare      bitset         // free blocks that have space in the file system
	spareCount uint32
	thinned    bool // the file has, or once had, a spare block
	// For each region, the value of Pools.clock when its number of spare blocks last rose from 0 to
	// 1.
	spareSince []uint32
	// After a hole or a truncation has failed, refusedUntil is the value of Pools.clock at which to
	// try again.
	refusedUntil uint32
	demand       demand

	clock *atomic.Uint32 // points to Pools.clock
	// For each region, the value of Pools.clock when one of its blocks was last reserved or freed.
	changedAt []uint32

	load     atomic.Int32 // number of running and announced writes and syncs: see ReserveApart
	sync     groupSync
	groups   groups
	inFlight inFlightWrites
	refusals atomic.Uint64 // how often a full file system refused a write or sync: see Writer.Sync
}

func newFile(id FileID, name string, geo Geometry) *file {
	n := geo.Blocks()
	f := &file{id: id, name: name, geo: geo, busy: newBitset(n), free: n, spare: newBitset(n)}
	f.spareSince = make([]uint32, geo.Regions)
	f.changedAt = make([]uint32, geo.Regions)
	if n%64 != 0 {
		f.busy[len(f.busy)-1] = ^uint64(0) << (n % 64) // bits beyond the last block are never free
	}
	return f
}

// damage returns the error that affects the whole file, or nil.
func (f *file) damage() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(f.unreadable, f.systemErr, f.missing, f.laterSystemErr)
}

// reserveBelow marks the lowest free block as busy. ok is false when there is none below limit.
func (f *file) reserveBelow(limit uint32) (block uint32, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// A file takes no new blocks if it is full, is about to be unlinked, has disappeared, or has a
	// system block that was damaged since Open.
	if f.free == 0 || f.retired || f.missing != nil || f.laterSystemErr != nil {
		return 0, false
	}
	// Search the bit sets one word of 64 blocks at a time.
	for ; f.searchFrom < len(f.busy); f.searchFrom++ {
		unavailable := f.busy[f.searchFrom]
		if f.draining != nil {
			unavailable |= f.draining[f.searchFrom] // EndDrain resets searchFrom, so these blocks are found again
		}
		// Blocks in doubt may still be punched by a call that has failed.
		if f.inDoubt != nil {
			unavailable |= f.inDoubt[f.searchFrom]
		}
		if unavailable == ^uint64(0) {
			continue
		}
		block = uint32(f.searchFrom*64 + bits.TrailingZeros64(^unavailable))
		if block >= limit {
			return 0, false
		}

		// Take the block, and record that the file and the region were used in this tick of the
		// clock. f.reached is the end of the file in blocks, and f.demand counts the recent
		// reservations.
		f.busy.set(block)
		f.free--
		f.emptyPasses = 0
		f.reached = max(f.reached, block+1)
		f.clearSpare(block)
		f.demand.advance(f.clock.Load())
		f.demand.now++
		f.changedAt[block/f.geo.BlocksPerRegion] = f.demand.clock
		return block, true
	}
	return 0, false
}

// markRegion marks the blocks as busy that are in use according to the record of a region.
func (f *file) markRegion(region uint32, r RegionRecord) {
	if region >= f.geo.Regions {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.geo.BlocksPerRegion {
		block := region*f.geo.BlocksPerRegion + i
		if r.Has(i) && !f.busy.has(block) {
			f.busy.set(block)
			f.free--
		}
	}
}

// unmark marks a busy block as free. It reports whether the block was busy.
func (f *file) unmark(block uint32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if block >= f.geo.Blocks() || !f.busy.has(block) {
		return false
	}
	f.busy.clear(block)
	f.free++
	// The field searchFrom is an index in the bitset busy, whose words have 64 bits.
	f.searchFrom = min(f.searchFrom, int(block/64))
	f.setSpare(block)
	f.changedAt[block/f.geo.BlocksPerRegion] = f.clock.Load()
	return true
}

// isQuiet reports whether no block of a region was reserved or freed lately, that is, since the
// second to last call of Pools.Age. The caller holds mu.
func (f *file) isQuiet(region uint32) bool { return f.changedAt[region]+1 < f.clock.Load() }

func (f *file) isBusy(block uint32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return block < f.geo.Blocks() && f.busy.has(block)
}

func (f *file) freeBlocks() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.free
}

// hasRoom reports whether the file has a free block. Blocks in which a failed call may still punch
// a hole do not count.
func (f *file) hasRoom() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inDoubt == nil {
		return f.free > 0
	}
	return f.free > f.inDoubt.count(0, f.geo.Blocks())
}

func (f *file) busyBlocks() uint32 { return f.geo.Blocks() - f.freeBlocks() }

// reachedBlocks returns the length of the file in blocks: no later block is busy or has space.
func (f *file) reachedBlocks() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reached
}

// busyEnd returns the number of the last busy block plus one, or 0. The caller holds mu.
func (f *file) busyEnd() uint32 {
	end := f.geo.Blocks()
	for end > 0 && !f.busy.has(end-1) {
		end--
		if f.busy[end/64] == 0 {
			end -= end % 64 // skip the rest of a word without busy blocks
		}
	}
	return end
}

// endOffset returns the length that the file needs for its first end blocks. end is at least 1.
func (f *file) endOffset(end uint32) int64 {
	return f.geo.BlockOffset(f.id.Pool, end-1) + f.id.Pool.BlockBytes()
}

// handle returns the open file. A writable file is opened for writing.
func (f *file) handle(fs fsbackend.FS) (fsbackend.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.h != nil {
		return f.h, nil
	}
	if f.unreadable != nil {
		return nil, f.unreadable
	}
	open := fs.OpenRead
	if f.writable {
		open = fs.Open
	}
	h, err := open(f.name)
	if err != nil {
		return nil, err
	}
	f.h = h
	f.missing = nil // if the file was missing, it has come back
	return h, nil
}

func (f *file) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.h == nil {
		return nil
	}
	h := f.h
	f.h = nil
	return h.Close()
}

// countRefusal counts err if it says that the file system is full. It returns err.
func (f *file) countRefusal(err error) error {
	if err != nil && noSpace(err) {
		f.refusals.Add(1)
	}
	return err
}

// noSpace reports whether err says that the file system or a quota is full.
func noSpace(err error) bool {
	return errors.Is(err, fault.NoSpace) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// readFull reads len(b) bytes. short is true when the file ends before that.
func readFull(h fsbackend.File, readAt fsbackend.ReadFunc, b []byte, off int64) (short bool, err error) {
	n, err := readAt(h, b, off)
	switch {
	case n == len(b):
		return false, nil
	case err == nil, errors.Is(err, io.EOF):
		return true, nil
	}
	return false, err
}

// bitset has one bit for each of a fixed number of things.
type bitset []uint64

func newBitset(n uint32) bitset { return make(bitset, (n+63)/64) }

func (s bitset) has(i uint32) bool { return s[i/64]>>(i%64)&1 != 0 }
func (s bitset) set(i uint32)      { s[i/64] |= 1 << (i % 64) }
func (s bitset) clear(i uint32)    { s[i/64] &^= 1 << (i % 64) }

// next returns the index of the first bit from i on that is 1 if set is true, or 0 if set is false.
// It returns end if there is no such bit before end.
func (s bitset) next(i, end uint32, set bool) uint32 {
	for i < end {
		// Take the word that has bit i, turn the wanted bits into ones, and drop the bits below i.
		w := s[i/64]
		if !set {
			w = ^w
		}
		w >>= i % 64
		if w != 0 {
			return min(i+uint32(bits.TrailingZeros64(w)), end)
		}
		// Go on with the first bit of the next word.
		i = (i/64 + 1) * 64
	}
	return end
}

// count returns how many of the bits from first to end-1 are set.
func (s bitset) count(first, end uint32) (n uint32) {
	for i := first; i < end; {
		// Take the word that has bit i, and drop its bits below i and from end on.
		w := s[i/64] >> (i % 64)
		span := min(64-i%64, end-i)
		if span < 64 {
			w &= 1<<span - 1
		}
		n += uint32(bits.OnesCount64(w))
		i += span
	}
	return n
}
