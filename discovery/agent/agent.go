package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/contact"
)

// Options of New. FS, Host, Boot, Unit and Runner are required.
type Options struct {
	FS   fsbackend.FS // the mount; control/hosts/<Host> must exist
	Host cluster.HostID
	Boot uint64
	// Unit is the time unit N of the lease profile. The agent measures its times in this unit.
	Unit   time.Duration
	Runner Runner
	// Gateways are run in addition to the gateways in the configuration of the cluster.
	Gateways  []configuration.Gateway
	Hostname  string   // the name of this host, which is only displayed
	Addresses []string // where other agents can call this agent
	// Ping asks another host's agent for its last heartbeat. When it is nil, heartbeats come from
	// the mount only.
	Ping func(ctx context.Context, last discovery.Heartbeat) (discovery.Heartbeat, error)
	// Reach calls another host's agent. It returns nil when that agent answers, and ErrNotCalled
	// when the call could not begin. When Reach is nil, nobody notices a host that has lost only
	// its network.
	Reach func(ctx context.Context, last discovery.Heartbeat) error
	// NoLink reports whether the network interface of this host has no link. It may be nil.
	NoLink func() bool
	// Overwrite calls Agent.Overwrite of another host's agent, with this host as the reader. When
	// Overwrite is nil, the agent does not test whether the mount shows the writes of other hosts.
	Overwrite func(ctx context.Context, last discovery.Heartbeat, n uint64) error
	// Offer calls Agent.Accept of another host's agent. When Offer is nil, other hosts find a
	// released service only when they next poll the mount.
	Offer  func(ctx context.Context, last discovery.Heartbeat, id cluster.ServiceID) error
	Logger *slog.Logger // default: none

	// Contact calls Agent.Contact of another host's agent. For an agent that answers, but does not
	// know the call, it returns an empty report. When Contact is nil, only heartbeats show that a
	// host is lost.
	Contact func(ctx context.Context, last discovery.Heartbeat, own contact.Report) (contact.Report, error)
	// Quick turns on the fast detection of lost hosts over the network (lost.go). It applies only
	// between hosts that both have this option.
	Quick bool
	// Fencer cuts lost hosts off from the file system. If it is nil, this host fences nobody.
	Fencer Fencer
	// Trader exchanges object servers with other hosts. If it is nil, this host begins no trades.
	Trader Trader
}

// Stats has the counters of an agent since its creation, and some gauges of its present state.
type Stats struct {
	Heartbeats        int64 // heartbeats that were published
	HeartbeatFailures int64 // heartbeats that could not be published
	LookFailures      int64 // failed reads of the states of hosts and services
	LateNames         int64 // new files of other hosts that the mount did not list at once
	NamesAreLate      int64 // 1 while the mount is known to list new files late, which is not safe
	Suspicions        int64 // how often another host was suspected of being gone
	Starts            int64 // processes that were started
	FailedStarts      int64 // processes that ended before they served, or could not be started
	Restarts          int64 // starts of a service whose previous process had ended
	Takeovers         int64 // attempts to start a service that another host had claimed last
	Yields            int64 // services that another host claimed first
	Losses            int64 // processes that lost their ownership or storage
	Kills             int64 // processes that were killed because they hung
	Handovers         int64 // services that this host stopped so that another host runs them
	Calls             int64 // calls to other hosts, which show whether this host can reach them
	Unreachable       int64 // living hosts that this one cannot reach
	CutOff            int64 // living hosts that are cut off and get no services
	Hosts             int64 // living hosts
	Unable            int64 // living hosts that cannot start services
	Services          int64 // services that are active on this host, including gateways
	GatewaysDown      int64 // gateways that this host should run, and that do not serve
	Unowned           int64 // services that no living host runs
	Fences            int64 // successful fences of other hosts by this host
	FenceFailures     int64 // fences that have failed
}

