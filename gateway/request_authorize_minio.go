package gateway

import (
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// At MinIO, ACLs never open anything. It ignores those of new objects and buckets, and refuses to
// set others than private. Applications rely on both, so callers whose policies were translated
// from MinIO get the same answers, unless a policy allows them the ACL itself (policy.MinIOID).

// isOfMinIO reports whether the caller's rights may come from a translated policy.
func (c *call) isOfMinIO() bool {
	return c.who.identity.OfMinIO() || c.who.anonymous && c.settings != nil && c.settings.Policy.OfMinIO()
}

// assumeGrants tells the decisions that follow that the request's ACL grants something to others.
func (c *call) assumeGrants() { c.rights.assumed = map[string][]string{policy.GrantsKey: {"true"}} }

// authorizeUploadACL authorizes an upload's ACL that grants something to others, or drops the ACL.
func (c *call) authorizeUploadACL(t *target) error {
	c.assumeGrants()
	d, err := c.decide(t, writeACL)
	switch {
	case err != nil || d.Effect == access.Allowed:
		return err
	case !c.isOfMinIO(), c.header(s3.KeepACLHeader) != "":
		return c.refuse(t, writeACL, d)
	}
	c.dropACL()
	return nil
}

// dropBucketAccess removes the headers of a CreateBucket that MinIO ignores, unless the caller is
// allowed what they ask for.
func (c *call) dropBucketAccess() error {
	c.assumeGrants()
	for name, drop := range map[string]func(){
		"s3:PutBucketAcl":               c.dropACL,
		"s3:PutBucketOwnershipControls": func() { c.dropHeader("X-Amz-Object-Ownership") },
	} {
		d, _, err := c.ownBucket(c.bucket, only(name)).askAccount(only(name))
		if err != nil {
			return err
		}
		if d != policy.Allow {
			drop()
		}
	}
	return nil
}

func (c *call) dropACL() {
	c.dropHeader("X-Amz-Acl")
	for i := range grantHeaders {
		c.dropHeader(grantHeaders[i].name)
	}
}

// dropHeader removes a header, also where a presigned URL has it.
func (c *call) dropHeader(name string) {
	if c.r.Header[name] != nil {
		c.r.Header.Del(name)
		c.query = slices.DeleteFunc(c.query, func(p param) bool { return strings.EqualFold(p.name, name) })
	}
}

// errMinIOGrants has MinIO's status. s3cmd copies ACLs with objects, and goes on after this one.
var errMinIOGrants = s3.ErrNotImplemented.With(
	"Policies of MinIO allow only private ACLs. Share with a bucket policy, or ask for the right to set ACLs.")

// authorizeGrants decides again about a PutBucketAcl or PutObjectAcl, whose ACL is known by now. e
// is the object, and nil for a bucket.
func (c *call) authorizeGrants(grants acl.ACL, e *cluster.Entry) error {
	toOthers := func(g acl.Grant) bool {
		return g.Grantee.Kind != acl.User || cluster.UserID(g.Grantee.User) != c.bkt.Owner
	}
	if !c.isOfMinIO() && !c.settings.Policy.OfMinIO() || !slices.ContainsFunc(grants, toOthers) {
		return nil
	}
	c.assumeGrants()
	t := c.target()
	d, err := c.decide(&t, c.op.needs)
	switch {
	case err != nil:
		return err
	case d.Effect == access.Denied:
		return errMinIOGrants
	}
	return c.checkObject(&t, c.op.needs, d, e)
}
