package replica

import (
	"bytes"
	"context"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Handle processes a message from the partner's member.
func (m *Member) Handle(ctx context.Context, msg cluster.ReplicaMessage) (r cluster.ReplicaReply, err error) {
	if err := m.checkMessage(&msg); err != nil {
		return r, err
	}
	// Some messages are answered from memory: those that ask for this member's role or whether it
	// still follows, and the announcement of a stop.
	switch msg.Kind {
	case cluster.ReplicaAsk, cluster.ReplicaFollow, cluster.ReplicaResume:
		// View checks after the call that this process still owns the name server.
		err = m.opts.View(func(*store.Snapshot) error {
			r = m.answerQuestion(&msg)
			return nil
		})
		return r, err
	case cluster.ReplicaLeave:
		return m.notePartnerLeaves(&msg), nil
	}

	// The other messages write to the store, and so need the lock m.busy. A member that answers
	// requests refuses them without taking it. It may hold the lock while it waits for the sender,
	// so taking it here could deadlock.
	// ReplicaCopy is an exception, because its sender does not hold its own lock during the call.
	if m.currentState().role.answers() && msg.Kind != cluster.ReplicaCopy {
		return m.currentState().reply(false), nil
	}
	m.busy <- struct{}{}
	defer func() { <-m.busy }()
	var ok bool
	switch msg.Kind {
	case cluster.ReplicaChange:
		ok, err = m.changeLocked(ctx, &msg)
	case cluster.ReplicaLead:
		ok, err = m.leadLocked(&msg)
	case cluster.ReplicaCopy:
		ok, err = m.beginCopyLocked(&msg)
	default:
		ok, err = m.copyLocked(ctx, &msg)
	}
	return m.currentState().reply(ok && err == nil), err
}

// checkMessage refuses messages about keys that are not records.
func (m *Member) checkMessage(msg *cluster.ReplicaMessage) error {
	isRecord := func(key []byte) bool { return len(key) > 0 && bytes.IndexByte(m.opts.Tables, key[0]) >= 0 }
	for _, e := range msg.Entries {
		if !isRecord(e.Key) {
			return fault.New(fault.Invalid, "replica: an entry is not in a table of records")
		}
	}
	if msg.Kind != cluster.ReplicaCompare && msg.Kind != cluster.ReplicaFill {
		return nil
	}
	// These two messages have a range of keys. It must not be empty, and must lie within one table.
	if !isRecord(msg.From) || bytes.Compare(msg.From, msg.To) >= 0 ||
		bytes.Compare(msg.To, []byte{msg.From[0] + 1}) > 0 {
		return fault.New(fault.Invalid, "replica: the range is not in one table of records")
	}
	return nil
}

// answerQuestion tells the sender whether this member is still its backup. If so, the question
// shows that the primary is alive, which postpones a takeover.
func (m *Member) answerQuestion(msg *cluster.ReplicaMessage) cluster.ReplicaReply {
	m.mu.Lock()
	defer m.mu.Unlock()
	ok := m.state.follows(msg) && !m.ending
	if ok {
		m.unheard = false
		m.lastContact = time.Now()
	}
	// The primary has stored the last change too. So it cannot be lost any more, and this backup
	// may show its keys.
	if ok && msg.Seq == m.state.seq {
		m.readable = readable{state: m.state}
	}
	return m.state.reply(ok)
}

// follows reports whether a member with this state is the sender's backup and has all its changes.
func (s state) follows(msg *cluster.ReplicaMessage) bool {
	if s.role != backup || s.term != msg.Term || s.seq < msg.Seq {
		return false
	}
	switch msg.Kind {
	case cluster.ReplicaFollow: // the backup may be ahead, because it stores each change first
		return true
	// The primary has just started. If the backup is ahead, the primary has lost a change.
	case cluster.ReplicaResume:
		return s.seq == msg.Seq
	}
	return false
}

// reply returns the answer to a message: whether this member agrees, and what its state is.
func (s state) reply(ok bool) cluster.ReplicaReply {
	return cluster.ReplicaReply{OK: ok, Role: uint8(s.role), Term: s.term, Seq: s.seq}
}

// changeLocked makes a change that the primary has sent durable here, and reports whether it was
// accepted. The primary may send the same change again. The caller holds the lock m.busy.
func (m *Member) changeLocked(ctx context.Context, msg *cluster.ReplicaMessage) (ok bool, err error) {
	m.mu.Lock()
	s := m.state
	ending := m.ending
	copying := msg.Copy != 0 && msg.Copy == m.receivingCopy
	m.mu.Unlock()
	// A change that belongs to a running copy of all records has no number, and is just written.
	if copying {
		return true, m.write(ctx, msg.Entries)
	}

	// Otherwise this member must be the backup in the sender's term. It also refuses a change that
	// belongs to another copy, and any change while it may have ended the term (m.ending).
	if s.role != backup || s.term != msg.Term || msg.Copy != 0 || ending {
		return false, nil
	}
	if s.seq == msg.Seq && s.nonce == msg.Nonce { // a repeat of the last change
		return true, nil
	}
	if s.seq+1 != msg.Seq { // not the next change
		return false, nil
	}

	// Store the change together with its number.
	s.seq = msg.Seq
	s.nonce = msg.Nonce
	err = m.opts.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		m.put(tx, msg.Entries)
		tx.Put(m.opts.State, s.encode())
		return nil
	})
	if err != nil {
		return false, err
	}

	// The keys of this change must not be shown to readers until the primary confirms that it has
	// stored the change too.
	keys := sortedKeys(msg.Entries)
	m.mu.Lock()
	m.state = s
	m.unheard = false
	m.lastContact = time.Now()
	m.readable = readable{state: s, keysInDoubt: keys}
	m.mu.Unlock()
	return true, nil
}

