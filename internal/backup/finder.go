package backup

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup/passphrase"
	"ostor/internal/backup/repository"
	"ostor/internal/base/cache"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Finder finds single objects in the backups of a store, for repairs. It only reads. It touches
// the backend only when it is asked, so a store without damage does not depend on it.
type Finder struct {
	config  daemon.Config
	store   fsbackend.FS
	backend *boundedBackend

	view atomic.Pointer[view] // the cached listing of the repository; nil if none can be trusted

	// lock is a mutex that a context can interrupt. It is held while a view is made, and guards the
	// fields from repo to failed.
	lock    chan struct{}
	repo    *repository.Repository
	history *searchedHistory // what earlier searches have learnt about repo
	expiry  *time.Timer      // drops the view after viewAge

	// failure is the error of the last attempt to make a view, and failed is the time of that
	// attempt. If an object's damage was found before that time, the search for that object gets
	// this error without a new attempt.
	failure error
	failed  time.Time

	// blobs caches the last blobs that were read. It caches no errors, because a backup may heal
	// the repository at any time.
	blobs cache.Cache[repository.Blob, []byte]

	sievePrints int // how many fingerprints the filter over saved names holds; tests lower it
}

// view is the repository as of one listing.
type view struct {
	repo      *repository.Repository
	listed    time.Time
	snapshots []repository.SnapshotName
	newest    *repository.Snapshot // the newest snapshot that can be read

	history *searchedHistory
	// sieve is a filter over the saved names. The next view takes it over, unless this view has
	// expired.
	sieve *sieve
}

const (
	// viewAge is how long a view is kept. A view takes memory, and a prune may remove its snapshot.
	viewAge = 10 * time.Minute

	// keepRefusal is how long searches get the cached error after the repository has refused access
	// (fault.Denied). Only then is it opened again, because each try of a wrong passphrase takes
	// 128 MiB.
	keepRefusal = 10 * time.Second

	// maxListings limits how often one search lists the repository. A search lists it again if a
	// prune has removed files that it was reading.
	maxListings = 4

	// maxBroken is how many of the newest snapshots are tried, to find one that can be read.
	maxBroken = 4
)

// NewFinder returns a Finder for the repository of the setting backup-dir, or nil if that is not
// set.
func NewFinder(e *daemon.Env) cluster.Backups {
	if e.Config.BackupDir == "" {
		return nil
	}
	return &Finder{config: e.Config, store: e.FS, backend: newBoundedBackend(e.Config), lock: make(chan struct{}, 1),
		// The cache keeps up to eight of the blobs that were read.
		sievePrints: sievePrints, blobs: cache.Cache[repository.Blob, []byte]{Limit: 8}}
}

// Find implements cluster.Backups.
func (f *Finder) Find(ctx context.Context, s cluster.Sought) (cluster.SavedObject, error) {
	// If the backend was unreachable since the damage was found (s.Since), fail at once. Otherwise
	// each repair would wait for its own timeout.
	if err := f.backend.failureSince(s.Since); err != nil {
		return nil, err
	}

	// Try the cached listing of the repository first, and search it only under the object's own
	// names.
	if v := f.view.Load(); v != nil {
		if o, _ := v.byName(ctx, &s); o != nil {
			return &savedObject{*o, f, v.repo}, nil
		}
	}
	s.Anywhere = s.Anywhere || s.Renamed //nolint:staticcheck // this keeps the old field working

	// Search a listing that was made after the damage was found. If the search meets damaged or
	// missing files, a prune may have removed them, so list again.
	var last *view
	since := s.Since
	for listings := 1; ; listings++ {
		v, err := f.viewAfter(ctx, since)
		if err != nil {
			return nil, err
		}
		// Search under the object's own names. If s.Anywhere allows it, then search older snapshots
		// and other names.
		o, err := v.byName(ctx, &s)
		backendWorks := err == nil || fault.KindOf(err) == fault.Corrupt
		if o == nil && s.Anywhere && backendWorks {
			o, err = v.anywhere(ctx, &s)
		}
		switch {
		case o != nil:
			return &savedObject{*o, f, v.repo}, nil
		case err == nil:
			return nil, fault.New(fault.NotFound, "the backup of %s in %s does not have it", v.newest.Name, v.repo)
		case fault.KindOf(err) != fault.Corrupt:
			return nil, err
		}
		// If the oldest snapshot is still the same, no prune has run, and the damage is real.
		notPruned := last != nil && last.snapshots[0].ID == v.snapshots[0].ID
		if notPruned || listings == maxListings {
			return nil, fault.New(fault.NotFound, "what is intact of %s does not have it: %v", v.repo, err)
		}
		last = v
		since = time.Now()
	}
}

