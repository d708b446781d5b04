package discovery

import (
	"slices"

	"ostor/internal/cluster"
)

// A neighbour is an object server in another process of this host. The bytes of an upload reach it
// without the network. This file knows which servers are neighbours, and chooses among them.

// When the mount has not answered for silentMountPolls poll intervals, uploads stop preferring the
// object servers on this host (the neighbours), because those servers use the same mount.
const silentMountPolls = 3

var _ cluster.NearPlacer = (*Topology)(nil)

// PlaceNear implements cluster.NearPlacer. It chooses a healthy object server of the class that
// runs in another process of this host. seed selects the first server that is considered.
func (t *Topology) PlaceNear(class uint8, seed uint64) (_ cluster.ServiceID, found bool) {
	neighbours := t.view.Load().neighbours[class]
	if len(neighbours) == 0 || t.MountSilence() > silentMountPolls*t.opts.PollEvery {
		return 0, false
	}
	first := int(seed % uint64(len(neighbours)))
	for i := range neighbours {
		r := neighbours[(first+i)%len(neighbours)]
		if r.healthy() && !r.runsElsewhere() {
			return r.id, true
		}
	}
	return 0, false
}

// runsElsewhere reports whether the present connection to the server leads to another host.
// Options.Neighbours may still list such a server.
func (r *remoteObject) runsElsewhere() bool {
	session := r.current.Load()
	return session != nil && session.host != r.t.opts.Host
}

// pollNeighbours asks Options.Neighbours which object servers run on this host, and rebuilds the
// view if that has changed.
func (t *Topology) pollNeighbours() {
	if t.opts.Neighbours == nil {
		return
	}
	now := slices.Sorted(slices.Values(t.opts.Neighbours()))
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Equal(now, t.neighbours) {
		t.neighbours = now
		t.replaceLocked(t.view.Load().volume)
	}
}

// neighboursAmongLocked returns those of the candidates that run in other processes of this host,
// by storage class.
func (t *Topology) neighboursAmongLocked(candidates map[uint8][]candidate) map[uint8][]*remoteObject {
	neighbours := map[uint8][]*remoteObject{}
	for class, candidates := range candidates {
		for _, c := range candidates {
			if c.remote != nil && slices.Contains(t.neighbours, c.id) {
				neighbours[class] = append(neighbours[class], c.remote)
			}
		}
	}
	return neighbours
}
