package nameserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// The table TagChange queues the changes of names for event notifications and replication: see
// cluster.Changes. A change is queued in the batch that changes the name. The queued changes of a
// key move to another name server together with the key.
//
// A reader, which is a gateway that delivers changes, takes a key and then has its changes to
// itself. The server remembers that only in memory. After a restart or a move, the readers get time
// to take their keys again: see the type inheritance. If a reader is too late, the changes of its
// key are delivered twice. They are still in order, because every reader begins with the oldest
// change.

// defaultMaxChanges is how many changes can wait in a queue. They need about 400 MB.
const defaultMaxChanges = 1_000_000

const (
	// A reply of TakeChanges ends after the change with which the reply exceeds this size.
	takenBytes   = 1 << 20
	maxNotes     = 8
	dropLogEvery = time.Minute
)

// changeLog is the part of a Server that gives changes to readers.
type changeLog struct {
	dropped atomic.Uint64
	logged  time.Time // when a dropped change was logged last; guarded by the store's write lock

	// walking is a lock of capacity 1. It is held while a walk over a queue looks for the next key
	// with changes.
	walking chan struct{}
	// rounds has the state of the walk over each queue. It is guarded by walking.
	rounds map[cluster.Queue]*changeRound

	mu        sync.Mutex
	taken     map[takenKey]*takenChanges // the keys that readers have taken
	inherited []inheritance
}

// inheritance describes the queued changes that this server has taken over from an earlier owner,
// or from another name server. A reader may still be working on them.
type inheritance struct {
	slots *cluster.SlotSet // the slots of the inherited changes; nil for all slots
	// The inherited changes have ids below this one, which is the id of the first change that this
	// server makes itself.
	below cluster.VersionID
	since int64 // when this server took over, in milliseconds since 1970
}

// isOver reports whether the earlier readers have had their time to claim their keys again. It is
// also true if the clock was set back.
func (h *inheritance) isOver(now int64) bool {
	return now < h.since || now-h.since >= cluster.ReclaimFor.Milliseconds()
}

// inherit keeps new readers from getting the queued changes that h describes, for
// cluster.ReclaimFor. The readers that had them before a restart or a move can come back meanwhile.
func (c *changeLog) inherit(h inheritance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inherited = slices.DeleteFunc(c.inherited, func(old inheritance) bool { return old.isOver(h.since) })
	c.inherited = append(c.inherited, h)
}

// mayBeTaken reports whether an earlier owner may have given a change to a reader that still works
// on it.
func (s *Server) mayBeTaken(c *cluster.Change) bool {
	st := s.slots.state.Load()
	now := s.now()
	s.changes.mu.Lock()
	defer s.changes.mu.Unlock()
	return slices.ContainsFunc(s.changes.inherited, func(h inheritance) bool {
		// A change with an id from h.below on was made by this server, so no earlier reader has it.
		if h.isOver(now) || c.ID.Compare(h.below) >= 0 {
			return false
		}
		if h.slots == nil {
			return true // the server has taken over the changes of all slots
		}
		return st != nil && h.slots.Has(st.slotOf(c.Bucket, c.Key))
	})
}

var errMayBeTaken = fault.New(fault.Busy, "the name server of the key has just moved, and waits for its last reader")

// changeRound is a walk over a queue that offers each key with changes once. All readers share the
// round, and the next one begins cluster.TakenFor later. So many readers cost no more than one.
type changeRound struct {
	begun int64  // when the round began, in milliseconds since 1970
	next  []byte // store key with which the round continues; nil after its end
}

// takenKey identifies what a reader can take: the changes of one object key in one queue.
type takenKey struct {
	queue cluster.Queue
	linkName
}

// takenChanges is the state of a key that a reader has taken.
type takenChanges struct {
	since int64 // when the reader took or last renewed the key, in milliseconds since 1970
	// more says that the key may have changes that its reader has not got: another reader has asked
	// for the key, or the reply was full.
	more bool
}

