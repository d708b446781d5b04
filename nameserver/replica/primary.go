package replica

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// confirm returns nil if this member had the right to answer requests at some moment during the
// call. A primary finds that out by asking its backup (invariant 2 in doc.go).
func (m *Member) confirm(ctx context.Context) error {
	m.mu.Lock()
	switch {
	case m.state.role == alone:
		m.mu.Unlock()
		return nil
	case m.state.role != primary:
		m.mu.Unlock()
		return m.errElsewhere()
	case m.closed:
		m.mu.Unlock()
		return errClosed
	}
	q := m.nextQuestionLocked()
	m.mu.Unlock()
	select {
	case <-q.done:
		return q.err
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, context.Cause(ctx), "replica: ask the backup")
	}
}

// nextQuestionLocked returns the next message that will ask the backup whether it still follows,
// and creates that message if there is none yet. mu is held.
func (m *Member) nextQuestionLocked() *question {
	if m.next == nil {
		q := &question{done: make(chan struct{})}
		m.next = q
		m.work.Go(func() { m.ask(q) })
	}
	return m.next
}

var errClosed = fault.New(fault.Unavailable, "replica: closed")

// question asks the backup whether it still follows. It is shared by all readers that arrive before
// it is sent.
type question struct {
	done chan struct{}
	err  error // set before done is closed
}

// ask sends the question q, which asks the backup whether it still follows, and ends the term if
// the backup does not follow. Readers that arrive once q is on its way need the next question.
func (m *Member) ask(q *question) {
	m.asking <- struct{}{} // a lock: only one question is sent at a time
	defer func() { <-m.asking }()
	defer close(q.done)
	m.mu.Lock()
	m.next = nil
	starting := m.startingTerm
	m.mu.Unlock()
	// If a term is just beginning, wait until startTerm has released the lock m.busy.
	if starting {
		m.busy <- struct{}{}
		<-m.busy
	}
	s := m.currentState()
	switch {
	case s.role == alone: // there is no backup to ask, and the answer is yes
	case s.role != primary: // this member may have handed back its role while the question waited
		q.err = m.errElsewhere()
	case !m.backupFollows(s):
		q.err = m.endTerm(s.term)
	}
}

// confirmLocked returns nil if this member may answer requests, like confirm. It is for callers
// that hold the lock m.busy, and asks the backup directly.
func (m *Member) confirmLocked() error {
	s := m.currentState()
	switch {
	case s.role == alone:
		return nil
	case s.role != primary:
		return m.errElsewhere()
	case m.backupFollows(s):
		return nil
	}
	return m.endTermLocked(s.term)
}

// backupFollows asks the backup whether it still follows. The first question of a process waits
// longer, because the backup may be starting too.
//
// Each question also tells the backup that it need not take over. So a primary asks only while its
// lease is valid, and it could answer requests itself (invariant 7 in doc.go).
func (m *Member) backupFollows(s state) bool {
	if m.checkLease() != nil {
		return false
	}
	m.mu.Lock()
	confirmed := m.confirmed
	m.mu.Unlock()

	// Until the backup has agreed once (m.confirmed), ask with ReplicaResume, which the backup
	// refuses if it is ahead. m.opts.Patience is the failover timeout.
	msg := cluster.ReplicaMessage{Kind: cluster.ReplicaFollow, Term: s.term, Seq: s.seq}
	limit := m.opts.Patience / 2
	if !confirmed {
		msg.Kind = cluster.ReplicaResume
		limit = 3 * m.opts.Patience
	}
	r, err := m.callUntilAnswered(msg, limit)
	if err != nil || !r.OK {
		m.log.Info("the backup does not follow", "term", s.term, "its_role", role(r.Role).String(), logkey.Error, err)
	}

	m.mu.Lock()
	// The backup's agreement counts only if this member has not tried to end the term (m.ending).
	if err == nil && r.OK && !m.ending {
		m.confirmed = true
		m.unheard = false
		m.missing = 0
		m.lastContact = time.Now()
		m.mu.Unlock()
		return true
	}
	// The backup has refused or not answered. Meanwhile the backup may have agreed for the first
	// time, in answer to another question. A change may have followed, and made this question out
	// of date. In that case, ask again.
	if !confirmed && m.confirmed {
		s = m.state
		m.mu.Unlock()
		return s.role == primary && m.backupFollows(s)
	}
	// If a starting primary lacks changes that its backup has, remember how many. The method decide
	// then ends the term in favour of the backup.
	backupIsAhead := err == nil && role(r.Role) == backup && r.Term == s.term && r.Seq > s.seq
	if !confirmed && backupIsAhead && m.state == s {
		m.missing = r.Seq - s.seq
	}
	m.mu.Unlock()
	return false
}

