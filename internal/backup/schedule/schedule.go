// Package schedule lets ostor serve and the agents make the backups of their store (the setting
// backup-every). It has three jobs: backup, backup-prune and backup-verify. Each server also polls
// whether the repositories are still there.
//
// # Guarantees
//
//  1. Only one host at a time writes to the repository. The repository's lock ensures that.
//
//  2. The host that has made the last snapshot makes the next one. The other hosts read the time of
//     that snapshot in the catalog, and take over if the next snapshot is late.
//
//     Why: each host would otherwise make its own backup in each interval, and load the index.
//
//  3. Without backup-keep, snapshots are removed only from a repository that these jobs have
//     created.
//
//     Why: without a limit, frequent snapshots would fill any disk. But another repository may have
//     years of snapshots, and may appear at the same path at any time. So the jobs know a
//     repository only by its id.
//
//  4. A repository that fails or hangs keeps no server from starting or stopping.
//
// The function that [Start] returns stops the jobs. The package has no locks.
package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/passphrase"
	"ostor/internal/backup/repository"
	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

const (
	defaultKeep = 7 * 24 * time.Hour

	// For startTime after this process has started, a backup that finds the store's services still
	// stopped reports no failure.
	startTime = time.Minute

	// The repositories are polled every pollEvery. The timeout is long, because a disk that sleeps
	// needs some seconds to answer.
	pollEvery   = 20 * time.Second
	pollTimeout = 20 * time.Second

	// stopTime is how long a stop waits for an interrupted backup to save what it has read.
	stopTime = 7 * time.Second
)

// Check refuses settings with which no backup can work. It does not touch the repository. storeDir
// is "" if it is not known.
func Check(c daemon.Config, storeDir string) error {
	if c.BackupEvery == 0 {
		return nil
	}
	if c.BackupDir == "" {
		return cli.Usage(fault.New(fault.Invalid,
			"--backup-every needs --backup-dir, a directory or s3://BUCKET/PREFIX"))
	}
	// Refuse a directory inside the store. This compares only the paths, but each backup checks
	// again and follows symbolic links.
	store, _ := filepath.Abs(storeDir)
	dir, _ := filepath.Abs(c.BackupDir)
	rel, err := filepath.Rel(store, dir)
	isInStore := err == nil && filepath.IsLocal(rel)
	if isInStore && storeDir != "" && !backend.IsURL(c.BackupDir) {
		return cli.Usage(fault.New(fault.Invalid, "--backup-dir %s is in the ostor directory: use another file "+
			"system, so that an accident does not take both", c.BackupDir))
	}
	// A key file whose read hangs is no reason to refuse the settings. Each backup tries to read it
	// again.
	if _, err := passphrase.OfServer(c); !errors.Is(err, stall.ErrNoAnswer) {
		return cli.Usage(err)
	}
	return nil
}

// Start starts the jobs if backup-every is set. If only backup-dir is set, this host uses the
// backups just for repairs, and Start checks once that it can read them.
func Start(ctx context.Context, e *daemon.Env) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s := newSchedule(e)
	running.Go(func() { s.watch(ctx) })
	switch c := e.Config; {
	case c.BackupEvery > 0:
		for _, job := range s.jobs() {
			stopJob := e.StartJob(ctx, job)
			running.Go(func() {
				<-ctx.Done()
				stopJob()
			})
		}
	case c.BackupDir != "":
		running.Go(func() {
			if err := backup.CheckAccess(ctx, c); err != nil && ctx.Err() == nil {
				e.Log.Warn("this host cannot repair damage from the backups", logkey.Error, err)
			}
		})
	}

	// The stop function waits for all goroutines, but at most for stopTime.
	return func() {
		cancel()
		waiting, ended := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
		// If a mount hangs, this goroutine lives on after stop has returned.
		go func() {
			defer ended()
			running.Wait()
		}()
		<-waiting.Done()
	}
}

