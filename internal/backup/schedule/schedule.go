// Package schedule lets ostor serve and the agents make the backups of their store (the setting
// backup-every). It has three jobs: backup, backup-prune and backup-verify. Each server also looks
// whether the repositories are still there.
//
// # Guarantees
//
//  1. One host at a time writes to the repository. The lock of the repository sees to that.
//
//  2. The host that has made the last snapshot makes the next one. The others read its time in the
//     catalog, and take over when it is late.
//
//     Why: each host would otherwise make its own backup in each interval, and load the index.
//
//  3. Without backup-keep, snapshots are removed only from a repository that these jobs have begun.
//
//     Why: they would fill any disk. But another repository may have years of snapshots, and may
//     appear at the same path at any time. So the jobs know a repository only by its id.
//
//  4. A repository that fails or hangs keeps no server from starting or stopping.
//
// The jobs end with the function that [Start] returns. The package has no locks.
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
	startTime   = time.Minute // in which the services of a cluster start
	lookEvery   = 20 * time.Second
	lookLimit   = 20 * time.Second // a disk that sleeps needs some seconds
	stopTime    = 7 * time.Second  // an interrupted backup saves what it has read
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
	store, _ := filepath.Abs(storeDir) // each backup checks this again, and follows links
	dir, _ := filepath.Abs(c.BackupDir)
	if rel, err := filepath.Rel(store, dir); err == nil && filepath.IsLocal(rel) && !backend.IsURL(c.BackupDir) &&
		storeDir != "" {
		return cli.Usage(fault.New(fault.Invalid, "--backup-dir %s is in the ostor directory: use another file "+
			"system, so that an accident does not take both", c.BackupDir))
	}
	if _, err := passphrase.OfServer(c); !errors.Is(err, stall.ErrNoAnswer) { // otherwise each backup tries again
		return cli.Usage(err)
	}
	return nil
}

// Start starts the jobs, if the settings ask for them. A host that only repairs is checked once.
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
	return func() {
		cancel()
		waiting, ended := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
		go func() {
			defer ended()
			running.Wait()
		}() // it outlasts stop if a mount hangs
		<-waiting.Done()
	}
}

// schedule is the state of the jobs. Only the job backup changes it, except where noted.
type schedule struct {
	backup   backup.Backup
	recorder *backup.Recorder // it does not change
	log      *slog.Logger
	begun    time.Time

	ready bool      // a backup has worked, so the backend and the passphrase stay
	own   time.Time // of the last snapshot that this process has made
	notes []string  // of the last round

	last atomic.Pointer[target] // of that snapshot; the job backup-verify reads it

	pruneJob
	backupDue chan struct{} // capacity 1
	verifyDue chan struct{} // capacity 1

	snapshots atomic.Int64
}

// target is a repository, and how to open it.
type target struct {
	id         string
	backend    backend.Backend
	passphrase string
}

