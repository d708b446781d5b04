package agent

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/contact"
)

// Heartbeats need 4N to show that a host is gone. The network shows it in 1.2N (package contact),
// but it cannot tell a dead host from one that has only lost its network. So a loss on the network
// only brings forward the deadline at which the host is suspected. The heartbeats on the mount then
// decide, as they do at any deadline:
//
//  1. This agent must publish a heartbeat that begins after the deadline (stall.go, rule 1), and
//     must also read the other hosts' heartbeats after the deadline.
//  2. A host that has meanwhile published new heartbeats as a proof of life is alive, and gets its
//     usual deadline back.
//  3. A stall of this host's mount gives the lost host no more time.
//
//     Why: on CephFS the loss itself causes such a stall. And a stall of the file system cannot
//     explain why a host is silent on the network.

// lostHost records that a majority of the hosts cannot reach a host over the network.
type lostHost struct {
	since     time.Duration // when the loss was noticed; 0 = the host is not lost
	proofFrom uint64        // a heartbeat with this or a higher number proves that the host lives
}

// isLost reports whether a host is lost on the network, and has published no proof of life on the
// mount since then.
func (s *hostState) isLost() bool { return s.lost.since != 0 && s.beat.Seq < s.lost.proofFrom }

// keepContact calls other hosts at short intervals, until ctx ends. When a majority does not hear a
// host, it marks that host as lost, and fences it if that falls to this host.
func (a *Agent) keepContact(ctx context.Context) {
	if a.opts.Contact == nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	round := contact.Round(a.opts.Unit)
	for pause.For(ctx, round) == nil {
		for _, last := range a.beginRound() {
			work.Go(func() { a.call(ctx, last, contact.ConnectLimit*round) })
		}
		if loss, isDue := a.noteLosses(); isDue {
			work.Go(func() { a.fence(ctx, loss) })
		}
	}
}

// beginRound begins a round of the calls with which agents detect lost hosts. It returns the last
// heartbeats of the hosts to call.
func (a *Agent) beginRound() (due []discovery.Heartbeat) {
	a.mu.Lock()
	defer a.mu.Unlock()
	hosts := map[cluster.HostID]bool{} // whether each host lives according to its heartbeats
	for id, s := range a.placement.hosts {
		if id != a.opts.Host && !s.beat.Leaving && len(s.beat.Addresses) > 0 {
			hosts[id] = s.live
		}
	}
	now := a.now()
	for _, id := range a.contacts.BeginRound(now, hosts) {
		due = append(due, a.placement.hosts[id].beat)
	}

	// If another host is silent, this host may be the one that nobody hears. So it publishes extra
	// heartbeats, which prove on the mount that it lives. a.begun is the number of the newest
	// heartbeat, and those up to a.proofUpTo follow without a pause.
	if a.contacts.NeedsProof(now) {
		a.proofUpTo = a.begun + contact.ProofHeartbeats
		pause.Wake(a.beatNow)
	}
	return due
}

// call exchanges reports with another host, and records whether that host has answered. The
// parameter "last" is the last heartbeat of that host, and limit is the timeout.
func (a *Agent) call(ctx context.Context, last discovery.Heartbeat, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	a.mu.Lock()
	own := a.contactReportLocked()
	a.mu.Unlock()
	reply, err := a.opts.Contact(ctx, last, own)

	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		refused := errors.Is(err, syscall.ECONNREFUSED)
		a.contacts.Failed(last.Host, refused)
		return
	}
	a.contacts.Answered(last.Host)
	// An agent of an older release answers with an empty report, which must not be stored.
	if reply.Host == last.Host {
		a.hearReportLocked(reply)
	}
}

// Contact takes the report of another host's agent, and replies with the report of this one. Each
// report says which hosts its sender does not hear. Contact does not touch the mount.
func (a *Agent) Contact(from contact.Report) contact.Report {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hearReportLocked(from)
	return a.contactReportLocked()
}

// hearReportLocked stores the report of another host. Any report shows that its sender is not lost.
func (a *Agent) hearReportLocked(r contact.Report) {
	a.contacts.Heard(a.now(), r)
	// Clear all that marks the sender as lost or silent.
	if s := a.placement.hosts[r.Host]; s != nil {
		s.lost = lostHost{}
		s.silent = false
		s.fenceSettled = false
	}
}

// contactReportLocked returns what this agent tells other agents in a call: which hosts it does not
// hear, and whether it can fence.
func (a *Agent) contactReportLocked() contact.Report {
	now := a.now()
	r := contact.Report{Host: a.opts.Host, Quick: a.opts.Quick, Heartbeat: a.begun, Silent: a.contacts.Silences(now)}
	if a.opts.Fencer != nil {
		r.Client = a.opts.Fencer.Client()
		r.CanFence = a.opts.Quick && a.opts.Fencer.IsReady() && a.fencing.isAble(now)
	}
	return r
}

// noteLosses brings forward the deadlines at which lost hosts are suspected. It returns the loss
// for which this host must now begin a fence, if there is one.
func (a *Agent) noteLosses() (toFence contact.Loss, isDue bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// The option Quick turns on the detection of lost hosts over the network.
	if !a.opts.Quick {
		return toFence, false
	}
	now := a.now()
	for id, s := range a.placement.hosts {
		s.silent = a.contacts.IsSilent(now, id)
	}
	for _, loss := range a.contacts.Losses(now, a.contactReportLocked()) {
		s := a.placement.hosts[loss.Host]
		// Skip a host that is unknown, or that has proved by new heartbeats that it lives.
		if s == nil || s.beat.Seq >= loss.ProofFrom {
			continue
		}
		// When the loss is new, publish a heartbeat and poll at once, because the lost host can be
		// suspected only after both.
		if s.lost.since == 0 {
			s.lost = lostHost{since: now, proofFrom: loss.ProofFrom}
			a.log.Warn("another host is lost: a majority does not hear it", logkey.Host, loss.Host.String(),
				"hostname", s.beat.Hostname)
			pause.Wake(a.beatNow)
			pause.Wake(a.pollNow)
		}
		// Begin a fence if this host is the chosen one, the lost host still needs a fence, and no
		// other fence is under way here. The fence begins with a check of the mount, which counts
		// as stuck from the time stuckAt on.
		if loss.Fencer == a.opts.Host && !s.fenceSettled && !a.fencing.runs {
			a.fencing.runs = true
			a.fencing.stuckAt = now + a.rounds(askMountWithin)
			toFence = loss
			isDue = true
		}
	}
	return toFence, isDue
}
