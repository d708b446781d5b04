package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/survey"
	"ostor/internal/observe/logkey"
)

// In Kubernetes each new pod is a new host, and its directory on the mount stays when the pod is
// deleted. So an agent polls silent hosts only now and then. One of the agents removes the
// directories that nobody needs any more.

const (
	// quietPolls is the number of polls between two listings of a silent host's directory. It is a
	// prime number, so that these listings do not coincide with other periodic work of a poll.
	quietPolls = 61
	// forgetAfter is how long an agent must have seen no heartbeat of a host before it removes the
	// host's directory. The agent measures this time itself, so the clocks of the hosts may differ.
	forgetAfter = time.Hour
	// forgetAtOnce is the most hosts whose directories one poll removes.
	forgetAtOnce = 16
)

// silence records since when a host has published no new heartbeat.
type silence struct {
	since time.Duration
	seq   uint64 // the number of the host's newest heartbeat; 0 = none
}

// skips reports whether this poll can leave out a host, because the host has been silent for long
// and its sign of life shows nothing new. The host's directory is still listed now and then,
// because the sign can be missing. begin is when the poll began.
func (p *poller) skips(begin, unit time.Duration, h cluster.HostID, sign discovery.SignOfLife) bool {
	s, known := p.silent[h]
	if !known || sign.Seq > s.seq {
		return false
	}
	isLongSilent := begin-s.since >= 2*suspectAfter*unit
	// Adding the host's id spreads the listings of different hosts over different polls.
	isListingDue := (uint64(p.polls)+uint64(h))%quietPolls == 0
	return isLongSilent && !isListingDue
}

// heard records the number of a host's newest heartbeat. A new number restarts the host's silence.
func (p *poller) heard(begin time.Duration, h cluster.HostID, seq uint64) {
	if s, known := p.silent[h]; !known || s.seq != seq {
		p.silent[h] = silence{begin, seq}
	}
}

// dropRemoved forgets what this agent knows about long-silent hosts whose directories were removed.
// That is necessary because such a host can come back with lower heartbeat numbers. hosts has the
// hosts that still have a directory, ascending.
func (p *poller) dropRemoved(a *Agent, begin time.Duration, hosts []cluster.HostID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for h, s := range p.silent {
		// A host counts as long silent after twice the time after which it is suspected.
		if _, found := slices.BinarySearch(hosts, h); !found && begin-s.since >= 2*suspectAfter*a.opts.Unit {
			delete(p.silent, h)
			delete(a.placement.hosts, h)
		}
	}
}

// forgetHosts removes the directories of hosts that are gone. Only the living host with the lowest
// id does that. A host is gone when all of these conditions hold:
//
//   - It has left cleanly, never had an agent, was replaced, or has been silent for
//     survey.GoneAfter. Until then, ReadHealth reports the silent host.
//   - It is not the last owner of a service, or it has released the service. The directory of an
//     owner stays, because a later boot of the host can prove that the owner has ended.
//   - It is not in the configuration of the cluster.
//
// A host that was only frozen or disconnected makes its directory again.
func (p *poller) forgetHosts(a *Agent, begin time.Duration, services []serviceState) {
	// Do this work only in one of every quietPolls polls.
	if p.polls%quietPolls != 0 {
		return
	}
	// The set "owners" has the hosts that own a service, and this host, whose directory stays too.
	owners := map[cluster.HostID]bool{a.opts.Host: true}
	for _, s := range services {
		if !s.released {
			owners[s.host] = true
		}
	}

	// Find the hosts that are gone. The heartbeats of all hosts show which ones were replaced.
	a.mu.Lock()
	living := a.placement.living()
	beats := []discovery.Heartbeat{a.last}
	for _, h := range a.placement.hosts {
		beats = append(beats, h.beat)
	}
	var gone []cluster.HostID
	for h, s := range p.silent {
		// Skip a host whose silence is still short when the poll begins, that owns a service, or
		// that lives.
		if begin-s.since < forgetAfter || owners[h] || slices.Contains(living, h) {
			continue
		}
		if p.plan != nil {
			if _, planned := p.plan.Host(h); planned {
				continue
			}
		}
		// "last" is nil if this agent has never seen a heartbeat of the host.
		last := a.placement.hosts[h]
		if last == nil || last.beat.Leaving || time.Since(last.beat.Wall) >= survey.GoneAfter {
			gone = append(gone, h)
		} else if survey.IsReplaced(&last.beat, beats) {
			// Remove a replaced host before its successor, which is the only evidence of the
			// replacement.
			gone = slices.Insert(gone, 0, h)
		}
	}
	a.mu.Unlock()

	// Only the living host with the lowest id removes the directories.
	if len(living) == 0 || living[0] != a.opts.Host {
		return
	}
	for _, h := range gone[:min(len(gone), forgetAtOnce)] {
		if err := discovery.ForgetHost(p.fs, h); err != nil {
			a.log.Warn("cannot remove the directory of a host that is gone", logkey.Host, h.String(), logkey.Error, err)
			return
		}
		a.log.Info("host forgotten: it is gone, and its directory was removed", logkey.Host, h.String())
	}
}

