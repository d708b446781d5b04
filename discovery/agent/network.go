package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// A host may lose its network and keep the mount. Then its heartbeats still arrive, but nobody can
// use its services. So the agents call each other, and publish on the mount which hosts don't
// answer any more (discovery.Unreachable).
//
// Each agent decides only about its own host (cutOffHosts, updateCutOff). When the host is cut off,
// its agent publishes that and stops the services cleanly, and others take them. It stays cut off
// until it answers again, whatever happens to other hosts meanwhile. The claims still decide who
// owns a service, so a wrong decision costs a move and no data.
//
// Every N, an agent calls 3 other hosts in rotation, whatever the size of the cluster. It also
// calls each host whose last call failed. When two hosts fail at the same time, this host may be at
// fault, so it calls all hosts.
//
// Simpler rules would fail. To decide for other hosts, the agents would need consensus. If a host
// gave up only when nobody answers, a split into two groups would go unnoticed. A majority rule
// does not work for two hosts, and many internal networks have no router to ping.

// Limits of the calls between agents. Times are in units of N.
const (
	callsPerRound = 3 // how many hosts an agent calls in each period of N
	// If the calls to suspectSelf hosts begin to fail at once, this host calls all others.
	suspectSelf     = 2
	unreachableFrom = 3 // failed calls in a row after which a host counts as unreachable
	cutOffAfter     = 3 // a host must be without network for this long before it is cut off
	// A host that is cut off waits for leaveAfter before it stops its services, so that the other
	// hosts learn of the cut first.
	leaveAfter  = 1
	returnAfter = 8 // a cut-off host must answer for this long before it gets services again
	// Each time a host is cut off again, its wait of returnAfter doubles. It doubles at most
	// returnDoublings times.
	returnDoublings = 5
	parallelCalls   = 32 // the most calls that run at the same time
)

// ErrNotCalled is the error of Options.Reach when this host could not even begin the call. It says
// nothing about the other host.
var ErrNotCalled = errors.New("agent: the other host was not called")

// network is what this agent knows from its calls to other hosts. It does no I/O and reads no
// clock.
type network struct {
	unit       time.Duration // the time unit N
	noLink     bool          // the network interface of this host has no link
	peers      map[cluster.HostID]*peer
	last       cluster.HostID // the host that was called last; hosts are called in rotation
	cannotCall bool           // the last call failed with ErrNotCalled
}

// peer records the results of the calls to another host.
type peer struct {
	misses      int           // failed calls in a row
	missedAt    time.Duration // when the current series of failed calls began
	unreachable bool          // the host sends heartbeats, but the last calls to it failed
	answered    bool          // the host has answered at least once
}

// toCall returns the hosts to call now. hosts are all living other hosts, ascending.
func (n *network) toCall(hosts []cluster.HostID) []cluster.HostID {
	// Forget the failed calls to hosts that no longer count as living.
	for h, p := range n.peers {
		if _, lives := slices.BinarySearch(hosts, h); !lives {
			*p = peer{answered: p.answered}
		}
	}

	// Call each host whose last call failed. If several hosts have just begun to fail, call all.
	var again []cluster.HostID
	newlyFailing := 0
	for _, h := range hosts {
		if p := n.peers[h]; p != nil && p.misses > 0 {
			again = append(again, h)
			// A host has just begun to fail if it has answered before, and does not count as
			// unreachable yet.
			if !p.unreachable && p.answered {
				newlyFailing++
			}
		}
	}
	if newlyFailing >= suspectSelf {
		return hosts
	}

	// Add the next few hosts in the order of their ids, so that all hosts are called in rotation.
	// n.last is the host at which the rotation has stopped.
	at, _ := slices.BinarySearch(hosts, n.last+1) // the first host after the one that was called last
	for i := range min(callsPerRound, len(hosts)) {
		n.last = hosts[(at+i)%len(hosts)]
		if !slices.Contains(again, n.last) {
			again = append(again, n.last)
		}
	}
	return again
}

