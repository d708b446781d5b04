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

	view   atomic.Pointer[view] // nil = there is none that can be trusted
	turn   chan struct{}        // lock, capacity 1: held while a view is made. Guards the next four
	repo   *repository.Repository
	expiry *time.Timer // of the view
	// The last failure, and until when it answers for the damage that is found.
	failure error
	failed  time.Time

	// These keep no errors, because a backup may heal the repository at any time.
	searches cache.Cache[search, *savedObject] // nil = it has found nothing
	blobs    cache.Cache[repository.Blob, []byte]
}

// view is the repository as of one listing.
type view struct {
	repo      *repository.Repository
	listed    time.Time
	snapshots []repository.SnapshotName
	newest    *repository.Snapshot // that can be read
}

const (
	viewAge     = 10 * time.Minute // it takes memory, and a prune may remove its snapshot
	keepRefusal = 10 * time.Second // trying a wrong passphrase takes 128 MiB
	maxBroken   = 4                // snapshots in a row
)

// NewFinder returns the backups of the setting backup-dir, or nil if it is not set.
func NewFinder(e *daemon.Env) cluster.Backups {
	if e.Config.BackupDir == "" {
		return nil
	}
	return &Finder{config: e.Config, store: e.FS, backend: newBoundedBackend(e.Config), turn: make(chan struct{}, 1),
		searches: cache.Cache[search, *savedObject]{Limit: 64}, blobs: cache.Cache[repository.Blob, []byte]{Limit: 8}}
}

// Find implements cluster.Backups.
func (f *Finder) Find(ctx context.Context, s cluster.Sought) (cluster.SavedObject, error) {
	if err := f.backend.failureSince(s.Since); err != nil {
		return nil, err
	}
	if v := f.view.Load(); v != nil {
		if saved, _ := f.byName(ctx, v, &s); saved != nil {
			return saved, nil
		}
	}
	v, err := f.viewAfter(ctx, s.Since)
	if err != nil {
		return nil, err
	}
	saved, err := f.byName(ctx, v, &s)
	if errors.Is(err, repository.ErrNames) { // a prune may have removed the snapshot
		if v, err = f.viewAfter(ctx, time.Now()); err != nil {
			return nil, err
		}
		saved, err = f.byName(ctx, v, &s)
	}
	if saved == nil && (err == nil && s.Renamed || fault.KindOf(err) == fault.Corrupt) {
		saved, err = f.search(ctx, v, &s)
	}
	switch {
	case err != nil:
		return nil, err
	case saved == nil:
		return nil, fault.New(fault.NotFound, "the backup of %s in %s does not have it", v.newest.Name, v.repo)
	}
	return saved, nil
}

// viewAfter returns a view that was listed after a time.
func (f *Finder) viewAfter(ctx context.Context, since time.Time) (*view, error) {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if v := f.view.Load(); v != nil && v.listed.After(since) {
		return v, nil
	}
	if f.failed.After(since) {
		return nil, f.failure
	}
	wasOpen := f.repo != nil
	v, err := f.newView(ctx)
	if isFinal(err) && wasOpen { // another repository may have replaced it
		f.repo = nil
		v, err = f.newView(ctx)
	}
	if err != nil && ctx.Err() == nil {
		if f.failure, f.failed = err, time.Now(); fault.KindOf(err) == fault.Denied {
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

func isFinal(err error) bool { return fault.KindOf(err) == fault.NotFound }

func (f *Finder) newView(ctx context.Context) (v *view, err error) {
	if f.repo == nil {
		if f.repo, err = f.open(ctx); err != nil {
			return nil, err
		}
	}
	v = &view{repo: f.repo, listed: time.Now()}
	if v.snapshots, err = f.repo.ListSnapshots(ctx); err != nil {
		return nil, err
	}
	if v.newest, err = v.lastIntact(ctx, len(v.snapshots)); err != nil {
		return nil, err
	}
	if v.newest == nil {
		return nil, fault.New(fault.NotFound, "%s has no intact snapshot", f.repo)
	}
	return v, nil
}

func (f *Finder) open(ctx context.Context) (*repository.Repository, error) {
	key, err := passphrase.Of(f.config)
	if err != nil {
		return nil, err
	}
	repo, _, err := key.Open(ctx, f.backend, repository.OpenSparse, func(string) {}) // each backup warns of a flaw
	if errors.Is(err, repository.ErrNone) {
		return nil, fault.New(fault.NotFound, "%v", err)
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
	key, err := passphrase.Of(c)
	if err != nil {
		return err
	}
	_, err = repository.OpenSparse(ctx, newBoundedBackend(c), "")
	if errors.Is(err, repository.ErrNone) || errors.Is(err, repository.ErrEncrypted) && key.IsSet() {
		return nil
	}
	return err
}

// savedObject implements cluster.SavedObject.
type savedObject struct {
	object
	finder *Finder
	repo   *repository.Repository
}

func (o *savedObject) CRC32C() (sum uint32, known bool) {
	if slices.ContainsFunc(o.blobs, hasNoSum) {
		return 0, false
	}
	return o.sum(), true
}

func (o *savedObject) ReadAt(ctx context.Context, p []byte, offset int64) error {
	if offset < 0 || offset+int64(len(p)) > o.size {
		return fault.New(fault.Invalid, "the bytes %d+%d are not in an object of %d", offset, len(p), o.size)
	}
	for len(p) > 0 {
		data, err := o.chunk(ctx, int(offset/chunkBytes))
		if err != nil {
			return err
		}
		n := copy(p, data[offset%chunkBytes:])
		p, offset = p[n:], offset+int64(n)
	}
	return nil
}

func (o *savedObject) chunk(ctx context.Context, i int) ([]byte, error) {
	data, err := o.finder.blobs.Get(ctx, o.blobs[i], func() ([]byte, error) {
		all, err := o.repo.Read(ctx, o.blobs[i:i+1], nil)
		if err != nil {
			return nil, err
		}
		return all[0], nil
	})
	if err != nil {
		return nil, err
	}
	if len(data) != o.bytesOf(i, i+1) {
		o.finder.blobs.Drop(o.blobs[i]) // a backup may heal it
		o.finder.view.Store(nil)        // it may be of a repository that was replaced
		return nil, fault.New(fault.NotFound, "its copy in %s is damaged too", o.repo)
	}
	return data, nil
}
