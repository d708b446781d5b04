package agent

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/trade"
)

// A host whose object servers fill faster than the others exchanges them for emptier ones. Package
// trade decides that, and this file carries it out with two handovers. The emptier server moves
// first, so that the gateway of this host always has an object server on its own host.
//
// If a step fails, the hosts may have unequal numbers of servers. The usual balancing corrects
// that.

// Times in units of N.
const (
	askSizesEvery = 4 // how often an agent asks its own object servers for their sizes
	// arrivalFor is how long an agent waits for the server that it gets in a trade. That server
	// first finishes its uploads.
	arrivalFor = 16
)

// hostsAtOnce is how many hosts an agent asks for their sizes at the same time.
const hostsAtOnce = 8

// Trader makes the calls of a trade to the agents of other hosts. Each host is given by its last
// heartbeat.
type Trader interface {
	// Sizes calls Agent.Sizes.
	Sizes(ctx context.Context, last discovery.Heartbeat) (trade.Sizes, error)
	// Cede calls Agent.Cede, with this host as the receiver.
	Cede(ctx context.Context, last discovery.Heartbeat, id cluster.ServiceID) error
}

// Sizes returns the sizes of the object servers that this host could give away. It leaves out a
// server that does not answer, or whose Process does not implement cluster.Sizer.
func (a *Agent) Sizes(ctx context.Context) trade.Sizes {
	return a.askSizes(ctx, a.tradableServers())
}

// askSizes asks some object servers for their sizes. It asks them in parallel, so that a server
// that hangs does not use up the time of the others.
func (a *Agent) askSizes(ctx context.Context, servers map[cluster.ServiceID]cluster.Sizer) trade.Sizes {
	ctx, cancel := context.WithTimeout(ctx, a.opts.Unit)
	defer cancel()
	var calls sync.WaitGroup
	var mu sync.Mutex
	sizes := trade.Sizes{}
	for id, server := range servers {
		calls.Go(func() {
			bytes, err := server.UsedBytes(ctx)
			if err != nil {
				a.log.Debug("an object server does not tell its size", logkey.Service, id.String(), logkey.Error, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			sizes[id] = bytes
		})
	}
	calls.Wait()
	return sizes
}

// tradableServers returns the object servers of this host that it could give away, and that can
// tell their size.
func (a *Agent) tradableServers() map[cluster.ServiceID]cluster.Sizer {
	a.mu.Lock()
	defer a.mu.Unlock()
	servers := map[cluster.ServiceID]cluster.Sizer{}
	for id, j := range a.jobs {
		if server, knowsSize := j.proc.(cluster.Sizer); knowsSize && a.isTradableLocked(id) {
			servers[id] = server
		}
	}
	return servers
}

// isTradableLocked reports whether a service is an object server that serves on this host and is
// free to move. It is not free if the administrator has bound it to a host, or if it stays here
// because another host could not run it.
func (a *Agent) isTradableLocked(id cluster.ServiceID) bool {
	j := a.jobs[id]
	p := a.placement
	serves := j != nil && j.serving && j.stopping == 0
	return serves && id.Type() == cluster.TypeObject && p.binding(id) == 0 && !p.keeps(a.now(), id)
}

// Cede begins to hand an object server over to the host that asks for it, and returns at once. It
// returns fault.Unavailable while this host is busy with another trade, or while other services are
// moving or have just moved.
func (a *Agent) Cede(id cluster.ServiceID, to cluster.HostID) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.placement
	if p.trading || !a.isCalmLocked() || !a.handOverToLocked(id, to) {
		return fault.New(fault.Unavailable, "agent: this host cannot give server %s away now", id)
	}
	// Do not balance the hosts while the other server of the trade is still to come.
	p.awaitsTradeUntil = a.now() + p.units(arrivalFor)
	return nil
}

// handOverToLocked stops a server for another host, and reports whether that was possible.
func (a *Agent) handOverToLocked(id cluster.ServiceID, to cluster.HostID) bool {
	p := a.placement
	if a.leaving || !a.isTradableLocked(id) || to == p.self || !p.isFit(to) {
		return false
	}
	a.log.Info("trading an object server, so that all fill evenly", logkey.Service, id.String(),
		logkey.Host, to.String())
	p.handingOver = true
	j := a.jobs[id]
	j.promised = to
	a.stats.Handovers++
	a.stopLocked(j)
	return true
}

// isCalmLocked reports whether the cluster is quiet enough for a trade. All servers must run, and
// neither a handover, a change of the hosts nor a full storage may be recent. This host must also
// be fit to get services.
func (a *Agent) isCalmLocked() bool {
	p := a.placement
	now := a.now()
	// p.free has the services that no living host seems to run. p.awaited returns the silent hosts
	// that still count as living.
	allRun := len(p.free) == 0 && len(p.awaited(now)) == 0 && !p.handingOver
	hasRoom := now >= p.noRoomUntil
	return allRun && hasRoom && p.hasRested(now) && p.isFit(p.self) && !a.mountLost
}

// isTrading reports whether a trade is under way, so that the hosts may have unequal numbers of
// servers for the moment.
func (p *placement) isTrading(now time.Duration) bool { return p.trading || now < p.awaitsTradeUntil }

// tradeServers makes the trades that this host needs, until ctx ends.
func (a *Agent) tradeServers(ctx context.Context) {
	if a.opts.Trader == nil {
		return
	}
	var planner trade.Planner
	for pause.For(ctx, askSizesEvery*a.opts.Unit) == nil {
		// The partners are the hosts with which this host could trade now.
		partners := a.partners()
		if len(partners) == 0 {
			continue
		}
		// Ask the other hosts for their sizes only if the planner finds from this host's sizes that
		// a trade may be due.
		servers := a.tradableServers()
		// Make the planner forget the servers that this host cannot give away any more.
		planner.Retain(slices.Collect(maps.Keys(servers)))
		own := a.askSizes(ctx, servers)
		if !planner.Due(own) {
			continue
		}
		if err := a.tradeOnce(ctx, &planner, own, partners); err != nil && ctx.Err() == nil {
			a.log.Info("a trade of object servers must wait", logkey.Error, err)
		}
	}
}

// partners returns the last heartbeats of the hosts with which this one could trade now.
func (a *Agent) partners() (beats []discovery.Heartbeat) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isCalmLocked() {
		return nil
	}
	p := a.placement
	for _, h := range p.living() {
		if beat := p.hosts[h].beat; h != p.self && p.isFit(h) && len(beat.Addresses) > 0 {
			beats = append(beats, beat)
		}
	}
	return beats
}

