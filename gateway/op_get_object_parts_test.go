package gateway

import (
	"errors"
	"math/rand/v2"
	"sort"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/testseed"
)

// TestFindPart looks up every part number in part tables of different shapes, and counts the calls
// to the name server. A GET by part number must not read the whole table.
func TestFindPart(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))

	// table returns n parts and their total size. The functions number and size describe the part
	// with the index i.
	table := func(n int, number, size func(i int) int64) (parts []cluster.Part, total int64) {
		for i := range n {
			p := cluster.Part{Number: int32(number(i)), Offset: total, Size: size(i)}
			parts = append(parts, p)
			total += p.Size
		}
		return parts, total
	}
	consecutive := func(i int) int64 { return int64(i + 1) }
	lastNumber := int64(0)
	withGaps := func(int) int64 {
		lastNumber += rng.Int64N(3) + 1
		return lastNumber
	}
	equal := func(int) int64 { return 5 << 20 }
	for _, tc := range []struct {
		name         string
		n            int // how many parts the table has
		number, size func(i int) int64
		maxCalls     int // the most calls to the name server that one lookup may make
	}{
		{"equal parts", cluster.MaxParts, consecutive, equal, 5},
		// The last of the 500 parts has only 7 bytes.
		{"equal parts and a rest", 500, consecutive, func(i int) int64 { return []int64{5 << 20, 7}[i/499] }, 5},
		{"sizes at random", 3000, consecutive, func(int) int64 { return rng.Int64N(1<<20) + 1 }, 42},
		{"numbers with gaps", 3000, withGaps, equal, 42},
		{"one part", 1, consecutive, equal, 5},
		{"one empty part", 1, consecutive, func(int) int64 { return 0 }, 5},
		{"an empty last part", 3, consecutive, func(i int) int64 { return []int64{9, 9, 0}[i] }, 7},
		// The first 200 parts have one byte each, and the other 200 have 5 GiB each.
		{"one large part among small ones", 400, consecutive,
			func(i int) int64 { return []int64{1, 5 << 30}[i/200%2] }, 82},
	} {
		parts, size := table(tc.n, tc.number, tc.size)
		calls := 0

		// get stands in for the name server. It returns up to limit parts, beginning with the one
		// that contains offset.
		get := func(offset int64, limit int) ([]cluster.Part, error) {
			calls++
			i := 0
			if offset > 0 {
				i = sort.Search(len(parts), func(i int) bool { return parts[i].Offset+parts[i].Size > offset })
			}
			return parts[i:min(i+limit, len(parts))], nil
		}
		have := map[int32]cluster.Part{}
		for _, p := range parts {
			have[p.Number] = p
		}

		// Also ask for the numbers in gaps, and for two numbers beyond the last part.
		for n := int32(1); n <= parts[len(parts)-1].Number+2; n++ {
			calls = 0
			got, err := findPart(size, n, get)
			want, ok := have[n]
			isRight := errors.Is(err, errNoSuchPart)
			if ok {
				isRight = err == nil && got.Number == want.Number && got.Offset == want.Offset && got.Size == want.Size
			}
			if !isRight {
				t.Fatalf("seed %d, %s, part %d: got %+v, %v; want %+v", seed, tc.name, n, got, err, want)
			}
			if calls > tc.maxCalls {
				t.Fatalf("seed %d, %s, part %d: %d calls, want at most %d", seed, tc.name, n, calls, tc.maxCalls)
			}
		}
	}
}
