package agent

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/contact"
	"ostor/internal/ops/fence"
)

// A needless fence is worse than a needless takeover, because a fenced host that was alive needs a
// new mount, or must even be powered on again. So a host that is lost on the network is fenced only
// if the mount confirms the loss:
//
//  1. The mount of this host must answer both before and after the test of rule 2.
//
//     Why: while the file system stalls, every host seems silent on the mount.
//
//  2. This host changes the directory of the lost host, and reads its heartbeats. On CephFS it also
//     changes the directories with the claims of that host's services. If any of this hangs, the
//     lost host blocks the file system, and is fenced.
//
//     Why the claims: for a while after each heartbeat, a host has no capability on its own
//     directory, so a change of that directory would not wait for it.
//
//  3. If nothing hangs, a host that has published new heartbeats as a proof of life (package
//     contact, rule 7) is not fenced. On CephFS, no host is fenced if nothing hangs.
//
//     Why: on CephFS, the client of that host is alive, or it blocks no takeover.
//
//  4. Right before the fence, a majority must still be unable to reach the host.
//
//  5. A host fences one other host at a time, and begins with the one that fell silent first.
//
//     Why: on CephFS, the first one may be what blocks the directory of the second one.

// Fencer cuts lost hosts off from the file system. IsReady and Client must not block.
type Fencer interface {
	// IsReady reports whether Fence is likely to work.
	IsReady() bool
	// Client returns the client of this host's mount, so that other hosts can fence it.
	Client() contact.CephClient
	Fence(ctx context.Context, t fence.Target) error
}

// Timeouts and pauses of fencing. Their unit is contact.Round, the interval of the calls with which
// agents look for lost hosts.
const (
	blockedAfter    = 4   // a call on the mount that takes this long counts as hanging
	askMountWithin  = 8   // if the check of the mount takes longer, other hosts may fence instead
	askAgainAfter   = 4   // the pause after a check of the mount that gave no verdict
	fenceLimit      = 120 // the timeout of Fencer.Fence
	fenceAgainAfter = 20  // after a failed fence, other hosts get this long to try
)

// fencing is the state of this host's fences. Agent.mu guards it.
type fencing struct {
	runs       bool          // a fence is under way
	stuckAt    time.Duration // when the running check of the mount counts as stuck; 0 = none runs
	unableTill time.Duration // before this time, the agent lets other hosts do the fencing
}

// isAble reports whether other hosts can leave a fence to this one.
func (f *fencing) isAble(now time.Duration) bool {
	isStuck := f.stuckAt != 0 && now >= f.stuckAt
	return !isStuck && now >= f.unableTill
}

// mountVerdict is what the mount says about a host that the network has lost.
type mountVerdict uint8

const (
	mountUnsure mountVerdict = iota // the mount stalls or fails, so the check must be repeated
	// mountHears means that the host needs no fence, because its mount is alive, or blocks no other
	// host.
	mountHears
	mountMisses // the mount confirms that the host is lost
)

// fence fences a host that is lost on the network, if the mount confirms the loss.
func (a *Agent) fence(ctx context.Context, loss contact.Loss) {
	defer a.changeFencing(func(f *fencing) {
		f.runs = false
		f.stuckAt = 0
	})

	// Go on only if the mount confirms the loss, and the host is still lost afterwards.
	switch a.askMount(ctx, loss) {
	case mountUnsure:
		a.leaveFencesToOthers(askAgainAfter)
		return
	case mountHears:
		a.log.Info("a lost host is not fenced, because its mount is alive or blocks nothing", logkey.Host,
			loss.Host.String())
		a.settleFence(loss)
		return
	case mountMisses:
	}
	target, isDue := a.fenceTarget(loss)
	if !isDue {
		return
	}

	// The check of the mount is over, so clear its deadline. The fence has a timeout of its own.
	a.changeFencing(func(f *fencing) { f.stuckAt = 0 })
	limited, cancel := context.WithTimeout(ctx, a.rounds(fenceLimit))
	defer cancel()
	if err := a.opts.Fencer.Fence(limited, target); err != nil {
		a.log.Error("cannot fence a lost host", logkey.Host, loss.Host.String(), "hostname", target.Name,
			logkey.Error, err)
		a.count(func(s *Stats) { s.FenceFailures++ })
		a.leaveFencesToOthers(fenceAgainAfter)
		return
	}
	a.log.Warn("fenced a lost host", logkey.Host, loss.Host.String(), "hostname", target.Name)
	a.count(func(s *Stats) { s.Fences++ })
	a.settleFence(loss)
	_, err := a.tryMount(ctx, func() error { return discovery.PublishFenced(a.opts.FS, loss.Host) })
	if err != nil {
		a.log.Warn("cannot record a fence for ostor status", logkey.Host, loss.Host.String(), logkey.Error, err)
	}
}

