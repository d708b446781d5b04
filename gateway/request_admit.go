package gateway

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/internal/bulky"
	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/held"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/limits"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

// This step decides when a request runs, and whether it may: it waits in the fair queue, first for
// its address and then for its user, and counts against rate limits and quotas.

// admission decides when a request runs.
type admission struct {
	queue    *fair.Queue
	held     *held.Room    // requests that wait for a service
	inFlight atomic.Int64  // requests that have had a turn in queue
	forms    conn.Forms    // forms whose sender is not known yet
	bulky    bulky.Limiter // of very large documents
}

// enter waits for the turn of the request. All that is known is which address it comes from. So a
// stranger only delays others at the same address. It returns s3.ErrSlowDown when too many requests
// wait. A request that has entered already does not wait again.
func (c *call) enter() error {
	if c.counted {
		return nil
	}
	client := c.client()
	c.held.From(client, int64(headerBytes*len(c.r.Header)+len(c.r.RequestURI)))
	if err := c.enterQueue(fair.Sender{Client: client}, fair.Reads); err != nil {
		return err
	}
	c.g.admission.inFlight.Add(1)
	c.g.metrics.inFlight.Inc()
	c.counted = true
	return nil
}

// enterAsUser waits again, now for the turn of the user who sent the request.
func (c *call) enterAsUser() error {
	kind := fair.Reads
	if c.op.class == classPut || c.op.class == classDelete && c.key != "" { // DeleteObjects needs the processor
		kind = fair.Writes
	}
	s := c.sender()
	c.held.For(s.Number())
	c.req = *c.r.WithContext(fair.WithUser(c.r.Context(), s.Number())) // for the name servers
	if err := c.enterQueue(s, kind); err != nil {
		return err
	}
	return c.reserveRecord()
}

func (c *call) enterQueue(s fair.Sender, k fair.Kind) error {
	return c.slowWhenBusy(c.permit.Enter(c.r.Context(), c.g.admission.queue, s, k))
}

// sender says whose request it is. Anonymous requests count for the owner of the bucket, but not
// together with the owner's requests.
func (c *call) sender() fair.Sender {
	s := fair.Sender{User: uint64(c.who.user), IAMUser: uint64(c.who.iamUser), Client: c.client()}
	if c.bkt != nil {
		s.Bucket = uint64(c.bkt.ID)
		if s.User == 0 {
			s.Public = uint64(c.bkt.Owner)
		}
	}
	return s
}

func (c *call) client() netip.Addr { return fair.ClientOf(proxies.AddrOf(c.r.RemoteAddr)) }

// Memory that a request needs beside its own share.
const (
	streamBytes = 256 << 10 // a large object on its way, seen with hundreds of slow clients
	parsed      = 2         // a document and what is read from it take so many times its size
)

// reserveMemory counts memory that the request needs. It returns s3.ErrSlowDown when there is not
// enough for this user.
func (c *call) reserveMemory(bytes int64) error {
	if bytes > 0 && c.held.IsAside() {
		return c.slowWhenBusy(c.held.Await(bytes))
	}
	return c.slowWhenBusy(c.permit.Reserve(bytes))
}

// admitDocument makes room for a document of this size. A bulky one first waits until no other
// request of the same tenant has one.
func (c *call) admitDocument(size int64) error {
	if size > bulky.Bytes && c.endBulky == nil {
		if err := c.acquireBulky(); err != nil {
			return c.slowWhenBusy(err)
		}
	}
	return c.reserveMemory(parsed * size)
}

func (c *call) acquireBulky() (err error) {
	c.permit.Pause()
	defer c.permit.Resume()
	sender := c.sender()
	c.endBulky, err = c.g.admission.bulky.Acquire(c.r.Context(), sender.Number())
	c.body.Excuse()
	return err
}

// takeSeat admits a request that watches events or other requests. It keeps its seat until leave.
// The returned context ends when the server shuts down.
func (c *call) takeSeat() (context.Context, error) {
	ctx, leave, err := c.g.watchers.Take(c.r.Context(), c.who.user, c.sig != nil && c.sig.Credential.System)
	if err != nil {
		return nil, c.refuseByLimit(err)
	}
	c.leaveSeat = leave
	return ctx, nil
}

// isWatcher reports whether the request watches events or other requests. Such a request does not
// count as slow, and ostor trace does not show it.
func (c *call) isWatcher() bool {
	return c.leaveSeat != nil || c.op == management && controlplane.AsksForRequests(c.r)
}

func (c *call) slowWhenBusy(err error) error {
	if errors.Is(err, fair.ErrBusy) {
		c.g.metrics.shed.Inc()
		return s3.ErrSlowDown
	}
	return err
}

// leave gives the place in the queue back.
func (c *call) leave() {
	const unavailable = http.StatusServiceUnavailable
	c.held.Finish(c.w.status == unavailable || c.outcome == unavailable, c.clientLeft())
	c.permit.Leave()
	if c.endBulky != nil {
		c.endBulky()
		c.endBulky = nil
	}
	if c.leaveSeat != nil {
		c.leaveSeat()
	}
	if c.counted {
		c.counted = false
		c.g.admission.inFlight.Add(-1)
		c.g.metrics.inFlight.Dec()
	}
}

// The rest of this file says which limits apply to a request, and turns refusals into errors of
// S3. Package throttle keeps the counts.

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
	if c.bkt == nil || c.decision.Effect != access.Allowed {
		return nil // limitBucket follows when the object, the upload or the keys in the body have decided
	}
	return c.limitBucket()
}

// limitBucket applies the limits of the bucket, once for each request. Only requests that are
// allowed count: otherwise strangers could use up the limits.
func (c *call) limitBucket() error {
	c.bucketLimit.once.Do(func() {
		var defaults limits.Limits
		if l, err := c.limitsOf(c.optional(), c.bkt.Owner); err == nil {
			defaults = l.Bucket
		}
		own := c.settings.Limits.Values(&defaults)
		c.bucketLimit.err = c.limitTo(&own, throttle.Subject{Bucket: c.bkt.ID})
	})
	return c.bucketLimit.err
}

// limitsOf returns the limits of a user. It remembers the last answer.
func (c *call) limitsOf(ctx context.Context, user cluster.UserID) (account.Effective, error) {
	if c.limitsUser == user && user != 0 {
		return c.userLimits, nil
	}
	l, err := c.g.accounts.Limits(ctx, user)
	if err == nil {
		c.limitsUser = user
		c.userLimits = l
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
	transfer := throttle.Transfer{Of: of, Client: &c.body}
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
	return c.refuseByLimit(refusal)
}

// refuseByLimit keeps the error with which a limit refuses the request, and returns it.
func (c *call) refuseByLimit(err error) error {
	c.limitRefusal = err
	return err
}

// wasReached reports whether a limit has refused the request. Then the server has no problem,
// although the status is 503.
func (c *call) limitWasReached() bool { return c.limitRefusal != nil }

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
	if len(c.reserved) > 0 {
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
		c.reserved = append(c.reserved, reserved)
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
	c.g.throttle.Release(c.reserved, false)
	c.reserved = nil
}

// freeQuotas ends the reservations of a request.
func (c *call) freeQuotas(end replyEnd) {
	if len(c.reserved) > 0 {
		c.g.throttle.Release(c.reserved, c.failure == "" && c.outcome == 0 && end == replyComplete)
	}
}
