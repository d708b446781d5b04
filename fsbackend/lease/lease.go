package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/invariant"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Profile sets the unit of all times of a lease. With a longer unit, owners survive longer pauses
// of the mount, and successors wait longer.
type Profile struct {
	N time.Duration // the unit of all deadlines
}

// The profiles. The hosts of a cluster may use different ones.
var (
	Test    = Profile{50 * time.Millisecond}
	Fast    = Profile{time.Second}
	Default = Profile{2500 * time.Millisecond}
	Safe    = Profile{5 * time.Second}
)

// Renewal returns the time between two renewals.
func (p Profile) Renewal() time.Duration { return 2 * p.N }

// Validity returns how long an owner may reply after the start of its last renewal.
func (p Profile) Validity() time.Duration { return 8 * p.N }

// Wait returns how long a new owner waits if a former owner is not proven to have ended: 8N*1.05+N.
func (p Profile) Wait() time.Duration { return p.Validity()*105/100 + p.N }

// Slowest returns the profile that a process with profile p must assume for another process whose
// profile is unknown. That is Safe, or p if p is even slower. A profile that is quicker than Fast
// is for tests, and Slowest returns it unchanged.
func (p Profile) Slowest() Profile {
	if p.N < Fast.N {
		return p
	}
	return Profile{max(p.N, Safe.N)}
}

// Options say which service to claim, and how.
type Options struct {
	FS   fsbackend.FS // the mount
	Dir  string       // the service's directory: services/<16hex>; must exist
	Host uint64       // id of this host
	Boot uint64       // number of this boot, from RegisterBoot

	Local   fsbackend.FS // a host-local directory, whose file locks must work between processes
	Hosts   string       // directory on the mount with the boots of all hosts; default control/hosts
	Profile Profile      // If it is not set, the profile named Default is used.
	Clock   Clock        // The default is CLOCK_BOOTTIME.

	// Takeover permits a claim although an owner on another host may still be running. Acquire then
	// waits until that owner can no longer reply. Without Takeover, Acquire refuses such a claim,
	// unless this host has claimed the service after that owner.
	Takeover bool

	// NoTakeover says why the mount is not safe for a takeover. If it is not nil, Acquire returns
	// it instead of taking the service from another host whose owner may still run (rule 14 in
	// doc.go).
	NoTakeover error

	// NewFiles keeps this owner from inheriting the files of the previous owner (rule 5 in doc.go),
	// so that those files stay as they are.
	NewFiles bool

	// MayCache is set for a mount that is not known to show the new names of other hosts at once.
	// Each renewal then takes additional steps to get past the mount's caches (rule 13 in doc.go).
	MayCache bool

	// Over is the newest generation that the caller has seen. If there is another one by now,
	// Acquire returns fault.Unavailable and claims nothing. Suppose that two hosts decide to take a
	// service over from the same dead owner: without Over, the second one would take it from the
	// first. 0 permits any newest generation.
	Over uint64

	// After is a generation that is known to be used, even if gen/ does not show it. The new
	// generation will be higher. It is needed when the directory of a service was lost and created
	// again, so that no number is used twice. 0 if gen/ shows all generations.
	After uint64

	// If Resume is not nil, Acquire resumes the newest generation instead of claiming the next one.
	// Where rule 8 in doc.go forbids that, Acquire returns ErrCannotResume. Set it only on a local
	// file system (fsbackend.Space.Local) that is full. The function must return the newest
	// generation with a valid manifest, or 0 if there is none.
	Resume func() uint64

	// MayLapse lets the ownership pause instead of end when the lease's deadline passes (rule 9 in
	// doc.go). Check then waits until a renewal shows whether this process is still the owner. That
	// takes as long as the mount hangs, so call [Lease.Hurry] when the process begins to stop.
	MayLapse bool

	// Short makes the lease a short one (rule 15 in doc.go), so that a successor waits only for
	// Profile.Short().Wait(). A stall of the mount then delays replies sooner. Do not combine it
	// with MayCache, because each of the many renewals would write to the mount.
	Short bool

	Info   string       // describes the owner in messages: command, pid, host name; at most 1024 bytes
	Logger *slog.Logger // default: none

	// OnLost is called once, in a goroutine of its own, when the ownership ends without Release or
	// Close: because of a higher claim, a passed deadline (but see MayLapse), or a call of Fail.
	// The process should then exit and write nothing more. May be nil.
	OnLost func(error)
}

