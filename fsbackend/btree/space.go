package btree

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"ostor/internal/base/invariant"
)

// Invariants of the space:
//
//  1. A page is "live" if the root that is being written reaches it. Between transactions, the
//     current root counts.
//  2. A "busy" page cannot be allocated. Every live page of the home generation is busy. A page
//     that is not live is busy for one of two reasons: an older root reaches it and it has not been
//     released yet, or it belongs to an attempt that failed while its root was written.
//  3. A page is "fresh" if the running transaction has allocated it. No page is fresh between
//     transactions.
//  4. liveCount is the number of live pages. In the home generation, it equals the number of bits
//     that are set in live.
//  5. Once the holes of a file are known (holesKnown), no busy page is in a hole.
//  6. A page is never allocated after a PunchHole for it has failed and may still take effect.

// bitset has one bit for each page of a file.
type bitset []uint64

func (b bitset) has(i int) bool { return b[i>>6]>>(i&63)&1 != 0 }
func (b bitset) set(i int)      { b[i>>6] |= 1 << (i & 63) }
func (b bitset) clear(i int)    { b[i>>6] &^= 1 << (i & 63) }

func (b bitset) count() int {
	n := 0
	for _, w := range b {
		n += bits.OnesCount64(w)
	}
	return n
}

const bitsetWords = (maxFilePages + 63) / 64

// fileSpace says which pages of one file are in use.
type fileSpace struct {
	key     fileKey
	home    bool // The file belongs to the home generation.
	leaving bool // A compaction is emptying the file, so it gets no new pages.

	liveCount int // the number of the file's pages that the root reaches

	// Only files of the home generation have busyCount and the three bitsets. A page is live if the
	// root reaches it, busy if it cannot be allocated, and fresh if the running transaction has
	// allocated it.
	busyCount         int
	live, busy, fresh bitset

	// mapPage refers to the file's map, or is zero. The files of older generations lose their maps
	// in the first transaction after Open.
	mapPage ref
	dirty   bool // The bitset live has changed since the map was written.

	// Trim uses these fields, in the home generation only. holes has one bit for each group of
	// groupPages pages. The bit is set if the group takes no space in the file system, because it
	// was never written or has been punched. holes is only valid once findHoles has set holesKnown,
	// because an earlier process may have written the file.
	holes      bitset
	holesKnown bool

	// inDoubt marks the free pages for which a PunchHole has failed and may still take effect. It
	// is nil if there are none.
	inDoubt bitset

	// Shrink uses the next two bitsets. They are nil until they are needed.
	punched bitset // free pages for which Shrink has punched holes
	unused  bitset // in a file of an older generation, the pages that were released since Open

	// These are copies of liveCount and mapPage. space.begin makes them, and space.abort restores
	// the fields from them.
	undoCount   int
	undoMapPage ref
}

// space knows which pages of which files are in use. Guarded by Tree.applying.
type space struct {
	home    uint64
	perFile int          // number of pages in a full file
	files   []*fileSpace // ascending by key
	byKey   map[fileKey]*fileSpace
	next    uint32 // the number that the next new file gets
	at      int    // index of the file in which the search for free pages continues
	pos     int    // index of the page at which the search for free pages continues
	live    uint64 // number of live pages in all files

	freed    []PageID // pages of the home generation that the running transaction freed
	old      []PageID // pages of older generations that the running transaction freed
	undoLive uint64   // the number of live pages before the running transaction

	changed bool // The running transaction has allocated or freed a page.
}

// newSpace returns a space without files. It adjusts the size of a file so that a file holds at
// least two of the longest values, and no more pages than its map has bits.
func newSpace(home uint64, fileBytes int64) *space {
	per := int(min(max(fileBytes/PageBytes, 2*maxRunPages), maxFilePages))
	return &space{home: home, perFile: per, byKey: make(map[fileKey]*fileSpace), next: 1}
}

