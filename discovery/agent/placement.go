package agent

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Times in units of N.
const (
	suspectAfter      = 4  // a host, service or process that was silent for so long counts as gone
	firstWait         = 2  // a new agent waits so long before it takes services that nobody has
	nextAfter         = 8  // a host has so long to take a free service before it is the next one's turn
	balanceAfter      = 16 // hosts must be unchanged for so long before a handover
	roomFor           = 16 // the storage must not have been full for so long before a handover
	handoverPause     = 8  // between two handovers; doubles after each failed one
	wishPause         = 1  // between two handovers that the administrator wants; doubles likewise
	maxPauseDoublings = 6
)

// serviceState is the state of a service according to the claims on the mount.
type serviceState struct {
	id         cluster.ServiceID
	generation cluster.Generation // of the newest claim; 0 = never claimed
	host       cluster.HostID     // with the newest claim; 0 = unknown
	released   bool
	unit       time.Duration // N of the newest claim; 0 = unknown
	// A living host ran the service when the look began. So the look may not have read the fields
	// above, and nobody may take the service because of them.
	running bool
}

// placement decides which services this host starts, and which it hands over. It knows the
// heartbeats of all hosts. It does no I/O and reads no clock: callers pass the time since the
// agent's start.
//
// The silence of another host counts only while the heartbeats of this host reach the mount.
// Otherwise the mount may be at fault, for example because it is full, and the other host lives.
type placement struct {
	self           cluster.HostID
	unit           time.Duration // N
	began          time.Duration
	hosts          map[cluster.HostID]*hostState
	free           map[cluster.ServiceID]*vacancy
	unchangedSince time.Duration // last change of the set of usable hosts

	handingOver     bool          // a service is being stopped for another host
	handedOverAt    time.Duration // when the last handover ended
	failedHandovers int           // in a row: the service did not stop cleanly, and this host started it again

	offers map[cluster.ServiceID]offer // the last one of each service

	trading          bool          // this host has asked for a server (trade.go)
	awaitsTradeUntil time.Duration // it has ceded one, and expects another one

	suspicions uint64
	failed     bool          // the last heartbeat of this host failed
	full       bool          // a full storage has refused it
	tightUntil time.Duration // no handovers before this, because the next start may find no room

	plan     *configuration.State // what the administrator wants; nil = nothing special
	returned map[cluster.ServiceID]returned
	own      ownNetwork
}

// hostState is the state of a host as this host knows it.
type hostState struct {
	beat   discovery.Heartbeat // the newest heartbeat
	heard  time.Duration       // when it arrived
	back   time.Duration       // when the last silence of 4N ended
	live   bool                // it counted as living at the last decision
	unable bool                // it was living and could not start services
	asked  bool                // it has answered a ping

	profile hostProfile
	excuse  excuse
	answers bool // its agent answered the last call

	silent       bool // it does not answer the calls of lost.go
	lost         lostHost
	fenceSettled bool // this host has fenced it, or found that it needs no fence

	reach    discovery.Unreachable // its report of unreachable hosts
	cutOff   bool                  // it hands its services over, because others can't use them (network.go)
	cutOffAt time.Duration         // when that last changed
	strange  bool                  // it never reached the main host, so it gets no further services
}

// vacancy is a service that no living host seems to run.
type vacancy struct {
	generation cluster.Generation
	since      time.Duration // when no host was first seen to run it
	open       time.Duration // when it became free to take; 0 = not yet
}

func newPlacement(self cluster.HostID, unit, now time.Duration) *placement {
	return &placement{
		self:           self,
		unit:           unit,
		began:          now,
		unchangedSince: now,
		hosts:          map[cluster.HostID]*hostState{},
		free:           map[cluster.ServiceID]*vacancy{},
		offers:         map[cluster.ServiceID]offer{},
		returned:       map[cluster.ServiceID]returned{},
	}
}

func (p *placement) units(n int) time.Duration { return time.Duration(n) * p.unit }

