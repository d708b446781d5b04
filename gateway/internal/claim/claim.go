// Package claim lets one gateway at a time do a piece of background work.
//
// The work has a record on the name servers. A gateway claims the work by a conditional write of
// that record, and writes it again from time to time to show that it is alive. When the record has
// not changed for long enough, another gateway claims it in the same way. Each gateway measures
// that time with its own clock, so the clocks need not agree. What the record holds is up to the
// caller.
//
// A claim avoids double work, and is no lease: two gateways may work at the same time for a moment,
// for example when one was frozen. The next write of the slower one fails with fault.Precondition.
//
// The package has no goroutines and no locks.
package claim

import (
	"context"
	"time"

	"ostor/internal/cluster"
)

// Claim is what one gateway knows of a record. The zero value expects that there is no record. It
// is not safe for concurrent use.
type Claim struct {
	epoch   cluster.Epoch // the record's epoch when this gateway last read or wrote it
	since   time.Time     // when this gateway first saw that epoch
	written time.Time     // when this gateway last wrote the record
}

// Observe remembers the epoch with which the record was just read. It returns for how long this
// gateway has seen the record unchanged.
func (c *Claim) Observe(epoch cluster.Epoch, now time.Time) (unchanged time.Duration) {
	if epoch != c.epoch {
		c.epoch = epoch
		c.since = now
	}
	return now.Sub(c.since)
}

// Write claims the work, or keeps the claim, by giving the record a value. It returns
// fault.Precondition when another gateway has changed the record since it was observed or written.
func (c *Claim) Write(ctx context.Context, t cluster.Topology, record string, value []byte,
	clock func() time.Time) error {
	if err := c.apply(ctx, t, record, value); err != nil {
		return err
	}
	// The name server has increased the record's epoch by one for this write.
	c.epoch++
	c.written = clock()
	c.since = c.written
	return nil
}

// Written returns when this gateway last wrote the record, or the zero time.
func (c *Claim) Written() time.Time { return c.written }

// Remove removes the record when the work is finished. It returns fault.Precondition if another
// gateway has changed the record since it was observed or written.
func (c *Claim) Remove(ctx context.Context, t cluster.Topology, record string) error {
	return c.apply(ctx, t, record, nil)
}

// apply writes the record, or removes it if value is nil, provided that the record still has the
// epoch that this gateway knows.
func (c *Claim) apply(ctx context.Context, t cluster.Topology, record string, value []byte) error {
	ns, err := t.NameServerOfRecord(record)
	if err != nil {
		return err
	}
	return ns.ApplyRecords(ctx, []cluster.RecordChange{{Name: record, Value: value, Expect: c.epoch}})
}
