package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// The JSON decoder and the validator use memory for each value of a request, and an error reply has
// an entry for each wrong value. So the size of a request is checked before either of them sees it.

// bodyBounds says how large a body may be.
type bodyBounds struct{ bytes, values int }

var (
	usualBody = bodyBounds{bytes: 128 << 10, values: 4000}
	applyBody = bodyBounds{bytes: MaxBodyBytes, values: 100_000} // the body of apply describes a whole account
)

const (
	maxParameters = 200  // parameters in a query
	maxDetails    = 20   // details in an error reply
	maxErrorText  = 2000 // bytes in the text of an error reply
	maxDetailText = 300  // bytes in the location of a detail, and in its message
)

// bounded is a middleware that refuses requests that are too large. Only the operation apply may
// have a body that exceeds usualBody, and such requests run one at a time. The parameter "next"
// gets a copy of the request whose body is a [readBody], and whose context is cancelled once the
// reply is written.
func bounded(next http.Handler) http.Handler {
	large := make(chan struct{}, 1) // a semaphore that admits one large request
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Count(r.URL.RawQuery, "&") >= maxParameters {
			refuse(w, http.StatusBadRequest, fmt.Sprintf("the query has more than %d parameters", maxParameters))
			return
		}
		bounds := usualBody
		if r.URL.Path == Prefix+applyPath {
			bounds = applyBody
		}
		doc, err := bounds.read(r)
		if err != nil {
			status := http.StatusBadRequest
			if fault.KindOf(err) == fault.TooLarge {
				status = http.StatusRequestEntityTooLarge
			}
			refuse(w, status, err.Error())
			return
		}
		isLarge := len(doc) > usualBody.bytes || parse.CheckJSONSize(doc, usualBody.values) != nil
		if isLarge {
			select {
			case large <- struct{}{}:
				defer func() { <-large }()
			case <-r.Context().Done():
				refuse(w, http.StatusServiceUnavailable, "another large request is still running: try again")
				return
			}
		}

		// The operation keeps resources until its context is done. Cancel the context once the
		// reply is written, so that they are freed.
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		r = r.Clone(ctx)
		setBody(r, doc)
		next.ServeHTTP(w, r)
	})
}

// read returns the body of a request in UTF-8, or an error if it is beyond the bounds.
func (b bodyBounds) read(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}

	// Do not read a body whose declared length is too large. Otherwise read one byte more than is
	// allowed, because the length may be unknown.
	var doc bytes.Buffer
	if r.ContentLength <= int64(b.bytes) {
		doc.Grow(int(max(r.ContentLength, 0)) + bytes.MinRead)
		if _, err := doc.ReadFrom(io.LimitReader(r.Body, int64(b.bytes)+1)); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "read the body")
		}
	}
	if max(r.ContentLength, int64(doc.Len())) > int64(b.bytes) {
		return nil, fault.New(fault.TooLarge, "the body has more than %d KiB", b.bytes>>10)
	}
	text := parse.Text(doc.Bytes())
	if err := parse.CheckJSONSize(text, b.values); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the body")
	}
	return text, nil
}

// readBody is a request body that has been read into memory.
type readBody struct {
	io.ReadCloser
	doc []byte
}

// setBody makes doc the body of a request, as a [readBody].
func setBody(r *http.Request, doc []byte) {
	r.Body = readBody{io.NopCloser(bytes.NewReader(doc)), doc}
	r.ContentLength = int64(len(doc))
}

// refuse sends an error reply for a request that is rejected before it reaches an operation.
func refuse(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	// The write fails only if the client has disconnected.
	_ = json.NewEncoder(w).Encode(huma.NewError(status, escape.Shortened(text, maxErrorText)))
}

// briefError shortens an error reply. It also removes the values that the client has sent, because
// these may be secret keys.
func briefError(_ huma.Context, _ string, reply any) (any, error) {
	e, ok := reply.(*huma.ErrorModel)
	if !ok {
		return reply, nil
	}
	e.Detail = escape.Shortened(e.Detail, maxErrorText)
	if len(e.Errors) > maxDetails {
		// The total number is not known, because huma does not count all mistakes.
		e.Detail += fmt.Sprintf(" (the first %d mistakes follow)", maxDetails)
		e.Errors = e.Errors[:maxDetails]
	}
	for _, d := range e.Errors {
		d.Value = nil
		d.Location = escape.Shortened(d.Location, maxDetailText)
		d.Message = escape.Shortened(d.Message, maxDetailText)
	}
	return reply, nil
}