// Forget removes the directory of a silent host at once. Agents do the same after survey.GoneAfter,
// under the same conditions. host is an id or a name. One name can match several hosts, because
// pods that have replaced each other share their name. Forget returns the last heartbeats of all
// removed hosts.
//
// It first waits to see whether the host sends a new heartbeat, because clocks may differ.
func Forget(ctx context.Context, fsys fsbackend.FS, host string, wait time.Duration) ([]discovery.Heartbeat, error) {
	hosts, err := survey.ReadHosts(fsys, time.Now())
	if err != nil {
		return nil, err
	}
	// The argument "host" is an id or a name. For a name, the id stays 0.
	id, _ := cluster.ParseID(host)
	hosts = slices.DeleteFunc(hosts, func(h *survey.Host) bool {
		hasID := uint64(h.Host) == id
		hasName := host != "" && h.Hostname == host
		return !hasID && !hasName
	})
	if len(hosts) == 0 {
		return nil, fault.New(fault.NotFound, "there is no host %s, or it has left: see ostor status", host)
	}

	// Wait to see whether the hosts send new heartbeats. Wait at least until all agents can forget
	// the silent hosts (see untilDropped).
	for _, h := range hosts {
		if h.Silent {
			wait = max(wait, untilDropped(&h.Heartbeat))
		}
	}
	if err := survey.ConfirmSilence(ctx, fsys, hosts, time.Now(), wait); err != nil {
		return nil, err
	}

	// Remove nothing if one of the hosts is configured, is alive, or owns a service.
	plan, err := discovery.LoadConfiguration(fsys)
	if errors.Is(err, fault.NotFound) {
		plan = &configuration.State{}
	} else if err != nil {
		return nil, err
	}
	p := newPoller(fsys)
	services, err := p.services()
	if err != nil {
		return nil, err
	}
	for _, h := range hosts {
		if _, planned := plan.Host(h.Host); planned {
			return nil, fault.New(fault.Precondition, "host %s is in the configuration: remove it without DIR", host)
		}
		if !h.Silent {
			return nil, fault.New(fault.Precondition, "host %s sends heartbeats: stop ostor there", host)
		}
		for _, s := range services {
			if s.host == h.Host && !s.released {
				return nil, fault.New(fault.Precondition, "host %s still owns service %s: try again when the agent of "+
					"another host has taken it", host, s.id)
			}
		}
	}

	var beats []discovery.Heartbeat
	for _, h := range hosts {
		if err := discovery.ForgetHost(fsys, h.Host); err != nil {
			return nil, err
		}
		beats = append(beats, h.Heartbeat)
	}
	return beats, nil
}

// ForgetGone is like Forget, for a caller who knows that the host owns no service, and who takes
// the host out of the configuration. Unlike Forget, it also accepts a host that has left cleanly.
func ForgetGone(ctx context.Context, fsys fsbackend.FS, host cluster.HostID) error {
	last, _, err := discovery.LastCompleteHeartbeat(fsys, host)
	if err != nil {
		return err
	}

	// Wait until the host has been silent for long enough that all agents can forget it (see
	// untilDropped). Then check that it has stayed silent.
	if err := pause.For(ctx, untilDropped(&last)); err != nil {
		return err
	}
	newest, _, err := discovery.LastCompleteHeartbeat(fsys, host)
	if err != nil {
		return err
	}
	if newest.Seq > last.Seq {
		return fault.New(fault.Precondition, "host %s sends heartbeats again: run ostor cluster join or ostor cluster "+
			"leave there", newest.Hostname)
	}
	return discovery.ForgetHost(fsys, host)
}

// untilDropped returns how much longer the directory of a silent host must stay. After that time
// the host has been silent for so long that every agent, with any profile, drops its state
// (dropRemoved) as soon as the directory is gone. This must happen before the host can come back.
func untilDropped(last *discovery.Heartbeat) time.Duration {
	// dropRemoved needs a silence of 2*suspectAfter units. Add one unit, and assume the slow
	// profile.
	needed := (2*suspectAfter + 1) * lease.Safe.N
	silentFor := max(time.Since(last.Wall), 0)
	return max(needed-silentFor, 0)
}