// ensureDefaults replaces zero values by defaults.
func (o *Options) ensureDefaults() {
	if o.Profile.N == 0 {
		o.Profile = Default
	}
	if o.Clock == nil {
		o.Clock = newSystemClock()
	}
	if o.Hosts == "" {
		o.Hosts = "control/hosts"
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Logger = o.Logger.With("component", "lease")
}

func (o *Options) validate() error {
	switch {
	case o.FS == nil || o.Local == nil:
		return fault.New(fault.Invalid, "lease: FS and Local must be given")
	case o.Dir == "" || !fsbackend.ValidName(o.Dir):
		return fault.New(fault.Invalid, "lease: %q is not the name of a service directory", o.Dir)
	case o.Host == 0 || o.Boot == 0:
		return fault.New(fault.Invalid, "lease: host %016x and boot %d must not be 0", o.Host, o.Boot)
	case o.Profile.N <= 0 || o.Profile.N > time.Hour:
		return fault.New(fault.Invalid, "lease: N is %v, want more than 0 and at most 1h", o.Profile.N)
	}
	return nil
}

// gen returns the path of the service's directory gen/, which holds its claims and releases.
func (o *Options) gen() string { return o.Dir + "/" + fsbackend.GenDir }

// claimName returns the path of the claim of generation g.
func (o *Options) claimName(g uint64) string {
	return o.gen() + "/" + fsbackend.GenerationName(g) + claimSuffix
}

// releaseName returns the path of the release of generation g.
func (o *Options) releaseName(g uint64) string {
	return o.gen() + "/" + fsbackend.GenerationName(g) + releaseSuffix
}

// Lease is the ownership of a service by one generation. It is safe for concurrent use.
type Lease struct {
	opts      Options
	claim     record
	claimFile fsbackend.File // the open claim; it is also in files
	inherits  bool           // The previous generation's files may be continued (rule 5 in doc.go).
	local     bool           // The mount is a local file system; see fsbackend.Space.Local.

	// afterRelease says that the generation before this one has left a release.
	afterRelease bool

	// resumedFrom is the generation whose files this owner continues after it has resumed a
	// generation (rule 8 in doc.go). It is 0 if the owner has made its own claim.
	resumedFrom uint64

	// deadline is the time on Clock before which the owner may reply. Once the ownership has ended,
	// it is the constant endedAt, which is before every time.
	deadline atomic.Int64

	// renewFrom is the time on Clock from which Check asks for an early renewal of a short lease
	// (rule 16 in doc.go).
	renewFrom atomic.Int64

	// If removeAtRelease is not 0, Release removes the claims before that generation (rule 12 in
	// doc.go).
	removeAtRelease atomic.Uint64

	mu           sync.Mutex
	ended        error         // why the ownership has ended; nil while it lasts
	lapseAt      time.Duration // when the lease lapses, on Clock; later than deadline only for a short lease
	renewed      moment        // the start of the last renewal that has extended the lease
	decided      chan struct{} // closed at the next renewal or when the ownership ends; nil if nobody waits
	lapse        *lapse        // not nil while the lease has lapsed
	lapseEndedAt time.Duration // when the last lapse ended, on Clock; 0 if there was none
	hurried      bool          // Hurry has been called.
	watchdog     *time.Timer   // calls watchDeadline
	// onLost is called when the ownership is lost. It is nil until Acquire succeeds.
	onLost func(error)
	files  []fsbackend.File // the host-local lock file and the claim, which stay open until Close
	closed bool

	renewNow chan struct{}   // wakes the renewal goroutine early
	opened   chan struct{}   // signals that RemoveOldClaims has been called
	running  context.Context // the context of the lease's goroutines
	cancel   context.CancelFunc
	done     chan struct{} // closed when the renewal goroutine has returned
	tidied   chan struct{} // closed when tidy has returned; nil if tidy was not started
}

// endedAt is the deadline of a lease whose ownership has ended. It is before every time.
const endedAt = math.MinInt64

var (
	errReleased = fault.New(fault.Stale, "the lease was released")
	errClosed   = fault.New(fault.Stale, "the lease was closed")
)

// Generation returns the number of this owner's claim. The owner writes its files to the directory
// fsbackend.GenerationDir(Dir, Generation()).
func (l *Lease) Generation() uint64 { return l.claim.generation }

// Inherits reports whether this owner may continue to write the files of generation prior (rule 5
// in doc.go). If not, it may only read the files of older generations. For an owner that has
// resumed a generation, prior may be that generation itself.
func (l *Lease) Inherits() (prior uint64, ok bool) {
	if l.resumedFrom != 0 {
		return l.resumedFrom, true
	}
	if !l.inherits || l.opts.NewFiles {
		return 0, false
	}
	return l.claim.generation - 1, true
}

// Check returns nil if this owner may reply now. Otherwise it returns fault.Stale with the reason,
// and will never return nil again. Call it directly before each reply, after the data that the
// reply reflects is durable. Do not store its result: the deadline may pass at any moment. Check is
// cheap. It usually makes no system call (see bootClock).
//
// With Options.MayLapse, Check waits while the lease has lapsed. With Options.Short, it may wait
// for a renewal before that.
func (l *Lease) Check() error {
	now := l.latestTime()
	if int64(now) >= l.deadline.Load() {
		return l.await(context.Background())
	}
	l.askForRenewal(now)
	return nil
}

// latestTime returns the time, or an upper bound of it if that is cheaper. With an upper bound,
// Check can never miss a passed deadline. If only the bound has passed the deadline, await reads
// the exact time.
func (l *Lease) latestTime() time.Duration {
	if c, ok := l.opts.Clock.(upperBounder); ok {
		return c.UpperBound()
	}
	return l.opts.Clock.Now()
}

func (l *Lease) errExpired() error {
	return fault.New(fault.Stale, "lease: generation %d of %s was not renewed in time: its deadline has passed",
		l.claim.generation, l.opts.Dir)
}

func (l *Lease) errClaimGone() error {
	return fault.New(fault.Stale, "lease: the claim of generation %d of %s is no longer on the mount",
		l.claim.generation, l.opts.Dir)
}

// Fail ends the ownership at once because of an I/O error. The content of the files is then
// unknown. So no release is written, and the next owner only reads these files and writes new ones.
func (l *Lease) Fail(err error) {
	l.lose(fault.Wrap(fault.Stale, err, "lease: generation %d of %s has failed", l.claim.generation, l.opts.Dir))
}

// lose ends the ownership for a reason and calls OnLost, unless the ownership has ended already.
func (l *Lease) lose(reason error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended == nil {
		const notify = true
		l.endLocked(reason, notify)
	}
}

// endLocked ends the ownership, and calls OnLost if notify is set. The caller holds mu, and l.ended
// is nil.
func (l *Lease) endLocked(err error, notify bool) {
	invariant.Assert(err != nil && l.ended == nil, "lease ended twice or without a reason")
	l.deadline.Store(endedAt)
	l.ended = err
	l.lapse = nil
	l.wakeWaitersLocked()
	if l.watchdog != nil {
		l.watchdog.Stop()
	}
	if notify {
		l.opts.Logger.Error("ownership ended", logkey.Generation, l.claim.generation, logkey.Error, err)
		if l.onLost != nil {
			go l.onLost(err)
		}
	}
}

// renew renews the lease once (rule 1 in doc.go). It returns fault.Stale if the ownership has
// ended. Any other error means that gen/ could not be read. The deadline then stays as it is.
func (l *Lease) renew() error {
	// The new deadline will count from t0, the time before the listing.
	t0 := l.moment()
	l.mu.Lock()
	l.noticeDeadlineLocked()
	afterPause := l.lapse != nil || l.sleptBetween(l.renewed, t0)
	err := l.ended
	l.mu.Unlock()
	if err != nil {
		return err
	}

	// Do the I/O without the lock.
	err = l.lookForSuccessor(afterPause)
	if errors.Is(err, fault.Stale) {
		l.lose(err)
	}

	// The ownership may have ended during the I/O.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	if l.ended != nil {
		return l.ended
	}
	if err != nil {
		return fmt.Errorf("lease: renew generation %d of %s: %w", l.claim.generation, l.opts.Dir, err)
	}
	now := l.opts.Clock.Now()
	if now >= t0.total+l.opts.Profile.Validity() {
		// The listing took so long that the deadline which it would give has passed already. So do
		// not extend the lease. The next renewal is due at once.
		return nil
	}

	// Extend the lease, which also ends a lapse.
	lapsedFor := now - l.lapseAt
	l.extendLocked(t0.total)
	l.renewed = t0
	l.watchdog.Reset(l.lapseAt - now)
	l.wakeWaitersLocked()
	if l.lapse != nil {
		l.lapse = nil
		l.lapseEndedAt = now
		l.opts.Logger.Info("lease goes on, nobody took the service over", logkey.Generation, l.claim.generation,
			logkey.Duration, lapsedFor.Round(time.Millisecond).String())
	}
	return nil
}

