package gateway

import (
	"bytes"
	"context"
	"net/http"
	"strings"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// createBucket answers CreateBucket.
func (g *Gateway) createBucket(c *call) error {
	// A bucket outlasts the access key that creates it, so refuse a key that may have been revoked.
	if err := controlplane.RequireFresh(c.sig); err != nil {
		return err
	}
	if err := c.checkNewBucketName(); err != nil {
		return err
	}
	location, tags, err := g.bucketConfiguration(c)
	if err != nil {
		return err
	}
	if err := c.authorizeNewBucket(tags != nil); err != nil {
		return err
	}
	if c.r.Header[s3.ImportHeader] != nil { // an import brings the creation time of the bucket
		if err := c.authorizeImport(); err != nil {
			return err
		}
	}

	// Build the record of the bucket.
	attrs, err := c.newBucketAttrs()
	if err != nil {
		return err
	}
	b := cluster.Bucket{
		Name: c.bucket, ID: cluster.BucketID(cluster.RandomID()), Owner: c.who.user,
		Created: c.modified(), Location: location, Attrs: attrs,
	}
	if c.asksLockedBucket() {
		b.Versioning = cluster.VersioningEnabled
		// Enable object lock without a default retention.
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLock, bucketconf.EncodeLock(nil))
	}
	if tags != nil {
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrTags, tags)
	}

	// Store the record. Programs create buckets by the thousand, so the audit log gets only the
	// creations that still matter after the access key is revoked: those of buckets that others can
	// use, or whose objects can be locked against deletion.
	if c.sharesBucket() || c.asksLockedBucket() {
		err = g.auditedChange(c, func() ([]footprint.Effect, error) {
			return footprint.Effects(nil, footprint.OfBucket(&b)), g.storeNewBucket(c, b)
		})
	} else {
		err = g.storeNewBucket(c, b)
	}
	if err != nil {
		return err
	}
	g.buckets.forget(c.bucket)
	c.set("Location", "/"+c.bucket)
	c.showBucketARN()
	return c.replyEmpty(http.StatusOK)
}

// storeNewBucket creates the record of a new bucket on its name server.
func (g *Gateway) storeNewBucket(c *call, b cluster.Bucket) error {
	ns, err := g.topology.NameServerOfBucket(c.bucket)
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	// The result "existing" is the bucket that already has the name, or else the new bucket.
	existing, err := ns.CreateBucket(ctx, b)
	if fault.KindOf(err) == fault.Exists {
		return g.createAgain(&b, &existing)
	}
	// While the request was held, its account may have been disabled or deleted.
	if err == nil && c.admission.held.KeptWaiting() {
		return g.undoIfOwnerDisabled(ctx, existing)
	}
	return err
}

// checkNewBucketName checks the name in a CreateBucket. An import may use every name that a bucket
// can have at MinIO. authorizeImport checks later whether the caller may import.
func (c *call) checkNewBucketName() error {
	switch {
	case c.r.Header[s3.ImportHeader] != nil:
		return s3.CheckExistingBucketName(c.bucket)
	case c.g.minioNames:
		return s3.CheckMinIOBucketName(c.bucket)
	}
	return s3.CheckBucketName(c.bucket)
}

// undoIfOwnerDisabled deletes a new bucket again if its account was disabled or deleted while the
// request was held. The deletion of an account waits only seconds for running requests, and must
// leave no bucket behind.
func (g *Gateway) undoIfOwnerDisabled(ctx context.Context, b cluster.Bucket) error {
	owner, err := g.accounts.Describe(ctx, b.Owner)
	deleted := fault.KindOf(err) == fault.NotFound
	if !deleted && !owner.Disabled {
		return err // nil if the account is still enabled
	}
	const force = false
	if err := g.intents.DeleteBucket(ctx, b, force); err != nil {
		return err
	}
	return s3.ErrInvalidAccessKeyID
}

// asksLockedBucket reports whether a CreateBucket enables object lock.
func (c *call) asksLockedBucket() bool {
	return strings.EqualFold(c.header("X-Amz-Bucket-Object-Lock-Enabled"), "true")
}