// note stores the result of a call to host h. The parameter "now" is when the call began, and heard
// is when the last heartbeat of h arrived. h counts as unreachable only if it has sent a heartbeat
// since the first failed call, because otherwise it may be dead.
func (n *network) note(now, heard time.Duration, h cluster.HostID, answered bool) {
	p := n.peers[h]
	if p == nil {
		p = &peer{}
		n.peers[h] = p
	}
	if answered {
		*p = peer{answered: true}
		return
	}
	if p.misses == 0 {
		p.missedAt = now
	}
	p.misses++
	// The heartbeat must have arrived at least one unit of time after the first failed call.
	stillSendsHeartbeats := heard >= p.missedAt+n.unit
	if p.misses >= unreachableFrom && stillSendsHeartbeats {
		p.unreachable = true
	}
}

// unreachable returns the hosts that answered before and can't be reached now, and those that have
// never answered, both ascending.
func (n *network) unreachable() (lost, never []cluster.HostID) {
	for h, p := range n.peers {
		switch {
		case p.unreachable && p.answered:
			lost = append(lost, h)
		case p.unreachable:
			never = append(never, h)
		}
	}
	slices.Sort(lost)
	slices.Sort(never)
	return lost[:min(len(lost), discovery.MaxUnreachable)], never[:min(len(never), discovery.MaxUnreachable)]
}

// liveHost is what a living host reports about its network and its services.
type liveHost struct {
	unreachable []cluster.HostID // the hosts that have stopped answering this host
	never       []cluster.HostID // hosts that have never answered this host
	cutOff      bool             // the host has published that it is cut off
	noLink      bool             // the host's network interface has no link
	gateways    int
	services    int
}

// liveHostOf summarizes the last heartbeat of a host and its report of unreachable hosts. An
// outdated report is ignored.
func liveHostOf(b *discovery.Heartbeat, u *discovery.Unreachable) liveHost {
	var host liveHost
	if u.Current(b.Seq) {
		host = liveHost{unreachable: u.Hosts, never: u.Never, cutOff: u.CutOff, noLink: u.NoLink}
	}
	for _, r := range b.Running {
		switch {
		case r.Service.Type() == cluster.TypeGateway:
			host.gateways++
		case r.Condition != discovery.Failed:
			host.services++
		}
	}
	return host
}

type hostSet = map[cluster.HostID]bool

// separations returns for each living host the others that it can't reach, or that can't reach it.
func separations(members map[cluster.HostID]liveHost) map[cluster.HostID]hostSet {
	separated := map[cluster.HostID]hostSet{}
	for a, m := range members {
		for _, b := range m.unreachable {
			if _, lives := members[b]; !lives {
				continue
			}
			// A separation counts in both directions.
			for _, pair := range [][2]cluster.HostID{{a, b}, {b, a}} {
				if separated[pair[0]] == nil {
					separated[pair[0]] = hostSet{}
				}
				separated[pair[0]][pair[1]] = true
			}
		}
	}
	return separated
}

// side sums up one side of a network split. A side consists of a host, and of all hosts that are
// not cut off and that still have a working connection with it.
type side struct {
	linked   int // the number of hosts whose network interface has a link
	gateways int
	services int
	first    cluster.HostID // the lowest id of a host on this side
}

// isBetter reports whether the services should run on side s of a network split rather than on side
// o. The side with more hosts whose network interface has a link wins, then the one with more
// gateways, with more services, and with the lowest host id. A side without any link never wins. If
// both sides are single hosts and equal, neither is better, because nobody knows which of them
// clients reach.
func (s side) isBetter(o side) bool {
	c := cmp.Or(cmp.Compare(s.linked, o.linked), cmp.Compare(s.gateways, o.gateways),
		cmp.Compare(s.services, o.services))
	if c == 0 && s.linked > 1 {
		c = cmp.Compare(o.first, s.first)
	}
	return c > 0 && s.linked > 0
}

