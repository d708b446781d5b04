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
// Every N, an agent calls 3 other hosts in turn, whatever the size of the cluster. It calls those
// that failed again. When two fail at the same time, this host may be at fault, and it calls all.
//
// Other rules would fail. Deciding for other hosts needs agreement. Giving up only when nobody
// answers misses a split into two groups. Two hosts have no majority, and many internal networks no
// router to ping.

// Limits of the calls between agents. Times are in units of N.
const (
	callsPerRound   = 3  // hosts that are called every N
	suspectSelf     = 2  // failing hosts from which this one calls all others
	unreachableFrom = 3  // failed calls in a row after which a host counts as unreachable
	cutOffAfter     = 3  // a host must be without network for so long before it is cut off
	leaveAfter      = 1  // time from there until it stops its services, so that others know it
	returnAfter     = 8  // it must answer for so long before it gets services again; doubles each time
	returnDoublings = 5  // at most
	parallelCalls   = 32 // at the same time
)

// ErrNotCalled is the error of Options.Reach when this host could not even begin the call. It says
// nothing about the other host.
var ErrNotCalled = errors.New("agent: the other host was not called")

// network is what this agent knows from its calls to other hosts. It does no I/O and reads no
// clock.
type network struct {
	unit   time.Duration // N
	noLink bool
	peers  map[cluster.HostID]*peer
	last   cluster.HostID // the last one that was called in turn
	mute   bool           // the last call could not begin
}

// peer is another host, as calls to it show it.
type peer struct {
	misses      int           // failed calls in a row
	missedAt    time.Duration // the first of them
	unreachable bool          // it lives, and the last calls failed
	answered    bool          // at least once
}

// toCall returns the hosts to call now. hosts are all living other hosts, ascending.
func (n *network) toCall(hosts []cluster.HostID) []cluster.HostID {
	for h, p := range n.peers {
		if _, lives := slices.BinarySearch(hosts, h); !lives {
			*p = peer{answered: p.answered}
		}
	}
	var again []cluster.HostID
	fresh := 0
	for _, h := range hosts {
		if p := n.peers[h]; p != nil && p.misses > 0 {
			again = append(again, h)
			if !p.unreachable && p.answered {
				fresh++
			}
		}
	}
	if fresh >= suspectSelf {
		return hosts
	}
	at, _ := slices.BinarySearch(hosts, n.last+1)
	for i := range min(callsPerRound, len(hosts)) {
		n.last = hosts[(at+i)%len(hosts)]
		if !slices.Contains(again, n.last) {
			again = append(again, n.last)
		}
	}
	return again
}

// note stores the result of a call that began at now. heard is when the last heartbeat of the host
// arrived: without a heartbeat since the first failed call, the host may be dead instead of
// unreachable.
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
	p.unreachable = p.unreachable || p.misses >= unreachableFrom && heard >= p.missedAt+n.unit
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

// liveHost is a living host with its report.
type liveHost struct {
	unreachable []cluster.HostID // they answered before
	never       []cluster.HostID // they have never answered
	cutOff      bool             // already
	noLink      bool
	gateways    int
	services    int
}

