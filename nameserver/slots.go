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
//     slot table of the volume, so that gateways find it. Until that succeeds, they ask for it
//     (TakenSlots).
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
//     slot. A deletion stores them on all name servers. One that is added later gets them from the
//     source.
//  5. Entries of a slot that is not open here are neither used nor changed, until they are removed:
//     requests are refused, listings leave them out, and the garbage collector passes over them.
//     Otherwise the receiver could get only some of the last changes.
//  6. No entry is removed while the slot table gives its slot to this server. So the name servers
//     of a slot table have the names, also when the move is never published.

// slotState is the value of table.TagSlots. There is none in a server whose slots never moved. A
// value in use never changes: see changeSlots.
type slotState struct {
	placement discovery.KeyPlacement
	versions  uint64 // is added to the owner's generation in new versions

	away        cluster.SlotSet // another name server has them, or they are being received
	entries     cluster.SlotSet // the slots of away whose entries must be removed
	links       cluster.SlotSet // the slots of away whose link index is kept for a while
	received    cluster.SlotSet // they came from another name server, and are here
	unpublished cluster.SlotSet // the slots of received that the descriptor gives to another server

	out outgoingMove
	in  []incomingMove // the last move of each source, ascending by source

	// restored says that the other fields must be made anew from the descriptor, because the names
	// come from a backup. Until then they say what the backup had.
	restored bool

	// These are not stored.
	closed cluster.SlotSet // requests for them are refused: away, and the slots of out when it is closed
	moving cluster.SlotSet // the slots of closed that may open here again
	gone   cluster.SlotSet // the slots of closed whose keys were here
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
	moveCopying movePhase = 1 // the slots are open here
	moveClosed  movePhase = 2 // the receiver may have taken the slots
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
	cancelled receiveState = 3 // this move will never be taken
)

// slotTable is the part of a Server that knows which slots are here.
type slotTable struct {
	state  atomic.Pointer[slotState] // nil: all keys in the store are here
	change chan struct{}             // lock, capacity 1: held by changeSlots and ReceiveSlots
	wake   chan struct{}             // capacity 1: moveJob has work
	sweep  chan struct{}             // capacity 1: sweepJob has work
	moved  changedKeys

	sweeping sync.Mutex // held while entries of moved slots are removed; change comes after it

	// These are guarded by change.
	move     cluster.SlotStatus
	offering bool           // MoveSlots waits for the answer to its offer
	accepted cluster.MoveID // the offer that the receiver has just accepted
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

// update sets the fields that follow from others.
func (st *slotState) update() {
	st.closed = st.away
	st.moving = cluster.SlotSet{}
	if st.out.phase == moveClosed {
		st.closed.AddAll(&st.out.slots)
		st.moving.AddAll(&st.out.slots)
	}
	never := st.entries // slots of cancelled moves to this server
	never.RemoveAll(&st.links)
	for i := range st.in {
		never.AddAll(&st.in[i].slots)
		st.moving.AddAll(&st.in[i].slots)
	}
	st.gone = st.closed
	st.gone.RemoveAll(&never)
}

// isAway reports whether the entries of a key must not be used here (invariant 5).
func (s *Server) isAway(bucket cluster.BucketID, key string) bool {
	st := s.slots.state.Load()
	return st != nil && st.closed.Has(st.slotOf(bucket, key))
}

// checkKey returns fault.Elsewhere when another name server has a key, and fault.NoBucket when the
// bucket is sealed in the state that r shows. In an Update its result holds for the whole batch.
func (s *Server) checkKey(r reader, bucket cluster.BucketID, key string) error {
	if err := s.checkKeyIsHere(bucket, key); err != nil {
		return err
	}
	return s.checkNotSealed(r, bucket)
}

// checkKeyIsHere is checkKey for a request that is also answered in a held or sealed bucket.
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
	slots     *cluster.SlotSet // nil: all
	placement discovery.KeyPlacement
	bucket    cluster.BucketID

	directory string // of the last key; known is set when there was one
	known     bool
	shown     bool
}

