package worker

import "time"

// Backoff computes the pauses between retries: First after one failure, and twice as long after
// each further failure, up to Max. A copy counts its own failures. It is not safe for concurrent
// use.
type Backoff struct {
	First, Max time.Duration

	failures int
}

// Next counts a failure, and returns the pause before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return b.After(b.failures)
}

// Reset forgets the failures, after a success.
func (b *Backoff) Reset() { b.failures = 0 }

// After returns the pause after a number of failures in a row, for callers that count the failures
// themselves. Zero failures count as one.
func (b Backoff) After(failures int) time.Duration {
	doublings := max(failures-1, 0)
	// Shift Max down rather than First up, which could overflow.
	if b.First > b.Max>>doublings {
		return b.Max
	}
	return b.First << doublings
}
