package gateway

import (
	"net/http"
	"net/url"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/admin"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/awsapi"
	"ostor/internal/iam/minioapi"
	"ostor/internal/text/escape"
)

// Package controlplane answers the requests of IAM, STS, MinIO's admin API and the management API.
// They pass the same steps as S3 requests: an id, the queue, the signature, metrics and logs.

// Each of these operations stands for all requests of one API. STS is not among them, because it
// has a row in the table of operations.
var (
	iamRequest = &operation{name: "IAM", request: "POST /", record: noRecord, auth: signedSTS, noCORS: true,
		handle: func(g *Gateway, c *call) error { return g.plane.AnswerIAM(c.planeRequest(), c.sts) }}
	minioAdmin = &operation{name: "MinIOAdmin", request: "/minio/admin/", record: noRecord, noCORS: true,
		handle: func(g *Gateway, c *call) error {
			if minioapi.IsTrace(c.r) {
				return g.traceForMinIO(c)
			}
			request := minioapi.Request{Permit: &c.admission.permit, Usage: c.usageByBucket}
			return g.plane.AnswerMinIO(c.planeRequest(), request)
		}}
	management = &operation{name: "Management", request: "/-/admin/", record: noRecord, noCORS: true,
		handle: func(g *Gateway, c *call) error {
			return g.plane.Manage(c.planeRequest(), c.noteManagementFailure)
		}}
	legacyManagement = &operation{name: "Management", request: "/?ostor-", record: noRecord, noCORS: true,
		handle: func(g *Gateway, c *call) error {
			return g.plane.ManageLegacy(c.planeRequest(), controlplane.Legacy{Query: c.query,
				Unsigned: g.settings.unsigned(),
				Explain:  func(text string) { c.errorHeader(errorMessageHeader, escape.ASCII(text)) }})
		}}
)

// securityToken answers a request of STS. If a policy asks for the address of the client, web pages
// may not read the reply. Otherwise a page could fetch temporary keys through the browser of a
// visitor who has a trusted address, and use them elsewhere.
func (g *Gateway) securityToken(c *call) error {
	r := c.planeRequest()
	values := r.Condition
	// Watch which condition keys the policies ask for.
	r.Condition = func(key string) []string {
		if strings.EqualFold(key, "aws:SourceIp") {
			c.hideFromPages()
		}
		return values(key)
	}
	return g.plane.AnswerSTS(r, c.sts, c.who.arn())
}

// planeRequest describes the request for package controlplane.
func (c *call) planeRequest() *controlplane.Request {
	return &controlplane.Request{HTTP: c.r, Reply: c.w, ID: c.id, Sig: c.sig, Body: c.wholeBody,
		// These requests have neither a bucket nor an action of S3.
		Condition: func(key string) []string { return c.ownBucketConditions("", access.Action{}).values(key) },
		Admit:     func() (func(), error) { return c.g.policyLog.admit(c) }}
}

// Management returns the manager of the volume, nil when there is no management API.
func (g *Gateway) Management() *admin.Manager { return g.plane.Manager }

// serveManagement answers a request below /-/admin/.
func (g *Gateway) serveManagement(w http.ResponseWriter, r *http.Request) {
	if g.plane.Manager == nil || !g.settings.front().isOwn(r.Host) {
		http.NotFound(w, r)
		return
	}
	const pathStyle = "" // no bucket is in the host name
	g.answer(w, r, pathStyle, func(g *Gateway, c *call) error {
		c.op = management
		var err error
		c.query, err = parseQuery(c.r.URL.RawQuery)
		if err != nil {
			return err
		}
		return g.serveSigned(c)
	})
}

// noteManagementFailure records why the management API has sent an error. It keeps a 403 for ostor
// trace, and logs any other error.
func (c *call) noteManagementFailure(err error) {
	e := errorFor(err)
	if e.Status == http.StatusForbidden {
		c.result.code = e.Code
		c.result.refused.err = err
		return
	}
	c.g.logFailure(c, e, err)
}

