package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/internal/backup"
	"ostor/internal/backup/repository"
	"ostor/internal/base/worker"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

const (
	verifyEvery = 24 * time.Hour
	verifyShare = 0.02 // the share of the contents that a verification reads
)

// verifyJob returns the job backup-verify. It is woken after each snapshot, so it runs on the host
// that makes the snapshots. It reads the time of the last verification from the store, so that a
// restart or a change of host does not cause an early one.
func (s *schedule) verifyJob() worker.Job {
	var read atomic.Int64
	run := func(ctx context.Context) (time.Duration, error) {
		t := s.last.Load()
		verified, err := discovery.LastVerification(s.backup.Env.FS, t.id)
		if err != nil || time.Since(verified).Abs() < verifyEvery {
			return worker.Idle, err
		}

		// Attempt records the result for ostor status. The job returns err, which the callback
		// sets.
		_ = s.recorder.Attempt(ctx, discovery.TaskVerify, func() error {
			var repo *repository.Repository
			repo, err = repository.Open(ctx, t.backend, t.passphrase)
			if err != nil {
				return err
			}
			// If another repository has replaced the expected one, skip the verification. The next
			// backup deals with the new repository.
			if repo.ID() != t.id {
				return backup.ErrSkipped
			}
			err = s.verify(ctx, repo)
			bytes, _ := repo.Traffic()
			read.Add(bytes)
			// The verification has worked, and has found damage. s.verify has recorded that, so do
			// not record a failed verification too.
			if errors.Is(err, errHeals) {
				return nil
			}
			return err
		})
		return worker.Idle, err
	}
	return worker.Job{Name: "backup-verify", First: worker.Idle, Wake: s.verifyDue, Run: run,
		Retry: worker.Backoff{First: 15 * time.Minute, Max: 6 * time.Hour}, Log: s.log, Warning: "verification failed",
		Report: func() worker.Report { return worker.Count(read.Load(), "bytes") }}
}

var errHeals = fault.New(fault.Corrupt, "the next backup heals what the store still has")

// verify reads all names and a sample of the contents. If it finds damage, it asks the next backup
// to heal it.
func (s *schedule) verify(ctx context.Context, repo *repository.Repository) error {
	store := s.backup.Env.FS
	affected := 0
	v := backup.Verification{Share: verifyShare, Rate: s.backup.Rate.Steady(), Bar: &progress.Bar{},
		Affected: func(backup.Object, repository.SnapshotName) { affected++ },
		Lacking:  func(backup.Object, repository.SnapshotName) {}}
	backup.UseHost(repo, s.backup.Env.Config)
	found, err := v.Run(ctx, repo)
	if err != nil {
		return err
	}
	damaged := !found.Clean()
	if err := backup.RecordDamage(store, repo, damaged); err != nil {
		return err
	}
	// Tell the next backup which files are damaged. If that report cannot be written to the
	// repository, record in the store that the backup must read all files.
	if !found.Clean() && repo.Note(ctx, found) != nil {
		if err := backup.RequestFullCheck(store, repo); err != nil {
			return err
		}
	}
	if err := discovery.RecordVerificationOf(store, repo.ID(), time.Now()); err != nil {
		return err
	}
	if !found.Clean() {
		return fmt.Errorf("the backups in %s have %s, which affect %s: %w", repo,
			parse.FormatCount(len(found.Damaged), "damaged file"), parse.FormatCount(affected, "object"), errHeals)
	}
	s.log.Info("a sample of the backups is intact", logkey.Count, found.Snapshots)
	return nil
}