// schedule is the state of the jobs. Only the backup job changes it, except where noted.
type schedule struct {
	backup   backup.Backup
	recorder *backup.Recorder // is set once, by newSchedule
	log      *slog.Logger
	begun    time.Time

	ready bool      // a backup has worked, so the next one reuses its backend and passphrase
	own   time.Time // the time of the last snapshot that this process has made
	notes []string  // the messages of the last backup, which are not logged again

	// last is the repository to which this process has written its last snapshot. The job
	// backup-verify reads this field.
	last atomic.Pointer[target]

	pruneJob
	backupDue chan struct{} // wakes the job backup; capacity 1
	verifyDue chan struct{} // wakes the job backup-verify; capacity 1

	snapshots atomic.Int64
}

// target is a repository, and how to open it.
type target struct {
	id         string
	backend    backend.Backend
	passphrase string
}

func newSchedule(e *daemon.Env) *schedule {
	// Copy the environment, because an agent changes its settings later.
	env := *e
	s := &schedule{log: e.Log.With("repository", e.Config.BackupDir), begun: time.Now(), pruneJob: newPruneJob(),
		backupDue: make(chan struct{}, 1), verifyDue: make(chan struct{}, 1)}
	s.recorder = backup.NewRecorder(e.FS, e.Path, e.Config.BackupDir, e.Config.BackupProfile, e.Log)
	if every := e.Config.BackupEvery; every > 0 {
		s.recorder.Runner.Schedule = discovery.ServerSchedule
		s.recorder.Runner.Every = int64(every / time.Second)
	}
	s.backup = backup.Backup{Env: &env, Rate: backup.RateOf(e.Config), Every: e.Config.BackupEvery, OnlyRunning: true,
		Scheduled: true, Pruning: s.handOver, Runner: &s.recorder.Runner}
	if !e.Config.KeepAllBackups {
		s.backup.DefaultKeep = defaultKeep
	}
	return s
}

func (s *schedule) jobs() []worker.Job {
	backupJob := worker.Job{Name: "backup", Run: s.round, Log: s.log, Warning: "backup failed, will retry",
		Wake: s.backupDue, Report: func() worker.Report { return worker.Count(s.snapshots.Load(), "snapshots") }}
	return []worker.Job{backupJob, s.pruneJob.job(), s.verifyJob()}
}

// watch polls whether the repositories are still there, until ctx is cancelled. It wakes the backup
// job, at most once a minute, if the repository needs a backup.
func (s *schedule) watch(ctx context.Context) {
	// A server without a schedule clears the failures that an earlier schedule has left on this
	// host.
	if s.recorder.Runner.Schedule == "" {
		s.recorder.EndSchedule()
	}
	var woken time.Time
	for pause.For(ctx, pollEvery) == nil {
		if err := s.recorder.Check(ctx, pollTimeout); err != nil && ctx.Err() == nil {
			// Log only at debug level, because a failing mount causes its own warnings.
			s.log.Debug("cannot look at the repositories", logkey.Error, err)
		}
		if s.recorder.Runner.Schedule != "" && time.Since(woken) >= time.Minute && s.recorder.NeedsBackup() {
			pause.Wake(s.backupDue)
			woken = time.Now()
		}
	}
}

// round makes a backup, unless another host does, and records the result.
func (s *schedule) round(ctx context.Context) (wait time.Duration, err error) {
	// Give the recorder only results that say something about the repository. The job itself
	// returns err unchanged.
	_ = s.recorder.Attempt(ctx, discovery.TaskBackup, func() error {
		before := s.snapshots.Load()
		wait, err = s.backUp(ctx)
		switch saved := s.snapshots.Load() > before; {
		case saved && errors.Is(err, errLacks): // the backup has worked; ostor status reports the lost objects
			return nil
		case !saved && err == nil:
			return backup.ErrSkipped
		}
		return err
	})
	return wait, err
}

