package nameserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// slotCopier sends the entries of the slots of a move.
type slotCopier struct {
	s *Server
	m *outgoingMove

	table   int                 // index in sentTables; copiedTables = all tables were copied
	next    []byte              // store key in this table to continue with; nil = its first one
	changed map[string]struct{} // store keys that have changed since they were read
	rounds  int                 // pages that had only changes
	seq     uint64              // of the last message
	// counted says that the receiver gets the counters of table.TagUsage. If they are incomplete,
	// it counts the names itself.
	counted bool
	resets  uint64    // of usageCounter when the counters were complete
	busy    time.Time // since when the receiver refuses the page; zero: it does not
}

// maxBusy is how long a receiver may refuse a page, because a bucket is being deleted there.
const maxBusy = time.Minute

// nearEnd reports whether the rest can be sent while the slots are closed. If keys go on changing
// fast, it accepts more and more of them.
func (c *slotCopier) nearEnd() bool {
	if c.table < copiedTables {
		return false
	}
	c.rounds++
	return len(c.changed) < lastChanges<<min(c.rounds/10, 6)
}

// sendSeals sends the seals of buckets that have some of the slots (invariant 4 of slots.go).
func (c *slotCopier) sendSeals(ctx context.Context) error {
	placement := c.s.slots.state.Load().placement
	for next := []byte{table.TagSeal}; next != nil; {
		var seals []cluster.ReplicaEntry
		err := c.s.view(func(snap *store.Snapshot) error {
			it := snap.Iter(next, []byte{table.TagSeal + 1})
			defer it.Close()
			next = nil
			for rows := 0; it.Next(); rows++ {
				if rows == pageRows {
					next = bytes.Clone(it.Key())
					break
				}
				id, _, ok := table.SplitBucketKey(it.Key())
				if all := placement.SlotsOf(id); ok && all.Overlaps(&c.m.slots) {
					seals = append(seals,
						cluster.ReplicaEntry{Key: bytes.Clone(it.Key()), Value: sentSeal(it.Value())})
				}
			}
			return it.Err()
		})
		if err == nil {
			err = c.send(ctx, seals)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sentSeal returns a value of table.TagSeal for the receiver. A hold becomes a seal, because 0.2.0
// knows no holds. The receiver takes it only if it has nothing that a seal would remove.
func sentSeal(value []byte) []byte {
	if v, err := table.DecodeSeal(value); err == nil && v.State == table.Closed {
		return table.Seal{State: table.SealedEmpty, Epoch: v.Epoch}.Encode()
	}
	return bytes.Clone(value)
}

// page sends the changed entries, and the next ones of the tables.
func (c *slotCopier) page(ctx context.Context) error {
	if err := c.takeChanges(ctx); err != nil {
		return err
	}
	entries, table, next, err := c.read(ctx)
	if err != nil {
		return err
	}
	if err := c.send(ctx, entries); fault.KindOf(err) == fault.Busy {
		if c.busy.IsZero() {
			c.busy = time.Now()
		}
		if time.Since(c.busy) > maxBusy {
			if removing, rerr := c.removesBucket(); rerr != nil || !removing {
				return cmp.Or(rerr, err)
			}
		}
		return pause.For(ctx, firstMoveWait) // then read them again
	} else if err != nil {
		return err
	}
	c.busy = time.Time{}
	c.changed = c.s.slots.moved.take()
	c.table = table
	c.next = next
	return nil
}

// removesBucket reports whether this server still removes the content of a deleted bucket from the
// slots. The receiver refuses that content.
func (c *slotCopier) removesBucket() (yes bool, err error) {
	err = c.s.view(func(snap *store.Snapshot) error {
		yes, err = removesBucket(snap, c.s.slots.state.Load().placement, &c.m.slots)
		return err
	})
	return yes, err
}

func removesBucket(r reader, placement discovery.KeyPlacement, slots *cluster.SlotSet) (yes bool, err error) {
	err = scan(r, table.GarbagePrefix(0), func(_, v []byte) error {
		if g, err := table.DecodeGarbage(v); err == nil && g.Kind == table.GarbageBucket {
			all := placement.SlotsOf(g.Bucket)
			yes = yes || all.Overlaps(slots)
		}
		return nil
	})
	return yes, err
}

// takeChanges adds the keys that have changed to c.changed, and waits until the changes are
// durable. So a snapshot that is taken later has them.
func (c *slotCopier) takeChanges(ctx context.Context) error {
	for k := range c.s.slots.moved.take() {
		if c.changed == nil {
			c.changed = make(map[string]struct{})
		}
		c.changed[k] = struct{}{}
	}
	if len(c.changed) > maxChanges {
		return fault.New(fault.Busy, "keys change faster than they can be sent")
	}
	return c.s.store.Update(ctx, func(*store.Tx) error { return nil })
}

// read returns the changed entries, and the next ones of the tables. It also returns where the page
// after this one begins.
func (c *slotCopier) read(ctx context.Context) (entries []cluster.ReplicaEntry, table int, next []byte, err error) {
	err = c.s.view(func(snap *store.Snapshot) error {
		p := slotPage{c: c, snap: snap}
		for k := range c.changed {
			if c.passed([]byte(k)) {
				if err := p.addChanged([]byte(k)); err != nil {
					return err
				}
			}
		}
		table, next, err = p.addNext(ctx)
		entries = p.entries
		return err
	})
	return entries, table, next, err
}

// passed reports whether the tables were copied beyond a store key. Later ones will be read anyway.
func (c *slotCopier) passed(k []byte) bool {
	i := bytes.IndexByte(sentTables[:], k[0])
	return i < c.table || i == c.table && bytes.Compare(k, c.next) < 0
}

// send sends entries in messages of a limited size.
func (c *slotCopier) send(ctx context.Context, entries []cluster.ReplicaEntry) error {
	for len(entries) > 0 {
		n := 0
		size := 0
		for ; n < len(entries) && size < pageBytes; n++ {
			size += len(entries[n].Key) + len(entries[n].Value)
		}
		c.seq++
		fill := cluster.SlotMessage{Step: cluster.SlotsFill, Seq: c.seq, Entries: entries[:n]}
		if _, err := c.s.sendSlots(ctx, c.m, fill); err != nil {
			return fmt.Errorf("send names to name server %s: %w", c.m.to, err)
		}
		c.s.countMove(func(m *cluster.SlotStatus) { m.Sent += int64(n) })
		c.s.counters.sent.Add(int64(n))
		entries = entries[n:]
	}
	return nil
}

// handOver sends the last changes, and lets the receiver take the slots, which are closed. When
// that takes too long, the slots open here again, and the move begins anew. Then it has more time.
func (c *slotCopier) handOver(ctx context.Context) error {
	s := c.s
	begun := time.Now()
	limit := worker.Backoff{First: firstPause, Max: lastPause}.After(int(c.m.id.Number))
	last, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	taken, err := c.sendLast(last)
	pause := time.Since(begun)
	s.countMove(func(m *cluster.SlotStatus) { m.Pause = pause })
	if taken {
		s.log.Info("moved slots to another name server", "to", c.m.to.String(), logkey.Count, c.m.slots.Len(),
			"pause", pause)
		return s.endMove(ctx, true)
	}
	taken, aerr := s.askTaken(ctx, c.m)
	if taken {
		return aerr
	}
	return errors.Join(err, aerr)
}

// closeSlots makes this server refuse requests for the slots that move.
func (s *Server) closeSlots(ctx context.Context) error {
	return s.lockAndChangeSlots(ctx, func(tx *store.Tx, st *slotState) error {
		// The content of a deleted bucket does not move. The collector removes it first.
		removing, err := removesBucket(tx, st.placement, &st.out.slots)
		if err == nil && removing {
			err = fault.New(fault.Busy, "the content of a deleted bucket is still being removed")
		}
		st.out.phase = moveClosed
		return err
	})
}

// sendLast sends the last changes, and reports whether the receiver has taken the slots.
func (c *slotCopier) sendLast(ctx context.Context) (taken bool, err error) {
	if err := c.takeChanges(ctx); err != nil {
		return false, err
	}
	entries, _, _, err := c.read(ctx)
	if err != nil {
		return false, err
	}
	if err := c.send(ctx, entries); err != nil {
		return false, err
	}
	take := cluster.SlotMessage{Step: cluster.SlotsTake, Versions: c.s.versions.Load(),
		Since: c.s.completeness.Load().sinceMs}
	if c.counted && c.resets == c.s.usage.resets.Load() { // the counters were complete all the time
		take.Seq = 1
	}
	r, err := c.s.sendSlots(ctx, c.m, take)
	return r.Taken, err
}

// slotPage collects entries of the slots of a move.
type slotPage struct {
	c       *slotCopier
	snap    *store.Snapshot
	entries []cluster.ReplicaEntry
	size    int
}

func (p *slotPage) add(k, v []byte) {
	if k[0] == table.TagUsage && !p.c.counted {
		return
	}
	p.entries = append(p.entries, cluster.ReplicaEntry{Key: k, Value: v})
	p.size += len(k) + len(v)
}

// addChanged adds an entry that has changed, or its removal.
func (p *slotPage) addChanged(k []byte) error {
	v, ok, err := p.snap.Get(k)
	if err != nil {
		return err
	}
	if !ok {
		p.add(p.c.keyThere(k), nil)
		return nil
	}
	return p.addEntry(k, v)
}

// addEntry adds an entry if it belongs to the slots of the move.
func (p *slotPage) addEntry(k, v []byte) error {
	n, ok, err := slotOfEntry(p.c.s.slots.state.Load().placement, k, v)
	if err != nil || !ok || !p.c.m.slots.Has(n.slot) {
		return err
	}
	if id, ok := embeddedObject(k[0], v); ok {
		data, ok, err := p.snap.Get(table.DataKey(id))
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.Corrupt, "embedded object %s of %q does not exist", id, n.key)
		}
		p.add(table.DataKey(id), data)
	}
	p.add(p.c.keyThere(k), bytes.Clone(v))
	return nil
}

// addNext adds entries of the tables until the page is full. It returns where the next page begins.
func (p *slotPage) addNext(ctx context.Context) (table int, next []byte, err error) {
	canceled := cancelCheck{ctx: ctx}
	placement := p.c.s.slots.state.Load().placement
	rows := 0
	for table, next = p.c.table, p.c.next; table < copiedTables; table, next = table+1, nil {
		tag := sentTables[table]
		if next == nil {
			next = []byte{tag}
		}
		it := p.snap.Iter(next, []byte{tag + 1})
		defer it.Close()
		wanted := bucketFilter{placement: placement, slots: &p.c.m.slots}
		for ok := it.Next(); ok; {
			k := it.Key()
			rows++
			if rows > pageRows || p.size >= pageBytes {
				return table, bytes.Clone(k), nil
			}
			if err := canceled.err(); err != nil {
				return table, next, err
			}
			if end := wanted.skip(k); end != nil {
				ok = seekNext(it, end)
				continue
			}
			if err := p.addEntry(bytes.Clone(k), it.Value()); err != nil {
				return table, next, err
			}
			ok = it.Next()
		}
		if err := it.Err(); err != nil {
			return table, next, err
		}
	}
	return table, nil, nil
}

// bucketFilter finds the buckets that have some of the slots.
type bucketFilter struct {
	placement discovery.KeyPlacement
	slots     *cluster.SlotSet
	bucket    cluster.BucketID // the last one that has some
}

// skip returns the end of the bucket of a store key if the bucket has none of the slots, else nil.
func (f *bucketFilter) skip(k []byte) (end []byte) {
	id, _, ok := table.SplitBucketKey(k)
	if !ok || !hasBucketKeys(k[0]) && k[0] != table.TagUsage || id == f.bucket {
		return nil
	}
	if all := f.placement.SlotsOf(id); !all.Overlaps(f.slots) {
		return table.Successor(k[:table.BucketPrefixBytes])
	}
	f.bucket = id
	return nil
}

// hasBucketKeys reports whether the store keys of a table begin with a bucket id and an object key.
func hasBucketKeys(tag byte) bool {
	return tag == table.TagHead || tag == table.TagVersion || tag == table.TagTable || tag == table.TagUpload ||
		tag == table.TagPart ||
		tag == table.TagChange
}

// keyThere returns the store key of an entry at the receiver. Entries of the garbage queue get the
// id of this server at their end, because the receiver may have used the same numbers.
func (c *slotCopier) keyThere(k []byte) []byte {
	if k[0] == table.TagGarbage && len(k) == table.GarbageKeyBytes {
		return table.AppendServiceID(bytes.Clone(k), c.s.opts.Moves.Self)
	}
	return k
}

// entrySlot is the slot that an entry belongs to, and the object key.
type entrySlot struct {
	linkName // without a key for table.TagUsage
	slot     int
}

// slotOfEntry returns the place of an entry. ok is false for entries that stay when the slot
// moves.
func slotOfEntry(placement discovery.KeyPlacement, k, v []byte) (p entrySlot, ok bool, err error) {
	if k[0] == table.TagUsage {
		p.bucket, _, _ = table.SplitBucketKey(k)
		p.slot, ok = table.SlotOfUsageKey(k)
		if !ok {
			err = table.ErrMalformed
		}
		return p, ok, err
	}
	p.linkName, ok, err = nameOfEntry(k, v)
	if ok && err == nil {
		p.slot = placement.SlotOf(p.bucket, p.key)
	}
	return p, ok, err
}

// nameOfEntry returns the object key that an entry belongs to. ok is false for entries without one,
// and for entries that stay when the slot of the key moves.
func nameOfEntry(k, v []byte) (n linkName, ok bool, err error) {
	switch tag := k[0]; {
	case hasBucketKeys(tag):
		n.bucket, n.key, _, ok = table.SplitName(k)
		if !ok {
			err = table.ErrMalformed
		}
		return n, ok, err
	case tag == table.TagLink:
		n, err = decodeLinkName(v)
		return n, err == nil, err
	case tag == table.TagGuard:
		g, err := table.DecodeGuard(v)
		return linkName{g.Bucket, g.Key}, err == nil, err
	case tag == table.TagGarbage:
		g, err := table.DecodeGarbage(v)
		return linkName{g.Bucket, g.Key}, err == nil && g.Kind != table.GarbageBucket, err
	}
	return n, false, nil
}

// embeddedObject returns the id of the embedded object of a version, if it has one.
func embeddedObject(tag byte, value []byte) (id cluster.ObjectID, ok bool) {
	if tag != table.TagHead && tag != table.TagVersion {
		return id, false
	}
	c, err := decodeContent(tag, value)
	if err != nil || !c.version.Embedded() {
		return id, false
	}
	return c.version.Content().Object, true
}

// changedKeys collects the store keys that change while their slots are copied.
type changedKeys struct {
	mu        sync.Mutex
	slots     *cluster.SlotSet // nil: nothing is copied
	placement discovery.KeyPlacement
	keys      map[string]struct{}
}

func (c *changedKeys) follow(slots *cluster.SlotSet, p discovery.KeyPlacement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots = slots
	c.placement = p
	c.keys = nil
}

// take returns the keys that have changed since the last call.
func (c *changedKeys) take() map[string]struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := c.keys
	c.keys = nil
	return keys
}

// note is called for each key of a batch, before readers can see the batch.
func (c *changedKeys) note(k []byte) {
	tag := k[0]
	if bytes.IndexByte(sentTables[:copiedTables], tag) < 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots == nil || len(c.keys) > maxChanges { // takeChanges reports that
		return
	}
	if hasBucketKeys(tag) || tag == table.TagUsage {
		if p, ok, _ := slotOfEntry(c.placement, k, nil); !ok || !c.slots.Has(p.slot) {
			return
		}
	}
	if c.keys == nil {
		c.keys = make(map[string]struct{})
	}
	c.keys[string(k)] = struct{}{}
}
