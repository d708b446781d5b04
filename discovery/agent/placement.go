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
	suspectAfter   = 4  // a host, service or process that was silent for this long counts as gone
	firstWait      = 2  // a new agent waits this long before it takes services that nobody has
	nextAfter      = 8  // a host has this long to take a free service; then the next host may take it
	balanceAfter   = 16 // the set of hosts must be unchanged for this long before a handover
	roomFor        = 16 // the storage must have had free space for this long before a handover
	handoverPause  = 8  // the pause between two handovers; it doubles after each failed handover
	requestedPause = 1  // the pause between two handovers that the administrator has asked for
	// The pause between handovers doubles at most maxPauseDoublings times. This constant is a
	// count, not a time.
	maxPauseDoublings = 6
)

// serviceState is the state of a service according to the claims on the mount.
type serviceState struct {
	id         cluster.ServiceID
	generation cluster.Generation // the number of the newest claim; 0 = never claimed
	host       cluster.HostID     // the host that made the newest claim; 0 = unknown
	released   bool
	unit       time.Duration // N of the newest claim; 0 = unknown
	// running says that a living host ran the service when the poll began. The poll may then have
	// skipped its claims. So the fields above may be stale, and nobody may take the service because
	// of them.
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
	unit           time.Duration // the time unit N
	began          time.Duration // when the agent started
	hosts          map[cluster.HostID]*hostState
	free           map[cluster.ServiceID]*vacancy // the services that no living host seems to run
	unchangedSince time.Duration                  // when the set of usable hosts last changed

	handingOver     bool          // a service is being stopped for another host
	handedOverAt    time.Duration // when the last handover ended
	failedHandovers int           // consecutive handovers whose service did not stop cleanly

	offers map[cluster.ServiceID]offer // this host's last offer of each service

	trading bool // this host has asked another host for a server (trade.go)
	// Until awaitsTradeUntil, this host expects a server in return for the one that it gave away.
	awaitsTradeUntil time.Duration

	suspicions uint64
	failed     bool // the last heartbeat of this host failed
	full       bool // the last heartbeat failed because the storage is full
	// No handover begins before noRoomUntil. The storage was full a moment ago, so the next start
	// of a service may find no room.
	noRoomUntil time.Duration

	plan *configuration.State // the configuration of the cluster; nil if it has none
	// returned has the services that stay here because another host could not run them.
	returned map[cluster.ServiceID]returned
	own      ownNetwork // whether this host has lost its network
}

