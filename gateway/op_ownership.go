package gateway

import (
	"net/http"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// getOwnershipControls answers GetBucketOwnershipControls.
func (g *Gateway) getOwnershipControls(c *call) error {
	if attr(c.bkt.Attrs, cluster.AttrOwnership) == nil {
		return s3.ErrOwnershipControlsNotFound
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteOwnershipControls(x, c.settings.Ownership.String()) })
}

// putOwnershipControls answers PutBucketOwnershipControls. ACLs can only be disabled when the ACL
// of the bucket grants nothing to others.
func (g *Gateway) putOwnershipControls(c *call) error {
	var doc s3.OwnershipControls
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	if len(doc.Rules) != 1 {
		return s3.ErrMalformedXML
	}
	o, ok := access.ParseOwnership(doc.Rules[0].ObjectOwnership)
	if !ok {
		return s3.ErrMalformedXML
	}
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		s, err := g.settingsOf(b)
		if err != nil {
			return err
		}
		if o == access.BucketOwnerEnforced && !s.ACL.Only(uint64(b.Owner)) {
			return s3.ErrInvalidBucketACLWithOwnership
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrOwnership, o.Encode())
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// deleteOwnershipControls answers DeleteBucketOwnershipControls.
func (g *Gateway) deleteOwnershipControls(c *call) error {
	return g.setBucketAttr(c, cluster.AttrOwnership, nil, http.StatusNoContent)
}

// getPublicAccessBlock answers GetPublicAccessBlock with the settings that the bucket stores. It
// does not show the block of the whole cluster, as Amazon does not show the block of an account.
func (g *Gateway) getPublicAccessBlock(c *call) error {
	if attr(c.bkt.Attrs, cluster.AttrPublic) == nil {
		return s3.ErrNoSuchPublicAccessBlock
	}
	own, err := access.ParseSettings(c.bkt)
	if err != nil {
		return err
	}
	b := own.Block
	doc := s3.PublicAccessBlock{
		BlockPublicACLs: b.Has(access.BlockPublicACLs), IgnorePublicACLs: b.Has(access.IgnorePublicACLs),
		BlockPublicPolicy: b.Has(access.BlockPublicPolicy), RestrictPublicBuckets: b.Has(access.RestrictPublicBuckets),
	}
	return c.replyXML(doc.Write)
}

// putPublicAccessBlock answers PutPublicAccessBlock. It does not change existing ACLs and policies.
func (g *Gateway) putPublicAccessBlock(c *call) error {
	var doc s3.PublicAccessBlock
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	var b access.PublicAccessBlock
	for _, setting := range []struct {
		on  bool
		bit access.PublicAccessBlock
	}{
		{doc.BlockPublicACLs, access.BlockPublicACLs}, {doc.IgnorePublicACLs, access.IgnorePublicACLs},
		{doc.BlockPublicPolicy, access.BlockPublicPolicy}, {doc.RestrictPublicBuckets, access.RestrictPublicBuckets},
	} {
		if setting.on {
			b |= setting.bit
		}
	}
	return g.setBucketAttr(c, cluster.AttrPublic, b.Encode(), http.StatusOK)
}

// deletePublicAccessBlock answers DeletePublicAccessBlock.
func (g *Gateway) deletePublicAccessBlock(c *call) error {
	return g.setBucketAttr(c, cluster.AttrPublic, nil, http.StatusNoContent)
}

// newBucketAttrs returns the attributes for the ownership and the ACL that the headers of a
// CreateBucket ask for.
func (c *call) newBucketAttrs() ([]cluster.Attribute, error) {
	var attrs []cluster.Attribute
	ownership := access.ObjectWriter
	if name := c.header("X-Amz-Object-Ownership"); name != "" {
		var ok bool
		ownership, ok = access.ParseOwnership(name)
		if !ok {
			return nil, badArgument("x-amz-object-ownership", name, "Invalid x-amz-object-ownership header: "+name)
		}
		attrs = cluster.SetAttribute(attrs, cluster.AttrOwnership, ownership.Encode())
	}

	// The private ACL is the default, and is not stored.
	owner := uint64(c.who.user)
	grants, err := c.headerACL(func(name string) (acl.ACL, error) { return acl.CannedBucket(name, owner) })
	if err != nil || grants == nil || grants.IsPrivate(owner) {
		return attrs, err
	}
	if ownership == access.BucketOwnerEnforced {
		return nil, s3.ErrInvalidBucketACLWithOwnership
	}
	if grants.Public() && c.g.settings.blockPublic() {
		return nil, c.refusePublic(access.BlockPublicACLs)
	}

	// Also record the grantees that were named by e-mail address. A new bucket has no former ones.
	attrs = cluster.SetAttribute(attrs, cluster.AttrAddressees, c.addressees(grants, nil))
	return cluster.SetAttribute(attrs, cluster.AttrACL, grants.Encode()), nil
}