// After a backup that did not fit into the backend, the schedule waits up to restAfterFull times as
// long as that backup took.
const restAfterFull = 10

var errLacks = fault.New(fault.Corrupt, "see ostor status")

// backUp makes a backup unless another host is in charge, and returns how long to wait before the
// next call.
func (s *schedule) backUp(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	every := s.backup.Every
	retry := min(every, time.Minute)
	// If the operator has told the store to forget the repository, prepare again, because a new
	// repository may need its directory created.
	if s.recorder.IsForgotten() {
		s.ready = false
	}
	if err := s.findBackend(ctx); err != nil {
		return retry, err
	}
	// Leave the backup to another host if that host is in charge, unless this host has recorded a
	// failure that only its own backup can clear (mustRetry). Check this before calling prepare,
	// because a host that is not in charge may lack the repository's directory.
	if wait := s.leftToOthers(ctx); wait > 0 && !s.mustRetry() {
		return wait, nil
	}
	if err := s.prepare(ctx); err != nil {
		return retry, err
	}
	keepSince, err := cli.ParseTime("backup-keep", s.backup.Env.Config.BackupKeep, begun)
	if err != nil {
		return retry, err
	}

	// Make the backup, and choose the time of the next one by its result.
	r, err := s.backup.RunChecked(ctx, keepSince)
	s.logNewNotes(r.Notes...)
	switch {
	case r.Snapshot != nil:
		err = s.saved(&r, err)
		return max(every-time.Since(begun), 0), err
	case repository.IsLocked(err):
		// Two hosts that begin a backup at the same time both see the other's lock and give up. So
		// retry after a random time.
		return retry/4 + rand.N(retry/2), nil
	case errors.Is(err, backup.ErrStopped) && time.Since(s.begun) < startTime:
		// This process has only just started, and the store's services may still be starting. So
		// try again soon, and report no failure.
		return time.Second, nil
	case errors.Is(err, repository.ErrGone):
		// Find the passphrase again. A setting that programs parse in different ways can stand for
		// several passphrases, and the next repository may need another of them.
		s.ready = false
	case fault.KindOf(err) == fault.Denied:
		// Read the key file again, because somebody may correct it meanwhile.
		s.ready = false
	case fault.KindOf(err) == fault.NoSpace:
		// Wait longer, because each attempt fills the backend and then empties it again. The wait
		// is restAfterFull times as long as the attempt, but at most the interval or an hour,
		// whichever is longer.
		retry = max(retry, min(restAfterFull*time.Since(begun), max(every, time.Hour)))
	}
	return retry, err
}

// mustRetry reports whether this host has recorded a failure with the repository. Only a backup of
// this host clears that failure, so this host makes a backup even if another host is in charge. The
// result is always false if the backup interval is a minute or less.
func (s *schedule) mustRetry() bool {
	failures, _ := discovery.ReadBackupFailures(s.backup.Env.FS) // ostor status reports an error of this read
	host, _ := os.Hostname()
	return s.backup.Every > time.Minute && slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool {
		return f.Hostname == host && f.Location == s.recorder.Location && f.Task != discovery.TaskNameBackup
	})
}

// findBackend opens the backend, unless the last backup has worked with the present one.
func (s *schedule) findBackend(ctx context.Context) (err error) {
	if !s.ready {
		s.backup.Backend, err = backup.OpenBackend(ctx, s.backup.Env.Config)
	}
	return err
}

