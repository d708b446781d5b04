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

// lapse is the state of a lease whose deadline has passed, until a renewal shows whether the
// process is still the owner (rule 9 in doc.go).
type lapse struct {
	giveUpAt time.Duration // the time on Clock at which the ownership ends; set only after Hurry
}

// await is the slow path of Check. It waits until the lease is valid or the ownership has ended, or
// until ctx is cancelled.
func (l *Lease) await(ctx context.Context) error {
	for {
		decided, err := l.nextDecision()
		if decided == nil {
			// There is nothing to wait for. err is nil if the lease is valid.
			return err
		}
		select {
		case <-decided:
			// Go round the loop and check the clock again, because this goroutine may have been
			// paused since the renewal.
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nextDecision returns a channel that is closed after the next renewal or at the end of the
// ownership. If there is no need to wait, it returns no channel: with a nil error if the lease is
// valid, and with the reason if the ownership has ended.
func (l *Lease) nextDecision() (<-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Read the time before noticeDeadlineLocked reads it. If this reading is past the time of the
	// lapse, noticeDeadlineLocked is then sure to notice the lapse.
	now := l.opts.Clock.Now()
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
// wait. Unlike Check, it gives no permission to send a reply.
func (l *Lease) Lapsed() bool { return l.LapsedWithin(0) }

// LapsedWithin is like Lapsed, and also reports a lapse that has ended less than d ago.
func (l *Lease) LapsedWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	if l.lapse != nil {
		return true
	}
	return l.lapseEndedAt != 0 && l.opts.Clock.Now()-l.lapseEndedAt < d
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
	// Do nothing if the lease has ended or lapsed already, or is still valid.
	if l.ended != nil || l.lapse != nil || l.opts.Clock.Now() < l.lapseAt {
		return
	}
	if !l.opts.MayLapse {
		const notify = true
		l.endLocked(l.errExpired(), notify)
		return
	}
	l.lapse = &lapse{}
	// After a call of Hurry, the ownership ends if the lapse lasts for another renewal interval.
	if l.hurried {
		l.limitLapseLocked()
	}
	// Renew at once. The renewal timer may not be due yet, because it does not count the time in
	// which the machine slept.
	select {
	case l.renewNow <- struct{}{}:
	default:
	}
	l.opts.Logger.Warn("lease lapsed, requests wait for its renewal", logkey.Generation, l.claim.generation)
}

// limitLapseLocked sets a time limit for the current lapse: if the lapse lasts for another renewal
// interval, the ownership ends.
func (l *Lease) limitLapseLocked() {
	l.lapse.giveUpAt = l.opts.Clock.Now() + l.opts.Profile.Renewal()
	l.watchdog.Reset(l.opts.Profile.Renewal())
}

// wakeWaitersLocked wakes the goroutines that wait in await, so that they check the lease again.
func (l *Lease) wakeWaitersLocked() {
	if l.decided != nil {
		close(l.decided)
		l.decided = nil
	}
}

// watchDeadline runs when the watchdog fires. It notices a passed deadline even if nobody calls
// Check. After Hurry, it also ends the ownership when a lapse has lasted too long.
func (l *Lease) watchDeadline() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	now := l.opts.Clock.Now()
	switch {
	case l.ended != nil:
		// The ownership has ended, so there is nothing left to watch.
	case l.lapse == nil:
		// The lease has not lapsed. Fire again when it would.
		l.watchdog.Reset(max(l.lapseAt-now, time.Millisecond))
	case !l.hurried:
		// Without Hurry, the watchdog sets no limit to a lapse.
	case now < l.lapse.giveUpAt:
		// The lease has lapsed, and the process wants to stop. Fire again at the lapse's time
		// limit.
		l.watchdog.Reset(max(l.lapse.giveUpAt-now, time.Millisecond))
	default:
		const notify = true
		l.endLocked(l.errExpired(), notify)
	}
}

// confirmClaim checks that the name of the claim still leads to the file that this owner has
// written (rule 10 in doc.go). It returns fault.Stale if it does not.
func (l *Lease) confirmClaim() error {
	o := &l.opts
	g := l.claim.generation

	// The claim must have the content that this owner has written.
	found, err := readRecord(o.FS, o.claimName(g), kindClaim, l.claim.service, g)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l.errClaimGone()
	case err != nil && !errors.Is(err, fault.Corrupt) && !fault.IsNewer(err):
		// The read has failed, which says nothing about the claim.
		return err
	case err != nil || !bytes.Equal(found.encode(), l.claim.encode()):
		return fault.New(fault.Stale, "lease: the claim of generation %d of %s was replaced by another", g, o.Dir)
	}

	// A copy of the claim would have the same content. So also check that the claim is the very
	// file that this owner has open.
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

// refreshListing changes gen/ and syncs it, so that the next listing does not come from a cache
// (rule 10 in doc.go). A refusal for lack of space is no error, because it shows that the storage
// was reached. Any other failed sync returns fault.Stale, because it may have lost a name that
// package store has created in gen/.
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