// endTerm ends a term if it is still the current one. It returns nil when this member answers
// requests alone afterwards.
func (m *Member) endTerm(term uint64) error {
	m.busy <- struct{}{} // take the lock that keeps changes out
	defer func() { <-m.busy }()
	return m.endTermLocked(term)
}

// endTermLocked is endTerm for a caller that holds the lock m.busy.
func (m *Member) endTermLocked(term uint64) error {
	// If this member is closing, which cancels m.run, do not end the term. Close also cancels the
	// call that asks whether the backup still follows, so a missing answer proves nothing.
	if m.run.Err() != nil {
		return errClosed
	}
	s := m.currentState()
	inTerm := s.role == primary || s.role == backup
	if !inTerm || s.term != term { // the term has ended already
		if s.role.answers() {
			return nil
		}
		return m.errElsewhere()
	}
	// On CephFS, wait until a lost host no longer blocks the creation of files.
	if err := m.awaitDirectory(); err != nil {
		return err
	}
	// Only the owner of the name server may end a term.
	if err := m.checkLease(); err != nil {
		return err
	}

	// The member that ends the term on the mount goes on alone. The other's copy becomes invalid.
	won, err := m.decide(term)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "replica: end term %d of the records of %s", term, m.opts.Home)
	}
	next := state{role: none, term: term}
	if won {
		next.role = alone
	}
	m.log.Warn("term ended", "term", term, "alone", won)
	if err := m.setState(next); err != nil {
		return fault.Wrap(fault.Unavailable, err, "replica: store the end of term %d", term)
	}
	if !won {
		return m.errElsewhere()
	}
	return nil
}

// decide tries to end a term on the mount, where only one member can succeed. It reports whether
// this member has won, and may continue alone.
func (m *Member) decide(term uint64) (won bool, err error) {
	m.mu.Lock()
	missing := m.missing
	wasEnding := m.ending
	m.ending = true // stays set until the result is stored, because even a failed call may take effect
	m.mu.Unlock()
	defer func() {
		// If the disk is full, and the file that ends the term does not exist, the term has
		// certainly not ended. The partner cannot end it either, so the term can go on when the
		// partner comes back.
		if errors.Is(err, fault.NoSpace) && errors.Is(err, fs.ErrNotExist) {
			m.mu.Lock()
			m.ending = wasEnding
			m.mu.Unlock()
		}
	}()
	// Normally this member lacks none of the backup's changes, and ends the term in its own favour.
	// The second argument of the method "end" names the intended winner: true for the name server
	// to which the records belong, and false for its partner.
	if missing == 0 {
		return m.terms.end(term, m.isHome())
	}
	// The backup has changes that this member lacks, because this member was killed before it
	// stored the last change, or has an old copy of its files. So end the term in favour of the
	// partner.
	partnerWon, err := m.terms.end(term, !m.isHome())
	if err != nil || partnerWon {
		return false, err
	}
	// A former process of this member has won already, but could not store that. Unless the files
	// were replaced, only one change is missing. It can be dropped, because a primary acknowledges
	// a change only after it has stored it.
	if missing > 1 {
		m.log.Error("the bucket and user records here are an old copy, and the partner's records are not valid",
			"term", term, "missing", missing)
	}
	return missing == 1, nil
}

// replicateLocked makes a batch durable at the partner, if the partner has a copy. If the backup
// does not take the batch, it ends the term. busy is held.
func (m *Member) replicateLocked(b *batch) error {
	m.mu.Lock()
	// A primary may send at once if its backup has agreed to follow this process (m.confirmed), and
	// if no attempt to end the term is unresolved (m.ending).
	ready := m.state.role == primary && m.confirmed && !m.ending
	m.mu.Unlock()
	if !ready { // Ask the backup first, because it may have a change that this member lacks.
		if err := m.confirmLocked(); err != nil {
			return err
		}
	}
	s := m.currentState()
	if s.role == alone {
		// There is no backup, but the partner may be receiving a new copy of the records.
		m.replicateToCopyLocked(b)
		return nil
	}

	// Send the batch to the backup, under the next number.
	b.seq = s.seq + 1
	r, err := m.sendChange(s, cluster.ReplicaMessage{Kind: cluster.ReplicaChange, Term: s.term, Seq: b.seq,
		Nonce: b.nonce, Entries: b.list})
	if err == nil && r.OK {
		m.mu.Lock()
		m.lastContact = time.Now()
		m.mu.Unlock()
		return nil
	}

	// A full disk only fails the change. After any other failure, end the term and go on alone.
	if fault.KindOf(err) == fault.NoSpace {
		return err
	}
	if err := m.endTermLocked(s.term); err != nil {
		return fault.Wrap(fault.Unavailable, err, "replica: the partner may have the change")
	}
	return nil
}

