package lease

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/base/together"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const localDir = "lease" // directory of the lock files in Options.Local

// Acquire claims the next generation of a service. It returns when no older owner can reply any
// more: at once if all of them are proven to have ended, otherwise after Profile.Wait. It returns
//
//   - fault.Exists if a process on this host owns the service. The error describes it;
//   - fault.Unavailable if an owner on another host may still be running and Takeover is not set,
//     if another process won the race for the same generation, or if the newest generation differs
//     from Options.Over;
//   - Options.NoTakeover or fault.NotSupported if a takeover is needed, and the mount is not safe
//     for it;
//   - fs.ErrNotExist if the service's directory does not exist;
//   - fault.Stale if a higher claim appeared during the wait;
//   - the error of ctx if ctx is cancelled.
//
// If it fails after its claim, it leaves a release, so that the next owner need not wait for it.
//
// With Options.Resume it resumes the newest generation instead: see [Lease.Resumed].
//
// The caller must then seal the files of older generations, write a durable manifest and call
// Check, in this order, before it serves requests.
func Acquire(ctx context.Context, o Options) (_ *Lease, err error) {
	o.ensureDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	l := &Lease{opts: o, renewNow: make(chan struct{}, 1), opened: make(chan struct{}, 1), done: make(chan struct{})}
	defer func() {
		if err != nil {
			_ = closeFiles(l.files)
			if fault.KindOf(err) == fault.Other {
				err = fmt.Errorf("lease: acquire %s: %w", o.Dir, err)
			}
		}
	}()

	// Prepare the directories.
	if err := o.Local.MkdirAll(localDir); err != nil {
		return nil, err
	}
	// Check that the service's directory exists. Meanwhile, find out whether the mount is local.
	err = together.Do(func() error {
		_, err := o.FS.Stat(o.Dir)
		return err
	}, func() error {
		space, _ := fsbackend.SpaceOf(o.FS)
		l.local = space.Local
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := o.FS.MkdirAll(o.gen()); err != nil {
		return nil, err
	}
	if err := o.FS.SyncDir(o.Dir); err != nil {
		return nil, err
	}
	if o.Resume != nil {
		if err := l.resume(ctx); err != nil {
			return nil, err
		}
		return l.handOut(ctx)
	}

	// Make the claim and begin to renew it. From then on, a failure must leave a release. s has the
	// generations that were found in gen/, and "claimed" is the time at which the claim was
	// durable.
	s, claimed, err := l.claimNext(ctx)
	if err != nil {
		return nil, err
	}
	if err := l.start(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = l.Abandon(ctx, err)
		}
	}()
	if err := l.waitForFormerOwners(ctx, s, claimed); err != nil {
		return nil, err
	}

	// Decide whether this owner may continue the files of the previous one (rule 5 in doc.go). That
	// owner must have run on this host, and have left a manifest and a release. s.manifest is the
	// newest generation that has a manifest.
	if last := len(s.old) - 1; last >= 0 {
		prior := s.old[last]
		hasManifest := s.manifest == prior.generation
		if !hasManifest || !l.FollowsRelease(prior.generation) {
			// The previous owner may have written its manifest since gen/ was read.
			hasManifest, err = o.syncManifest(prior.generation)
			if err != nil {
				return nil, err
			}
		}
		l.inherits = hasManifest && l.FollowsRelease(prior.generation) && prior.claim.host == o.Host
	}

	// Remove old files in the background, because that reads many claims and no request needs it.
	l.tidied = make(chan struct{})
	go func() {
		defer close(l.tidied)
		l.tidy(l.running, s)
	}()
	return l.handOut(ctx)
}

// FollowsRelease reports whether g is the generation just before this owner's, and g has left a
// release. A release proves that no more writes to that generation's files can arrive (rule 6 in
// doc.go).
func (l *Lease) FollowsRelease(g uint64) bool { return l.afterRelease && g+1 == l.claim.generation }

// handOut is the last step of Acquire. It returns the lease if that is valid, and enables the
// callback Options.OnLost. If the ownership has ended meanwhile, it closes the lease and returns
// the reason.
func (l *Lease) handOut(ctx context.Context) (*Lease, error) {
	err := l.await(ctx)
	l.mu.Lock()
	if l.ended != nil {
		err = l.ended
	}
	if err == nil {
		l.onLost = l.opts.OnLost
	}
	l.mu.Unlock()
	if err != nil {
		_ = l.Abandon(ctx, err)
		return nil, err
	}
	_, inherits := l.Inherits()
	l.opts.Logger.Info("ownership acquired", logkey.Generation, l.claim.generation, "inherits", inherits)
	return l, nil
}

// readGenerations reads the claims in gen/. If the newest claim is unreadable, it tries again for
// up to the time N, because the claim's writer may still be busy, or this host may not see its
// content yet. After that, the claim counts as taken by an unknown owner.
func (o *Options) readGenerations(ctx context.Context) (generations, error) {
	until := o.Clock.Now() + o.Profile.N
	for {
		s, err := o.readGenerationsOnce()
		if err != nil {
			return s, err
		}
		newestIsUnreadable := len(s.old) > 0 && !s.old[len(s.old)-1].readable
		if !newestIsUnreadable || o.Clock.Now() >= until {
			return s, nil
		}
		if err := pause.For(ctx, o.Profile.N/10); err != nil {
			return generations{}, err
		}
	}
}

// claimNext claims the generation after the highest one, if that is permitted. It returns the
// generations that it found, and the time at which its claim was durable. If another process
// creates the same claim first, it tries again without permission for a takeover: otherwise it
// would take the service from the process that has just won.
func (l *Lease) claimNext(ctx context.Context) (generations, time.Duration, error) {
	takeover := l.opts.Takeover
	for {
		s, err := l.opts.readGenerations(ctx)
		if err != nil {
			return s, 0, err
		}
		if over := l.opts.Over; over != 0 && s.highest != over {
			return s, 0, fault.New(fault.Unavailable, "lease: cannot take over %s from generation %d: "+
				"its newest generation is %d", l.opts.Dir, over, s.highest)
		}
		if err := l.opts.checkPermitted(s, takeover); err != nil {
			return s, 0, err
		}
		if err := ctx.Err(); err != nil {
			return s, 0, err
		}
		var claimed time.Duration
		err = l.opts.checkMountForTakeover(s)
		if err == nil {
			claimed, err = l.createClaim(max(s.highest, l.opts.After) + 1)
		}
		if !errors.Is(err, fs.ErrExist) {
			return s, claimed, err
		}
		// Another process has claimed this generation first. Try again, but do not take the service
		// from that process.
		takeover = false
	}
}

// checkPermitted refuses a claim if a former owner runs on this host, or may run on another host
// and takeover is false.
//
// If this host has made one of the claims, it had permission then to take the service from all
// older owners. So those older owners are no reason to refuse the new claim, even if the earlier
// takeover failed before it served. The new owner still waits for them again.
func (o *Options) checkPermitted(s generations, takeover bool) error {
	// Go from the newest claim to the oldest.
	for _, f := range slices.Backward(s.old) {
		if f.readable && f.claim.host == o.Host {
			takeover = true
		}
		if f.hadRelease {
			continue
		}
		// Look for a proof that this former owner has ended. The field "readable" says whether its
		// claim could be read.
		p, err := o.findProof(f)
		if err != nil {
			return err
		}
		switch {
		case p == stillRunning:
			return fault.New(fault.Exists, "lease: %s is owned by %s: stop it first", o.Dir, f.describe())
		case p == unproven && f.readable && !takeover:
			wait := s.wait(o.replyProfile(), o.Profile)
			return fault.New(fault.Unavailable, "lease: %s belongs to %s, which may still be running: "+
				"stop it there, or start here with --takeover, which waits %v", o.Dir, f.describe(), wait)
		}
	}
	return nil
}

// wait returns how long former owners may still reply after a new claim is durable. That depends on
// the largest time unit N of these owners, because each owner computes its deadline with its own N.
// The result is never shorter than the wait of the profile "least". The profile "own" is that of
// the new owner. For an unreadable claim, wait assumes the N of own.Slowest().
func (s generations) wait(least, own Profile) time.Duration {
	p := least
	for _, f := range s.old {
		switch {
		case f.readable:
			p.N = max(p.N, f.claim.n)
		case f.listed: // The claim exists, but is unreadable.
			p.N = max(p.N, own.Slowest().N)
		}
	}
	return p.Wait()
}

// createClaim creates the claim of generation g, and returns the time at which it was durable. It
// returns fs.ErrExist if the claim exists.
//
// It locks the host-local file before it creates the claim. In the other order, another process on
// this host could see the claim before the lock, and would take the service from this process.
func (l *Lease) createClaim(g uint64) (time.Duration, error) {
	o := &l.opts
	l.claim = record{kind: kindClaim, service: serviceID(o.Dir), generation: g, host: o.Host, boot: o.Boot,
		n: o.replyProfile().N, wall: time.Now(), info: o.Info}
	rand.Read(l.claim.nonce[:]) // rand.Read never returns an error.
	lock, err := o.Local.Create(lockName(l.claim.nonce))
	if err != nil {
		return 0, err
	}
	l.files = append(l.files, lock)
	if err := lock.Lock(); err != nil {
		return 0, err
	}
	h, err := writeRecord(o.FS, o.claimName(g), &l.claim)
	if err != nil {
		// A full local disk may have left the claim empty, which would keep every later process
		// from resuming. So remove the claim. A power cut before the sync could remove it too, and
		// that is safe, because the generation has done nothing yet.
		withdrawn := errors.Is(err, errEmptyRecord) && l.local && o.FS.Remove(o.claimName(g)) == nil
		if errors.Is(err, fs.ErrExist) || withdrawn {
			// No claim refers to the host-local file, so remove it.
			l.files = l.files[:len(l.files)-1]
			_ = lock.Close()
			_ = o.Local.Remove(lock.Name())
		}
		return 0, err
	}
	l.files = append(l.files, h)
	l.claimFile = h

	// Lock the claim too, but ignore a failure, because ownership does not depend on this lock. On
	// many mounts the lock works on this host only, and the lock of a dead host may stay for a
	// while.
	if err := h.Lock(); err != nil && !errors.Is(err, fault.NotSupported) {
		o.Logger.Warn("cannot lock the claim", logkey.Generation, g, logkey.Error, err)
	}
	return o.Clock.Now(), nil
}

// start renews the lease for the first time, and starts the goroutine for all other renewals.
func (l *Lease) start(ctx context.Context) error {
	ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	l.running = ctx
	l.renewFrom.Store(notOnDemand) // Check must not ask for a renewal yet.
	l.mu.Lock()
	l.renewed = l.moment()
	// l.deadline stays zero, so no reply is permitted until the first renewal.
	l.lapseAt = l.renewed.total + l.opts.Profile.Validity()
	l.watchdog = time.AfterFunc(l.opts.Profile.Validity(), l.watchDeadline)
	l.mu.Unlock()
	if err := l.renew(); err != nil {
		// The renewal goroutine will not start, so Close must not wait for it.
		close(l.done)
		_ = l.Abandon(ctx, err)
		return err
	}
	go l.renewUntilEnd(ctx)
	return nil
}

// waitForFormerOwners waits until no former owner can reply any more: each one is proven to have
// ended, or the wait since the claim is over (rule 2 in doc.go). claimed is the time at which this
// owner's claim became durable.
func (l *Lease) waitForFormerOwners(ctx context.Context, s generations, claimed time.Duration) error {
	o := &l.opts
	// The time units N of the former owners decide how long to wait. The wait is at least that of
	// the profile which limits this owner's own replies.
	own := o.replyProfile()
	until := claimed + s.wait(own, o.Profile)
	logged := false
	alive := s.old
	for {
		// Drop the owners for whose end there is a proof.
		var rest []formerOwner
		for _, f := range alive {
			p, err := o.findProof(f)
			if err != nil {
				return err
			}
			// Remember whether the generation just before this one has left a release. The last
			// former owner may have a lower number, because Options.After may have made this claim
			// skip some numbers.
			if p == released && f.generation+1 == l.claim.generation {
				l.afterRelease = true
			}
			if p == unproven || p == stillRunning {
				rest = append(rest, f)
			} else {
				o.Logger.Debug("former owner has ended", logkey.Generation, f.generation, "proof", p.String())
			}
		}
		alive = rest

		// Stop if this owner has lost its own lease meanwhile. If the lease has only lapsed, wait
		// for its renewal.
		if err := l.await(ctx); err != nil {
			return err
		}
		left := until - o.Clock.Now()
		if len(alive) == 0 || left <= 0 {
			return nil
		}
		if !logged {
			logged = true
			o.Logger.Info("waiting until a former owner can no longer reply",
				logkey.Generation, alive[len(alive)-1].generation, logkey.Duration, left.String())
		}
		if err := pause.For(ctx, min(left, o.Profile.N)); err != nil {
			return err
		}
	}
}
