package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// quickRetries is the number of times that a failed heartbeat is retried after only N/2. After the
// usual interval of 2N, the retry would arrive just when the other hosts suspect this host. Four
// quick retries fill one usual interval.
const quickRetries = 4

// publishHeartbeats publishes a heartbeat every 2N and soon after each change. When ctx ends, it
// publishes a last heartbeat, which says that the host leaves.
func (a *Agent) publishHeartbeats(ctx context.Context) {
	// seq is the number of the last heartbeat, which publish advances.
	var seq uint64
	failures := 0 // consecutive failures
	for leaving := false; ; {
		pace := a.pace() // N, or less if another host may need more frequent heartbeats
		wait := 2 * pace
		begin := a.now()
		if err := a.publish(&seq, leaving); err == nil {
			failures = 0
			// The next heartbeat follows at once if this one took so long to write that it is stale
			// already, or if this host must prove that it lives to hosts that may not hear it.
			isOld := a.now()-begin >= longGap*a.opts.Unit
			if isOld || a.owesProof() {
				wait = 0
			}
		} else {
			failures++
			if failures <= quickRetries {
				wait = pace / 2
			}
			a.count(func(s *Stats) { s.HeartbeatFailures++ })
			a.log.Warn("cannot publish a heartbeat", logkey.Error, err)
		}
		if leaving {
			return
		}

		// Wait until the next heartbeat is due, or until somebody asks for one.
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			leaving = true
		case <-timer.C:
		case <-a.beatNow:
		case <-a.beat:
			// Wait a moment, so that one heartbeat reports several changes in quick succession.
			if pause.For(ctx, pace/4) != nil {
				leaving = true
			}
		}
		timer.Stop()
	}
}

// owesProof reports whether this host must publish further heartbeats at once, to prove that it
// lives to hosts that may not hear it over the network.
func (a *Agent) owesProof() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.begun < a.proofUpTo
}

// publish writes the next heartbeat. *seq is the number of the last heartbeat, or 0 if that number
// must be read from the mount.
func (a *Agent) publish(seq *uint64, leaving bool) error {
	if *seq == 0 {
		last, err := discovery.LastHeartbeat(a.opts.FS, a.opts.Host)
		if err != nil {
			return err
		}
		*seq = last
		if last == 0 {
			// The host may have had heartbeats before its directory was removed, and other hosts
			// may still know their numbers. So begin at the current Unix time, which is higher than
			// those numbers.
			*seq = uint64(max(0, time.Now().Unix()))
		}
	}

	h := a.report()
	*seq++
	h.Seq = *seq
	h.Leaving = leaving
	a.mu.Lock()
	// a.begun is the number of the newest heartbeat whose writing has begun.
	a.begun = h.Seq
	// Since is the number of the first heartbeat that had the same content as this one.
	h.Since = h.Seq
	if h.SameAs(&a.last) {
		h.Since = a.last.Since
	}
	a.mu.Unlock()

	// A write that fails or is slow hints at a stall. The other hosts then get more time before
	// they are suspected.
	begin := a.now()
	err := discovery.PublishHeartbeat(a.opts.FS, h)
	a.mu.Lock()
	a.placement.noteHeartbeat(a.now(), err)
	a.placement.noteSlowHeartbeat(a.now(), a.now()-begin)
	a.mu.Unlock()
	if err != nil {
		// If the file exists, another agent runs on this host, so read the last number anew.
		if errors.Is(err, fault.Exists) {
			*seq = 0
		}
		return err
	}

	a.mu.Lock()
	a.stats.Heartbeats++
	// Wake the main loop if its decisions were waiting for this heartbeat: the agent's first one,
	// or one that it needs before it may suspect another host.
	if a.last.Seq == 0 || a.placement.needsHeartbeat(begin) {
		pause.Wake(a.wake)
	}
	a.last = h
	a.lastAt = begin
	a.placement.hear(begin, h)
	a.mu.Unlock()
	return a.publishUnreachable(h.Seq)
}

