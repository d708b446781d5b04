package nameserver

import (
	"container/heap"
	"sync"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
)

// guardIndex orders guards by deadline. Every guard in the store has an entry here:
//
//   - set is called in the transaction that stores the guard.
//   - remove is called after the transaction that ended the guard, with the entry that this
//     transaction saw. If a repeated Guard has set a new entry since, the new entry stays.
//
// An entry without a guard does no harm, because expireNow looks into the store.
type guardIndex struct {
	wake chan struct{} // wakes the job that ends expired guards

	mu   sync.Mutex
	heap guardHeap
	at   map[cluster.Link]*guardItem
	// planned is when the job that ends expired guards runs next, in milliseconds since 1970.
	planned int64
}

// guardItem is an entry of guardIndex. Its link and deadline never change.
type guardItem struct {
	link     cluster.Link
	deadline int64 // milliseconds since 1970
	index    int   // position in the heap
}

func (x *guardIndex) init() {
	x.wake = make(chan struct{}, 1)
	x.at = make(map[cluster.Link]*guardItem)
}

// set adds an entry, or replaces the entry of the same link. It wakes guardJob only if the job's
// next round would be too late, so that a series of uploads does not cost one round each.
func (x *guardIndex) set(l cluster.Link, deadline int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	it := &guardItem{link: l, deadline: deadline}
	if old := x.at[l]; old == nil {
		heap.Push(&x.heap, it)
	} else {
		it.index = old.index
		x.heap[it.index] = it
		heap.Fix(&x.heap, it.index)
	}
	x.at[l] = it
	if deadline < x.planned {
		pause.Wake(x.wake)
	}
}

// get returns the entry of a link, or nil.
func (x *guardIndex) get(l cluster.Link) *guardItem {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.at[l]
}

// remove removes entries that were obtained from the method get. It skips nil, and any entry that
// has been replaced by a newer one for the same link.
func (x *guardIndex) remove(items ...*guardItem) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, it := range items {
		if it != nil && x.at[it.link] == it {
			heap.Remove(&x.heap, it.index)
			delete(x.at, it.link)
		}
	}
}

func (x *guardIndex) len() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.heap)
}

// plan schedules the next round of guardJob, and returns the time until then. The round is due when
// the first guard expires, but in an hour at the latest.
func (x *guardIndex) plan(now int64) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.planned = now + time.Hour.Milliseconds()
	if len(x.heap) > 0 {
		x.planned = min(x.planned, x.heap[0].deadline)
	}
	return time.Duration(max(1, x.planned-now)) * time.Millisecond
}

// due returns up to limit links whose deadline is not after now, in no particular order. They stay
// in the index.
func (x *guardIndex) due(now int64, limit int) (ls []cluster.Link) {
	x.mu.Lock()
	defer x.mu.Unlock()
	// Visit the heap from its root. If an entry is not due, none of its children is.
	var walk func(i int)
	walk = func(i int) {
		if i < len(x.heap) && len(ls) < limit && x.heap[i].deadline <= now {
			ls = append(ls, x.heap[i].link)
			walk(2*i + 1)
			walk(2*i + 2)
		}
	}
	walk(0)
	return ls
}

// guardHeap implements heap.Interface. The earliest deadline is first.
type guardHeap []*guardItem

func (h guardHeap) Len() int           { return len(h) }
func (h guardHeap) Less(i, j int) bool { return h[i].deadline < h[j].deadline }
func (h guardHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}
func (h *guardHeap) Push(x any) {
	it := x.(*guardItem)
	it.index = len(*h)
	*h = append(*h, it)
}
func (h *guardHeap) Pop() any {
	old := *h
	it := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return it
}