// cutOffHosts returns which hosts should be cut off now. A host that is not cut off is called
// serving. Two hosts are separated when one of them answered the other before, and does not now.
//
//  1. A host that is cut off stays so while it is separated from half of the serving hosts or more.
//  2. A serving host becomes cut off when it is separated from more than half of the other serving
//     hosts, and one of these is on a better side of the split. The better side is the one with
//     more hosts, then with more gateways, then with more services, then with the lowest id.
//  3. No host becomes cut off when more than half of all living hosts would be. Then the whole
//     network is broken, and a few hosts could not carry the load.
func cutOffHosts(members map[cluster.HostID]liveHost) hostSet {
	separated := separations(members)
	var serving []cluster.HostID
	var all side // the sum of all serving hosts
	for h, m := range members {
		if !m.cutOff {
			serving = append(serving, h)
			all = all.plus(m, 1)
		}
	}
	slices.Sort(serving)

	// Find the hosts that are separated from too many others (rule 1 of cutOffHosts, and the first
	// half of rule 2).
	out := hostSet{}
	sides := map[cluster.HostID]side{}
	for h, m := range members {
		// "others" is the number of serving hosts besides h, and "missed" counts those of them from
		// which h is separated.
		missed := 0
		others := len(serving) - 1
		if m.cutOff {
			others = len(serving)
		}
		// The side of h has all serving hosts, except those from which h is separated.
		ownSide := all
		for o := range separated[h] {
			if !members[o].cutOff {
				missed++
				ownSide = ownSide.plus(members[o], -1)
			}
		}
		switch {
		case !m.cutOff:
			// Find the lowest id on the side of h. The search cannot fail, because h is on its own
			// side.
			at := slices.IndexFunc(serving, func(o cluster.HostID) bool { return !separated[h][o] })
			ownSide.first = serving[at]
			sides[h] = ownSide
		case others == 0: // No host serves, so compare h with all other hosts instead.
			missed = len(separated[h])
			others = len(members) - 1
		}
		missesMajority := 2*missed > others
		staysCutOff := m.cutOff && 2*missed >= others
		if missesMajority || staysCutOff {
			out[h] = true
		}
	}

	// Cut a serving host off only if it is separated from a group of hosts that is better suited to
	// run the services than its own group: see side.isBetter.
	cutOffCount := len(members) - len(serving)
	for _, h := range serving {
		if !out[h] {
			continue
		}
		hasBetterSide := false
		for o := range separated[h] {
			if !members[o].cutOff && sides[o].isBetter(sides[h]) {
				hasBetterSide = true
			}
		}
		if hasBetterSide {
			cutOffCount++
		} else {
			delete(out, h)
		}
	}

	// If more than half of all hosts would be cut off, cut off no further host (rule 3 of
	// cutOffHosts).
	if 2*cutOffCount > len(members) {
		maps.DeleteFunc(out, func(h cluster.HostID, _ bool) bool { return !members[h].cutOff })
	}
	return out
}

// plus returns the side with the host m added if n is 1, or with m removed if n is -1.
func (s side) plus(m liveHost, n int) side {
	if !m.noLink {
		s.linked += n
	}
	s.gateways += n * m.gateways
	s.services += n * m.services
	return s
}

// strangers returns the hosts that the main host (see mainHost) has never reached over the network,
// or that have never reached the main host. They get no further services, but keep those that they
// have.
func strangers(members map[cluster.HostID]liveHost) hostSet {
	main := mainHost(members)
	out := hostSet{}
	for _, h := range members[main].never {
		out[h] = true
	}
	for h, m := range members {
		if slices.Contains(m.never, main) {
			out[h] = true
		}
	}
	return out
}

// mainHost returns the host with most gateways, then with most services, then with the lowest id.
// It ignores hosts that are cut off, and returns 0 if all of them are.
func mainHost(members map[cluster.HostID]liveHost) (main cluster.HostID) {
	for h, m := range members {
		if m.cutOff {
			continue
		}
		best := members[main]
		// The variable "order" is positive if h is better than the best host so far. The ids are
		// compared in reverse, because the lower id wins.
		order := cmp.Or(cmp.Compare(m.gateways, best.gateways), cmp.Compare(m.services, best.services),
			cmp.Compare(main, h))
		if main == 0 || order > 0 {
			main = h
		}
	}
	return main
}

