package content

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ostor/internal/cluster"
)

// placer chooses the object server of each upload. It prefers the servers of this host, which the
// bytes reach without the network. Uploads that run at the same time go to the same server if they
// are small enough to share a sync there.
type placer struct {
	topology cluster.Topology
	near     cluster.NearPlacer // nil if the topology does not know the hosts of servers
	clock    func() time.Time
	seed     uint64 // makes gateways choose different servers

	// The group "here" has the uploads to servers of this host, and "elsewhere" those to other
	// hosts. The second group has lower limits, so that uploads do not crowd the network of one
	// host.
	here, elsewhere group
}

// group counts the running uploads that are small enough to share a server.
type group struct {
	largest   int64         // the size of the largest upload that may join the group
	perServer int64         // how many bytes of running uploads go to one server before the next is chosen
	running   atomic.Int64  // the total size of the group's running uploads
	outsiders atomic.Uint64 // counts the uploads that were too large to join
}

func newPlacer(topology cluster.Topology, clock func() time.Time) *placer {
	p := &placer{topology: topology, clock: clock, seed: rand.Uint64()}
	// p.near stays nil if the topology does not know the hosts of servers.
	p.near, _ = topology.(cluster.NearPlacer)
	// An upload joins a group if it has at most the size "largest". perServer is how many bytes of
	// the group's running uploads go to one server before the next is chosen.
	p.here = group{largest: 1 << 20, perServer: 16 << 20}
	p.elsewhere = group{largest: SmallBytes, perServer: 256 << 10}
	return p
}

// begin returns the server for an upload. Call end after the upload, and also after an error.
func (p *placer) begin(class uint8, size int64) (cluster.ServiceID, error) {
	// The upload joins both groups, so that the method "end" need not know which group has chosen
	// its server.
	seedHere := p.join(&p.here, size)
	seedElsewhere := p.join(&p.elsewhere, size)
	if p.near != nil {
		if server, found := p.near.PlaceNear(class, seedHere); found {
			return server, nil
		}
	}
	return p.topology.PlaceObject(class, seedElsewhere)
}

// end takes a finished upload of size bytes out of the counts of running uploads.
func (p *placer) end(size int64) {
	p.here.leave(size)
	p.elsewhere.leave(size)
}

// seedsPerSecond is how far the seed advances each second. It is a prime, so that the seeds reach
// every server, however many servers there are.
const seedsPerSecond = 65537

// join adds an upload to a group if it is small enough, and returns the seed that chooses its
// server. Small uploads share a seed, which changes each second and after each perServer bytes.
// Each large upload gets a new seed. So the servers of a host are chosen round-robin, and fill more
// evenly than by chance.
func (p *placer) join(g *group, size int64) uint64 {
	if size > g.largest {
		// Count down from the gateway's seed, one step for each large upload.
		return p.seed - g.outsiders.Add(1)
	}
	// The seed advances with the clock, and by one for each perServer bytes of the group's other
	// running uploads.
	others := g.running.Add(size) - size
	return p.seed + uint64(p.clock().Unix())*seedsPerSecond + uint64(others/g.perServer)
}

// leave takes a finished upload out of the group's total, if it was small enough to be counted
// there.
func (g *group) leave(size int64) {
	if size <= g.largest {
		g.running.Add(-size)
	}
}