// hear stores a heartbeat unless a newer one is known.
func (p *placement) hear(now time.Duration, b discovery.Heartbeat) {
	s := p.hosts[b.Host]
	if s == nil {
		s = &hostState{}
		p.hosts[b.Host] = s
	}
	if b.Seq <= s.beat.Seq {
		return
	}
	if now-s.heard >= p.unitsOf(s, suspectAfter) {
		s.back = now
		if b.Host == p.self {
			p.resume(now)
		}
	}
	if hasRestarted(&s.beat, &b) {
		p.unchangedSince = now
	}
	s.beat = b
	s.heard = now
}

// due returns when the next heartbeat of a host should have arrived.
func (p *placement) due(s *hostState) time.Duration { return s.heard + p.unitsOf(s, 2) + p.unit/2 }

// lastOf returns the newest known heartbeat of a host. late reports that the next one is due.
func (p *placement) lastOf(now time.Duration, h cluster.HostID) (b discovery.Heartbeat, late bool) {
	s := p.hosts[h]
	if s == nil {
		return b, true
	}
	return s.beat, now > p.due(s)
}

// hostsToPing returns the hosts with a late heartbeat, and those that never answered a ping.
func (p *placement) hostsToPing(now time.Duration) (list []discovery.Heartbeat) {
	for id, s := range p.hosts {
		if id == p.self || s.beat.Leaving || len(s.beat.Addresses) == 0 || s.silent {
			continue
		}
		if (!s.asked || now > p.due(s)) && now < p.deadline(s)+p.unitsOf(s, suspectAfter) {
			list = append(list, s.beat)
		}
	}
	return list
}

// alive reports whether the host was heard of less than limit before now, and is not leaving.
func (s *hostState) alive(now, limit time.Duration) bool {
	return s != nil && !s.beat.Leaving && now-s.heard < limit
}

// decision has the next actions of the agent.
type decision struct {
	take      []serviceState        // start these services
	give      cluster.ServiceID     // stop this service for another host; 0 = none
	suspected []cluster.HostID      // since the last decision
	changed   []discovery.Heartbeat // of hosts that became unable or able to start services
	cutOff    []cluster.HostID      // hosts that were cut off, or are not any more
	leave     []cluster.ServiceID   // stop all of these, because this host is cut off
}

// decide returns the next actions of the agent. services are all services, ascending by id, as the
// last successful look found them. looked is when that look began. held returns the condition of a
// service on this host, "" when the agent does not have it.
func (p *placement) decide(now, looked time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) (d decision) {
	p.noteClaims(services)
	d.suspected, d.changed = p.updateHosts(looked)
	d.cutOff = p.updateCutOff(now)
	if now-looked >= p.units(suspectAfter) {
		return d // invariant 1 in doc.go
	}
	if !p.hosts[p.self].alive(now, p.units(suspectAfter)) {
		d.take = p.ownOnFullStorage(services, conditionOf)
		return d
	}
	loads := p.countServices(services, conditionOf)
	away := p.isAway()
	allRun := true
	var open []serviceState
	for _, s := range services {
		if c := conditionOf(s.id); c == discovery.Starting || c == discovery.Active || s.running {
			delete(p.free, s.id)
			continue
		}
		if s.host == p.self && !s.released && conditionOf(s.id) == "" && !away { // a former agent of this host ran it
			d.take = append(d.take, s)
			loads.add(p.self, s.id.Type(), 1)
			continue
		}
		if p.isFree(now, s) {
			open = append(open, s)
		} else if p.isBeingTaken(s) {
			loads.add(s.host, s.id.Type(), 1)
		}
		allRun = allRun && p.free[s.id] == nil
	}
	for _, s := range open {
		host := p.chooseHost(now, s, loads, conditionOf)
		loads.add(host, s.id.Type(), 1)
		if host == p.self {
			p.noteTaken(now, s.id)
			d.take = append(d.take, s)
		}
	}
	d.leave = p.servicesToLeave(now, services, conditionOf)
	if len(open) == 0 && len(d.take) == 0 && !p.hosts[p.self].cutOff && !p.handingOver && now >= p.tightUntil &&
		len(p.awaited(now)) == 0 && !p.awaitsSuccessor(now) {
		d.give = p.misplacedService(now, services, conditionOf)
		if d.give == 0 && allRun && !p.isTrading(now) {
			d.give = p.serviceToHandOver(now, services, loads, conditionOf)
		}
		p.handingOver = d.give != 0
	}
	return d
}

