package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// Sender sends a request of the management API, whose URL has only a path and a query. It adds the
// endpoint and the signature.
type Sender func(r *http.Request) (*http.Response, error)

// Call sends a request and decodes the reply. Without a body, request is nil. ifMatch is the ETag
// that the resource must have, "" = any. Call returns the new one.
func Call[R any](ctx context.Context, send Sender, method, path, ifMatch string, request any) (reply R, etag string,
	err error) {
	body := []byte{}
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return reply, "", err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, Prefix+path, bytes.NewReader(body))
	if err != nil {
		return reply, "", err
	}
	if ifMatch != "" {
		r.Header.Set("If-Match", ifMatch)
	}
	if request != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	got, err := send(r)
	if err != nil {
		return reply, "", err
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		return reply, "", fault.Wrap(fault.Unavailable, err, "read the reply")
	}
	if got.StatusCode >= http.StatusBadRequest {
		return reply, "", problem(got.StatusCode, text)
	}
	empty := got.StatusCode == http.StatusNoContent
	if !empty && (got.StatusCode >= http.StatusMultipleChoices || json.Unmarshal(text, &reply) != nil) {
		return reply, "", fault.New(fault.Invalid, "%s (status %d)", noEndpoint, got.StatusCode)
	}
	return reply, got.Header.Get("ETag"), nil
}

// noEndpoint explains a reply that does not come from the management API.
const noEndpoint = "this is no S3 endpoint of ostor, because it has no management API: check the host name and " +
	"the port, and use the address of S3, not the console's address"

// LacksRoute reports whether an error of [Call] says that the endpoint does not know the request.
// It may run an older release.
func LacksRoute(err error) bool { return err != nil && strings.HasPrefix(err.Error(), noEndpoint) }

// problem returns the error in a reply.
func problem(status int, text []byte) error {
	var p struct {
		Detail string
		Errors []struct{ Message, Location string }
	}
	if json.Unmarshal(text, &p) != nil || p.Detail == "" {
		p.Detail = noEndpoint
		if status >= http.StatusInternalServerError {
			p.Detail = "no gateway answers behind the endpoint: " + http.StatusText(status)
		}
	}
	for _, e := range p.Errors {
		p.Detail += fmt.Sprintf("; %s: %s", e.Location, e.Message)
	}
	kind, known := kinds[status]
	if !known {
		kind = fault.Unavailable
	}
	return fault.New(kind, "%s (status %d)", escape.Line(p.Detail), status)
}

// kinds are the kinds of errors by status.
var kinds = map[int]fault.Kind{
	http.StatusBadRequest: fault.Invalid, http.StatusUnprocessableEntity: fault.Invalid,
	http.StatusForbidden: fault.Denied, http.StatusNotFound: fault.NotFound, http.StatusConflict: fault.Exists,
	http.StatusPreconditionFailed: fault.Precondition, http.StatusTooManyRequests: fault.Busy,
}
