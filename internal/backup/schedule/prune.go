package schedule

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
)

// pruneJob is the job backup-prune, which removes old snapshots. A prune is really a step of a
// backup, because it needs the lock that the backup holds and the snapshot that it has just made.
// So the backup job hands the step over to this job, and waits for it.
type pruneJob struct {
	wake    chan struct{}     // wakes the job; capacity 1
	steps   chan func() error // passes the prune from the backup job to this job
	removed *atomic.Int64     // counts the removed snapshots
}

func newPruneJob() pruneJob {
	return pruneJob{make(chan struct{}, 1), make(chan func() error), new(atomic.Int64)}
}

// job returns the job backup-prune. Each time it is woken, it runs one prune that handOver sends.
func (p pruneJob) job() worker.Job {
	run := func(ctx context.Context) (time.Duration, error) {
		select {
		case step := <-p.steps:
			return worker.Idle, step()
		case <-ctx.Done():
			return worker.Done, nil
		}
	}
	return worker.Job{Name: "backup-prune", First: worker.Idle, Wake: p.wake, Run: run,
		Report: func() worker.Report { return worker.Count(p.removed.Load(), "snapshots removed") }}
}

// handOver runs prune in the job backup-prune, and waits for its result. It implements
// backup.Backup.Pruning.
func (p pruneJob) handOver(ctx context.Context, prune func() (int, error)) (removed int, err error) {
	done := make(chan struct{})
	step := func() error {
		defer close(done)
		removed, err = prune()
		p.removed.Add(int64(removed))
		// Old snapshots stay if the new one lacks objects. That is no failure of this job, and the
		// backup job reports the lost objects.
		if errors.Is(err, repository.ErrLacking) {
			return nil
		}
		return err
	}

	// Wake the job, pass it the step, and wait until it has run.
	pause.Wake(p.wake)
	select {
	case p.steps <- step:
		<-done
		return removed, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
