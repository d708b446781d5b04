package nameserver

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

var _ cluster.SlotReceiver = (*Server)(nil)

// ReceiveSlots implements [cluster.SlotReceiver]. It returns fault.Precondition for a move that was
// cancelled. It returns fault.Busy if the source should read the same entries again later, and send
// them once more.
func (s *Server) ReceiveSlots(ctx context.Context, m cluster.SlotMessage) (r cluster.SlotReply, err error) {
	// A cancellation is answered even without Moves, so that a tool can resolve an interrupted
	// move.
	if s.opts.Moves == nil && m.Step != cluster.SlotsCancel {
		return r, fault.New(fault.NotSupported, "this name server cannot receive slots")
	}
	fromSelf := s.opts.Moves != nil && m.From == s.opts.Moves.Self
	if m.From.Type() != cluster.TypeName || fromSelf {
		return r, fault.New(fault.Invalid, "slots cannot come from service %s", m.From)
	}
	if err := s.lockSlots(ctx); err != nil {
		return r, err
	}
	defer s.unlockSlots()
	st := s.slots.state.Load()
	if st == nil {
		st = s.newSlotState()
	}

	// What a message does depends on the state of the last move from its source.
	last := incomingMove{from: m.From}
	if at, known := st.incoming(m.From); known {
		last = st.in[at]
	}
	switch m.Step {
	case cluster.SlotsOffer:
		return r, s.acceptOffer(ctx, &m, st, &last)
	case cluster.SlotsCancel:
		// It is too late to cancel a move whose slots were taken. Tell the source so.
		if last.id == m.Move && last.state == taken {
			return cluster.SlotReply{Taken: true}, nil
		}
		return r, s.cancelMove(ctx, &m, &last)
	case cluster.SlotsFill, cluster.SlotsTake:
		switch {
		case last.id != m.Move || last.state == cancelled:
			return r, fault.New(fault.Precondition, "this name server does not receive the slots of move %v", m.Move)
		case last.state == taken:
			return cluster.SlotReply{Taken: true}, nil
		case m.Step == cluster.SlotsTake:
			err := s.takeSlots(ctx, &m, &last)
			return cluster.SlotReply{Taken: err == nil}, err
		}
		return r, s.fillSlots(ctx, &m, &last)
	}
	return r, fault.New(fault.Invalid, "step %d of a move is not known", m.Step)
}

// lastFill identifies the last SlotsFill message that this server has processed, and has the result
// of that message. Such a message carries one page of entries. A message can arrive twice, because
// the source sends it again after a lost reply. The duplicate may even arrive after later messages,
// and its entries are then stale.
type lastFill struct {
	// from is the source. It is needed because two sources can use the same id for their moves.
	from cluster.ServiceID
	move cluster.MoveID
	seq  uint64
	err  error // the answer to the message: fault.Busy or nil
}

// fillSlots stores the entries of a message durably. It does not apply a duplicate or stale
// message.
func (s *Server) fillSlots(ctx context.Context, m *cluster.SlotMessage, move *incomingMove) error {
	if f := &s.slots.lastFill; f.from == m.From && f.move == m.Move && m.Seq <= f.seq {
		if m.Seq < f.seq {
			return fault.New(fault.Precondition, "message %d of a move came after message %d", m.Seq, f.seq)
		}
		return f.err // answer a duplicate as the original was answered
	}
	err := s.store.Update(ctx, func(tx *store.Tx) error { return s.applyEntries(tx, m, move) })
	// Remember the result for a duplicate of this message. After any other error, a duplicate is
	// applied afresh.
	if err == nil || fault.KindOf(err) == fault.Busy {
		s.slots.lastFill = lastFill{m.From, m.Move, m.Seq, err}
	}
	return err
}

