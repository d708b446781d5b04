package nameserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// The keys of a slot can move to another name server while clients use them. The source is the name
// server that has the slots, the receiver is the one that gets them. A move has these steps:
//
//  1. The source offers the slots. The receiver notes that it is receiving them (slots_receive.go).
//  2. The source sends its seals. Then it sends all entries of the slots, table after table. With
//     each page it sends the entries that have changed since the last one (slots_move.go).
//  3. When few changes are left, the source closes the slots: it refuses requests for them with
//     fault.Elsewhere. It sends the last changes.
//  4. The receiver takes the slots: from then on it answers the requests. Then it publishes the new
//     slot table of the volume, so that gateways find it. Until that succeeds, gateways ask the
//     name servers which slots they have taken (TakenSlots).
//  5. The source sees the new slot table, and removes the entries (slots_sweep.go).
//
// Invariants:
//
//  1. At most one name server answers requests for a slot. The source closes the slots durably
//     before it asks the receiver to take them. It opens them again only when the receiver has
//     stored that it will never take them in this move.
//  2. At any time, every object with a name is known to a name server that UnknownLinks asks. So
//     the source keeps the link index of moved slots for keepLinks.
//  3. Versions of a key stay in the order of their commits. So the receiver gives new versions a
//     later generation than all versions of the source.
//  4. Before a name server takes a slot, it has the seals of all deleted buckets with keys in that
//     slot. The deletion of a bucket stores its seal on all name servers. A server that is added
//     later gets the seals from the source.
//  5. Entries of a slot that is not open here are neither used nor changed, until they are removed:
//     requests are refused, listings leave them out, and the garbage collector skips them.
//     Otherwise the receiver could get only some of the last changes.
//  6. No entry is removed while the slot table gives its slot to this server. So the name servers
//     that the slot table names have the names, even if the move is never published.

// slotState is the value of table.TagSlots. A server whose slots never moved has none. A slotState
// is immutable once it is in use: changeSlots replaces it by a copy.
type slotState struct {
	placement discovery.KeyPlacement
	// versions is added to the owner's generation to get the generation in the ids of new versions.
	versions uint64

	away        cluster.SlotSet // slots that another name server has, or that are still being received
	entries     cluster.SlotSet // slots that are away, but whose entries are still to be removed here
	links       cluster.SlotSet // slots that are away, but whose link index is kept here for a while
	received    cluster.SlotSet // slots that came from another name server, and are served here
	unpublished cluster.SlotSet // received slots that the slot table still gives to another server

	out outgoingMove
	in  []incomingMove // the last move from each other server, sorted by that server's id

	// restored says that the names come from a backup. The other fields then describe what the
	// backup had, until the next start computes them again from the slot table.
	restored bool

	// The remaining fields are not stored. The method update derives them from the others.
	// The slots whose requests are refused: the slots that are away, and the slots that are being
	// handed over.
	closed cluster.SlotSet
	// The slots that are being handed over. Their requests are refused, but this server may serve
	// them again, because their move has not ended.
	moving cluster.SlotSet
	gone   cluster.SlotSet // closed slots whose keys this server used to serve
}

// outgoingMove is the move of which this server is the source.
type outgoingMove struct {
	phase movePhase
	id    cluster.MoveID
	to    cluster.ServiceID
	slots cluster.SlotSet
}

// movePhase is the progress of an outgoing move. The numbers are stored.
type movePhase uint8

const (
	noMove      movePhase = 0
	moveCopying movePhase = 1 // the slots are being copied, and this server still serves them
	moveClosed  movePhase = 2 // this server refuses the slots, and the receiver may have taken them
)

// incomingMove is a move of which this server is the receiver.
type incomingMove struct {
	from  cluster.ServiceID
	id    cluster.MoveID
	state receiveState
	slots cluster.SlotSet // empty unless state is receiving
}

// receiveState is the state of an incoming move. The numbers are stored.
type receiveState uint8

const (
	receiving receiveState = 1
	taken     receiveState = 2
	cancelled receiveState = 3 // this server will never take the slots of this move
)

