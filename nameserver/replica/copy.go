package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// pageBytes is how much of the records is compared or copied at a time. Changes wait meanwhile.
const pageBytes = 256 << 10

// copier decides when a member that is alone copies its records to the partner. If the partner is
// down, it tries again after the failover timeout. A copy reads all records, so after each copy the
// pause doubles, up to 32 failover timeouts. The pause is reset when the last copy was long ago.
type copier struct {
	// due is when the next attempt may begin, and last is when the last copy ended.
	due, last time.Time
	pauses    worker.Backoff
}

// copyIfDue copies the records to the partner if it is time to, and begins a term.
func (c *copier) copyIfDue(m *Member, now time.Time) error {
	if now.Before(c.due) {
		return nil
	}
	longest := 32 * m.opts.Patience
	// Long after the last copy, begin again with the shortest pause.
	if now.Sub(c.last) > 2*longest {
		c.pauses = worker.Backoff{First: m.opts.Patience, Max: longest}
	}

	// Announce the copy under a random id, which must not be 0. If the partner agrees, send it.
	id := max(rand.Uint64(), 1)
	// The copy will begin the next term. A partner that does not agree is asked again after one
	// failover timeout. After a copy, successful or not, the pauses grow.
	err := m.callOK(cluster.ReplicaMessage{Kind: cluster.ReplicaCopy, Term: m.currentState().term + 1, Copy: id})
	if err != nil {
		c.due = now.Add(m.opts.Patience)
	} else {
		err = m.copyAll(id)
		c.last = time.Now()
		c.due = c.last.Add(c.pauses.Next())
	}

	// Warn only about the first of several failures in a row.
	m.mu.Lock()
	warned := m.copyErr != nil
	m.copyErr = err
	m.mu.Unlock()
	if err != nil && !warned {
		m.log.Warn("buckets and users have no second copy until the partner answers", logkey.Error, err)
	}
	return err
}

// copyAll copies all records to the partner, range by range, and begins a term. Changes that are
// made meanwhile are sent to the partner too. For a range that the partner has already, only a
// digest is sent.
func (m *Member) copyAll(id uint64) error {
	m.setSendingCopy(id)
	defer m.setSendingCopy(0)
	for _, tag := range m.opts.Tables {
		end := []byte{tag + 1}
		for at := []byte{tag}; !bytes.Equal(at, end); {
			next, err := m.copyRange(id, at, end)
			if err != nil {
				return err
			}
			at = next
		}
	}
	return m.startTerm(id)
}

func (m *Member) setSendingCopy(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sendingCopy = id
}

// copyRange makes the partner's records from lo on equal to the records here, up to about
// pageBytes. It returns where it has stopped. No record changes meanwhile.
func (m *Member) copyRange(id uint64, lo, hi []byte) (end []byte, err error) {
	m.busy <- struct{}{} // take the lock that keeps changes out
	defer func() { <-m.busy }()
	if err := m.checkCopyLocked(id); err != nil {
		return nil, err
	}
	list, end, err := m.entries(lo, hi, pageBytes)
	if err != nil {
		return nil, err
	}

	// Send only a digest first. Send the records themselves if the partner's digest differs.
	msg := cluster.ReplicaMessage{Kind: cluster.ReplicaCompare, Copy: id, From: lo, To: end, Digest: digest(list)}
	ctx, cancel := context.WithTimeout(m.run, m.opts.Patience/2)
	defer cancel()
	if r, err := m.call(ctx, msg); err != nil || r.OK {
		return end, err
	}
	msg.Kind = cluster.ReplicaFill
	msg.Digest = nil
	msg.Entries = list
	return end, m.callOK(msg)
}

// checkCopyLocked returns an error when a copy cannot continue, because the partner has missed a
// change.
func (m *Member) checkCopyLocked(id uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.role != alone || m.sendingCopy != id {
		return fault.New(fault.Unavailable, "replica: a change did not reach the partner during the copy")
	}
	return nil
}

// replicateToCopyLocked sends a change to the partner if the partner is receiving a copy. If that
// fails, the copy is given up, but the change still succeeds.
func (m *Member) replicateToCopyLocked(b *batch) {
	m.mu.Lock()
	id := m.sendingCopy
	m.mu.Unlock()
	// The id 0 means that no copy is being sent.
	if id == 0 {
		return
	}
	err := m.callOK(cluster.ReplicaMessage{Kind: cluster.ReplicaChange, Copy: id, Entries: b.list})
	if err != nil {
		m.setSendingCopy(0)
	}
}