// acceptOffer checks whether this server can take the offered slots, and stores that it is
// receiving them. The parameter "last" is the previous move from the same source.
func (s *Server) acceptOffer(ctx context.Context, m *cluster.SlotMessage, st *slotState, last *incomingMove) error {
	if last.id == m.Move && last.state == receiving {
		return nil // the source has repeated its offer
	}
	// An offer that is not newer than the source's last known move has arrived late.
	if !laterMove(m.Move, last.id) {
		return fault.New(fault.Precondition, "move %v of name server %s was cancelled", m.Move, m.From)
	}
	if m.Slots.Empty() {
		return fault.New(fault.Invalid, "an offer without slots")
	}
	leaving, err := s.opts.Moves.Leaving()
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "is name server %s being removed?", s.opts.Moves.Self)
	}
	if leaving {
		return fault.New(fault.Precondition, "name server %s is being removed", s.opts.Moves.Self)
	}
	if err := s.readyToMove(); err != nil {
		return err
	}
	if last.state == receiving { // the source has started over, so cancel its earlier attempt
		if err := s.cancelMove(ctx, &cluster.SlotMessage{From: m.From, Move: last.id}, last); err != nil {
			return err
		}
		st = s.slots.state.Load()
	}

	// Only one move can be received at a time. And this server must neither serve the offered
	// slots, nor still have entries or links of them from an earlier time.
	for i := range st.in {
		if st.in[i].state == receiving {
			return fault.New(fault.Busy, "name server %s is receiving slots from %s", s.opts.Moves.Self, st.in[i].from)
		}
	}
	if m.Slots.Overlaps(&st.entries) || m.Slots.Overlaps(&st.links) {
		return fault.New(fault.Busy, "name server %s is still removing what it had in these slots before",
			s.opts.Moves.Self)
	}
	if here := s.openSlots(); here.Overlaps(&m.Slots) {
		return fault.New(fault.Invalid, "name server %s has some of these slots already", s.opts.Moves.Self)
	}

	// The slots count as away until they are taken, so that their entries are not used yet.
	return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		st.away.AddAll(&m.Slots)
		st.setIncoming(incomingMove{from: m.From, id: m.Move, state: receiving, slots: m.Slots})
		return nil
	})
}

// readyToMove returns an error while names may be missing, or while the link index or the counters
// are incomplete.
func (s *Server) readyToMove() error {
	if err := s.Unconfirmed(); err != nil {
		return err
	}
	return s.view(func(snap *store.Snapshot) error {
		if _, err := requireCompleteIndex(snap); err != nil {
			return err
		}
		st, err := getUsageState(snap)
		if err == nil && !st.complete() {
			err = errCounting
		}
		return err
	})
}

// setIncoming records m as the last move from its source, in place of any earlier one.
func (st *slotState) setIncoming(m incomingMove) {
	at, known := st.incoming(m.from)
	if !known {
		st.in = slices.Insert(st.in, at, m)
	}
	st.in[at] = m
}

// cancel ends a move that is being received, and marks the entries that have arrived for removal.
// It leaves a move alone whose slots were taken already.
func (st *slotState) cancel(m *incomingMove) {
	if m.state == receiving {
		st.entries.AddAll(&m.slots)
	}
	if m.state != taken {
		m.state = cancelled
		m.slots = cluster.SlotSet{}
	}
}

// cancelMove stores that this server will never take the slots of a move. Only then may the source
// answer requests for these slots again (invariant 1 of slots.go).
func (s *Server) cancelMove(ctx context.Context, m *cluster.SlotMessage, last *incomingMove) error {
	if last.id == m.Move && last.state == cancelled {
		return nil
	}
	if laterMove(last.id, m.Move) {
		return fault.New(fault.Precondition, "name server %s has begun a later move", m.From)
	}
	err := s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		// End the last move from this source, and record the id of the message as cancelled. That
		// also refuses the move if its offer is still on its way.
		next := *last
		st.cancel(&next)
		next.id = m.Move
		next.state = cancelled
		st.setIncoming(next)
		return nil
	})
	pause.Wake(s.slots.sweep)
	return err
}

