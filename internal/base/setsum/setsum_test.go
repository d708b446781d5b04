package setsum

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

func key(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }

// TestSums starts with two equal sets whose elements come in different orders. Every element is a
// key with the value 5 as its "detail" (see [Sums.Add]). After a change, exactly the cells of the
// changed keys must differ.
func TestSums(t *testing.T) {
	t.Parallel()
	const n = 10_000
	for _, tc := range []struct {
		name   string
		change func(s *Sums)
		keys   []int // the keys whose cells must differ
	}{
		{"equal", func(*Sums) {}, nil},
		{"missing", func(s *Sums) { s.Remove(key(n), 5) }, []int{n}},
		{"twice", func(s *Sums) { s.Add(key(7), 5) }, []int{7}},
		{"other detail", func(s *Sums) {
			s.Add(key(7), 6)
			s.Remove(key(7), 5)
		}, []int{7}},
		{"two in one cell", func(s *Sums) {
			s.Add(key(7), 6)
			s.Add(key(7), 7)
			s.Remove(key(8), 5)
		}, []int{7, 8}},
	} {
		s := New(64)
		for _, i := range rand.Perm(n) {
			s.Add(key(i), 5)
		}
		for i := range n {
			s.Remove(key(i), 5)
		}
		tc.change(s)
		want := map[int]bool{}
		for _, k := range tc.keys {
			want[s.Cell(key(k))] = true
		}
		for cell := range s.Cells() {
			if s.Differs(cell) != want[cell] {
				t.Errorf("%s: cell %d differs: %v, want %v", tc.name, cell, s.Differs(cell), want[cell])
			}
		}
	}
}

// TestSuspects checks that the elements of each batch of cells roughly fit into the limit, and that
// each cell is returned once. A cell is a hash bucket, in which the two sets are compared.
func TestSuspects(t *testing.T) {
	t.Parallel()
	const n, limit = 100_000, 5000
	for _, all := range []bool{false, true} {
		s := New(1000)
		// The second set lacks every thousandth element.
		for i := range n {
			s.Add(key(i), 0)
			if i%1000 > 0 {
				s.Remove(key(i), 0)
			}
		}
		seen := map[int]bool{}
		for cells, next := s.Suspects(0, limit, all); len(cells) > 0; cells, next = s.Suspects(next, limit, all) {
			elements := 0
			for i := range n {
				if cells[s.Cell(key(i))] {
					elements++
				}
			}
			if elements > 2*limit {
				t.Errorf("%d elements, the limit is %d", elements, limit)
			}
			for cell := range cells {
				if seen[cell] {
					t.Errorf("cell %d is returned twice", cell)
				}
				if !all && !s.Differs(cell) {
					t.Errorf("cell %d is returned, but does not differ", cell)
				}
				seen[cell] = true
			}
		}

		// For each missing element, one of the returned batches must have contained the element's
		// cell.
		for i := 0; i < n; i += 1000 {
			if !seen[s.Cell(key(i))] {
				t.Errorf("cell of element %d is not returned", i)
			}
		}
		if all && len(seen) != s.Cells() {
			t.Errorf("%d of %d cells", len(seen), s.Cells())
		}
	}
}

func BenchmarkAdd(b *testing.B) {
	s := New(1 << 20)
	k := make([]byte, 24)
	b.ReportAllocs()
	for i := range b.N {
		binary.BigEndian.PutUint64(k[16:], uint64(i))
		s.Add(k, 1)
	}
}