// Agent runs the services of a host. Make it with New, then call Run once.
type Agent struct {
	opts    Options
	log     *slog.Logger
	epoch   time.Time      // when the agent was created; Agent.now returns the time since then
	wake    chan struct{}  // capacity 1; wakes the loop that calls step
	beat    chan struct{}  // capacity 1; asks for a heartbeat soon
	beatNow chan struct{}  // capacity 1; asks for a heartbeat at once
	pollNow chan struct{}  // capacity 1; asks for a poll of heartbeats and claims at once
	work    sync.WaitGroup // the goroutines that supervise processes

	mu        sync.Mutex
	placement *placement
	jobs      map[cluster.ServiceID]*job
	ended     map[cluster.ServiceID]time.Duration // when the last process of each service ended
	accepted  map[cluster.ServiceID]serviceState  // services that other hosts have offered, to be started
	stepAt    time.Duration                       // when the last pass of the main loop began
	wokeAt    time.Duration                       // when the agent last resumed after a pause
	leaving   bool                                // true while Agent.Run stops all processes
	last      discovery.Heartbeat                 // the newest durable heartbeat
	lastAt    time.Duration                       // when the write of the newest durable heartbeat began
	services  []serviceState                      // the services as the last poll found them; nil before the first poll
	polledAt  time.Duration                       // when the last successful poll began
	mountLost bool                                // no poll has succeeded for 4N: the mount hangs or fails
	trials    startTrials
	network   network
	names     newNames
	view      View // whether this host sees the overwrites of other hosts
	stats     Stats

	// reported says that this agent has replaced the report of unreachable hosts that a former
	// agent of this host may have left. Only publishUnreachable uses it.
	reported bool
	// lastPace is the unit of time from which the current wait for the next heartbeat was computed
	// (profiles.go).
	lastPace time.Duration

	contacts  *contact.Tracker
	begun     uint64 // the number of the newest heartbeat whose writing has begun
	proofUpTo uint64 // heartbeats up to this number are written without a pause, as a proof of life
	fencing   fencing

	gatewaysLast bool // at shutdown, the servers stop before the gateways (StopGatewaysLast)

	// overwritten has the open test files that this host overwrites, so that other hosts can check
	// whether their mounts show the new bytes (overwrites.go).
	overwritten struct {
		sync.Mutex                                   // never held together with Agent.mu
		files      map[cluster.HostID]fsbackend.File // keyed by the host that reads the file
	}
}

// New returns an agent that does nothing before Run. It returns fault.Invalid when a required
// option is missing.
func New(o Options) (*Agent, error) {
	if o.FS == nil || o.Host == 0 || o.Boot == 0 || o.Unit <= 0 || o.Runner == nil {
		return nil, fault.New(fault.Invalid, "agent: FS, Host, Boot, Unit and Runner are required")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	a := &Agent{
		opts:     o,
		log:      o.Logger.With("component", "agent"),
		epoch:    time.Now(),
		wake:     make(chan struct{}, 1),
		beat:     make(chan struct{}, 1),
		beatNow:  make(chan struct{}, 1),
		pollNow:  make(chan struct{}, 1),
		contacts: contact.NewTracker(o.Host, contact.Round(o.Unit)),
		accepted: map[cluster.ServiceID]serviceState{},
		jobs:     map[cluster.ServiceID]*job{},
		ended:    map[cluster.ServiceID]time.Duration{},
		// The mount must pass one test of whether it shows new file names of other hosts at once.
		names: newNames{testsDue: 1},
	}
	a.placement = newPlacement(o.Host, o.Unit, a.now())
	a.network = network{unit: o.Unit, peers: map[cluster.HostID]*peer{}}
	a.overwritten.files = map[cluster.HostID]fsbackend.File{}
	// Create the jobs for the gateways in Options.Gateways. The gateways of the cluster's
	// configuration are not known before the first poll.
	a.setGatewaysLocked(nil)
	return a, nil
}

// setPlanLocked adopts plan, the configuration of the cluster, unless the agent has a configuration
// with the same epoch. plan is nil if the cluster has no configuration.
func (a *Agent) setPlanLocked(plan *configuration.State) {
	if plan == nil {
		return
	}
	if last := a.placement.plan; last != nil && plan.Epoch == last.Epoch {
		return
	}
	a.placement.plan = plan
	a.log.Info("the configuration has changed", "epoch", uint64(plan.Epoch))
	a.setGatewaysLocked(plan.Gateways)
}

// setGatewaysLocked creates jobs for the gateways that this host should run, and stops all other
// gateways of this host.
func (a *Agent) setGatewaysLocked(planned []configuration.Gateway) {
	wanted := map[cluster.ServiceID]bool{}
	for _, g := range slices.Concat(a.opts.Gateways, planned) {
		if g.Host != a.opts.Host {
			continue
		}
		wanted[g.ID] = true
		if a.jobs[g.ID] == nil {
			a.jobs[g.ID] = &job{id: g.ID, gateway: &g}
		}
	}

	// Stop the gateways that are not wanted any more.
	for id, j := range a.jobs {
		switch {
		case j.gateway == nil || wanted[id]:
		case j.isIdle():
			delete(a.jobs, id)
		default: // If the process is still being started, the method "launch" will stop it.
			a.stopLocked(j)
		}
	}
}

// now returns the time since New. It is at least 1, because 0 means "never".
func (a *Agent) now() time.Duration { return time.Since(a.epoch) + 1 }

// actSoon wakes the main loop and publishes a heartbeat soon.
func (a *Agent) actSoon() {
	for _, c := range []chan struct{}{a.wake, a.beat} {
		pause.Wake(c)
	}
}

// count calls f under the agent's lock, so that f can change the counters.
func (a *Agent) count(f func(*Stats)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f(&a.stats)
}

// Stats returns the counters.
func (a *Agent) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.stats
	s.Suspicions = int64(a.placement.suspicions)
	s.Hosts = int64(len(a.placement.living()))
	s.Unable = int64(a.placement.unable())
	if a.names.late {
		s.NamesAreLate = 1
	}
	stoppedAnswering, neverAnswered := a.network.unreachable()
	s.Unreachable = int64(len(stoppedAnswering) + len(neverAnswered))
	for _, h := range a.placement.hosts {
		if h.cutOff {
			s.CutOff++
		}
	}
	// a.placement.free has the services that no living host seems to run.
	s.Unowned = int64(len(a.placement.free))
	for _, j := range a.jobs {
		switch {
		case j.serving:
			s.Services++
		case j.gateway != nil && j.stopping == 0:
			s.GatewaysDown++
		}
	}
	return s
}

