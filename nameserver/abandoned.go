package nameserver

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// An upload is abandoned when it has received no part for Lifecycle.UploadExpiry. Each name server
// aborts its own abandoned uploads, by these rules:
//
//  1. The time counts from the last part, and the aborting transaction reads the parts again.
//     Otherwise a slow upload would lose parts that were acknowledged a moment ago.
//  2. An upload is kept while a write to its key is running that began before the upload expired.
//     That write may be a part that takes longer than the expiry. Later writes do not count, or a
//     client that starts over again and again would keep all its failed attempts.
//  3. An upload to which a lifecycle rule of its bucket applies is left to that rule. The bucket's
//     owner has chosen the rule's time, and replies have announced that time to clients.
//
// An upload is completed in one transaction, so it is either completed or aborted as a whole.

const (
	// abandonedRounds is how often the job runs during one expiry period. So it reads each upload
	// only a few times, however long the expiry is.
	abandonedRounds = 4
	// abandonedGrace is the longest wait for the first round after a start. Clients that could not
	// send parts while the server was down get this time to continue.
	abandonedGrace = 15 * time.Minute
	// abandonedPause is the shortest time between two rounds.
	abandonedPause = 100 * time.Millisecond
)

// abandonedSchedule says when the next search for abandoned uploads is due.
type abandonedSchedule struct {
	started time.Time     // when the server started
	last    time.Time     // when the last complete search began
	expiry  time.Duration // the upload expiry that the last search used
}

// wait returns the time until the next round. If the expiry differs from the last round's, the next
// round is due as soon as the grace period after the server's start is over.
func (a *abandonedSchedule) wait(expiry time.Duration, now time.Time) time.Duration {
	// Searches repeat abandonedRounds times per expiry period, but with a minimum pause.
	every := max(expiry/abandonedRounds, abandonedPause)
	if expiry != a.expiry {
		return a.started.Add(min(every, abandonedGrace)).Sub(now)
	}
	return a.last.Add(every).Sub(now)
}

// abandonedJob aborts abandoned uploads. While no upload expiry is set, it reads nothing.
func (s *Server) abandonedJob() worker.Job {
	var aborted atomic.Int64
	schedule := abandonedSchedule{started: time.Now()}
	// roundIfDue returns the pause until its next call. The pause is at most lifecyclePoll while
	// nothing is due, so that a change of the expiry is noticed soon.
	roundIfDue := func(ctx context.Context) (time.Duration, error) {
		expiry := s.uploadExpiry()
		now := time.Now()
		if expiry == 0 {
			return lifecyclePoll, nil
		}
		if wait := schedule.wait(expiry, now); wait > 0 {
			return min(wait, lifecyclePoll), nil
		}
		if err := s.abortAbandoned(ctx, &aborted); err != nil {
			// Retry after lifecycleRetry, or sooner if the expiry is shorter, but after at least a
			// second.
			return min(lifecycleRetry, max(expiry, time.Second)), err
		}
		schedule.last = now
		schedule.expiry = expiry
		return abandonedPause, nil
	}
	return worker.Job{Name: "abandoned-uploads", First: time.Second, Run: roundIfDue,
		Log: s.log, Warning: "cannot abort abandoned uploads, will retry",
		Report: func() worker.Report { return worker.Count(aborted.Load(), "uploads") }}
}

// uploadExpiry returns for how long an upload may be idle, or 0 if idle uploads are never aborted.
func (s *Server) uploadExpiry() time.Duration {
	if l := s.opts.Lifecycle; l != nil && l.UploadExpiry != nil {
		return l.UploadExpiry()
	}
	return 0
}

// abortAbandoned makes one round over all uploads of this server, and adds the number of uploads
// that it aborts to the given counter. It reads the upload expiry before each step, so that an
// operator can stop a round by turning the setting off.
func (s *Server) abortAbandoned(ctx context.Context, aborted *atomic.Int64) error {
	// Without uploads there is nothing to do, and no need to ask for the time.
	noUploads := false
	err := s.view(func(snap *store.Snapshot) (err error) {
		noUploads, err = isEmpty(snap, []byte{table.TagUpload})
		return err
	})
	if err != nil || noUploads {
		return err
	}
	start, err := s.opts.Lifecycle.Now(ctx)
	if err != nil {
		return err
	}
	clock := lifecycleClock{start: start, begun: time.Now()}
	search := s.searchAbandoned()
	for !search.done() {
		// Find the next idle uploads, except the ones that may be receiving a part right now.
		begun := time.Now()
		expiry := s.uploadExpiry()
		if expiry == 0 {
			return nil
		}
		found, err := search.step(ctx, clock.now(), expiry)
		if err != nil {
			return err
		}
		found, err = s.withoutArriving(ctx, found, expiry)
		if err != nil {
			return err
		}

		// Abort the uploads that were found, in parallel. The notes of a bucket name the queues in
		// which an abort is recorded. It is no error if somebody else has ended or moved an upload
		// meanwhile.
		var removals errgroup.Group
		removals.SetLimit(lifecycleWorkers)
		for _, u := range found {
			removals.Go(func() error {
				ended, err := s.abortIfIdle(ctx, u, search.buckets[u.bucket].notes)
				if ended {
					aborted.Add(1)
				}
				return ignoreChanged(err)
			})
		}
		if err := removals.Wait(); err != nil {
			return err
		}

		// Rest in proportion to the work done, to leave room for the requests of clients.
		if err := pause.For(ctx, lifecycleRest*time.Since(begun)); err != nil {
			return err
		}
	}
	return nil
}

// abortIfIdle aborts an upload, unless it has received a part since the search found it. notes name
// the queues, such as that of event notifications, in which the abort is recorded.
func (s *Server) abortIfIdle(ctx context.Context, u idleUpload, notes []cluster.Note) (ended bool, err error) {
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		parts, err := readActivity(tx, u.bucket, u.key, u.id)
		if err != nil {
			return err
		}
		ended = !parts.last.After(u.last)
		if !ended {
			return nil
		}
		return s.abortIn(tx, u.bucket, u.key, u.id, notes)
	})
	return ended && err == nil, err
}

var _ cluster.AbandonedCounter = (*Server)(nil)

// CountAbandoned implements [cluster.AbandonedCounter]. The count is only reported, and nothing is
// deleted because of it, so this host's own clock is good enough.
func (s *Server) CountAbandoned(ctx context.Context) (n cluster.AbandonedUploads, err error) {
	// With an upload expiry, the server aborts abandoned uploads itself, so none are reported.
	if s.opts.Lifecycle == nil || s.uploadExpiry() > 0 {
		return n, nil
	}

	// Count the uploads that have been idle for a day, within limits on time and rows.
	search := s.searchAbandoned()
	deadline := time.Now().Add(cluster.SpaceWait)
	for !search.done() && search.rows < cluster.MaxAbandonedRows && time.Now().Before(deadline) {
		found, err := search.step(ctx, s.opts.Clock(), s.opts.Lifecycle.Day())
		if err != nil {
			return n, err
		}
		for _, u := range found {
			n.Uploads++
			n.Bytes += u.bytes
		}
	}
	n.More = !search.done()
	return n, nil
}
