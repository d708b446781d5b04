package gateway

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/lifecycle"
)

// Handlers here check, store and show lifecycle rules. Name servers apply them.

const maxLifecycleXML = 1 << 20 // a thousand rules of 1 KB

// Values of minimumSizeHeader. In ostor both mean the same: objects below 128 KiB stay in their
// storage class, unless the filter of a rule has a size.
var minimumSizes = []string{"all_storage_classes_128K", "varies_by_storage_class"}

const minimumSizeHeader = "X-Amz-Transition-Default-Minimum-Object-Size"

// putBucketLifecycle answers PutBucketLifecycleConfiguration.
func (g *Gateway) putBucketLifecycle(c *call) error {
	conf := lifecycle.Configuration{MinimumSize: c.header(minimumSizeHeader)}
	if err := c.readDocument(maxLifecycleXML, &conf); err != nil {
		return err
	}
	if conf.MinimumSize == "" {
		conf.MinimumSize = minimumSizes[0]
	}
	if !slices.Contains(minimumSizes, conf.MinimumSize) {
		return invalidRequest("Invalid TransitionDefaultMinimumObjectSize found: " + conf.MinimumSize)
	}
	if err := (lifecycleCheck{g.transitionClass}).check(conf.Rules); err != nil {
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
	conf, err := g.lifecycleOf(c.bkt)
	if err != nil {
		return err
	}
	if conf == nil {
		return s3.ErrNoSuchLifecycleConfiguration
	}
	c.set(minimumSizeHeader, conf.MinimumSize)
	return c.replyXML(func(x *s3.XML) { writeLifecycle(x, conf) })
}

// deleteBucketLifecycle answers DeleteBucketLifecycle.
func (g *Gateway) deleteBucketLifecycle(c *call) error {
	return g.setBucketAttr(c, cluster.AttrLifecycle, nil, http.StatusNoContent)
}

// lifecycleOf returns the lifecycle rules of a bucket, nil when there are none.
func (g *Gateway) lifecycleOf(b *cluster.Bucket) (*lifecycle.Configuration, error) {
	if attr(b.Attrs, cluster.AttrLifecycle) == nil {
		return nil, nil
	}
	return decodeOnce(g, b, func(e *cachedBucket) *atomic.Pointer[lifecycle.Configuration] { return &e.lifecycle },
		func(b *cluster.Bucket) (*lifecycle.Configuration, error) {
			return lifecycle.Parse(attr(b.Attrs, cluster.AttrLifecycle))
		})
}

// expirationHeader sets x-amz-expiration when a lifecycle rule will delete e, the current version
// of a key. A request does not fail because the rules are damaged.
func (c *call) expirationHeader(e *cluster.Entry) {
	conf, err := c.g.lifecycleOf(c.bkt)
	if conf == nil || err != nil {
		return
	}
	if at, rule := conf.Expiration(expiring(e), c.g.settings.lifecycleDay()); !at.IsZero() {
		c.set("x-amz-expiration", `expiry-date="`+lastModified(at)+`", rule-id="`+shownRuleID(rule)+`"`)
	}
}

// expiring returns what lifecycle rules ask about a current object.
func expiring(e *cluster.Entry) *lifecycle.Version {
	return &lifecycle.Version{Key: e.Key, Size: e.Size, Tags: attr(e.Attrs, cluster.AttrTags), Since: e.Modified}
}

// abortHeaders says when a lifecycle rule will abort an upload.
func (c *call) abortHeaders(u *cluster.Upload) {
	conf, err := c.g.lifecycleOf(c.bkt)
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

// writeLifecycle writes the reply of GetBucketLifecycleConfiguration. The order is that of S3.
func writeLifecycle(x *s3.XML, conf *lifecycle.Configuration) {
	x.Begin("LifecycleConfiguration")
	for i := range conf.Rules {
		r := &conf.Rules[i]
		x.Open("Rule")
		x.Text("ID", r.ID)
		if r.Filter == nil {
			x.Text("Prefix", *r.Prefix)
		} else {
			writeFilter(x, "Filter", r.Filter)
		}
		x.Text("Status", r.Status)
		for _, t := range r.Transitions {
			x.Open("Transition")
			writeWhen(x, "Days", t.Days, t.Date)
			x.Text("StorageClass", t.StorageClass)
			x.Close("Transition")
		}
		if e := r.Expiration; e != nil {
			x.Open("Expiration")
			writeWhen(x, "Days", e.Days, e.Date)
			if e.ExpiredMarker != nil {
				x.Bool("ExpiredObjectDeleteMarker", *e.ExpiredMarker)
			}
			x.Close("Expiration")
		}
		for _, t := range r.NoncurrentTransitions {
			x.Open("NoncurrentVersionTransition")
			writeWhen(x, "NoncurrentDays", t.Days, nil)
			writeNewer(x, t.Newer)
			x.Text("StorageClass", t.StorageClass)
			x.Close("NoncurrentVersionTransition")
		}
		if e := r.NoncurrentExpiration; e != nil {
			x.Open("NoncurrentVersionExpiration")
			writeWhen(x, "NoncurrentDays", e.Days, nil)
			writeNewer(x, e.Newer)
			x.Close("NoncurrentVersionExpiration")
		}
		if a := r.AbortUploads; a != nil {
			x.Open("AbortIncompleteMultipartUpload")
			writeWhen(x, "DaysAfterInitiation", a.Days, nil)
			x.Close("AbortIncompleteMultipartUpload")
		}
		x.Close("Rule")
	}
	x.Close("LifecycleConfiguration")
}

// writeWhen writes a number of days or a date.
func writeWhen(x *s3.XML, name string, days *int, date *time.Time) {
	if days != nil {
		x.Int(name, int64(*days))
	}
	if date != nil {
		x.Time("Date", *date)
	}
}

func writeNewer(x *s3.XML, newer *int) {
	if newer != nil {
		x.Int("NewerNoncurrentVersions", int64(*newer))
	}
}

// writeFilter writes a filter or its And.
func writeFilter(x *s3.XML, name string, f *lifecycle.Filter) {
	x.Open(name)
	if f.And != nil {
		writeFilter(x, "And", f.And)
	}
	if f.Prefix != nil {
		x.Text("Prefix", *f.Prefix)
	}
	for _, t := range f.Tags {
		x.Open("Tag")
		x.Text("Key", t.Key)
		x.Text("Value", t.Value)
		x.Close("Tag")
	}
	if f.GreaterThan != nil {
		x.Int("ObjectSizeGreaterThan", *f.GreaterThan)
	}
	if f.LessThan != nil {
		x.Int("ObjectSizeLessThan", *f.LessThan)
	}
	x.Close(name)
}
