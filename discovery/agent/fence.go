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

// A fence is worse than a takeover, because a host that was alive needs a new mount, or even its
// power back. So a host that the network has lost is fenced only if the mount agrees:
//
//  1. The mount of this host answers before and after the next step.
//
//     Why: in a stall of the file system, every host seems silent there.
//
//  2. This host changes the directory of the lost host, and reads its heartbeats. On CephFS it also
//     changes the directories with the claims of that host's services. If any of this hangs, the
//     lost host blocks the file system, and is fenced.
//
//     Why the claims: after each heartbeat, a host has no hold on its own directory for a while.
//
//  3. If it does not hang, a host that has published its proof is not fenced. On CephFS no host is
//     fenced then.
//
//     Why: on CephFS, the client of that host is alive, or it blocks no takeover.
//
//  4. The majority must still miss the host at the last moment.
//
//  5. A host fences one other host at a time, and begins with the one that fell silent first.
//
//     Why: on CephFS, the first one may be what blocks the directory of the second one.

// Fencer cuts lost hosts off. IsReady and Client must not wait.
type Fencer interface {
	// IsReady reports whether Fence is likely to work.
	IsReady() bool
	// Client returns the client of this host's mount, so that other hosts can fence it.
	Client() contact.CephClient
	Fence(ctx context.Context, t fence.Target) error
}

// Times of a fence, in rounds of package contact.
const (
	blockedAfter    = 4   // a call on the mount that takes so long hangs
	askMountWithin  = 8   // if rules 1 to 3 take longer, this host leaves the fence to others
	askAgainAfter   = 4   // the pause before the mount is asked again
	fenceLimit      = 120 // for Fencer.Fence
	fenceAgainAfter = 20  // after a failure, other hosts get so long for their tries
)

// fencing is the state of this host's fences. Agent.mu guards it.
type fencing struct {
	runs       bool          // a fence is under way
	stuckAt    time.Duration // the mount should have answered that fence by then; 0 = it has
	unableTill time.Duration // the last fence has failed, so other hosts should try
}

// isAble reports whether other hosts can leave a fence to this one.
func (f *fencing) isAble(now time.Duration) bool {
	isStuck := f.stuckAt != 0 && now >= f.stuckAt
	return !isStuck && now >= f.unableTill
}

// mountVerdict is what the mount says about a host that the network has lost.
type mountVerdict uint8

const (
	mountUnsure mountVerdict = iota // it stalls or fails, so ask again
	mountHears
	mountMisses
)

// fence fences a lost host, if the mount agrees.
func (a *Agent) fence(ctx context.Context, loss contact.Loss) {
	defer a.changeFencing(func(f *fencing) {
		f.runs = false
		f.stuckAt = 0
	})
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

func (a *Agent) changeFencing(change func(*fencing)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.fencing)
}

func (a *Agent) leaveFencesToOthers(rounds time.Duration) {
	a.changeFencing(func(f *fencing) { f.unableTill = a.now() + a.rounds(rounds) })
}

// settleFence ends the tries to fence a host, unless it has been heard meanwhile.
func (a *Agent) settleFence(loss contact.Loss) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.placement.hosts[loss.Host]; s != nil && s.isLost() {
		s.fenceSettled = true
	}
}

func (a *Agent) rounds(n time.Duration) time.Duration { return n * contact.Round(a.opts.Unit) }

// askMount applies rules 1 to 3.
func (a *Agent) askMount(ctx context.Context, loss contact.Loss) mountVerdict {
	if !a.mountAnswers(ctx) {
		return mountUnsure
	}
	var newest uint64
	hangs, err := a.tryMount(ctx, func() (err error) {
		if err := a.touchDirectoriesOf(loss.Host); err != nil {
			return err
		}
		newest, err = discovery.LastHeartbeat(a.opts.FS, loss.Host)
		return err
	})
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

// touchDirectoriesOf makes the changes of rule 2.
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

// mountAnswers reports whether the file system answers a call that no other host can block. It
// returns only when that call has returned, so that calls do not pile up in a stall.
func (a *Agent) mountAnswers(ctx context.Context) bool {
	begin := a.now()
	var err error
	if fsbackend.OnCephFS(a.opts.FS) {
		err = discovery.PingMetadataServer(a.opts.FS)
	} else {
		err = discovery.TouchHost(a.opts.FS, a.opts.Host, a.opts.Host)
	}
	return err == nil && ctx.Err() == nil && a.now()-begin < a.rounds(blockedAfter)/2
}

// tryMount calls do, and reports whether it hangs. Its goroutine ends when the mount answers.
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
	if len(done) > 0 { // this process has paused
		return false, <-done
	}
	return true, nil
}

// fenceTarget describes a lost host. isDue says whether this host should still fence it (rule 4).
func (a *Agent) fenceTarget(loss contact.Loss) (t fence.Target, isDue bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.placement.hosts[loss.Host]
	if s == nil || !s.isLost() || len(s.beat.Addresses) == 0 {
		return t, false
	}
	t = fence.Target{Host: loss.Host, Name: s.beat.Hostname, Client: loss.Client}
	t.Address, _, _ = net.SplitHostPort(strings.TrimPrefix(s.beat.Addresses[0], "tcp:")) // a unix socket has none
	return t, slices.Contains(a.contacts.Losses(a.now(), a.contactReportLocked()), loss)
}
