// Package readiness answers the health check of load balancers: can this gateway reach the cluster?
//
// Its cost does not depend on how often it is asked. One check runs at a time, on a goroutine that
// ends when all servers that it has asked have answered. The package has one lock, and never waits
// for a server while it holds that lock.
package readiness

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Limits of the health check. Anybody may ask for the check, so its cost must not depend on how
// often they do.
const (
	readyFor     = time.Second            // how long the result of a check is cached
	readyTimeout = 2 * time.Second        // how long a check may take
	readyHedge   = 200 * time.Millisecond // how long a check waits for a server before it also asks another
	readyServers = 8                      // how many servers of each type a check asks at most
)

// Options configure a [Checker].
type Options struct {
	Topology  cluster.Topology
	MountLost func() bool   // reports whether this host cannot read the mount; may be nil
	HoldFor   time.Duration // how long the gateway holds requests; 0 if it holds none

	// Connectivity reports whether the file system hangs, and whether this host has lost the mount
	// or the network. It is ignored if HoldFor is 0. If it is nil, neither is ever the case.
	Connectivity func() (stalled, cutOff bool)
}

// Checker finds out whether a gateway can serve, and remembers it. It is safe for concurrent use.
type Checker struct {
	opts Options

	// names and objects are the seeds that choose the name server and the object server which
	// answered last. Only the running check uses them.
	names, objects uint64

	served atomic.Bool // set for good once a check or a request has succeeded

	mu          sync.Mutex
	last        *check    // the running or latest check; nil before the first
	unsureSince time.Time // when the first check after the last success began; zero after a success
	stalled     bool      // the file system has hung at some time since the last successful check
}

// check is a round of calls to servers.
type check struct {
	ctx context.Context // ends with the check, at the latest after readyTimeout

	// Checker.mu guards these fields.
	ok    bool      // a name server and an object server have answered
	ended time.Time // zero while the check runs
}

// New returns a Checker.
func New(o Options) *Checker {
	if o.MountLost == nil {
		o.MountLost = func() bool { return false }
	}
	if o.Connectivity == nil || o.HoldFor == 0 {
		o.Connectivity = func() (bool, bool) { return false, false }
	}
	return &Checker{opts: o}
}

// Ready reports whether one name server and one object server answer this gateway. One of each is
// enough: servers that are down are down for all gateways, and a load balancer must not stop using
// all gateways for that. But a gateway whose host has lost the mount is not ready, because other
// gateways can find services that this one cannot.
//
// A gateway that has served before stays ready for as long as it would hold a request, unless it is
// cut off. Otherwise a load balancer would drop all gateways, and their held requests with them. In
// that time Ready waits for no server, because a load balancer takes a slow answer for a bad one.
func (c *Checker) Ready() bool {
	stalled, cutOff := c.opts.Connectivity()
	if cutOff {
		return false
	}
	current, readyAnyway := c.begin(stalled)
	if readyAnyway {
		return true
	}
	if c.opts.MountLost() {
		return false
	}

	// Wait for the check. Its context ends when it has a result, or times out.
	<-current.ctx.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	return current.ok
}

// NoteServed records that a request has succeeded. It is cheap enough to call for every request.
func (c *Checker) NoteServed() {
	if !c.served.Load() {
		c.served.Store(true)
	}
}

// begin starts a check of the servers, unless one runs or has just ended. It returns that check.
// excused says that the gateway counts as ready whatever the check finds. stalled says whether the
// file system hangs at the moment.
func (c *Checker) begin(stalled bool) (k *check, excused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k = c.last
	expired := k != nil && !k.ended.IsZero() && time.Since(k.ended) >= readyFor
	if k == nil || expired {
		// The check gets a context of its own. The client that has started it may leave while
		// others wait for the result.
		ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
		k = &check{ctx: ctx}
		c.last = k
		// c.unsureSince is when the first check after the last successful one began.
		if c.unsureSince.IsZero() {
			c.unsureSince = time.Now()
		}
		go func() {
			defer cancel()
			c.run(k)
		}()
	}

	// A gateway that has served before still counts as ready while its checks fail, for as long as
	// it would hold a request. That time is longer after the file system has stalled.
	limit := c.opts.HoldFor
	c.stalled = c.stalled || stalled
	if c.stalled {
		limit *= hold.StallFactor
	}
	withinLimit := c.unsureSince.IsZero() || time.Since(c.unsureSince) < limit
	return k, c.served.Load() && limit > 0 && withinLimit
}

// run carries out a check, and stores its result. It can outlast the check's context, because a
// server in this process may be waiting for the mount.
func (c *Checker) run(k *check) {
	// c.names and c.objects are the seeds that chose the servers which answered last time.
	ok := oneAnswers(k.ctx, &c.names, c.askNames) && oneAnswers(k.ctx, &c.objects, c.askObjects)
	lost := c.opts.MountLost()
	c.mu.Lock()
	defer c.mu.Unlock()
	k.ok = ok
	k.ended = time.Now()
	if ok && !lost {
		c.NoteServed()
		c.unsureSince = time.Time{}
		c.stalled = false
	}
}

// oneAnswers reports whether any server answers. It calls ask with seeds that choose servers: first
// *seed, then random ones. It starts the next call when one fails or takes longer than readyHedge.
// The seed of the server that answers is stored in *seed.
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
	running := 0
	next := *seed
	for started := 0; started < readyServers || running > 0; {
		var hedge <-chan time.Time
		if started < readyServers {
			s := next
			asked.Go(func() { replies <- reply{s, ask(ctx, s)} })
			started++
			running++
			next = rand.Uint64()
			hedge = time.After(readyHedge)
		}

		// Wait for a reply, or until it is time to ask another server as well.
		select {
		case r := <-replies:
			running--
			if r.err == nil {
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

// askNames probes a name server by asking it for a bucket that does not exist.
func (c *Checker) askNames(ctx context.Context, seed uint64) error {
	// No bucket's name begins with a dash. The seed varies the name, which chooses the server.
	name := "-" + strconv.FormatUint(seed, 36)
	ns, err := c.opts.Topology.NameServerOfBucket(name)
	if err == nil {
		_, err = ns.GetBucket(ctx, name)
	}
	if errors.Is(err, fault.NoBucket) {
		return nil
	}
	return err
}

// askObjects probes an object server by asking it for an object that does not exist.
func (c *Checker) askObjects(ctx context.Context, seed uint64) error {
	id, err := c.opts.Topology.PlaceObject(cluster.StandardClass, seed)
	if err != nil {
		return err
	}
	server, err := c.opts.Topology.ObjectServer(id)
	if err == nil {
		_, err = server.StatObject(ctx, cluster.NewObjectID())
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
