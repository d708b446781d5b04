package gateway

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// logTarget says where the access logs of a bucket go. It is the value of cluster.AttrLogging.
type logTarget struct {
	bucket, prefix string
	format         s3.LogKeyFormat
	grants         acl.ACL // of each log object, for others than the owner
}

const formatLogging = 1

func (t *logTarget) encode() []byte {
	b := appendString(appendString([]byte{formatLogging, byte(t.format)}, t.bucket), t.prefix)
	if len(t.grants) > 0 {
		b = append(b, t.grants.Encode()...)
	}
	return b
}

func decodeLogTarget(b []byte) (t logTarget, err error) {
	if len(b) < 2 || b[0] != formatLogging || b[1] > byte(s3.LogKeyByDeliveryTime) {
		return t, fault.Undecodable("gateway: the logging configuration", b, formatLogging)
	}
	t.format = s3.LogKeyFormat(b[1])
	if t.bucket, b, err = cutString(b[2:]); err != nil {
		return t, err
	}
	if t.prefix, b, err = cutString(b); err != nil {
		return t, err
	}
	if len(b) > 0 {
		if t.grants, err = acl.Decode(b); err != nil {
			return t, fault.Wrap(fault.Corrupt, err, "gateway: the grants of the logging configuration")
		}
	}
	return t, nil
}

// newKey returns the key of a new log object with the requests of a day.
func (t *logTarget) newKey(source *cluster.Bucket, region string, day, now time.Time) string {
	partition := ""
	if t.format == s3.LogKeyByEventTime {
		now = day
	}
	if t.format == s3.LogKeyByEventTime || t.format == s3.LogKeyByDeliveryTime {
		partition = fmt.Sprintf("%s/%s/%s/%s", source.Owner, region, source.Name, now.UTC().Format("2006/01/02/"))
	}
	return fmt.Sprintf("%s%s%s%016X", t.prefix, partition, now.UTC().Format("2006-01-02-15-04-05-"), rand.Uint64())
}

// getBucketLogging answers GetBucketLogging.
func (g *Gateway) getBucketLogging(c *call) error {
	v := attr(c.bkt.Attrs, cluster.AttrLogging)
	if v == nil {
		return c.replyXML((*s3.BucketLogging)(nil).Write)
	}
	t, err := decodeLogTarget(v)
	if err != nil {
		return err
	}
	doc := s3.BucketLogging{Bucket: t.bucket, Prefix: t.prefix, KeyFormat: t.format, Grants: c.shownGrants(t.grants)}
	return c.replyXML(doc.Write)
}

// putBucketLogging answers PutBucketLogging. A document without LoggingEnabled ends the logging.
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
	if len(grants) > acl.MaxGrants-2 { // service.newObject adds two
		return s3.ErrMalformedXML
	}
	t := logTarget{bucket: given.Bucket, prefix: given.Prefix, format: given.KeyFormat}
	if t.grants, err = c.grantsOf(grants, s3.ErrMalformedXML); err != nil {
		return err
	}
	to, err := g.logBucket(c.r.Context(), c.bkt, &t, g.clock())
	if err != nil {
		return err
	}
	if len(t.grants) > 0 {
		if to.settings.Ownership == access.BucketOwnerEnforced {
			return s3.ErrAccessControlListNotSupported.With(
				"Target grants not allowed for bucket owner enforced buckets")
		}
		if err := checkNewACL(to.settings, t.grants); err != nil {
			return err
		}
	}
	if err := g.authorizeLog(c.r.Context(), c.bkt, to); err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrLogging, t.encode(), http.StatusOK)
}

// badLogTarget returns the error for a bucket that cannot get logs.
func badLogTarget(bucket, message string) error {
	return s3.Explain(s3.ErrInvalidTargetBucketForLogging.With(message),
		s3.Detail{Name: "TargetBucket", Value: bucket})
}

// logBucket returns the target bucket with the key of a new log object, if the bucket can get logs
// of source (S3 User Guide, "Enabling Amazon S3 server access logging"). The log has requests of a
// day.
func (g *Gateway) logBucket(
	ctx context.Context, source *cluster.Bucket, t *logTarget, day time.Time,
) (*target, error) {
	b, err := g.freshBucket(ctx, t.bucket)
	if fault.KindOf(err) == fault.NoBucket {
		return nil, badLogTarget(t.bucket, "The target bucket for logging does not exist")
	}
	if err != nil {
		return nil, err
	}
	if b.Owner != source.Owner {
		return nil, badLogTarget(t.bucket,
			"The owner for the bucket to be logged and the target bucket must be the same.")
	}
	settings, err := g.settingsOf(b)
	if err != nil {
		return nil, err
	}
	if settings.RequesterPays {
		return nil, badLogTarget(t.bucket, "The target bucket for logging must not have Requester Pays enabled")
	}
	if v := attr(b.Attrs, cluster.AttrLock); v != nil {
		if retention, err := decodeBucketLock(v); err != nil || retention != nil {
			return nil, badLogTarget(t.bucket,
				"The target bucket for logging must not have a default retention period")
		}
	}
	key := t.newKey(source, g.locationOf(source.Location), day, g.clock())
	return &target{bucket: b, settings: settings, key: key}, s3.CheckKey(key)
}

// authorizeLog returns an error unless the policy or the ACL of the target allows the delivery of
// logs.
func (g *Gateway) authorizeLog(ctx context.Context, source *cluster.Bucket, to *target) error {
	c := &call{g: g, who: principal{service: &service{name: access.LogDelivery, source: source}}}
	c.r = (&http.Request{URL: &url.URL{}, Header: http.Header{}}).WithContext(ctx)
	d, err := c.decide(to, writeObject)
	if err == nil && d.Effect != access.Allowed {
		err = badLogTarget(to.bucket.Name,
			"You must give the log-delivery group WRITE and READ_ACP permissions to the target bucket")
	}
	return err
}
