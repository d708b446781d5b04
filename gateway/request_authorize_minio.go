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

// At MinIO, ACLs never grant access. It ignores the ACLs of new objects and buckets, and refuses to
// set any ACL but private. Applications rely on both, so callers whose policies were translated
// from MinIO get the same answers, unless a policy allows them to set ACLs (policy.MinIOID).

// isOfMinIO reports whether the caller's rights may come from a policy that was translated from
// MinIO: one of their own, or for an anonymous caller the policy of the bucket.
func (c *call) isOfMinIO() bool {
	if c.who.identity.OfMinIO() {
		return true
	}
	return c.who.anonymous && c.settings != nil && c.settings.Policy.OfMinIO()
}

// assumeGrants sets the condition key that says that the request's ACL grants something to others.
// All later decisions about the request see it.
func (c *call) assumeGrants() { c.rights.assumed = map[string][]string{policy.GrantsKey: {"true"}} }

// authorizeUploadACL authorizes the ACL of an upload that grants something to others. If a caller
// with policies from MinIO may not set that ACL, it drops the ACL and lets the upload pass.
func (c *call) authorizeUploadACL(t *target) error {
	c.assumeGrants()
	d, err := c.decide(t, writeACL)
	switch {
	case err != nil || d.Effect == access.Allowed:
		return err
	// Refuse the upload if the caller's policies are not from MinIO, or if the sender has asked
	// with s3.KeepACLHeader that the ACL must not be dropped.
	case !c.isOfMinIO(), c.header(s3.KeepACLHeader) != "":
		return c.refuse(t, writeACL, d)
	}
	c.dropACL()
	return nil
}

// dropBucketAccess removes the headers for the ACL and the ownership from a CreateBucket, unless
// the caller may set these. MinIO ignores such headers, so its users must not be refused for them.
func (c *call) dropBucketAccess() error {
	c.assumeGrants()
	for name, drop := range map[string]func(){
		"s3:PutBucketAcl":               c.dropACL,
		"s3:PutBucketOwnershipControls": func() { c.dropHeader("X-Amz-Object-Ownership") },
	} {
		d, _, err := c.ownBucketConditions(c.bucket, only(name)).askAccount(only(name))
		if err != nil {
			return err
		}
		if d != policy.Allow {
			drop()
		}
	}
	return nil
}

// dropACL removes the canned ACL and the grant headers from the request.
func (c *call) dropACL() {
	c.dropHeader("X-Amz-Acl")
	for i := range grantHeaders {
		c.dropHeader(grantHeaders[i].name)
	}
}

// dropHeader removes a header from the request, and also from the query of a presigned URL.
func (c *call) dropHeader(name string) {
	if c.r.Header[name] != nil {
		c.r.Header.Del(name)
		c.query = slices.DeleteFunc(c.query, func(p param) bool { return strings.EqualFold(p.name, name) })
	}
}

// errMinIOGrants refuses an ACL with 501, the status that MinIO uses. s3cmd copies the ACL with
// each object, and goes on if that fails with this status.
var errMinIOGrants = s3.ErrNotImplemented.With(
	"Policies of MinIO allow only private ACLs. Share with a bucket policy, or ask for the right to set ACLs.")

// authorizeGrants decides again about a PutBucketAcl or PutObjectAcl once its ACL is known, because
// policies from MinIO allow only private ACLs. e is the object, or nil for a bucket.
func (c *call) authorizeGrants(grants acl.ACL, e *cluster.Entry) error {
	toOthers := func(g acl.Grant) bool {
		return g.Grantee.Kind != acl.User || cluster.UserID(g.Grantee.User) != c.bkt.Owner
	}
	minioRules := c.isOfMinIO() || c.settings.Policy.OfMinIO()
	if !minioRules || !slices.ContainsFunc(grants, toOthers) {
		return nil
	}
	// Set the condition key that says that the ACL grants something to others, and decide again.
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
