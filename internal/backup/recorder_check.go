package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Check checks whether the repositories are still there and records the result, so that a loss
// shows before the next backup. It needs no passphrase. It checks rec.Location unless that is "",
// and each directory to which a process with the same mounts has written. limit is how long a
// repository may take to answer.
//
// A disk to which somebody makes backups by hand may be unplugged on purpose. So it is checked only
// while it has the newest backup.
func (rec *Recorder) Check(ctx context.Context, limit time.Duration) error {
	return rec.checkAll(ctx, limit, func(discovery.Catalog) bool { return false })
}

// CheckBriefly is like [Recorder.Check], but for a command that must be able to exit. It leaves out
// the repositories of continuous backups, and the ones that are known to hang. A process that waits
// behind another process's hanging lookup cannot exit, so each call would leave a process behind.
func (rec *Recorder) CheckBriefly(ctx context.Context, limit time.Duration) error {
	failures, err := discovery.ReadBackupFailures(rec.FS)
	if err != nil {
		return err
	}
	return rec.checkAll(ctx, limit, func(c discovery.Catalog) bool {
		hangs := func(f discovery.BackupFailure) bool {
			return f.Location == c.Location && f.Cause == discovery.CauseHangs
		}
		isContinuous := c.Maker != nil && c.Maker.Every > 0
		return isContinuous || slices.ContainsFunc(failures, hangs)
	})
}

// checkAll checks the repository of each catalog (a published list of snapshots) that this process
// can reach, and records the results. It leaves out the catalogs for which skip returns true.
func (rec *Recorder) checkAll(ctx context.Context, limit time.Duration, skip func(discovery.Catalog) bool) error {
	catalogs, err := discovery.ReadCatalogs(rec.FS)
	if err != nil {
		return err
	}
	for i, c := range catalogs {
		if !rec.canCheck(c) || skip(c) {
			continue
		}

		// Record the result in the name of the process that has made these backups. c.Maker
		// describes that process, if the catalog knows it.
		other := *rec
		other.Location = c.Location
		if c.Maker != nil {
			other.Runner = *c.Maker
		} else if !rec.describes(c) {
			// The flags of that process are unknown, so advise a command that removes no snapshot.
			other.Runner = discovery.BackupRunner{Store: rec.Runner.Store, Forget: other.forgetCommand(),
				Again: other.command() + " --keep never"}
		}

		// A repository must be there if it has the newest backup, or if a schedule still uses it.
		isNewest := i == 0
		isScheduled := c.Maker != nil && (c.Maker.Schedule != "" || c.Maker.Every > 0)
		isInUse := isScheduled && !slices.ContainsFunc(catalogs, c.IsSupersededBy)
		var problem error
		if isNewest || isInUse {
			problem = other.find(ctx, c.Repository, limit)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		// makesBackups says that this process is the server that makes these backups on a schedule.
		makesBackups := rec.describes(c) && rec.Runner.Schedule == discovery.ServerSchedule
		if err := other.recordCheck(problem, makesBackups); err != nil {
			return err
		}
	}
	return nil
}

// canCheck reports whether the location in a catalog means the same to this process as to the
// process that has made the backups.
func (rec *Recorder) canCheck(c discovery.Catalog) bool {
	switch {
	case backend.IsURL(c.Location):
		// This process has the access keys only for its own bucket.
		return rec.describes(c)
	case c.Hostname != hostname():
		return false
	case rec.describes(c):
		return true
	case c.Maker == nil:
		// The catalog does not say which process has made the backups.
		return seesHost()
	}
	// A path means the same only in the same mount namespace.
	return c.Maker.Mounts == rec.Runner.Mounts
}

// seesHost reports whether this process sees the directories of the host. Only then may it check a
// directory whose runner is unknown, as in a catalog of release 0.4.0. The sandbox of a systemd
// unit may hide such a directory, and the containers of a pod share their host name but not their
// mounts.
func seesHost() bool { return os.Getenv("INVOCATION_ID") == "" && !inPod() }

// recordCheck records the result of one check. problem is nil if the repository is fine. Only the
// process that makes the backups (makesBackups) is sure to have the rights and the keys for the
// repository. So any other process records only that the repository is gone or hangs.
func (rec *Recorder) recordCheck(problem error, makesBackups bool) error {
	id := rec.backendID()
	isOwn := func(f discovery.BackupFailure) bool { return f.Backend == id && f.Task == discovery.TaskCheck }
	if problem == nil {
		return rec.clearFailures(isOwn)
	}
	if cause := rec.causeOf(problem); !makesBackups && cause != discovery.CauseGone && cause != discovery.CauseHangs {
		return nil
	}
	failures, err := discovery.ReadBackupFailures(rec.FS)
	if err != nil {
		return err
	}
	// Log the problem only when it first appears.
	if !slices.ContainsFunc(failures, isOwn) {
		rec.Log.Warn("the backup repository cannot be used", "repository", rec.Location, logkey.Error, problem)
	}
	return rec.recordFailure(id, discovery.TaskCheck, problem)
}

// NeedsBackup reports whether the next backup should run at once, because its success would clear a
// recorded failure, or because the repository was forgotten.
func (rec *Recorder) NeedsBackup() bool {
	failures, _ := discovery.ReadBackupFailures(rec.FS) // ostor status reports an error of this read
	// Two causes do not count: CauseOther, which is any unclassified error, and CauseOnlyNames,
	// which only says that the location has nothing but name backups.
	return rec.IsForgotten() || slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool {
		return f.Backend == rec.backendID() && f.Cause != discovery.CauseOther && f.Cause != discovery.CauseOnlyNames
	})
}

// find returns an error unless the backend has snapshots, and has the repository with the given id.
func (rec *Recorder) find(ctx context.Context, id string, limit time.Duration) error {
	found, err := rec.list(ctx, limit)
	switch {
	case err != nil:
		return err
	case len(found) == 0:
		return goneError{errors.New("it is missing, or has no snapshots")}
	case !slices.Contains(found, id):
		return goneError{errors.New("another repository has replaced it")}
	}
	return nil
}

var errHangs = fault.New(fault.Unavailable, "it has not answered")

// listings maps each location to its running *listing. Callers share that listing, so a location
// that hangs blocks only one goroutine.
var listings sync.Map

// listing is a running request for the ids of the repositories at a location. ids and err are valid
// once done is closed.
type listing struct {
	done chan struct{}
	ids  []string
	err  error
}

// list returns the ids of the repositories in the backend, or none if it has no snapshot. It
// returns errHangs if the backend does not answer within limit.
func (rec *Recorder) list(ctx context.Context, limit time.Duration) ([]string, error) {
	// Join the listing of this location that is already running, or start one. So a location that
	// hangs blocks only one goroutine.
	entry, running := listings.LoadOrStore(rec.Location, &listing{done: make(chan struct{})})
	l := entry.(*listing)
	if !running {
		// Nobody waits for this goroutine, because no context can interrupt a call on a mount that
		// hangs.
		go func() {
			defer close(l.done)
			defer listings.Delete(rec.Location)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*limit)
			defer cancel()
			var be backend.Backend
			be, l.err = backend.Open(ctx, rec.Location, rec.Profile)
			if l.err == nil {
				l.ids, l.err = repository.ListUsedIDs(ctx, be)
			}
		}()
	}
	select {
	case <-l.done:
		return l.ids, l.err
	case <-time.After(limit):
		return nil, fmt.Errorf("%w for %s", errHangs, limit)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