// Answer returns the reply to a ping of another agent: the last heartbeat. It returns
// fault.Unavailable when that heartbeat became durable more than 3N ago. An agent that cannot write
// to the mount must not count as alive.
func (a *Agent) Answer() (discovery.Heartbeat, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last.Seq == 0 || a.now()-a.lastAt > 3*a.opts.Unit {
		return discovery.Heartbeat{}, fault.New(fault.Unavailable, "agent: its last heartbeats did not reach the mount")
	}
	return a.last, nil
}

// Run runs the services until ctx ends. Then it stops all services cleanly, publishes that the host
// leaves, and returns. It kills services that hang. It returns an error when a service or a
// goroutine did not end.
func (a *Agent) Run(ctx context.Context) error {
	// The background goroutines outlive ctx, because heartbeats and polls must go on while the
	// services stop.
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()

	// Each of these channels is closed when its goroutine has ended.
	beats := make(chan struct{})
	polls := make(chan struct{})
	trials := make(chan struct{})
	view := make(chan struct{})
	calls := make(chan struct{})
	contacts := make(chan struct{})
	trades := make(chan struct{})
	go func() {
		defer close(beats)
		a.publishHeartbeats(background)
	}()
	go func() {
		defer close(polls)
		a.pollOften(background)
	}()
	go func() {
		defer close(trials)
		a.makeTrials(background)
	}()
	go func() {
		defer close(view)
		a.tryMountWithOthers(background)
	}()
	go func() {
		defer close(calls)
		a.callOthers(background)
	}()
	go func() {
		defer close(contacts)
		a.keepContact(background)
	}()
	go func() {
		defer close(trades)
		a.tradeServers(ctx)
	}()

	// The main loop runs a step every N/2, and whenever somebody wakes it.
	tick := time.NewTicker(a.opts.Unit / 2)
	defer tick.Stop()
	for ctx.Err() == nil {
		a.step()
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-a.wake:
		}
	}

	err := a.stopAll()
	cancel()
	a.endOverwrites()
	return errors.Join(err, a.waitFor(beats, "heartbeat"), a.waitFor(polls, "read of heartbeats and claims"),
		a.waitFor(trials, "trial"), a.waitFor(view, "trial of the mount"),
		a.waitFor(calls, "call to another host"), a.waitFor(contacts, "fence"),
		a.waitFor(trades, "trade of object servers"))
}

// waitFor waits until a goroutine closes done, but for at most 2N, because the mount may hang. what
// names the work of the goroutine in the error.
func (a *Agent) waitFor(done chan struct{}, what string) error {
	select {
	case <-done:
		return nil
	case <-time.After(2 * a.opts.Unit):
		return fault.New(fault.Unavailable, "agent: the %s does not end: does the mount hang?", what)
	}
}