// slowFor is how long a backup may take to make a change durable, in units of the failover timeout.
const slowFor = 5

// sendChange sends a change until the backup has made it durable. A slow mount is no reason to end
// the term, so it keeps trying while the backup says that it follows, for up to slowFor failover
// timeouts.
func (m *Member) sendChange(s state, msg cluster.ReplicaMessage) (r cluster.ReplicaReply, err error) {
	end := time.Now().Add(slowFor * m.opts.Patience)
	for {
		r, err = m.callUntilAnswered(msg, m.opts.Patience/2)
		slow := fault.KindOf(err) == fault.Unavailable || fault.KindOf(err) == fault.Busy
		if !slow || time.Now().After(end) || !m.backupFollows(s) {
			return r, err
		}
	}
}

// callUntilAnswered repeats a message until the partner answers, at most for limit. The partner may
// get the message more than once.
func (m *Member) callUntilAnswered(msg cluster.ReplicaMessage, limit time.Duration) (cluster.ReplicaReply, error) {
	ctx, cancel := context.WithTimeout(m.run, limit)
	defer cancel()
	// Retry after errors that may pass, with pauses that are small fractions of the limit.
	retry := worker.Backoff{First: limit / 128, Max: limit / 16}
	for {
		r, err := m.call(ctx, msg)
		if kind := fault.KindOf(err); kind != fault.Unavailable && kind != fault.Busy && kind != fault.Stale {
			return r, err
		}
		if pause.For(ctx, retry.Next()) != nil {
			return r, err
		}
	}
}

// call sends a message to the partner once.
func (m *Member) call(ctx context.Context, msg cluster.ReplicaMessage) (cluster.ReplicaReply, error) {
	msg.Home = m.opts.Home
	return m.opts.Partner(ctx, msg)
}

// reportLoss is called in a member without valid records. It logs an error if the partner has none
// either. The member does not fall back to its invalid records, because an administrator may have a
// better backup.
func (m *Member) reportLoss() error {
	partnerRole, err := m.askRole()
	m.mu.Lock()
	m.roleSince = time.Now() // so that the next report comes only after steadyFor
	m.mu.Unlock()
	partnerHasNoCopy := partnerRole == none
	if err == nil && partnerHasNoCopy {
		m.log.Error("the buckets and users of this name server are lost on both name servers that kept them: " +
			"restore it from a backup")
	}
	return err
}

// useRestored is called while this member's records come from a backup or from old files, and so
// may be out of date. If the partner has no valid copy, these records are the best that exist, and
// this member begins to answer requests with them, alone. Otherwise useRestored does nothing: the
// partner will take over, and copy its records here.
func (m *Member) useRestored() error {
	partnerRole, err := m.askRole()
	partnerHasCopy := partnerRole != none
	if err != nil || partnerHasCopy {
		return err
	}

	// Take the lock m.busy, and check that this member's role has not changed during askRole.
	m.busy <- struct{}{}
	defer func() { <-m.busy }()
	newest, err := m.terms.newest()
	if err != nil || m.currentState().role != restored {
		return err
	}

	// Go on alone in a term after all terms that the mount knows, and mark its beginning there. Any
	// other copy of the records is then recognized as out of date.
	m.log.Warn("the partner has no copy of the records, using the restored ones", "term", newest+1)
	if err := m.setState(state{role: alone, term: newest + 1}); err != nil {
		return err
	}
	return m.terms.begin(newest + 1)
}

// askRole asks the partner for its role.
func (m *Member) askRole() (role, error) {
	ctx, cancel := context.WithTimeout(m.run, m.opts.Patience/2)
	defer cancel()
	r, err := m.call(ctx, cluster.ReplicaMessage{Kind: cluster.ReplicaAsk})
	return role(r.Role), err
}
