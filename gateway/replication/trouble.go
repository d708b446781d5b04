package replication

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// This file decides what an error means for a copy: whether it is tried again, and who has to wait.

// refusal is a reply whose status is not 2xx. Its error text is kept short, because it is stored
// with the failed copy.
type refusal struct{ *s3client.Refusal }

// Error describes the request and the server's refusal, with advice if there is any. The message
// and the advice are cut to 200 characters each.
func (e refusal) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("%s %s: got %d %s %.200s", e.Method, e.Path, e.Status, e.Code,
		strings.Map(dropControl, e.Message)))
	if advice := e.Advice(); advice != "" {
		text += fmt.Sprintf(" (%.200s)", strings.Map(dropControl, advice))
	}
	return text
}

// dropControl is a function for strings.Map that removes control characters other than tabs and
// line ends.
func dropControl(r rune) rune {
	if r < ' ' && r != '\t' && r != '\n' && r != '\r' {
		return -1
	}
	return r
}

// statusOf returns the status of a refusal, and 0 for other errors.
func statusOf(err error) int {
	if e, ok := errors.AsType[refusal](err); ok {
		return e.Status
	}
	return 0
}

// unreadable is an error in reading the original version. It says nothing about the destination.
type unreadable struct{ error }

func (e unreadable) Error() string { return "read the original: " + e.error.Error() }
func (e unreadable) Unwrap() error { return e.error }

func isUnreadable(err error) bool {
	_, ok := errors.AsType[unreadable](err)
	return ok
}

// transient wraps a refusal that will go away by itself. It has no Unwrap, so retryPeriod does not
// see the refusal's code, and retries for ever.
type transient struct{ error }

// The retry periods: how long a copy is retried while it meets the same kind of error. After that
// the version is FAILED. An error with the period final is not retried.
const (
	final   time.Duration = 0
	brief                 = 2 * time.Minute
	long                  = time.Hour
	forever time.Duration = math.MaxInt64
)

// givesUp reports whether a change has failed for good, because the retry period for err is over.
// c.Doubted is the start of that period. givesUp sets it at the first error with a limited period,
// and clears it after an error that is retried for ever.
func (d *delivery) givesUp(c *change, err error) bool {
	limit := retryPeriod(err)
	now := d.r.o.Clock()
	switch {
	case limit == final:
		return true
	case limit == forever:
		c.Doubted = time.Time{}
		return false
	case c.Doubted.IsZero():
		c.Doubted = now.UTC().Truncate(time.Second)
	}
	return now.Sub(c.Doubted) >= limit
}

// retryPeriod returns how long a copy is retried after an error: not at all (final), for a limited
// time, or for ever. An error without an answer from the destination is retried for ever.
func retryPeriod(err error) time.Duration {
	e, refused := errors.AsType[refusal](err)
	switch {
	case errors.Is(err, errNoEncryption), errors.Is(err, errKeyChanged), errors.Is(err, errContentDropped):
		return final
	case isUnreadable(err):
		return retryPeriodOfOriginal(err)
	case !refused || e.isTransient():
		return forever
	// Bytes or an upload got lost in transit, so a retry usually succeeds.
	case doubtfulCodes[e.Code]:
		return long
	}
	return final
}

// retryPeriodOfOriginal is retryPeriod for an error in reading the original. No such error is
// final, because a key management service with an expired token looks like a policy that denies the
// read. But the period for a damaged version is limited, because the later versions of its key wait
// for it.
func retryPeriodOfOriginal(err error) time.Duration {
	// "refused" says that the read has got an error reply of S3.
	e, refused := errors.AsType[refusal](err)
	switch {
	case !refused && fault.KindOf(err) == fault.Corrupt:
		return long
	case !refused:
		return forever
	case e.Code == s3.ErrContentLost.Code:
		return brief
	case fault.KindOf(e.ReadError) == fault.Corrupt || !e.isTransient():
		return long
	}
	return forever
}

// isTransient reports whether the same request can succeed later, without a change of keys,
// policies or rules.
func (e refusal) isTransient() bool {
	switch e.Status {
	case http.StatusTemporaryRedirect, http.StatusConflict, http.StatusLocked:
		return true
	case http.StatusBadRequest, http.StatusNotFound:
		if e.Code == "" { // a proxy has answered while the S3 server is unreachable
			return true
		}
	}
	// Besides temporary failures, three causes count as transient, because they can go away: a full
	// destination, a cap that is reached, and a wrong clock.
	cause := e.Cause()
	return cause.Passes() || cause == s3client.Full || cause == s3client.Capped || cause == s3client.WrongClock
}