// noteHeartbeat notes the result of an own heartbeat. A success after a failure says little:
// other hosts may not have tried again yet, and a full storage has room for a moment when services
// give up their reserves.
func (p *placement) noteHeartbeat(now time.Duration, err error) {
	if p.failed && err == nil {
		p.resume(now)
	}
	p.failed = err != nil
	p.full = errors.Is(err, fault.NoSpace)
	if p.full {
		p.tightUntil = now + p.units(roomFor)
	}
}

// ownOnFullStorage returns the services that this host starts without heartbeats: while the storage
// is full, those that it ran last. No other agent takes them then, and only deletes make room.
func (p *placement) ownOnFullStorage(services []serviceState, conditionOf func(cluster.ServiceID) discovery.Condition) (
	take []serviceState,
) {
	for _, s := range services {
		if p.full && s.host == p.self && !s.running && conditionOf(s.id) == "" {
			take = append(take, s)
		}
	}
	return take
}

// isLiving reports whether a host counts as living. Its silence counts only
//   - up to the last look, because no later heartbeat could be seen, and
//   - up to the last heartbeat of this host, because that shows that the mount accepts heartbeats.
func (p *placement) isLiving(id cluster.HostID, looked time.Duration) bool {
	s, own := p.hosts[id], p.hosts[p.self]
	switch {
	case s.alive(looked, p.unitsOf(s, suspectAfter)) && !s.isLost():
		return true
	case s.beat.Leaving || id == p.self:
		return false
	case own == nil || min(looked, own.heard) < p.deadline(s): // this host may be at fault: keep the last result
		return s.live
	}
	return false
}

// runsElsewhere reports whether another host h lives and lists a service. It reports false a little
// before the suspicion, so that the takeover needs no further look.
func (p *placement) runsElsewhere(looked time.Duration, h cluster.HostID, id cluster.ServiceID) bool {
	s, own := p.hosts[h], p.hosts[p.self]
	if s == nil || h == p.self || !p.isLiving(h, looked) || !s.beat.Lists(id) {
		return false
	}
	return looked < p.deadline(s) || p.failed || !own.alive(looked, p.units(suspectAfter))
}

// updateHosts updates which hosts live and which of them can start services. It returns the
// changes.
func (p *placement) updateHosts(looked time.Duration) (suspected []cluster.HostID, changed []discovery.Heartbeat) {
	for id, s := range p.hosts {
		live := p.isLiving(id, looked)
		if unable := live && s.beat.Trouble != ""; unable != s.unable {
			s.unable = unable
			p.unchangedSince = looked
			if live && id != p.self {
				changed = append(changed, s.beat)
			}
		}
		if live == s.live {
			continue
		}
		s.live = live
		p.unchangedSince = looked
		if !live && !s.beat.Leaving && id != p.self {
			p.suspicions++
			suspected = append(suspected, id)
		}
	}
	slices.Sort(suspected)
	return suspected, changed
}