func (c *changeLog) init() {
	c.walking = make(chan struct{}, 1)
	c.rounds = map[cluster.Queue]*changeRound{}
	c.taken = map[takenKey]*takenChanges{}
}

// isStillTaken reports whether less than cluster.TakenFor has passed between since and now. For so
// long, a reader keeps a key that it has taken.
func isStillTaken(since, now int64) bool {
	// The time "now" is before "since" only if the clock was set back. Then the key counts as free.
	return now >= since && now-since < cluster.TakenFor.Milliseconds()
}

// take gives a key to the calling reader. It returns false if another reader has the key.
func (c *changeLog) take(k takenKey, now int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.taken[k]; t != nil && isStillTaken(t.since, now) {
		// The caller may have come for a new change of this key. So the reader that has the key
		// must look for changes again.
		t.more = true
		return false
	}
	c.taken[k] = &takenChanges{since: now}
	return true
}

// setMore records that the reader of a key did not get all its changes.
func (c *changeLog) setMore(k takenKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.taken[k]; t != nil {
		t.more = true
	}
}

// keep extends the time for which a reader has a key. If the server has forgotten the reader, as
// after a restart, the reader gets the key again.
func (c *changeLog) keep(k takenKey, now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.taken[k]; t != nil {
		t.since = now
	} else {
		// While the server did not know the reader, further changes may have come, so set "more".
		c.taken[k] = &takenChanges{since: now, more: true}
	}
}

// release gives a taken key back, and reports whether the key may have more changes.
func (c *changeLog) release(k takenKey) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.taken[k]
	delete(c.taken, k)
	return t != nil && t.more
}

// releaseExpired releases the keys whose readers have timed out.
func (c *changeLog) releaseExpired(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, t := range c.taken {
		if !isStillTaken(t.since, now) {
			delete(c.taken, k)
		}
	}
}

// queueChange records a change of a version for event notifications or replication. Each of the
// request's notes names a queue that gets the change. e is the version that was added, changed or
// removed.
func (s *Server) queueChange(tx *store.Tx, notes []cluster.Note, kind cluster.ChangeKind, bucket cluster.BucketID,
	e *cluster.Entry) error {
	for i := range notes {
		n := &notes[i]
		waiting, err := waitingChanges(tx, n.Queue)
		if err != nil {
			return err
		}
		if waiting >= s.opts.MaxChanges() {
			s.dropChange(n, waiting)
			continue
		}
		c := cluster.Change{Kind: kind, BucketName: n.Bucket, Time: table.FromMillis(s.now()), Note: n.Text,
			Version: e.Version, Null: e.Null, Size: e.Size, ETag: e.ETag, StorageClass: e.StorageClass}
		if n.Queue == cluster.QueueEvents {
			c.Version = versionInEvents(e)
		}
		tx.Put(table.ChangeKey(bucket, e.Key, n.Queue, s.nextVersion()), encodeChange(&c))
		putWaiting(tx, n.Queue, waiting+1)
	}
	return nil
}

// queueRawChange queues a change, like Server.queueChange, for a version that is still encoded.
func (k *keyEditor) queueRawChange(notes []cluster.Note, kind cluster.ChangeKind, raw table.RawEntry) error {
	if len(notes) == 0 {
		return nil
	}
	e, err := table.DecodeEntry(raw, k.key, table.DetailListing)
	if err != nil {
		return err
	}
	return k.s.queueChange(k.tx, notes, kind, k.bucket, &e)
}

// dropChange counts and logs a change that is not queued because its queue is full. The write
// itself succeeds.
func (s *Server) dropChange(n *cluster.Note, waiting int) {
	s.changes.dropped.Add(1)
	if now := time.Now(); now.Sub(s.changes.logged) >= dropLogEvery {
		s.changes.logged = now
		s.log.Error("nobody will hear of some changes, because too many are waiting already: does a target of event "+
			"notifications or replication not answer?", "bucket", n.Bucket, "waiting", waiting)
	}
}