// lookForSuccessor does the I/O of a renewal. It returns fault.Stale if this process is not the
// owner any more. afterPause says that the lease has lapsed or the machine has slept, which needs
// additional checks (rule 10 in doc.go).
func (l *Lease) lookForSuccessor(afterPause bool) error {
	if afterPause {
		if err := l.confirmClaim(); err != nil {
			return err
		}
		if err := l.refreshListing(); err != nil {
			return err
		}
	}

	// Confirm the session first, because a blocklisted client of CephFS would answer the listing
	// from its cache (rule 18 in doc.go).
	if err := fsbackend.ConfirmSession(l.opts.FS, l.opts.gen()); err != nil {
		return err
	}
	names, err := l.listPastCache()
	if err != nil {
		return err
	}

	// The listing must show this owner's generation, and no higher one.
	highest := uint64(0)
	ownIsListed := false
	for _, name := range names {
		if g, ok := generationOf(name); ok {
			highest = max(highest, g)
			ownIsListed = ownIsListed || g == l.claim.generation
		}
	}
	switch {
	case highest > l.claim.generation:
		return fault.New(fault.Stale, "lease: generation %d of %s was superseded by generation %d",
			l.claim.generation, l.opts.Dir, highest)
	case !ownIsListed:
		return l.errClaimGone()
	}
	// On a local file system, check that the claim still exists. If it is gone, the listing may
	// have missed a higher claim.
	return l.confirmListing()
}

