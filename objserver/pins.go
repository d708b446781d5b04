package objserver

import (
	"sync"

	"ostor/internal/cluster"
)

// pins records which objects are being read, so that their blocks are not reused meanwhile.
//
// A reader pins the object before it reads the object's record. When a durable batch has taken
// blocks away from the object, afterReaders frees them as soon as no reader can know them. Only
// readers that pinned the object before the call of afterReaders can. Later readers see the new
// record, so a constant stream of readers does not keep the old blocks forever.
//
// The readers that arrive between two calls of afterReaders form a group. A reader may pin the
// object before one change, and read the record after it. Then it knows blocks that only the next
// change takes away. So afterReaders waits for all groups, not only for the newest one.
type pins struct {
	shards [64]pinShard
	pool   sync.Pool
}

type pinShard struct {
	mu sync.Mutex
	m  map[cluster.ObjectID]*readerGroup // newest group of each object that is being read
	_  [48]byte                          // padding, so that each shard has its own cache line
}

// readerGroup is a group of readers of one object.
type readerGroup struct {
	readers int
	waiters []*waiter    // if there are any, the group is closed: new readers form another group
	older   *readerGroup // the next older group that has readers; all older groups are closed
}

// waiter is a call of afterReaders whose function has not run yet.
type waiter struct {
	groups int // number of groups that still have readers. Guarded by pinShard.mu.
	fn     func()
}

func newPins() *pins {
	p := &pins{}
	p.pool.New = func() any { return new(readerGroup) }
	for i := range p.shards {
		p.shards[i].m = make(map[cluster.ObjectID]*readerGroup)
	}
	return p
}

func (p *pins) shard(id cluster.ObjectID) *pinShard { return &p.shards[id[15]%64] }

// acquire pins an object. The result must be passed to release.
func (p *pins) acquire(id cluster.ObjectID) *readerGroup {
	s := p.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.m[id]
	if n == nil || len(n.waiters) > 0 {
		newest := p.pool.Get().(*readerGroup)
		newest.older = n
		n = newest
		s.m[id] = n
	}
	n.readers++
	return n
}

func (p *pins) release(id cluster.ObjectID, n *readerGroup) {
	s := p.shard(id)
	s.mu.Lock()
	n.readers--
	if n.readers > 0 {
		s.mu.Unlock()
		return
	}
	s.unlink(id, n)
	var due []*waiter
	for _, w := range n.waiters {
		w.groups--
		if w.groups == 0 {
			due = append(due, w)
		}
	}
	s.mu.Unlock()
	*n = readerGroup{}
	p.pool.Put(n)
	for _, w := range due {
		w.fn()
	}
}

// unlink removes a group without readers from the list of its object. The caller holds mu.
func (s *pinShard) unlink(id cluster.ObjectID, n *readerGroup) {
	newest := s.m[id]
	if newest != n {
		for newest.older != n {
			newest = newest.older
		}
		newest.older = n.older
	} else if n.older != nil {
		s.m[id] = n.older
	} else {
		delete(s.m, id)
	}
}

// afterReaders calls fn when all readers that have pinned the object so far have released it. If
// there are none, it calls fn immediately.
func (p *pins) afterReaders(id cluster.ObjectID, fn func()) {
	s := p.shard(id)
	s.mu.Lock()
	n := s.m[id]
	if n == nil {
		s.mu.Unlock()
		fn()
		return
	}
	for w := (&waiter{fn: fn}); n != nil; n = n.older {
		n.waiters = append(n.waiters, w)
		w.groups++
	}
	s.mu.Unlock()
}

// count returns the number of objects that are being read.
func (p *pins) count() (n int) {
	for i := range p.shards {
		s := &p.shards[i]
		s.mu.Lock()
		n += len(s.m)
		s.mu.Unlock()
	}
	return n
}
