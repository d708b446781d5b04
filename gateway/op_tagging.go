package gateway

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// headerTags returns the encoded tags of x-amz-tagging, nil when there are none.
func (c *call) headerTags() ([]byte, error) {
	if len(c.r.Header["X-Amz-Tagging"]) > 1 {
		return nil, invalidArgument("x-amz-tagging is given more than once.")
	}
	tags, err := c.parseTagging(c.header("X-Amz-Tagging"))
	return bucketconf.EncodeTags(tags), err
}

// parseTagging parses x-amz-tagging, with the looser rules of an import if the request claims to be
// one. It recognises an import by s3.ImportHeader alone, because policies ask for the tags before
// authorizeImport has run.
func (c *call) parseTagging(v string) ([]s3.Tag, error) {
	if c.r.Header[s3.ImportHeader] != nil {
		return importedTags(v)
	}
	return s3.ParseTagging(v)
}

// taggingHeader sets x-amz-tagging-count when the object has tags and the caller may read them.
func (c *call) taggingHeader(e *cluster.Entry) error {
	v := attr(e.Attrs, cluster.AttrTags)
	if v == nil {
		return nil
	}
	if ok, err := c.allows(readTags); err != nil || !ok {
		return err
	}
	tags, err := bucketconf.DecodeTags(v)
	if err != nil {
		return err
	}
	c.set("x-amz-tagging-count", strconv.Itoa(len(tags)))
	return nil
}

// readTags reads a document with tags, and checks that they are valid and at most limit in number.
// The tags of an import are not checked.
func (c *call) readTags(limit int) (*s3.Tagging, error) {
	doc := new(s3.Tagging)
	if err := c.readDocument(maxSmallXML, doc); err != nil {
		return nil, err
	}
	if doc.TagSet == nil {
		return nil, s3.ErrMalformedXML
	}
	if c.isImport() {
		return doc, nil
	}
	return doc, s3.CheckTags(doc.TagSet.Tags, limit)
}

// documentTags returns the tags in the document of PutObjectTagging. A second call returns the same
// tags.
func (c *call) documentTags() ([]s3.Tag, error) {
	if c.body.tagging == nil {
		doc, err := c.readTags(s3.MaxObjectTags)
		if err != nil {
			return nil, err
		}
		c.body.tagging = doc
	}
	return c.body.tagging.TagSet.Tags, nil
}

// updateEntry sets an attribute of the version that the request names. event is the name of the S3
// event that the change causes, or "" for none.
func (g *Gateway) updateEntry(c *call, event string, set cluster.Attribute) (cluster.Entry, error) {
	r, err := c.versionRequest()
	if err != nil {
		return cluster.Entry{}, err
	}
	r.Bypass, err = c.bypasses(c.key, c.query.get("versionId"))
	if err != nil {
		return cluster.Entry{}, err
	}
	ns, err := c.nameServer()
	if err != nil {
		return cluster.Entry{}, err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	update := cluster.UpdateEntryRequest{LookupRequest: r, Set: c.withStamp(set)}
	// If the request has conditions, change exactly the version that has met them, even if it is
	// replaced meanwhile. lookupVersion checks them.
	if cond := c.conditionsOfWrite(); !cond.IsZero() {
		e, err := c.lookupVersion()
		if err != nil {
			return cluster.Entry{}, err
		}
		update.LookupRequest = cluster.LookupRequest{Bucket: r.Bucket, Key: r.Key, Version: e.Version, Bypass: r.Bypass}
	}

	// Make the change, and let the name server queue it for events and replication.
	if event != "" {
		update.Notes = c.notesForVersion(event, &r)
	}
	update.Notes = append(update.Notes, c.replicateUpdate(set.ID)...)
	e, err := ns.UpdateEntry(ctx, update)
	if err == nil {
		g.wakeJobs(update.Notes, r.Bucket, r.Key)
	}
	if fault.KindOf(err) == fault.MethodNotAllowed { // the version is a delete marker
		c.errorHeader("x-amz-delete-marker", "true")
		c.errorHeader("Allow", http.MethodDelete)
	}
	err = c.explainBypass(explainLock(err), c.key, c.query.get("versionId"))
	return e, missingKey(err, c.query.has("versionId"))
}

// putObjectTagging answers PutObjectTagging. It replaces all tags of a version in one step.
func (g *Gateway) putObjectTagging(c *call) error {
	tags, err := c.documentTags()
	if err != nil {
		return err
	}
	return g.setObjectTags(c, changes.TagsPut, bucketconf.EncodeTags(tags), http.StatusOK)
}

// deleteObjectTagging answers DeleteObjectTagging.
func (g *Gateway) deleteObjectTagging(c *call) error {
	return g.setObjectTags(c, changes.TagsDeleted, nil, http.StatusNoContent)
}

// setObjectTags replaces the tags of the version that the request names by the encoded tags in
// value, and replies with status.
func (g *Gateway) setObjectTags(c *call, event string, value []byte, status int) error {
	e, err := g.updateEntry(c, event, cluster.Attribute{ID: cluster.AttrTags, Value: value})
	if err != nil {
		return err
	}
	c.versionHeader(&e)
	return c.replyEmpty(status)
}

// getObjectTagging answers GetObjectTagging.
func (g *Gateway) getObjectTagging(c *call) error {
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	tags, err := bucketconf.DecodeTags(attr(e.Attrs, cluster.AttrTags))
	if err != nil {
		return err
	}
	c.versionHeader(&e)
	return c.replyTags(tags)
}

func (c *call) replyTags(tags []s3.Tag) error {
	sortTags(tags)
	return c.replyXML(func(x *s3.XML) { s3.WriteTags(x, tags) })
}

// sortTags sorts by key, so that a reply does not depend on the order in which tags were set.
func sortTags(tags []s3.Tag) {
	slices.SortFunc(tags, func(a, b s3.Tag) int { return strings.Compare(a.Key, b.Key) })
}

// putBucketTagging answers PutBucketTagging.
func (g *Gateway) putBucketTagging(c *call) error {
	doc, err := c.readTags(s3.MaxBucketTags)
	if err != nil {
		return err
	}
	tags := doc.TagSet.Tags
	if err := bucketconf.CheckOwnTags(tags); err != nil {
		return err
	}
	status := c.dialect().putTagging // MinIO's clients expect another status than Amazon's
	return g.setBucketAttr(c, cluster.AttrTags, bucketconf.EncodeTags(tags), status)
}

// deleteBucketTagging answers DeleteBucketTagging.
func (g *Gateway) deleteBucketTagging(c *call) error {
	return g.setBucketAttr(c, cluster.AttrTags, nil, http.StatusNoContent)
}

// setBucketAttr sets one attribute of the bucket, or removes it if value is nil. Then it replies
// with status.
func (g *Gateway) setBucketAttr(c *call, id uint16, value []byte, status int) error {
	if err := c.admitSetting(id, value); err != nil {
		return err
	}
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		b.Attrs = cluster.SetAttribute(b.Attrs, id, value)
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(status)
}

// getBucketTagging answers GetBucketTagging.
func (g *Gateway) getBucketTagging(c *call) error {
	tags, err := bucketconf.DecodeTags(attr(c.bkt.Attrs, cluster.AttrTags))
	if err != nil {
		return err
	}
	if len(tags) == 0 {
		return s3.ErrNoSuchTagSet
	}
	return c.replyTags(tags)
}
