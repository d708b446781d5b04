package gateway

import (
	"context"
	"net/http"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// getBucketLogging answers GetBucketLogging.
func (g *Gateway) getBucketLogging(c *call) error {
	v := attr(c.bkt.Attrs, cluster.AttrLogging)
	if v == nil {
		// A nil document is written as one without LoggingEnabled.
		return c.replyXML((*s3.BucketLogging)(nil).Write)
	}
	t, err := bucketconf.DecodeLogTarget(v)
	if err != nil {
		return err
	}
	doc := s3.BucketLogging{Bucket: t.Bucket, Prefix: t.Prefix, KeyFormat: t.Format, Grants: c.shownGrants(t.Grants)}
	return c.replyXML(doc.Write)
}

// putBucketLogging answers PutBucketLogging. A document without LoggingEnabled ends the logging.
// As at Amazon, the target bucket need not allow the log service to write yet, because each
// delivery is authorised on its own.
func (g *Gateway) putBucketLogging(c *call) error {
	var doc s3.BucketLoggingStatus
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	given, grants, err := doc.Parse()
	if err != nil {
		return err
	}
	if given == nil {
		return g.setBucketAttr(c, cluster.AttrLogging, nil, http.StatusOK)
	}
	// Refuse grants from anonymous callers, because they become the ACL of all later log objects.
	if len(grants) > 0 && c.who.anonymous {
		return errAnonymous
	}
	// Leave room for the two grants that every log object has: see service.newObject.
	if len(grants) > acl.MaxGrants-2 {
		return s3.ErrMalformedXML
	}
	t := bucketconf.LogTarget{Bucket: given.Bucket, Prefix: given.Prefix, Format: given.KeyFormat}
	t.Grants, err = c.grantsOf(grants, s3.ErrMalformedXML)
	if err != nil {
		return err
	}
	to, err := g.logBucket(c.r.Context(), c.bkt, &t, g.clock())
	if err != nil {
		return err
	}
	// The target bucket must accept the grants as the ACL of an object.
	if len(t.Grants) > 0 {
		if to.settings.Ownership == access.BucketOwnerEnforced {
			return s3.ErrAccessControlListNotSupported.With(
				"Target grants not allowed for bucket owner enforced buckets")
		}
		if err := c.checkNewACL(to.settings, t.Grants); err != nil {
			return err
		}
	}
	return g.setBucketAttr(c, cluster.AttrLogging, t.Encode(), http.StatusOK)
}

// badLogTarget returns the error for a bucket that cannot get logs.
func badLogTarget(bucket, message string) error {
	return s3.Explain(s3.ErrInvalidTargetBucketForLogging.With(message),
		s3.Detail{Name: "TargetBucket", Value: bucket})
}

// logBucket checks that the target bucket can get the access logs of source (S3 User Guide,
// "Enabling Amazon S3 server access logging"). It returns that bucket, and the key of a new log
// object for the requests of the given day.
func (g *Gateway) logBucket(
	ctx context.Context, source *cluster.Bucket, t *bucketconf.LogTarget, day time.Time,
) (*target, error) {
	b, err := g.freshBucket(ctx, t.Bucket)
	if fault.KindOf(err) == fault.NoBucket {
		return nil, badLogTarget(t.Bucket, "The target bucket for logging does not exist")
	}
	if err != nil {
		return nil, err
	}
	if b.Owner != source.Owner {
		return nil, badLogTarget(t.Bucket,
			"The owner for the bucket to be logged and the target bucket must be the same.")
	}
	settings, err := g.settingsOf(b)
	if err != nil {
		return nil, err
	}
	if settings.RequesterPays {
		return nil, badLogTarget(t.Bucket, "The target bucket for logging must not have Requester Pays enabled")
	}
	if hasDefaultRetention(b) {
		return nil, badLogTarget(t.Bucket, "The target bucket for logging must not have a default retention period")
	}
	key := t.NewKey(source, g.locationOf(source.Location), day, g.clock())
	return &target{bucket: b, settings: settings, key: key}, s3.CheckKey(key)
}
