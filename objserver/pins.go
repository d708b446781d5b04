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
	// waiters has the calls of afterReaders that wait for this group. Once there is one, the group
	// is closed, and new readers form another group.
	waiters []*waiter
	older   *readerGroup // the next older group of the same object that still has readers
}

// waiter is a call of afterReaders whose function has not run yet.
type waiter struct {
	groups int // how many groups of readers the call still waits for; guarded by pinShard.mu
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

// shard returns the shard of an object, which is chosen by the last byte of its id.
func (p *pins) shard(id cluster.ObjectID) *pinShard { return &p.shards[id[15]%64] }

// acquire pins an object. The result must be passed to release.
func (p *pins) acquire(id cluster.ObjectID) *readerGroup {
	shard := p.shard(id)
	shard.mu.Lock()
	defer shard.mu.Unlock()

	// Join the newest group of readers. If somebody already waits for that group to end, start a
	// new one, so that the wait does not get longer.
	group := shard.m[id]
	if group == nil || len(group.waiters) > 0 {
		newest := p.pool.Get().(*readerGroup)
		newest.older = group
		group = newest
		shard.m[id] = group
	}
	group.readers++
	return group
}

// release ends a pin. group is the result of acquire. If this was the last reader that a call of
// afterReaders waited for, release runs the function of that call.
func (p *pins) release(id cluster.ObjectID, group *readerGroup) {
	shard := p.shard(id)
	shard.mu.Lock()
	group.readers--
	if group.readers > 0 {
		shard.mu.Unlock()
		return
	}

	// The group has no readers left. Find the waiters that were waiting for no other group.
	shard.unlink(id, group)
	var due []*waiter
	for _, w := range group.waiters {
		w.groups--
		if w.groups == 0 {
			due = append(due, w)
		}
	}
	shard.mu.Unlock()

	// Recycle the group, and run the waiters' functions without the lock.
	*group = readerGroup{}
	p.pool.Put(group)
	for _, w := range due {
		w.fn()
	}
}

// unlink removes a group without readers from the list of its object. The caller holds mu.
func (s *pinShard) unlink(id cluster.ObjectID, group *readerGroup) {
	// The list runs from the newest group, which is in the map, to the oldest.
	node := s.m[id]
	if node != group {
		for node.older != group {
			node = node.older
		}
		node.older = group.older
	} else if group.older != nil {
		s.m[id] = group.older
	} else {
		delete(s.m, id)
	}
}

// afterReaders calls fn when all readers that have pinned the object so far have released it. If
// there are none, it calls fn immediately.
func (p *pins) afterReaders(id cluster.ObjectID, fn func()) {
	shard := p.shard(id)
	shard.mu.Lock()
	group := shard.m[id]
	if group == nil {
		shard.mu.Unlock()
		fn()
		return
	}

	// Wait for every group of readers, from the newest to the oldest. release calls fn after the
	// last.
	for w := (&waiter{fn: fn}); group != nil; group = group.older {
		group.waiters = append(group.waiters, w)
		w.groups++
	}
	shard.mu.Unlock()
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
