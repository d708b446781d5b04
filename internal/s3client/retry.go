package s3client

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
)

// MaxWait bounds the sum of all pauses for one request, whatever a server asks for.
const (
	MaxWait     = 15 * time.Minute
	maxWaitText = "15 minutes"
)

// Retry paces the retries of one request.
type Retry struct {
	Pauses worker.Backoff
	Waited time.Duration // the sum of the pauses so far
}

// Wait pauses after an attempt has failed with err. The pause is the next one from Pauses, or
// longer if the server asks for that. If all pauses together would exceed MaxWait, Wait does not
// pause, and returns a fault.Unavailable that wraps err.
func (r *Retry) Wait(ctx context.Context, err error) error {
	d := max(r.Pauses.Next(), RetryAfter(err))
	if d > MaxWait-r.Waited {
		return fault.Wrap(fault.Unavailable, err, "gave up, because Retry-After means a wait of more than %s in all",
			maxWaitText)
	}
	r.Waited += d
	return pause.For(ctx, d)
}

// RetryAfter returns the pause that a refusal asks for, and 0 for other errors.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*Refusal](err); ok {
		return e.RetryAfter
	}
	return 0
}

// parseRetryAfter reads the header Retry-After, which has seconds or a date. A date is compared
// with the server's clock, if the reply has the header Date.
func parseRetryAfter(h http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(h.Get("Retry-After"))
	// Ignore the error: a number that is too large gives +Inf, and any other mistake gives 0.
	if seconds, _ := strconv.ParseFloat(text, 64); seconds > 0 {
		const year = 365 * 24 * 60 * 60
		return time.Duration(min(seconds, year) * float64(time.Second))
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return max(until.Sub(now), 0)
}