// applyEntries applies the entries of a message to the store. An entry without a value is a
// removal. Only entries of the moving slots are changed. The source cannot tell the slot of every
// removed entry, so a message may have removals for other slots. These are ignored.
func (s *Server) applyEntries(tx *store.Tx, m *cluster.SlotMessage, move *incomingMove) error {
	placement := s.slots.state.Load().placement
	// moves reports whether an entry belongs to one of the slots that are being received.
	moves := func(k, v []byte) (n entrySlot, ok bool, err error) {
		n, ok, err = slotOfEntry(placement, k, v)
		return n, ok && move.slots.Has(n.slot), err
	}
	var replaced []replacedVersion // versions whose embedded objects may have to be removed
	var checked cluster.BucketID   // the last bucket that was found to be neither closed nor sealed
	for i := range m.Entries {
		e := &m.Entries[i]

		// Seals and embedded objects belong to no slot.
		if len(e.Key) > 0 && e.Key[0] == table.TagSeal {
			if err := s.takeSeal(tx, e); err != nil {
				return err
			}
			continue
		}
		if len(e.Key) == 0 || !slices.Contains(sentTables[:], e.Key[0]) {
			return fault.New(fault.Invalid, "an entry of a table that does not move")
		}
		if e.Key[0] == table.TagData {
			if e.Value != nil { // an embedded object is removed only together with its version
				tx.Put(e.Key, e.Value)
			}
			continue
		}

		// Look at the entry that is replaced or removed.
		old, exists, err := tx.Get(e.Key)
		if err != nil {
			return err
		}
		if exists {
			n, ok, err := moves(e.Key, old)
			if err != nil {
				return err
			}
			if !ok && e.Value == nil {
				continue // the source has removed its copy of an entry that an earlier move brought here
			}
			// If the old entry is a version with an embedded object, remember it for
			// removeReplaced.
			if r, ok := replacedBy(n.linkName, e.Key[0], old); ok {
				replaced = append(replaced, r)
			}
		}
		// Adding or removing a queued change also changes the stored length of its queue.
		if e.Key[0] == table.TagChange {
			if err := countReceived(tx, e, exists); err != nil {
				return err
			}
		}
		if e.Value == nil {
			if exists {
				tx.Delete(e.Key)
			}
			continue
		}

		// Store the new value.
		n, ok, err := moves(e.Key, e.Value)
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.Invalid, "an entry of a slot that does not move")
		}
		if n.bucket != checked {
			// If the bucket is being deleted, let the source retry later. By then the source will
			// have removed its own content of the bucket, and has nothing more to send for it.
			err := s.checkNotSealed(tx, n.bucket)
			if fault.KindOf(err) == fault.NoBucket {
				return fault.Wrap(fault.Busy, err, "name server %s", s.opts.Moves.Self)
			}
			if err != nil {
				return err
			}
			checked = n.bucket
		}
		tx.Put(e.Key, e.Value)
	}
	return removeReplaced(tx, replaced)
}

// takeSeal stores a seal, the record of a bucket's deletion, that the source of a move has sent. It
// ignores the seal if this server has one for that bucket. It also ignores the seal if the bucket
// has content here: the deletion is then still running, and its gateway will ask this server
// itself.
func (s *Server) takeSeal(tx *store.Tx, e *cluster.ReplicaEntry) error {
	id, rest, ok := table.SplitBucketKey(e.Key)
	if !ok || len(rest) != 0 {
		return fault.New(fault.Invalid, "a malformed seal")
	}
	if _, err := table.DecodeSeal(e.Value); err != nil {
		return fault.Wrap(fault.Invalid, err, "a malformed seal")
	}
	if own, err := getSeal(tx, id); err != nil || own.State != table.NeverSealed {
		return err
	}
	// wipeOrder lists all tables in which a bucket can have content.
	for _, tag := range wipeOrder {
		if empty, err := isEmpty(tx, table.AppendBucketPrefix(nil, tag, id)); err != nil || !empty {
			return err
		}
	}
	// The index in memory must know the bucket before any reader can see the seal. A deleted bucket
	// has no usage counters.
	s.seals.add(id)
	tx.Put(e.Key, e.Value)
	return s.dropUsage(tx, id)
}

// replacedVersion is a version with an embedded object whose entry was changed or removed.
type replacedVersion struct {
	linkName
	version cluster.VersionID
	data    cluster.ObjectID
}

// replacedBy describes the old value of an entry that is being replaced or removed. ok is false
// unless that value is a version with an embedded object.
func replacedBy(n linkName, tag byte, old []byte) (r replacedVersion, ok bool) {
	if tag != table.TagHead && tag != table.TagVersion {
		return r, false
	}
	c, err := decodeContent(tag, old)
	if err != nil || !c.version.Embedded() {
		return r, false
	}
	return replacedVersion{n, c.version.Version(), c.version.Content().Object}, true
}