// slotTable is the part of a Server that knows which slots are here.
type slotTable struct {
	state atomic.Pointer[slotState] // nil: all keys in the store are here
	// The field "change" is a lock, made of a channel of capacity 1. changeSlots and ReceiveSlots
	// hold it.
	change chan struct{}
	wake   chan struct{} // wakes moveJob; capacity 1
	sweep  chan struct{} // wakes sweepJob; capacity 1
	moved  changedKeys

	// sweeping is held while the entries of moved slots are removed. Take it before the lock
	// slotTable.change.
	sweeping sync.Mutex

	// The remaining fields are guarded by the lock slotTable.change.
	move     cluster.SlotStatus // progress and last error of the outgoing move
	offering bool               // MoveSlots waits for the answer to its offer
	accepted cluster.MoveID     // the offer that the receiver has just accepted
	lastFill lastFill
}

func (t *slotTable) init() {
	t.change = make(chan struct{}, 1)
	t.wake = make(chan struct{}, 1)
	t.sweep = make(chan struct{}, 1)
}

// slotOf returns the slot of a key.
func (st *slotState) slotOf(bucket cluster.BucketID, key string) int {
	return st.placement.SlotOf(bucket, key)
}

// update derives the sets closed, moving and gone from the stored fields.
func (st *slotState) update() {
	st.closed = st.away
	st.moving = cluster.SlotSet{}
	if st.out.phase == moveClosed {
		st.closed.AddAll(&st.out.slots)
		st.moving.AddAll(&st.out.slots)
	}
	// A closed slot counts as gone, unless this server has never served it. It has never served the
	// slots that are being received, or those of a cancelled incoming move. The latter can be
	// recognized because they have entries to remove, but no link index to keep.
	never := st.entries
	never.RemoveAll(&st.links)
	for i := range st.in {
		never.AddAll(&st.in[i].slots)
		st.moving.AddAll(&st.in[i].slots)
	}
	st.gone = st.closed
	st.gone.RemoveAll(&never)
}

// isAway reports whether a key has moved to another name server, or is moving. Its entries must
// then not be used here (invariant 5 at the top of this file).
func (s *Server) isAway(bucket cluster.BucketID, key string) bool {
	st := s.slots.state.Load()
	return st != nil && st.closed.Has(st.slotOf(bucket, key))
}

// checkKey returns fault.Elsewhere if another name server has a key, and fault.NoBucket if the
// bucket is closed or sealed in the state that r shows. In an Update, the result stays true for the
// whole batch.
func (s *Server) checkKey(r reader, bucket cluster.BucketID, key string) error {
	if err := s.checkKeyIsHere(bucket, key); err != nil {
		return err
	}
	return s.checkNotSealed(r, bucket)
}

// checkKeyIsHere returns fault.Elsewhere if another name server has a key. Unlike checkKey, it
// accepts a closed or sealed bucket.
func (s *Server) checkKeyIsHere(bucket cluster.BucketID, key string) error {
	s.counters.keyRequests.Add(1)
	if s.isAway(bucket, key) {
		return errElsewhere
	}
	return nil
}

var errElsewhere = fault.New(fault.Elsewhere, "the key has moved to another name server, or is just moving")

// keyFilter says which keys a listing shows.
type keyFilter struct {
	slots     *cluster.SlotSet // the slots whose keys are shown; nil shows all keys
	placement discovery.KeyPlacement
	bucket    cluster.BucketID

	// All keys of a directory are in the same slot, so the last result is cached.
	directory string // the directory of the last key that was tested
	known     bool   // the fields "directory" and "shown" hold a cached result
	shown     bool   // whether the keys of the cached directory are shown
}

// listedKeys returns the filter for a listing of a bucket. slots, which may be nil, are the slots
// that the caller expects on this server: see cluster.Share. It returns fault.Elsewhere if one of
// them is not here, and fault.NoBucket if the bucket is closed or sealed in the state that r shows.
func (s *Server) listedKeys(r reader, bucket cluster.BucketID, slots *cluster.SlotSet) (f keyFilter, err error) {
	s.counters.keyRequests.Add(1)
	st := s.slots.state.Load()
	// st is nil if no slot has ever moved. Then the empty filter f shows all keys.
	if err := s.checkNotSealed(r, bucket); err != nil || st == nil {
		return f, err
	}
	// st.closed has the slots whose requests this server refuses.
	if slots != nil && slots.Overlaps(&st.closed) {
		return f, errElsewhere
	}
	// No filter is needed either if none of the bucket's slots has left or arrived.
	all := st.placement.SlotsOf(bucket)
	if !all.Overlaps(&st.closed) && !all.Overlaps(&st.received) {
		return f, nil
	}
	// A caller that names no slots does not know yet that slots have moved. Refuse it if this
	// server used to serve keys of the bucket that it has given away (st.gone). Otherwise list the
	// bucket's slots that are open here.
	if slots == nil {
		if all.Overlaps(&st.gone) {
			return f, errElsewhere
		}
		all.RemoveAll(&st.closed)
		slots = &all
	}
	return keyFilter{slots: slots, placement: st.placement, bucket: bucket}, nil
}

