package worker

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"ostor/internal/observe/logkey"
)

// Job describes work that repeats in the background. Name and Run are required.
type Job struct {
	// Name is unique within a service, such as "garbage". Scripts and alerts depend on it.
	Name string
	// Run does one round. It returns the time until the next round, [Idle] or [Done].
	Run func(ctx context.Context) (wait time.Duration, err error)
	// First is the time until the first round, or Idle.
	First time.Duration
	// A value on Wake starts a round early. The channel must have capacity 1, so that the owner can
	// signal it with pause.Wake.
	Wake <-chan struct{}
	// Retry, if set, replaces the wait after a failed round. Wake does not shorten a back-off.
	Retry Backoff
	// Report, if set, returns the job's progress and any lasting trouble, for its status. It is
	// called concurrently with Run, and must not block.
	Report func() Report

	// After each failed round, the message Warning and the error are logged to Log. A job without a
	// Log does its own logging.
	Log     *slog.Logger
	Warning string
}

// Special values for the time until a job's next round.
const (
	Idle time.Duration = math.MaxInt64     // no round until the job is woken
	Done time.Duration = math.MaxInt64 - 1 // the job ends
)

// Report is what a job says about itself.
type Report struct {
	Progress
	Busy    bool  // the job has goroutines that are working, even if no round is running
	Trouble error // a problem that outlasts a round, such as a target that does not answer
}

// Count returns the Report of a job that only counts what it has done.
func Count(done int64, unit string) Report { return Report{Done: done, Unit: unit} }

// Every returns a Run that calls round with a fixed pause between the calls.
func Every(pause time.Duration, round func(context.Context) error) func(context.Context) (time.Duration, error) {
	return func(ctx context.Context) (time.Duration, error) { return pause, round(ctx) }
}

// runner is a job that was started.
type runner struct {
	Job
	cancel context.CancelFunc

	mu     sync.Mutex
	status Status
}

// loop makes rounds until ctx ends or the job is done.
func (r *runner) loop(ctx context.Context) {
	defer r.cancel()
	defer r.noteWait(Done)
	timer := time.NewTimer(Idle)
	defer timer.Stop()
	wait := r.First
	wake := r.Wake
	for wait != Done {
		// Wait for the time of the next round, or for a wake-up.
		if wait == Idle {
			timer.Stop()
		} else {
			timer.Reset(wait)
		}
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-wake:
		}
		if ctx.Err() != nil {
			return
		}

		r.noteBegin()
		var err error
		wait, err = r.Run(ctx)
		if ctx.Err() != nil {
			return
		}

		// After a failure, the back-off replaces the wait, and wake-ups cannot shorten it. A job
		// whose Retry.First is 0 has no back-off.
		wake = r.Wake
		if err == nil {
			r.Retry.Reset()
		} else if r.Retry.First > 0 && wait != Done {
			wait = r.Retry.Next()
			wake = nil
		}
		r.noteEnd(err, wait)
		if err != nil && r.Log != nil {
			r.Log.Warn(r.Warning, logkey.Error, err)
		}
	}
}
