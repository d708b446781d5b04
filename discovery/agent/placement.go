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

// hostState is the state of a host as this host knows it.
type hostState struct {
	beat   discovery.Heartbeat // the newest heartbeat
	heard  time.Duration       // when the newest heartbeat arrived
	back   time.Duration       // when the host last returned from a silence of 4N or more
	live   bool                // the host counted as living at the last decision
	unable bool                // the host lives, but cannot start services
	asked  bool                // the host has answered a ping at least once

	profile hostProfile
	grace   grace
	answers bool // the host's agent has answered the last test of reachability (network.go)

	silent       bool // the host does not answer the calls that detect lost hosts (lost.go)
	lost         lostHost
	fenceSettled bool // the lost host has been fenced, or needs no fence

	reach    discovery.Unreachable // the host's report of the hosts that it cannot reach
	cutOff   bool                  // the host gives up its services, because it has no network (network.go)
	cutOffAt time.Duration         // when the field cutOff last changed
	// isStranger is true if the host has never reached the main host (see mainHost), or the main
	// host has never reached it. The host then gets no further services.
	isStranger bool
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

// hear stores a heartbeat of any host, unless a newer heartbeat of that host is known.
func (p *placement) hear(now time.Duration, b discovery.Heartbeat) {
	s := p.hosts[b.Host]
	if s == nil {
		s = &hostState{}
		p.hosts[b.Host] = s
	}
	if b.Seq <= s.beat.Seq {
		return
	}
	// The heartbeat may end a long silence. If it is this host's own, the mount may have stalled
	// for all hosts, so the others get more time.
	if now-s.heard >= p.unitsOf(s, suspectAfter) {
		s.back = now
		if b.Host == p.self {
			p.resume(now)
		}
	}
	// A restart counts as a change of the hosts, which delays the balancing of services.
	if hasRestarted(&s.beat, &b) {
		p.unchangedSince = now
	}
	s.beat = b
	s.heard = now
}

// due returns when the next heartbeat of a host should have arrived: 2N after the last one, plus
// N/2 for the poll that finds it.
func (p *placement) due(s *hostState) time.Duration { return s.heard + p.unitsOf(s, 2) + p.unit/2 }

// lastOf returns the newest known heartbeat of a host. late reports that the next one is due.
func (p *placement) lastOf(now time.Duration, h cluster.HostID) (b discovery.Heartbeat, late bool) {
	s := p.hosts[h]
	if s == nil {
		return b, true
	}
	return s.beat, now > p.due(s)
}

// hostsToPing returns the last heartbeats of the hosts whose next heartbeat is late, and of the
// hosts that have never answered a ping. Pings to a silent host end 4N after the deadline at which
// it becomes a suspect.
func (p *placement) hostsToPing(now time.Duration) (list []discovery.Heartbeat) {
	for id, s := range p.hosts {
		// Skip this host, hosts that leave or have no address, and hosts that do not even answer
		// the calls that detect lost hosts (s.silent).
		if id == p.self || s.beat.Leaving || len(s.beat.Addresses) == 0 || s.silent {
			continue
		}
		// A host needs a ping if it has never answered one (s.asked is false), or if its next
		// heartbeat is late.
		needsPing := !s.asked || now > p.due(s)
		lastPingAt := p.deadline(s) + p.unitsOf(s, suspectAfter)
		if needsPing && now < lastPingAt {
			list = append(list, s.beat)
		}
	}
	return list
}

// alive reports whether the host's last heartbeat is younger than limit, and does not say that the
// host is leaving.
func (s *hostState) alive(now, limit time.Duration) bool {
	return s != nil && !s.beat.Leaving && now-s.heard < limit
}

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

// mayHandOver reports whether this host may begin a handover now. It may not while it is cut off,
// while its last handover is unfinished, soon after the storage was full, or while a silent host is
// not suspected yet.
func (p *placement) mayHandOver(now time.Duration) bool {
	if p.hosts[p.self].cutOff || p.handingOver {
		return false
	}
	if now < p.noRoomUntil {
		return false
	}
	return len(p.awaited(now)) == 0 && !p.awaitsSuccessor(now)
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

// isLiving reports whether a host counts as living. Its silence counts only
//   - up to the last poll, because this agent could not have seen a later heartbeat, and
//   - up to the last heartbeat of this host, because that shows that the mount accepts heartbeats.
func (p *placement) isLiving(id cluster.HostID, polledAt time.Duration) bool {
	s := p.hosts[id]
	own := p.hosts[p.self]
	switch {
	// The host has a recent heartbeat, and is not known to be lost on the network.
	case s.alive(polledAt, p.unitsOf(s, suspectAfter)) && !s.isLost():
		return true
	case s.beat.Leaving || id == p.self:
		return false
	case own == nil || min(polledAt, own.heard) < p.deadline(s):
		// This host has not both polled and published a heartbeat since the other host's deadline.
		// So this host may be at fault for the silence, and keeps its last decision, s.live.
		return s.live
	}
	return false
}

// runsElsewhere reports whether h is another host that lives and lists a service in its heartbeat.
// It begins to report false shortly before h is suspected. So the poll has read the claims of the
// service by then, and the takeover needs no further poll.
func (p *placement) runsElsewhere(polledAt time.Duration, h cluster.HostID, id cluster.ServiceID) bool {
	s := p.hosts[h]
	if s == nil || h == p.self || !p.isLiving(h, polledAt) || !s.beat.Lists(id) {
		return false
	}
	// While this host's own heartbeats fail, it suspects nobody, even after the deadline.
	ownHeartbeatsFail := p.failed || !p.hosts[p.self].alive(polledAt, p.units(suspectAfter))
	return polledAt < p.deadline(s) || ownHeartbeatsFail
}

// updateHosts updates which hosts live and which of them can start services. It returns the newly
// suspected hosts, and the heartbeats of the hosts that became able or unable to start services.
func (p *placement) updateHosts(polledAt time.Duration) (suspected []cluster.HostID, changed []discovery.Heartbeat) {
	for id, s := range p.hosts {
		live := p.isLiving(id, polledAt)
		// A host is unable to start services if it lives and its heartbeat reports trouble. Any
		// change of a host restarts the wait before services are balanced (p.unchangedSince).
		if unable := live && s.beat.Trouble != ""; unable != s.unable {
			s.unable = unable
			p.unchangedSince = polledAt
			if live && id != p.self {
				changed = append(changed, s.beat)
			}
		}
		if live == s.live {
			continue
		}
		s.live = live
		p.unchangedSince = polledAt
		if !live && !s.beat.Leaving && id != p.self {
			p.suspicions++
			suspected = append(suspected, id)
		}
	}
	slices.Sort(suspected)
	return suspected, changed
}

// living returns the hosts that counted as living at the last update, ascending.
func (p *placement) living() (hosts []cluster.HostID) {
	for id, s := range p.hosts {
		if s.live {
			hosts = append(hosts, id)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// usable returns the hosts that get services. Such a host lives, can start services, should have
// some according to the configuration, and is not cut off. On any other host a start could fail,
// and make the service unavailable for a while. If no host meets one of these conditions, that
// condition is ignored.
func (p *placement) usable() []cluster.HostID { return p.fittest(p.living()) }

// fittest narrows some living hosts down to those that should get services. It drops in turn the
// hosts that cannot start services, that the configuration does not want, that are cut off, and
// that have never had contact with the main host (see mainHost). It skips a step that would leave
// no host.
func (p *placement) fittest(hosts []cluster.HostID) []cluster.HostID {
	for _, unfit := range []func(cluster.HostID) bool{
		func(h cluster.HostID) bool { return p.hosts[h].unable },
		func(h cluster.HostID) bool { return !p.isWanted(h) },
		func(h cluster.HostID) bool { return p.hosts[h].cutOff },
		func(h cluster.HostID) bool { return p.hosts[h].isStranger },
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

// isFit reports whether a host is in such a good state that a working service may be handed over to
// it.
func (p *placement) isFit(id cluster.HostID) bool {
	s := p.hosts[id]
	return s != nil && s.live && !s.unable && !s.cutOff && !s.isStranger && p.isWanted(id)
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

// handedOver records that a service has stopped for a handover, and whether it stopped cleanly.
// After an unclean stop the service is not released, so this host starts it again. The pause before
// the next handover doubles then, because each attempt interrupts the service.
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
// All agents work out the same list of handovers that balance the hosts. Each agent begins with the
// first handover from its own host. So the hosts do not hand over more services than necessary,
// although they act at the same time.
func (p *placement) serviceToHandOver(now time.Duration, services []serviceState, l loads,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	givers := p.living()
	receivers := slices.DeleteFunc(slices.Clone(givers), func(h cluster.HostID) bool { return !p.isFit(h) })
	if !p.hasRested(now) || len(receivers) == 0 {
		return 0
	}

	// Count the services that can move. Of each type, this host would give away the service whose
	// rendezvous hash with this host is lowest; the map "own" collects these. The argument l has
	// the number of all services of each host, by type.
	movable := loads{}
	own := map[cluster.ServiceType]cluster.ServiceID{}
	for _, s := range services {
		h := p.hostOf(s, conditionOf)
		t := s.id.Type()
		switch {
		case h == 0, h == p.self && conditionOf(s.id) != discovery.Active:
			// The service runs nowhere, or is still starting here. Hand over no service for the
			// sake of balance until it serves.
			return 0
		case p.boundTo(s.id) == h, h == p.self && p.keeps(now, s.id):
			// The service must stay on its host, because it is bound to that host, or because
			// another host could not run it.
		case !p.isWanted(h) || p.hosts[h].cutOff:
			// Host h is not wanted by the configuration or is cut off, so it hands over all its
			// services anyway. Count this service for its likely receiver, the one with the fewest.
			l.add(h, t, -1)
			l.add(l.least(t, receivers), t, 1)
		default:
			movable.add(h, t, 1)
			if h != p.self {
				continue
			}
			if own[t] == 0 || hostRank(s.id, p.self) < hostRank(own[t], p.self) {
				own[t] = s.id
			}
		}
	}

	// Simulate the handovers in their order, up to the first one from this host.
	for {
		t, from, to := l.nextHandover(movable, givers, receivers)
		switch from {
		case 0: // No further handover helps.
			return 0
		case p.self:
			// Do not act on counts that come from an outdated heartbeat.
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

// nextHandover returns the handover that balances the hosts best. The result "from" is 0 when no
// handover helps. The receiver must have at least two services of the type fewer than the giver. A
// difference of one is enough if the receiver also has at least two services fewer in total. So no
// handover is ever undone.
func (l loads) nextHandover(movable loads, givers, receivers []cluster.HostID) (
	of cluster.ServiceType, from, to cluster.HostID,
) {
	const allTypes = 0
	most := 0 // the largest difference between a giver and a receiver so far
	for _, t := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject} {
		able := slices.DeleteFunc(slices.Clone(givers),
			func(h cluster.HostID) bool { return movable[hostType{h, t}] == 0 })
		if len(able) == 0 {
			continue
		}
		giver := slices.MaxFunc(able, func(a, b cluster.HostID) int { return l.compare(t, a, b) })
		receiver := l.least(t, receivers)
		more := l[hostType{giver, t}] - l[hostType{receiver, t}]
		moreInAll := l[hostType{giver, allTypes}] - l[hostType{receiver, allTypes}]
		helps := more > 1 || moreInAll > 1
		if more > most && helps {
			most = more
			of = t
			from = giver
			to = receiver
		}
	}
	return of, from, to
}

// misplacedService returns a service of this host that the administrator wants elsewhere, or 0 if
// there is none. If this host is drained or removed, and another host can take services, all
// services of this host are misplaced.
func (p *placement) misplacedService(now time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	// Only the cluster's configuration, p.plan, can ask for such a handover. The pause between two
	// handovers doubles with each one that fails.
	pause := doubled(p.units(requestedPause), p.failedHandovers, maxPauseDoublings)
	if p.plan == nil || now-p.handedOverAt < pause {
		return 0
	}
	leave := !p.isWanted(p.self) && slices.ContainsFunc(p.living(), p.isFit)
	for _, s := range services {
		// Skip a service that does not serve here, or that stays because another host could not run
		// it.
		if conditionOf(s.id) != discovery.Active || p.keeps(now, s.id) {
			continue
		}
		bound := p.boundTo(s.id)
		isBoundElsewhere := bound != 0 && bound != p.self
		if leave || isBoundElsewhere {
			return s.id
		}
	}
	return 0
}
