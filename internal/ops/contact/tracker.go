package contact

import (
	"maps"
	"slices"
	"time"

	"ostor/internal/cluster"
)

// Round returns the time between two rounds of calls, for the unit N of a lease profile.
func Round(unit time.Duration) time.Duration { return unit / 5 }

// Timeouts and thresholds. Their unit is the round, the interval between an agent's calls.
const (
	// CallLimit is the timeout of a call on an existing connection. It is short, because after a
	// brief outage a new connection is quicker than the retransmissions of TCP.
	CallLimit = 2
	// ConnectLimit is the timeout of a call that needs a new connection. With a shorter timeout, a
	// very busy host would do nothing but handshakes that finish too late.
	ConnectLimit = 8

	namedAfter = 1 // a host that is silent for this long appears in this host's reports
	// When another host has been silent for proofAfter, this host publishes extra heartbeats
	// (rule 7 in doc.go).
	proofAfter    = 2
	freshFor      = 3   // how long a report from another host stays valid
	minorityAfter = 4   // a host that is silent for this long is not part of this host's majority (rule 6 in doc.go)
	voteAfter     = 4   // a reported silence of this length is a vote for the loss (rule 2 in doc.go)
	lostAfter     = 6   // this host must itself have missed a host for this long to call it lost (rule 2 in doc.go)
	excusedFor    = 40  // silent hosts get this much more time when the majority returns (rule 6 in doc.go)
	forgetAfter   = 360 // a silence that is older than this no longer makes agents call all hosts
)

// callsPerRound is the number of hosts that an agent calls in a round without silent hosts.
const callsPerRound = 4

// Tracker records which hosts one agent hears. Its methods take the current time as the duration
// since any fixed moment. That duration must be more than 0.
type Tracker struct {
	round   time.Duration
	peers   map[cluster.HostID]*peer
	last    cluster.HostID // the last host that was called in the rotation
	roundAt time.Duration  // when the last round began
}

// peer is what a Tracker knows about another host.
type peer struct {
	living     bool          // the host is alive according to its heartbeats
	report     Report        // the host's last report; zero if it has sent none
	reportedAt time.Duration // when the last report arrived
	calling    bool          // a call is under way

	// These fields are reset whenever the host answers or calls.
	silentSince  time.Duration // when the first unanswered call began; 0 = the host is not silent
	refused      bool          // the host has refused a connection in this silence
	proven       bool          // NeedsProof has returned true for this silence already
	excusedUntil time.Duration // the host does not count as lost before this time (rule 6 in doc.go)
}

// NewTracker returns a tracker that knows no other hosts yet. Its rotation of calls begins with the
// host after self. If all agents began with the same host, nobody would call most hosts in most
// rounds.
func NewTracker(self cluster.HostID, round time.Duration) *Tracker {
	return &Tracker{last: self, round: round, peers: map[cluster.HostID]*peer{}}
}

// rounds converts n rounds of calls into a duration.
func (t *Tracker) rounds(n int) time.Duration { return time.Duration(n) * t.round }

// silentFor returns how long a host has been silent, 0 if it is not.
func (p *peer) silentFor(now time.Duration) time.Duration {
	if p.silentSince == 0 {
		return 0
	}
	return now - p.silentSince
}

// isNamed reports whether a host has been silent for long enough to appear in this host's reports.
func (t *Tracker) isNamed(now time.Duration, p *peer) bool {
	return p.silentFor(now) >= t.rounds(namedAfter)
}

// isRecentlySilent reports whether a host has fallen silent a short time ago.
func (t *Tracker) isRecentlySilent(now time.Duration, p *peer) bool {
	return t.isNamed(now, p) && p.silentFor(now) < t.rounds(forgetAfter)
}

// isFresh reports whether the last report of a host still counts.
func (t *Tracker) isFresh(now time.Duration, p *peer) bool {
	return p.living && p.reportedAt != 0 && now-p.reportedAt <= t.rounds(freshFor)
}

// BeginRound returns the hosts to call now. The caller must report the end of each call with
// Answered or Failed. hosts has all other hosts, except those that have stopped cleanly. Its values
// say whether each host lives according to the heartbeats.
func (t *Tracker) BeginRound(now time.Duration, hosts map[cluster.HostID]bool) (call []cluster.HostID) {
	t.setHosts(now, hosts)
	// If more than two rounds have passed since the last one began, this agent itself has paused.
	hasPaused := t.roundAt != 0 && now-t.roundAt > 2*t.round
	if hasPaused {
		t.restartSilences(now)
	}
	t.roundAt = now
	// Without a majority, this host may be the one that is cut off. So give the silent hosts extra
	// rounds before they count as lost (rule 6 in doc.go).
	if !t.hasMajority(now) {
		t.excuseSilences(now)
	}

	// Skip the hosts whose last call has not ended. A called host counts as silent until it
	// answers.
	for _, id := range t.due(now) {
		p := t.peers[id]
		if p.calling {
			continue
		}
		p.calling = true
		if p.silentSince == 0 {
			p.silentSince = now
		}
		call = append(call, id)
	}
	return call
}

