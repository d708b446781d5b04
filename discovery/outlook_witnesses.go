package discovery

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// How many witnesses a round calls.
const (
	witnessHosts    = 5
	witnessesOfHost = 2
)

// witnesses remembers where some servers answer, because nobody can read owner files while the
// mount hangs. It does not depend on the calls of the process, which may be idle. The poller reads
// owner files until it knows servers on witnessHosts other hosts, or all servers, and reads one
// again when its service has moved.
type witnesses struct {
	known atomic.Pointer[[]Owner] // what the poller has published of owners

	// Only the poller uses the rest.
	owners map[cluster.ServiceID]Owner // also those on this host
	upTo   *view                       // the last update was for it; nil = another one is due
	lacks  bool                        // the last update could not read an owner
}

// changed notes that a service has a new owner.
func (w *witnesses) changed(id cluster.ServiceID) {
	delete(w.owners, id)
	w.upTo = nil
}

// sweep is for a sweep of the poller. missed says that any service may have a new owner.
func (w *witnesses) sweep(missed bool) {
	if missed {
		w.owners = nil
	}
	if missed || w.lacks {
		w.upTo = nil
	}
}

// update reads the owner files that are needed.
func (w *witnesses) update(fsys fsbackend.FS, v *view, self cluster.HostID) {
	if w.upTo == v {
		return
	}
	owners := map[cluster.ServiceID]Owner{}
	hosts := map[cluster.HostID]bool{self: true}
	var unknown []cluster.ServiceID
	for _, id := range slices.Concat(v.volume.Names, v.volume.Objects()) {
		if o, ok := w.owners[id]; ok {
			owners[id] = o
			hosts[o.Host] = true
		} else {
			unknown = append(unknown, id)
		}
	}
	w.owners = owners
	w.upTo = v
	w.lacks = false
	for _, i := range rand.Perm(len(unknown)) {
		if len(hosts) > witnessHosts {
			break
		}
		if o, err := ReadOwner(fsys, ServiceDir(unknown[i])); err == nil {
			owners[unknown[i]] = o
			hosts[o.Host] = true
		} else {
			w.lacks = true
		}
	}
	w.known.Store(new(slices.Collect(maps.Values(owners))))
}

// choose returns some servers on other hosts.
func (w *witnesses) choose(self cluster.HostID) (chosen []Owner) {
	known := w.known.Load()
	if known == nil {
		return nil
	}
	taken := map[cluster.HostID]int{}
	for _, i := range rand.Perm(len(*known)) {
		if o := (*known)[i]; o.Host != self && taken[o.Host] < witnessesOfHost {
			taken[o.Host]++
			chosen = append(chosen, o)
		}
	}
	return chosen
}
