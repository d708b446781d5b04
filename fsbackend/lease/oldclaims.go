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

// foreignClaims is for how many generations the claim of another host stays. That host needs it to
// find its host-local file, if it owns the service again.
const foreignClaims = 6

// RemoveOldClaims lets the lease remove the claims and releases that nobody needs any more, in the
// background (rule 12). Call it when the manifest of this generation is durable.
func (l *Lease) RemoveOldClaims() { pause.Wake(l.opened) }

// tidy removes what the owners before s.manifest have left.
func (l *Lease) tidy(ctx context.Context, s generations) {
	o := &l.opts
	o.removeOldLocks(s)
	select {
	case <-l.opened:
	case <-ctx.Done():
		return
	}
	if !l.local && pause.For(ctx, s.wait(o.Profile.Slowest(), o.Profile)) != nil {
		return
	}
	if l.canWaitForRelease() {
		l.removeAtRelease.Store(s.manifest)
		return
	}
	l.tryToRemoveClaims(ctx, s.manifest)
}

// maxWaitingNames is how many names gen/ may have while old claims wait for the release. It matters
// for a service that never stops cleanly.
const maxWaitingNames = 128

// canWaitForRelease reports whether the old claims stay for as long as this owner replies. On
// CephFS, their removal waits for any lost host that has listed gen/, and holds up the renewals.
func (l *Lease) canWaitForRelease() bool {
	if !fsbackend.OnCephFS(l.opts.FS) {
		return false
	}
	names, err := l.opts.FS.List(l.opts.gen())
	return err != nil || len(names) <= maxWaitingNames
}

// removePostponedClaims removes the claims that have waited for the release. It touches the mount
// only with a valid lease, because a call to a mount that hangs would never return.
func (l *Lease) removePostponedClaims(ctx context.Context) error {
	end := l.removeAtRelease.Load()
	if end == 0 {
		return nil
	}
	if err := l.await(ctx); err != nil {
		return err
	}
	l.tryToRemoveClaims(ctx, end)
	return nil
}

// tryToRemoveClaims is removeClaims without an error. What stays is left to the next owner.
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
		if suffix == claimSuffix && g+foreignClaims >= l.claim.generation && !o.claimedHere(g, g+1) {
			return nil
		}
		if err := errors.Join(ctx.Err(), l.await(ctx)); err != nil {
			return err
		}
		if err := o.FS.Remove(o.gen() + "/" + name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// isLeaseFile reports whether this package makes the names in gen/ that have a suffix.
func isLeaseFile(suffix string) bool {
	return suffix == claimSuffix || suffix == releaseSuffix || strings.HasSuffix(suffix, awakeSuffix)
}

// confirmListing checks that the claim of this owner has outlasted a listing of gen/ (rule 12).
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