// prepare finds the passphrase, and makes the directory of a new repository.
func (s *schedule) prepare(ctx context.Context) error {
	if s.ready {
		return nil
	}
	b := &s.backup
	c := s.backup.Env.Config
	key, err := passphrase.OfServer(c)
	if err != nil {
		return err
	}
	say := func(text string) { s.log.InfoContext(ctx, "note about the backups", "note", text) }
	warn := func(text string) { s.log.WarnContext(ctx, "note about the backups", "note", text) }
	// If the repository would be new, refuse at once a key that must not encrypt a new repository.
	if dir, isDir := b.Backend.(backend.Dir); isDir && key.Refusal() != nil && backup.IsNewDir(c, string(dir)) {
		return key.Refusal()
	}
	b.Passphrase, err = key.ForBackup(ctx, b.Backend, c, warn)
	if err != nil {
		return err
	}
	return b.PrepareDir(ctx, say, warn)
}

// leftToOthers returns how much longer this process leaves the next backup to the process that has
// made the last snapshot. A result of zero or less means that this process should make it. A host
// that sees no repository leaves the work to any other host with the same backup-dir.
func (s *schedule) leftToOthers(ctx context.Context) time.Duration {
	// Ignore both errors. The backup itself reports a failing backend. Without catalogs, the
	// repository's lock decides which host makes the backup.
	ids, _ := repository.ListIDs(ctx, s.backup.Backend)
	catalogs, _ := discovery.ReadCatalogs(s.backup.Env.FS)
	// Find the catalog, the published list of snapshots, of this repository.
	i := slices.IndexFunc(catalogs, func(c discovery.Catalog) bool {
		if len(c.Snapshots) == 0 {
			return false
		}
		if len(ids) == 0 {
			return c.Location == s.backup.Backend.String()
		}
		return slices.Contains(ids, c.Repository)
	})
	// Do not wait for another process if there is no catalog, or if this process has made the
	// newest snapshot.
	if i < 0 || catalogs[i].Snapshots[0].Time.UnixMilli() == s.own.UnixMilli() {
		return 0
	}

	// Give the other process one backup interval for its next snapshot, plus a short grace period.
	every := s.backup.Every
	grace := min(max(every, 2*time.Second), time.Minute)
	period := every + grace
	left := period - time.Since(catalogs[i].Snapshots[0].Time)
	if left > 2*period { // the snapshot seems to be far in the future, so a clock is wrong
		return 0
	}
	return left
}

// saved updates the schedule after a backup has made a snapshot. It returns err, or errLacks if
// there is no other error and the snapshot lacks objects.
func (s *schedule) saved(r *backup.Report, err error) error {
	// Log an announcement when this process has made its first snapshot in a repository.
	last := s.last.Swap(&target{r.Repository, s.backup.Backend, s.backup.Passphrase})
	if last == nil || last.id != r.Repository {
		s.announce(r)
	}
	s.ready = true
	s.own = r.Snapshot.Name.Time
	s.snapshots.Add(1)
	s.log.Debug("backup finished", "snapshot", r.Snapshot.Name.String(), logkey.Bytes, r.Written)
	pause.Wake(s.verifyDue)
	if err == nil && r.Snapshot.Lost > 0 {
		return fmt.Errorf("the backup lacks %s that the store cannot read: %w",
			parse.FormatCount(int(r.Snapshot.Lost), "object"), errLacks)
	}
	return err
}

// announce logs that this host makes the backups, and what an operator may not expect about them.
// It is called once for each repository.
func (s *schedule) announce(r *backup.Report) {
	c := &s.backup.Env.Config
	s.log.Info("this host makes the backups", "every", parse.FormatDuration(c.BackupEvery))
	if r.KeepsAll && !c.KeepAllBackups {
		s.log.Warn("all snapshots stay", "advice", "set backup-keep to an age such as 30d, or to never")
	}
	if s.backup.Passphrase == "" {
		s.log.Info("the backups are not encrypted, and have the keys of all users", "advice", "see backup-key-file")
	}
}

// logNewNotes logs those messages of a backup that the previous backup did not have.
func (s *schedule) logNewNotes(notes ...string) {
	for _, note := range notes {
		if !slices.Contains(s.notes, note) {
			s.log.Warn("note about the backups", "note", note)
		}
	}
	s.notes = notes
}