// serveMinIOAdmin runs the steps of a request for MinIO's admin API. It refuses a call that ostor
// does not have before it checks the signature.
func (g *Gateway) serveMinIOAdmin(c *call) error {
	c.op = minioAdmin
	if _, err := minioapi.Find(c.r); err != nil && !minioapi.IsTrace(c.r) {
		return err
	}
	// Refuse a presigned URL here, because authenticate would route it as a request of S3.
	if !sigv4.InHeader(c.r) {
		return controlplane.ErrNotSignedInHeader
	}
	return g.serveSigned(c)
}

// findLegacy returns legacyManagement if the request is for the older management API, which has a
// parameter ?ostor-..., and otherwise nil. raw is the query as it was sent. findLegacy refuses
// escapes in the name of that parameter, because operators may let a proxy block these parameters,
// and another spelling would get past the proxy.
func findLegacy(a address, q query, raw string) (*operation, error) {
	var op *operation
	for i := range q {
		if !admin.IsLegacy(q[i].name) {
			continue
		}
		repeated := op != nil
		// The name was sent without escapes if a parameter of the raw query begins with it.
		if a.bucket != "" || repeated || !strings.Contains("&"+raw, "&"+q[i].name) {
			return nil, badArgument(q[i].name, q[i].value, "A parameter that begins with ostor- selects a "+
				"resource of the management API. It can be given once, without escapes, and only after the path /.")
		}
		op = legacyManagement
	}
	return op, nil
}

// AsCustomer runs f as a transaction for a user of the console. The parameter "who" is the
// credential that this user has proved to have, and "incoming" is the request of the user's
// browser. The transaction is a request like any other: it waits for its turn, counts towards
// limits, and policies see the browser's IP address. AsCustomer returns the errors of package iam,
// or an *s3.Error.
func (g *Gateway) AsCustomer(incoming *http.Request, who s3.Credential, f func(*iam.Tx) error) error {
	return g.asConsoleUser(incoming, who, func(_ *Gateway, c *call) error {
		s, err := g.plane.Session(c.planeRequest(), "console")
		if err != nil {
			return err
		}
		return s.Do(c.r.Context(), f)
	})
}

// AsAdministrator is like [Gateway.AsCustomer], for an administrator. The transaction works in the
// given account, which can be any account.
func (g *Gateway) AsAdministrator(incoming *http.Request, who s3.Credential, account cluster.UserID,
	f func(*iam.Tx) error) error {
	return g.asConsoleUser(incoming, who, func(_ *Gateway, c *call) error {
		if g.plane.Manager == nil {
			return s3.ErrNotImplemented
		}
		r := c.planeRequest()
		ctx, err := r.AsAdministrator()
		if err != nil {
			return err
		}
		entry := r.AuditEntry()
		entry.Via = "console"
		return g.plane.Manager.SessionIn(admin.WithCaller(ctx, entry), account).Do(ctx, f)
	})
}

// asConsoleUser runs handle as a request that a user of the console has signed. incoming is the
// request of their browser.
func (g *Gateway) asConsoleUser(incoming *http.Request, who s3.Credential, handle handler) error {
	// Turn the browser's request into an empty POST of "/", which is the form of an IAM request.
	// Keep the client's IP address.
	r := incoming.Clone(incoming.Context())
	r.Method = http.MethodPost
	r.URL = &url.URL{Path: "/"}
	r.RequestURI = "/"
	r.Body = http.NoBody
	r.ContentLength = 0
	r.TransferEncoding = nil
	g.settings.front().Restore(r)
	op := *iamRequest
	op.handle = handle

	// If the handler panics, answer recovers, and err keeps this value.
	err := fault.New(fault.Internal, "the request panicked")
	const pathStyle = "" // no bucket is in the host name
	g.answer(noReply{}, r, pathStyle, func(g *Gateway, c *call) error {
		c.op = &op
		c.who = principalOf(&who)
		c.sig = &s3.Signature{Version: 4, Credential: who, Time: g.clock()}
		err = g.serveSigned(c)
		if err != nil {
			return awsapi.Error(err)
		}
		return c.replyEmpty(http.StatusOK)
	})
	return err
}