// viewAfter returns a view that was listed after the given time. It makes a new view if the current
// one is older.
func (f *Finder) viewAfter(ctx context.Context, since time.Time) (*view, error) {
	// Take the lock, unless ctx ends first.
	select {
	case f.lock <- struct{}{}:
		defer func() { <-f.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if v := f.view.Load(); v != nil && v.listed.After(since) {
		return v, nil
	}
	// Do not try again if an attempt has already failed after the time "since".
	if f.failed.After(since) {
		return nil, f.failure
	}
	v, err := f.newView(ctx)
	if err != nil && ctx.Err() == nil {
		f.failure = err
		f.failed = time.Now()
		// If access was refused, put the time of the failure into the future, so that there is no
		// new attempt for the time keepRefusal.
		if fault.KindOf(err) == fault.Denied {
			f.failed = f.failed.Add(keepRefusal)
		}
	}

	// Cache the view for viewAge. After a failure v is nil, which drops the old view.
	f.view.Store(v)
	if f.expiry == nil {
		f.expiry = time.AfterFunc(viewAge, func() { f.view.Store(nil) })
	}
	f.expiry.Reset(viewAge)
	return v, err
}

// newView lists the repository's snapshots, and reads the newest intact one. It opens the
// repository at the first call, and again if another repository has replaced it. The caller holds
// f.lock.
func (f *Finder) newView(ctx context.Context) (v *view, err error) {
	if f.repo != nil {
		if err := f.repo.CheckHeaders(ctx); errors.Is(err, repository.ErrGone) {
			f.repo = nil
		} else if err != nil {
			return nil, err
		}
	}
	if f.repo == nil {
		f.repo, err = f.open(ctx)
		if err != nil {
			return nil, err
		}
		f.history = newSearchedHistory()
	}
	v = &view{repo: f.repo, listed: time.Now(), history: f.history, sieve: newSieve(f.sievePrints)}
	// Keep what the previous view has learnt about the saved names of the same repository.
	if last := f.view.Load(); last != nil && last.repo == v.repo {
		v.sieve = last.sieve
	}
	v.snapshots, err = f.repo.ListSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	v.newest, err = v.lastIntact(ctx, len(v.snapshots))
	if err != nil {
		return nil, err
	}
	if v.newest == nil {
		return nil, fault.New(fault.Unavailable, "%s has no intact snapshot", f.repo)
	}
	return v, nil
}

// open opens the repository with the server's passphrase, and checks that it belongs to this store.
func (f *Finder) open(ctx context.Context) (*repository.Repository, error) {
	key, err := passphrase.OfServer(f.config)
	if err != nil {
		return nil, err
	}
	// Discard warnings about an unfit passphrase, because each backup gives them.
	repo, _, err := key.Open(ctx, f.backend, repository.OpenSparse, func(string) {})
	if errors.Is(err, repository.ErrNone) {
		// Report a temporary error, because the directory may be a mount point whose disk comes
		// back.
		return nil, fault.New(fault.Unavailable, "%v", err)
	}
	if err != nil {
		return nil, err
	}
	if err := CheckStore(f.store, repo); err != nil {
		return nil, err
	}
	return repo, nil
}

// lastIntact returns the newest readable snapshot among the n oldest ones. It tries at most
// maxBroken snapshots, and returns nil if none of these can be read.
func (v *view) lastIntact(ctx context.Context, n int) (*repository.Snapshot, error) {
	for _, name := range slices.Backward(v.snapshots[max(n-maxBroken, 0):n]) {
		if snap, err := v.repo.Snapshot(ctx, name); fault.KindOf(err) != fault.Corrupt {
			return snap, err
		}
	}
	return nil, nil
}

// CheckAccess returns an error if this host could not read its backups for a repair. It does not
// try the passphrase, because that would take 128 MiB at each start.
func CheckAccess(ctx context.Context, c daemon.Config) error {
	key, err := passphrase.OfServer(c)
	if err != nil {
		return err
	}
	const noPassphrase = ""
	_, err = repository.OpenSparse(ctx, newBoundedBackend(c), noPassphrase)
	// It is no error if no backup was made yet. Nor is it one if the repository is encrypted and a
	// passphrase is set, because this check has not passed it on.
	if errors.Is(err, repository.ErrNone) {
		return nil
	}
	if errors.Is(err, repository.ErrEncrypted) && key.IsSet() {
		return nil
	}
	return err
}