// tradeOnce asks the hosts in partners for the sizes of their object servers, and makes the best
// trade if there is one.
func (a *Agent) tradeOnce(ctx context.Context, planner *trade.Planner, own trade.Sizes,
	partners []discovery.Heartbeat,
) error {
	classes, err := a.classes()
	if err != nil {
		return err
	}
	byPartner := a.sizesOf(ctx, partners)
	others := trade.Sizes{}
	for _, sizes := range byPartner {
		maps.Copy(others, sizes)
	}
	t, found := planner.Choose(own, others, classes)
	if !found {
		return nil
	}

	// Find the other host of the trade: the one that runs the server which this host wants to take.
	partner := slices.IndexFunc(byPartner, func(sizes trade.Sizes) bool {
		_, runs := sizes[t.Take]
		return runs
	})
	return a.carryOut(ctx, t, partners[partner])
}

// classes returns the object servers that take uploads, for each storage class of each volume.
func (a *Agent) classes() (classes [][]cluster.ServiceID, _ error) {
	volumes, err := discovery.Volumes(a.opts.FS)
	if err != nil {
		return nil, err
	}
	for _, id := range volumes {
		v, err := discovery.LoadVolume(a.opts.FS, id)
		if err != nil {
			return nil, err
		}
		for _, class := range v.Classes {
			classes = append(classes, slices.DeleteFunc(slices.Clone(class.Servers), v.IsLeaving))
		}
	}
	return classes, nil
}

// sizesOf returns the sizes of the object servers on each host. The result is empty for a host that
// does not answer, or whose release does not know the call.
func (a *Agent) sizesOf(ctx context.Context, hosts []discovery.Heartbeat) []trade.Sizes {
	all := make([]trade.Sizes, len(hosts))
	var calls errgroup.Group
	calls.SetLimit(hostsAtOnce)
	for i, last := range hosts {
		calls.Go(func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, 2*a.opts.Unit)
			defer cancel()
			all[i], err = a.opts.Trader.Sizes(ctx, last)
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		a.log.Debug("a host does not tell the sizes of its object servers", logkey.Error, err)
	}
	return all
}

// carryOut makes the two handovers of a trade.
func (a *Agent) carryOut(ctx context.Context, t trade.Trade, partner discovery.Heartbeat) error {
	if !a.beginTrade() {
		return fault.New(fault.Unavailable, "agent: other servers are moving")
	}
	defer a.endTrade()

	// Get the emptier server from the partner, and wait until it serves here.
	call, cancel := context.WithTimeout(ctx, a.opts.Unit)
	defer cancel()
	if err := a.opts.Trader.Cede(call, partner, t.Take); err != nil {
		return err
	}
	if err := a.awaitArrival(ctx, t.Take); err != nil {
		return err
	}

	// Give the fuller server in return.
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.handOverToLocked(t.Give, partner.Host) {
		return fault.New(fault.Unavailable, "agent: server %s cannot go to host %s any more", t.Give, partner.Host)
	}
	return nil
}

// beginTrade marks this host as trading, unless other services are moving. It reports whether the
// trade may begin.
func (a *Agent) beginTrade() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.trading = a.isCalmLocked()
	return a.placement.trading
}

func (a *Agent) endTrade() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.trading = false
}

// awaitArrival waits until a server has served on this host for N, so that the gateway knows it.
func (a *Agent) awaitArrival(ctx context.Context, id cluster.ServiceID) error {
	ctx, cancel := context.WithTimeout(ctx, arrivalFor*a.opts.Unit)
	defer cancel()
	for !a.hasServedFor(id, a.opts.Unit) {
		if err := pause.For(ctx, a.opts.Unit/4); err != nil {
			return fault.Wrap(fault.Unavailable, err, "agent: server %s has not come to this host", id)
		}
	}
	return nil
}

// hasServedFor reports whether a service has been serving on this host for at least d.
func (a *Agent) hasServedFor(id cluster.ServiceID, d time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.jobs[id]
	return j != nil && j.serving && a.now()-j.since >= d
}