// report returns the content of this host's next heartbeat, still without a sequence number.
func (a *Agent) report() discovery.Heartbeat {
	a.mu.Lock()
	defer a.mu.Unlock()
	h := discovery.Heartbeat{
		Host:      a.opts.Host,
		Boot:      a.opts.Boot,
		Wall:      time.Now().UTC().Truncate(time.Millisecond),
		Hostname:  a.opts.Hostname,
		Addresses: a.opts.Addresses,
		Trouble:   a.troubleLocked(),
		Unit:      a.opts.Unit,
	}
	// Services that are stopping are listed too, because no other host should claim them yet.
	for id, j := range a.jobs {
		r := discovery.Running{Service: id, Condition: a.conditionLocked(j), Restarts: j.restarts, Address: j.address}
		if j.serving {
			r.Uptime = (a.now() - j.since).Truncate(time.Second)
		}
		h.Running = append(h.Running, r)
	}
	slices.SortFunc(h.Running, func(x, y discovery.Running) int { return cmp.Compare(x.Service, y.Service) })
	return h
}

// pollOften reads the heartbeats and claims on the mount every N/2, and pings the hosts that are
// late.
func (a *Agent) pollOften(ctx context.Context) {
	p := newPoller(a.opts.FS)
	p.lost = func(id cluster.ServiceID, err error) {
		a.log.Error("the directory of a service is lost: it cannot run on any host", logkey.Service,
			id.String(), logkey.Error, err)
	}
	for ctx.Err() == nil {
		begin := a.now()
		services, err := p.poll(a, begin)
		a.mu.Lock()
		if err == nil {
			a.services = services
			a.polledAt = begin
			a.setPlanLocked(p.plan)
		} else {
			a.stats.LookFailures++
			a.log.Warn("cannot read the states of hosts and services", logkey.Error, err)
		}
		// After a slow poll the result may be stale already, so poll again at once.
		if err == nil && a.now()-begin >= longGap*a.opts.Unit {
			pause.Wake(a.pollNow)
		}
		ask := a.placement.hostsToPing(a.now())
		a.mu.Unlock()
		pause.Wake(a.wake)
		a.ping(ctx, ask)
		select {
		case <-ctx.Done():
		case <-a.pollNow:
		case <-time.After(a.opts.Unit / 2):
		}
	}
}

// ping asks several hosts for their last heartbeat at the same time. It takes at most N/2.
func (a *Agent) ping(ctx context.Context, hosts []discovery.Heartbeat) {
	if a.opts.Ping == nil || len(hosts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.opts.Unit/2)
	defer cancel()
	done := make(chan struct{}, len(hosts))
	for _, last := range hosts {
		go func() {
			defer func() { done <- struct{}{} }()
			h, err := a.opts.Ping(ctx, last)
			if err != nil || h.Host != last.Host {
				return
			}
			// Compare the answer with the newest heartbeat that the mount shows of that host.
			seqOnMount, err := discovery.LastHeartbeat(a.opts.FS, h.Host)
			a.mu.Lock()
			defer a.mu.Unlock()
			a.placement.hear(a.now(), h)
			// The field "asked" records that the host has answered a ping at least once.
			a.placement.hosts[h.Host].asked = true
			// If the mount lacks a heartbeat that the host has published, it shows new files late.
			if err == nil && seqOnMount < h.Seq {
				a.noteLateNameLocked(h.Host, fmt.Sprintf("heartbeat %d", h.Seq))
			}
		}()
	}
	for range hosts {
		<-done
	}
}

// listEvery is the number of polls after which the agent lists all volumes and services again, even
// if no volume seems to have changed.
const listEvery = 16

// poller reads the states of services from the mount. Only one goroutine may use it.
//
// The cost of a poll does not depend on the number of services. A poll reads the state of a service
// only while no living host runs the service, because only then may a host take it. Besides, each
// poll reads the state of one running service, in rotation. The services themselves are listed only
// when a volume has changed.
type poller struct {
	fs       fsbackend.FS
	changes  *discovery.Changes
	polls    int
	listed   bool                                    // ids and volumeOf are up to date
	plan     *configuration.State                    // the cluster's configuration; nil if it has none
	ids      []cluster.ServiceID                     // the services of all volumes, ascending
	volumeOf map[cluster.ServiceID]cluster.ServiceID // the volume of each service, which never changes
	known    map[cluster.ServiceID]lease.Status      // the result of the last read of each service's claims
	silent   map[cluster.HostID]silence              // since when each other host has had no new heartbeat
	reported map[cluster.ServiceID]bool              // services whose lost directory was reported
	// The function "lost" is called once for each service whose directory has lost its files. The
	// function may be nil.
	lost func(id cluster.ServiceID, err error)
	// runs reports whether a living host runs a service, according to the heartbeats and to the
	// last known state of its claims. If runs is nil, every poll reads the states of all services.
	runs func(id cluster.ServiceID, known lease.Status) bool
}

