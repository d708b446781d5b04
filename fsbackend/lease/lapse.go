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
	over     chan struct{} // closed when the lease goes on or ends
	giveUpAt time.Duration // on Clock; set only after Hurry
}

// await is Check for a lease that may have lapsed or ended. It also returns when ctx ends.
func (l *Lease) await(ctx context.Context) error {
	for {
		l.mu.Lock()
		l.noticeDeadlineLocked()
		lapse, err := l.lapse, l.ended
		l.mu.Unlock()
		if lapse == nil {
			return err
		}
		select {
		case <-lapse.over: // look at the clock again, because this goroutine may have paused since
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Lapsed reports whether Check would wait now. It does not wait itself, and permits no reply.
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
	if l.ended != nil || l.lapse != nil || int64(l.opts.Clock.Now()) < l.deadline.Load() {
		return
	}
	if !l.opts.MayLapse {
		l.endLocked(l.errExpired(), true)
		return
	}
	l.lapse = &lapse{over: make(chan struct{})}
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

// endLapseLocked wakes the callers that wait, if there is a lapse.
func (l *Lease) endLapseLocked() {
	if l.lapse != nil {
		close(l.lapse.over)
		l.lapse = nil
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
		l.watchdog.Reset(max(time.Duration(l.deadline.Load())-now, time.Millisecond))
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
	o, g := &l.opts, l.claim.generation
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
