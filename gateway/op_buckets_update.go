package gateway

import (
	"context"

	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// updateTries bounds how often a change of a bucket record starts over because another gateway
// changed the record at the same time.
const updateTries = 16

// bucketLocks serialises the changes of one bucket record in this gateway. Without it, many clients
// that set an ACL at the same time would make each other start over until some fail.
//
// Each channel is a lock that can be awaited with a timeout. Buckets with ids that are equal modulo
// 64 share one. A request has the lock during its calls to the name server, for at most
// content.CommitTimeout. It loses the lock if it has to wait for a service that moves or pauses.
type bucketLocks [64]chan struct{}

func newBucketLocks() (l bucketLocks) {
	for i := range l {
		l[i] = make(chan struct{}, 1)
	}
	return l
}

// lock locks a bucket. It waits for at most content.CommitTimeout. The caller must call unlock.
func (l *bucketLocks) lock(ctx context.Context, id cluster.BucketID) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, content.CommitTimeout)
	defer cancel()
	// Buckets share the locks of the array l. A lock is a channel with room for one value: sending
	// takes the lock, and receiving releases it.
	lock := l[uint64(id)%uint64(len(l))]
	select {
	case lock <- struct{}{}:
		return func() { <-lock }, nil
	case <-ctx.Done():
		return nil, fault.Wrap(fault.Unavailable, ctx.Err(), "waiting for other changes of bucket %s", id)
	}
}

// updateBucket changes the record of the request's bucket. In each attempt, the function "change"
// gets a copy of the newest record, and may return an error. That function must replace attributes
// and not modify their values (see cluster.SetAttribute). When updateBucket returns, this gateway's
// cache has the new record. Other gateways see it within bucketTTL. The audit log records the
// change.
//
// It refuses a request whose access key may have been revoked, because the change would outlast
// that key. If the bucket has got another owner since the request was authorised, it returns
// OperationAborted.
func (g *Gateway) updateBucket(c *call, change func(b *cluster.Bucket) error) error {
	if err := controlplane.RequireFresh(c.sig); err != nil {
		return err
	}
	return g.auditedChange(c, func() (effects []footprint.Effect, err error) {
		err = g.storeBucket(c, func(b *cluster.Bucket) error {
			// The audit log shows what differs between the record before and after the change.
			before := footprint.OfBucket(b)
			effects = nil // forget the effects of an earlier attempt
			if err := change(b); err != nil {
				return err
			}
			effects = footprint.Effects(before, footprint.OfBucket(b))
			return nil
		})
		return effects, err
	})
}

// storeBucket is updateBucket without the check of the access key, and without the audit log.
func (g *Gateway) storeBucket(c *call, change func(b *cluster.Bucket) error) error {
	ns, err := g.topology.NameServerOfBucket(c.bucket)
	if err != nil {
		return err
	}

	// Lock the bucket. Lend releases the lock whenever the request has to wait for a service, so
	// the closure "lock" may be called more than once.
	unlock := func() {}
	defer func() { unlock() }()
	lock := func() error {
		unlock()
		giveBack, err := g.bucketLocks.lock(c.r.Context(), c.bkt.ID)
		if err == nil {
			unlock = c.admission.held.Lend(giveBack)
		}
		return err
	}
	if err := lock(); err != nil {
		return err
	}

	// Update the record, and start over whenever another gateway has changed it first, which the
	// name server reports as fault.Stale.
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	b := *c.bkt
	for try := 1; ; try++ {
		if err := change(&b); err != nil {
			return err
		}
		now := g.clock()
		updated, err := ns.UpdateBucket(ctx, b)
		if err == nil {
			g.buckets.put(&updated, now)
			c.bkt = &updated
			return nil
		}
		if fault.KindOf(err) == fault.TooLarge {
			return errSettingsTooLarge
		}
		if fault.KindOf(err) != fault.Stale {
			return err
		}
		if try == updateTries {
			// Use fault.Exists, because the client gets OperationAborted for that kind.
			return fault.Wrap(fault.Exists, err, "bucket %s is being changed by others", c.bucket)
		}
		if c.admission.held.IsAside() { // the request has waited for a service, and so lost the lock
			if err := lock(); err != nil {
				return err
			}
		}
		b, err = g.sameBucket(ctx, ns, c)
		if err != nil {
			return err
		}
	}
}

// sameBucket reads the record of the request's bucket again. It returns fault.NoBucket if the name
// belongs to another bucket by now, and OperationAborted if the bucket has another owner.
func (g *Gateway) sameBucket(ctx context.Context, ns cluster.NameServer, c *call) (cluster.Bucket, error) {
	b, err := ns.GetBucket(ctx, c.bucket)
	if err == nil && b.ID != c.bkt.ID {
		err = fault.New(fault.NoBucket, "bucket %s was deleted", c.bucket)
	}
	if err == nil && b.Owner != c.bkt.Owner {
		err = s3.ErrOperationAborted
	}
	return b, err
}
