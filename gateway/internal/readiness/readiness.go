// Package readiness answers the health check of load balancers: can this gateway reach the cluster?
//
// Its cost does not depend on how often it is asked. A check asks servers on goroutines that end
// before it returns. Its one lock is held meanwhile, so that only one check runs at a time.
package readiness

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Limits of the health check. Everybody may ask, so the cost does not depend on how often they do.
const (
	readyFor     = time.Second            // a result is used again
	readyTimeout = 2 * time.Second        // of a check
	readyHedge   = 200 * time.Millisecond // then another server is asked too
	readyServers = 8                      // servers of each type that a check asks at most
)

// Checker finds out whether a gateway can serve, and remembers it. It is safe for concurrent use.
type Checker struct {
	topology  cluster.Topology
	mountLost func() bool

	mu      sync.Mutex // held during a check: one at a time
	checked time.Time
	ok      bool
	names   uint64 // leads to the name server that answered last
	objects uint64 // leads to the object server that answered last
}

// New returns a Checker. mountLost reports that this host can't read the mount; nil = never.
func New(topology cluster.Topology, mountLost func() bool) *Checker {
	return &Checker{topology: topology, mountLost: mountLost}
}

// Ready reports whether a name server and an object server answer this gateway. When only some
// are down, they are down for all gateways, and a load balancer would stop using all of them. But
// when this host has lost the mount, other gateways can find services that this one can't.
func (c *Checker) Ready() bool {
	if c.mountLost != nil && c.mountLost() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.checked.IsZero() && time.Since(c.checked) < readyFor {
		return c.ok
	}
	// Not the context of a request: its client could leave, and others wait for the result.
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	c.ok = oneAnswers(ctx, &c.names, c.askNames) && oneAnswers(ctx, &c.objects, c.askObjects)
	c.checked = time.Now()
	return c.ok
}

// oneAnswers asks servers until one answers. seed leads to the first one, and then to the one that
// answered.
func oneAnswers(ctx context.Context, seed *uint64, ask func(context.Context, uint64) error) bool {
	ctx, cancel := context.WithCancel(ctx)
	var asked sync.WaitGroup
	defer asked.Wait()
	defer cancel()
	type reply struct {
		seed uint64
		err  error
	}
	replies := make(chan reply, readyServers)
	running, next := 0, *seed
	for started := 0; started < readyServers || running > 0; {
		var hedge <-chan time.Time
		if started < readyServers {
			s := next
			asked.Go(func() { replies <- reply{s, ask(ctx, s)} })
			started, running, next = started+1, running+1, rand.Uint64()
			hedge = time.After(readyHedge)
		}
		select {
		case r := <-replies:
			if running--; r.err == nil {
				*seed = r.seed
				return true
			}
		case <-hedge:
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// askNames reads the record of a bucket that does not exist.
func (c *Checker) askNames(ctx context.Context, seed uint64) error {
	name := "-" + strconv.FormatUint(seed, 36)
	ns, err := c.topology.NameServerOfBucket(name)
	if err == nil {
		_, err = ns.GetBucket(ctx, name)
	}
	if errors.Is(err, fault.NoBucket) {
		return nil
	}
	return err
}

// askObjects looks for an object that does not exist.
func (c *Checker) askObjects(ctx context.Context, seed uint64) error {
	id, err := c.topology.PlaceObject(cluster.StandardClass, seed)
	if err != nil {
		return err
	}
	server, err := c.topology.ObjectServer(id)
	if err == nil {
		_, err = server.StatObject(ctx, cluster.NewObjectID())
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