// addFile adds an empty file.
func (s *space) addFile(k fileKey) *fileSpace {
	f := &fileSpace{key: k, home: k.generation() == s.home}
	if f.home {
		f.live = make(bitset, bitsetWords)
		f.busy = make(bitset, bitsetWords)
		f.fresh = make(bitset, bitsetWords)
		// holes has one bit for each group of 64 pages. In an empty file, every group is a hole.
		f.holes = make(bitset, (bitsetWords+63)/64)
		for g := range bitsetWords {
			f.holes.set(g)
		}
		s.next = max(s.next, k.number()+1)
	}
	s.byKey[k] = f

	// Keep the list sorted by key.
	i, _ := slices.BinarySearchFunc(s.files, k, func(f *fileSpace, k fileKey) int {
		if f.key < k {
			return -1
		}
		return 1
	})
	s.files = slices.Insert(s.files, i, f)
	return f
}

// removeFile removes a file without live or busy pages from the space.
func (s *space) removeFile(k fileKey) {
	delete(s.byKey, k)
	s.files = slices.DeleteFunc(s.files, func(f *fileSpace) bool { return f.key == k })
	// The indexes of the files have shifted, so restart the search for free pages.
	s.at = 0
	s.pos = 0
}

// begin starts a transaction. It restarts the search for free pages at the first file, and saves
// the counts that abort restores.
func (s *space) begin() {
	s.at = 0
	s.pos = 0
	s.freed = nil
	s.undoLive = s.live
	s.changed = false
	s.old = nil
	for _, f := range s.files {
		f.undoCount = f.liveCount
		f.undoMapPage = f.mapPage
	}
}

// take allocates n consecutive pages in one file, at most maxRunPages. ok is false when no file has
// room for them.
func (s *space) take(n int) (id PageID, ok bool) {
	// Continue the search at file s.at and page s.pos.
	for ; s.at < len(s.files); s.at, s.pos = s.at+1, 0 {
		f := s.files[s.at]
		// Skip files of older generations, files that a compaction is emptying, and full files.
		if !f.home || f.leaving || f.busyCount+n > s.perFile {
			continue
		}
		if i := f.find(s.pos, n, s.perFile); i >= 0 {
			// The search for a longer run may have passed single free pages, so only the search for
			// a single page advances the position.
			if n == 1 {
				s.pos = i + 1
			}
			// Mark the pages as busy (not to be allocated again), live (reached by the root) and
			// fresh (allocated by the running transaction). They are about to be written, so they
			// stop being holes.
			for j := i; j < i+n; j++ {
				f.busy.set(j)
				f.live.set(j)
				f.fresh.set(j)
				f.holes.clear(j / groupPages)
				if f.punched != nil {
					f.punched.clear(j)
				}
			}
			f.busyCount += n
			f.liveCount += n
			f.dirty = true
			s.live += uint64(n)
			s.changed = true
			return f.key.page(i), true
		}
		// This file has no run of n free pages, but may have single ones. Keep the search position
		// in it for later calls.
		if n > 1 {
			return s.takeBeyond(n)
		}
	}
	return 0, false
}

// takeBeyond allocates n pages in the files after the current one, without moving the search
// position.
func (s *space) takeBeyond(n int) (PageID, bool) {
	at := s.at
	pos := s.pos
	s.at++
	s.pos = 0
	id, ok := s.take(n)
	s.at = at
	s.pos = pos
	return id, ok
}

// find returns the index of the first of n consecutive free pages in [from, limit), or -1.
func (f *fileSpace) find(from, n, limit int) int {
	run := 0 // the number of consecutive free pages just before page i
	for i := from; i < limit; {
		// The bitset f.busy has 64 pages in each word. If page i begins a word whose bits are all
		// set, skip these 64 busy pages at once.
		if i&63 == 0 && run == 0 && f.busy[i>>6] == ^uint64(0) {
			i += 64
			continue
		}
		// A failed PunchHole may still erase a page that is in doubt.
		inDoubt := f.inDoubt != nil && f.inDoubt.has(i)
		if f.busy.has(i) || inDoubt {
			run = 0
		} else {
			run++
			if run == n {
				return i - n + 1
			}
		}
		i++
	}
	return -1
}

