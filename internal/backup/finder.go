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

	view    atomic.Pointer[view] // nil = there is none that can be trusted
	lock    chan struct{}        // lock, capacity 1: held while a view is made. Guards the next five
	repo    *repository.Repository
	history *searchedHistory // of repo
	expiry  *time.Timer      // of the view
	// The last failure, and until when it answers for the damage that is found.
	failure error
	failed  time.Time

	// This keeps no errors, because a backup may heal the repository at any time.
	blobs cache.Cache[repository.Blob, []byte]

	sievePrints int // the constant, except in tests
}

// view is the repository as of one listing.
type view struct {
	repo      *repository.Repository
	listed    time.Time
	snapshots []repository.SnapshotName
	newest    *repository.Snapshot // that can be read

	history *searchedHistory
	sieve   *sieve // passes from view to view, and ends with the last one
}

const (
	viewAge     = 10 * time.Minute // it takes memory, and a prune may remove its snapshot
	keepRefusal = 10 * time.Second // trying a wrong passphrase takes 128 MiB
	maxListings = 4                // in one search, while prunes remove what it reads
	maxBroken   = 4                // snapshots in a row
)

// NewFinder returns the backups of the setting backup-dir, or nil if it is not set.
func NewFinder(e *daemon.Env) cluster.Backups {
	if e.Config.BackupDir == "" {
		return nil
	}
	return &Finder{config: e.Config, store: e.FS, backend: newBoundedBackend(e.Config), lock: make(chan struct{}, 1),
		sievePrints: sievePrints, blobs: cache.Cache[repository.Blob, []byte]{Limit: 8}}
}

// Find implements cluster.Backups.
func (f *Finder) Find(ctx context.Context, s cluster.Sought) (cluster.SavedObject, error) {
	if err := f.backend.failureSince(s.Since); err != nil {
		return nil, err
	}
	if v := f.view.Load(); v != nil {
		if o, _ := v.byName(ctx, &s); o != nil {
			return &savedObject{*o, f, v.repo}, nil
		}
	}
	s.Anywhere = s.Anywhere || s.Renamed //nolint:staticcheck // this keeps the old field working
	var last *view
	for listings, since := 1, s.Since; ; listings, since = listings+1, time.Now() {
		v, err := f.viewAfter(ctx, since)
		if err != nil {
			return nil, err
		}
		o, err := v.byName(ctx, &s)
		if o == nil && s.Anywhere && (err == nil || fault.KindOf(err) == fault.Corrupt) {
			o, err = v.anywhere(ctx, &s)
		}
		switch {
		case o != nil:
			return &savedObject{*o, f, v.repo}, nil
		case err == nil:
			return nil, fault.New(fault.NotFound, "the backup of %s in %s does not have it", v.newest.Name, v.repo)
		case fault.KindOf(err) != fault.Corrupt:
			return nil, err
		case listings == maxListings || last != nil && last.snapshots[0].ID == v.snapshots[0].ID: // no prune has run
			return nil, fault.New(fault.NotFound, "what is intact of %s does not have it: %v", v.repo, err)
		}
		last = v
	}
}

// viewAfter returns a view that was listed after a time.
func (f *Finder) viewAfter(ctx context.Context, since time.Time) (*view, error) {
	select {
	case f.lock <- struct{}{}:
		defer func() { <-f.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if v := f.view.Load(); v != nil && v.listed.After(since) {
		return v, nil
	}
	if f.failed.After(since) {
		return nil, f.failure
	}
	v, err := f.newView(ctx)
	if err != nil && ctx.Err() == nil {
		f.failure = err
		f.failed = time.Now()
		if fault.KindOf(err) == fault.Denied {
			f.failed = f.failed.Add(keepRefusal)
		}
	}
	f.view.Store(v)
	if f.expiry == nil {
		f.expiry = time.AfterFunc(viewAge, func() { f.view.Store(nil) })
	}
	f.expiry.Reset(viewAge)
	return v, err
}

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

func (f *Finder) open(ctx context.Context) (*repository.Repository, error) {
	key, err := passphrase.OfServer(f.config)
	if err != nil {
		return nil, err
	}
	repo, _, err := key.Open(ctx, f.backend, repository.OpenSparse, func(string) {}) // each backup warns of a flaw
	if errors.Is(err, repository.ErrNone) {
		// This can pass, because the directory may be a mount point.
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

// lastIntact returns the last one of the first n snapshots that can be read, or nil.
func (v *view) lastIntact(ctx context.Context, n int) (*repository.Snapshot, error) {
	for _, name := range slices.Backward(v.snapshots[max(n-maxBroken, 0):n]) {
		if snap, err := v.repo.Snapshot(ctx, name); fault.KindOf(err) != fault.Corrupt {
			return snap, err
		}
	}
	return nil, nil
}

// CheckAccess returns why a host could not repair from its backups. It does not try the passphrase,
// which would take 128 MiB at each start.
func CheckAccess(ctx context.Context, c daemon.Config) error {
	key, err := passphrase.OfServer(c)
	if err != nil {
		return err
	}
	_, err = repository.OpenSparse(ctx, newBoundedBackend(c), "")
	if errors.Is(err, repository.ErrNone) || errors.Is(err, repository.ErrEncrypted) && key.IsSet() {
		return nil
	}
	return err
}