// shows reports whether the listing shows a key. It computes the slot only if the key is in another
// directory than the key before it.
func (f *keyFilter) shows(key string) bool {
	if f.slots == nil {
		return true
	}
	if d := discovery.Directory(key); !f.known || d != f.directory {
		f.directory = d
		f.known = true
		f.shown = f.slots.Has(f.placement.SlotOf(f.bucket, key))
	}
	return f.shown
}

// changeSlots stores a new slot state. fn changes a copy of the current state, and may run several
// times. A slot that fn closes is closed for all later batches at once. A slot that fn opens is
// served only when the new state is durable. The caller holds slots.change.
func (s *Server) changeSlots(ctx context.Context, fn func(tx *store.Tx, st *slotState) error) error {
	before := s.slots.state.Load()
	var next *slotState
	err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		tx.Frees() // so that a move can end when the file system is full
		next = s.newSlotState()
		if before != nil {
			*next = *before
			next.in = slices.Clone(before.in)
		}
		if err := fn(tx, next); err != nil {
			return err
		}
		next.update()
		tx.Put(table.SlotsKey, next.encode())

		// Until the batch is durable, refuse the slots that are closed in the old or the new state.
		interim := *next
		if before != nil {
			interim.closed.AddAll(&before.closed)
		}
		s.slots.state.Store(&interim)
		return nil
	})
	if err != nil {
		s.slots.state.Store(before)
		return err
	}
	s.versions.Store(s.generation + next.versions)
	s.slots.state.Store(next)
	return nil
}

// newSlotState returns the state of a server whose slots never moved.
func (s *Server) newSlotState() *slotState {
	st := &slotState{}
	if s.opts.Moves != nil {
		st.placement = s.opts.Moves.Placement
	}
	return st
}

// lockAndChangeSlots is changeSlots for a caller that does not hold the lock on the slots yet.
func (s *Server) lockAndChangeSlots(ctx context.Context, fn func(tx *store.Tx, st *slotState) error) error {
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	return s.changeSlots(ctx, fn)
}

// lockSlots acquires the channel s.slots.change as a lock, unless ctx ends first.
func (s *Server) lockSlots(ctx context.Context) error {
	select {
	case s.slots.change <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) unlockSlots() { <-s.slots.change }

// loadSlots reads the slot state when the server starts. It cancels a move that this server was
// receiving, and the source then begins that move again.
func (s *Server) loadSlots(ctx context.Context) error {
	err := s.view(func(snap *store.Snapshot) error {
		b, ok, err := snap.Get(table.SlotsKey)
		if err != nil || !ok {
			return err
		}
		st, err := decodeSlotState(b)
		if err == nil {
			s.slots.state.Store(st)
			// Set the generation that goes into the ids of new versions. st.versions is an offset
			// to the owner's generation.
			s.versions.Store(s.generation + st.versions)
		}
		return err
	})
	st := s.slots.state.Load()
	if err != nil || st == nil {
		return err
	}

	// After a restore, serve the slots that the slot table gives to this server, and remove the
	// entries of all other slots.
	if st.restored && s.opts.Moves != nil {
		here := s.opts.Moves.Assigned()
		// The backup lacks the slots in st.away. Report those that this server must serve.
		missing := st.away
		missing.KeepAll(&here)
		if !missing.Empty() {
			s.log.Error("the restored backup lacks names of slots that this name server has", logkey.Count,
				missing.Len())
		}
		return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
			// Every slot that the slot table does not give to this server becomes away. The field
			// "entries" gets the same slots, so that their entries will be removed from this
			// server.
			away := allSlotsBut(&here)
			*st = slotState{placement: s.opts.Moves.Placement, versions: st.versions, away: away, entries: away}
			return nil
		})
	}

	// Cancel any move that was being received when the server stopped.
	if slices.ContainsFunc(st.in, func(m incomingMove) bool { return m.state == receiving }) {
		return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
			for i := range st.in {
				st.cancel(&st.in[i])
			}
			return nil
		})
	}
	return nil
}

