package gateway

import (
	"cmp"
	"context"
	"net/textproto"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/gateway/sigv2"
	"ostor/gateway/sigv4"
	"ostor/internal/cluster"
)

// senderState is what authentication has found out about a request.
type senderState struct {
	who      principal
	sig      *s3.Signature // nil for an anonymous request, and for a request of a service
	keyWatch keyWatch

	// A form has its signature in its fields, so it is read before authentication. form and sts are
	// nil for a request that is not a form.
	form *postForm          // the form of a PostObject
	sts  *controlplane.Form // the form of a request for STS or IAM
}

// principal describes who has sent a request.
type principal struct {
	user      cluster.UserID // the account; 0 when anonymous
	name      string         // the e-mail address of the account
	anonymous bool

	iamUser     cluster.UserID // the IAM user or role in that account; 0 = its root user
	iamUserName string
	identity    *policy.Identity // the policies that restrict the caller; nil = none
	profile     *s3.Profile      // the name, ARN and tags of the IAM user or role; may be nil

	service *service // set when the gateway itself sends the request; user is 0 then
}

// principalOf returns the sender of a request that is signed with the credential c.
func principalOf(c *s3.Credential) principal {
	return principal{user: cluster.UserID(c.UserID), name: c.Email, iamUser: cluster.UserID(c.Member),
		iamUserName: c.MemberEmail, identity: c.Identity, profile: c.Profile}
}

// caller describes the sender for package access.
func (p *principal) caller() access.Caller {
	if p.service != nil {
		return access.Caller{Service: p.service.name}
	}
	return access.Caller{User: p.user, Anonymous: p.anonymous, Member: p.iamUser, Identity: p.identity}
}

// self returns the id of the IAM user, or the id of the account if its root user has sent the
// request.
func (p *principal) self() cluster.UserID { return cmp.Or(p.iamUser, p.user) }

// arn names the caller as Amazon does.
func (p *principal) arn() string {
	if p.profile != nil {
		return p.profile.ARN
	}
	if p.iamUser != 0 {
		return "arn:aws:iam::" + p.user.String() + ":user/" + p.iamUser.String()
	}
	return "arn:aws:iam::" + p.user.String() + ":root"
}

// authenticate finds out which user signed the request, and fills c.who and c.sig. Every request
// that is not open to all passes here. openBody verifies the body against c.sig, so a handler reads
// only signed bytes.
//
// The verifiers refuse headers that change the effect of a request and that the signature does not
// cover. Otherwise x-amz-copy-source, added to a presigned URL of somebody else, would read any
// object of the signer. Only a request without credentials is anonymous: invalid ones are an error.
func (c *call) authenticate() error {
	err := c.verifySignature()
	if err != nil && c.sig == nil {
		// The signature was not accepted. Add the access key and its owner to the error, for the
		// logs.
		return c.refuseKey(err)
	}
	return err
}

// verifySignature checks the signature in the way that the operation and the request call for, and
// sets the sender.
func (c *call) verifySignature() error {
	if c.knowsSender() { // serveOwn and asConsoleUser set the sender themselves
		return nil
	}
	switch c.op.auth {
	case signedForm:
		return c.openForm()
	case signedSTS:
		return c.authenticateSTS()
	case neverSigned:
		c.who.anonymous = true
		return nil
	}

	// The signature is in a header or in the query, if there is one.
	r := c.r
	g := c.g
	now := g.clock()
	var err error
	switch {
	case sigv4.InHeader(r) || sigv4.InQuery(r):
		c.sig, err = g.verifierOf(c.op).Verify(r, now, c.lookup())
	case sigv2.InHeader(r) || sigv2.InQuery(r):
		if !g.settings.sigV2() {
			return controlplane.ErrNoSigV2
		}
		c.sig, err = sigv2.Verify(r, now, c.hosted, c.lookup())
	case c.header("Authorization") != "":
		return invalidArgument("Unsupported Authorization Type")
	case len(r.Header["Authorization"]) > 0: // the header is there, but empty
		return s3.ErrAccessDenied
	default:
		c.who.anonymous = true
		return nil
	}
	if err != nil {
		return err
	}
	c.who = principalOf(&c.sig.Credential)
	if c.sig.Presigned && !c.op.manages() { // the management API refuses presigned requests
		return c.takeQueryHeaders()
	}
	return nil
}

// knowsSender reports whether the request is known to come from a user or from a service.
func (s *senderState) knowsSender() bool { return s.sig != nil || s.who.service != nil }

