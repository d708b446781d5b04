package gateway

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// This step says which rate limits and quotas apply to a request, and turns refusals into errors of
// S3. Package throttle keeps the counts.

// limitState is what the limits know about one request.
type limitState struct {
	// limitsOf remembers the limits of the last user that it was asked about.
	user   cluster.UserID
	ofUser account.Effective

	// limitBucket counts a request once, also if several goroutines call it.
	bucketOnce sync.Once
	bucketErr  error

	reserved []throttle.Reservation // what reserve has taken from the quotas

	// refusal is the error with which a limit has refused the request, or nil. The request need
	// not end with it: DeleteObjects may report it for each key, and a website may redirect.
	refusal error
}

// refuse keeps the error with which a limit refuses the request, and returns it.
func (s *limitState) refuse(err error) error {
	s.refusal = err
	return err
}

// wereReached reports whether a limit has refused the request. Then the server has no problem,
// although the status may be 503.
func (s *limitState) wereReached() bool { return s.refusal != nil }

// limitRates returns s3.ErrSlowDown when the caller or the bucket has used up its limit. It also
// prepares the limits of bandwidth.
//
// If limits cannot be read, there are none: nobody should be refused because of a server that the
// request does not need.
func (c *call) limitRates() error {
	if c.who.service != nil { // a slow transfer would delay the others
		return nil
	}
	if !c.who.anonymous {
		if l, err := c.limitsOf(c.optional(), c.who.user); err == nil {
			if err := c.limitTo(&l.User, throttle.Subject{User: c.who.user}); err != nil {
				return err
			}
		}
	}
	if c.bkt == nil || c.rights.decision.Effect != access.Allowed {
		return nil // limitBucket follows when the object, the upload or the keys in the body have decided
	}
	return c.limitBucket()
}

// limitBucket applies the limits of the bucket, once for each request. Only requests that are
// allowed count: otherwise strangers could use up the limits.
func (c *call) limitBucket() error {
	c.limits.bucketOnce.Do(func() {
		var defaults limits.Limits
		if l, err := c.limitsOf(c.optional(), c.bkt.Owner); err == nil {
			defaults = l.Bucket
		}
		own := c.settings.Limits.Values(&defaults)
		c.limits.bucketErr = c.limitTo(&own, throttle.Subject{Bucket: c.bkt.ID})
	})
	return c.limits.bucketErr
}

// limitsOf returns the limits of a user. It remembers the last answer.
func (c *call) limitsOf(ctx context.Context, user cluster.UserID) (account.Effective, error) {
	if c.limits.user == user && user != 0 {
		return c.limits.ofUser, nil
	}
	l, err := c.g.accounts.Limits(ctx, user)
	if err == nil {
		c.limits.user = user
		c.limits.ofUser = l
	}
	return l, err
}

// limitTo applies the limits of a user or a bucket.
func (c *call) limitTo(l *limits.Values, of throttle.Subject) error {
	if l.Operations == (limits.Operations{}) && l.Bandwidth == (limits.Bandwidth{}) {
		return nil
	}
	if rate, kind := kindOf(&l.Operations, c.op.class); rate > 0 {
		if wait := c.g.throttle.Request(c.r.Context(), of, kind, rate); wait > 0 {
			return c.slowDown(of, wait, fmt.Sprintf("%g requests a second (%s)", rate, kind))
		}
	}
	// Only the bytes of objects are limited. Small replies would wait for large transfers.
	transfer := throttle.Transfer{Of: of, Client: &c.body.Body}
	var paces *throttle.Paces
	switch c.op.class {
	case classGet:
		transfer.Direction = throttle.Out
		transfer.Rate = l.Out
		paces = &c.w.paces
	case classPut:
		transfer.Direction = throttle.In
		transfer.Rate = l.In
		paces = &c.body.Paces
	}
	if transfer.Rate == 0 {
		return nil
	}
	pace, wait := c.g.throttle.Begin(c.r.Context(), transfer)
	if wait > 0 {
		return c.slowDown(of, wait, fmt.Sprintf("%d bytes a second", transfer.Rate))
	}
	*paces = append(*paces, pace)
	return nil
}

// kindOf returns the limit that applies to a request, and its name.
func kindOf(r *limits.Operations, c class) (float64, string) {
	own := [classCount]float64{classGet: r.Get, classPut: r.Put, classList: r.List, classDelete: r.Delete}[c]
	if own > 0 {
		return own, classNames[c]
	}
	return r.Default, "default"
}