// removeReplaced removes the embedded objects of the versions that no longer exist. A version that
// has only moved between the tables of current and noncurrent versions keeps its object. If its new
// entry is in a later message, the object is removed, and that message brings it again.
func removeReplaced(tx *store.Tx, replaced []replacedVersion) error {
	for _, r := range replaced {
		h, err := getHead(tx, table.NameKey(table.TagHead, r.bucket, r.key, 0))
		if err != nil {
			return err
		}
		if h.Entry != nil && h.Entry.Version() == r.version {
			continue
		}
		_, exists, err := tx.Get(table.VersionKey(r.bucket, r.key, r.version))
		if err != nil {
			return err
		}
		if !exists {
			tx.Delete(table.DataKey(r.data))
		}
	}
	return nil
}

// takeSlots ends a move of slots to this server. m is the last message from the source, the name
// server that has had the slots. In one batch, takeSlots applies the entries of m, and stores that
// this server serves the slots.
func (s *Server) takeSlots(ctx context.Context, m *cluster.SlotMessage, move *incomingMove) error {
	if err := s.readyToMove(); err != nil {
		return err
	}

	// The variable "names" is this server's completeness record. Objects that were created before
	// names.sinceMs may have lost their names, and so are never reported as orphans. m.Since is the
	// same time for the source. Keep the later of the two times.
	names := *s.completeness.Load()
	names.sinceMs = max(names.sinceMs, m.Since)
	// Gateways may be downloading objects of the moved keys. Make the garbage collector wait, so
	// that the gateways can report their downloads to this server.
	s.downloads.expectLists()
	// Gateways may also be working on queued changes of the moved keys, so keep these changes from
	// new readers for a while. m.Versions is the generation that the source puts into its version
	// ids, so the ids of all these changes are below the generation m.Versions + 1.
	s.changes.inherit(inheritance{slots: new(move.slots), below: cluster.VersionID{Generation: m.Versions + 1},
		since: s.now()})
	err := s.changeSlots(ctx, func(tx *store.Tx, st *slotState) error {
		if err := s.applyEntries(tx, m, move); err != nil {
			return err
		}
		tx.Put(table.CompletenessKey, names.encode())
		st.away.RemoveAll(&move.slots)
		st.received.AddAll(&move.slots)
		st.unpublished.AddAll(&move.slots)
		st.setIncoming(incomingMove{from: m.From, id: m.Move, state: taken})
		// New versions must sort after all versions of the source (invariant 3 of slots.go). This
		// server puts the generation s.generation + st.versions into its version ids. Raise the
		// offset st.versions, if necessary, so that this generation is higher than the source's.
		if m.Versions >= s.generation+st.versions {
			st.versions = m.Versions + 1 - s.generation
		}
		// In the last message of a move, Seq is a flag and not a sequence number. 0 says that the
		// source's usage counters were incomplete, so this server must count all its names again.
		if m.Seq == 0 {
			return s.resetUsage(tx)
		}
		// The source has sent complete usage counters for the slots. Refuse the slots if this
		// server is recounting, because the recount would add their names a second time.
		if used, err := getUsageState(tx); err != nil || !used.complete() {
			return cmp.Or(err, errCounting)
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.completeness.Store(&names)
	// After an error here, the guards that were not loaded do not expire until a restart.
	if err := s.loadGuards(); err != nil {
		s.log.Error("cannot read the guards of received slots", logkey.Error, err)
	}
	s.log.Info("received slots", "from", m.From.String(), logkey.Count, move.slots.Len())
	pause.Wake(s.slots.wake) // moveJob publishes the slots
	pause.Wake(s.usage.wake)
	return nil
}

// openSlots returns the slots for which this server answers requests: those that the slot table
// gives it or that it has received, except the ones that it has closed.
func (s *Server) openSlots() cluster.SlotSet {
	here := s.opts.Moves.Assigned()
	if st := s.slots.state.Load(); st != nil {
		here.AddAll(&st.received)
		here.RemoveAll(&st.closed)
	}
	return here
}

// publishSlots enters the received slots into the volume's slot table.
func (s *Server) publishSlots(ctx context.Context) error {
	st := s.slots.state.Load()
	if st == nil || st.unpublished.Empty() {
		return nil
	}
	slots := st.unpublished
	if err := s.opts.Moves.Publish(slots, s.opts.Owner.Check); err != nil {
		err = fmt.Errorf("nameserver: publish the new place of slots: %w", err)
		s.updateMoveStatus(func(m *cluster.SlotStatus) { m.Error = err.Error() })
		return err
	}

	// The slot table shows the slots, so they need not be published again.
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	s.slots.move.Error = ""
	return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		st.unpublished.RemoveAll(&slots)
		return nil
	})
}
