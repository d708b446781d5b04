package contact

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ostor/internal/cluster"
)

// Loss describes a host that a majority of the hosts have not heard over the network for long
// enough.
type Loss struct {
	Host cluster.HostID
	// ProofFrom is the number of the first heartbeat that would prove that the host lives after
	// all.
	ProofFrom uint64
	Client    CephClient // the CephFS client of the lost host's mount
	// Fencer is the host that should fence the lost host. It has the lowest id of the hosts that
	// have reported the silence and can fence. It is 0 if no host can fence, or if the lost host
	// must not be fenced.
	Fencer cluster.HostID
}

// Losses returns the hosts that are lost now, beginning with the host that fell silent first. The
// parameter "own" is the report of this host.
func (t *Tracker) Losses(now time.Duration, own Report) (all []Loss) {
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		if loss, isLost := t.judge(now, own, id); isLost {
			all = append(all, loss)
		}
	}
	slices.SortStableFunc(all, func(a, b Loss) int {
		return cmp.Compare(t.peers[a.Host].silentSince, t.peers[b.Host].silentSince)
	})
	return all
}

// judge decides whether one host is lost, by rules 2 to 4 in doc.go, and chooses the host that
// should fence it.
func (t *Tracker) judge(now time.Duration, own Report, id cluster.HostID) (_ Loss, isLost bool) {
	p := t.peers[id]
	// The host can be lost only if its last report has allowed that (Quick, rule 4), if it has been
	// silent here for long enough (rule 2), and if no extra rounds remain that it got while this
	// agent had no majority (rule 6).
	if !p.report.Quick || p.silentFor(now) < t.rounds(lostAfter) || now < p.excusedUntil {
		return Loss{}, false
	}

	// The voters are this host and all hosts with a recent report. They must be a majority.
	voters := []*Report{&own}
	for otherID, other := range t.peers {
		if otherID != id && t.isFresh(now, other) {
			voters = append(voters, &other.report)
		}
	}
	if hosts := 1 + len(t.peers); 2*len(voters) <= hosts {
		return Loss{}, false
	}

	// Every voter must have found the host silent for long enough.
	loss := Loss{Host: id, Client: p.report.Client}
	mayFence := true
	for _, voter := range voters {
		silence, isSilent := voter.silenceOf(id)
		if !isSilent || silence.Rounds < voteAfter {
			return Loss{}, false
		}
		// Find the number of the first heartbeat that would prove that the host lives after all.
		loss.ProofFrom = max(loss.ProofFrom, silence.Heartbeat+ProofHeartbeats)
		// Never fence a machine that refuses connections, because it runs. And never fence a CephFS
		// client that a living host uses too.
		if silence.Refused || voter.Client.Is(loss.Client) {
			mayFence = false
		}
		// Choose the voter with the lowest id among those that can fence, and to which the silent
		// host's last report has allowed that (Quick).
		canFence := voter.CanFence && silence.Quick
		hasLowestID := loss.Fencer == 0 || voter.Host < loss.Fencer
		if canFence && hasLowestID {
			loss.Fencer = voter.Host
		}
	}
	if !mayFence {
		loss.Fencer = 0
	}
	return loss, true
}
