package repository

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Lock is the right to change a repository. Two writers would destroy snapshots: one prunes a pack
// that no snapshot needs, while the other has just found a content in it.
//
// A backend cannot create a file exclusively. So each process that wants the lock writes its own
// empty file, and replaces that file every renewEvery.
//
//  1. A backup writes its own file first. Then it lists the files, and gives way to any other that
//     is younger than staleAfter.
//
//     Why in this order: if two backups listed first, both could find nothing. This way at least
//     one sees the other. Both may give way, which does no harm.
//
//  2. The age of another file is measured from the time of the backup's own file, so both times
//     come from the clock of the backend.
//
//     Why: a host whose clock is ahead would take every lock for stale.
//
//  3. The holder relies on the lock for validFor, counted from just before it wrote its last file.
//     It checks this before it commits a snapshot, and before it removes a file.
//
//     Why less than staleAfter: a request that began just in time needs a while to arrive.
//
//  4. A lock that has expired stays lost, even if a later renewal succeeds.
//
//     Why: another backup may have come and gone meanwhile, and removed packs that this one builds
//     on.
//
//  5. The holder also has a file lock (flock) on its host. Whoever gets that local lock ignores the
//     files that its former holders have left in the backend.
//
//     Why: getting the local lock proves that these holders have exited. So a killed backup can be
//     run again at once.
type Lock struct {
	backend backend.Backend
	local   *os.File // the file with the local lock
	id      string   // a hash of the host and the backend
	prefix  string   // begins the file names of all holders of the same local lock
	name    string   // the holder's current file in the backend
	stop    func()
	// The timer "expiry" reports the lock as lost if no renewal succeeds in time. It is nil until
	// the lock is taken.
	expiry *time.Timer

	renewed atomic.Pointer[time.Time] // the time just before the last file was written
}

const (
	renewEvery = 30 * time.Second
	validFor   = 3 * time.Minute // how long the holder relies on a renewal
	staleAfter = 5 * time.Minute // how long other processes respect the file of a lock or a pin
)

// lockedError says that another backup has the lock.
type lockedError struct{ error }

func (e lockedError) Unwrap() error { return e.error }

// IsLocked reports whether TakeLock has failed because another backup has the lock.
func IsLocked(err error) bool { return errors.As(err, new(lockedError)) }

// TakeLock takes the lock of a repository. It returns fault.Busy while another backup has the lock.
// localDir is a directory of this host, for the local lock. lost is called if the lock expires, for
// example because the backend hangs.
func TakeLock(ctx context.Context, be backend.Backend, host cluster.HostID, localDir string, lost func(error)) (
	*Lock, error) {
	// The id is the same for all processes of this host that use this backend.
	sum := sha256.Sum256([]byte(host.String() + be.String()))
	id := hex.EncodeToString(sum[:8])
	local, err := fsbackend.OpenHostFile(filepath.Join(localDir, "backup-"+id+".lock"))
	if err != nil {
		return nil, err
	}
	l := &Lock{backend: be, local: local, id: id, prefix: locksDir + "/" + id + "-", stop: func() {}}
	if err := l.take(ctx); err != nil {
		l.Release(ctx)
		return nil, err
	}

	// Renew the lock regularly. Each success postpones the timer that calls lost.
	l.expiry = time.AfterFunc(validFor, func() { lost(l.stale()) })
	l.stop = pause.Every(renewEvery, func() {
		// The error of a renewal is ignored, because only the age of the last successful renewal
		// decides whether the lock is still valid.
		_ = l.renew(ctx)
		if l.check() == nil {
			l.expiry.Reset(validFor - time.Since(*l.renewed.Load()))
		}
	})
	return l, nil
}

// take gets the local lock, writes the lock file to the backend, and checks that no other process
// has one there.
func (l *Lock) take(ctx context.Context) error {
	err := syscall.Flock(int(l.local.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return lockedError{fault.New(fault.Busy, "another backup to %s is running on this host", l.backend)}
	}
	if err != nil {
		return err
	}
	if err := l.renew(ctx); err != nil {
		return err
	}
	return l.giveWay(ctx)
}

// Prefix returns the common prefix of the file names that this lock writes.
func (l *Lock) Prefix() string { return l.prefix }

// giveWay returns a lockedError if another process has a fresh lock file in the backend. It removes
// stale lock files. See rules 1, 2 and 5 of [Lock].
func (l *Lock) giveWay(ctx context.Context) error {
	files, err := l.backend.List(ctx, locksDir)
	if err != nil {
		return err
	}
	own := slices.IndexFunc(files, func(f backend.File) bool { return f.Name == l.name })
	if own < 0 {
		return fault.New(fault.NotSupported, "%s does not list a file that it has just stored", l.backend)
	}
	for _, f := range files {
		// Skip the other files in this directory, such as pins. Their names are longer.
		isLockFile := len(f.Name) == len(l.name) && f.Size == 0
		if f.Name == l.name || !isLockFile {
			continue
		}
		// A fresh file of another host is a valid lock. One with this lock's prefix is from a
		// process that has exited, because this process has the local lock. The age is measured
		// against this lock's own file, so that both times come from the backend's clock.
		if age := files[own].Modified.Sub(f.Modified); age.Abs() < staleAfter && !strings.HasPrefix(f.Name, l.prefix) {
			return lockedError{fault.New(fault.Busy, "another backup to %s is running; if it has died, try again in %v",
				l.backend, (staleAfter - age).Round(time.Second))}
		}
		// The file no longer counts as a lock, so it does no harm if its removal fails.
		_ = l.backend.Remove(ctx, f.Name)
	}
	return nil
}

// renew replaces the lock file by one with a new name. It removes the old file last, so that the
// backend always has one.
func (l *Lock) renew(ctx context.Context) error {
	old := l.name
	name := fmt.Sprintf("%s%x", l.prefix, random(8))
	now := time.Now()
	if _, err := l.backend.Write(ctx, name, nil); err != nil {
		return err
	}
	l.name = name
	// Record the renewal, unless the lock has expired meanwhile. Another backup may then have run,
	// so the lock stays lost (rule 4 of Lock).
	if old == "" || l.check() == nil {
		l.renewed.Store(&now)
	}
	if old == "" {
		return nil
	}
	return l.backend.Remove(ctx, old)
}

// check returns an error if the lock has expired. It asks both the monotonic clock and the wall
// clock, because the monotonic clock stops while a machine sleeps.
func (l *Lock) check() error {
	// Round(0) strips the monotonic reading, which leaves the wall clock.
	if t := *l.renewed.Load(); time.Since(t) > validFor || time.Since(t.Round(0)) > validFor {
		return l.stale()
	}
	return nil
}

// stale returns the error for a lock that has expired.
func (l *Lock) stale() error {
	return fault.New(fault.Stale, "the backup could not renew its lock in %s for %v: run it again", l.backend, validFor)
}

// Release gives up the lock. It works even if ctx is cancelled.
func (l *Lock) Release(ctx context.Context) {
	l.stop()
	if l.expiry != nil {
		l.expiry.Stop()
	}
	if l.name != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = l.backend.Remove(ctx, l.name) // if this fails, the file becomes stale by itself
	}
	_ = l.local.Close()
}
