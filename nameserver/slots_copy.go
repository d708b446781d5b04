package nameserver

import (
	"bytes"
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

// slotCopier sends the entries of the moving slots to the name server that receives them.
type slotCopier struct {
	s *Server
	m *outgoingMove

	// table is the index in sentTables of the table that is being copied. It is copiedTables once
	// all tables were copied.
	table int
	// The store key at which the copy of the current table continues. It is nil at the beginning of
	// a table.
	next    []byte
	changed map[string]struct{} // store keys that have changed since they were read
	rounds  int                 // number of pages that were sent after all tables had been copied
	seq     uint64              // number of the last message

	// counted says that the usage counters are complete, so the receiver gets them. Otherwise the
	// receiver counts the names itself.
	counted bool
	// resets is how often the usage counters had been reset when the copy began.
	resets uint64
	// busy is the time since which the receiver has been refusing the current page, or zero.
	busy time.Time
}

// maxBusy is how long a receiver may refuse a page, because a bucket is being deleted there.
const maxBusy = time.Minute

// nearEnd reports whether so few changes are left that they can be sent while the slots are closed.
// If keys go on changing fast, it accepts more and more changes, so that the move can end.
func (c *slotCopier) nearEnd() bool {
	if c.table < copiedTables {
		return false
	}
	c.rounds++
	// The limit doubles every 10 rounds, up to 64 times its first value.
	limit := lastChanges << min(c.rounds/10, 6)
	return len(c.changed) < limit
}

// sendSeals tells the receiver which buckets are deleted: it sends the seal records of all buckets
// that use some of the moving slots (invariant 4 of slots.go).
func (c *slotCopier) sendSeals(ctx context.Context) error {
	placement := c.s.slots.state.Load().placement
	// Send one page of the seal table at a time. next is nil after the last page.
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

// sentSeal converts a value of table.TagSeal for the receiver. A closed bucket is sent as sealed,
// because release 0.2.0 does not know the state Closed. That deletes nothing: the receiver stores
// the seal only if it has no content of the bucket.
func sentSeal(value []byte) []byte {
	if v, err := table.DecodeSeal(value); err == nil && v.State == table.Closed {
		return table.Seal{State: table.SealedEmpty, Epoch: v.Epoch}.Encode()
	}
	return bytes.Clone(value)
}

// page sends one page: the entries that have changed, and the next entries of the tables.
func (c *slotCopier) page(ctx context.Context) error {
	if err := c.takeChanges(ctx); err != nil {
		return err
	}
	entries, tableIndex, next, err := c.read(ctx)
	if err != nil {
		return err
	}
	err = c.send(ctx, entries)
	if fault.KindOf(err) == fault.Busy {
		return c.waitForReceiver(ctx, err)
	}
	if err != nil {
		return err
	}

	// The receiver has stored the page, so advance to the next page. Of the changed keys, remember
	// only those that have changed since this page was read.
	c.busy = time.Time{}
	c.changed = c.s.slots.moved.take()
	c.table = tableIndex
	c.next = next
	return nil
}

// waitForReceiver pauses after the receiver has refused a page. The parameter "busy" is the
// receiver's error. The next call of page reads the same entries again. After maxBusy,
// waitForReceiver gives up and returns that error, unless this server is still removing the content
// that the receiver refuses.
func (c *slotCopier) waitForReceiver(ctx context.Context, busy error) error {
	if c.busy.IsZero() {
		c.busy = time.Now()
	}
	if time.Since(c.busy) > maxBusy {
		removing, err := c.removesBucket()
		if err != nil {
			return err
		}
		if !removing {
			return busy
		}
	}
	return pause.For(ctx, firstMoveWait)
}

// removesBucket reports whether this server is still removing the content of a deleted bucket that
// uses some of the moving slots. The receiver refuses such content.
func (c *slotCopier) removesBucket() (yes bool, err error) {
	err = c.s.view(func(snap *store.Snapshot) error {
		yes, err = removesBucket(snap, c.s.slots.state.Load().placement, &c.m.slots)
		return err
	})
	return yes, err
}

// removesBucket reports whether the garbage queue has a deleted bucket that uses one of slots.
func removesBucket(r reader, placement discovery.KeyPlacement, slots *cluster.SlotSet) (yes bool, err error) {
	// Entries for whole buckets are queued under manyLinks.
	err = scan(r, table.GarbagePrefix(manyLinks), func(_, v []byte) error {
		if g, err := table.DecodeGarbage(v); err == nil && g.Kind == table.GarbageBucket {
			all := placement.SlotsOf(g.Bucket)
			yes = yes || all.Overlaps(slots)
		}
		return nil
	})
	return yes, err
}

// takeChanges adds the keys that have changed to c.changed. It then waits until these changes are
// durable, so that any later snapshot has them.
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
	// An empty update returns when all earlier updates are durable.
	return c.s.store.Update(ctx, func(*store.Tx) error { return nil })
}

// read returns the entries of the next page: the changed entries, and the next entries of the
// tables. The results "table" and "next" say where the following page begins: they are an index in
// sentTables, and a store key.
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

// passed reports whether the copy of the tables has got beyond a store key. A change of a later key
// need not be sent, because the copy will read that key anyway.
func (c *slotCopier) passed(k []byte) bool {
	// The tables are copied in the order of sentTables, and c.table is the index of the current
	// one.
	i := bytes.IndexByte(sentTables[:], k[0])
	if i != c.table {
		return i < c.table
	}
	return bytes.Compare(k, c.next) < 0
}

// send sends entries in messages of a limited size.
func (c *slotCopier) send(ctx context.Context, entries []cluster.ReplicaEntry) error {
	for len(entries) > 0 {
		// Take entries until the message has pageBytes.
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
		c.s.updateMoveStatus(func(m *cluster.SlotStatus) { m.Sent += int64(n) })
		c.s.counters.sent.Add(int64(n))
		entries = entries[n:]
	}
	return nil
}

// handOver ends a move whose slots this server has closed. It sends the last changes, and asks the
// receiver to take the slots. If that takes too long, the slots open here again, and the move
// starts over. Each new attempt gets more time.
func (c *slotCopier) handOver(ctx context.Context) error {
	s := c.s
	begun := time.Now()
	// Each attempt has a higher move number, from which its time limit follows.
	limit := worker.Backoff{First: firstPause, Max: lastPause}.After(int(c.m.id.Number))
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	taken, err := c.sendLast(limited)
	pause := time.Since(begun) // how long clients had to wait for the slots
	s.updateMoveStatus(func(m *cluster.SlotStatus) { m.Pause = pause })
	if taken {
		s.log.Info("moved slots to another name server", "to", c.m.to.String(), logkey.Count, c.m.slots.Len(),
			"pause", pause)
		// The argument true says that the receiver has taken the slots.
		return s.endMove(ctx, true)
	}

	// The receiver may have taken the slots although no answer came, so ask it. askTaken also
	// stores the outcome.
	taken, askErr := s.askTaken(ctx, c.m)
	if taken {
		return askErr
	}
	return errors.Join(err, askErr)
}

// closeSlots makes this server refuse requests for the slots that move.
func (s *Server) closeSlots(ctx context.Context) error {
	return s.lockAndChangeSlots(ctx, func(tx *store.Tx, st *slotState) error {
		// The content of a deleted bucket does not move, so the collector must remove it first.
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

	// Ask the receiver to take the slots. It learns the generation of this server's version ids,
	// and since when this server's names are complete.
	take := cluster.SlotMessage{Step: cluster.SlotsTake, Versions: c.s.versions.Load(),
		Since: c.s.completeness.Load().sinceMs}
	// In this message, Seq is a flag: 1 says that the usage counters were complete during the whole
	// copy.
	if c.counted && c.resets == c.s.usage.resets.Load() {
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

// add adds an entry to the page, or its removal if v is nil. It leaves out incomplete usage
// counters, because the receiver then counts the names itself.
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
		p.add(p.c.keyAtReceiver(k), nil)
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
	// The bytes of an embedded object are sent just before its version.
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
	p.add(p.c.keyAtReceiver(k), bytes.Clone(v))
	return nil
}

// addNext adds entries of the tables until the page is full. It returns where the next page begins.
func (p *slotPage) addNext(ctx context.Context) (table int, next []byte, err error) {
	canceled := cancelCheck{ctx: ctx}
	placement := p.c.s.slots.state.Load().placement
	rows := 0
	// The variable "table" is an index in sentTables. Continue where the last page has stopped, and
	// read each later table from its beginning.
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
			// Seek past a whole bucket if it has none of the moving slots.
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

// bucketFilter lets a walk over a table skip the buckets that use none of the given slots.
type bucketFilter struct {
	placement discovery.KeyPlacement
	slots     *cluster.SlotSet
	bucket    cluster.BucketID // the last bucket that was found to have some of the slots
}

// skip returns the store key to seek to if the bucket of the store key k has none of the slots.
// Otherwise it returns nil.
func (f *bucketFilter) skip(k []byte) (end []byte) {
	id, _, ok := table.SplitBucketKey(k)
	sortedByBucket := ok && (hasBucketKeys(k[0]) || k[0] == table.TagUsage)
	// There is nothing to check if the table is not sorted by bucket, or if this bucket was just
	// found to have some of the slots.
	if !sortedByBucket || id == f.bucket {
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
	switch tag {
	case table.TagHead, table.TagVersion, table.TagTable, table.TagUpload, table.TagPart, table.TagChange:
		return true
	}
	return false
}

// keyAtReceiver returns the store key that an entry gets at the receiver. The key of an entry of
// the garbage queue gets this server's id appended, because the receiver may have used the same
// sequence numbers.
func (c *slotCopier) keyAtReceiver(k []byte) []byte {
	if k[0] == table.TagGarbage && len(k) == table.GarbageKeyBytes {
		return table.AppendServiceID(bytes.Clone(k), c.s.opts.Moves.Self)
	}
	return k
}

// entrySlot has the slot and the object key to which an entry belongs.
type entrySlot struct {
	linkName // the bucket and the object key; the key is empty for an entry of table.TagUsage
	slot     int
}

// slotOfEntry returns the slot and the object key to which an entry belongs. ok is false for
// entries that do not move with a slot.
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

// nameOfEntry returns the object key that an entry belongs to. ok is false for entries that belong
// to no object key, and for entries that do not move with the key's slot.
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
	// The garbage entry of a whole bucket has no key, and stays on its server.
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
	slots     *cluster.SlotSet // nil while no slots are being copied
	placement discovery.KeyPlacement
	keys      map[string]struct{}
}

// follow begins to collect the changed keys of slots, and forgets all earlier ones. With nil slots
// it stops collecting.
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

// note records a changed store key, if it may belong to the slots that are being copied. The store
// calls it for each key of a batch, before readers can see the batch.
func (c *changedKeys) note(k []byte) {
	tag := k[0]
	// Ignore the tables that a move does not read one after the other.
	if bytes.IndexByte(sentTables[:copiedTables], tag) < 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// c.slots is nil while no slots are being copied. With more than maxChanges keys, takeChanges
	// gives up this attempt, so further keys need no record.
	if c.slots == nil || len(c.keys) > maxChanges {
		return
	}
	// In these tables the store key tells the slot. In the others only the value does, so all their
	// changes are recorded.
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
