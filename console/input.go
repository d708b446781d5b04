package console

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"ostor/internal/text/parse"
)

// inputBounds says how large the body of a request may be. Parsers and pages take memory for each
// of its values, so these are counted first.
type inputBounds struct{ bytes, values int }

var (
	loginInput     = inputBounds{bytes: 64 << 10, values: 1000}
	usualInput     = inputBounds{bytes: 128 << 10, values: 1000}
	selectionInput = inputBounds{bytes: 1 << 20, values: 10_000}       // names many objects
	partsInput     = inputBounds{bytes: 2 << 20, values: 6 * maxParts} // lists the parts of an upload
)

// maxPolicyValues is more than the different values that fit into a policy.
const maxPolicyValues = 4000

// maxManagedPath bounds a URL of the management API, as the HTTP server does for other clients.
const maxManagedPath = 32 << 10

var errTooMuch = invalid("The request is too large", "Select or enter less, and try again.")

// readForm reads the form of a request into v.r.PostForm.
func (req *request) readForm() error { return req.readFormWithin(usualInput) }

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

// readJSON decodes what the script of the console has sent.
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

// checkForm refuses a request whose form is too large, or has too many fields. The form of another
// request can be parsed afterwards.
func (b inputBounds) checkForm(r *http.Request) error {
	if r.PostForm != nil { // It was checked before it was parsed.
		return nil
	}
	form, err := b.read(r)
	if err != nil {
		return err
	}
	if bytes.Count(form, []byte("&"))+strings.Count(r.URL.RawQuery, "&") >= b.values {
		return errTooMuch
	}
	r.Body = io.NopCloser(bytes.NewReader(form))
	return nil
}

// read returns the body of a request.
func (b inputBounds) read(r *http.Request) ([]byte, error) {
	if r.ContentLength > int64(b.bytes) {
		return nil, errTooMuch
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, int64(b.bytes)+1))
	if err != nil {
		return nil, invalid("The request is not complete", err.Error())
	}
	if len(body) > b.bytes {
		return nil, errTooMuch
	}
	return body, nil
}
