package nameserver

import (
	"container/heap"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/pause"
	"ostor/internal/worker"
	"ostor/nameserver/internal/table"
)

const (
	maxGuards  = 1 << 20 // running writes; more are refused with fault.Unavailable
	guardBatch = 512     // guards that one batch ends
)

// Guard implements [cluster.NameServer]. It does not wait until the guard is durable
// (docs/design/objects.md).
//
// CreateEntry will need the pages of the key and of the bucket's counters. Guard reads them into
// the cache, while the object server stores the bytes. So a PUT does not wait for them on a slow
// mount.
func (s *Server) Guard(ctx context.Context, r cluster.Guard) error {
	if err := checkGuard(&r); err != nil {
		return err
	}
	if has := s.opts.HasObjects; has != nil && !has(r.Content.Server) {
		return errRemoved(r.Content.Server)
	}
	if s.guards.len() >= maxGuards {
		return fault.New(fault.Unavailable, "too many running writes, the limit is %d: try again later", maxGuards)
	}
	g := table.Guard{Deadline: s.now() + max(1, r.Timeout.Milliseconds()), Bucket: r.Bucket, Key: r.Key}
	key, value := table.GuardKey(r.Content), g.Encode()
	err := s.store.UpdateLazy(ctx, func(tx *store.Tx) error {
		if err := s.checkKey(tx, r.Bucket, r.Key); err != nil {
			return err
		}
		if err := s.checkRefused(tx, r.Content.Server); err != nil {
			return err
		}
		if s.gc.isAbandoned(r.Content) || s.suspects.has(r.Content) {
			return fault.New(fault.GuardGone, "object %s is being deleted", r.Content.Object)
		}
		tx.Put(key, value)
		// The index must have every guard of the store, so it is changed first. If the batch fails,
		// an extra entry does no harm.
		if s.guards.set(r.Content, g.Deadline) {
			s.wakeExpiry()
		}
		return nil
	})
	if err != nil {
		return err
	}
	_ = s.view(func(snap *store.Snapshot) error { // CreateEntry reports errors
		_, err := getHead(snap, table.NameKey(table.TagHead, r.Bucket, r.Key, 0))
		_, uerr := getUsage(snap, table.UsageKey(r.Bucket, s.usage.placement.SlotOf(r.Bucket, r.Key)))
		return errors.Join(err, uerr)
	})
	return nil
}

func checkGuard(r *cluster.Guard) error {
	if err := checkName(r.Bucket, r.Key); err != nil {
		return err
	}
	if r.Content.Server == 0 || r.Content.Object.IsZero() {
		return fault.New(fault.Invalid, "guard has no link")
	}
	if r.Timeout <= 0 || r.Timeout > maxGuardTime {
		return fault.New(fault.Invalid, "timeout of a guard is %s, must be above 0 and at most %s",
			r.Timeout, maxGuardTime)
	}
	return nil
}

func (s *Server) wakeExpiry() {
	pause.Wake(s.wake)
}

// consumeGuard ends the guard of an object that gets its name in tx, and adds the object to the
// link index. It returns the guard's entry in the index of deadlines, which the caller removes
// after the commit. It returns fault.GuardGone when the object has no guard for this key.
func (s *Server) consumeGuard(tx *store.Tx, l cluster.Link, bucket cluster.BucketID, key string) (*guardItem, error) {
	k := table.GuardKey(l)
	v, ok, err := tx.Get(k)
	if err != nil {
		return nil, err
	}
	if ok {
		g, err := table.DecodeGuard(v)
		if err != nil {
			return nil, err
		}
		ok = g.Bucket == bucket && g.Key == key
	}
	if !ok {
		return nil, fault.New(fault.GuardGone,
			"the guard of object %s has expired or was dropped: write the object again", l.Object)
	}
	tx.Delete(k)
	putLink(tx, l, linkName{bucket, key})
	return s.guards.get(l), nil
}

// consumeGuards is consumeGuard for the content of all parts.
func (s *Server) consumeGuards(tx *store.Tx, parts []cluster.Part, bucket cluster.BucketID, key string) (
	[]*guardItem, error) {
	used := make([]*guardItem, 0, len(parts))
	for i := range parts {
		for l := range parts[i].Objects {
			g, err := s.consumeGuard(tx, l, bucket, key)
			if err != nil {
				return nil, err
			}
			used = append(used, g)
		}
	}
	return used, nil
}

