package replica

import (
	"context"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// A planned stop. The message changes only when the partner ends the term, not how. So the
// invariants hold whenever it arrives, and also if the sender does not stop after all.

// Parts of Patience.
const (
	leaveWithin = 8  // for the partner's answer to Leave
	stayFor     = 40 // after that answer, for the messages that the partner has sent before it
	goneAfter   = 4  // later messages are from the next process
)

// Leave tells the partner that this member is about to stop, so that requests need not wait for a
// timeout there. Call it while messages still reach this member. A partner that does not get or
// know the message waits as for a member that has failed.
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
	_ = pause.For(ctx, m.opts.Patience/stayFor) // the member stops in either case
}

// notePartnerLeaves answers the partner's Leave. It refuses unless this member is known to have all
// changes: its files may be an old copy.
func (m *Member) notePartnerLeaves(msg *cluster.ReplicaMessage) cluster.ReplicaReply {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state
	ok := s.term == msg.Term && (s.role == primary && m.confirmed || s.role == backup && s.seq >= msg.Seq)
	if ok {
		m.partnerLeft = time.Now()
	}
	return s.reply(ok)
}

// partnerIsAwayLocked reports whether the partner has left, and is not back. mu is held.
func (m *Member) partnerIsAwayLocked() bool {
	return !m.partnerLeft.IsZero() && m.lastContact.Sub(m.partnerLeft) < m.opts.Patience/goneAfter
}

// continueAlone ends the term for a request if the partner is away. After a failure the request
// goes its usual way.
func (m *Member) continueAlone() {
	m.mu.Lock()
	away := m.partnerIsAwayLocked()
	term := m.state.term
	m.mu.Unlock()
	if away {
		_ = m.logFailure(m.endTerm(term))
	}
}
