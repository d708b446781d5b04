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
// deleted. So an agent looks at silent hosts only now and then. One of the agents removes the
// directories that nobody needs any more.

const (
	// quietLooks is the number of looks in which the directory of a silent host is listed once. It
	// is a prime number, so that the other periods of a look don't meet it.
	quietLooks = 61
	// forgetAfter is how long an agent must have seen no heartbeat of a host before it removes the
	// host's directory. It does not depend on clocks.
	forgetAfter = time.Hour
	// forgetAtOnce is how many hosts one look forgets.
	forgetAtOnce = 16
)

// silence is a host that has published no heartbeat since a time.
type silence struct {
	since time.Duration
	seq   uint64 // of its newest heartbeat; 0 = none
}

// skips reports whether this look can leave out a host: it is silent for long, and has no new sign
// of life. Its directory is still listed now and then, because a sign can be missing.
func (l *looker) skips(begin, unit time.Duration, h cluster.HostID, sign discovery.Sign) bool {
	s, known := l.silent[h]
	return known && sign.Seq <= s.seq && begin-s.since >= 2*suspectAfter*unit &&
		(uint64(l.looks)+uint64(h))%quietLooks != 0
}

// heard notes the newest heartbeat of a host.
func (l *looker) heard(begin time.Duration, h cluster.HostID, seq uint64) {
	if s, known := l.silent[h]; !known || s.seq != seq {
		l.silent[h] = silence{begin, seq}
	}
}

// dropRemoved forgets what this agent knows about hosts whose directories were removed. When such a
// host comes back, the numbers of its heartbeats can be lower.
func (l *looker) dropRemoved(a *Agent, begin time.Duration, hosts []cluster.HostID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for h, s := range l.silent {
		if _, found := slices.BinarySearch(hosts, h); !found && begin-s.since >= 2*suspectAfter*a.opts.Unit {
			delete(l.silent, h)
			delete(a.placement.hosts, h)
		}
	}
}

// forgetHosts removes the directories of hosts that are gone. Only the living host with the lowest
// id does that. A host is gone when it
//
//   - has left in order, never had an agent, was replaced, or is silent for survey.GoneAfter,
//     until which ReadHealth reports it;
//   - is not the last owner of a service, unless it has released the service: otherwise a later
//     boot can prove that the owner has ended;
//   - is not in the configuration of the cluster.
//
// A host that was only frozen or disconnected makes its directory again.
func (l *looker) forgetHosts(a *Agent, begin time.Duration, services []serviceState) {
	if l.looks%quietLooks != 0 {
		return
	}
	owners := map[cluster.HostID]bool{a.opts.Host: true}
	for _, s := range services {
		if !s.released {
			owners[s.host] = true
		}
	}
	a.mu.Lock()
	living := a.placement.living()
	beats := []discovery.Heartbeat{a.last}
	for _, h := range a.placement.hosts {
		beats = append(beats, h.beat)
	}
	var gone []cluster.HostID
	for h, s := range l.silent {
		if begin-s.since < forgetAfter || owners[h] || slices.Contains(living, h) {
			continue
		}
		if l.plan != nil {
			if _, planned := l.plan.Host(h); planned {
				continue
			}
		}
		last := a.placement.hosts[h]
		if last == nil || last.beat.Leaving || time.Since(last.beat.Wall) >= survey.GoneAfter {
			gone = append(gone, h)
		} else if survey.IsReplaced(&last.beat, beats) {
			gone = slices.Insert(gone, 0, h) // before its successor, which is the only evidence
		}
	}
	a.mu.Unlock()
	if len(living) == 0 || living[0] != a.opts.Host {
		return
	}
	for _, h := range gone[:min(len(gone), forgetAtOnce)] {
		if err := discovery.ForgetHost(l.fs, h); err != nil {
			a.log.Warn("cannot remove the directory of a host that is gone", logkey.Host, h.String(), logkey.Error, err)
			return
		}
		a.log.Info("host forgotten: it is gone, and its directory was removed", logkey.Host, h.String())
	}
}

// Forget does at once what forgetHosts does after survey.GoneAfter, under the same conditions. It
// takes the id or the name of a host, and returns the last heartbeats: pods that have replaced each
// other are several hosts with one name. It waits for a heartbeat first, because clocks may differ.
func Forget(ctx context.Context, fsys fsbackend.FS, host string, wait time.Duration) ([]discovery.Heartbeat, error) {
	hosts, err := survey.ReadHosts(fsys, time.Now())
	if err != nil {
		return nil, err
	}
	id, _ := cluster.ParseID(host) // it may be a name
	hosts = slices.DeleteFunc(hosts, func(h *survey.Host) bool {
		return uint64(h.Host) != id && (host == "" || h.Hostname != host)
	})
	if len(hosts) == 0 {
		return nil, fault.New(fault.NotFound, "there is no host %s, or it has left: see ostor status", host)
	}
	for _, h := range hosts {
		if h.Silent {
			wait = max(wait, untilDropped(&h.Heartbeat))
		}
	}
	if err := survey.LookTwice(ctx, fsys, hosts, time.Now(), wait); err != nil {
		return nil, err
	}
	plan, err := discovery.LoadConfiguration(fsys)
	if errors.Is(err, fault.NotFound) {
		plan = &configuration.State{}
	} else if err != nil {
		return nil, err
	}
	l := newLooker(fsys)
	services, err := l.services()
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

// ForgetGone is Forget for a caller who knows that a host owns no service, and who takes it out of
// the configuration. The host may also have left in order.
func ForgetGone(ctx context.Context, fsys fsbackend.FS, host cluster.HostID) error {
	last, _, err := discovery.LastCompleteHeartbeat(fsys, host)
	if err != nil {
		return err
	}
	if err := pause.For(ctx, untilDropped(&last)); err != nil {
		return err
	}
	now, _, err := discovery.LastCompleteHeartbeat(fsys, host)
	if err != nil {
		return err
	}
	if now.Seq > last.Seq {
		return fault.New(fault.Precondition, "host %s sends heartbeats again: run ostor cluster join or ostor cluster "+
			"leave there", now.Hostname)
	}
	return discovery.ForgetHost(fsys, host)
}

// untilDropped returns how long the directory of a silent host must still stay. With any profile,
// dropRemoved must act before the host can come back.
func untilDropped(last *discovery.Heartbeat) time.Duration {
	return max((2*suspectAfter+1)*lease.Safe.N-max(time.Since(last.Wall), 0), 0)
}
