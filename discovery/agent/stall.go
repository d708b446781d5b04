package agent

import (
	"time"

	"ostor/internal/cluster"
)

// When the file system stalls on all hosts, or all hosts pause, each agent finds the others silent.
// The hosts do not stop and return at the same moment. A time in which the mount of this host
// hangs, or its agent does not run, is called a gap. These rules keep the services in place:
//
//  1. An agent suspects a host only after it has published a heartbeat of its own that began after
//     the host's deadline. It publishes an extra heartbeat for this purpose.
//
//     Why: reads may come from a cache while writes hang. The claim of a takeover would hang too,
//     and take the service when the stall is over.
//
//  2. After a gap of its own, an agent waits 8N for the hosts that lived before it.
//
//     Why: the clients of a file system reconnect one after another.
//
//  3. If the gap was a stall of the mount, a host whose agent answers no calls gets only the usual
//     4N, and no extra time after a short gap.
//
//     Why: the loss of a host often makes the file system stall, and its takeover must not wait.
//
//  4. Short gaps extend the deadline of a silent host only once.
//
//     Why: otherwise nobody would take over on a slow mount, or on a busy host.
//
// A host that stalls alone 2N or more before the others may still lose its services: until they
// stall too, it looks like a host that has lost the mount.

// Times in units of N.
const (
	// The agent notes a gap if writing a heartbeat takes at least shortGap, or if its main loop is
	// late by at least shortGap.
	shortGap = 1
	// A gap of this length is long: with the 2N between heartbeats, it would make other hosts
	// suspect this host.
	longGap = 2
	// After a stall or a pause, other hosts may resume up to skewFor later than this host.
	skewFor = 8
)

// grace is the extra time that a silent host gets before it is suspected, because this host has
// itself paused, or its mount has stalled. Such a pause or stall is called a gap.
type grace struct {
	gap   time.Duration // when the last gap ended that has extended the host's deadline
	until time.Duration // the silent host is not suspected before this time
	// If the host's agent answers calls, the host is not suspected before this time either.
	answering time.Duration
}

// noteSlowHeartbeat is called after each heartbeat of this host, with the time that its write took.
// If the write was slow, the other hosts get more time before they are suspected.
func (p *placement) noteSlowHeartbeat(now, took time.Duration) {
	switch {
	case took >= p.units(longGap):
		p.resume(now)
	case took >= p.units(shortGap):
		// After a short stall, a host whose agent answers no calls gets no extra time.
		const extraUnits, isLong = 0, false
		p.grantGrace(now, extraUnits, isLong)
	}
}

// notePause gives the other hosts more time before they are suspected, after this agent has paused.
// late says by how much the pause has delayed the main loop.
func (p *placement) notePause(now, late time.Duration) {
	isLong := late >= p.units(longGap)
	p.grantGrace(now, skewFor, isLong)
}

// resume is called when heartbeats of this host reach the mount again after a long interruption. It
// restarts the timeouts of the hosts that lived before the interruption, and of the services that
// no host listed.
func (p *placement) resume(now time.Duration) {
	const isLong = true
	p.grantGrace(now, suspectAfter, isLong)
	clear(p.free)
}

// grantGrace extends the deadlines of the living hosts after a gap, in which this agent has paused
// or its mount has stalled. A host whose agent answers calls gets 8N. For any other host, the
// parameter "unanswering" gives the time in N. The parameter "long" says that the gap was a long
// one. Only long gaps extend the same silence of a host more than once (rule 4 above).
func (p *placement) grantGrace(now time.Duration, unanswering int, long bool) {
	for _, s := range p.hosts {
		g := &s.grace
		// A short gap counts only if the host has been heard since the last gap that counted.
		if long || s.heard > g.gap {
			g.gap = now
		}
		// Extend the host's deadlines if the pause or stall that has just ended counts for the
		// host. The comparison has some slack, because a heartbeat and the main loop may both
		// report the same pause or stall.
		if s.live && now-g.gap < p.units(shortGap) {
			g.until = max(g.until, now+p.unitsOf(s, unanswering))
			g.answering = now + p.unitsOf(s, skewFor)
		}
	}
}

// deadline returns when the silence of another host makes it a suspect. That is 4N after its last
// heartbeat. It is later after a stall or pause of this host, and earlier if the other host is lost
// on the network.
func (p *placement) deadline(s *hostState) time.Duration {
	end := max(s.heard+p.unitsOf(s, suspectAfter), s.grace.until)
	if s.answers {
		end = max(end, s.grace.answering)
	}
	if s.isLost() {
		return min(end, s.lost.since)
	}
	return end
}

// needsHeartbeat reports whether the deadline of another host has passed, and this host must
// publish a heartbeat before it may suspect that host (rule 1 at the top of this file).
func (p *placement) needsHeartbeat(now time.Duration) bool {
	own := p.hosts[p.self]
	// p.failed says that the last heartbeat of this host has failed.
	if own == nil || p.failed {
		return false
	}
	for _, s := range p.hosts {
		if s == own || !s.live {
			continue
		}
		// The other host's deadline has passed, and this host's last heartbeat is older than that.
		if end := p.deadline(s); own.heard < end && end <= now {
			return true
		}
	}
	return false
}

// awaited returns the other hosts that count as living although they have been silent for 4N.
func (p *placement) awaited(now time.Duration) (hosts []cluster.HostID) {
	for id, s := range p.hosts {
		if id != p.self && s.live && !s.alive(now, p.unitsOf(s, suspectAfter)) {
			hosts = append(hosts, id)
		}
	}
	return hosts
}

// pausedDuring reports whether a call with a time limit has returned so late that this host must
// have paused. Its failure says nothing about the other side then.
func (a *Agent) pausedDuring(begin, limit time.Duration) bool {
	return a.now()-begin >= limit+a.opts.Unit/2
}