// write makes entries durable.
func (m *Member) write(ctx context.Context, entries []cluster.ReplicaEntry) error {
	return m.opts.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		m.put(tx, entries)
		return nil
	})
}

// leadLocked makes this backup the primary of the next term. That happens when the records belong
// to this name server, and its partner hands back the role. As after a start, the new primary asks
// its backup before it answers any request.
func (m *Member) leadLocked(msg *cluster.ReplicaMessage) (ok bool, err error) {
	if s := m.currentState(); s.role != backup || s.term+1 != msg.Term || !m.isHome() {
		return false, nil
	}
	m.mu.Lock()
	m.confirmed = false
	m.mu.Unlock()
	return true, m.setState(state{role: primary, term: msg.Term})
}

// beginCopyLocked prepares this member to receive a new copy of the records. It takes the role
// none, so that the incomplete copy is not used.
func (m *Member) beginCopyLocked(msg *cluster.ReplicaMessage) (ok bool, err error) {
	s := m.currentState()
	// Refuse if this member serves the records itself, if the copy is not for a later term, or if
	// the message lacks the number that identifies the copy.
	if s.role.answers() || s.term >= msg.Term || msg.Copy == 0 {
		return false, nil
	}
	if err := m.setState(state{role: none, term: s.term}); err != nil {
		return false, err
	}
	m.mu.Lock()
	m.receivingCopy = msg.Copy
	m.mu.Unlock()
	return true, nil
}

// copyLocked handles a message of the copy of all records that this member is receiving. For a
// comparison, ok says that the range is equal here. The caller holds the lock m.busy.
func (m *Member) copyLocked(ctx context.Context, msg *cluster.ReplicaMessage) (ok bool, err error) {
	// Refuse a message that does not belong to the copy that is being received. msg.Copy is the id
	// of a copy, or 0 for none.
	m.mu.Lock()
	receiving := msg.Copy != 0 && msg.Copy == m.receivingCopy
	m.mu.Unlock()
	if !receiving {
		return false, nil
	}
	switch msg.Kind {
	case cluster.ReplicaCompare:
		// The sender has about pageBytes in the range, so it is enough to read twice as much. If
		// that does not reach the end of the range, the records of the two members differ.
		have, end, err := m.entries(msg.From, msg.To, 2*pageBytes)
		return err == nil && bytes.Equal(end, msg.To) && bytes.Equal(digest(have), msg.Digest), err
	case cluster.ReplicaFill:
		return true, m.fill(ctx, msg)
	case cluster.ReplicaBegin: // the copy is complete
		if err := m.setState(state{role: backup, term: msg.Term}); err != nil {
			return false, err
		}
		m.mu.Lock()
		m.receivingCopy = 0
		m.mu.Unlock()
		return true, nil
	}
	return false, fault.New(fault.NotSupported, "replica: unknown message %d", msg.Kind)
}

// entries reads the records in [lo, hi), up to about limit bytes. end is the key at which it has
// stopped, or hi.
func (m *Member) entries(lo, hi []byte, limit int) (list []cluster.ReplicaEntry, end []byte, err error) {
	err = m.opts.View(func(sn *store.Snapshot) (err error) {
		list, end, err = m.viewOf(sn).entries(lo, hi, limit)
		return err
	})
	return list, end, err
}

// fill replaces the records in a range by the entries of a message. It removes the old records page
// by page, and adds the new ones with the last page. Using several transactions is safe, because an
// incomplete copy is not used.
func (m *Member) fill(ctx context.Context, msg *cluster.ReplicaMessage) error {
	for at := msg.From; !bytes.Equal(at, msg.To); {
		old, end, err := m.entries(at, msg.To, pageBytes)
		if err != nil {
			return err
		}
		// An entry without a value deletes its record.
		for i := range old {
			old[i].Value = nil
		}
		at = end
		if bytes.Equal(end, msg.To) {
			old = append(old, msg.Entries...)
		}
		if err := m.write(ctx, old); err != nil {
			return err
		}
	}
	return nil
}
