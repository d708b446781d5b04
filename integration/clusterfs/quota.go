//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
)

const (
	quotaRoom    = 32 << 20    // free space when the limit is set
	quotaDeletes = 40          // objects that are deleted while the quota is full
	deletesWait  = time.Minute // limit for all these deletes together
)

// fullQuota fills the quota of ostor's directory. Deletes must go on then. After that it sets the
// limit far below the used space for 30 s, because some file systems then refuse every write, even
// an overwrite.
func fullQuota(c *cluster, victim, _ *host) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ld := &load{gateways: c.gateways, ledger: c.ledger, ctx: ctx}
	for n := range quotaDeletes {
		if full, err := ld.putZeroes(fmt.Sprint("quota/", n), 1000); err != nil {
			return fmt.Errorf("before the quota: %w", brief(err))
		} else if full {
			return errors.New("the storage is full before the quota")
		}
	}
	if err := c.fs.quota(victim.dir, quotaRoom); err != nil {
		return err
	}
	err := ld.fill()
	if err == nil {
		err = ld.deleteAll()
	}
	if err := c.fs.script(time.Minute, "quota", victim.dir, "1"); err != nil {
		return err
	}
	time.Sleep(6 * pause)
	return errors.Join(err, c.fs.script(time.Minute, "quota", victim.dir, "0"))
}

// fill writes objects until the storage is full.
func (ld *load) fill() error {
	for n := 0; ; n++ {
		full, err := ld.putZeroes(fmt.Sprint("quota/fill", n), 1<<20)
		if full {
			say("quota: full after %d MiB", n)
			return nil
		}
		if err != nil {
			return fmt.Errorf("the quota is not full after %d MiB: %w", n, brief(err))
		}
	}
}

// deleteAll deletes the first objects of fullQuota.
func (ld *load) deleteAll() error {
	ctx, cancel := context.WithTimeout(ld.ctx, deletesWait)
	defer cancel()
	limited := &load{gateways: ld.gateways, ctx: ctx}
	begin := time.Now()
	for n := range quotaDeletes {
		key := fmt.Sprint("quota/", n)
		ld.ledger.send(key, content{})
		if err := limited.repeat(new(wait), n, func(ctx context.Context, s3 *awss3.Client) error {
			_, err := s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &bucket, Key: &key})
			return err
		}); err != nil {
			return fmt.Errorf("a full quota: %d of %d deletes within %v: %w",
				n, quotaDeletes, deletesWait, brief(err))
		}
		ld.ledger.ack(key)
	}
	say("quota: %d deletes needed %.1f s", quotaDeletes, time.Since(begin).Seconds())
	return nil
}

// putZeroes writes a new object, unless the quota is full.
func (ld *load) putZeroes(key string, size int) (full bool, err error) {
	body := make([]byte, size)
	ld.ledger.send(key, content{etag: sum(body), md5: sum(body), size: size})
	err = ld.repeat(new(wait), 0, func(ctx context.Context, s3 *awss3.Client) error {
		in := &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(body)}
		_, err := s3.PutObject(ctx, in)
		if full = harness.Status(err) == http.StatusInsufficientStorage; full {
			return nil
		}
		return err
	})
	if err == nil && !full {
		ld.ledger.ack(key)
	}
	return full, err
}