// liveHostOf returns a host with its last report.
func liveHostOf(b *discovery.Heartbeat, u *discovery.Unreachable) liveHost {
	var m liveHost
	if u.Current(b.Seq) {
		m = liveHost{unreachable: u.Hosts, never: u.Never, cutOff: u.CutOff, noLink: u.NoLink}
	}
	for _, r := range b.Running {
		switch {
		case r.Service.Type() == cluster.TypeGateway:
			m.gateways++
		case r.Condition != discovery.Failed:
			m.services++
		}
	}
	return m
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

// side is a host with the serving hosts that it is not separated from.
type side struct {
	linked   int // hosts whose network interface has a link
	gateways int
	services int
	first    cluster.HostID // the lowest id
}

// isBetter reports whether the services should be on side s rather than on o. Two single hosts that
// are equal keep what they have, because nobody knows which of them clients reach.
func (s side) isBetter(o side) bool {
	c := cmp.Or(cmp.Compare(s.linked, o.linked), cmp.Compare(s.gateways, o.gateways),
		cmp.Compare(s.services, o.services))
	if c == 0 && s.linked > 1 {
		c = cmp.Compare(o.first, s.first)
	}
	return c > 0 && s.linked > 0
}

// cutOffHosts returns which hosts should be cut off now. Two hosts are separated when one of them
// answered the other before, and does not now.
//
//  1. A host that is cut off stays so while it is separated from half of the serving hosts or more.
//  2. A serving host becomes cut off when it is separated from more than half of the other serving
//     hosts, and one of these is on a better side: with more hosts, then with more gateways, then
//     with more services, then with the lowest id.
//  3. No host becomes cut off when more than half of all living hosts would be. Then the whole
//     network is broken, and a few hosts could not carry the load.
func cutOffHosts(members map[cluster.HostID]liveHost) hostSet {
	separated := separations(members)
	var serving []cluster.HostID
	var all side
	for h, m := range members {
		if !m.cutOff {
			serving = append(serving, h)
			all = all.plus(m, 1)
		}
	}
	slices.Sort(serving)
	out := hostSet{}
	sides := map[cluster.HostID]side{}
	for h, m := range members {
		missed := 0
		others := len(serving) - 1
		if m.cutOff {
			others = len(serving)
		}
		s := all
		for o := range separated[h] {
			if !members[o].cutOff {
				missed++
				s = s.plus(members[o], -1)
			}
		}
		switch {
		case !m.cutOff:
			at := slices.IndexFunc(serving, func(o cluster.HostID) bool { return !separated[h][o] })
			s.first = serving[at]
			sides[h] = s
		case others == 0: // no host serves
			missed = len(separated[h])
			others = len(members) - 1
		}
		if 2*missed > others || m.cutOff && 2*missed == others {
			out[h] = true
		}
	}
	lost := len(members) - len(serving)
	for _, h := range serving {
		if !out[h] {
			continue
		}
		better := false
		for o := range separated[h] {
			better = better || !members[o].cutOff && sides[o].isBetter(sides[h])
		}
		if better {
			lost++
		} else {
			delete(out, h)
		}
	}
	if 2*lost > len(members) {
		maps.DeleteFunc(out, func(h cluster.HostID, _ bool) bool { return !members[h].cutOff })
	}
	return out
}

// plus adds a host to a side, or removes it when n is -1.
func (s side) plus(m liveHost, n int) side {
	if !m.noLink {
		s.linked += n
	}
	s.gateways += n * m.gateways
	s.services += n * m.services
	return s
}

// strangers returns the hosts that get no further services, because they and the main host have
// never reached each other. They keep what they have. The main host is the one with most gateways,
// then with most services, then with the lowest id. It is not cut off.
func strangers(members map[cluster.HostID]liveHost) hostSet {
	var first cluster.HostID
	for h, m := range members {
		if m.cutOff {
			continue
		}
		if o := members[first]; first == 0 || cmp.Or(cmp.Compare(m.gateways, o.gateways),
			cmp.Compare(m.services, o.services), cmp.Compare(first, h)) > 0 {
			first = h
		}
	}
	out := hostSet{}
	for _, h := range members[first].never {
		out[h] = true
	}
	for h, m := range members {
		if slices.Contains(m.never, first) {
			out[h] = true
		}
	}
	return out
}

// ownNetwork is whether this host is cut off, as its agent decides it.
type ownNetwork struct {
	cutOff bool
	since  time.Duration // since when cutOffHosts says the opposite; 0 = it does not
	times  int           // how often the host became cut off
	backAt time.Duration // when that last ended
}

// update adopts what cutOffHosts says about this host after it has said so for long enough.
func (o *ownNetwork) update(now, unit time.Duration, cutOff bool) {
	if cutOff == o.cutOff {
		o.since = 0
		return
	}
	if o.since == 0 {
		o.since = now
	}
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
	if now-o.backAt > returnAfter<<(returnDoublings+1)*unit {
		o.times = 0
	}
	o.times++
}

// answers reports whether a host that has published that it is cut off has its network again. It
// either waits for its return, or has returned and not published that yet.
func (o *ownNetwork) answers() bool { return o.since != 0 || !o.cutOff }

// updateCutOff decides whether this host is cut off, and reads from the reports of all hosts which
// ones are. It returns those for which this has changed.
func (p *placement) updateCutOff(now time.Duration) (changed []cluster.HostID) {
	members := map[cluster.HostID]liveHost{}
	reports := false
	for id, s := range p.hosts {
		if s.live {
			m := liveHostOf(&s.beat, &s.reach)
			reports = reports || len(m.unreachable) > 0 || len(m.never) > 0 || m.cutOff
			members[id] = m
		}
	}
	var out, strange hostSet
	if reports {
		out = cutOffHosts(members)
		strange = strangers(members)
	}
	if own, lives := members[p.self]; lives && own.cutOff == p.own.cutOff { // else it must be published first
		p.own.update(now, p.unit, out[p.self])
	}
	for id, s := range p.hosts {
		if s.strange != strange[id] {
			s.strange = strange[id]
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

// isAway reports whether this host is cut off and another host can run its services.
func (p *placement) isAway() bool {
	s := p.hosts[p.self]
	return s != nil && s.cutOff &&
		slices.ContainsFunc(p.usable(), func(h cluster.HostID) bool { return !p.hosts[h].cutOff })
}

// servicesToLeave returns the services that this host must stop, because it is cut off. It stops
// them together, since nobody can use them. It stops none while other hosts answer.
func (p *placement) servicesToLeave(now time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) (leave []cluster.ServiceID) {
	if !p.isAway() || now-p.hosts[p.self].cutOffAt < p.units(leaveAfter) || p.own.answers() {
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
		due := slices.Concat(a.network.toCall(ids), a.placement.awaited(a.now()))
		var hosts []discovery.Heartbeat
		for _, h := range ids {
			if slices.Contains(due, h) {
				hosts = append(hosts, a.placement.hosts[h].beat)
			}
		}
		a.mu.Unlock()
		a.callHosts(ctx, hosts)
		noLink := len(hosts) > 0 && a.opts.NoLink != nil && a.opts.NoLink()
		a.mu.Lock()
		a.network.noLink = noLink
		changed := a.reportChangedLocked()
		a.mu.Unlock()
		if changed {
			a.actSoon()
		}
	}
}

// callHosts calls some hosts at the same time, and waits for at most N for each.
func (a *Agent) callHosts(ctx context.Context, hosts []discovery.Heartbeat) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, parallelCalls)
	for _, h := range hosts {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			begin := a.now()
			limit := a.unitOf(h.Host)
			limited, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			err := a.opts.Reach(limited, h)
			if ctx.Err() != nil || err != nil && a.pausedDuring(begin, limit) {
				return
			}
			mute := errors.Is(err, ErrNotCalled)
			a.mu.Lock()
			defer a.mu.Unlock()
			if mute && !a.network.mute {
				a.log.Error("this host cannot call others", logkey.Error, err)
			}
			a.network.mute = mute
			if mute {
				return
			}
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

// reportLocked returns this host's present report.
func (a *Agent) reportLocked(seq uint64) discovery.Unreachable {
	u := discovery.Unreachable{Host: a.opts.Host, Seq: seq, CutOff: a.placement.own.cutOff}
	u.Hosts, u.Never = a.network.unreachable()
	u.NoLink = a.network.noLink && !u.IsEmpty()
	return u
}

// reportChangedLocked reports whether this host's report differs from the published one.
func (a *Agent) reportChangedLocked() bool {
	s := a.placement.hosts[a.opts.Host]
	if s == nil {
		return false
	}
	u := a.reportLocked(0)
	return !slices.Equal(u.Hosts, s.reach.Hosts) || !slices.Equal(u.Never, s.reach.Never) ||
		u.NoLink != s.reach.NoLink || u.CutOff != s.reach.CutOff
}

// publishUnreachable publishes this host's report if it has changed or is old. seq is the newest
// heartbeat. The first time it replaces the report of a former agent. When that one was cut off,
// this one still is.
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
	due := first || a.reportChangedLocked() || !u.IsEmpty() && s.reach.Renew(seq)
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

// adoptReport reads whether the former agent of this host was cut off.
func (a *Agent) adoptReport(seq uint64) error {
	signs, err := discovery.Alive(a.opts.FS)
	last := signs[a.opts.Host].Unreachable
	if err != nil || last == 0 {
		return err
	}
	u, err := discovery.ReadUnreachable(a.opts.FS, a.opts.Host, last)
	if err != nil || !u.CutOff || !u.Current(seq) {
		return nil //nolint:nilerr // an unreadable report has no effect
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.own.cutOff = true
	a.placement.own.times = 1
	return nil
}

// hearUnreachable reads the report of another host when it is new. An unreadable one has no effect.
func (a *Agent) hearUnreachable(h cluster.HostID, sign discovery.Sign) {
	a.mu.Lock()
	s := a.placement.hosts[h]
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
