package discovery

import (
	"slices"

	"ostor/internal/cluster"
)

// A neighbour is an object server in another process of this host. The bytes of an upload reach it
// without the network. This file knows which servers are neighbours, and chooses among them.

// When the mount has not answered for silentMountPolls poll intervals, uploads stop preferring the
// neighbours, because those servers use the same mount.
const silentMountPolls = 3

var _ cluster.NearPlacer = (*Topology)(nil)

// PlaceNear implements cluster.NearPlacer.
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

// runsElsewhere reports whether the server is known to be on another host, although
// Options.Neighbours may list it.
func (r *remoteObject) runsElsewhere() bool {
	s := r.current.Load()
	return s != nil && s.host != r.t.opts.Host
}

// pollNeighbours adopts the present list of neighbours.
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

// neighboursAmongLocked returns the neighbours among the servers that take new objects, by class.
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