// step is one pass of the main loop. It decides which services to start and to stop, and begins to
// start and stop them.
func (a *Agent) step() {
	type launch struct {
		j *job
		s Start
	}
	var begin []launch // the processes to start once the lock is released
	a.mu.Lock()
	now := a.now()

	// Steps are at most N/2 apart. If this step is much later, the agent has paused.
	if late := now - a.stepAt - a.opts.Unit/2; late >= shortGap*a.opts.Unit {
		a.log.Warn("this agent has paused, or got no CPU time", logkey.Duration, late)
		a.placement.notePause(now, late)
		a.wokeAt = now
	}
	a.stepAt = now

	// Take the services that other hosts have offered to this one.
	take := func(s serviceState) {
		// The retry time "forever" marks a job whose process is being started.
		j := &job{id: s.id, retry: forever}
		a.jobs[s.id] = j
		begin = append(begin, launch{j, a.startLocked(j, s)})
	}
	for id, s := range a.accepted {
		if a.jobs[id] == nil {
			take(s)
		}
	}
	clear(a.accepted)

	// Once the first poll has succeeded, let the placement decide, and carry out its decision.
	if a.services != nil {
		a.logMountLocked(now)
		d := a.placement.decide(now, a.polledAt, a.services, a.conditionOfLocked)
		for _, h := range d.suspected {
			a.log.Warn("host suspected: no heartbeat", logkey.Host, h.String())
			// Poll again, because the last poll may have skipped the claims of the suspected host's
			// services.
			pause.Wake(a.pollNow)
		}
		// Log the hosts that have become able or unable to start services.
		for _, h := range d.changed {
			a.logAbility(h)
		}
		for _, h := range d.cutOff {
			a.logCutOff(h)
		}
		for _, s := range d.take {
			// Skip the service if the last poll began before this host's last process of the
			// service ended. That poll may have read an outdated claim.
			if a.ended[s.id] >= a.polledAt {
				continue
			}
			// While the dry runs of a service fail on this host, a real start would fail too.
			if a.trials.cause != "" {
				continue
			}
			take(s)
			if a.placement.keeps(now, s.id) {
				a.log.Warn("another host could not run this service, so it stays here for a while", logkey.Service,
					s.id.String(), logkey.Duration, a.placement.returned[s.id].until-now)
			}
		}

		// Stop the services that this host gives up because it has lost its network.
		for _, id := range d.leave {
			switch j := a.jobs[id]; {
			// Skip a service that has no job here, or that was asked to stop already.
			case j == nil || j.stopping != 0:
			case j.isIdle():
				delete(a.jobs, id)
			default: // If the process is still being started, the method "launch" will stop it.
				a.stats.Handovers++
				a.stopLocked(j)
			}
		}

		// Stop the one service, if any, that is to be handed over to another host.
		if j := a.jobs[d.give]; j != nil && j.proc != nil {
			a.log.Info("handing over a service to a host with fewer services", logkey.Service, d.give.String())
			a.stats.Handovers++
			a.stopLocked(j)
		}
	}

	// Ask for a heartbeat if the other hosts do not know yet whether this host is cut off.
	if a.placement.own.cutOff != a.placement.published() {
		pause.Wake(a.beat)
	}
	// A heartbeat is due at once if this host must publish one before it may suspect another host,
	// or if the interval between heartbeats has become shorter.
	if a.placement.needsHeartbeat(now) || a.placement.pace() < a.lastPace {
		pause.Wake(a.beatNow)
	}

	// Start the processes whose pause before a restart is over, and those of new gateways.
	for _, j := range a.jobs {
		a.forgetGivenUpLocked(now, j)
		if s, again := a.restartLocked(now, j); again {
			begin = append(begin, launch{j, s})
			j.retry = forever
		}
	}
	a.mu.Unlock()

	for _, l := range begin {
		a.launch(l.j, l.s)
	}
	if len(begin) > 0 {
		a.actSoon()
	}
}

// logMountLocked logs when this host has lost the mount, and when it can read it again.
func (a *Agent) logMountLocked(now time.Duration) {
	since := a.polledAt
	// Do not blame the mount for the time in which the agent itself was paused.
	if !a.mountLost {
		since = max(since, a.wokeAt)
	}
	mountLost := now-since >= suspectAfter*a.opts.Unit
	switch {
	case mountLost && !a.mountLost:
		a.log.Error("the mount does not answer: no services can run on this host", logkey.Duration, now-a.polledAt)
	case !mountLost && a.mountLost:
		a.log.Info("the mount answers again")
	}
	a.mountLost = mountLost
}

// forever is the value of job.retry while the job's process is being started, so that no second
// start becomes due.
const forever = time.Duration(math.MaxInt64)

// conditionOfLocked returns whether a service is starting, active or failed on this host. It
// returns "" if the agent neither runs the service nor tries to.
func (a *Agent) conditionOfLocked(id cluster.ServiceID) discovery.Condition {
	if j := a.jobs[id]; j != nil {
		return a.conditionLocked(j)
	}
	return ""
}

