package intent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/internal/claim"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	// TakeoverDelay is how long a record must be unchanged before another gateway takes it over. It
	// is longer than an attempt.
	TakeoverDelay = AttemptTimeout + 5*time.Second
	// Interval is the time between two passes over the records.
	Interval = 5 * time.Second
	// Bound is the longest time until an operation of a dead gateway is finished, provided that the
	// name servers answer. It has two intervals: one until a pass first sees the record, and one
	// until a pass sees that the record is old enough.
	Bound = Interval + TakeoverDelay + Interval
)

// Finisher finds unfinished operations of other gateways and finishes them. [Finisher.Start] starts
// its job, and Close waits for it.
type Finisher struct {
	journal   *Journal
	clock     func() time.Time
	once      sync.Once // starts the job
	jobs      worker.Group
	awaySince time.Time // since when a name server is unreachable; only the job uses it
	finished  atomic.Int64

	mu sync.Mutex // held during a pass
	// watched has the intents that the last pass could not take over yet, because this gateway had
	// not seen them unchanged for TakeoverDelay. Its keys are the names of their records.
	watched map[string]claim.Claim
}

// NewFinisher returns a Finisher for a journal. A nil clock is time.Now. Only differences between
// times matter.
func NewFinisher(j *Journal, clock func() time.Time) *Finisher {
	if clock == nil {
		clock = time.Now
	}
	return &Finisher{journal: j, clock: clock}
}

// Start begins to make a pass every [Interval].
func (f *Finisher) Start() {
	f.once.Do(func() {
		f.jobs.Start(context.Background(), worker.Job{Name: "bucket-deletions", First: Interval, Run: f.round,
			Log: f.journal.log, Warning: "cannot finish interrupted operations yet",
			Report: func() worker.Report { return worker.Count(f.finished.Load(), "buckets") }})
	})
}

// Close stops the Finisher and waits for it. Another gateway continues the operation that it was
// working on. Close may be called without Start, and several times.
func (f *Finisher) Close() { f.jobs.Stop() }

// Jobs describes the background job.
func (f *Finisher) Jobs() []worker.Status { return f.jobs.Status() }

// round makes a pass. It subtracts the duration of the pass from the pause, so that [Bound] holds.
func (f *Finisher) round(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	_, err := f.Pass(ctx)
	return Interval - time.Since(begun), f.unlessBrief(err)
}

// briefOutage is how long a name server may be unreachable before that counts as a failure of this
// job. The status reports the server itself meanwhile, and the job must not look broken after each
// restart of a server.
const briefOutage = time.Minute

// unlessBrief returns err, or nil during the first briefOutage of a name server's outage.
func (f *Finisher) unlessBrief(err error) error {
	if !errors.Is(err, fault.Unavailable) {
		f.awaySince = time.Time{}
		return err
	}
	if f.awaySince.IsZero() {
		f.awaySince = f.clock()
	}
	if f.clock().Sub(f.awaySince) < briefOutage {
		return nil
	}
	return err
}

// Pass reads all intents once, and finishes the operations whose records have not changed for
// [TakeoverDelay]. It returns how many are left, because they are too young or have failed.
func (f *Finisher) Pass(ctx context.Context) (left int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.clock()
	watched := make(map[string]claim.Claim)
	var errs []error
	// Read the intents page by page. The variable "after" is empty before the first page and after
	// the last.
	for after, first := "", true; first || after != ""; first = false {
		var page []listedRecord
		page, after, err = f.journal.list(ctx, bucketPrefix, after)
		if err != nil {
			return left, errors.Join(append(errs, err)...)
		}
		for _, r := range page {
			// The claim remembers since when this gateway has seen the record with this epoch.
			c := f.watched[r.recordName()]
			if c.Observe(r.epoch, now) < TakeoverDelay {
				watched[r.recordName()] = c
				left++
				continue
			}
			switch err := f.journal.finish(ctx, storedRecord{r.record, c}); {
			case err == nil:
				f.finished.Add(1)
				f.journal.log.Info("interrupted bucket deletion finished",
					slog.String(logkey.Bucket, r.Name), slog.Int(logkey.Count, r.Takeovers+1))
			case errors.Is(err, fault.Precondition):
				left++ // another gateway has taken the intent over, or finished it
			default:
				left++
				errs = append(errs, err)
			}
		}
	}
	f.watched = watched
	return left, errors.Join(errs...)
}