// setHosts updates the set of peers. It keeps the living hosts. It also keeps the hosts that have
// fallen silent a short time ago, because slower agents still need this host's report of that
// silence to reach a majority.
func (t *Tracker) setHosts(now time.Duration, hosts map[cluster.HostID]bool) {
	for id, living := range hosts {
		if living && t.peers[id] == nil {
			t.peers[id] = &peer{}
		}
	}
	for id, p := range t.peers {
		living, known := hosts[id]
		p.living = living
		isNeeded := living || t.isRecentlySilent(now, p)
		if !known || !isNeeded {
			delete(t.peers, id)
		}
	}
}

// restartSilences counts all recent silences from now, after this agent has paused (rule 5 in
// doc.go).
func (t *Tracker) restartSilences(now time.Duration) {
	for _, p := range t.peers {
		if p.silentSince != 0 && p.silentFor(now) < t.rounds(forgetAfter) {
			p.silentSince = now
		}
	}
}

// hasMajority reports whether this host and the hosts that it hears are more than half of all
// hosts. Hosts that have just been suspected still count in the total. Otherwise a minority would
// become a majority by suspecting the rest.
func (t *Tracker) hasMajority(now time.Duration) bool {
	// Both counts begin with this host itself.
	all := 1
	heard := 1
	for _, p := range t.peers {
		all++
		if p.living && p.silentFor(now) < t.rounds(minorityAfter) {
			heard++
		}
	}
	return 2*heard > all
}

// excuseSilences gives the silent hosts more time, because this host has no majority (rule 6 in
// doc.go).
func (t *Tracker) excuseSilences(now time.Duration) {
	for _, p := range t.peers {
		if p.silentSince != 0 {
			p.excusedUntil = now + t.rounds(excusedFor)
		}
	}
}

// due returns the hosts that this round should call: the next four of the rotation, or all hosts
// while a silence is known (rule 1 in doc.go).
func (t *Tracker) due(now time.Duration) []cluster.HostID {
	all := slices.Sorted(maps.Keys(t.peers))
	if len(all) <= callsPerRound || t.knowsOfSilence(now) {
		return all
	}
	at, _ := slices.BinarySearch(all, t.last+1) // the first host after the one that was called last
	var due []cluster.HostID
	for i := range callsPerRound {
		t.last = all[(at+i)%len(all)]
		due = append(due, t.last)
	}
	return due
}

// knowsOfSilence reports whether this host or another one has found a host silent a short time
// ago.
func (t *Tracker) knowsOfSilence(now time.Duration) bool {
	isRecent := func(s Silence) bool { return s.Rounds < forgetAfter }
	for _, p := range t.peers {
		if t.isRecentlySilent(now, p) {
			return true
		}
		if t.isFresh(now, p) && slices.ContainsFunc(p.report.Silent, isRecent) {
			return true
		}
	}
	return false
}

// Answered records that a host has answered a call. If the answer has a report, pass that report to
// Heard too.
func (t *Tracker) Answered(host cluster.HostID) {
	if p := t.peers[host]; p != nil {
		p.calling = false
		p.endSilence()
	}
}

// Failed records that a call has ended without an answer. refused says that the host has refused
// the connection, which shows that its machine runs. The refusal is remembered until the host
// answers again, because an agent that is starting there neither refuses nor answers.
func (t *Tracker) Failed(host cluster.HostID, refused bool) {
	if p := t.peers[host]; p != nil {
		p.calling = false
		p.refused = p.refused || refused
	}
}

// Heard records the report of another host, which came with its call or with its reply.
func (t *Tracker) Heard(now time.Duration, r Report) {
	if p := t.peers[r.Host]; p != nil {
		p.report = r
		p.reportedAt = now
		p.endSilence()
	}
}

// endSilence forgets that the host was silent. It is called when the host answers or calls.
func (p *peer) endSilence() {
	p.silentSince = 0
	p.refused = false
	p.proven = false
	p.excusedUntil = 0
}

// IsSilent reports whether a host has left a call unanswered for a round or more.
func (t *Tracker) IsSilent(now time.Duration, host cluster.HostID) bool {
	p := t.peers[host]
	return p != nil && p.silentFor(now) >= t.rounds(namedAfter)
}

// Silences lists the hosts that this host has not heard for at least namedAfter rounds, for the
// field Silent of its Report.
func (t *Tracker) Silences(now time.Duration) (all []Silence) {
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		if p := t.peers[id]; t.isNamed(now, p) {
			all = append(all, Silence{Host: id, Heartbeat: p.report.Heartbeat,
				Rounds: int(p.silentFor(now) / t.round), Quick: p.report.Quick, Refused: p.refused})
		}
	}
	return all
}

// ProofHeartbeats is the number of heartbeats that prove that a silent host lives (rule 7 in
// doc.go).
const ProofHeartbeats = 2

// NeedsProof reports whether this host must now publish ProofHeartbeats heartbeats, to show on the
// mount that it lives. That is needed when another host has fallen silent, because the fault may be
// in this host's network. It reports true once for each silence.
func (t *Tracker) NeedsProof(now time.Duration) (needed bool) {
	for _, p := range t.peers {
		// A host that has never sent a report calls for no proof.
		if p.reportedAt != 0 && !p.proven && p.silentFor(now) >= t.rounds(proofAfter) {
			p.proven = true
			needed = true
		}
	}
	return needed
}