// startLocked counts and logs the start of a service whose claims are in state s, and returns the
// arguments for Runner.Start.
func (a *Agent) startLocked(j *job, s serviceState) Start {
	j.after = s.generation
	foreign := s.generation != 0 && s.host != a.opts.Host
	if foreign {
		a.stats.Takeovers++
	}
	// An ordinary start needs no message, because "service is active" is logged soon afterwards.
	level := slog.LevelDebug
	if foreign {
		level = slog.LevelInfo
	}
	a.log.Log(context.Background(), level, "starting a service", logkey.Service, s.id.String(),
		"last_generation", uint64(s.generation), "last_host", s.host.String(), "released", s.released)
	return Start{Service: s.id, Takeover: foreign, Over: s.generation}
}

// restartLocked reports whether to start the process of a job again, and how. It forgets the job
// when another host has claimed the service, and some time after this host gave it up.
func (a *Agent) restartLocked(now time.Duration, j *job) (Start, bool) {
	// Do not start a process while one runs, while one is being started (j.retry is then
	// "forever"), or before the time of the next attempt.
	if j.proc != nil || j.retry == forever || now < j.retry {
		return Start{}, false
	}

	// A gateway never moves to another host, so its claims need no check.
	if j.gateway != nil {
		// The start counts as a restart if an earlier process of the gateway has ended.
		if a.ended[j.id] != 0 {
			j.restarts++
			a.stats.Restarts++
		}
		return Start{Service: j.id, Gateway: *j.gateway}, true
	}

	// A server that this host has given up is left to other hosts until the time j.failed.
	if j.failed != 0 {
		if now >= j.failed {
			delete(a.jobs, j.id)
		}
		return Start{}, false
	}
	// No server starts while the dry runs fail on this host.
	if a.trials.cause != "" {
		return Start{}, false
	}
	// Wait for a poll that began after the process ended. An earlier poll may not show the new
	// owner.
	if a.polledAt <= a.ended[j.id] {
		return Start{}, false
	}

	// The service has moved if its newest claim is another host's, and was made after this host's
	// last start. j.after is the generation of the newest claim before that start.
	s, found := a.serviceLocked(j.id)
	claimedElsewhere := s.host != a.opts.Host && s.generation != j.after
	if !found || claimedElsewhere {
		a.log.Info("service moved to another host", logkey.Service, j.id.String())
		a.stats.Yields++
		delete(a.jobs, j.id)
		return Start{}, false
	}
	j.restarts++
	a.stats.Restarts++
	return a.startLocked(j, s), true
}

// serviceLocked returns the state of a service as the last poll found it.
func (a *Agent) serviceLocked(id cluster.ServiceID) (_ serviceState, found bool) {
	at, found := slices.BinarySearchFunc(a.services, id,
		func(s serviceState, id cluster.ServiceID) int { return cmp.Compare(s.id, id) })
	if !found {
		return serviceState{}, false
	}
	return a.services[at], true
}

// stopAll stops every process. The gateways stop first, because they need the servers to finish
// their requests, unless StopGatewaysLast has reversed the order. The servers stop together, so
// that no request waits for several of them in a row.
func (a *Agent) stopAll() (err error) {
	a.mu.Lock()
	killsBefore := a.stats.Kills
	a.leaving = true
	// The stop has two phases. In this list, true stands for the phase of the gateways, and false
	// for that of the servers.
	order := []bool{!a.gatewaysLast, a.gatewaysLast}
	a.mu.Unlock()
	a.actSoon()
	for _, gateways := range order {
		var stopping []*job
		a.mu.Lock()
		for id, j := range a.jobs {
			switch {
			// Gateways and servers stop in separate phases, and this job belongs to the other
			// phase.
			case (j.gateway != nil) != gateways:
			case j.proc == nil:
				delete(a.jobs, id)
			default:
				a.stopLocked(j)
				stopping = append(stopping, j)
			}
		}
		a.mu.Unlock()
		// This wait ends, because supervise kills a process that does not stop.
		for a.anyRuns(stopping) {
			<-a.wake
		}
	}

	// Wait for the goroutines that supervise the processes.
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		a.work.Wait()
	}()
	err = a.waitFor(ended, "end of a killed service")
	if killed := a.Stats().Kills - killsBefore; killed != 0 {
		err = errors.Join(err, fault.New(fault.Unavailable, "agent: %d services did not stop and were killed", killed))
	}
	return err
}

// anyRuns reports whether one of the jobs has a process that was not killed. Killed processes do
// not count, because they can't end while the mount hangs, and can do no harm.
//
// anyRuns also updates which hosts live, because the main loop does not do so while the agent
// stops, and the stopped services are offered to living hosts.
func (a *Agent) anyRuns(jobs []*job) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.updateHosts(a.polledAt)
	return slices.ContainsFunc(jobs, func(j *job) bool { return j.proc != nil && !j.killed })
}
