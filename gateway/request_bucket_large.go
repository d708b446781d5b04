package gateway

import (
	"context"
	"sync/atomic"

	"ostor/gateway/internal/deferred"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
)

// This file reads and admits the settings that are too large for the record of a bucket.

const (
	// maxRulesXML bounds the documents with 1,000 lifecycle or replication rules. It is enough for
	// the longest ids, prefixes and tags in ASCII, also if each character is escaped.
	maxRulesXML = 16 << 20
	// maxDeferredCache bounds the decoded rules that are not in the records of their buckets.
	maxDeferredCache = 64 << 20
	// settingCopies is how often a request has a large setting in memory: as it is stored, in its
	// parts, and in a call to the name server.
	settingCopies = 3
)

var (
	errSettingsTooLarge = s3.ErrEntityTooLarge.With("The settings of a bucket, such as its policy, tags, CORS rules, " +
		"website and notifications, may take 1 MiB together, or 60 KiB while a name server has a release before " +
		"0.6.0. This change would exceed that.")
	errRulesTooLarge = s3.ErrEntityTooLarge.With("The rules or configurations of one kind may take 12 MiB in a " +
		"bucket. This change would exceed that.")
)

// rulesOf returns the decoded value of an attribute that the bucket has, and that may be deferred.
// It returns nil if the attribute has just been removed.
func rulesOf[T any](ctx context.Context, g *Gateway, b *cluster.Bucket, id uint16,
	field func(*cachedBucket) *atomic.Pointer[T], decode func([]byte) (*T, error)) (*T, error) {
	if isDeferred(b, id) {
		return deferred.Get(ctx, g.deferred, b, id, decode)
	}
	return decodeOnce(g, b, field, func(b *cluster.Bucket) (*T, error) { return decode(attr(b.Attrs, id)) })
}

func isDeferred(b *cluster.Bucket, id uint16) bool {
	_, ok := overflow.RefOf(b, id)
	return ok
}

// reserveRecord counts the memory of a bucket with unusually large settings. A request keeps them
// alive until it ends, also after the cache has dropped them.
func (c *call) reserveRecord() error {
	if c.bkt == nil {
		return nil
	}
	size := 0
	for i := range c.bkt.Attrs {
		size += len(c.bkt.Attrs[i].Value)
	}
	if size <= overflow.RecordBytes {
		return nil
	}
	return c.reserveMemory(int64(size))
}

// reserveSetting counts the memory of a request that works with a deferred value of b.
func (c *call) reserveSetting(b *cluster.Bucket, id uint16) error {
	ref, ok := overflow.RefOf(b, id)
	if !ok {
		return nil
	}
	return c.reserveMemory(settingCopies * int64(ref.Bytes))
}

// admitSetting refuses a new value that is too large, and counts the memory of a large one.
func (c *call) admitSetting(id uint16, value []byte) error {
	switch {
	case !overflow.IsDeferred(id, len(value)):
		return nil
	case len(value) > overflow.MaxDeferredBytes:
		return errRulesTooLarge
	}
	return c.reserveMemory(settingCopies * int64(len(value)))
}
