package repository

import (
	"iter"
	"math/bits"
	"sync"

	"ostor/internal/backup/spill"
)

// RefSet is a set of blob numbers. It is safe for concurrent use. It is a sparse bitmap with one
// 64-bit word for each 64 numbers, which is compact because the blobs of a pack have consecutive
// numbers.
type RefSet struct {
	local *spill.Dir

	mu sync.Mutex
	// The map "recent" is the part of the bitmap that is in memory. Each value has the bits of 64
	// blob numbers, and its key is any of these numbers divided by 64.
	recent map[Ref]uint64

	// The table "older" has the parts of the bitmap that were moved out of the map "recent", with
	// the same keys. A key can have several values, which must be ORed. The table is nil until the
	// first move.
	older *spill.Table
	read  map[Ref]uint64 // caches the parts of the bitmap that were read from the table "older"
}

func (r *Repository) newRefSet() *RefSet {
	return &RefSet{local: r.Local, recent: map[Ref]uint64{}, read: map[Ref]uint64{}}
}

func (s *RefSet) add(ref Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLocked(ref)
}

// addNew adds a blob, and reports whether the set lacked it before. Unlike add, it may have to read
// the disk.
func (s *RefSet) addNew(ref Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	had := s.hasLocked(ref)
	s.addLocked(ref)
	return !had
}

func (s *RefSet) addLocked(ref Ref) {
	s.recent[ref/64] |= 1 << (ref % 64)
	if len(s.recent) >= s.local.Limit() {
		s.moveRecent()
	}
}

// moveRecent moves the part of the bitmap that is in the map s.recent into the table s.older, which
// can use the disk. The caller holds s.mu.
func (s *RefSet) moveRecent() {
	if s.older == nil && len(s.recent) > 0 {
		s.older = s.local.NewTable()
	}
	for at, word := range s.recent {
		s.older.Add(spill.Pair{Key: uint64(at), Value: word})
		delete(s.read, at)
	}
	s.recent = map[Ref]uint64{}
}

// Has reports whether a blob is in the set.
func (s *RefSet) Has(ref Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasLocked(ref)
}

func (s *RefSet) hasLocked(ref Ref) bool { return s.wordLocked(ref/64)&(1<<(ref%64)) != 0 }

// wordLocked returns the bits for the 64 blob numbers from at*64 on. The caller holds s.mu.
func (s *RefSet) wordLocked(at Ref) uint64 {
	word, known := s.read[at]
	if !known && s.older != nil {
		for part := range s.older.Between(uint64(at), uint64(at)) {
			word |= part.Value
		}
		// Bound the memory of the cache s.read, by emptying the cache when it is full.
		if len(s.read) >= s.local.Limit()/4 {
			clear(s.read)
		}
		s.read[at] = word
	}
	return word | s.recent[at]
}

// Empty reports whether the set has no blobs.
func (s *RefSet) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.recent) == 0 && s.older == nil
}

// between yields each blob of the set from first to last once, in roughly ascending order. It
// leaves out the blobs that are also in the set "without", which may be nil.
func (s *RefSet) between(first, last Ref, without *RefSet) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		// The set is a bitmap, in which the word with the key k has the bits of the 64 blobs from
		// k*64 on. Move all words into the table, which is sorted.
		s.mu.Lock()
		s.moveRecent()
		table := s.older
		s.mu.Unlock()
		if table == nil {
			return
		}

		// The table can have several values for one 64-bit word of the bitmap, and the word is
		// their bitwise OR.
		at := lastRef // the key of the current 64-bit word of the bitmap
		// skip has the bits of the current word that were yielded already, or that are in the set
		// "without".
		skip := uint64(0)
		for part := range table.Between(uint64(first/64), uint64(last/64)) {
			if Ref(part.Key) != at {
				at = Ref(part.Key)
				skip = without.word(at)
			}
			for w := part.Value &^ skip; w != 0; w &= w - 1 { // each step clears the lowest set bit
				ref := at*64 + Ref(bits.TrailingZeros64(w))
				if ref < first || ref > last {
					continue
				}
				if !yield(ref) {
					return
				}
			}
			skip |= part.Value
		}
	}
}

// word returns the bits for the 64 blob numbers from at*64 on. A nil set is empty.
func (s *RefSet) word(at Ref) uint64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wordLocked(at)
}
