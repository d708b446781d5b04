// Package setsum compares two large sets whose elements come in different orders, such as the
// objects that names refer to, and the objects that exist. It needs no sorting, and its memory does
// not depend on the sizes of the sets.
//
// The elements are distributed over cells by a hash of their keys. Each cell has a sum of hashes:
// an element of the first set is added, and one of the second set is subtracted. Where both sets
// have the same elements, the same number of times, the sum is 0. Otherwise it is 0 with a
// probability of 2^-64. The seeds are random, so nobody can choose elements whose hashes cancel
// out.
//
// The sums do not say which elements differ. So the caller examines the elements of the differing
// cells again, and more closely.
package setsum

import (
	"hash/maphash"
	"sync/atomic"
)

// Sums are the sums of all cells. They are safe for concurrent use.
type Sums struct {
	// "position" seeds the hash that chooses a key's cell. "value" seeds the hash that is added to
	// the sum in that cell.
	position, value maphash.Seed
	cells           []atomic.Uint64
	added           atomic.Int64 // the number of calls of Add
}

// New returns empty sums with n cells. Each cell uses 8 bytes.
func New(n int) *Sums {
	return &Sums{position: maphash.MakeSeed(), value: maphash.MakeSeed(), cells: make([]atomic.Uint64, n)}
}

// Add counts an element of the first set. Elements are equal if their keys and details are. The
// cell depends on the key only.
func (s *Sums) Add(key []byte, detail uint64) {
	s.cells[s.Cell(key)].Add(s.hash(key, detail))
	s.added.Add(1)
}

// Remove counts an element of the second of the two compared sets, by subtracting its hash from its
// cell.
func (s *Sums) Remove(key []byte, detail uint64) { s.cells[s.Cell(key)].Add(-s.hash(key, detail)) }

// AddTimes counts an element of the first set n times. If n is negative, it counts the element -n
// times for the second set. So callers can compare the totals of two sides, even if the sides have
// split these totals into different amounts.
func (s *Sums) AddTimes(key []byte, detail uint64, n int64) {
	s.cells[s.Cell(key)].Add(s.hash(key, detail) * uint64(n))
}

// Same reports whether the sets are the same.
func (s *Sums) Same() bool {
	for i := range s.cells {
		if s.Differs(i) {
			return false
		}
	}
	return true
}

// Cell returns the number of the cell that a key belongs to.
func (s *Sums) Cell(key []byte) int {
	return int(maphash.Bytes(s.position, key) % uint64(len(s.cells)))
}

// Differs reports whether the sets differ in a cell.
func (s *Sums) Differs(cell int) bool { return s.cells[cell].Load() != 0 }

// Cells returns the number of cells.
func (s *Sums) Cells() int { return len(s.cells) }

// Added returns the number of elements of the first set.
func (s *Sums) Added() int64 { return s.added.Load() }

// Suspects returns the next batch of cells in which the sets differ. The search starts at the cell
// whose number is the parameter "first". To get the following batch, pass the result "next" as that
// parameter. If "all" is set, the batch includes the cells that do not differ. The cells of a batch
// have at most about "limit" elements of the first set, so the caller can collect these in memory.
// An empty batch means that there are no more.
func (s *Sums) Suspects(first, limit int, all bool) (cells map[int]bool, next int) {
	cells = map[int]bool{}
	elementsPerCell := int(s.added.Load()/int64(len(s.cells)) + 1)
	most := max(1, limit/elementsPerCell)
	for next = first; next < len(s.cells) && len(cells) < most; next++ {
		if all || s.Differs(next) {
			cells[next] = true
		}
	}
	return cells, next
}

// hash mixes the hash of a key with the detail, so that two details of one key never have the same
// hash.
func (s *Sums) hash(key []byte, detail uint64) uint64 {
	// Each step is reversible: an XOR, a multiplication by an odd number, or an XOR with a shift.
	h := (maphash.Bytes(s.value, key) ^ detail) * 0x9e3779b97f4a7c15
	return (h ^ h>>32) * 0xd6e8feb86659fd93
}
