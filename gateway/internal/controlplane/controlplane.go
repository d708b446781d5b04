package controlplane

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strconv"

	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/iam"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/minioapi"
	"ostor/internal/iam/sts"
)

// APIs bundles the services that answer the requests. If Manager is nil, only STS works.
type APIs struct {
	Manager *admin.Manager
	MinIO   *minioapi.API
	STS     sts.Service
	Region  string
}

// Request is a request that the gateway has routed, queued and authenticated.
type Request struct {
	HTTP  *http.Request
	Reply http.ResponseWriter
	ID    string
	Sig   *s3.Signature // nil for an anonymous request

	Body      func(maxBytes int64) ([]byte, error) // reads and verifies the whole body
	Condition func(key string) []string            // returns the request's values for a condition key of a policy
	Admit     func() (done func(), err error)      // waits until the caller may change a policy
}

// IAM returns the service for customers' accounts, or nil.
func (a *APIs) IAM() *iam.Service { return a.STS.IAM }

// ErrNotSignedInHeader refuses a request to change an account, unless it has a signature of version
// 4 in its header.
var ErrNotSignedInHeader = s3.ErrAccessDenied.With("Sign this request with signature version 4, in its header.")

// Session returns an IAM session that acts as the request's signer. via names the API for the audit
// log.
func (a *APIs) Session(r *Request, via string) (*iam.Session, error) {
	switch {
	case a.IAM() == nil:
		return nil, s3.ErrNotImplemented
	case r.Sig == nil || r.Sig.Presigned || r.Sig.Version != 4:
		return nil, ErrNotSignedInHeader
	}
	e := r.AuditEntry()
	e.Via = via
	return a.IAM().As(iam.Caller{Credential: &r.Sig.Credential, Condition: r.Condition, Entry: e, Admit: r.Admit}), nil
}

// AsAdministrator returns a context with which the management API checks each action against the
// policies of the request's signer. It refuses everybody but administrators. It also refuses a
// presigned URL, because such a URL can be passed on, and its parameters appear in logs.
func (r *Request) AsAdministrator() (context.Context, error) {
	if r.Sig == nil || !adminpolicy.IsAdministrator(&r.Sig.Credential) || r.Sig.Presigned {
		return nil, s3.ErrAccessDenied
	}
	if err := RequireFresh(r.Sig); err != nil {
		return nil, err
	}
	ctx := admin.WithCaller(r.HTTP.Context(), r.AuditEntry())
	return admin.WithRights(ctx, r.caller()), nil
}

// Require refuses everybody but the administrators who may do an action.
func (r *Request) Require(a adminpolicy.Action, t adminpolicy.Target) error {
	if _, err := r.AsAdministrator(); err != nil {
		return err
	}
	if err := r.caller().Check(a, t); err != nil {
		return accessDenied(err)
	}
	return nil
}

// caller describes the request's signer for the checks of package adminpolicy.
func (r *Request) caller() adminpolicy.Caller {
	return adminpolicy.Caller{Credential: &r.Sig.Credential, Condition: r.Condition}
}

// accessDenied turns the reason why an administrator was refused into the S3 error AccessDenied.
func accessDenied(refusal error) *s3.Error { return s3.ErrAccessDenied.With(admin.Text(refusal)) }

// RequireFresh refuses callers whose key may have been revoked.
func RequireFresh(sig *s3.Signature) error {
	if sig != nil && sig.Credential.Stale {
		return s3.ErrServiceUnavailable.With("The access key cannot be checked at the moment. Try again.")
	}
	return nil
}

// AuditEntry returns an entry of the audit log that says who sent the request.
func (r *Request) AuditEntry() audit.Entry {
	e := audit.Entry{Via: "api", Address: r.HTTP.RemoteAddr}
	if r.Sig != nil {
		// Member is the id of an IAM user or role. For the root user it is 0, and the account's id
		// is logged.
		e.User = cluster.UserID(cmp.Or(r.Sig.Credential.Member, r.Sig.Credential.UserID)).String()
		e.AccessKey = r.Sig.Credential.AccessKey
		e.ParentKey = r.Sig.Credential.Parent
	}
	return e
}

// protectedBody reads the request's body. It refuses a body that somebody could have changed in
// transit: one that the signature does not cover, and that came from another host without TLS.
func (r *Request) protectedBody(maxBytes int64) ([]byte, error) {
	body, err := r.Body(maxBytes)
	if err != nil {
		return body, err
	}
	unsigned := r.Sig.Payload == s3.PayloadUnsigned && len(body) > 0
	if unsigned && r.HTTP.TLS == nil && !isLocal(r.HTTP) {
		err = s3.ErrAccessDenied.With("The signature must cover the body, because the connection is not encrypted.")
	}
	return body, err
}

// isLocal reports whether a program on this host has sent the request directly.
func isLocal(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	return err == nil && net.ParseIP(host).IsLoopback() &&
		r.Header.Get("X-Forwarded-For") == "" && r.Header.Get("Forwarded") == ""
}

// send sends a whole reply.
func (r *Request) send(status int, contentType string, body []byte) error {
	if len(body) > 0 {
		r.Reply.Header().Set("Content-Type", contentType)
	}
	if status != http.StatusNoContent {
		r.Reply.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	r.Reply.WriteHeader(status)
	if len(body) == 0 {
		return nil
	}
	_, err := r.Reply.Write(body)
	return err
}
