package spill

import (
	"iter"
	"sync"
)

// Records is like a [Table], but its values are byte slices. It is safe for concurrent use.
type Records struct {
	extents *Table // maps each key to the offset and the length of its values

	mu     sync.RWMutex
	values file
}

const lengthBits = 20

// NewRecords returns empty Records, which are lost when the process exits.
func (d *Dir) NewRecords() *Records {
	t := d.NewTable()
	return &Records{extents: t, values: file{dir: d, gcm: newGCM(t.secret, "values")}}
}

// Add adds a value to a key, which can have several values. The value must be smaller than 1 MiB.
func (r *Records) Add(key uint64, value []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.values
	if f.dir.Err() != nil {
		return
	}
	// The pair's value has the offset in its high bits, and the length in the low lengthBits.
	r.extents.Add(Pair{key, uint64(f.size())<<lengthBits | uint64(len(value))})
	f.unwritten = append(f.unwritten, value...)
	// Write the values to the disk once they take as much memory as a Table collects before it
	// writes.
	if len(f.unwritten) >= f.dir.Limit()*pairBytes {
		f.flush()
	}
}

// Between is like [Table.Between]. The values of a key have the order in which they were added.
func (r *Records) Between(first, last uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for p := range r.extents.Between(first, last) {
			// The pair's value has the offset in its high bits, and the length in the low
			// lengthBits.
			value := make([]byte, p.Value%(1<<lengthBits))
			r.mu.RLock()
			ok := r.values.readAt(value, int64(p.Value>>lengthBits))
			r.mu.RUnlock()
			if !ok || !yield(value) {
				return
			}
		}
	}
}