// authenticateSTS finds out who has signed a form for STS or IAM, and which of these two services
// the form is for.
func (c *call) authenticateSTS() (err error) {
	if err := c.sts.Parse(c.query.all, c.header("Authorization")); err != nil {
		return err
	}
	verify := c.g.verifier.VerifySTS
	if c.sts.IAM {
		c.op = iamRequest
		verify = c.g.verifier.VerifyIAM
	}
	// Some actions must not rely on a cached access key that may have been revoked meanwhile.
	if c.sts.NeedsFreshKey() {
		c.req = *c.r.WithContext(account.WithoutStale(c.r.Context()))
	}

	// An unsigned form must bring a token instead.
	if len(c.r.Header["Authorization"]) == 0 {
		c.who.anonymous = true
		if !c.sts.HasToken() {
			return controlplane.ErrNoSignature
		}
		return nil
	}
	c.sig, err = verify(c.r, c.sts.Body, c.g.clock(), c.lookup())
	if err != nil {
		c.sig = nil
		return err
	}
	c.who = principalOf(&c.sig.Credential)
	return nil
}

// lookup returns the function that finds the credential of the request's access key. If the request
// has a session token, in a header or in its query, that function looks for a temporary key.
func (c *call) lookup() s3.Lookup {
	token := c.header("X-Amz-Security-Token")
	for _, p := range c.query {
		if strings.EqualFold(p.name, "X-Amz-Security-Token") {
			token = p.value
		}
	}
	return c.g.lookupWith(token)
}

// lookupWith returns the lookup for temporary keys with this session token, or for permanent keys
// if token is "".
func (g *Gateway) lookupWith(token string) s3.Lookup {
	if token == "" {
		return g.lookup
	}
	return func(ctx context.Context, accessKey string) (s3.Credential, error) {
		return g.accounts.Session(ctx, accessKey, token)
	}
}

// verifierOf returns the signature verifier for an operation. Two operations accept any region:
// GetBucketLocation, whose client does not know the region yet, and MinIO's admin API, which has no
// region.
func (r *regions) verifierOf(op *operation) *sigv4.Verifier {
	if op.name == "GetBucketLocation" || op == minioAdmin {
		return r.lenient
	}
	return r.verifier
}

// takeQueryHeaders turns the x-amz-* parameters of a presigned URL into headers of the request, as
// S3 does. Some SDKs put the headers of a lock or an ACL into the query, where they would otherwise
// have no effect. The signature covers them: version 4 signs the whole query, and version 2 signs
// these parameters as headers.
func (c *call) takeQueryHeaders() error {
	for _, p := range c.query {
		name := textproto.CanonicalMIMEHeaderKey(p.name)
		// Skip the parameters of the signature itself, and the checksum of an empty body, which an
		// SDK adds when it presigns a URL without having seen the body.
		if !strings.HasPrefix(strings.ToLower(p.name), "x-amz-") || signatureParams[name] || isChecksumOfNothing(p) {
			continue
		}
		if err := s3.CheckHeaderParam(p.name, p.value); err != nil {
			return err
		}
		if sent := c.r.Header[name]; len(sent) > 0 && !slices.Equal(sent, []string{p.value}) {
			return invalidRequest("The header " + p.name + " and the query parameter of that name differ.")
		}
		c.r.Header[name] = []string{strings.TrimSpace(p.value)}
	}
	if c.sig != nil && c.sig.Version == 4 && !c.urlSigns("x-amz-content-sha256") {
		// Drop x-amz-content-sha256 if the URL does not sign it. Otherwise anybody with the URL
		// could use the header to change the condition key of the same name.
		c.r.Header.Del("X-Amz-Content-Sha256")
	}

	// Route again, because a new header such as x-amz-copy-source may select another operation.
	var err error
	c.op, err = routes.find(c.r, c.address, c.query)
	return err
}

// urlSigns reports whether a presigned URL of version 4 signs a header, whose name is given in
// lower case.
func (c *call) urlSigns(header string) bool {
	return slices.Contains(strings.Split(strings.ToLower(c.query.get("X-Amz-SignedHeaders")), ";"), header)
}

// isChecksumOfNothing reports whether a parameter has the checksum of an empty body. The SDK for
// JavaScript adds one when it presigns a URL for a body that it has not seen, so ostor ignores it.
// Amazon ignores all checksums in a query. ostor enforces the other ones, because the signer has
// chosen them to allow only one content.
func isChecksumOfNothing(p param) bool {
	a, ok := s3.ChecksumOfHeader(strings.ToLower(p.name))
	if !ok {
		return false
	}
	const noParts = 0 // the checksum is not composite
	return p.value == "" || p.value == s3.SumChecksum(a, nil).Text(noParts)
}

// signatureParams are the x-amz-* parameters of a presigned URL that do not become headers. They
// belong to the signature, except for the name of a checksum algorithm, which boto3 leaves in a URL
// although there is no checksum yet.
var signatureParams = set(
	"X-Amz-Sdk-Checksum-Algorithm", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires",
	"X-Amz-Signedheaders", "X-Amz-Signature", "X-Amz-Security-Token", "X-Amz-Content-Sha256",
)