// renewUntilEnd renews the lease until it ends or ctx is cancelled.
func (l *Lease) renewUntilEnd(ctx context.Context) {
	defer close(l.done)
	p := l.opts.Profile
	next := p.Renewal()
	failing := false
	failingSince := time.Duration(0)
	for {
		// Wait until a renewal is due, or somebody asks for one.
		timer := time.NewTimer(next)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-l.renewNow:
			timer.Stop()
		case <-timer.C:
		}

		// Renew, and keep track of how long renewals have been failing.
		begin := l.opts.Clock.Now()
		err := l.renew()
		now := l.opts.Clock.Now()
		if !failing {
			failingSince = now
		}
		failing = err != nil
		// Renewals keep failing if they have failed for as long as the lease is valid, less one
		// renewal interval.
		keepsFailing := failing && now-failingSince >= p.Validity()-p.Renewal()
		next = p.Renewal()
		switch {
		case errors.Is(err, fault.Stale):
			return
		case keepsFailing && l.Lapsed():
			// A mount that keeps answering with errors has usually lost its client for good (rule
			// 11 in doc.go).
			l.lose(fault.Wrap(fault.Stale, err, "lease: the deadline has passed, and renewals keep failing"))
			return
		case failing:
			l.opts.Logger.Warn("renewal failed, will try again",
				logkey.Generation, l.claim.generation, logkey.Error, err)
			next = p.N / 2 // Retry sooner than usual.
		}
		// The interval counts from the start of this renewal.
		next = max(next-(now-begin), 0)
	}
}