func (p *placement) living() (hosts []cluster.HostID) {
	for id, s := range p.hosts {
		if s.live {
			hosts = append(hosts, id)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// usable returns the hosts that get services: those that live, can start services, should have some
// according to the configuration, and are not cut off. A failed start on another host would make a
// service unavailable for a while. A condition that no host meets is left out.
func (p *placement) usable() []cluster.HostID { return p.fittest(p.living()) }

// fittest is usable for some of the living hosts.
func (p *placement) fittest(hosts []cluster.HostID) []cluster.HostID {
	for _, unfit := range []func(cluster.HostID) bool{
		func(h cluster.HostID) bool { return p.hosts[h].unable },
		func(h cluster.HostID) bool { return !p.isWanted(h) },
		func(h cluster.HostID) bool { return p.hosts[h].cutOff },
		func(h cluster.HostID) bool { return p.hosts[h].strange },
	} {
		fit := slices.DeleteFunc(slices.Clone(hosts), unfit)
		if len(fit) > 0 {
			hosts = fit
		}
	}
	return hosts
}

// isWanted reports whether a host should have services according to the configuration.
func (p *placement) isWanted(id cluster.HostID) bool {
	return p.plan == nil || p.plan.Wants(id)
}

// isFit reports whether a host may get a service that runs well on another host.
func (p *placement) isFit(id cluster.HostID) bool {
	s := p.hosts[id]
	return s != nil && s.live && !s.unable && !s.cutOff && !s.strange && p.isWanted(id)
}

// binding returns the host to which the administrator has bound a service, 0 for none.
func (p *placement) binding(id cluster.ServiceID) cluster.HostID {
	if p.plan == nil {
		return 0
	}
	return p.plan.BoundTo(id)
}

// boundTo returns the host to which the administrator has bound a service, if that host can run it
// now, else 0.
func (p *placement) boundTo(id cluster.ServiceID) cluster.HostID {
	if h := p.binding(id); p.isFit(h) && p.hosts[h].beat.Condition(id) != discovery.Failed {
		return h
	}
	return 0
}

// unable returns the number of living hosts that cannot start services.
func (p *placement) unable() (n int) {
	for _, s := range p.hosts {
		if s.unable {
			n++
		}
	}
	return n
}

// isFree reports whether a host may take a service that this agent does not have.
func (p *placement) isFree(now time.Duration, s serviceState) bool {
	h := p.hosts[s.host]
	if h != nil && h.live && h.beat.Lists(s.id) && s.host != p.self {
		delete(p.free, s.id)
		return false
	}
	v := p.free[s.id]
	if v == nil || v.generation != s.generation { // a new claim starts the time again
		v = &vacancy{generation: s.generation, since: now}
		p.free[s.id] = v
	}
	var from time.Duration
	switch {
	case s.released && s.host == p.self: // on the only host, requests wait for it
	case s.generation == 0 || s.released:
		from = p.began + p.units(firstWait)
	case h == nil:
		from = v.since + suspectAfter*max(p.unit, s.unit)
	case h.live && h.heard < v.since+p.unitsOf(h, 1): // it has had no chance to list the service
		return false
	case h.live: // its first heartbeat after a stall may be older than its claim
		from = max(v.since, h.back) + p.unitsOf(h, suspectAfter)
	}
	if now < from {
		return false
	}
	if v.open == 0 {
		v.open = max(now, 1)
	}
	return true
}

// isBeingTaken reports whether another living host has claimed a service, but lists it in no
// heartbeat yet. The service must count for that host. Otherwise this agent would expect that host
// to take further services, which that host has left to this one.
func (p *placement) isBeingTaken(s serviceState) bool {
	h := p.hosts[s.host]
	return s.host != p.self && !s.released && h != nil && h.live && h.beat.Condition(s.id) == ""
}

// loads has the number of services of each host, by type. The type 0 stands for all types.
type loads map[hostType]int

type hostType struct {
	host cluster.HostID
	of   cluster.ServiceType
}

func (l loads) add(h cluster.HostID, t cluster.ServiceType, n int) {
	l[hostType{h, t}] += n
	l[hostType{h, 0}] += n
}

// compare says which of two hosts has more services of a type. If they have equally many, all
// services count.
func (l loads) compare(t cluster.ServiceType, a, b cluster.HostID) int {
	return cmp.Or(cmp.Compare(l[hostType{a, t}], l[hostType{b, t}]), cmp.Compare(l[hostType{a, 0}], l[hostType{b, 0}]))
}

// hostOf returns the living host that runs a service, 0 for none.
func (p *placement) hostOf(s serviceState, conditionOf func(cluster.ServiceID) discovery.Condition) cluster.HostID {
	if c := conditionOf(s.id); c == discovery.Starting || c == discovery.Active {
		return p.self
	}
	if h := p.hosts[s.host]; s.host != p.self && h != nil && h.live && h.beat.Lists(s.id) {
		return s.host
	}
	return 0
}

// countServices counts the services of each living host.
func (p *placement) countServices(services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition) loads {
	l := loads{}
	for _, s := range services {
		if h := p.hostOf(s, conditionOf); h != 0 {
			l.add(h, s.id.Type(), 1)
		}
	}
	return l
}

// chooseHost returns the host that should take a free service. It is one of the usable hosts that
// have not given the service up. When all of them have, another host takes it, for example a
// drained one. The host with the fewest services of this type comes first, and of equal ones the
// host with the highest rank. When that host does not take it within 8N, it is the next one of all
// usable hosts by rank.
func (p *placement) chooseHost(now time.Duration, s serviceState, l loads,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.HostID {
	gaveUp := func(h cluster.HostID) bool {
		if h == p.self {
			return conditionOf(s.id) == discovery.Failed
		}
		return p.hosts[h].beat.Condition(s.id) == discovery.Failed
	}
	rank := int((now - p.free[s.id].open) / p.commonUnits(nextAfter))
	if h := p.boundTo(s.id); h != 0 && rank == 0 && !gaveUp(h) {
		return h
	}
	all := p.usable()
	candidates := slices.DeleteFunc(slices.Clone(all), gaveUp)
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(p.living(), func(h cluster.HostID) bool {
			return gaveUp(h) || p.hosts[h].unable || p.hosts[h].cutOff
		})
	}
	if s.released { // its host may be stopping all services, and still count as usable
		others := slices.DeleteFunc(slices.Clone(candidates), func(h cluster.HostID) bool { return h == s.host })
		if len(others) > 0 {
			candidates = others
		}
	}
	if len(candidates) == 0 || rank > 0 { // the chosen host did not take it: any host may
		slices.SortFunc(all, byRank(s.id))
		return all[rank%len(all)]
	}
	// The number of all services decides only for a new service, and for one that was handed over
	// to balance the hosts. All agents must agree when a host stops or is lost, also agents of the
	// newest release, or else the service waits for 8N.
	balance := s.generation == 0 || s.released && p.isFit(s.host)
	return l.best(s.id, candidates, balance)
}

// best returns the host with the fewest services of the type of id. Of equal hosts it returns the
// one with the fewest services in all if balance is set, and then the one with the highest rank.
func (l loads) best(id cluster.ServiceID, hosts []cluster.HostID, balance bool) cluster.HostID {
	return slices.MinFunc(hosts, func(a, b cluster.HostID) int {
		t := id.Type()
		rank := byRank(id)(a, b)
		if balance {
			return cmp.Or(l.compare(t, a, b), rank)
		}
		return cmp.Or(cmp.Compare(l[hostType{a, t}], l[hostType{b, t}]), rank)
	})
}

// byRank orders hosts for a service, the highest rank first.
func byRank(id cluster.ServiceID) func(a, b cluster.HostID) int {
	return func(a, b cluster.HostID) int { return cmp.Compare(hostRank(id, b), hostRank(id, a)) }
}

// hostRank returns the rendezvous hash of a service and a host: XXH64 of both ids, little endian.
// All agents of a cluster must use the same function. Nothing on the mount depends on it.
func hostRank(s cluster.ServiceID, h cluster.HostID) uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], uint64(s))
	binary.LittleEndian.PutUint64(b[8:], uint64(h))
	return xxhash.Sum64(b[:])
}