// ownNetwork records whether this host is cut off, as its own agent has decided.
type ownNetwork struct {
	cutOff bool
	// The field since is when the verdict of cutOffHosts began to differ from the field cutOff. It
	// is 0 while the two agree.
	since  time.Duration
	times  int           // how often the host became cut off
	backAt time.Duration // when the host last stopped being cut off
}

// update takes cutOff, the latest verdict on whether this host should be cut off. It adopts a
// changed verdict only after that verdict has lasted long enough.
func (o *ownNetwork) update(now, unit time.Duration, cutOff bool) {
	// o.since is when the verdict began to differ from the state o.cutOff, or 0 while they agree.
	if cutOff == o.cutOff {
		o.since = 0
		return
	}
	if o.since == 0 {
		o.since = now
	}

	// The wait before the host stops being cut off doubles each time the host is cut off again.
	// o.times counts how often it has been cut off.
	wait := cutOffAfter * unit
	if o.cutOff {
		wait = doubled(returnAfter*unit, o.times-1, returnDoublings)
	}
	if now-o.since < wait {
		return
	}

	o.cutOff = cutOff
	o.since = 0
	if !cutOff {
		o.backAt = now
		return
	}
	// The doubling starts anew if the network has worked for more than twice the longest wait.
	longestWait := (returnAfter << returnDoublings) * unit
	if now-o.backAt > 2*longestWait {
		o.times = 0
	}
	o.times++
}

// answers reports whether this host has its network again. Call it only after the host has
// published that it is cut off. The network is back in two cases: the wait of returnAfter has begun
// (o.since is set), or that wait is over and the host has not published its return yet.
func (o *ownNetwork) answers() bool { return o.since != 0 || !o.cutOff }

// updateCutOff decides whether this host is cut off, and reads from the reports of all hosts which
// hosts are cut off. It returns the hosts for which this has changed.
func (p *placement) updateCutOff(now time.Duration) (changed []cluster.HostID) {
	members := map[cluster.HostID]liveHost{}
	anyTrouble := false
	for id, s := range p.hosts {
		if s.live {
			m := liveHostOf(&s.beat, &s.reach)
			// Look for a host that is cut off, or that reports hosts which have stopped answering
			// it or have never answered it.
			if len(m.unreachable) > 0 || len(m.never) > 0 || m.cutOff {
				anyTrouble = true
			}
			members[id] = m
		}
	}
	// The set "strange" gets the hosts that have never had a working connection with the main host
	// (see mainHost). They get no further services.
	var shouldBeCutOff, strange hostSet
	if anyTrouble {
		shouldBeCutOff = cutOffHosts(members)
		strange = strangers(members)
	}

	// This host changes its decision only after its previous decision has been published.
	if own, lives := members[p.self]; lives && own.cutOff == p.own.cutOff {
		p.own.update(now, p.unit, shouldBeCutOff[p.self])
	}

	// Update the state of each host. Any change restarts the wait before services are balanced.
	for id, s := range p.hosts {
		if s.isStranger != strange[id] {
			s.isStranger = strange[id]
			p.unchangedSince = now
		}
		if cut := members[id].cutOff; cut != s.cutOff {
			s.cutOff = cut
			s.cutOffAt = now
			p.unchangedSince = now
			changed = append(changed, id)
		}
	}
	slices.Sort(changed)
	return changed
}

// published reports whether this host has published that it is cut off.
func (p *placement) published() bool {
	s := p.hosts[p.self]
	return s != nil && s.reach.CutOff
}

// shouldGiveUpServices reports whether this host is cut off and another host can run its services.
func (p *placement) shouldGiveUpServices() bool {
	s := p.hosts[p.self]
	return s != nil && s.cutOff &&
		slices.ContainsFunc(p.usable(), func(h cluster.HostID) bool { return !p.hosts[h].cutOff })
}

