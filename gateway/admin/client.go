package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"ostor/internal/fault"
)

// Sender sends a request of the management API, whose URL has only a path and a query. It adds the
// endpoint and the signature.
type Sender func(r *http.Request) (*http.Response, error)

// Call sends a request to the management API, and returns the decoded reply and its ETag. request
// is the body, or nil for none. ifMatch is the ETag that the resource must have, or "" for any.
func Call[R any](ctx context.Context, send Sender, method, path, ifMatch string, request any) (reply R, etag string,
	err error) {
	body := []byte{}
	if request != nil {
		body, err = json.Marshal(request)
		if err != nil {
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
	if got.StatusCode == http.StatusNoContent {
		return reply, got.Header.Get("ETag"), nil
	}
	// A redirect, or a body that does not decode, means that some other server than ostor has
	// replied.
	if got.StatusCode >= http.StatusMultipleChoices || json.Unmarshal(text, &reply) != nil {
		return reply, "", &fault.Error{Kind: fault.Invalid, Err: foreignReply(got.StatusCode)}
	}
	return reply, got.Header.Get("ETag"), nil
}
