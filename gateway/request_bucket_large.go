package gateway

import (
	"context"
	"sync/atomic"

	"ostor/gateway/internal/deferred"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
)

// This file reads the settings that are too large for the record of a bucket, and reserves memory
// for them. Such a setting is called deferred: the record has only a reference to it.

const (
	// maxRulesXML bounds the documents with 1,000 lifecycle or replication rules. It is enough for
	// the longest ids, prefixes and tags in ASCII, also if each character is escaped.
	maxRulesXML = 16 << 20
	// maxDeferredCache bounds the cache of decoded rules that are too large for the records of
	// their buckets, in bytes.
	maxDeferredCache = 64 << 20
	// settingCopies is how many copies of a large setting a request has in memory: the stored
	// value, its parts, and the call to the name server.
	settingCopies = 3
)

var (
	errSettingsTooLarge = s3.ErrEntityTooLarge.With("The settings of a bucket, such as its policy, tags, CORS rules, " +
		"website and notifications, may take 1 MiB together, or 60 KiB while a name server has a release before " +
		"0.6.0. This change would exceed that.")
	errRulesTooLarge = s3.ErrEntityTooLarge.With("The rules or configurations of one kind may take 12 MiB in a " +
		"bucket. This change would exceed that.")
)

// rulesOf returns the decoded rules in the attribute id of the bucket, such as its lifecycle rules.
// The bucket must have the attribute. field selects where the cache entry keeps the result. If the
// rules are too large for the record, rulesOf fetches them, and returns nil if they have just been
// removed.
func rulesOf[T any](ctx context.Context, g *Gateway, b *cluster.Bucket, id uint16,
	field func(*cachedBucket) *atomic.Pointer[T], decode func([]byte) (*T, error)) (*T, error) {
	if isDeferred(b, id) {
		return deferred.Get(ctx, g.deferred, b, id, decode)
	}
	return decodeOnce(g, b, field, func(b *cluster.Bucket) (*T, error) { return decode(attr(b.Attrs, id)) })
}

// isDeferred reports whether an attribute is too large for the bucket's record, so that the record
// has only a reference to it.
func isDeferred(b *cluster.Bucket, id uint16) bool {
	_, ok := overflow.RefOf(b, id)
	return ok
}

// reserveRecord reserves memory for the record of a bucket with unusually large settings. A request
// keeps the record alive until it ends, even after the cache has dropped it.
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

// reserveSetting reserves memory for a request that works with an attribute of b, if that attribute
// is too large for the record.
func (c *call) reserveSetting(b *cluster.Bucket, id uint16) error {
	ref, ok := overflow.RefOf(b, id)
	if !ok {
		return nil
	}
	return c.reserveMemory(settingCopies * int64(ref.Bytes))
}

// admitSetting refuses a new value for an attribute of a bucket if it is too large, and reserves
// memory for a large value.
func (c *call) admitSetting(id uint16, value []byte) error {
	switch {
	case !overflow.IsDeferred(id, len(value)): // the value fits into the record
		return nil
	case len(value) > overflow.MaxDeferredBytes:
		return errRulesTooLarge
	}
	return c.reserveMemory(settingCopies * int64(len(value)))
}
