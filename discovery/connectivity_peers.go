package discovery

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// How many peers a round calls.
const (
	peerHosts    = 5
	peersPerHost = 2
)

// peerList remembers where some servers answer, because nobody can read owner files while the
// mount hangs. It does not depend on the calls of the process, which may be idle. The poller reads
// owner files until it knows servers on peerHosts other hosts, or all servers, and reads one
// again when its service has moved.
type peerList struct {
	known atomic.Pointer[[]Owner] // what the poller has published of owners

	// Only the poller uses the rest.
	owners map[cluster.ServiceID]Owner // also those on this host
	upTo   *view                       // the last update was for it; nil = another one is due
	lacks  bool                        // the last update could not read an owner
}

// changed notes that a service has a new owner.
func (p *peerList) changed(id cluster.ServiceID) {
	delete(p.owners, id)
	p.upTo = nil
}

// sweep is for a sweep of the poller. missed says that any service may have a new owner.
func (p *peerList) sweep(missed bool) {
	if missed {
		p.owners = nil
	}
	if missed || p.lacks {
		p.upTo = nil
	}
}

// update reads the owner files that are needed.
func (p *peerList) update(fsys fsbackend.FS, v *view, self cluster.HostID) {
	if p.upTo == v {
		return
	}
	owners := map[cluster.ServiceID]Owner{}
	hosts := map[cluster.HostID]bool{self: true}
	var unknown []cluster.ServiceID
	for _, id := range slices.Concat(v.volume.Names, v.volume.Objects()) {
		if o, ok := p.owners[id]; ok {
			owners[id] = o
			hosts[o.Host] = true
		} else {
			unknown = append(unknown, id)
		}
	}
	p.owners = owners
	p.upTo = v
	p.lacks = false
	for _, i := range rand.Perm(len(unknown)) {
		if len(hosts) > peerHosts {
			break
		}
		if o, err := ReadOwner(fsys, ServiceDir(unknown[i])); err == nil {
			owners[unknown[i]] = o
			hosts[o.Host] = true
		} else {
			p.lacks = true
		}
	}
	p.known.Store(new(slices.Collect(maps.Values(owners))))
}

// choose returns some servers on other hosts.
func (p *peerList) choose(self cluster.HostID) (chosen []Owner) {
	known := p.known.Load()
	if known == nil {
		return nil
	}
	taken := map[cluster.HostID]int{}
	for _, i := range rand.Perm(len(*known)) {
		if o := (*known)[i]; o.Host != self && taken[o.Host] < peersPerHost {
			taken[o.Host]++
			chosen = append(chosen, o)
		}
	}
	return chosen
}
