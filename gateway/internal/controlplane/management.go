package controlplane

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
)

// ErrNoSigV2 is the answer of S3 where it accepts only signature version 4.
var ErrNoSigV2 = s3.ErrInvalidRequest.With(
	"The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.")

// Manage answers a request of the management API, which is for system accounts only, except that
// everybody may see their own requests. Signature version 2 does not sign its parameters and its
// body. logFault gets the cause of a reply 5xx.
func (a *APIs) Manage(r *Request, logFault func(error)) error {
	ctx := admin.WithCaller(r.HTTP.Context(), r.AuditEntry())
	if AsksForRequests(r.HTTP) {
		scope, err := r.Scope()
		if err != nil {
			return err
		}
		ctx = admin.WithScope(ctx, scope)
	} else if err := RequireSystem(r.Sig); err != nil {
		return err
	}
	if r.Sig.Version == 2 {
		return ErrNoSigV2
	}
	body, err := r.protectedBody(admin.MaxBodyBytes)
	if err != nil {
		return err
	}
	var cause error
	inner := r.HTTP.WithContext(admin.WithCause(ctx, &cause))
	inner.Body, inner.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	a.Manager.Handler().ServeHTTP(r.Reply, inner)
	if cause != nil && admin.StatusOf(cause) >= http.StatusInternalServerError {
		logFault(cause)
	}
	return nil
}

// AuditRefused stores that a request to the management API was refused. q is nil except for a
// legacy request.
func (a *APIs) AuditRefused(r *Request, q Query) {
	if a.Manager == nil || a.Manager.Audit == nil {
		return
	}
	target := r.HTTP.URL.EscapedPath()
	if q != nil {
		target += "?" + LegacyResource(q)
	}
	e := r.AuditEntry()
	e.Action = fmt.Sprintf("%.10s %.256s", r.HTTP.Method, target)
	a.Manager.Audit.Refuse(r.HTTP.Context(), e)
}

// FailManagement sends an error in the form of package admin.
func (r *Request) FailManagement(e *s3.Error) {
	b, _ := json.Marshal(map[string]any{"status": e.Status, "title": http.StatusText(e.Status),
		"detail": e.Code + ": " + e.Message}) // only texts and a number
	_ = r.send(e.Status, "application/problem+json", b)
}