// touched reports whether the directory of files must be written again. That is so if the running
// transaction has allocated or freed a page, or if files of older generations still have map pages.
func (s *space) touched() bool {
	return s.changed || slices.ContainsFunc(s.files, func(f *fileSpace) bool { return !f.home && f.mapPage.id != 0 })
}

// free records that the new root does not reach a page. A page that the running transaction
// allocated can be reused at once. Any other page cannot be allocated until release is called for
// it.
func (s *space) free(id PageID) {
	f := s.byKey[id.file()]
	invariant.Assert(f != nil && f.liveCount > 0, "free of %v in a file without live pages", id)
	f.liveCount--
	s.live--
	s.changed = true
	if !f.home {
		// The pages of older generations are never reused.
		s.old = append(s.old, id)
		return
	}
	i := id.index()
	invariant.Assert(f.live.has(i), "free of %v, which is not live", id)
	f.live.clear(i)
	f.dirty = true
	if f.fresh.has(i) {
		// This transaction has allocated the page, so no root reaches it.
		f.fresh.clear(i)
		f.busy.clear(i)
		f.busyCount--
		return
	}
	s.freed = append(s.freed, id)
}

// freeMap frees the page of f's map.
func (s *space) freeMap(f *fileSpace) {
	id := f.mapPage.id
	f.mapPage = ref{}
	s.free(id)
}

// fresh reports whether the running transaction allocated the page.
func (s *space) fresh(id PageID) bool {
	f := s.byKey[id.file()]
	return f != nil && f.home && f.fresh.has(id.index())
}

// commit ends the transaction after its root became durable. It returns the pages that the
// transaction freed. They cannot be allocated until release is called for them.
func (s *space) commit() []PageID {
	for _, f := range s.files {
		// Only the files of the home generation track which pages a transaction has allocated.
		if f.home {
			clear(f.fresh)
		}
		f.dirty = false
	}
	freed := s.freed
	s.freed = nil
	return freed
}

// abort undoes the running transaction. If rootInDoubt is set, a root on disk may reach the pages
// that the transaction allocated. These pages then stay busy, and abort returns them.
func (s *space) abort(rootInDoubt bool) (retained []PageID) {
	for _, f := range s.files {
		f.liveCount = f.undoCount
		f.mapPage = f.undoMapPage
		f.dirty = false
		if !f.home {
			continue
		}

		// The pages that the transaction allocated (f.fresh) are not live any more. Each word of a
		// bitset has the bits of 64 pages.
		for w, word := range f.fresh {
			if word == 0 {
				continue
			}
			f.live[w] &^= word
			if !rootInDoubt {
				f.busy[w] &^= word
				f.busyCount -= bits.OnesCount64(word)
				continue
			}
			// List the page of each bit that is set. Each round clears the lowest bit.
			for ; word != 0; word &= word - 1 {
				retained = append(retained, f.key.page(w*64+bits.TrailingZeros64(word)))
			}
		}
		clear(f.fresh)
	}

	// The pages that the transaction freed are live again.
	for _, id := range s.freed {
		s.byKey[id.file()].live.set(id.index())
	}
	s.freed = nil
	s.live = s.undoLive
	return retained
}

// release makes pages available for reuse. No root may need them any more.
func (s *space) release(ids []PageID) {
	for _, id := range ids {
		f := s.byKey[id.file()]
		i := id.index()
		invariant.Assert(f != nil && f.busy.has(i) && !f.live.has(i), "release of %v, which is free or live", id)
		f.busy.clear(i)
		f.busyCount--
	}
}

// encodeMap writes the live bits of f to the body of a map page.
func (f *fileSpace) encodeMap(b []byte) {
	for w, word := range f.live {
		binary.LittleEndian.PutUint64(b[w*8:], word)
	}
}

// decodeMap decodes the output of encodeMap.
func decodeMap(b []byte) bitset {
	s := make(bitset, bitsetWords)
	for w := range s {
		s[w] = binary.LittleEndian.Uint64(b[w*8:])
	}
	return s
}