// checkNotes validates the notes of a request, which ask to record its change in a queue.
func checkNotes(notes []cluster.Note) error {
	if len(notes) > maxNotes {
		return fault.New(fault.Invalid, "%d notes: at most %d are allowed", len(notes), maxNotes)
	}
	for i := range notes {
		n := &notes[i]
		if n.Queue == 0 || len(n.Text) > cluster.MaxNoteBytes || len(n.Bucket) > cluster.MaxKeyBytes {
			return fault.New(fault.Invalid, "a note of %d bytes for queue %d and a bucket name of %d bytes",
				len(n.Text), n.Queue, len(n.Bucket))
		}
	}
	return nil
}

// waitingChanges returns how many changes are in a queue. The number is stored, because counting
// them could take long.
func waitingChanges(r getter, q cluster.Queue) (int, error) {
	b, ok, err := r.Get(table.WaitingKey(q))
	if err != nil || !ok {
		return 0, err
	}
	if len(b) != 8 {
		return 0, table.ErrMalformed
	}
	return int(binary.LittleEndian.Uint64(b)), nil
}

// putWaiting stores n as the number of changes that wait in a queue.
func putWaiting(tx *store.Tx, q cluster.Queue, n int) {
	// A negative number can only come from a bug. It is stored as 0, and Check reports a wrong
	// number.
	tx.Put(table.WaitingKey(q), binary.LittleEndian.AppendUint64(nil, uint64(max(n, 0))))
}

// countChange adds n to the stored length of a queue. k is the store key of a change in that queue.
func countChange(tx *store.Tx, k []byte, n int) error {
	if len(k) < table.ChangeRestBytes {
		return table.ErrMalformed
	}
	// The key ends with the number of the queue (1 byte) and the id of the change.
	q := cluster.Queue(k[len(k)-table.ChangeRestBytes])
	waiting, err := waitingChanges(tx, q)
	if err == nil {
		putWaiting(tx, q, waiting+n)
	}
	return err
}

// countReceived updates the stored length of a queue for a change that another name server adds or
// removes during a move. exists says whether this server has that change already.
func countReceived(tx *store.Tx, e *cluster.ReplicaEntry, exists bool) error {
	// A nil value removes the change.
	switch {
	case e.Value != nil && !exists:
		return countChange(tx, e.Key, 1)
	case e.Value == nil && exists:
		return countChange(tx, e.Key, -1)
	}
	return nil
}

// TakeChanges implements [cluster.NameServer].
func (s *Server) TakeChanges(ctx context.Context, r cluster.TakeChangesRequest) ([]cluster.Change, error) {
	if r.Queue == 0 {
		return nil, fault.New(fault.Invalid, "queue is missing")
	}

	// The reader may ask for the changes of one certain key.
	if r.Key != "" {
		if err := checkName(r.Bucket, r.Key); err != nil {
			return nil, err
		}
		return s.takeChanges(takenKey{r.Queue, linkName{r.Bucket, r.Key}})
	}

	// Otherwise, try the keys with changes until one is free for this reader.
	for {
		k, ok, err := s.nextChanged(ctx, r.Queue)
		if err != nil || !ok {
			return nil, err
		}
		changes, err := s.takeChanges(k)
		if kind := fault.KindOf(err); kind == fault.Elsewhere || kind == fault.NoBucket || kind == fault.Busy {
			// Go on with the next key. This key has just moved, or its bucket was just closed, or
			// the reader that had it before may still come back.
			continue
		}
		if err != nil || len(changes) > 0 {
			return changes, err
		}
	}
}

