package spill

import "slices"

// recent is a sorted set of pairs in memory, which is split into short slices. It replaces a
// general B-tree, which calls a function for each comparison, and took more than half of the time
// to build an index (BenchmarkManyBlobs).
type recent struct {
	parts [][]Pair
	lasts []Pair // the last pair of each part, except for the last part
	len   int
}

const partPairs = 64

// search returns how many of the pairs are less than p. The pairs must be sorted.
func search(pairs []Pair, p Pair) (low int) {
	for high := len(pairs); low < high; {
		if middle := (low + high) / 2; pairs[middle].less(p) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// add inserts a pair at its sorted position, unless the set has it.
func (r *recent) add(p Pair) {
	if r.parts == nil {
		r.parts = make([][]Pair, 1)
	}
	i := search(r.lasts, p)
	part := r.parts[i]
	at := search(part, p)
	if at < len(part) && part[at] == p {
		return
	}
	part = slices.Insert(part, at, p)
	if len(part) == 2*partPairs { // split the part into two halves
		r.parts = slices.Insert(r.parts, i+1, append(make([]Pair, 0, 2*partPairs), part[partPairs:]...))
		r.lasts = slices.Insert(r.lasts, i, part[partPairs-1])
		part = part[:partPairs]
	}
	r.parts[i] = part
	r.len++
}

// collect appends up to batchPairs pairs to found. It begins at the pair "from", and ends with the
// key "last".
func (r *recent) collect(found []Pair, from Pair, last uint64) []Pair {
	limit := len(found) + batchPairs
	for _, part := range r.parts[search(r.lasts, from):] {
		for _, p := range part[search(part, from):] {
			if p.Key > last || len(found) == limit {
				return found
			}
			found = append(found, p)
		}
	}
	return found
}

// take empties the set, and returns its pairs.
func (r *recent) take() *cursor {
	parts := r.parts
	*r = recent{}
	return &cursor{more: func() (part []Pair) {
		if len(parts) > 0 {
			part = parts[0]
			parts = parts[1:]
		}
		return part
	}}
}
