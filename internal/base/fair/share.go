package fair

import (
	"container/heap"
	"time"
)

// share counts the requests of one part, of one tenant, or of the whole queue. Shares form a tree
// with these three levels.
type share struct {
	parent  *share // nil for the share of the whole queue
	running int
	waiting int
	// sequence is the value of Queue.sequence when a request of the share last began, or when the
	// share began to wait.
	sequence uint64
	line     line // the child shares that have waiting requests
	index    int  // the position in the parent's line, or -1 if the share is not in it

	bytes int64 // the reserved memory; always 0 at the lowest level of the tree

	// These fields are only used at the lowest level of the tree, in the share of one Sender.
	permits     int // the number of requests that have entered, including paused ones
	first, last *waiter
}

// waiter is a request that waits.
type waiter struct {
	part       *share // nil once the request has stopped waiting
	kind       Kind
	prev, next *waiter
	since      time.Time
	admitted   chan bool // gets true when it is the turn of the request, or false when it is refused
}

// push adds w to the end of the share's list of waiters.
func (s *share) push(w *waiter) {
	w.prev = s.last
	if w.prev == nil {
		s.first = w
	} else {
		w.prev.next = w
	}
	s.last = w
}

// remove takes w out of the share's list of waiters, and marks it as no longer waiting.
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

// sort updates the parent's heap of waiting shares after the counts of s have changed. It adds s to
// the heap, removes it, or moves it.
func (s *share) sort() {
	// s.index is the position of s in the heap, or -1 if s is not in it.
	switch {
	case s.parent == nil: // the root is in no heap
	case s.waiting == 0 && s.index >= 0:
		heap.Remove(&s.parent.line, s.index)
	case s.waiting > 0 && s.index < 0:
		heap.Push(&s.parent.line, s)
	case s.index >= 0:
		heap.Fix(&s.parent.line, s.index)
	}
}

// line is a heap of shares. The first is the one with the fewest running requests, and among equals
// the one with the lowest sequence number.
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
	l[i].index = i
	l[j].index = j
}

func (l *line) Push(x any) {
	s := x.(*share)
	s.index = len(*l)
	*l = append(*l, s)
}

func (l *line) Pop() any {
	old := *l
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*l = old[:len(old)-1]
	s.index = -1
	return s
}
