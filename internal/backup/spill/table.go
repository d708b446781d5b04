package spill

import (
	"cmp"
	"crypto/rand"
	"iter"
	"slices"
	"sync"
)

// Table is a sorted set of pairs that only grows. New pairs collect in memory, and then become a
// run on the disk. Runs of similar size are merged. A Table is safe for concurrent use.
type Table struct {
	dir    *Dir
	name   string // the name given to OpenTable; "" = the table's files have no names
	secret []byte

	mu     sync.RWMutex
	recent recent
	filter filter // a Bloom filter over the keys in the field "recent"
	runs   []*run // the largest first
}

// Pair is an element of a table. A key can have several values.
type Pair struct{ Key, Value uint64 }

func (p Pair) less(q Pair) bool { return p.Key < q.Key || (p.Key == q.Key && p.Value < q.Value) }

func (p Pair) compare(q Pair) int {
	return cmp.Or(cmp.Compare(p.Key, q.Key), cmp.Compare(p.Value, q.Value))
}

const (
	// Each run is more than mergeRatio times as large as the next. A higher number means fewer
	// reads for a lookup, and more writes.
	mergeRatio = 2
	batchPairs = 512
)

// NewTable returns an empty table, which is lost when the process exits.
func (d *Dir) NewTable() *Table {
	return &Table{dir: d, secret: []byte(rand.Text())}
}

// Add adds pairs to the table. Adding a pair again changes nothing.
func (t *Table) Add(pairs ...Pair) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range pairs {
		t.filter.add(p.Key)
		t.recent.add(p)
		if t.recent.len >= t.dir.Limit() {
			t.spill()
		}
	}
}

// spill merges the recent pairs and the small runs into a new run.
func (t *Table) spill() {
	r := &run{pairs: int64(t.recent.len)}
	sources := []*cursor{t.recent.take()}
	// t.filter covers only the recent pairs, which were just taken.
	clear(t.filter)
	if r.pairs == 0 || t.dir.Err() != nil {
		return
	}

	// Include the smallest runs in the merge, for as long as they are not much larger than the new
	// run. The runs t.runs[:keep] stay as they are.
	keep := len(t.runs)
	for ; keep > 0 && t.runs[keep-1].pairs <= mergeRatio*r.pairs; keep-- {
		old := t.runs[keep-1]
		sources = append(sources, old.cursor())
		r.pairs += old.pairs
		old.filter = nil
	}
	name := t.name + "." + rand.Text() + runSuffix
	// The field "expected" is the size that the run's blocks of pairs will have on the disk.
	r.file = file{dir: t.dir, gcm: newGCM(t.secret, name), expected: r.pairBlocks() * sealedBytes}
	// Only a table that can be saved has named files and filters.
	if t.name != "" {
		r.name = name
		r.filter = newFilter(r.pairs)
	}

	// Move each source to its first pair, write the new run, and let it replace the merged ones.
	for _, c := range sources {
		c.next()
	}
	r.fill(sources)
	t.drop(keep)
	t.runs = append(t.runs, r)
	// After a failure the new run is incomplete, so drop it too.
	if t.dir.Err() != nil {
		t.drop(keep)
	}
}

// drop closes the runs t.runs[from:], and removes their files. The file of a saved run stays until
// the next Save.
func (t *Table) drop(from int) {
	for _, r := range t.runs[from:] {
		r.close()
		if !r.saved {
			r.remove()
		}
	}
	t.runs = slices.Delete(t.runs, from, len(t.runs))
}

// Close frees the table. All that was not saved is lost.
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent = recent{}
	t.drop(0)
}

// Between yields the pairs whose keys are in the range from first to last, in ascending order.
// Pairs that are added during the iteration may be left out.
func (t *Table) Between(first, last uint64) iter.Seq[Pair] {
	return func(yield func(Pair) bool) {
		for from, more := (Pair{Key: first}), true; more; {
			pairs := t.collect(from, last)
			more = len(pairs) >= batchPairs
			if more {
				// The last pair of this batch begins the next batch.
				from = pairs[batchPairs-1]
				pairs = pairs[:batchPairs-1]
			}
			for _, p := range pairs {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// collect returns sorted pairs, beginning at the pair "from" and ending with the key "last". The
// result has no gaps within its first batchPairs pairs. After these, pairs may be missing.
func (t *Table) collect(from Pair, last uint64) (found []Pair) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, r := range t.runs {
		before := len(found)
		found = r.collect(found, from, last)
		// If this run has filled a batch, the other runs need not look beyond its last key.
		if len(found)-before == batchPairs {
			last = found[len(found)-1].Key
		}
	}
	if t.filter.mayHave(from.Key, last) {
		found = t.recent.collect(found, from, last)
	}
	slices.SortFunc(found, Pair.compare)
	return slices.Compact(found)
}

// Has reports whether a pair was added.
func (t *Table) Has(p Pair) bool { return slices.Contains(t.collect(p, p.Key), p) }