// takeChanges returns the changes of a key, unless another reader has them.
func (s *Server) takeChanges(k takenKey) (changes []cluster.Change, err error) {
	// Each round takes the key for this reader. The loop ends at once if another reader has the
	// key.
	for s.changes.take(k, s.now()) {
		// Take the snapshot only after taking the key. An older snapshot could still have changes
		// that the previous reader has finished.
		err = s.view(func(snap *store.Snapshot) error {
			if err := s.checkKey(snap, k.bucket, k.key); err != nil {
				return err
			}
			changes, err = s.oldestChanges(snap, k)
			return err
		})
		if err == nil && len(changes) > 0 {
			// Hand out the changes, unless an earlier owner may have given them to a reader that
			// still works on them.
			if !s.mayBeTaken(&changes[0]) {
				return changes, nil
			}
			err = errMayBeTaken
		}

		// There is nothing to hand out, so give the key back. If another reader has asked for it
		// meanwhile, a new change may have arrived: then look again.
		if more := s.changes.release(k); err != nil || !more {
			return nil, err
		}
	}
	return nil, nil
}

// oldestChanges returns as many changes of a key as fit into one reply, the oldest first.
func (s *Server) oldestChanges(r reader, k takenKey) (changes []cluster.Change, err error) {
	prefix := table.ChangePrefix(k.bucket, k.key, k.queue)
	it := r.Iter(prefix, table.Successor(prefix))
	defer it.Close()
	for size := 0; it.Next(); {
		if len(changes) == cluster.MaxTakenChanges || size > takenBytes {
			s.changes.setMore(k)
			break
		}
		c, err := decodeChange(it.Key(), it.Value())
		if err != nil {
			return nil, err
		}
		changes = append(changes, c)
		size += len(it.Key()) + len(it.Value())
	}
	return changes, it.Err()
}

// nextChanged returns the next key that has changes in a queue. All readers share one walk over the
// queue, called a round. ok is false if the current round has ended, and the next is not due yet.
func (s *Server) nextChanged(ctx context.Context, q cluster.Queue) (k takenKey, ok bool, err error) {
	if err := ctx.Err(); err != nil {
		return k, false, err
	}
	// Lock s.changes.walking, unless ctx ends first.
	select {
	case s.changes.walking <- struct{}{}:
		defer func() { <-s.changes.walking }()
	case <-ctx.Done():
		return k, false, ctx.Err()
	}

	// Begin a new round if the last round has ended, and began at least cluster.TakenFor ago.
	// Before the first round, pretend that one began that long ago, so that the first is due at
	// once.
	round := s.changes.rounds[q]
	now := s.now()
	if round == nil {
		round = &changeRound{begun: now - cluster.TakenFor.Milliseconds()}
		s.changes.rounds[q] = round
	}
	if round.next == nil {
		if isStillTaken(round.begun, now) {
			return k, false, nil
		}
		round.begun = now
		round.next = []byte{table.TagChange}
		s.changes.releaseExpired(now)
	}

	// The changes are sorted by key, and then by queue. Seek to the next key with a change in q.
	err = s.view(func(snap *store.Snapshot) error {
		from := round.next
		round.next = nil // the round ends unless a key is found below
		if waiting, err := waitingChanges(snap, q); err != nil || waiting == 0 {
			return err
		}
		it := snap.Iter(from, []byte{table.TagChange + 1})
		defer it.Close()
		for more := it.Next(); more; {
			bucket, key, rest, valid := table.SplitName(it.Key())
			if !valid || len(rest) != table.ChangeRestBytes {
				return table.ErrMalformed
			}
			// end is the first store key after all changes of this object key.
			end := table.Successor(table.NameKey(table.TagChange, bucket, key, 0))
			// After the object key, the store key has the number of the queue. If this key's
			// changes in q may still follow, seek to them. If it has none, or belongs to another
			// name server, seek to the next key.
			switch found := cluster.Queue(rest[0]); {
			case found < q:
				more = seekNext(it, table.ChangePrefix(bucket, key, q))
			case found > q || s.isAway(bucket, key):
				more = seekNext(it, end)
			default:
				k = takenKey{q, linkName{bucket, key}}
				ok = true
				round.next = end
				return nil
			}
		}
		return it.Err()
	})
	return k, ok, err
}

