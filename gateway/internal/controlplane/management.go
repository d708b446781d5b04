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

// Manage answers a request of the management API. Signature version 2 does not sign its parameters
// and its body. If the reply is a refusal or has the status 5xx, note gets its cause.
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
	var cause error
	inner := r.HTTP.WithContext(admin.WithCause(ctx, &cause))
	inner.Body = io.NopCloser(bytes.NewReader(body))
	inner.ContentLength = int64(len(body))
	a.Manager.Handler().ServeHTTP(r.Reply, inner)
	switch {
	case admin.IsRefusal(cause):
		a.AuditRefused(r, nil, requests.Sender{})
		note(accessDenied(cause))
	case cause != nil && admin.StatusOf(cause) >= http.StatusInternalServerError:
		note(cause)
	}
	return nil
}

// managementContext admits administrators, and everybody who asks for their own requests.
func (r *Request) managementContext() (context.Context, error) {
	if !AsksForRequests(r.HTTP) {
		return r.AsAdministrator()
	}
	scope, err := r.Scope()
	if err != nil {
		return nil, err
	}
	return admin.WithScope(admin.WithCaller(r.HTTP.Context(), r.AuditEntry()), scope), nil
}

// AuditRefused stores that a request to the management API was refused. q is nil except for a
// legacy request. If the signature is not valid, sender has its key as logs may show it.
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
	e.Action = fmt.Sprintf("%.10s %.256s", r.HTTP.Method, target)
	a.Manager.Audit.Refuse(r.HTTP.Context(), e)
}

// shownPath shortens the access key in a path, because a secret key may stand in its place. Such a
// secret can have slashes, so the rest of the path stays only after a key that ostor has made.
func shownPath(path string) string {
	before, key, hasKey := strings.Cut(path, "/keys/")
	if !hasKey {
		return path
	}
	end := ""
	if i := strings.LastIndexByte(key, '/'); i >= 0 && account.IsMadeByOstor(key[:i]) {
		key, end = key[:i], key[i:]
	}
	return before + "/keys/" + account.ShownKey(key) + end
}

// FailManagement sends an error in the form of package admin.
func (r *Request) FailManagement(e *s3.Error) {
	b, _ := json.Marshal(map[string]any{"status": e.Status, "title": http.StatusText(e.Status),
		"detail": e.Code + ": " + e.Message}) // only texts and a number
	_ = r.send(e.Status, "application/problem+json", b)
}