// incoming returns the index in st.in of the last move from a source. If known is false, at is
// where such a move would be inserted.
func (st *slotState) incoming(from cluster.ServiceID) (at int, known bool) {
	return slices.BinarySearchFunc(st.in, from, func(m incomingMove, id cluster.ServiceID) int {
		return cmp.Compare(m.from, id)
	})
}

// laterMove reports whether a is later than b. Both are moves of the same source.
func laterMove(a, b cluster.MoveID) bool {
	if a.Generation != b.Generation {
		return a.Generation > b.Generation
	}
	return a.Number > b.Number
}

const (
	formatSlots    = 1
	maxSlotSources = discovery.MaxServers
)

// encode returns the stored form of the state (FORMAT.md). The second byte holds the field
// st.restored.
func (st *slotState) encode() []byte {
	b := []byte{formatSlots, 0}
	if st.restored {
		b[1] = 1
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(st.placement))
	b = binary.LittleEndian.AppendUint64(b, st.versions)
	for _, set := range st.sets() {
		b = appendSlotSet(b, set)
	}
	b = append(b, byte(st.out.phase))
	b = appendMove(b, st.out.to, st.out.id)
	b = appendSlotSet(b, &st.out.slots)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(st.in)))
	for i := range st.in {
		m := &st.in[i]
		b = appendMove(append(b, byte(m.state)), m.from, m.id)
		if m.state == receiving {
			b = appendSlotSet(b, &m.slots)
		}
	}
	return b
}

// sets returns the sets of slots in the order in which they are stored.
func (st *slotState) sets() [5]*cluster.SlotSet {
	return [...]*cluster.SlotSet{&st.away, &st.entries, &st.links, &st.received, &st.unpublished}
}

func appendSlotSet(b []byte, s *cluster.SlotSet) []byte {
	for _, w := range s {
		b = binary.LittleEndian.AppendUint64(b, w)
	}
	return b
}

func appendMove(b []byte, other cluster.ServiceID, id cluster.MoveID) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(other))
	b = binary.LittleEndian.AppendUint64(b, id.Generation)
	return binary.LittleEndian.AppendUint64(b, id.Number)
}

// decodeSlotState is the inverse of slotState.encode.
func decodeSlotState(b []byte) (*slotState, error) {
	d := table.NewDecoder(b)
	st := &slotState{}
	if d.U8() != formatSlots {
		return nil, fault.Undecodable("the state of the slots", b, formatSlots)
	}
	// The flag "restored" is stored as the byte 0 or 1. Other values are rejected below.
	restored := d.U8()
	st.restored = restored == 1
	st.placement = discovery.KeyPlacement(d.U16())
	st.versions = d.U64()
	for _, set := range st.sets() {
		readSlotSet(&d, set)
	}
	st.out.phase = movePhase(d.U8())
	st.out.to, st.out.id = readMove(&d)
	readSlotSet(&d, &st.out.slots)

	// The incoming moves follow, in ascending order of their sources.
	n := int(d.U16())
	if restored > 1 || st.placement > cluster.Slots || st.out.phase > moveClosed || n > maxSlotSources {
		d.Fail()
	}
	for i := 0; i < n && !d.Failed(); i++ {
		m := incomingMove{state: receiveState(d.U8())}
		m.from, m.id = readMove(&d)
		if m.state == receiving {
			readSlotSet(&d, &m.slots)
		}
		validState := m.state >= receiving && m.state <= cancelled
		ascends := i == 0 || st.in[i-1].from < m.from
		if !validState || !ascends {
			d.Fail()
		}
		st.in = append(st.in, m)
	}
	// Derive the fields that are not stored. d.End reports any failure of the decoder.
	st.update()
	return st, d.End()
}

func readSlotSet(d *table.Decoder, s *cluster.SlotSet) {
	for i := range s {
		s[i] = d.U64()
	}
}

func readMove(d *table.Decoder) (cluster.ServiceID, cluster.MoveID) {
	return cluster.ServiceID(d.U64()), cluster.MoveID{Generation: d.U64(), Number: d.U64()}
}
