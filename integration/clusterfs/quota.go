//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ostor/integration/internal/harness"
)

const (
	quotaRoom    = 32 << 20         // free space when the limit is set
	quotaDeletes = 40               // objects that are deleted while the quota is full
	deletesWait  = time.Minute      // limit for all these deletes together
	quotaReads   = 20               // objects that are read while the quota is far exceeded
	readWait     = 10 * time.Second // limit for one of these reads, with all repetitions
)

// fullQuota fills the quota of ostor's directory. Deletes must go on then. After that it sets the
// limit far below the used space for 30 s, because some file systems then refuse every write, even
// an overwrite. Reads must go on then.
func fullQuota(c *cluster, victim, _ *host) error {
	ctx := context.Background()
	for n := range quotaDeletes + quotaReads {
		if err := c.load.Put(ctx, n%hosts, quotaKey(n), 1000+n%2*10_000); err != nil {
			return fmt.Errorf("before the quota: %w", err)
		}
	}
	return c.under("the quota is full", nil, func() error {
		if err := c.fs.quota(victim.dir, quotaRoom); err != nil {
			return err
		}
		err := c.fill(ctx)
		if err == nil {
			err = c.deleteAll(ctx)
		}
		if err := c.fs.script(time.Minute, "quota", victim.dir, "1"); err != nil {
			return err
		}
		unread := c.readFor(ctx, 6*pause)
		return errors.Join(err, unread, c.fs.script(time.Minute, "quota", victim.dir, "0"))
	})
}

func quotaKey(n int) string { return fmt.Sprintf("quota%d/key", n) }

// fill writes objects until the storage is full.
func (c *cluster) fill(ctx context.Context) error {
	for n, full := 0, false; ; n++ {
		if err := insist(ctx, patience, func(ctx context.Context, gateway int) error {
			err := c.load.Put(ctx, gateway, fmt.Sprint("quota/fill", n), 1<<20)
			if full = harness.Status(err) == http.StatusInsufficientStorage; full {
				return nil
			}
			return err
		}); err != nil {
			return fmt.Errorf("the quota is not full after %d MiB: %w", n, err)
		}
		if full {
			say("quota: full after %d MiB", n)
			return nil
		}
		if n == 1<<10 {
			return errors.New("the quota is not full after 1 GiB")
		}
	}
}

// deleteAll deletes the first objects of fullQuota.
func (c *cluster) deleteAll(ctx context.Context) error {
	begin := time.Now()
	for n := range quotaDeletes {
		if err := insist(ctx, deletesWait-time.Since(begin), func(ctx context.Context, gateway int) error {
			return c.load.Delete(ctx, gateway, quotaKey(n))
		}); err != nil {
			return fmt.Errorf("a full quota: %d of %d deletes within %v: %w", n, quotaDeletes, deletesWait, err)
		}
	}
	say("quota: %d deletes needed %.1f s", quotaDeletes, time.Since(begin).Seconds())
	return nil
}

// readFor reads the other objects of fullQuota again and again.
func (c *cluster) readFor(ctx context.Context, d time.Duration) error {
	var longest time.Duration
	for n, end := 0, time.Now().Add(d); time.Now().Before(end); n++ {
		begin := time.Now()
		if err := insist(ctx, readWait, func(ctx context.Context, gateway int) error {
			return c.load.Get(ctx, gateway, quotaKey(quotaDeletes+n%quotaReads))
		}); err != nil {
			return fmt.Errorf("a full quota: no read within %v: %w", readWait, err)
		}
		longest = max(longest, time.Since(begin))
		time.Sleep(c.rest())
	}
	say("quota: the longest read needed %.1f s", longest.Seconds())
	return nil
}

// insist sends a request to one gateway after the other until it succeeds.
func insist(ctx context.Context, limit time.Duration, request func(ctx context.Context, gateway int) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tries := 0
	return harness.Within(limit).Every(time.Second).Retry(ctx, func() error {
		tries++
		return request(ctx, tries%hosts)
	})
}