// vacancy is a service that no living host seems to run.
type vacancy struct {
	generation cluster.Generation
	since      time.Duration // when this agent first saw that no host runs the service
	open       time.Duration // when the service became free to take; 0 = not yet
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

// units returns n times N, the unit of time of this host.
func (p *placement) units(n int) time.Duration { return time.Duration(n) * p.unit }

// decision has the next actions of the agent.
type decision struct {
	take      []serviceState        // start these services
	give      cluster.ServiceID     // the service to stop, so that another host can run it; 0 = none
	suspected []cluster.HostID      // hosts that became suspected since the last decision
	changed   []discovery.Heartbeat // the heartbeats of hosts that became able or unable to start services
	cutOff    []cluster.HostID      // the hosts that have become cut off, or have stopped being cut off
	leave     []cluster.ServiceID   // stop all of these services, because this host is cut off
}

// decide returns the next actions of the agent. services has all services, ascending by id, as the
// last successful poll found them. polledAt is when that poll began. conditionOf returns the
// condition of a service on this host, or "" when the agent does not have the service.
func (p *placement) decide(now, polledAt time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) (d decision) {
	p.noteClaims(services)
	d.suspected, d.changed = p.updateHosts(polledAt)
	d.cutOff = p.updateCutOff(now)

	// Take no service if the last poll is stale, or if this host's heartbeats do not reach the
	// mount (invariant 1 in doc.go).
	if now-polledAt >= p.units(suspectAfter) {
		return d
	}
	if !p.hosts[p.self].alive(now, p.units(suspectAfter)) {
		// If the storage is full, this host still starts the services that it ran last.
		d.take = p.ownOnFullStorage(services, conditionOf)
		return d
	}

	// Collect the free services, which a host may take, in the list "open".
	loads := p.countServices(services, conditionOf)
	givesUpServices := p.shouldGiveUpServices()
	allRun := true
	var open []serviceState
	for _, s := range services {
		if c := conditionOf(s.id); c == discovery.Starting || c == discovery.Active || s.running {
			delete(p.free, s.id)
			continue
		}
		// After a restart of the agent, this host takes its former services back at once.
		ranUnderFormerAgent := s.host == p.self && !s.released && conditionOf(s.id) == ""
		if ranUnderFormerAgent && !givesUpServices {
			d.take = append(d.take, s)
			loads.add(p.self, s.id.Type(), 1)
			continue
		}
		if p.isFree(now, s) {
			open = append(open, s)
		} else if p.isBeingTaken(s) {
			loads.add(s.host, s.id.Type(), 1)
		}
		// p.free has an entry for each service that no living host seems to run, even if that
		// service may not be taken yet.
		allRun = allRun && p.free[s.id] == nil
	}

	// Choose a host for each free service, and take those that fall to this host.
	for _, s := range open {
		host := p.chooseHost(now, s, loads, conditionOf)
		loads.add(host, s.id.Type(), 1)
		if host == p.self {
			p.noteTaken(now, s.id)
			d.take = append(d.take, s)
		}
	}
	d.leave = p.servicesToLeave(now, services, conditionOf)

	// Hand a service over only while no other service is moving.
	if len(open) == 0 && len(d.take) == 0 && p.mayHandOver(now) {
		d.give = p.misplacedService(now, services, conditionOf)
		if d.give == 0 && allRun && !p.isTrading(now) {
			d.give = p.serviceToHandOver(now, services, loads, conditionOf)
		}
		p.handingOver = d.give != 0
	}
	return d
}

// noteHeartbeat records whether the write of a heartbeat of this host has succeeded. The first
// success after a failure gives the other hosts more time before they are suspected, because their
// writes may have failed too, and they may not have retried yet. After the storage was full,
// handovers wait for a while, because free space may have appeared only for a moment, when services
// gave up their reserves.
func (p *placement) noteHeartbeat(now time.Duration, err error) {
	if p.failed && err == nil {
		p.resume(now)
	}
	p.failed = err != nil
	p.full = errors.Is(err, fault.NoSpace)
	if p.full {
		p.noRoomUntil = now + p.units(roomFor)
	}
}

// ownOnFullStorage returns the services that this host starts although its heartbeats fail. While
// the storage is full, these are the services that it ran last. No other agent takes them then, and
// clients need them for the deletes that make room.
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

// binding returns the host to which the administrator has bound a service, 0 for none.
func (p *placement) binding(id cluster.ServiceID) cluster.HostID {
	if p.plan == nil {
		return 0
	}
	return p.plan.BoundTo(id)
}

// boundTo returns the host to which the administrator has bound a service. It returns 0 if there is
// no binding, or if that host cannot run the service now.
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

// isFree reports whether the service s is free, which means that a host may take it. s must be a
// service that this agent does not have. isFree also updates the entry of s in p.free, which says
// since when no host has run the service, and since when the service has been free.
func (p *placement) isFree(now time.Duration, s serviceState) bool {
	h := p.hosts[s.host]
	// The service is not free while the host with the newest claim lives and lists the service.
	if h != nil && h.live && h.beat.Lists(s.id) && s.host != p.self {
		delete(p.free, s.id)
		return false
	}
	v := p.free[s.id]
	// A new claim restarts the wait.
	if v == nil || v.generation != s.generation {
		v = &vacancy{generation: s.generation, since: now}
		p.free[s.id] = v
	}

	// Find out how long to wait. If no case applies, the host with the claim is gone, and the
	// service is free at once.
	var from time.Duration // when the service becomes free
	switch {
	case s.released && s.host == p.self:
		// This host has released the service itself, so the service is free at once. This may be
		// the only host, and requests wait for the service.
	case s.generation == 0 || s.released:
		// A service without an owner is free at once, unless this agent has just started. A new
		// agent first needs some time to learn about the other hosts.
		from = p.began + p.units(firstWait)
	case h == nil:
		// The host with the claim has sent no heartbeat that this agent knows of.
		from = v.since + suspectAfter*max(p.unit, s.unit)
	case h.live && h.heard < v.since+p.unitsOf(h, 1):
		// The last heartbeat of the host with the claim arrived less than N after the service was
		// first seen without a host. So that host has had no chance yet to list the service.
		return false
	case h.live:
		// The host lives, but does not list the service. The wait starts again when the host
		// returns from a stall (at h.back), because its first heartbeat after the stall may have
		// been composed before its claim.
		from = max(v.since, h.back) + p.unitsOf(h, suspectAfter)
	}
	if now < from {
		return false
	}
	// v.open records when the service first became free.
	if v.open == 0 {
		v.open = max(now, 1) // 0 would mean "not free yet".
	}
	return true
}

// isBeingTaken reports whether another living host has claimed a service, but lists it in no
// heartbeat yet. Such a service must count towards the load of the claiming host. Otherwise the two
// agents would count differently, and each could leave the next free service to the other.
func (p *placement) isBeingTaken(s serviceState) bool {
	h := p.hosts[s.host]
	return s.host != p.self && !s.released && h != nil && h.live && h.beat.Condition(s.id) == ""
}

// loads has the number of services of each host, by type. The type 0 stands for all types.
type loads map[hostType]int

// hostType is the key of loads: a host and a type of service.
type hostType struct {
	host cluster.HostID
	of   cluster.ServiceType
}

// add adds n services of type t to the counts of host h.
func (l loads) add(h cluster.HostID, t cluster.ServiceType, n int) {
	const allTypes = 0
	l[hostType{h, t}] += n
	l[hostType{h, allTypes}] += n
}

// compare orders two hosts by their numbers of services of type t, as cmp.Compare does. Their total
// numbers of services break a tie.
func (l loads) compare(t cluster.ServiceType, a, b cluster.HostID) int {
	const allTypes = 0
	return cmp.Or(cmp.Compare(l[hostType{a, t}], l[hostType{b, t}]),
		cmp.Compare(l[hostType{a, allTypes}], l[hostType{b, allTypes}]))
}

// hostOf returns the living host that runs a service, 0 for none.
func (p *placement) hostOf(s serviceState, conditionOf func(cluster.ServiceID) discovery.Condition) cluster.HostID {
	if c := conditionOf(s.id); c == discovery.Starting || c == discovery.Active {
		return p.self
	}
	// s.host has made the newest claim. It runs the service if it lives and its heartbeat says so.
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

// chooseHost returns the host that should take a free service. The candidates are the usable hosts
// that have not given the service up. When all of them have given it up, another host takes it, for
// example a drained one.
//
// The candidate with the fewest services of this type wins, and among equal candidates the one with
// the highest rank (see hostRank). Each time 8N pass without a start, the choice moves on to the
// next usable host by rank.
func (p *placement) chooseHost(now time.Duration, s serviceState, l loads,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.HostID {
	gaveUp := func(h cluster.HostID) bool {
		if h == p.self {
			return conditionOf(s.id) == discovery.Failed
		}
		return p.hosts[h].beat.Condition(s.id) == discovery.Failed
	}
	// missedTurns counts the periods of 8N that have passed since the service became free to take.
	missedTurns := int((now - p.free[s.id].open) / p.commonUnits(nextAfter))

	// The host to which the administrator has bound the service has the first turn.
	if h := p.boundTo(s.id); h != 0 && missedTurns == 0 && !gaveUp(h) {
		return h
	}

	all := p.usable()
	candidates := slices.DeleteFunc(slices.Clone(all), gaveUp)
	// Fall back on the living hosts that can start services and are not cut off.
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(p.living(), func(h cluster.HostID) bool {
			return gaveUp(h) || p.hosts[h].unable || p.hosts[h].cutOff
		})
	}
	// Avoid the host that has released the service. It may be stopping all its services, and still
	// count as usable.
	if s.released {
		others := slices.DeleteFunc(slices.Clone(candidates), func(h cluster.HostID) bool { return h == s.host })
		if len(others) > 0 {
			candidates = others
		}
	}

	// If there is no candidate, or the chosen host did not take the service, all usable hosts take
	// turns.
	if len(candidates) == 0 || missedTurns > 0 {
		slices.SortFunc(all, byRank(s.id))
		return all[missedTurns%len(all)]
	}

	// A host's total number of services breaks a tie only for a new service, and for a service that
	// was handed over to balance the hosts. When a host stops or is lost, the totals are ignored,
	// because all agents must then make the same choice, even agents of different releases. If they
	// chose differently, the service could wait for 8N.
	isNew := s.generation == 0
	movesForBalance := s.released && p.isFit(s.host)
	return l.best(s.id, candidates, isNew || movesForBalance)
}

// best returns the host that has the fewest services of the same type as the service id. If balance
// is set, the total number of services breaks a tie. After that, the highest hostRank breaks a tie.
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

// byRank returns a comparison that sorts hosts by their rendezvous hash for a service, the highest
// first.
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