// changeFencing calls change with the state of this host's fences, under the agent's lock.
func (a *Agent) changeFencing(change func(*fencing)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.fencing)
}

// leaveFencesToOthers makes this host tell the others that it cannot fence, for the given number of
// rounds of package contact.
func (a *Agent) leaveFencesToOthers(rounds time.Duration) {
	a.changeFencing(func(f *fencing) { f.unableTill = a.now() + a.rounds(rounds) })
}

// settleFence records that a lost host needs no further attempts to fence it. It does nothing if
// the host has been heard meanwhile.
func (a *Agent) settleFence(loss contact.Loss) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.placement.hosts[loss.Host]; s != nil && s.isLost() {
		s.fenceSettled = true
	}
}

// rounds converts n rounds of package contact into a duration.
func (a *Agent) rounds(n time.Duration) time.Duration { return n * contact.Round(a.opts.Unit) }

// askMount checks whether the mount confirms the loss of a host, by rules 1 to 3 at the top of this
// file.
func (a *Agent) askMount(ctx context.Context, loss contact.Loss) mountVerdict {
	if !a.mountAnswers(ctx) {
		return mountUnsure
	}

	// Change the directories of the lost host, and read the number of its newest heartbeat.
	var newest uint64
	hangs, err := a.tryMount(ctx, func() (err error) {
		if err := a.touchDirectoriesOf(loss.Host); err != nil {
			return err
		}
		newest, err = discovery.LastHeartbeat(a.opts.FS, loss.Host)
		return err
	})

	// If the test hangs, that confirms the loss, but only if this host's mount still answers. If
	// nothing hangs, the lost host is not fenced if it has published a proof of life, or if the
	// mount is CephFS.
	switch {
	case err != nil, !a.mountAnswers(ctx):
		return mountUnsure
	case hangs:
		return mountMisses
	case newest >= loss.ProofFrom, fsbackend.OnCephFS(a.opts.FS):
		return mountHears
	}
	return mountMisses
}

// touchDirectoriesOf changes the directory of a host, and on CephFS also the directories with the
// claims of its services. These changes hang if the host blocks the file system (rule 2).
func (a *Agent) touchDirectoriesOf(host cluster.HostID) error {
	err := discovery.TouchHost(a.opts.FS, host, a.opts.Host)
	if err != nil || !fsbackend.OnCephFS(a.opts.FS) {
		return err
	}
	for _, running := range a.lastRunning(host) {
		if err := discovery.TouchClaims(a.opts.FS, running.Service, a.opts.Host); err != nil {
			return err
		}
	}
	return nil
}

// lastRunning returns the services in the last heartbeat of a host.
func (a *Agent) lastRunning(host cluster.HostID) []discovery.Running {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.placement.hosts[host]; s != nil {
		return s.beat.Running
	}
	return nil
}

// mountAnswers reports whether the file system quickly answers a call that no other host can block.
// The call may take half of the time after which tryMount reports a hang. mountAnswers returns only
// when the call has returned, so that calls do not pile up in a stall.
func (a *Agent) mountAnswers(ctx context.Context) bool {
	limit := a.rounds(blockedAfter) / 2
	begin := a.now()
	var err error
	if fsbackend.OnCephFS(a.opts.FS) {
		err = discovery.PingMetadataServer(a.opts.FS)
	} else {
		err = discovery.TouchHost(a.opts.FS, a.opts.Host, a.opts.Host)
	}
	return err == nil && ctx.Err() == nil && a.now()-begin < limit
}

// tryMount calls do in a goroutine, and reports whether the call hangs. After a hang, the goroutine
// goes on until the mount answers.
func (a *Agent) tryMount(ctx context.Context, do func() error) (hangs bool, err error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		return false, err
	case <-ctx.Done():
		return false, ctx.Err()
	case <-time.After(a.rounds(blockedAfter)):
	}
	// If this process has paused, the timer may have expired although the call has returned.
	if len(done) > 0 {
		return false, <-done
	}
	return true, nil
}

// fenceTarget describes a lost host for the Fencer. isDue says whether the host is still lost, and
// this host should still fence it (rule 4 at the top of this file).
func (a *Agent) fenceTarget(loss contact.Loss) (t fence.Target, isDue bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.placement.hosts[loss.Host]
	if s == nil || !s.isLost() || len(s.beat.Addresses) == 0 {
		return t, false
	}
	t = fence.Target{Host: loss.Host, Name: s.beat.Hostname, Client: loss.Client}
	// The address stays empty for a unix socket, which has no host part.
	t.Address, _, _ = net.SplitHostPort(strings.TrimPrefix(s.beat.Addresses[0], "tcp:"))
	return t, slices.Contains(a.contacts.Losses(a.now(), a.contactReportLocked()), loss)
}
