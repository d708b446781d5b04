package fair

import (
	"container/heap"
	"time"
)

// share counts the requests of a part, of a tenant, or of all.
type share struct {
	above    *share // nil for the share of all
	running  int
	waiting  int
	sequence uint64 // when the last request began, or the first one joined an empty queue
	line     line   // the shares below that have waiting requests
	at       int    // index in the line above; -1 = not there

	bytes int64 // of memory; a part does not count them

	// Only of a part:
	permits     int // requests, also paused ones
	first, last *waiter
}

// waiter is a request that waits.
type waiter struct {
	part       *share // nil when it does not wait any more
	kind       Kind
	prev, next *waiter
	since      time.Time
	admitted   chan bool // gets true when it is the turn of the request, or false when it is refused
}

func (s *share) push(w *waiter) {
	w.prev = s.last
	if w.prev == nil {
		s.first = w
	} else {
		w.prev.next = w
	}
	s.last = w
}

func (s *share) remove(w *waiter) {
	if w.prev == nil {
		s.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		s.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.part = nil
	w.prev = nil
	w.next = nil
}

// sort puts the share where it belongs in the line above.
func (s *share) sort() {
	switch {
	case s.above == nil:
	case s.waiting == 0 && s.at >= 0:
		heap.Remove(&s.above.line, s.at)
	case s.waiting > 0 && s.at < 0:
		heap.Push(&s.above.line, s)
	case s.at >= 0:
		heap.Fix(&s.above.line, s.at)
	}
}

// line is a heap of shares. The first is the one with the fewest running requests, and among equals
// the one with the lowest turn.
type line []*share

func (l line) Len() int { return len(l) }

func (l line) Less(i, j int) bool {
	if l[i].running != l[j].running {
		return l[i].running < l[j].running
	}
	return l[i].sequence < l[j].sequence
}

func (l line) Swap(i, j int) {
	l[i], l[j] = l[j], l[i]
	l[i].at, l[j].at = i, j
}

func (l *line) Push(x any) {
	s := x.(*share)
	s.at = len(*l)
	*l = append(*l, s)
}

func (l *line) Pop() any {
	old := *l
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*l = old[:len(old)-1]
	s.at = -1
	return s
}