// servicesToLeave returns the services that this host must stop because it is cut off. The host
// stops them all at once, since nobody can use them. The list is empty for a moment after the host
// was cut off, so that the other hosts learn of that first. It is also empty once the other hosts
// answer again.
func (p *placement) servicesToLeave(now time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) (leave []cluster.ServiceID) {
	if !p.shouldGiveUpServices() || now-p.hosts[p.self].cutOffAt < p.units(leaveAfter) || p.own.answers() {
		return nil
	}
	for _, one := range services {
		if c := conditionOf(one.id); c == discovery.Active || c == discovery.Starting {
			leave = append(leave, one.id)
		}
	}
	return leave
}

// callOthers finds out every N which hosts this one can reach.
func (a *Agent) callOthers(ctx context.Context) {
	for a.opts.Reach != nil && pause.For(ctx, a.opts.Unit) == nil {
		a.mu.Lock()
		var ids []cluster.HostID
		for _, h := range a.placement.living() {
			if h != a.opts.Host && len(a.placement.hosts[h].beat.Addresses) > 0 {
				ids = append(ids, h)
			}
		}
		// Besides the usual calls, call the silent hosts whose suspicion has been postponed.
		due := slices.Concat(a.network.toCall(ids), a.placement.awaited(a.now()))
		var hosts []discovery.Heartbeat
		for _, h := range ids {
			if slices.Contains(due, h) {
				hosts = append(hosts, a.placement.hosts[h].beat)
			}
		}
		a.mu.Unlock()
		a.callHosts(ctx, hosts)
		// If this host had others to call, also ask whether its own network interface has lost its
		// link.
		noLink := len(hosts) > 0 && a.opts.NoLink != nil && a.opts.NoLink()

		// If the results change this host's report of unreachable hosts, publish it soon.
		a.mu.Lock()
		a.network.noLink = noLink
		changed := a.reportChangedLocked()
		a.mu.Unlock()
		if changed {
			a.actSoon()
		}
	}
}

// callHosts calls some hosts in parallel, each with a timeout of N, and records the results.
func (a *Agent) callHosts(ctx context.Context, hosts []discovery.Heartbeat) {
	var calls sync.WaitGroup
	semaphore := make(chan struct{}, parallelCalls) // limits the calls that run at the same time
	for _, h := range hosts {
		semaphore <- struct{}{}
		calls.Go(func() {
			defer func() { <-semaphore }()
			begin := a.now()
			limit := a.unitOf(h.Host)
			limited, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			err := a.opts.Reach(limited, h)

			// A failure says nothing about the other host if this agent is stopping, has paused, or
			// could not even begin the call.
			if ctx.Err() != nil {
				return
			}
			if err != nil && a.pausedDuring(begin, limit) {
				return
			}
			cannotCall := errors.Is(err, ErrNotCalled)
			a.mu.Lock()
			defer a.mu.Unlock()
			if cannotCall && !a.network.cannotCall {
				a.log.Error("this host cannot call others", logkey.Error, err)
			}
			a.network.cannotCall = cannotCall
			if cannotCall {
				return
			}

			// Record the result, and log when the host becomes unreachable or reachable.
			a.stats.Calls++
			a.placement.hosts[h.Host].answers = err == nil
			before := a.network.isUnreachable(h.Host)
			a.network.note(begin, a.placement.hosts[h.Host].heard, h.Host, err == nil)
			switch after := a.network.isUnreachable(h.Host); {
			case after && !before:
				a.log.Warn("cannot reach another host", logkey.Host, h.Host.String(), "hostname", h.Hostname,
					logkey.Error, err)
			case before && !after:
				a.log.Info("can reach another host again", logkey.Host, h.Host.String(), "hostname", h.Hostname)
			}
		})
	}
	calls.Wait()
}

func (n *network) isUnreachable(h cluster.HostID) bool {
	return n.peers[h] != nil && n.peers[h].unreachable
}

