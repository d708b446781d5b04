package replica

import (
	"context"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// Before a planned stop, a member sends its partner the message Leave. The message affects only the
// time at which the partner ends the term, and not the way in which it does so. So the invariants
// hold whenever it arrives, and also if the sender does not stop after all.

// Each of these constants is a divisor: it stands for the failover timeout (Options.Patience)
// divided by the number.
const (
	leaveWithin = 8  // how long Leave waits for the partner's answer
	stayFor     = 40 // how long Leave waits at its end for messages that are still on their way
	goneAfter   = 4  // contact this long after a Leave shows that the partner has come back
)

// Leave tells the partner that this member is about to stop, so that requests need not wait for a
// timeout there. Call it while messages still reach this member. A partner that does not get the
// message, or is too old to know it, waits for the timeout as after a failure.
func (m *Member) Leave(ctx context.Context) {
	s := m.currentState()
	if s.role != primary && s.role != backup {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.opts.Patience/leaveWithin)
	defer cancel()
	r, err := m.call(ctx, cluster.ReplicaMessage{Kind: cluster.ReplicaLeave, Term: s.term, Seq: s.seq})
	if err != nil || !r.OK {
		m.log.Debug("the partner does not expect the stop", "term", s.term, logkey.Error, err)
		return
	}
	// Stay a moment longer, for messages that are still on their way.
	_ = pause.For(ctx, m.opts.Patience/stayFor) // ignore a cancelled wait: the member stops in either case
}

// notePartnerLeaves records that the partner has announced its stop, and returns the answer. It
// refuses unless this member is known to have all changes, because its files may be an old copy.
func (m *Member) notePartnerLeaves(msg *cluster.ReplicaMessage) cluster.ReplicaReply {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state
	confirmedPrimary := s.role == primary && m.confirmed
	completeBackup := s.role == backup && s.seq >= msg.Seq
	ok := s.term == msg.Term && (confirmedPrimary || completeBackup)
	if ok {
		m.partnerLeft = time.Now()
	}
	return s.reply(ok)
}

// partnerHasLeftLocked reports whether the partner has announced its stop, and has not come back.
// Contact shortly after the announcement does not count as a return, because it may come from the
// stopping process. The caller holds m.mu.
func (m *Member) partnerHasLeftLocked() bool {
	return !m.partnerLeft.IsZero() && m.lastContact.Sub(m.partnerLeft) < m.opts.Patience/goneAfter
}

// endTermIfPartnerLeft is called before a request. If the partner has announced its stop, it ends
// the term at once. If that fails, the request goes on as if there had been no announcement.
func (m *Member) endTermIfPartnerLeft() {
	m.mu.Lock()
	left := m.partnerHasLeftLocked()
	term := m.state.term
	m.mu.Unlock()
	if left {
		_ = m.logFailure(m.endTerm(term))
	}
}
