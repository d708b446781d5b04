package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/observe/requests"
)

// ErrNoSigV2 is the answer of S3 where it accepts only signature version 4.
var ErrNoSigV2 = s3.ErrInvalidRequest.With(
	"The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.")

// Manage answers a request of the management API. It refuses signature version 2, which covers
// neither the parameters nor the body. If the reply is a refusal or has a status of 5xx, Manage
// calls note with the cause.
func (a *APIs) Manage(r *Request, note func(error)) error {
	ctx, err := r.managementContext()
	if err != nil {
		return err
	}
	if r.Sig.Version == 2 {
		return ErrNoSigV2
	}
	body, err := r.protectedBody(admin.MaxBodyBytes)
	if err != nil {
		return err
	}

	// Pass the verified body on to the handler of package admin, which stores the cause of a
	// failure in cause.
	var cause error
	inner := r.HTTP.WithContext(admin.WithCause(ctx, &cause))
	inner.Body = io.NopCloser(bytes.NewReader(body))
	inner.ContentLength = int64(len(body))
	a.Manager.Handler().ServeHTTP(r.Reply, inner)
	switch {
	case admin.IsRefusal(cause):
		// The request is not a legacy one and has a valid signature, so the entry needs no query
		// and no sender.
		a.AuditRefused(r, nil, requests.Sender{})
		note(accessDenied(cause))
	case cause != nil && admin.StatusOf(cause) >= http.StatusInternalServerError:
		note(cause)
	}
	return nil
}

// managementContext returns the context for a request of the management API. It admits only
// administrators, except that everybody may ask for the trace of their own requests.
func (r *Request) managementContext() (context.Context, error) {
	if !AsksForRequests(r.HTTP) {
		return r.AsAdministrator()
	}
	scope, err := r.Scope()
	if err != nil {
		return nil, err
	}
	ctx := admin.WithCaller(r.HTTP.Context(), r.AuditEntry())
	return admin.WithScope(ctx, scope), nil
}

// AuditRefused writes a refused request of the management API to the audit log. q is the query of a
// legacy request, and otherwise nil. If the request has no valid signature, the entry gets its
// access key from sender, which has the key in a form that logs may show.
func (a *APIs) AuditRefused(r *Request, q Query, sender requests.Sender) {
	if a.Manager == nil || a.Manager.Audit == nil {
		return
	}
	target := shownPath(r.HTTP.URL.EscapedPath())
	if q != nil {
		target += "?" + LegacyResource(q)
	}
	e := r.AuditEntry()
	if r.Sig == nil {
		e.AccessKey = sender.AccessKey
		e.ParentKey = sender.ParentKey
	}
	// The client has chosen the method and the path, so limit their lengths.
	e.Action = fmt.Sprintf("%.10s %.256s", r.HTTP.Method, target)
	a.Manager.Audit.Refuse(r.HTTP.Context(), e)
}

// shownPath returns a path as logs may show it. It shortens the access key behind "/keys/", because
// somebody may have put a secret key there by mistake. A secret key can contain slashes, so the
// rest of the path is kept only behind an access key that ostor has made.
func shownPath(path string) string {
	before, key, hasKey := strings.Cut(path, "/keys/")
	if !hasKey {
		return path
	}
	end := ""
	if i := strings.LastIndexByte(key, '/'); i >= 0 && account.IsMadeByOstor(key[:i]) {
		end = key[i:]
		key = key[:i]
	}
	return before + "/keys/" + account.ShownKey(key) + end
}

// FailManagement sends an S3 error in the JSON format in which package admin reports errors.
func (r *Request) FailManagement(e *s3.Error) {
	// Marshal cannot fail for strings and a number.
	b, _ := json.Marshal(map[string]any{
		"status": e.Status,
		"title":  http.StatusText(e.Status),
		"detail": e.Code + ": " + e.Message,
	})
	_ = r.send(e.Status, "application/problem+json", b)
}