// listedKeys returns the filter for a listing of a bucket. The caller expects slots here: see
// cluster.Share. It returns fault.Elsewhere when one of them is not here, and fault.NoBucket when
// the bucket is sealed in the state that r shows.
func (s *Server) listedKeys(r reader, bucket cluster.BucketID, slots *cluster.SlotSet) (f keyFilter, err error) {
	s.counters.keyRequests.Add(1)
	st := s.slots.state.Load()
	if err := s.checkNotSealed(r, bucket); err != nil || st == nil {
		return f, err
	}
	if slots != nil && slots.Overlaps(&st.closed) {
		return f, errElsewhere
	}
	all := st.placement.SlotsOf(bucket)
	if !all.Overlaps(&st.closed) && !all.Overlaps(&st.received) {
		return f, nil
	}
	if slots == nil { // the caller does not know yet that slots have moved
		if all.Overlaps(&st.gone) {
			return f, errElsewhere
		}
		all.RemoveAll(&st.closed)
		slots = &all
	}
	return keyFilter{slots: slots, placement: st.placement, bucket: bucket}, nil
}

// shows reports whether the listing shows a key. Most keys are in the same directory as the one
// before.
func (f *keyFilter) shows(key string) bool {
	if f.slots == nil {
		return true
	}
	if d := discovery.Directory(key); !f.known || d != f.directory {
		f.directory, f.known, f.shown = d, true, f.slots.Has(f.placement.SlotOf(f.bucket, key))
	}
	return f.shown
}

// changeSlots stores a new slot state. fn changes a copy of the present one, and may run several
// times. Requests that come after fn in the order of batches see the closed slots at once. They see
// slots that open when that is durable. The caller holds slots.change.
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
		closed := *next
		if before != nil {
			closed.closed.AddAll(&before.closed)
		}
		s.slots.state.Store(&closed)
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

// lockAndChangeSlots is changeSlots for a caller that does not hold slots.change.
func (s *Server) lockAndChangeSlots(ctx context.Context, fn func(tx *store.Tx, st *slotState) error) error {
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	return s.changeSlots(ctx, fn)
}

// lockSlots locks slots.change.
func (s *Server) lockSlots(ctx context.Context) error {
	select {
	case s.slots.change <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) unlockSlots() { <-s.slots.change }

// loadSlots reads the slot state. A move that this server was receiving is cancelled: the source
// begins again.
func (s *Server) loadSlots(ctx context.Context) error {
	err := s.view(func(snap *store.Snapshot) error {
		b, ok, err := snap.Get(table.SlotsKey)
		if err != nil || !ok {
			return err
		}
		st, err := decodeSlotState(b)
		if err == nil {
			s.slots.state.Store(st)
			s.versions.Store(s.generation + st.versions)
		}
		return err
	})
	st := s.slots.state.Load()
	if err != nil || st == nil {
		return err
	}
	if st.restored && s.opts.Moves != nil {
		here := s.opts.Moves.Assigned()
		missing := st.away
		missing.KeepAll(&here)
		if !missing.Empty() {
			s.log.Error("the restored backup lacks names of slots that this name server has", logkey.Count,
				missing.Len())
		}
		return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
			away := allSlotsBut(&here)
			*st = slotState{placement: s.opts.Moves.Placement, versions: st.versions, away: away, entries: away}
			return nil
		})
	}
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

// incoming returns the last move from a source.
func (st *slotState) incoming(from cluster.ServiceID) (at int, known bool) {
	return slices.BinarySearchFunc(st.in, from, func(m incomingMove, id cluster.ServiceID) int {
		return cmp.Compare(m.from, id)
	})
}

// laterMove reports whether a is later than b. Both are moves of the same source.
func laterMove(a, b cluster.MoveID) bool {
	return a.Generation > b.Generation || a.Generation == b.Generation && a.Number > b.Number
}

const (
	formatSlots    = 1
	maxSlotSources = discovery.MaxServers
)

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

func decodeSlotState(b []byte) (*slotState, error) {
	d := table.NewDecoder(b)
	st := &slotState{}
	if d.U8() != formatSlots {
		return nil, fault.Undecodable("the state of the slots", b, formatSlots)
	}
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
		if m.state < receiving || m.state > cancelled || i > 0 && st.in[i-1].from >= m.from {
			d.Fail()
		}
		st.in = append(st.in, m)
	}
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