// authorizeNewBucket authorizes what a CreateBucket does besides making the bucket: setting tags,
// an ACL, ownership controls or object lock.
func (c *call) authorizeNewBucket(hasTags bool) error {
	if hasTags {
		if err := c.authorizeFirstTags(); err != nil {
			return err
		}
	}
	// MinIO ignores the ACL and the ownership of a new bucket. For a caller with policies from
	// MinIO, drop these headers unless the caller may set them.
	if c.isOfMinIO() {
		if err := c.dropBucketAccess(); err != nil {
			return err
		}
	}
	// Each of these headers needs the right that setting the same thing later would need.
	for _, implied := range [...]struct {
		given bool
		name  string
	}{
		{c.sharesBucket(), "s3:PutBucketAcl"},
		{c.header("X-Amz-Object-Ownership") != "", "s3:PutBucketOwnershipControls"},
		{c.asksLockedBucket(), "s3:PutBucketObjectLockConfiguration"},
		{c.asksLockedBucket(), "s3:PutBucketVersioning"},
	} {
		if implied.given {
			if err := c.authorizeAccount(only(implied.name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// createAgain returns the result of a CreateBucket for a bucket that exists already. b is the
// bucket that the request asks for. createAgain changes nothing. As in S3, the owner may create the
// same bucket again in us-east-1, but not in other regions.
func (g *Gateway) createAgain(b, existing *cluster.Bucket) error {
	sameACL := bytes.Equal(attr(b.Attrs, cluster.AttrACL), attr(existing.Attrs, cluster.AttrACL))
	if existing.Owner != b.Owner || !sameACL {
		return s3.ErrBucketAlreadyExists
	}
	if b.Location != defaultRegion || g.locationOf(existing.Location) != defaultRegion || asksMore(b, existing) {
		return s3.ErrBucketAlreadyOwnedByYou
	}
	return nil
}

// asksMore reports whether b has ownership controls, tags or an object lock that existing does not
// have.
func asksMore(b, existing *cluster.Bucket) bool {
	for _, id := range [...]uint16{cluster.AttrOwnership, cluster.AttrTags} {
		if value := attr(b.Attrs, id); value != nil && !bytes.Equal(value, attr(existing.Attrs, id)) {
			return true
		}
	}
	return attr(b.Attrs, cluster.AttrLock) != nil && attr(existing.Attrs, cluster.AttrLock) == nil
}

// bucketConfiguration reads the body of CreateBucket. It returns the location of the bucket and the
// encoded tags, nil for none.
func (g *Gateway) bucketConfiguration(c *call) (location string, tags []byte, err error) {
	conf, err := c.bucketDocument()
	if err != nil {
		return "", nil, err
	}
	if conf.Location != nil || conf.Bucket != nil {
		return "", nil, notImplemented("This element of CreateBucketConfiguration")
	}
	if conf.Tags != nil {
		if err := bucketconf.CheckTags(conf.Tags.Tags); err != nil {
			return "", nil, err
		}
		tags = bucketconf.EncodeTags(conf.Tags.Tags)
	}
	location, err = g.newLocation(conf.LocationConstraint)
	return location, tags, err
}

// headBucket answers HeadBucket. Earlier steps have already read the bucket's record from the name
// server, so the bucket exists.
func (g *Gateway) headBucket(c *call) error {
	c.showRegion()
	c.showBucketARN()
	c.set("x-amz-access-point-alias", "false")
	c.set("Content-Type", "application/xml")
	return c.replyEmpty(http.StatusOK)
}

func (c *call) showBucketARN() { c.set("x-amz-bucket-arn", s3.BucketARN(c.bucket)) }

func (g *Gateway) getBucketLocation(c *call) error {
	return c.replyXML(func(x *s3.XML) { s3.WriteLocation(x, g.locationOf(c.bkt.Location)) })
}

func (g *Gateway) getBucketVersioning(c *call) error {
	status := ""
	switch c.bkt.Versioning {
	case cluster.VersioningEnabled:
		status = "Enabled"
	case cluster.VersioningSuspended:
		status = "Suspended"
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteVersioning(x, status) })
}

// deleteBucket answers DeleteBucket. When this gateway dies during the deletion, another one
// finishes it (package intent).
func (g *Gateway) deleteBucket(c *call) error {
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	const force = false
	err := g.intents.DeleteBucket(ctx, *c.bkt, force)
	g.buckets.forget(c.bucket)
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}
