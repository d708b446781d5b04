package gateway

import (
	"errors"
	"net/http"
	"regexp"
	"slices"

	"ostor/gateway/acl"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// sharesBucket reports whether the headers of a CreateBucket ask for an ACL other than private.
// Only then does Amazon demand the right s3:PutBucketAcl.
func (c *call) sharesBucket() bool {
	// Grant headers together with "private" need no check here, because headerACL refuses them.
	return c.hasACLHeader() && c.header("X-Amz-Acl") != "private"
}

// givenACL returns the ACL in the headers or the body of a PutBucketAcl or PutObjectAcl. owner is
// the owner of the bucket or object. canned makes the ACL that a canned name stands for.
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

	// No header has an ACL, so the body must have one.
	doc, err := s3.ParseACL(body)
	if err != nil {
		return nil, err
	}
	if err := c.checkACLOwner(doc.OwnerID, owner); err != nil {
		return nil, err
	}
	if len(doc.Grants) > acl.MaxGrants {
		return nil, aclError(acl.ErrTooMany)
	}
	return c.grantsOf(doc.Grants, s3.ErrMalformedACL)
}

// accountID matches the ids of accounts, here and at Amazon.
var accountID = regexp.MustCompile(`^([[:xdigit:]]{16}|[[:xdigit:]]{64})$`)

// checkACLOwner checks that the Owner in the document of an ACL is the present owner. An ACL cannot
// change the owner.
func (c *call) checkACLOwner(given string, owner cluster.UserID) error {
	switch {
	case given == owner.String(), given == "" && c.isOfMinIO(): // at MinIO, the Owner of an ACL has no id
		return nil
	case given == "":
		return s3.ErrMalformedACL.With(s3.ErrMalformedACL.Message + " The ACL needs an Owner with an ID.")
	case !accountID.MatchString(given):
		return badArgument("CanonicalUser/ID", given, "Invalid id")
	}
	return denied("The ACL names another owner than " + owner.String() + ".")
}

// grantsOf converts the grants of a document to an ACL. malformed is the error to return for an
// unknown permission.
func (c *call) grantsOf(given []s3.GivenGrant, malformed error) (acl.ACL, error) {
	grants := make(acl.ACL, 0, len(given))
	for i := range given {
		g := &given[i]
		p, err := acl.ParsePermission(g.Permission)
		if err != nil {
			return nil, malformed
		}
		grantee, err := c.grantee(acl.Named{ID: g.ID, Email: g.Email, URI: g.URI})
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

	// Collect the grants of the x-amz-grant-* headers.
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
				g, err := c.grantee(n)
				if err != nil {
					return nil, err
				}
				grants = append(grants, acl.Grant{Grantee: g, Permission: grantHeaders[i].p})
			}
		}
	}

	// A request may have either a canned ACL in x-amz-acl or grant headers, but not both.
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

// grantee finds the account or group that a request names by id, e-mail address or URI. It records
// an account that is named by its e-mail address in c.write.addressed.
func (c *call) grantee(n acl.Named) (acl.Grantee, error) {
	g := c.g
	ctx := c.r.Context()
	var (
		id  cluster.UserID
		err error
	)
	switch {
	case n.ID != "":
		var known bool
		id, known, err = g.knownUser(ctx, n.ID)
		if err == nil && !known {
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

	// Only an account can be a grantee, and not an IAM user.
	u, err := g.accounts.Describe(ctx, id)
	switch {
	case err != nil:
		return acl.Grantee{}, err
	case u.Owner == 0: // the grantee is an account, and not an IAM user
		a := bucketconf.Addressee{Grantee: id, NamedBy: c.who.user}
		// Without an id, the grantee was named by e-mail address.
		if n.ID == "" && !c.who.anonymous && !slices.Contains(c.write.addressed, a) {
			c.write.addressed = append(c.write.addressed, a)
		}
		return acl.Grantee{Kind: acl.User, User: uint64(id)}, nil
	// The grantee is an IAM user who was named by e-mail address. Strangers must not learn that an
	// IAM user has this address.
	case n.ID == "":
		return acl.Grantee{}, s3.ErrUnresolvableGrantByEmailAddress
	}
	return acl.Grantee{}, invalidArgument("ACLs cannot name a member. Use a bucket policy.") // Amazon refuses it too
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

// replyACL sends an ACL. If grants is nil, it sends the private ACL. e is the object with the ACL,
// or nil for the bucket.
func (c *call) replyACL(owner cluster.UserID, grants acl.ACL, e *cluster.Entry) error {
	if grants == nil {
		grants = acl.Private(uint64(owner))
	}
	doc := s3.ACL{Owner: c.shownUser(owner), Grants: c.shownGrants(grants)}
	if err := c.showAddresses(doc.Grants, e); err != nil {
		return err
	}
	return c.replyXMLStatus(http.StatusOK, doc.Write)
}

// shownGrants returns grants as replies show them: groups first, then users, each in the order in
// which they were given. S3 promises no order, but tools that compare ACLs expect this one.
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
