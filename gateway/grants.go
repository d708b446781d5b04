package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// grantHeaders are the headers with explicit grants. An ACL made of them is shown in this order.
var grantHeaders = [...]struct {
	name string
	p    acl.Permission
}{
	{"X-Amz-Grant-Read", acl.Read},
	{"X-Amz-Grant-Write", acl.Write},
	{"X-Amz-Grant-Read-Acp", acl.ReadACP},
	{"X-Amz-Grant-Write-Acp", acl.WriteACP},
	{"X-Amz-Grant-Full-Control", acl.FullControl},
}

// dropEmptyACL removes the ACL headers without a value, which applications send when their setting
// for the ACL is empty. It runs between the signature, which covers them, and the policies, which
// must see them as absent.
func (c *call) dropEmptyACL() {
	if !c.writes() {
		return
	}
	drop := func(name string) {
		if v := c.r.Header[name]; len(v) == 1 && v[0] == "" {
			delete(c.r.Header, name)
		}
	}
	drop("X-Amz-Acl")
	for i := range grantHeaders {
		drop(grantHeaders[i].name)
	}
}

// hasACLHeader reports whether a header of the request sets an ACL.
func (c *call) hasACLHeader() bool {
	h := c.r.Header
	if len(h["X-Amz-Acl"]) > 0 {
		return true
	}
	for i := range grantHeaders {
		if len(h[grantHeaders[i].name]) > 0 {
			return true
		}
	}
	return false
}

// sharesUpload reports whether the headers of an upload may grant something to others than the
// caller and the owner of the bucket. Only then does Amazon ask for s3:PutObjectAcl.
func (c *call) sharesUpload() bool {
	for _, canned := range c.r.Header["X-Amz-Acl"] {
		if canned != "private" && canned != "bucket-owner-read" && canned != "bucket-owner-full-control" {
			return true
		}
	}
	isOther := func(n acl.Named) bool { return n.ID != c.bkt.Owner.String() && n.ID != c.who.user.String() }
	for i := range grantHeaders {
		for _, v := range c.r.Header[grantHeaders[i].name] {
			if named, err := acl.ParseHeader(v); err != nil || slices.ContainsFunc(named, isOther) {
				return true
			}
		}
	}
	return false
}

// sharesBucket reports whether the headers of a CreateBucket ask for another ACL than private. Only
// then does Amazon ask for s3:PutBucketAcl.
func (c *call) sharesBucket() bool {
	return c.hasACLHeader() && c.header("X-Amz-Acl") != "private" // headerACL refuses grants besides it
}

// newObject returns the owner of an object that the request creates, and its ACL as an attribute
// value, nil for the private ACL. An object of an anonymous caller belongs to the bucket's owner.
// Otherwise nobody could change it.
func (c *call) newObject() (owner cluster.UserID, value []byte, err error) {
	if c.who.service != nil {
		return c.who.service.newObject(c)
	}
	if c.isReplica() && c.r.Header[s3.ReplicaOwnerHeader] != nil {
		return c.bkt.Owner, nil, nil
	}
	ownership := c.settings.Ownership
	owner = c.who.user
	if c.who.anonymous || ownership == access.BucketOwnerEnforced || c.isImport() {
		owner = c.bkt.Owner
	}
	if !c.hasACLHeader() {
		return owner, nil, nil
	}
	grants, err := c.headerACL(func(name string) (acl.ACL, error) {
		return acl.CannedObject(name, uint64(owner), uint64(c.bkt.Owner))
	})
	if err != nil {
		return 0, nil, err
	}
	canned := c.header("X-Amz-Acl")
	forBucketOwner := canned == "bucket-owner-full-control"
	switch {
	case ownership == access.BucketOwnerEnforced:
		// An upload may say that the bucket's owner gets full control, because they always do.
		// The owner's own "private" says the same. A replica or an import loses its ACL.
		onlyOwner := grants.IsPrivate(uint64(owner)) && (canned == "" || c.who.user == owner)
		if forBucketOwner || onlyOwner || c.hasOriginal() {
			return owner, nil, nil
		}
		return 0, nil, s3.ErrAccessControlListNotSupported
	case ownership == access.BucketOwnerPreferred && forBucketOwner:
		return c.bkt.Owner, nil, nil
	case c.settings.Block.Has(access.BlockPublicACLs) && grants.Public():
		return 0, nil, s3.ErrAccessDenied
	}
	return owner, encodeACL(grants, owner), nil
}

// givenACL returns the ACL in the headers or the body of a PutBucketAcl or PutObjectAcl. owner is
// that of the bucket or object. canned makes the ACL that a canned name stands for.
func (c *call) givenACL(owner cluster.UserID, canned func(name string) (acl.ACL, error)) (acl.ACL, error) {
	grants, err := c.headerACL(canned)
	if err != nil {
		return nil, err
	}
	body, err := c.wholeBody(maxSmallXML)
	switch {
	case err != nil:
		return nil, err
	case c.hasACLHeader() && len(body) > 0:
		return nil, s3.ErrUnexpectedContent
	case c.hasACLHeader():
		return grants, nil
	case len(body) == 0:
		return nil, s3.ErrMissingSecurityHeader.With(
			"Your request was missing a required header: x-amz-acl, a grant header, or a document.")
	}
	doc, err := s3.ParseACL(body)
	if err != nil {
		return nil, err
	}
	if doc.OwnerID != "" && doc.OwnerID != owner.String() {
		return nil, s3.ErrAccessDenied
	}
	if len(doc.Grants) > acl.MaxGrants {
		return nil, aclError(acl.ErrTooMany)
	}
	return c.grantsOf(doc.Grants, s3.ErrMalformedACL)
}