func newSchedule(e *daemon.Env) *schedule {
	env := *e // an agent goes on to change its settings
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

// watch looks at the repositories until ctx ends.
func (s *schedule) watch(ctx context.Context) {
	if s.recorder.Runner.Schedule == "" {
		s.recorder.EndSchedule()
	}
	for woken := (time.Time{}); pause.For(ctx, lookEvery) == nil; {
		if err := s.recorder.Look(ctx, lookLimit); err != nil && ctx.Err() == nil {
			s.log.Debug("cannot look at the repositories", logkey.Error, err) // the mount has its own warnings
		}
		if s.recorder.Runner.Schedule != "" && time.Since(woken) >= time.Minute && s.recorder.NeedsBackup() {
			pause.Wake(s.backupDue)
			woken = time.Now()
		}
	}
}

// round makes a backup, unless another host does, and records the result.
func (s *schedule) round(ctx context.Context) (wait time.Duration, err error) {
	_ = s.recorder.Attempt(ctx, discovery.TaskBackup, func() error {
		before := s.snapshots.Load()
		wait, err = s.backUp(ctx)
		switch saved := s.snapshots.Load() > before; {
		case saved && errors.Is(err, errLacks): // ostor status reports the objects
			return nil
		case !saved && err == nil:
			return backup.ErrSkipped
		}
		return err
	})
	return wait, err
}

// restAfterFull is how many times as long as a backup that did not fit the schedule waits.
const restAfterFull = 10

var errLacks = fault.New(fault.Corrupt, "see ostor status")

func (s *schedule) backUp(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	every := s.backup.Every
	retry := min(every, time.Minute)
	if s.recorder.IsForgotten() { // the next repository may need its directory
		s.ready = false
	}
	if err := s.findBackend(ctx); err != nil {
		return retry, err
	}
	if wait := s.leftToOthers(ctx); wait > 0 && !s.mustRetry() { // this host may not have the directory
		return wait, nil
	}
	if err := s.prepare(ctx); err != nil {
		return retry, err
	}
	keepSince, err := cli.ParseTime("backup-keep", s.backup.Env.Config.BackupKeep, begun)
	if err != nil {
		return retry, err
	}
	r, err := s.backup.RunChecked(ctx, keepSince)
	s.tell(r.Notes...)
	switch {
	case r.Snapshot != nil:
		err = s.saved(&r, err)
		return max(every-time.Since(begun), 0), err
	case repository.IsLocked(err): // two hosts that begin together both give way
		return retry/4 + rand.N(retry/2), nil
	case errors.Is(err, backup.ErrStopped) && time.Since(s.begun) < startTime:
		return time.Second, nil
	case errors.Is(err, repository.ErrGone): // the next one may need another reading of the key
		s.ready = false
	case fault.KindOf(err) == fault.Denied: // the key file may be corrected meanwhile
		s.ready = false
	case fault.KindOf(err) == fault.NoSpace: // each attempt fills the backend, and empties it again
		retry = max(retry, min(restAfterFull*time.Since(begun), max(every, time.Hour)))
	}
	return retry, err
}

// mustRetry reports whether a failure waits for a backup of this host.
func (s *schedule) mustRetry() bool {
	failures, _ := discovery.ReadBackupFailures(s.backup.Env.FS) // ostor status reports it
	host, _ := os.Hostname()
	return s.backup.Every > time.Minute && slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool {
		return f.Hostname == host && f.Location == s.recorder.Location && f.Task != discovery.TaskNameBackup
	})
}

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
	if dir, isDir := b.Backend.(backend.Dir); isDir && key.Refusal() != nil && backup.IsNewDir(c, string(dir)) {
		return key.Refusal()
	}
	b.Passphrase, err = key.ForBackup(ctx, b.Backend, c, warn)
	if err != nil {
		return err
	}
	return b.PrepareDir(ctx, say, warn)
}

// leftToOthers returns how long it is the turn of the process that has made the last snapshot. A
// host that sees no repository leaves the work to any other host with the same setting.
func (s *schedule) leftToOthers(ctx context.Context) time.Duration {
	ids, _ := repository.ListIDs(ctx, s.backup.Backend)    // the backup reports an error
	catalogs, _ := discovery.ReadCatalogs(s.backup.Env.FS) // without them, the lock decides
	i := slices.IndexFunc(catalogs, func(c discovery.Catalog) bool {
		same := slices.Contains(ids, c.Repository) || len(ids) == 0 && c.Location == s.backup.Backend.String()
		return same && len(c.Snapshots) > 0
	})
	if i < 0 || catalogs[i].Snapshots[0].Time.UnixMilli() == s.own.UnixMilli() {
		return 0
	}
	every := s.backup.Every
	period := every + min(max(every, 2*time.Second), time.Minute)
	if left := period - time.Since(catalogs[i].Snapshots[0].Time); left <= 2*period { // otherwise a clock is wrong
		return left
	}
	return 0
}

// saved follows a backup that has made a snapshot.
func (s *schedule) saved(r *backup.Report, err error) error {
	if last := s.last.Swap(&target{r.Repository, s.backup.Backend, s.backup.Passphrase}); last == nil ||
		last.id != r.Repository {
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

// announce says once for each repository what an operator may not expect.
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

// tell logs the notes that the last round did not have.
func (s *schedule) tell(notes ...string) {
	for _, note := range notes {
		if !slices.Contains(s.notes, note) {
			s.log.Warn("note about the backups", "note", note)
		}
	}
	s.notes = notes
}