// doubtfulCodes are the error codes which say that bytes or an upload got lost on the way. The next
// attempt usually succeeds.
var doubtfulCodes = map[string]bool{
	"BadDigest": true, "XAmzContentChecksumMismatch": true, "NoSuchUpload": true, "InvalidPart": true,
}

// reasonOf returns the reason that an event gives for a failure (S3 User Guide, "Amazon S3
// replication failure reasons").
func reasonOf(err error) string {
	e, ok := errors.AsType[refusal](err)
	switch {
	case isUnreadable(err):
		return "SrcGetObjectNotPermitted"
	case !ok:
		return "DstPutObjectNotPermitted"
	case e.Code == "NoSuchBucket":
		return "DstBucketNotFound"
	case e.Method == http.MethodDelete:
		return "DstDelObjNotPermitted"
	case e.Method == http.MethodPost:
		return "DstMultipartInitNotPermitted"
	}
	return "DstPutObjectNotPermitted"
}

// pauseTime is how long a key or a destination gets no requests after a failure.
const pauseTime = 30 * time.Second

// backOff delays further requests to a rule's destination after a copy has failed. Usually only
// those for this key wait. All requests to the destination wait if it does not answer a simple
// request either, or if it is outside this cluster and has sent Retry-After.
func (d *delivery) backOff(ctx context.Context, rule *Rule, key string, err error) {
	destination := d.conf.destination(rule.To.BucketName())
	// The destination gets no more changes in this delivery.
	d.waits[destination] = true
	e, refused := errors.AsType[refusal](err)
	asksForPause := refused && e.RetryAfter > 0 && !isUnreadable(err)
	if asksForPause && d.conf.isOutside(rule) {
		d.r.pausedDestinations.add(destination, d.r.o.Clock(), min(e.RetryAfter, s3client.MaxWait))
		if e.RetryAfter >= pauseTime {
			return // The pause that Retry-After asks for is at least as long as the usual pause.
		}
	}

	// Pause only the key if the error was in reading the original, or if the destination still
	// answers a simple request.
	if isUnreadable(err) || d.answers(ctx, rule) {
		d.r.pausedKeys.add(destination+"/"+key, d.r.o.Clock(), pauseTime)
	} else {
		d.r.pausedDestinations.add(destination, d.r.o.Clock(), pauseTime)
	}
}

// mustWait reports whether a destination must not get changes of a key at the moment. Once that is
// so, it stays so for the rest of this delivery.
func (d *delivery) mustWait(destination, key string) bool {
	now := d.r.o.Clock()
	if d.r.pausedDestinations.has(destination, now) || d.r.pausedKeys.has(destination+"/"+key, now) {
		d.waits[destination] = true
	}
	return d.waits[destination]
}

// answers reports whether the destination of a rule is reachable. A refusal counts as an answer,
// unless it is a transient one.
func (d *delivery) answers(ctx context.Context, rule *Rule) bool {
	// In this cluster, keys are on different servers, so one key's failure says nothing about the
	// others.
	if !d.conf.isOutside(rule) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	to, err := d.r.target(ctx, d.bucket, d.conf, rule.To.BucketName())
	if err == nil {
		const noKey = ""
		_, err = to.send(ctx, http.MethodGet, noKey, "versioning=", nil, nil, nil)
	}
	return err == nil || retryPeriod(err) != forever
}

// expiringSet is a set of names, each of which expires after its own time. When it has maxExpiring
// names, it forgets them all.
type expiringSet struct {
	mu    sync.Mutex
	until map[string]time.Time
}

const maxExpiring = 4096

// add keeps a name in the set until d after now, or longer if it is there with a later expiry. A
// full set is emptied first.
func (s *expiringSet) add(name string, now time.Time, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil || len(s.until) >= maxExpiring {
		s.until = map[string]time.Time{}
	}
	if until := now.Add(d); until.After(s.until[name]) {
		s.until[name] = until
	}
}

func (s *expiringSet) has(name string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.until[name])
}
