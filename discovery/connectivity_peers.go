package discovery

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// Each round of the connectivity monitor pings peersPerHost servers on each of about peerHosts
// hosts.
const (
	peerHosts    = 5
	peersPerHost = 2
)

// peerList caches the addresses of some servers for the connectivity monitor, because nobody can
// read owner files while the mount hangs. It cannot rely on the servers that this process calls,
// because the process may be idle.
//
// The poller reads owner files until it knows servers on peerHosts other hosts, or knows all
// servers. It reads an owner file again when the service has moved.
type peerList struct {
	// known is the copy of owners that the poller has published for the monitor.
	known atomic.Pointer[[]Owner]

	// Only the poller uses the following fields.
	owners map[cluster.ServiceID]Owner // the owner of each server, even of those on this host
	// updatedFor is the view of the topology for which the method "update" last ran. It is nil if
	// the method must run again.
	updatedFor *view
	incomplete bool // the last update could not read an owner
}

// changed notes that a service has a new owner.
func (p *peerList) changed(id cluster.ServiceID) {
	delete(p.owners, id)
	p.updatedFor = nil
}

// sweep is called when the poller looks for changes that are missing in the list of changes. It
// makes the next update retry the owners that were unreadable. If changes were missed, any service
// may have a new owner, so it forgets all owners.
func (p *peerList) sweep(missed bool) {
	if missed {
		p.owners = nil
	}
	if missed || p.incomplete {
		p.updatedFor = nil
	}
}

// update reads owner files until the list has servers on enough hosts, and publishes the list. self
// is the id of this host. update does nothing if it has run for the view v, and nothing has changed
// since.
func (p *peerList) update(fsys fsbackend.FS, v *view, self cluster.HostID) {
	if p.updatedFor == v {
		return
	}

	// Keep the known owners of the servers that are still in the volume.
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
	p.updatedFor = v
	p.incomplete = false

	// Read the owners of the other servers in random order, until there are peerHosts hosts besides
	// this one.
	for _, i := range rand.Perm(len(unknown)) {
		if len(hosts) > peerHosts {
			break
		}
		if o, err := ReadOwner(fsys, ServiceDir(unknown[i])); err == nil {
			owners[unknown[i]] = o
			hosts[o.Host] = true
		} else {
			p.incomplete = true
		}
	}
	p.known.Store(new(slices.Collect(maps.Values(owners))))
}

// choose returns random servers on other hosts than self, at most peersPerHost for each host.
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
