package gateway

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
)

// Handlers here check, store and show lifecycle rules. Name servers apply them.

const minimumSizeHeader = "X-Amz-Transition-Default-Minimum-Object-Size"

// putBucketLifecycle answers PutBucketLifecycleConfiguration.
func (g *Gateway) putBucketLifecycle(c *call) error {
	conf := lifecycle.Configuration{MinimumSize: c.header(minimumSizeHeader)}
	if err := c.readDocument(maxRulesXML, &conf); err != nil {
		return err
	}
	// For a client of MinIO, add the filters that its SDK leaves out.
	c.dialect().lifecycle(&conf)
	if err := bucketconf.CheckLifecycle(&conf, g.topology, g.settings.anyClass()); err != nil {
		return err
	}
	value, err := conf.Encode()
	if err != nil {
		return err
	}
	c.set(minimumSizeHeader, conf.MinimumSize)
	return g.setBucketAttr(c, cluster.AttrLifecycle, value, http.StatusOK)
}

// getBucketLifecycle answers GetBucketLifecycleConfiguration.
func (g *Gateway) getBucketLifecycle(c *call) error {
	if err := c.reserveSetting(c.bkt, cluster.AttrLifecycle); err != nil {
		return err
	}
	conf, err := g.lifecycleOf(c.r.Context(), c.bkt)
	if err != nil {
		return err
	}
	if conf == nil {
		return s3.ErrNoSuchLifecycleConfiguration
	}
	c.set(minimumSizeHeader, conf.MinimumSize)
	return c.replyXML(func(x *s3.XML) { bucketconf.WriteLifecycle(x, conf) })
}

// deleteBucketLifecycle answers DeleteBucketLifecycle.
func (g *Gateway) deleteBucketLifecycle(c *call) error {
	return g.setBucketAttr(c, cluster.AttrLifecycle, nil, http.StatusNoContent)
}

// lifecycleOf returns the lifecycle rules of a bucket, nil when there are none.
func (g *Gateway) lifecycleOf(ctx context.Context, b *cluster.Bucket) (*lifecycle.Configuration, error) {
	if attr(b.Attrs, cluster.AttrLifecycle) == nil {
		return nil, nil
	}
	return rulesOf(ctx, g, b, cluster.AttrLifecycle,
		func(e *cachedBucket) *atomic.Pointer[lifecycle.Configuration] { return &e.lifecycle }, lifecycle.Parse)
}

// expirationHeader sets x-amz-expiration when a lifecycle rule will delete e, the current version
// of a key. A request does not fail because the rules are damaged or cannot be read.
func (c *call) expirationHeader(e *cluster.Entry) {
	conf, err := c.g.lifecycleOf(c.r.Context(), c.bkt)
	if conf == nil || err != nil {
		return
	}
	if at, rule := conf.Expiration(lifecycleVersion(e), c.g.settings.lifecycleDay()); !at.IsZero() {
		c.set("x-amz-expiration", `expiry-date="`+lastModified(at)+`", rule-id="`+shownRuleID(rule)+`"`)
	}
}

// lifecycleVersion returns the facts about a current object by which lifecycle rules select it.
func lifecycleVersion(e *cluster.Entry) *lifecycle.Version {
	return &lifecycle.Version{Key: e.Key, Size: e.Size, Tags: attr(e.Attrs, cluster.AttrTags), Since: e.Modified}
}

// abortHeaders sets the reply headers that say when a lifecycle rule will abort an upload.
func (c *call) abortHeaders(u *cluster.Upload) {
	// A request does not fail because the lifecycle rules are damaged or cannot be read.
	conf, err := c.g.lifecycleOf(c.r.Context(), c.bkt)
	if conf == nil || err != nil {
		return
	}
	if at, rule := conf.AbortsUpload(u.Key, u.Initiated, c.g.settings.lifecycleDay()); !at.IsZero() {
		c.set("x-amz-abort-date", lastModified(at))
		c.set("x-amz-abort-rule-id", shownRuleID(rule))
	}
}

// shownRuleID returns the id of a rule as S3 shows it in a header: as it is, unless it has
// characters that would end the value or the header.
func shownRuleID(id string) string {
	if strings.ContainsFunc(id, func(r rune) bool { return r < ' ' || r > '~' || r == '"' }) {
		return s3.URLEncode(id)
	}
	return id
}