// callOK sends a message once. It returns an error unless the partner agrees.
func (m *Member) callOK(msg cluster.ReplicaMessage) error {
	ctx, cancel := context.WithTimeout(m.run, m.opts.Patience/2)
	defer cancel()
	r, err := m.call(ctx, msg)
	if err == nil && !r.OK {
		err = fault.New(fault.Unavailable, "replica: the partner refuses: its role is %q in term %d",
			role(r.Role), r.Term)
	}
	return err
}

// startTerm begins a term after the partner has received all records. If the partner's confirmation
// does not arrive, the partner may have become the backup all the same. So the term is then ended
// in the regular way, on the mount.
func (m *Member) startTerm(id uint64) error {
	m.busy <- struct{}{} // take the lock that keeps changes out
	defer func() { <-m.busy }()
	if err := m.checkCopyLocked(id); err != nil {
		return err
	}
	if err := m.terms.createDir(); err != nil {
		return err
	}

	// Become the primary of the next term, and then tell the partner that it is the backup.
	m.setStartingTerm(true)
	defer m.setStartingTerm(false)
	next := state{role: primary, term: m.currentState().term + 1}
	if err := m.enterTermLocked(next); err != nil {
		return err
	}
	if err := m.callOK(cluster.ReplicaMessage{Kind: cluster.ReplicaBegin, Term: next.term, Copy: id}); err != nil {
		_ = m.endTermLocked(next.term) // if this fails, maintenanceJob tries again
		return err
	}
	m.mu.Lock()
	m.confirmed = true
	m.mu.Unlock()
	return nil
}

// enterTermLocked stores this member's role in a new term, of which the partner does not know yet.
// Then it creates the term's file on the mount. In the other order, a crash could leave a file for
// a term that this member has forgotten, and its records would look out of date (invariant 4 in
// doc.go).
//
// If the file cannot be created, this member continues alone without ending the term on the mount.
// That is safe, because the partner will never hear of the term. It is also needed: a disk that has
// refused the first file would refuse the file for the end too, and neither member could answer.
func (m *Member) enterTermLocked(next state) error {
	if err := m.setState(next); err != nil {
		return err
	}
	if err := m.terms.begin(next.term); err != nil {
		return errors.Join(err, m.setState(state{role: alone, term: next.term}))
	}
	return nil
}

func (m *Member) setStartingTerm(starting bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.startingTerm = starting
}

// handBack returns the role of primary to the home, the name server to which the records belong,
// because clients ask there first. Both members have all records, so they only exchange their roles
// and begin the next term. If the home does not get the message, this member ends the new term and
// continues alone.
func (m *Member) handBack(term uint64) error {
	err := m.becomeBackup(term)
	if err == nil {
		err = m.callOK(cluster.ReplicaMessage{Kind: cluster.ReplicaLead, Term: term + 1})
	}
	if err != nil {
		err = errors.Join(err, m.endTerm(term+1))
	}
	return err
}

// becomeBackup makes this primary the backup of the next term. It first ends the current term on
// the mount, so that the other member cannot end it and continue alone.
func (m *Member) becomeBackup(term uint64) error {
	m.busy <- struct{}{} // take the lock that keeps changes out
	defer func() { <-m.busy }()
	// Both members must have all changes. So if there is a change that only the backup has, store
	// it here first.
	if err := m.storeUnstoredLocked(); err != nil {
		return err
	}
	if s := m.currentState(); s.role != primary || s.term != term {
		return m.errElsewhere()
	}
	won, err := m.decide(term)
	if err != nil {
		return err
	}
	// If the other member has ended the term first, this member's records are not valid any more.
	// endTermLocked handles that.
	if !won {
		return m.endTermLocked(term)
	}
	return m.enterTermLocked(state{role: backup, term: term + 1})
}

// digest returns a hash of entries. Each key and value is preceded by its length, so that different
// lists cannot yield the same bytes.
func digest(list []cluster.ReplicaEntry) []byte {
	h := sha256.New()
	var n [8]byte
	for _, e := range list {
		for _, b := range [...][]byte{e.Key, e.Value} {
			binary.LittleEndian.PutUint64(n[:], uint64(len(b)))
			_, _ = h.Write(n[:])
			_, _ = h.Write(b)
		}
	}
	return h.Sum(nil)
}
