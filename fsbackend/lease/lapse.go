package lease

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// lapse is a time in which the deadline has passed and no renewal has decided yet (rule 9).
type lapse struct {
	giveUpAt time.Duration // on Clock; set only after Hurry
}

// await is Check for a lease that may need a renewal, or may have ended. It also returns when ctx
// ends.
func (l *Lease) await(ctx context.Context) error {
	for {
		decided, err := l.nextDecision()
		if decided == nil {
			return err
		}
		select {
		case <-decided: // look at the clock again, because this goroutine may have paused since
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nextDecision returns a channel that is closed after the next renewal or at the end of the
// ownership. It returns no channel if the lease is valid now, or has ended.
func (l *Lease) nextDecision() (<-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.opts.Clock.Now() // before the lapse is looked for, so that a passed deadline has caused it
	l.noticeDeadlineLocked()
	if l.ended != nil {
		return nil, l.ended
	}
	if l.lapse == nil {
		l.askForRenewal(now)
		if int64(now) < l.deadline.Load() {
			return nil, nil
		}
	}
	if l.decided == nil {
		l.decided = make(chan struct{})
	}
	return l.decided, nil
}

// Lapsed reports whether the lease has not been renewed for all of Profile.Validity. It does not
// wait, and permits no reply.
func (l *Lease) Lapsed() bool { return l.LapsedWithin(0) }

// LapsedWithin is like Lapsed, and also reports a lapse that has ended less than d ago.
func (l *Lease) LapsedWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	return l.lapse != nil || l.wentOn != 0 && l.opts.Clock.Now()-l.wentOn < d
}

// Hurry says that the process wants to stop. From then on a lapse that lasts for longer than
// [Profile.Renewal] ends the ownership, so that a mount that never answers cannot keep the process
// from ending. A lease that is renewed stays valid. Hurry does not wait.
func (l *Lease) Hurry() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hurried && l.lapse != nil {
		l.limitLapseLocked()
	}
	l.hurried = true
}

// noticeDeadlineLocked lets the lease lapse or end if its deadline has passed.
func (l *Lease) noticeDeadlineLocked() {
	if l.ended != nil || l.lapse != nil || l.opts.Clock.Now() < l.lapseAt {
		return
	}
	if !l.opts.MayLapse {
		l.endLocked(l.errExpired(), true)
		return
	}
	l.lapse = &lapse{}
	if l.hurried {
		l.limitLapseLocked()
	}
	select {
	case l.renewNow <- struct{}{}: // its timer has not counted the time in which the machine slept
	default:
	}
	l.opts.Logger.Warn("lease lapsed, requests wait for its renewal", logkey.Generation, l.claim.generation)
}

func (l *Lease) limitLapseLocked() {
	l.lapse.giveUpAt = l.opts.Clock.Now() + l.opts.Profile.Renewal()
	l.watchdog.Reset(l.opts.Profile.Renewal())
}

// wakeWaitersLocked lets the callers of await look at the lease again.
func (l *Lease) wakeWaitersLocked() {
	if l.decided != nil {
		close(l.decided)
		l.decided = nil
	}
}

// watchDeadline runs when the watchdog fires. It notices a deadline although nobody calls Check,
// and ends a lapse after Hurry.
func (l *Lease) watchDeadline() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	now := l.opts.Clock.Now()
	switch {
	case l.ended != nil:
	case l.lapse == nil:
		l.watchdog.Reset(max(l.lapseAt-now, time.Millisecond))
	case !l.hurried:
	case now < l.lapse.giveUpAt:
		l.watchdog.Reset(max(l.lapse.giveUpAt-now, time.Millisecond))
	default:
		l.endLocked(l.errExpired(), true)
	}
}

// confirmClaim checks that the name of the claim leads to the file that this owner has written
// (rule 10). It returns fault.Stale if it does not.
func (l *Lease) confirmClaim() error {
	o := &l.opts
	g := l.claim.generation
	found, err := readRecord(o.FS, o.claimName(g), kindClaim, l.claim.service, g)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l.errClaimGone()
	case err != nil && !errors.Is(err, fault.Corrupt) && !fault.IsNewer(err):
		return err
	case err != nil || !bytes.Equal(found.encode(), l.claim.encode()):
		return fault.New(fault.Stale, "lease: the claim of generation %d of %s was replaced by another", g, o.Dir)
	}
	h, err := o.FS.OpenRead(o.claimName(g))
	if err != nil {
		return err
	}
	defer h.Close()
	same, err := fsbackend.SameFile(h, l.claimFile)
	if err == nil && !same {
		return fault.New(fault.Stale, "lease: the files of generation %d of %s were replaced by a copy", g, o.Dir)
	}
	return err
}

// refreshListing changes gen/ durably, so that the next listing is not from a cache (rule 10). A
// refusal for lack of space comes from the storage too. Any other failed sync returns fault.Stale,
// because it may have lost a name that the store has made.
func (l *Lease) refreshListing() error {
	o := &l.opts
	if err := l.changeDirectory(); err != nil {
		return err
	}
	if err := o.FS.SyncDir(o.gen()); err != nil && !errors.Is(err, fault.NoSpace) {
		return fault.Wrap(fault.Stale, err, "lease: generation %d of %s has failed", l.claim.generation, o.Dir)
	}
	return nil
}