// Release ends the ownership and writes a durable release. The next owner then needs no wait, and
// if it runs on this host, it can inherit the files. Before the call, all I/O must have returned
// without error, and all replies must have been sent (rule 6 in doc.go). If the ownership has
// already ended, Release returns fault.Stale and writes nothing. Call it at most once, and Close
// after it.
//
// If the lease has lapsed, Release waits for a renewal as long as [Lease.Hurry] permits.
//
// A full disk is no error. Release then writes no release, and the next owner proceeds as after a
// kill.
func (l *Lease) Release(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.Hurry()
	if err := l.removePostponedClaims(ctx); err != nil {
		return err
	}
	if err := l.await(ctx); err != nil {
		return err
	}

	// End the ownership before the release is written. A clean end does not call OnLost.
	l.mu.Lock()
	if l.ended != nil {
		defer l.mu.Unlock()
		return l.ended
	}
	const notify = false
	l.endLocked(errReleased, notify)
	l.mu.Unlock()

	if l.resumedFrom != 0 && l.resumedFrom != l.claim.generation {
		// Write no release. The resumed generation has no valid manifest of its own, so the next
		// owner could inherit nothing from it.
		return nil
	}

	// A release is a copy of the claim, with another kind and time.
	release := l.claim
	release.kind = kindRelease
	release.wall = time.Now()
	h, err := writeRecord(l.opts.FS, l.opts.releaseName(release.generation), &release)
	if errors.Is(err, fault.NoSpace) {
		l.opts.Logger.Warn("the storage is full: no release, so another host has to wait for its takeover",
			logkey.Generation, release.generation, logkey.Error, err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("lease: release generation %d of %s: %w", release.generation, l.opts.Dir, err)
	}
	l.opts.Logger.Info("ownership released", logkey.Generation, release.generation)
	return h.Close()
}

// Abandon calls Release and Close, for an owner that has not opened its service, or has closed it
// again after an error. cause is that error, or nil. Abandon works even if ctx is cancelled. It
// leaves no release if
//
//   - the ownership has ended, as after Fail;
//   - the storage is full, because a write may have been cut short (rule 6 in doc.go);
//   - the generation was resumed, because its previous process may have been killed, and nobody has
//     synced its files. The next owner runs on this host, so it has a proof of the exit anyway.
func (l *Lease) Abandon(ctx context.Context, cause error) (err error) {
	if l.resumedFrom == 0 && !errors.Is(cause, fault.NoSpace) {
		err = l.Release(context.WithoutCancel(ctx))
		if errors.Is(err, fault.Stale) {
			// The ownership has ended already, so no release is due.
			err = nil
		}
	}
	return errors.Join(err, l.Close())
}

// Close ends the ownership without a release and stops the renewals. It also unlocks the host-local
// file, which proves to the next owner on this host that this one has ended. So nothing of the
// service may still run. Close waits for a running renewal, but not longer than the lease could be
// valid. It can be called twice.
func (l *Lease) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	if l.ended == nil {
		const notify = false
		l.endLocked(errClosed, notify)
	}
	files := l.files
	l.files = nil
	l.mu.Unlock()

	// Stop the goroutine that renews and the one that removes old files, and wait for both.
	l.cancel()
	var err error
	limit := time.After(l.opts.Profile.Validity())
	select {
	case <-l.done:
	case <-limit:
		err = fault.New(fault.Unavailable, "lease: a renewal of %s still waits for the mount", l.opts.Dir)
	}
	if err == nil && l.tidied != nil {
		select {
		case <-l.tidied:
		case <-limit:
			// Giving up here is no error, because tidy only removes files that nobody needs.
		}
	}
	return errors.Join(err, closeFiles(files))
}

// closeFiles closes files in reverse order. The first file is the host-local lock. It must be the
// last one to be closed, because the free lock proves to other processes that this owner has ended.
func closeFiles(files []fsbackend.File) error {
	var err error
	for _, h := range slices.Backward(files) {
		err = errors.Join(err, h.Close())
	}
	return err
}
