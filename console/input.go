package console

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"ostor/internal/text/parse"
)

// inputBounds limits the body of a request, in bytes and in form fields or JSON values. Parsers and
// pages take memory for each value, so the values are counted before the body is parsed.
type inputBounds struct{ bytes, values int }

var (
	loginInput     = inputBounds{bytes: 64 << 10, values: 1000}
	usualInput     = inputBounds{bytes: 128 << 10, values: 1000}
	selectionInput = inputBounds{bytes: 1 << 20, values: 10_000}       // for a form that names many objects
	partsInput     = inputBounds{bytes: 2 << 20, values: 6 * maxParts} // for the list of an upload's parts
)

// maxPolicyValues limits the JSON values in a policy. A policy of the largest allowed size has room
// for fewer distinct values than this.
const maxPolicyValues = 4000

// maxManagedPath limits the length of a URL that the console sends to the management API. For other
// clients, the HTTP server limits that length.
const maxManagedPath = 32 << 10

var errTooMuch = invalid("The request is too large", "Select or enter less, and try again.")

// readForm parses the form of a request into req.r.PostForm.
func (req *request) readForm() error { return req.readFormWithin(usualInput) }

// readFormWithin parses the form of a request unless that has been done, and refuses a form that
// exceeds the bounds.
func (req *request) readFormWithin(bounds inputBounds) error {
	if req.r.PostForm != nil {
		return nil
	}
	if err := bounds.checkForm(req.r); err != nil {
		return err
	}
	if err := req.r.ParseForm(); err != nil {
		return invalid("The request is not valid", err.Error())
	}
	return nil
}

// readJSON decodes the JSON body that the console's script has sent.
func (req *request) readJSON(bounds inputBounds, value any) error {
	doc, err := bounds.read(req.r)
	if err != nil {
		return err
	}
	if parse.CheckJSONSize(doc, bounds.values) != nil {
		return errTooMuch
	}
	if err := json.Unmarshal(doc, value); err != nil {
		return invalid("The request is not valid", err.Error())
	}
	return nil
}

// checkForm refuses a request whose form is too large, or has too many fields. Otherwise it puts
// the body back, so that the caller can parse the form.
func (b inputBounds) checkForm(r *http.Request) error {
	// A form that is already parsed has been checked before.
	if r.PostForm != nil {
		return nil
	}
	form, err := b.read(r)
	if err != nil {
		return err
	}
	// Count the fields by their separators, in the body and in the query.
	if bytes.Count(form, []byte("&"))+strings.Count(r.URL.RawQuery, "&") >= b.values {
		return errTooMuch
	}
	r.Body = io.NopCloser(bytes.NewReader(form))
	return nil
}

// read returns the body of a request, or errTooMuch if it has too many bytes.
func (b inputBounds) read(r *http.Request) ([]byte, error) {
	if r.ContentLength > int64(b.bytes) {
		return nil, errTooMuch
	}
	// Read one byte more than is allowed, to notice a longer body.
	body, err := io.ReadAll(io.LimitReader(r.Body, int64(b.bytes)+1))
	if err != nil {
		return nil, invalid("The request is not complete", err.Error())
	}
	if len(body) > b.bytes {
		return nil, errTooMuch
	}
	return body, nil
}
