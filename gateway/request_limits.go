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
	// limitsOf caches its last answer in these two fields: the id of a user, and their limits.
	user   cluster.UserID
	ofUser account.Effective

	// These fields let limitBucket count a request only once, even if several goroutines call it.
	bucketOnce sync.Once
	bucketErr  error

	reserved []throttle.Reservation // what reserveQuota has taken from the quotas

	// refusal is the error with which a limit has refused the request, or nil. The request need
	// not end with it: DeleteObjects may report it for each key, and a website may redirect.
	refusal error
}

// refuse keeps the error with which a limit refuses the request, and returns it.
func (s *limitState) refuse(err error) error {
	s.refusal = err
	return err
}

// wereReached reports whether a rate limit or a similar limit has refused the request. Then the
// server has no problem, although the status may be 503.
func (s *limitState) wereReached() bool { return s.refusal != nil }

// limitRates returns s3.ErrSlowDown when the caller or the bucket has used up its limit. It also
// prepares the limits of bandwidth for the body and the reply.
//
// If the limits cannot be read, none apply. Nobody should be refused because of a server that the
// request does not otherwise need.
func (c *call) limitRates() error {
	// The writes of access logs and inventories have no rate limits, because one slow transfer
	// would delay all the others.
	if c.who.service != nil {
		return nil
	}
	if !c.who.anonymous {
		if all, err := c.limitsOf(c.optionalContext(), c.who.user); err == nil {
			if err := c.limitTo(&all.User, throttle.Subject{User: c.who.user}); err != nil {
				return err
			}
		}
	}
	if c.bkt == nil || c.rights.decision.Effect != access.Allowed {
		// Only allowed requests count for the bucket. If access is not decided yet, the handler
		// calls limitBucket once the object, the upload or a key in the body is allowed.
		return nil
	}
	return c.limitBucket()
}

// limitBucket applies the limits of the bucket, once for each request. Only requests that are
// allowed count: otherwise strangers could use up the limits.
func (c *call) limitBucket() error {
	c.limits.bucketOnce.Do(func() {
		// The bucket's own limits take precedence over the defaults that its owner has for buckets.
		// If these defaults cannot be read, the request goes on without them.
		var defaults limits.Limits
		if l, err := c.limitsOf(c.optionalContext(), c.bkt.Owner); err == nil {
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

// limitTo applies the limits on requests and bandwidth of a user or a bucket.
func (c *call) limitTo(l *limits.Values, of throttle.Subject) error {
	if l.Operations == (limits.Operations{}) && l.Bandwidth == (limits.Bandwidth{}) {
		return nil
	}
	if rate, kind := rateOf(&l.Operations, c.op.class); rate > 0 {
		if wait := c.g.throttle.Request(c.r.Context(), of, kind, rate); wait > 0 {
			return c.slowDown(of, wait, fmt.Sprintf("%g requests a second (%s)", rate, kind))
		}
	}
	// Limit only the bandwidth of object contents. Otherwise small replies would wait behind large
	// transfers.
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

	// The pace slows down the reads of the body, or the writes of the reply.
	*paces = append(*paces, pace)
	return nil
}

// rateOf returns the limit in requests per second for a class of operations, and the name of that
// limit. A class without a limit of its own has the default one.
func rateOf(r *limits.Operations, c class) (float64, string) {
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

// retryAfter records that a limit refuses the request, and returns refusal. It also adds the header
// Retry-After, with wait rounded up to whole seconds.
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

// reserveQuota takes bytes and objects from the quotas of the request's bucket and of its owner.
// They count as used until the request ends. It returns s3.ErrQuotaExceeded if a quota has no room
// for them. A second call of the same request changes nothing.
func (c *call) reserveQuota(bytes, objects int64) error {
	if len(c.limits.reserved) > 0 {
		return nil
	}
	effective, err := c.limitsOf(c.r.Context(), c.bkt.Owner)
	if err != nil {
		return err
	}

	// Reserve in the quota of the bucket, and then in that of its owner.
	add := limits.Quota{Bytes: bytes, Objects: objects}
	for _, q := range [...]struct {
		of    throttle.Subject
		quota limits.Quota
	}{
		{throttle.Subject{Bucket: c.bkt.ID}, c.settings.Limits.Values(&effective.Bucket).Quota},
		{throttle.Subject{User: c.bkt.Owner}, effective.User.Quota},
	} {
		if q.quota == (limits.Quota{}) { // there is no quota
			continue
		}
		reserved, used, ok := c.g.throttle.Reserve(c.r.Context(), q.of, q.quota, add)
		onlyObjectsFull := !ok && add.Objects > 0 && !throttle.Exceeds(used, limits.Quota{Bytes: add.Bytes}, q.quota)
		if onlyObjectsFull && c.replacesObject() {
			// Only the number of objects is at its limit, and this request does not raise it.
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

// replacesObject reports whether the request replaces an object, so that the number of objects does
// not grow. After an error it returns false.
func (c *call) replacesObject() bool {
	if c.bkt.Versioning != cluster.Unversioned || c.op.name == "CreateMultipartUpload" {
		return false
	}
	names, err := c.nameServer()
	if err != nil {
		return false
	}
	_, err = names.Lookup(c.r.Context(), cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key})
	return err == nil
}

// quotaExceeded returns the error for a full quota. what is "user" or "bucket". Only the owner of
// the bucket is told the figures.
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
	const stored = false
	c.g.throttle.Release(c.limits.reserved, stored)
	c.limits.reserved = nil
}

// freeQuotas ends the reservations of a request. If the request has succeeded, what it has stored
// stays counted.
func (c *call) freeQuotas(end replyEnd) {
	if len(c.limits.reserved) > 0 {
		stored := c.result.succeeded() && end == replyComplete
		c.g.throttle.Release(c.limits.reserved, stored)
	}
}
