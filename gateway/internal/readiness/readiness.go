// Package readiness answers the health check of load balancers: can this gateway reach the cluster?
//
// Its cost does not depend on how often it is asked. One check runs at a time, on a goroutine that
// ends when the servers that it has asked return. Nobody waits for a server under the one lock.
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

// Limits of the health check. Everybody may ask, so the cost does not depend on how often they do.
const (
	readyFor     = time.Second            // a result is used again
	readyTimeout = 2 * time.Second        // of a check
	readyHedge   = 200 * time.Millisecond // then another server is asked too
	readyServers = 8                      // servers of each type that a check asks at most
)

// Options configure a [Checker].
type Options struct {
	Topology  cluster.Topology
	MountLost func() bool   // reports that this host can't read the mount; nil = never
	HoldFor   time.Duration // how long the gateway holds requests; 0 = it holds none
	// Connectivity reports whether the file system stands still, and whether this host has lost the
	// mount or the network. It counts only with HoldFor; nil = neither.
	Connectivity func() (stalled, cutOff bool)
}

// Checker finds out whether a gateway can serve, and remembers it. It is safe for concurrent use.
type Checker struct {
	opts Options
	// Only the running check uses these. They lead to the servers that answered last.
	names, objects uint64
	served         atomic.Bool // a check or a request has succeeded, at any time

	mu      sync.Mutex
	last    *check    // nil before the first
	doubted time.Time // since when no check has succeeded; zero if the last one has
	stalled bool      // the file system has stood still since then
}

// check is a round of calls to servers.
type check struct {
	ctx   context.Context // ends with the check, at the latest after readyTimeout
	ok    bool            // under Checker.mu, like ended
	ended time.Time       // zero while it runs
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

// Ready reports whether a name server and an object server answer this gateway. When only some
// are down, they are down for all gateways, and a load balancer would stop using all of them. But
// when this host has lost the mount, other gateways can find services that this one can't.
//
// A gateway that has served stays ready for as long as it holds requests, unless it is cut off. A
// load balancer would drop all gateways, and the held requests with them. Such an answer waits for
// no server, because a load balancer takes a slow answer for a bad one.
func (c *Checker) Ready() bool {
	stalled, cutOff := c.opts.Connectivity()
	if cutOff {
		return false
	}
	k, excused := c.begin(stalled)
	if excused {
		return true
	}
	if c.opts.MountLost() {
		return false
	}
	<-k.ctx.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	return k.ok
}

// NoteServed says that a request has succeeded. It is cheap.
func (c *Checker) NoteServed() {
	if !c.served.Load() {
		c.served.Store(true)
	}
}

// begin starts a check, unless one runs or has just ended. It returns that check, and whether the
// gateway is ready whatever its result is.
func (c *Checker) begin(stalled bool) (k *check, excused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k = c.last
	if k == nil || !k.ended.IsZero() && time.Since(k.ended) >= readyFor {
		// Not the context of a request: its client could leave, and others wait for the result.
		ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
		k = &check{ctx: ctx}
		c.last = k
		if c.doubted.IsZero() {
			c.doubted = time.Now()
		}
		go func() {
			defer cancel()
			c.run(k)
		}()
	}
	limit := c.opts.HoldFor
	c.stalled = c.stalled || stalled
	if c.stalled {
		limit *= hold.StallFactor
	}
	return k, c.served.Load() && limit > 0 && (c.doubted.IsZero() || time.Since(c.doubted) < limit)
}

// run can outlast the context of its check: a server in this process may wait for the mount.
func (c *Checker) run(k *check) {
	ok := oneAnswers(k.ctx, &c.names, c.askNames) && oneAnswers(k.ctx, &c.objects, c.askObjects)
	lost := c.opts.MountLost()
	c.mu.Lock()
	defer c.mu.Unlock()
	k.ok = ok
	k.ended = time.Now()
	if ok && !lost {
		c.NoteServed()
		c.doubted = time.Time{}
		c.stalled = false
	}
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

// askNames reads the record of a bucket that does not exist.
func (c *Checker) askNames(ctx context.Context, seed uint64) error {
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

// askObjects looks for an object that does not exist.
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
