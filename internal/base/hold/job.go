package hold

import (
	"context"
	"time"
)

// job is the Request of a background job. It lets any number of calls wait, because a job has a
// limited number of workers.
type job struct {
	limit time.Duration
	gone  <-chan struct{}
}

// briefWait is about as long as a call without a Request waits.
const briefWait = 3 * time.Second

// LongWait returns the Request of a job whose calls wait for [MaxLimit], or until ctx ends. It is
// for calls whose failure would lose or repeat work that is done.
func LongWait(ctx context.Context) Request { return job{MaxLimit, ctx.Done()} }

// Settling returns the Request of a job that retries a change if it has failed. Its calls wait only
// briefly for an unreachable service. But once a change was sent, the call waits for the outcome:
// see [SettleLimit]. Otherwise the job's retry could make the change twice.
func Settling(ctx context.Context) Request { return job{briefWait, ctx.Done()} }

// SettleLimit returns how long r may wait to learn whether a change without an answer was made. A
// background job may always wait for [MaxLimit], even if its own limit is shorter.
func SettleLimit(r Request) time.Duration {
	if _, ok := r.(job); ok {
		return MaxLimit
	}
	return r.Limit()
}

func (job) Begin(uint64) bool                    { return true }
func (job) End(uint64)                           {}
func (j job) Limit() time.Duration               { return j.limit }
func (job) Waited(since time.Time) time.Duration { return time.Since(since) }
func (j job) Gone() <-chan struct{}              { return j.gone }