// reportLocked returns this host's current report of unreachable hosts. seq is the number of the
// newest heartbeat.
func (a *Agent) reportLocked(seq uint64) discovery.Unreachable {
	u := discovery.Unreachable{Host: a.opts.Host, Seq: seq, CutOff: a.placement.own.cutOff}
	u.Hosts, u.Never = a.network.unreachable()
	u.NoLink = a.network.noLink && !u.IsEmpty()
	return u
}

// reportChangedLocked reports whether this host's report of unreachable hosts differs from the one
// that it has published.
func (a *Agent) reportChangedLocked() bool {
	s := a.placement.hosts[a.opts.Host]
	if s == nil {
		return false
	}
	const anySeq = 0 // The number of the report is not compared.
	current := a.reportLocked(anySeq)
	published := s.reach
	return !slices.Equal(current.Hosts, published.Hosts) || !slices.Equal(current.Never, published.Never) ||
		current.NoLink != published.NoLink || current.CutOff != published.CutOff
}

// publishUnreachable publishes this host's report of unreachable hosts, if the report has changed
// or is old. seq is the number of the newest heartbeat.
//
// The first call replaces the report of the former agent of this host. If that report says that the
// host is cut off, the host stays cut off.
func (a *Agent) publishUnreachable(seq uint64) error {
	first := !a.reported
	if first {
		if err := a.adoptReport(seq); err != nil {
			return err
		}
	}
	a.mu.Lock()
	s := a.placement.hosts[a.opts.Host]
	u := a.reportLocked(seq)
	needsRenewal := !u.IsEmpty() && s.reach.Renew(seq)
	due := first || a.reportChangedLocked() || needsRenewal
	a.mu.Unlock()
	if !due {
		return nil
	}
	if err := discovery.PublishUnreachable(a.opts.FS, u); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.reach = u
	a.reported = true
	return nil
}

// adoptReport marks this host as cut off if its former agent has left a report of unreachable hosts
// that says so. seq is the number of the newest heartbeat, which shows whether that report is
// outdated.
func (a *Agent) adoptReport(seq uint64) error {
	signs, err := discovery.Alive(a.opts.FS)
	reportSeq := signs[a.opts.Host].Unreachable // 0 = there is no report
	if err != nil || reportSeq == 0 {
		return err
	}
	u, err := discovery.ReadUnreachable(a.opts.FS, a.opts.Host, reportSeq)
	if err != nil || !u.CutOff || !u.Current(seq) {
		return nil //nolint:nilerr // an unreadable report has no effect
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.own.cutOff = true
	a.placement.own.times = 1
	return nil
}

// hearUnreachable reads another host's report of unreachable hosts, if there is a new report. An
// unreadable report is ignored.
func (a *Agent) hearUnreachable(h cluster.HostID, sign discovery.SignOfLife) {
	a.mu.Lock()
	s := a.placement.hosts[h]
	// sign.Unreachable is the number of the host's newest report, or 0 if the host has none.
	known := s == nil || s.reach.Seq == sign.Unreachable
	a.mu.Unlock()
	if known {
		return
	}
	var u discovery.Unreachable
	if sign.Unreachable != 0 {
		var err error
		u, err = discovery.ReadUnreachable(a.opts.FS, h, sign.Unreachable)
		if err != nil {
			a.log.Debug("cannot read a report of unreachable hosts", logkey.Host, h.String(), logkey.Error, err)
			return
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.reach = u
}

// logCutOff logs that a host is cut off, or that it is not any more.
func (a *Agent) logCutOff(h cluster.HostID) {
	s := a.placement.hosts[h]
	switch {
	case s.cutOff && h == a.opts.Host:
		a.log.Error("other hosts do not answer this one any more, so it hands its services over. Repair its network: "+
			"it gets services again when the others answer", "no_link", s.reach.NoLink,
			"unreachable", len(s.reach.Hosts))
	case s.cutOff:
		a.log.Warn("another host has lost its network and hands its services over", logkey.Host, h.String(),
			"hostname", s.beat.Hostname)
	case s.live:
		a.log.Info("host has its network again", logkey.Host, h.String(), "hostname", s.beat.Hostname)
	}
}
