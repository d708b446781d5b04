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

// Look records whether repositories are still there, so that a loss shows before the next backup.
// It needs no passphrase. It looks at w.Location, if that is not "", and at each directory that a
// process with the same mounts has written to. limit is how long a repository may take to answer.
//
// A disk for backups by hand may be in a drawer, so it counts only while it has the newest backup.
func (rec *Recorder) Look(ctx context.Context, limit time.Duration) error {
	return rec.look(ctx, limit, func(discovery.Catalog) bool { return false })
}

// Glance is Look for a command that must end. It leaves out repositories of continuous backups, and
// those that are known to hang: a process that waits behind the lookup of another one cannot exit,
// so each call would leave one behind.
func (rec *Recorder) Glance(ctx context.Context, limit time.Duration) error {
	failures, err := discovery.ReadBackupFailures(rec.FS)
	if err != nil {
		return err
	}
	return rec.look(ctx, limit, func(c discovery.Catalog) bool {
		hangs := func(f discovery.BackupFailure) bool {
			return f.Location == c.Location && f.Cause == discovery.CauseHangs
		}
		return c.Maker != nil && c.Maker.Every > 0 || slices.ContainsFunc(failures, hangs)
	})
}

func (rec *Recorder) look(ctx context.Context, limit time.Duration, skip func(discovery.Catalog) bool) error {
	catalogs, err := discovery.ReadCatalogs(rec.FS)
	if err != nil {
		return err
	}
	for i, c := range catalogs {
		isURL := backend.IsURL(c.Location)
		sameView := !isURL && (c.Maker == nil && seesHost() || c.Maker != nil && c.Maker.Mounts == rec.Runner.Mounts)
		if !isURL && c.Hostname != hostname() || !sameView && !rec.describes(c) || skip(c) {
			continue
		}
		other := *rec
		other.Location = c.Location
		if c.Maker != nil {
			other.Runner = *c.Maker
		} else if !rec.describes(c) { // nobody knows its flags, so the advice removes no snapshot
			other.Runner = discovery.BackupRunner{Store: rec.Runner.Store, Forget: other.forgetCommand(),
				Again: other.command() + " --keep never"}
		}
		regular := c.Maker != nil && (c.Maker.Schedule != "" || c.Maker.Every > 0)
		var problem error
		if i == 0 || regular && !slices.ContainsFunc(catalogs, c.IsSupersededBy) {
			problem = other.find(ctx, c.Repository, limit)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := other.saw(problem, rec.describes(c) && rec.Runner.Schedule == discovery.ServerSchedule); err != nil {
			return err
		}
	}
	return nil
}

// seesHost reports whether this process may judge a directory of which no runner is known, as in a
// catalog of 0.4.0. The sandbox of a systemd unit may hide it, and the containers of a pod share
// their host name, but not their mounts.
func seesHost() bool { return os.Getenv("INVOCATION_ID") == "" && !inPod() }

// saw records the result of a look. Only the process that makes the backups can be sure that it has
// the rights and the keys of the repository, so the others do not report that they are refused.
func (rec *Recorder) saw(problem error, makesBackups bool) error {
	id := rec.backendID()
	isOwn := func(f discovery.BackupFailure) bool { return f.Backend == id && f.Task == discovery.TaskLook }
	if problem == nil {
		return rec.end(isOwn)
	}
	if cause := rec.causeOf(problem); !makesBackups && cause != discovery.CauseGone && cause != discovery.CauseHangs {
		return nil
	}
	failures, err := discovery.ReadBackupFailures(rec.FS)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(failures, isOwn) {
		rec.Log.Warn("the backup repository cannot be used", "repository", rec.Location, logkey.Error, problem)
	}
	return rec.failUnless(false, id, discovery.TaskLook, problem)
}

// NeedsBackup reports whether a backup should not wait for its time, because it may end a failure.
func (rec *Recorder) NeedsBackup() bool {
	failures, _ := discovery.ReadBackupFailures(rec.FS) // ostor status reports it
	return rec.IsForgotten() || slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool {
		return f.Backend == rec.backendID() && f.Cause != discovery.CauseOther && f.Cause != discovery.CauseOnlyNames
	})
}

// find returns an error unless the backend has snapshots, and the repository with an id.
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

// listings has the running listing of each location, so that one that hangs holds one goroutine.
var listings sync.Map // of *listing

type listing struct {
	done chan struct{}
	ids  []string
	err  error
}

// list returns the ids of the repositories in the backend, or none if it has no snapshot.
func (rec *Recorder) list(ctx context.Context, limit time.Duration) ([]string, error) {
	entry, running := listings.LoadOrStore(rec.Location, &listing{done: make(chan struct{})})
	l := entry.(*listing)
	if !running {
		go func() { // nothing can wait for it: no context ends a call on a mount that hangs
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