// slowDown returns s3.ErrSlowDown and tells the client when to try again.
func (c *call) slowDown(of throttle.Subject, wait time.Duration, limit string) error {
	err := c.retryAfter(wait, s3.ErrSlowDown.With("The limit of this "+of.Kind()+
		" for requests or bandwidth is reached. Try again later."))
	return &refusal{error: err, reason: "The " + of.Kind() + " has reached its limit of " + limit + "."}
}

// retryAfter returns the refusal by a limit, and tells the client how long to wait.
func (c *call) retryAfter(wait time.Duration, refusal *s3.Error) error {
	c.errorHeader("Retry-After", strconv.FormatFloat(math.Ceil(wait.Seconds()), 'f', 0, 64))
	return c.limits.refuse(refusal)
}

// endTransfers ends the transfers with a limited bandwidth that limitTo has begun.
func (c *call) endTransfers() {
	if len(c.w.paces)+len(c.body.Paces) > 0 {
		c.w.paces.End()
		c.body.Paces.End()
	}
}

// reserve returns s3.ErrQuotaExceeded when the bucket of the request, or its owner, may not store
// so much more. Otherwise the bytes and objects count as used until the end of the request. A
// second call of the same request changes nothing.
func (c *call) reserve(bytes, objects int64) error {
	if len(c.limits.reserved) > 0 {
		return nil
	}
	effective, err := c.limitsOf(c.r.Context(), c.bkt.Owner)
	if err != nil {
		return err
	}
	add := limits.Quota{Bytes: bytes, Objects: objects}
	for _, q := range [...]struct {
		of    throttle.Subject
		quota limits.Quota
	}{
		{throttle.Subject{Bucket: c.bkt.ID}, c.settings.Limits.Values(&effective.Bucket).Quota},
		{throttle.Subject{User: c.bkt.Owner}, effective.User.Quota},
	} {
		if q.quota == (limits.Quota{}) {
			continue
		}
		reserved, used, ok := c.g.throttle.Reserve(c.r.Context(), q.of, q.quota, add)
		if !ok && add.Objects > 0 && !throttle.Exceeds(used, limits.Quota{Bytes: add.Bytes}, q.quota) && c.replaces() {
			// Only the number of objects is at its limit, and it stays the same.
			add.Objects = 0
			reserved, used, ok = c.g.throttle.Reserve(c.r.Context(), q.of, q.quota, add)
		}
		if !ok {
			return c.quotaExceeded(q.of.Kind(), q.quota, used, add)
		}
		c.limits.reserved = append(c.limits.reserved, reserved)
	}
	return nil
}

// replaces reports whether the request replaces an object, so that the number of objects stays.
func (c *call) replaces() bool {
	if c.bkt.Versioning != cluster.Unversioned || c.op.name == "CreateMultipartUpload" {
		return false
	}
	names, err := c.names()
	if err != nil {
		return false
	}
	_, err = names.Lookup(c.r.Context(), cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key})
	return err == nil
}

// quotaExceeded returns an error with the figures. Only the owner of the bucket may know them.
func (c *call) quotaExceeded(what string, quota, used, add limits.Quota) error {
	if what == "user" {
		what = "account" // the users of an account share its quota
	}
	text := "This " + what + " may store"
	if quota.Bytes > 0 && used.Bytes+add.Bytes > quota.Bytes {
		text += fmt.Sprintf(" %d bytes. It stores %d, and the request would add %d.",
			quota.Bytes, used.Bytes, add.Bytes)
	} else {
		text += fmt.Sprintf(" %d objects, and has %d.", quota.Objects, used.Objects)
	}
	if c.who.user != c.bkt.Owner {
		return &refusal{error: s3.ErrQuotaExceeded.With("The owner of this bucket may not store more."), reason: text}
	}
	return &refusal{error: s3.ErrQuotaExceeded.With(text), reason: text}
}

// cancelReservations takes back what a request has reserved, so that it can reserve another size.
func (c *call) cancelReservations() {
	c.g.throttle.Release(c.limits.reserved, false)
	c.limits.reserved = nil
}

// freeQuotas ends the reservations of a request.
func (c *call) freeQuotas(end replyEnd) {
	if len(c.limits.reserved) > 0 {
		c.g.throttle.Release(c.limits.reserved, c.result.succeeded() && end == replyComplete)
	}
}