func newPoller(fs fsbackend.FS) poller {
	return poller{fs: fs, changes: discovery.NewChanges(fs), volumeOf: map[cluster.ServiceID]cluster.ServiceID{},
		silent: map[cluster.HostID]silence{}, known: map[cluster.ServiceID]lease.Status{},
		reported: map[cluster.ServiceID]bool{}}
}

// poll reads the new heartbeats of other hosts into the agent a, and returns the states of all
// services. begin is when this poll began.
func (p *poller) poll(a *Agent, begin time.Duration) ([]serviceState, error) {
	hosts, err := discovery.Hosts(p.fs)
	if err != nil {
		return nil, err
	}
	alive, err := discovery.Alive(p.fs)
	if err != nil {
		return nil, err
	}
	p.dropRemoved(a, begin, hosts)

	// Read the heartbeat, the unit of time and the report of unreachable hosts of each other host.
	for _, h := range hosts {
		if h == a.opts.Host || p.skips(begin, a.opts.Unit, h, alive[h]) {
			continue
		}
		seq, err := a.hear(h, alive[h])
		if err != nil {
			return nil, err
		}
		p.heard(begin, h, seq)
		a.hearUnit(h, alive[h])
		a.hearUnreachable(h, alive[h])
	}

	// Read the claims, except those of the services that a living host runs.
	p.runs = func(id cluster.ServiceID, known lease.Status) bool { return a.isRunning(begin, id, known) }
	services, err := p.services()
	if err == nil {
		p.forgetHosts(a, begin, services)
	}
	return services, err
}

// isRunning reports whether a living host runs a service whose last known state is s. polledAt is
// the time when the current poll began.
func (a *Agent) isRunning(polledAt time.Duration, id cluster.ServiceID, s lease.Status) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if j := a.jobs[id]; j != nil {
		return j.proc != nil && j.serving && j.stopping == 0
	}
	return !s.Released && a.placement.runsElsewhere(polledAt, cluster.HostID(s.Host), id)
}

// services returns the state of every service of every volume, ascending by id. Without an error,
// the slice is never nil.
func (p *poller) services() ([]serviceState, error) {
	if err := p.list(); err != nil {
		return nil, err
	}
	p.polls++
	all := make([]serviceState, 0, len(p.ids))
	for i, id := range p.ids {
		// Begin with the claims as they were last read. While a living host runs the service, they
		// need not be read again.
		s, known := p.known[id]
		running := known && p.runs != nil && p.runs(id, s)
		// Each poll also rereads the claims of one running service, in rotation.
		isSpotCheck := i == p.polls%len(p.ids)
		if !running || isSpotCheck {
			var err error
			s, err = lease.ReadStatus(p.fs, discovery.ServiceDir(id), s)
			// The directory is gone, so the next poll must list the services again.
			if errors.Is(err, fault.NotFound) {
				p.listed = false
				continue
			}
			if err != nil {
				return nil, err
			}
			p.known[id] = s
		}
		all = append(all, serviceState{
			id:         id,
			generation: cluster.Generation(s.Generation),
			host:       cluster.HostID(s.Host),
			released:   s.Released,
			unit:       s.Profile.N,
			running:    running,
		})
	}
	return all, nil
}

