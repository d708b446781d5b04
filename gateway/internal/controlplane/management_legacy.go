package controlplane

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// Legacy describes a request to the legacy form of the management API, which selects its resource
// with a query parameter ?ostor-...
type Legacy struct {
	Query    Query
	Unsigned bool              // the value of the setting ostor.unsigned_management.enabled
	Explain  func(text string) // is called with the cause of an error, to put it into a header of the reply
}

// Query is a query whose parameters keep their order.
type Query interface {
	admin.Query
	Names() []string
}

// ManageLegacy answers a request to the legacy form of the management API.
func (a *APIs) ManageLegacy(r *Request, l Legacy) error {
	if a.Manager == nil {
		return s3.ErrNotImplemented
	}
	ctx, err := r.AsAdministrator()
	if err != nil {
		return err
	}
	resource := LegacyResource(l.Query)
	if r.Sig.Version == 2 {
		// Signature version 2 covers the resource only if it is the first parameter. It does not
		// cover the other parameters of this API at all.
		if resource != l.Query.Names()[0] {
			return s3.ErrAccessDenied
		}
		// So allow version 2 only over a safe connection, and only if the setting for unsigned
		// management requests is on (l.Unsigned).
		safeConnection := r.HTTP.TLS != nil || isLocal(r.HTTP)
		if !l.Unsigned || !safeConnection {
			return s3.ErrAccessDenied.With("Signature version 2 does not protect the parameters of this request. Use " +
				"version 4. An administrator can allow version 2 here for TLS and loopback connections, with the " +
				"setting ostor.unsigned_management.enabled.")
		}
	}

	// The legacy API uses no body, but the body must still be verified.
	if _, err := r.Body(admin.MaxBodyBytes); err != nil {
		return err
	}
	out := &legacyReply{r: r, start: time.Now()}
	err = a.Manager.ServeLegacy(ctx, resource, r.HTTP.Method, l.Query, out)
	if err == nil {
		out.begin()
		return nil
	}

	// Translate the error into an S3 error.
	status := admin.StatusOf(err)
	text := admin.Text(err)
	l.Explain(text)
	if status >= http.StatusInternalServerError {
		return err
	}
	code := legacyCodes[status]
	if errors.Is(err, fault.NotEmpty) {
		code = "DeleteConflict"
	}
	return &s3.Error{Code: code, Message: text, Status: status}
}

// LegacyResource returns the name of the parameter ?ostor-... that selects the resource. The query
// must have one.
func LegacyResource(q Query) string {
	names := q.Names()
	return names[slices.IndexFunc(names, admin.IsLegacy)]
}

// legacyCodes are the codes in error documents, by status.
var legacyCodes = map[int]string{
	http.StatusBadRequest: s3.ErrInvalidArgument.Code, http.StatusNotFound: "NoSuchEntity",
	http.StatusConflict: "EntityAlreadyExists", http.StatusMethodNotAllowed: s3.ErrMethodNotAllowed.Code,
	http.StatusPreconditionFailed: s3.ErrPreconditionFailed.Code, http.StatusForbidden: s3.ErrAccessDenied.Code,
}

// legacyReply is the writer for the reply to a legacy request. It sends the status and the headers
// only with the first bytes, so that an earlier error can still get its own status.
type legacyReply struct {
	r     *Request
	start time.Time
	begun bool
}

// begin sends the status and the headers of a successful reply, unless they were sent already.
func (w *legacyReply) begin() {
	if w.begun {
		return
	}
	w.begun = true
	h := w.r.Reply.Header()
	h["x-amz-req-time-micros"] = []string{strconv.FormatInt(time.Since(w.start).Microseconds(), 10)}
	status := http.StatusOK
	if w.r.HTTP.Method == http.MethodDelete {
		status = http.StatusNoContent
	} else {
		h.Set("Content-Type", "application/json")
	}
	w.r.Reply.WriteHeader(status)
}

func (w *legacyReply) Write(p []byte) (int, error) {
	w.begin()
	return w.r.Reply.Write(p)
}
