package lease

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/observe/logkey"
)

// foreignClaims is the number of generations for which the claim of another host is kept. If that
// host owns the service again, it needs its old claim to find and remove its host-local lock file.
const foreignClaims = 6

// RemoveOldClaims lets the lease remove the claims and releases that nobody needs any more, in the
// background (rule 12 in doc.go). Call it when the manifest of this generation is durable.
func (l *Lease) RemoveOldClaims() { pause.Wake(l.opened) }

// tidy removes the lock files, claims and releases of the owners before the generation s.manifest
// (rule 12 in doc.go). It removes the lock files at once, and the rest only after RemoveOldClaims
// has been called.
func (l *Lease) tidy(ctx context.Context, s generations) {
	o := &l.opts
	o.removeOldLocks(s)
	select {
	case <-l.opened: // RemoveOldClaims has been called.
	case <-ctx.Done():
		return
	}
	// A slow listing by a former owner may miss both the claims that are removed and those that are
	// made while it runs. So on a shared mount, first wait until any such listing is too old to
	// extend a lease.
	if !l.local && pause.For(ctx, s.wait(o.Profile.Slowest(), o.Profile)) != nil {
		return
	}
	if l.canWaitForRelease() {
		l.removeAtRelease.Store(s.manifest)
		return
	}
	l.tryToRemoveClaims(ctx, s.manifest)
}

// maxWaitingNames is the largest number of names in gen/ for which the removal of old claims is
// postponed until the release. Without this limit, claims would pile up for a service that never
// stops cleanly.
const maxWaitingNames = 128

// canWaitForRelease reports whether to postpone the removal of old claims until the release. That
// is done on CephFS, where a removal waits for any lost host that has listed gen/, and would block
// the renewals meanwhile.
func (l *Lease) canWaitForRelease() bool {
	if !fsbackend.OnCephFS(l.opts.FS) {
		return false
	}
	names, err := l.opts.FS.List(l.opts.gen())
	// If the listing fails, postpone the removal too.
	return err != nil || len(names) <= maxWaitingNames
}

// removePostponedClaims removes the old claims whose removal was postponed until the release. It
// first waits for a valid lease, which shows that the mount answers. A call to a mount that hangs
// would never return.
func (l *Lease) removePostponedClaims(ctx context.Context) error {
	end := l.removeAtRelease.Load()
	if end == 0 { // Nothing was postponed.
		return nil
	}
	if err := l.await(ctx); err != nil {
		return err
	}
	l.tryToRemoveClaims(ctx, end)
	return nil
}

// tryToRemoveClaims calls removeClaims, and only logs an error. The next owner removes what
// remains.
func (l *Lease) tryToRemoveClaims(ctx context.Context, end uint64) {
	if err := l.removeClaims(ctx, end); err != nil && ctx.Err() == nil {
		l.opts.Logger.Debug("cannot remove old claims", logkey.Error, err)
	}
}

// removeClaims removes the files of gen/ that belong to generations before end, the oldest first.
func (l *Lease) removeClaims(ctx context.Context, end uint64) error {
	o := &l.opts
	names, err := o.FS.List(o.gen())
	if err != nil {
		return err
	}
	for _, name := range names {
		g, ok := generationOf(name)
		suffix := strings.TrimPrefix(name, fsbackend.GenerationName(g))
		if !ok || g >= end || !isLeaseFile(suffix) {
			continue
		}
		// Keep a claim of another host for foreignClaims generations, because that host needs the
		// claim to find its host-local lock file. Claims must be removed in order, so stop there.
		isRecentClaim := suffix == claimSuffix && g+foreignClaims >= l.claim.generation
		if isRecentClaim && !o.claimedHere(g, g+1) {
			return nil
		}
		// Remove only while the lease is valid.
		if err := errors.Join(ctx.Err(), l.await(ctx)); err != nil {
			return err
		}
		if err := o.FS.Remove(o.gen() + "/" + name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// isLeaseFile reports whether a name in gen/ with this suffix is one that this package creates.
func isLeaseFile(suffix string) bool {
	return suffix == claimSuffix || suffix == releaseSuffix || strings.HasSuffix(suffix, awakeSuffix)
}

// confirmListing checks, on a local file system, that this owner's claim still exists after a
// listing of gen/. If the claim is gone, the listing may have missed a higher claim that was
// removed while the listing ran (rule 12 in doc.go).
func (l *Lease) confirmListing() error {
	if !l.local {
		return nil
	}
	_, err := l.opts.FS.Stat(l.opts.claimName(l.claim.generation))
	if errors.Is(err, fs.ErrNotExist) {
		return l.errClaimGone()
	}
	return err
}
