package gateway

import (
	"net/http"
	"slices"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// S3 Control (op_control.go) reads and changes single tags of a bucket. They are the same tags that
// PutBucketTagging replaces as a whole.

// Actions on the tags of a bucket.
var (
	tagResource     = only("s3:TagResource")
	readBucketTags  = only("s3:GetBucketTagging")
	writeBucketTags = only("s3:PutBucketTagging")
)

// These are the condition keys about the tags that a request gives to a bucket, or takes from it.
const (
	keyRequestTag = "aws:requesttag/" // a prefix, which is followed by the key of a tag
	keyTagKeys    = "aws:tagkeys"
)

var (
	errNoTags      = s3.ErrInvalidTag.With("At least one tag is required.")
	errTooManyTags = &s3.Error{Code: "TooManyTags", Status: http.StatusBadRequest,
		Message: "The number of tags exceeds the limit of 50 tags."}
)

// listTagsForResource answers ListTagsForResource. A bucket without tags is no error here.
func (g *Gateway) listTagsForResource(c *call) error {
	if err := c.admitControl(readBucketTags); err != nil {
		return err
	}
	tags, err := bucketconf.DecodeTags(attr(c.bkt.Attrs, cluster.AttrTags))
	if err != nil {
		return err
	}
	sortTags(tags)
	return c.replyXML(func(x *s3.XML) { s3.WriteResourceTags(x, tags) })
}

// tagResource answers TagResource. It adds tags, and replaces tags with the same keys.
func (g *Gateway) tagResource(c *call) error {
	if err := c.admitControl(writeBucketTags); err != nil {
		return err
	}
	given, err := c.resourceTags()
	if err != nil {
		return err
	}
	return g.changeBucketTags(c, keysOf(given), given)
}

// untagResource answers UntagResource. A key that the bucket does not have is no error.
func (g *Gateway) untagResource(c *call) error {
	if err := c.admitControl(writeBucketTags); err != nil {
		return err
	}
	keys := c.control.tagKeys
	switch {
	case len(keys) == 0:
		return errNoTags
	case len(keys) > s3.MaxBucketTags:
		return s3.ErrInvalidTag.With("A request can remove up to 50 tags.")
	}
	for _, key := range keys {
		if err := s3.CheckTags([]s3.Tag{{Key: key}}, s3.MaxBucketTags); err != nil {
			return err
		}
	}
	return g.changeBucketTags(c, keys, nil)
}

// changeBucketTags removes and adds tags in one step. Other tags stay, also tags that another
// request sets at the same time.
func (g *Gateway) changeBucketTags(c *call, remove []string, add []s3.Tag) error {
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		tags, err := bucketconf.DecodeTags(attr(b.Attrs, cluster.AttrTags))
		if err != nil {
			return err
		}
		tags = slices.DeleteFunc(tags, func(t s3.Tag) bool { return slices.Contains(remove, t.Key) })
		tags = append(tags, add...)
		if len(tags) > s3.MaxBucketTags {
			return errTooManyTags
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrTags, bucketconf.EncodeTags(tags))
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// admitControl makes the extra checks for the tag operations of S3 Control. It refuses signature
// version 2, which would not cover tagKeys. It also refuses the request if a statement denies the
// equivalent action of the S3 API, which is the parameter "equivalent". Such a statement may
// protect tags that give access to the bucket (op_abac.go).
func (c *call) admitControl(equivalent access.Action) error {
	if c.sig != nil && c.sig.Version == 2 {
		return controlplane.ErrNoSigV2
	}
	t := c.target()
	cond := c.conditionsOf(&t, c.op.needs)
	r := c.accessRequest(&t, equivalent)
	r.Condition = cond.values
	r.Work = &c.rights.policyWork

	// Look for an explicit Deny in the caller's own policies.
	if r.Caller.Identity != nil {
		if d, why := r.AskIdentity(); isExplicitDeny(d, why) && cond.err == nil {
			return c.refuseAs(c.notAuthorized(equivalent.Name), &t, equivalent, refusedByIdentity(why))
		}
	}

	// Then look for an explicit Deny in the bucket's policy. Leave out the caller's own policies,
	// because they need not allow the action.
	r.Caller.Identity = nil
	if d := cond.decide(&r); d.Rule == access.PolicyDenies && cond.err == nil {
		return c.refuseAs(c.notAuthorized(equivalent.Name), &t, equivalent, d)
	}
	return cond.err
}

// isExplicitDeny reports whether a statement denies an action explicitly, as opposed to no
// statement allowing it.
func isExplicitDeny(d policy.Decision, why policy.Reason) bool {
	return d == policy.Deny && why.Policy != nil
}

// authorizeFirstTags authorizes the tags of a CreateBucket. Amazon demands s3:TagResource for them.
// Here s3:PutBucketTagging is enough too, but neither of the two may be explicitly denied.
func (c *call) authorizeFirstTags() error {
	if c.who.identity == nil { // no policies restrict the caller
		return nil
	}
	allowed := false
	whyNot := policy.Reason{} // why s3:TagResource is not allowed; the refusal names that action
	for _, a := range [...]access.Action{tagResource, writeBucketTags} {
		d, why, err := c.ownBucketConditions(c.bucket, tagResource).askAccount(a)
		if err != nil {
			return err
		}
		if isExplicitDeny(d, why) {
			return c.refuseAccount(a, why)
		}
		if a == tagResource {
			whyNot = why
		}
		allowed = allowed || d == policy.Allow
	}
	if !allowed {
		return c.refuseAccount(tagResource, whyNot)
	}
	return nil
}

// resourceTags reads and checks the document of TagResource. A second call returns the same tags.
func (c *call) resourceTags() ([]s3.Tag, error) {
	if len(c.control.tags) > 0 {
		return c.control.tags, nil
	}
	var doc s3.TagResourceRequest
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return nil, err
	}
	switch {
	case len(doc.Tags) == 0:
		return nil, errNoTags
	case len(doc.Tags) > s3.MaxBucketTags:
		return nil, errTooManyTags
	}
	if err := bucketconf.CheckTags(doc.Tags); err != nil {
		return nil, err
	}
	c.control.tags = doc.Tags
	return doc.Tags, nil
}

// bucketDocument reads the document of CreateBucket. Without a body it returns an empty document.
// It can be called more than once.
func (c *call) bucketDocument() (*s3.CreateBucketConfiguration, error) {
	if err := c.keepDocument(); err != nil {
		return nil, err
	}
	conf := new(s3.CreateBucketConfiguration)
	if len(c.body.document) == 0 {
		return conf, nil
	}
	return conf, c.readDocument(maxSmallXML, conf)
}

func keysOf(tags []s3.Tag) (keys []string) {
	for _, t := range tags {
		keys = append(keys, t.Key)
	}
	return keys
}
