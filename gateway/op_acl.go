package gateway

import (
	"net/http"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/changes"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// With BucketOwnerEnforced, ACLs are disabled (S3 User Guide, "Controlling ownership of objects").
// Reading an ACL then shows FULL_CONTROL of the bucket's owner, and setting one is an error.

// getBucketACL answers GetBucketAcl.
func (g *Gateway) getBucketACL(c *call) error {
	grants := c.settings.ACL
	if c.settings.Ownership == access.BucketOwnerEnforced {
		grants = nil // ACLs are disabled, so show the private ACL
	}
	return c.replyACL(c.bkt.Owner, grants, nil) // nil: the ACL is not that of an object
}

// putBucketACL answers PutBucketAcl.
func (g *Gateway) putBucketACL(c *call) error {
	owner := c.bkt.Owner
	grants, err := c.givenACL(owner, func(name string) (acl.ACL, error) {
		return acl.CannedBucket(name, uint64(owner))
	})
	if err != nil {
		return err
	}
	// Policies from MinIO allow only private ACLs, so authorise again with the grants. The argument
	// nil says that the ACL is that of the bucket, and not of an object.
	if err := c.authorizeGrants(grants, nil); err != nil {
		return err
	}
	err = g.updateBucket(c, func(b *cluster.Bucket) error {
		if b.Owner != owner {
			return s3.ErrOperationAborted // the bucket's owner has changed since the ACL was made
		}
		s, err := g.settingsOf(b)
		if err != nil {
			return err
		}
		if err := c.checkNewACL(s, grants); err != nil {
			return err
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrACL, encodeACL(grants, owner))
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrAddressees, c.addressees(grants, b.Attrs))
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// getObjectACL answers GetObjectAcl.
func (g *Gateway) getObjectACL(c *call) error {
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	owner := c.settings.ObjectOwner(e.Owner, e.Begun())
	grants, err := objectACL(&e)
	if err != nil {
		return err
	}
	if c.settings.Ownership == access.BucketOwnerEnforced { // ACLs are disabled, so show the private ACL
		owner = c.bkt.Owner
		grants = nil
	}
	c.versionHeader(&e)
	return c.replyACL(owner, c.settings.ObjectGrants(grants, e.Begun()), &e)
}

// putObjectACL answers PutObjectAcl. It changes the version that it has looked up and authorised,
// even if another version has become the current one meanwhile.
func (g *Gateway) putObjectACL(c *call) error {
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	// An ACL outlasts the access key that sets it, so refuse a key that may have been revoked.
	if err := controlplane.RequireFresh(c.sig); err != nil {
		return err
	}
	owner := c.settings.ObjectOwner(e.Owner, e.Begun())
	grants, err := c.givenACL(owner, func(name string) (acl.ACL, error) {
		return acl.CannedObject(name, uint64(owner), uint64(c.bkt.Owner))
	})
	if err != nil {
		return err
	}
	if err := c.authorizeGrants(grants, &e); err != nil {
		return err
	}
	if err := c.checkNewACL(c.settings, grants); err != nil {
		return err
	}

	// Store the ACL, and let the name server queue the change for events and replication.
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	notes := append(c.notesFor(changes.ACLPut, c.key), c.replicateUpdate(cluster.AttrACL)...)
	updated, err := ns.UpdateEntry(ctx, cluster.UpdateEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key, Version: e.Version},
		Set: c.withStamp(cluster.Attribute{ID: cluster.AttrACL, Value: encodeACL(grants, owner)},
			cluster.Attribute{ID: cluster.AttrAddressees, Value: c.addressees(grants, e.Attrs)}),
		Notes: notes,
	})
	if err != nil {
		return missingKey(err, c.query.has("versionId"))
	}
	g.wakeJobs(notes, c.bkt.ID, c.key)
	c.versionHeader(&updated)
	return c.replyEmpty(http.StatusOK)
}

// checkNewACL checks the ACL of a PutBucketAcl or PutObjectAcl against the settings of the bucket.
func (c *call) checkNewACL(s *access.Settings, grants acl.ACL) error {
	if s.Ownership == access.BucketOwnerEnforced {
		return s3.ErrAccessControlListNotSupported
	}
	if s.Block.Has(access.BlockPublicACLs) && grants.Public() {
		return c.refusePublic(access.BlockPublicACLs)
	}
	return nil
}