// DropGuard implements [cluster.NameServer].
func (s *Server) DropGuard(ctx context.Context, links []cluster.Link) error {
	for len(links) > 0 {
		n := min(len(links), guardBatch)
		if err := s.endGuards(ctx, links[:n], math.MaxInt64); err != nil {
			return err
		}
		links = links[n:]
	}
	return nil
}

// endGuards ends the guards of links and adds the links to the garbage queue. It leaves guards
// alone whose deadline is after latest.
func (s *Server) endGuards(ctx context.Context, links []cluster.Link, latest int64) error {
	var ended []*guardItem
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		tx.Frees()
		ended = ended[:0]
		for _, l := range links {
			k := table.GuardKey(l)
			v, ok, err := tx.Get(k)
			if err != nil {
				return err
			}
			if !ok { // a create has ended it
				ended = append(ended, s.guards.get(l))
				continue
			}
			g, err := table.DecodeGuard(v)
			if err != nil {
				return err
			}
			if s.isAway(g.Bucket, g.Key) {
				if latest == math.MaxInt64 { // DropGuard
					return errElsewhere
				}
				ended = append(ended, s.guards.get(l)) // the guard is at the other name server
				continue
			}
			if g.Deadline > latest {
				s.guards.set(l, g.Deadline)
				continue
			}
			tx.Delete(k)
			s.gc.addAbandoned(l)
			s.enqueue(tx, l.Server, table.Garbage{Kind: table.GarbageLink, Origin: table.OriginGuard,
				Due:    s.now() + s.delayMs(),
				Bucket: g.Bucket, ID: l.Object, Key: g.Key})
			ended = append(ended, s.guards.get(l))
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.guards.remove(ended...)
	return nil
}

// guardJob moves expired guards to the garbage queue.
func (s *Server) guardJob() worker.Job {
	return worker.Job{Name: "guards", First: s.untilExpiry(), Wake: s.wake,
		Retry: worker.Backoff{First: time.Second, Max: time.Second},
		Log:   s.log, Warning: "cannot end expired guards, will retry",
		Run: func(ctx context.Context) (time.Duration, error) {
			err := s.expireNow(ctx)
			return s.untilExpiry(), err
		},
		Report: func() worker.Report { return worker.Count(int64(s.counters.expired.Load()), "guards") }}
}

// untilExpiry returns the time until the first guard expires, but an hour at most.
func (s *Server) untilExpiry() time.Duration {
	deadline, ok := s.guards.first()
	if !ok {
		return time.Hour
	}
	return min(time.Hour, max(time.Millisecond, time.Duration(deadline-s.now())*time.Millisecond))
}

// expireNow ends all guards whose deadline has passed.
func (s *Server) expireNow(ctx context.Context) error {
	for {
		now := s.now()
		links := s.guards.due(now, guardBatch)
		if len(links) == 0 {
			return nil
		}
		if err := s.endGuards(ctx, links, now); err != nil {
			return err
		}
		s.counters.expired.Add(uint64(len(links)))
	}
}

// guardIndex orders guards by deadline. Every guard in the store has an entry here:
//
//   - set is called in the transaction that stores the guard.
//   - remove is called after the transaction that ended the guard. It takes the entry that this
//     transaction saw. If a repeated Guard has set a new entry since, that one stays.
//
// An entry without a guard does no harm, because expireNow looks into the store.
type guardIndex struct {
	mu   sync.Mutex
	heap guardHeap
	at   map[cluster.Link]*guardItem
}

// guardItem is an entry of guardIndex. Its link and deadline never change.
type guardItem struct {
	link     cluster.Link
	deadline int64 // milliseconds since 1970
	index    int   // in the heap
}

func (x *guardIndex) init() { x.at = make(map[cluster.Link]*guardItem) }

// set adds an entry, or replaces the entry of the same link. It reports whether the entry is now
// the first to expire.
func (x *guardIndex) set(l cluster.Link, deadline int64) (first bool) {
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
	return it.index == 0
}

// get returns the entry of a link, or nil.
func (x *guardIndex) get(l cluster.Link) *guardItem {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.at[l]
}

// remove removes entries that get returned, unless they were replaced since. Items may be nil.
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

// first returns the earliest deadline. ok is false when there are no guards.
func (x *guardIndex) first() (deadline int64, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.heap) == 0 {
		return 0, false
	}
	return x.heap[0].deadline, true
}

// due returns up to limit links whose deadline is not after now, in no particular order. They stay
// in the index.
func (x *guardIndex) due(now int64, limit int) (ls []cluster.Link) {
	x.mu.Lock()
	defer x.mu.Unlock()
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