// handedOver is called when a service that was handed over has stopped. After an unclean stop there
// is no release, so this host starts the service again. The pauses double then, because each
// attempt interrupts the service.
func (p *placement) handedOver(now time.Duration, clean bool) {
	p.handingOver = false
	p.handedOverAt = now
	p.failedHandovers++
	if clean {
		p.failedHandovers = 0
	}
}

// hasRested reports whether the last handover, and the last change of the hosts, are long enough
// ago for a handover that is not urgent.
func (p *placement) hasRested(now time.Duration) bool {
	pause := doubled(p.units(handoverPause), p.failedHandovers, maxPauseDoublings)
	return now-p.handedOverAt >= pause && now-p.unchangedSince >= p.units(balanceAfter)
}

// serviceToHandOver returns a service of this host that a host with fewer services should run, 0
// for none.
//
// All agents work out the same list of handovers that balance the hosts. Each begins with the first
// one of its own host. So the hosts do not hand over more services than necessary, although they do
// it at the same time.
func (p *placement) serviceToHandOver(now time.Duration, services []serviceState, l loads,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	givers := p.living()
	receivers := slices.DeleteFunc(slices.Clone(givers), func(h cluster.HostID) bool { return !p.isFit(h) })
	if !p.hasRested(now) || len(receivers) == 0 {
		return 0
	}
	movable := loads{}
	own := map[cluster.ServiceType]cluster.ServiceID{}
	for _, s := range services {
		h := p.hostOf(s, conditionOf)
		t := s.id.Type()
		switch {
		case h == 0, h == p.self && conditionOf(s.id) != discovery.Active: // this service must serve first
			return 0
		case p.boundTo(s.id) == h, h == p.self && p.keeps(now, s.id): // it stays
		case !p.isWanted(h) || p.hosts[h].cutOff: // this host hands over all its services anyway
			l.add(h, t, -1)
			l.add(l.least(t, receivers), t, 1)
		default:
			movable.add(h, t, 1)
			if h == p.self && (own[t] == 0 || hostRank(s.id, p.self) < hostRank(own[t], p.self)) {
				own[t] = s.id
			}
		}
	}
	for {
		t, from, to := l.nextHandover(movable, givers, receivers)
		switch from {
		case 0:
			return 0
		case p.self:
			if p.isOutdated(conditionOf) {
				return 0
			}
			return own[t]
		}
		for _, counts := range []loads{l, movable} {
			counts.add(from, t, -1)
			counts.add(to, t, 1)
		}
	}
}