// FinishChanges implements [cluster.NameServer].
func (s *Server) FinishChanges(ctx context.Context, r cluster.FinishChangesRequest) (more bool, err error) {
	if err := checkFinish(&r); err != nil {
		return false, err
	}
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		if err := s.checkKey(tx, r.Bucket, r.Key); err != nil {
			return err
		}
		// Frees lets the batch be accepted on a full disk.
		tx.Frees()
		for i := range r.Changes {
			if err := finishChange(tx, &r, &r.Changes[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return false, err
	}

	// A request without changes extends the time for which the reader has the key. Any other
	// request gives the key back.
	k := takenKey{r.Queue, linkName{r.Bucket, r.Key}}
	if len(r.Changes) == 0 {
		s.changes.keep(k, s.now())
		return false, nil
	}
	return s.changes.release(k), nil
}

func checkFinish(r *cluster.FinishChangesRequest) error {
	if err := checkName(r.Bucket, r.Key); err != nil {
		return err
	}
	if r.Queue == 0 || len(r.Changes) > cluster.MaxTakenChanges {
		return fault.New(fault.Invalid, "%d changes of queue %d", len(r.Changes), r.Queue)
	}
	for i := range r.Changes {
		if n := len(r.Changes[i].Note); n > cluster.MaxNoteBytes {
			return fault.New(fault.Invalid, "a note of %d bytes", n)
		}
	}
	return nil
}

// finishChange removes a delivered change from its queue. If f has a note, the change stays for
// another try, with that text as its new note. A change that is gone already is ignored.
func finishChange(tx *store.Tx, r *cluster.FinishChangesRequest, f *cluster.FinishedChange) error {
	k := table.ChangeKey(r.Bucket, r.Key, r.Queue, f.ID)
	v, ok, err := tx.Get(k)
	if err != nil || !ok {
		return err
	}
	if f.Note == nil {
		tx.Delete(k)
		return countChange(tx, k, -1)
	}
	c, err := decodeChange(k, v)
	if err == nil && !bytes.Equal(c.Note, f.Note) {
		c.Note = f.Note
		tx.Put(k, encodeChange(&c))
	}
	return err
}

// encodeChange encodes a change as a value of table.TagChange. Its bucket, key and id are in the
// store key.
func encodeChange(c *cluster.Change) []byte {
	b := make([]byte, 0, 64+len(c.ETag)+len(c.BucketName)+len(c.Note))
	null := byte(0)
	if c.Null {
		null = 1
	}
	b = append(b, table.FormatChange, byte(c.Kind), null, c.StorageClass)
	b = binary.LittleEndian.AppendUint64(b, uint64(table.Millis(c.Time)))
	b = binary.LittleEndian.AppendUint64(b, c.Version.Generation)
	b = binary.LittleEndian.AppendUint64(b, c.Version.Sequence)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.Size))
	b = table.AppendString(b, c.ETag)
	b = table.AppendString(b, c.BucketName)
	return append(b, c.Note...)
}

// decodeChange decodes an entry of table.TagChange.
func decodeChange(k, v []byte) (c cluster.Change, err error) {
	bucket, key, rest, ok := table.SplitName(k)
	d := table.NewDecoder(v)
	if !ok || len(rest) != table.ChangeRestBytes || d.U8() != table.FormatChange {
		return c, fault.Undecodable(fmt.Sprintf("change %x", k), v, table.FormatChange)
	}
	c.Bucket = bucket
	c.Key = key
	// rest has the queue (1 byte), and the generation and sequence of the id (8 bytes each).
	c.ID = cluster.VersionID{Generation: binary.BigEndian.Uint64(rest[1:]), Sequence: binary.BigEndian.Uint64(rest[9:])}
	c.Kind = cluster.ChangeKind(d.U8())
	null := d.U8()
	c.Null = null == 1
	c.StorageClass = d.U8()
	c.Time = table.FromMillis(int64(d.U64()))
	c.Version = d.Version()
	c.Size = int64(d.U64())
	c.ETag = d.Text()
	c.BucketName = d.Text()
	if d.Failed() || null > 1 {
		return cluster.Change{}, fault.New(fault.Corrupt, "change %x is malformed", k)
	}
	c.Note = bytes.Clone(d.Rest())
	return c, nil
}