// grantsOf returns the grants in a document. It returns malformed when a permission is unknown.
func (c *call) grantsOf(given []s3.GivenGrant, malformed error) (acl.ACL, error) {
	grants := make(acl.ACL, 0, len(given))
	for i := range given {
		g := &given[i]
		p, err := acl.ParsePermission(g.Permission)
		if err != nil {
			return nil, malformed
		}
		grantee, err := c.g.grantee(c.r.Context(), acl.Named{ID: g.ID, Email: g.Email, URI: g.URI})
		if err != nil {
			return nil, err
		}
		grants = append(grants, acl.Grant{Grantee: grantee, Permission: p})
	}
	return grants, nil
}

// headerACL returns the ACL in the headers of the request, nil when they have none. canned makes
// the ACL that a canned name stands for.
func (c *call) headerACL(canned func(name string) (acl.ACL, error)) (acl.ACL, error) {
	h := c.r.Header
	var grants acl.ACL
	for i := range grantHeaders {
		values := h[grantHeaders[i].name]
		if len(values) > 1 {
			return nil, invalidArgument("A grant header is given more than once.")
		}
		for _, v := range values {
			named, err := acl.ParseHeader(v)
			if err != nil {
				return nil, aclError(err)
			}
			for _, n := range named {
				g, err := c.g.grantee(c.r.Context(), n)
				if err != nil {
					return nil, err
				}
				grants = append(grants, acl.Grant{Grantee: g, Permission: grantHeaders[i].p})
			}
		}
	}
	name := h["X-Amz-Acl"]
	switch {
	case len(name) > 1:
		return nil, invalidArgument("x-amz-acl is given more than once.")
	case len(name) == 1 && grants != nil:
		return nil, invalidRequest("Specifying both Canned ACLs and Header Grants is not allowed")
	case len(grants) > acl.MaxGrants:
		return nil, aclError(acl.ErrTooMany)
	case len(name) == 0:
		return grants, nil
	case name[0] == "aws-exec-read":
		return nil, notImplemented("The canned ACL aws-exec-read")
	}
	grants, err := canned(name[0])
	if errors.Is(err, acl.ErrCanned) {
		return nil, badArgument("x-amz-acl", name[0], "Unknown canned ACL")
	}
	return grants, aclError(err)
}

// grantee finds the user or group that a request names by id, e-mail address or URI.
func (g *Gateway) grantee(ctx context.Context, n acl.Named) (acl.Grantee, error) {
	var (
		id  cluster.UserID
		err error
	)
	switch {
	case n.ID != "":
		var known bool
		if id, known, err = g.knownUser(ctx, n.ID); err == nil && !known {
			err = invalidArgument("Invalid id")
		}
	case n.Email != "":
		id, err = g.userByEmail(ctx, n.Email)
	default:
		kind, err := acl.ParseGroup(n.URI)
		return acl.Grantee{Kind: kind}, aclError(err)
	}
	if err != nil {
		return acl.Grantee{}, err
	}
	u, err := g.accounts.Describe(ctx, id)
	switch {
	case err != nil:
		return acl.Grantee{}, err
	case u.Owner == 0:
		return acl.Grantee{Kind: acl.User, User: uint64(id)}, nil
	case n.ID == "": // strangers must not learn that a member has this address
		return acl.Grantee{}, s3.ErrUnresolvableGrantByEmailAddress
	}
	return acl.Grantee{}, invalidArgument("ACLs cannot name a member. Use a bucket policy.") // as at Amazon
}

// aclError returns the S3 error for an error of package acl.
func aclError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, acl.ErrGroup):
		return invalidArgument("Invalid group uri")
	case errors.Is(err, acl.ErrTooMany):
		return s3.ErrMalformedACL.With("An access control list has at most 100 grants.")
	}
	return invalidArgument("A grant is not of the form id=..., emailAddress=... or uri=...")
}

// objectACL returns the stored ACL of an object, nil for the private ACL. When it is damaged,
// objectACL returns fault.Corrupt and an ACL that grants nothing.
func objectACL(e *cluster.Entry) (acl.ACL, error) {
	v := attr(e.Attrs, cluster.AttrACL)
	if v == nil {
		return nil, nil
	}
	grants, err := acl.Decode(v)
	if err != nil {
		return acl.ACL{}, fault.Wrap(fault.Corrupt, err, "the ACL of an object")
	}
	return grants, nil
}

// encodeACL returns the attribute value of an ACL, nil for the private ACL.
func encodeACL(grants acl.ACL, owner cluster.UserID) []byte {
	if grants.IsPrivate(uint64(owner)) {
		return nil
	}
	return grants.Encode()
}

// replyACL sends an ACL, of which nil is the private one. Groups come first, then users, each in
// the order in which they were given. S3 promises no order, but tools that compare ACLs expect this
// one.
func (c *call) replyACL(owner cluster.UserID, grants acl.ACL) error {
	if grants == nil {
		grants = acl.Private(uint64(owner))
	}
	doc := s3.ACL{Owner: c.shownUser(owner), Grants: c.shownGrants(grants)}
	return c.replyXMLStatus(http.StatusOK, doc.Write)
}

// shownGrants returns grants as replies show them.
func (c *call) shownGrants(grants acl.ACL) []s3.Grant {
	out := make([]s3.Grant, 0, len(grants))
	for _, g := range grants {
		if g.Grantee.Kind != acl.User {
			out = append(out, s3.Grant{URI: g.Grantee.Kind.URI(), Permission: g.Permission.String()})
		}
	}
	for _, g := range grants {
		if g.Grantee.Kind == acl.User {
			user := c.shownUser(cluster.UserID(g.Grantee.User))
			out = append(out, s3.Grant{Owner: user, Permission: g.Permission.String()})
		}
	}
	return out
}