// least returns the host with the fewest services of a type.
func (l loads) least(t cluster.ServiceType, hosts []cluster.HostID) cluster.HostID {
	return slices.MinFunc(hosts, func(a, b cluster.HostID) int { return l.compare(t, a, b) })
}

// nextHandover returns the handover that balances the hosts best. from is 0 when none does. The
// receiver must have at least two services of the type less than the giver. One is enough if the
// receiver also has at least two services less in all. So no handover is ever undone.
func (l loads) nextHandover(movable loads, givers, receivers []cluster.HostID) (
	of cluster.ServiceType, from, to cluster.HostID,
) {
	most := 0
	for _, t := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject} {
		able := slices.DeleteFunc(slices.Clone(givers),
			func(h cluster.HostID) bool { return movable[hostType{h, t}] == 0 })
		if len(able) == 0 {
			continue
		}
		a := slices.MaxFunc(able, func(a, b cluster.HostID) int { return l.compare(t, a, b) })
		b := l.least(t, receivers)
		more := l[hostType{a, t}] - l[hostType{b, t}]
		moreInAll := l[hostType{a, 0}] - l[hostType{b, 0}]
		if more > most && (more > 1 || moreInAll > 1) {
			most = more
			of = t
			from = a
			to = b
		}
	}
	return of, from, to
}

// misplacedService returns a service of this host that the administrator wants elsewhere, 0 for
// none. So a host hands over all its services when it is drained or removed, and a fit host lives.
func (p *placement) misplacedService(now time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	pause := doubled(p.units(wishPause), p.failedHandovers, maxPauseDoublings)
	if p.plan == nil || now-p.handedOverAt < pause {
		return 0
	}
	leave := !p.isWanted(p.self) && slices.ContainsFunc(p.living(), p.isFit)
	for _, s := range services {
		if conditionOf(s.id) != discovery.Active || p.keeps(now, s.id) {
			continue
		}
		if h := p.boundTo(s.id); leave || h != 0 && h != p.self {
			return s.id
		}
	}
	return 0
}