// list rereads the configuration and lists the services of all volumes, if they may have changed
// since the last call.
func (p *poller) list() error {
	changed, newPlan, err := p.changes.Next()
	if err != nil {
		return err
	}
	isRefreshDue := p.polls%listEvery == 0
	if newPlan || isRefreshDue {
		if err := p.readPlan(); err != nil {
			return err
		}
	}
	// p.listed says whether the list of services, p.ids, is up to date.
	if changed || isRefreshDue {
		p.listed = false
	}
	if p.listed {
		return nil
	}

	// Keep the name servers and object servers that still belong to an existing volume.
	volumes, err := discovery.Volumes(p.fs)
	if err != nil {
		return err
	}
	ids, err := discovery.Services(p.fs)
	if err != nil {
		return err
	}
	removed, err := p.removed(volumes)
	if err != nil {
		return err
	}
	p.ids = p.ids[:0]
	for _, id := range ids {
		isServer := id.Type() == cluster.TypeName || id.Type() == cluster.TypeObject
		if removed[id] || !isServer {
			continue
		}
		if _, ok := p.volumeOf[id]; !ok {
			v, err := discovery.VolumeOf(p.fs, id)
			if err != nil {
				p.reportLost(id)
				continue
			}
			p.volumeOf[id] = v
		}
		if _, ok := slices.BinarySearch(volumes, p.volumeOf[id]); ok {
			p.ids = append(p.ids, id)
		}
	}
	p.listed = true
	return nil
}

// removed returns the services that were removed from their volumes. Their directories may still
// exist.
func (p *poller) removed(volumes []cluster.ServiceID) (map[cluster.ServiceID]bool, error) {
	all := map[cluster.ServiceID]bool{}
	for _, v := range volumes {
		left, err := discovery.Left(p.fs, v)
		if err != nil {
			return nil, err
		}
		for _, id := range left {
			all[id] = true
		}
	}
	return all, nil
}

// readPlan reads the configuration of the cluster. If the configuration is missing, damaged or in
// an unsupported format, the last good one stays in use.
func (p *poller) readPlan() error {
	plan, err := discovery.LoadConfiguration(p.fs)
	switch {
	case err == nil:
		p.plan = plan
	case !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported):
		return err
	}
	return nil
}

// reportLost calls p.lost if the directory of a service has lost its files. It does so once for
// each service, and not for a service that is just being created.
func (p *poller) reportLost(id cluster.ServiceID) {
	if p.lost == nil || p.reported[id] {
		return
	}
	if _, err := discovery.CheckFiles(p.fs, id); errors.Is(err, fault.Precondition) {
		p.reported[id] = true
		p.lost(id, err)
	}
}

// hear reads the newest heartbeat of another host, unless this agent knows it already. It returns
// the number of the newest known heartbeat. An unreadable heartbeat does not count as a sign of
// life, unless a newer ostor wrote it. An error means that this host cannot read the mount, and
// says nothing about the other host.
//
// sign is the host's sign of life. When it shows a new heartbeat with unchanged content, hear reads
// no file. hear lists the host's own directory when the sign is missing, or shows no new heartbeat
// although one is due. So a missing sign can't make a living host suspected.
func (a *Agent) hear(h cluster.HostID, sign discovery.SignOfLife) (newest uint64, err error) {
	a.mu.Lock()
	// "known" is the newest known heartbeat of the host, and "late" says that the next one is due.
	known, late := a.placement.lastOf(a.now(), h)
	// A new heartbeat with the known content differs only in its number, so it need not be read.
	// The field Since is the number of the first heartbeat that had the same content.
	hasSameContent := sign.Since == known.Since
	if sign.Seq > known.Seq && hasSameContent {
		known.Seq = sign.Seq
		a.placement.hear(a.now(), known)
		late = false
	}
	a.mu.Unlock()

	// Find the number of the newest heartbeat.
	seq := sign.Seq
	signIsMissing := seq == 0
	signIsStale := seq <= known.Seq && late
	if signIsMissing || signIsStale {
		seq, err = discovery.LastHeartbeat(a.opts.FS, h)
		if err != nil {
			return known.Seq, err
		}
	}
	if seq <= known.Seq {
		return known.Seq, nil
	}

	b, err := discovery.ReadHeartbeat(a.opts.FS, h, seq)
	if fault.IsNewer(err) {
		// A newer ostor wrote the heartbeat, so the host lives and keeps its services. Setting
		// Trouble keeps further services away from the host, and makes the log say why.
		b = known
		b.Host = h
		b.Seq = seq
		b.Leaving = false
		b.Trouble = err.Error()
		err = nil
	}
	if err != nil {
		a.log.Debug("cannot read a heartbeat", logkey.Host, h.String(), logkey.Error, err)
		return known.Seq, nil
	}
	// The field Since is not in the heartbeat's file, but only in the sign of life.
	if seq == sign.Seq {
		b.Since = sign.Since
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placement.hear(a.now(), b)
	return b.Seq, nil
}
