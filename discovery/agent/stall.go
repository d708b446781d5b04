package agent

import (
	"time"

	"ostor/internal/cluster"
)

// When the file system stalls on all hosts, or all hosts pause, each agent finds the others silent.
// The hosts do not stop and return at the same moment. These rules keep the services in place:
//
//  1. An agent suspects a host only after a heartbeat of its own that began when the host's time
//     was over. It publishes one for this purpose.
//
//     Why: reads may come from a cache while writes hang. The claim of a takeover would hang too,
//     and take the service when the stall is over.
//
//  2. After a gap of its own, an agent waits 8N for the hosts that lived before it.
//
//     Why: the clients of a file system reconnect one after another.
//
//  3. If the gap was one of the mount, a host whose agent answers no calls gets only the usual 4N,
//     and nothing after a short gap.
//
//     Why: the loss of a host often makes the file system stall, and its takeover must not wait.
//
//  4. Short gaps extend the silence of a host only once.
//
//     Why: otherwise nobody would take over on a slow mount, or on a busy host.
//
// A host that stalls alone 2N or more before the others may still lose its services: until they
// stall too, it looks like a host that has lost the mount.

// Times in units of N.
const (
	shortGap = 1 // a heartbeat that takes so long, or an agent that runs so late, had a gap
	longGap  = 2 // with the 2N between heartbeats, other hosts would suspect this one
	skewFor  = 8 // after a gap, other hosts may return so much later than this one
)

// excuse is the time that a silent host gets because of gaps of this host.
type excuse struct {
	gap       time.Duration // the end of the last one that counted
	until     time.Duration
	answering time.Duration // replaces until while the host's agent answers calls
}

// noteSlowHeartbeat is called when a heartbeat of this host has returned after some time.
func (p *placement) noteSlowHeartbeat(now, took time.Duration) {
	switch {
	case took >= p.units(longGap):
		p.resume(now)
	case took >= p.units(shortGap):
		p.excuseHosts(now, 0, false)
	}
}

// notePause is called when the agent runs late by a short gap or more.
func (p *placement) notePause(now, late time.Duration) {
	p.excuseHosts(now, skewFor, late >= p.units(longGap))
}

// resume is called when heartbeats of this host reach the mount after a long gap. Hosts that lived
// before the gap, and services that no host listed, get the full time again.
func (p *placement) resume(now time.Duration) {
	p.excuseHosts(now, suspectAfter, true)
	clear(p.free)
}

// excuseHosts gives the living hosts time after a gap. mute is the time for those that answer no
// calls, in their units.
func (p *placement) excuseHosts(now time.Duration, mute int, long bool) {
	for _, s := range p.hosts {
		e := &s.excuse
		if long || s.heard > e.gap {
			e.gap = now
		}
		if s.live && now-e.gap < p.units(shortGap) { // a heartbeat and a step may both report one gap
			e.until = max(e.until, now+p.unitsOf(s, mute))
			e.answering = now + p.unitsOf(s, skewFor)
		}
	}
}

// deadline returns when the silence of another host makes it a suspect.
func (p *placement) deadline(s *hostState) time.Duration {
	end := max(s.heard+p.unitsOf(s, suspectAfter), s.excuse.until)
	if s.answers {
		end = max(end, s.excuse.answering)
	}
	if s.isLost() {
		return min(end, s.lost.since)
	}
	return end
}

// needsHeartbeat reports whether a suspicion waits for a heartbeat of this host (rule 1).
func (p *placement) needsHeartbeat(now time.Duration) bool {
	own := p.hosts[p.self]
	if own == nil || p.failed {
		return false
	}
	for _, s := range p.hosts {
		if end := p.deadline(s); s != own && s.live && own.heard < end && end <= now {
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
