// Package trade decides when two hosts exchange object servers.
//
// A gateway stores uploads on the object servers of its own host. So the servers of a busy host
// fill faster than the others. That host then gives its fullest server away, and takes the emptiest
// one in return. This moves no bytes, because all hosts have the same files.
//
// A trade delays the requests of two servers for a moment. So it happens only if a server has
// gained a clear lead while it ran on this host. A lead is the number of bytes by which one server
// is fuller than another. A lead that the server had before says nothing about the host: a server
// that was added last week is emptier than the others on any host.
//
// The package does no I/O and reads no clock.
package trade

import (
	"cmp"
	"maps"
	"slices"

	"ostor/internal/cluster"
)

// A trade needs a lead, the number of bytes by which one server is fuller than another. The needed
// lead is the server's size divided by leadShare, but between LeastLead and mostLead. So trades get
// rarer as a store grows.
const (
	leadShare = 8
	LeastLead = 1 << 30
	mostLead  = 64 << 30
)

// checksPerLead is how many times a host asks the other hosts for their sizes, while one of its
// servers grows by the lead that a trade needs (see leadOf).
const checksPerLead = 4

// leadOf returns how many bytes a server of this size must gain over another server before the two
// are traded.
func leadOf(bytes int64) int64 { return min(max(bytes/leadShare, LeastLead), mostLead) }

// Sizes maps object servers to the total bytes of their objects.
type Sizes map[cluster.ServiceID]int64

// Trade is an exchange of two object servers.
type Trade struct {
	Give cluster.ServiceID // the fuller server, which runs on this host
	Take cluster.ServiceID // the emptier server, which runs on another host
}

// Planner tracks the sizes of the object servers of one host, and chooses trades. The zero value is
// ready for use. It is not safe for concurrent use.
type Planner struct {
	servers map[cluster.ServiceID]*history
	// unsettled says that the last Choose has found a trade. Another Choose is due then, because
	// that trade may have failed, or there may be a second one.
	unsettled bool
}

// history is what a host has learnt about one of its servers since the server came to this host.
type history struct {
	bytes int64 // the smallest size of the server at or since the last call of Choose
	// leastLead has, for each other server, the smallest lead that this server has had over it.
	leastLead Sizes
}

// Retain forgets all servers except the given ones, which this host could still give away. If a
// forgotten server returns later, only its growth from then on counts towards a trade.
func (p *Planner) Retain(servers []cluster.ServiceID) {
	maps.DeleteFunc(p.servers, func(id cluster.ServiceID, _ *history) bool {
		return !slices.Contains(servers, id)
	})
}

// Due reports whether the host should ask the other hosts for their sizes, and call Choose. The
// parameter "own" has the sizes of the servers that this host could give away. A server that has
// not answered is missing from it.
func (p *Planner) Due(own Sizes) (due bool) {
	for id, bytes := range own {
		h := p.servers[id]
		if h == nil {
			due = true
			continue
		}
		// Measure the growth from the smallest size since the last Choose.
		h.bytes = min(h.bytes, bytes)
		hasGrown := bytes-h.bytes >= leadOf(bytes)/checksPerLead
		if hasGrown || p.unsettled {
			due = true
		}
	}
	return due
}

// Choose returns the trade that evens the servers out best, if one is worth its cost. The parameter
// "others" has the servers that other hosts could give away. Only servers of the same class are
// traded, because only they take the same uploads.
func (p *Planner) Choose(own, others Sizes, classes [][]cluster.ServiceID) (best Trade, found bool) {
	// Record the sizes, and collect the pairs in which this host's server has pulled far enough
	// ahead.
	for id, bytes := range own {
		p.historyOf(id).bytes = bytes
	}
	var worthwhile []Trade
	for _, class := range classes {
		for _, t := range pairs(class, own, others) {
			if p.historyOf(t.Give).hasGainedLead(t.Take, others[t.Take]) {
				worthwhile = append(worthwhile, t)
			}
		}
	}
	p.unsettled = len(worthwhile) > 0
	if !p.unsettled {
		return Trade{}, false
	}
	// Choose the pair with the largest difference in size.
	return slices.MaxFunc(worthwhile, func(a, b Trade) int {
		return cmp.Compare(own[a.Give]-others[a.Take], own[b.Give]-others[b.Take])
	}), true
}

// historyOf returns the history of a server, and creates it at the first use.
func (p *Planner) historyOf(id cluster.ServiceID) *history {
	if p.servers == nil {
		p.servers = map[cluster.ServiceID]*history{}
	}
	if p.servers[id] == nil {
		p.servers[id] = &history{leastLead: Sizes{}}
	}
	return p.servers[id]
}

// pairs returns all possible trades between a server in own and a server in others. class has the
// object servers of one storage class, and both must be among them.
func pairs(class []cluster.ServiceID, own, others Sizes) (all []Trade) {
	for _, give := range class {
		if _, isOwn := own[give]; !isOwn {
			continue
		}
		for _, take := range class {
			if _, isOffered := others[take]; isOffered && take != give {
				all = append(all, Trade{Give: give, Take: take})
			}
		}
	}
	return all
}

// hasGainedLead compares the server of this history with another server, whose id and size are the
// arguments. It reports whether this server is clearly fuller than the other, and has become so
// while it ran on this host.
func (h *history) hasGainedLead(other cluster.ServiceID, bytes int64) bool {
	lead := h.bytes - bytes
	least, known := h.leastLead[other]
	if !known || lead < least {
		least = lead
		h.leastLead[other] = least
	}
	// Do not count the lead that the server brought to this host, nor the bytes with which it has
	// only caught up from behind.
	gained := lead - max(least, 0)
	return gained >= leadOf(h.bytes)
}
