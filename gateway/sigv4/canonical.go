package sigv4

import (
	"bytes"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ostor/gateway/s3"
)

// scratch has the buffers for building a canonical request. Requests reuse them.
type scratch struct {
	b      []byte // the canonical request, and later the string to sign
	name   []byte // a buffer for canonicalName
	params []param
	text   []byte // the encoded names and values of params, one after the other
}

// param is a query parameter. If its name or value needed no unescaping, that string shares its
// memory with the request.
type param struct {
	name, value string // both are URL-decoded

	// These are offsets into scratch.text: text[from:eq] is the encoded name, and text[eq:until] is
	// the encoded value.
	from, eq, until int
}

// These query parameters may be repeated. The order of their values means nothing.
const (
	setParam    = "tagKeys" // the tags to remove, in UntagResource of S3 Control
	eventsParam = "events"  // the events to report, in MinIO's ListenNotification
)

// mayRepeat reports whether a query parameter may appear more than once in the URL.
func mayRepeat(u *url.URL, name string) bool {
	switch name {
	// tagKeys and events are lists in any request. MinIO's admin API has more such parameters.
	case setParam, eventsParam:
		return true
	case "user", "users", "group", "policy":
		return isMinIOAdmin(u)
	}
	return false
}

// isMinIOAdmin reports whether a URL may belong to MinIO's admin API, which repeats parameters to
// pass lists of names.
func isMinIOAdmin(u *url.URL) bool { return strings.HasPrefix(u.Path, "/minio/admin/") }

// maxParams is the largest number of query parameters.
const maxParams = s3.MaxFields

var scratches = sync.Pool{New: func() any {
	return &scratch{b: make([]byte, 0, 2048), name: make([]byte, 0, 64), text: make([]byte, 0, 512)}
}}

func getScratch() *scratch { return scratches.Get().(*scratch) }

// release returns the buffers to the pool, unless a large request has made them grow too much.
func (c *scratch) release() {
	const maxPooledBytes = 128 << 10
	clear(c.params) // otherwise the pool would keep the request's memory alive
	if cap(c.b)+cap(c.text) <= maxPooledBytes {
		scratches.Put(c)
	}
}

// parseQuery splits and decodes the query into c.params. It returns s3.ErrInvalidURI for a
// malformed escape or too many parameters, and s3.ErrInvalidArgument when a name is given twice.
func (c *scratch) parseQuery(u *url.URL) error {
	c.params = c.params[:0]
	c.text = c.text[:0]
	for raw := u.RawQuery; raw != ""; {
		var part string
		part, raw, _ = strings.Cut(raw, "&")
		if part == "" {
			continue
		}
		if len(c.params) == maxParams {
			return s3.ErrInvalidURI.With("The query has too many parameters.")
		}
		name, value, _ := strings.Cut(part, "=")
		var p param
		var err error
		p.name, err = url.QueryUnescape(name)
		if err != nil {
			return s3.ErrInvalidURI
		}
		p.value, err = url.QueryUnescape(value)
		if err != nil {
			return s3.ErrInvalidURI
		}
		for i := range c.params {
			if c.params[i].name == p.name && !mayRepeat(u, p.name) {
				return s3.ErrInvalidArgument.With("Query parameter " + strconv.Quote(p.name) +
					" is given more than once.")
			}
		}

		// Append the name and the value to c.text, encoded as in the canonical request. p.from,
		// p.eq and p.until are the offsets of the name, the value and the end.
		const keepSlash = false
		p.from = len(c.text)
		c.text = appendEncoded(c.text, p.name, keepSlash)
		p.eq = len(c.text)
		c.text = appendEncoded(c.text, p.value, keepSlash)
		p.until = len(c.text)
		c.params = append(c.params, p)
	}
	return nil
}

// get returns the decoded value of a parameter, or "".
func (c *scratch) get(name string) string {
	for i := range c.params {
		if c.params[i].name == name {
			return c.params[i].value
		}
	}
	return ""
}

// hoisted returns the value of the query parameter that has the name of an x-amz-* header. Signers
// "hoist" such headers into the query of a presigned URL.
func (c *scratch) hoisted(header string) (value string, ok bool) {
	const prefix = "x-amz-"
	if len(header) < len(prefix) || !strings.EqualFold(header[:len(prefix)], prefix) {
		return "", false
	}
	for i := range c.params {
		// Compare the lengths too, because EqualFold also matches non-ASCII letters, such as the
		// Kelvin sign for "k".
		if p := &c.params[i]; len(p.name) == len(header) && strings.EqualFold(p.name, header) {
			return p.value, true
		}
	}
	return "", false
}

// hasSignature reports whether the query has a signature of version 2 or 4.
func (c *scratch) hasSignature() bool {
	for i := range c.params {
		switch c.params[i].name {
		case "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "Signature", "AWSAccessKeyId":
			return true
		}
	}
	return false
}

// canonical writes the canonical request to c.b: the method, the path, the query, the signed
// headers with their values, their names, and the hash of the payload. s selects among the ways in
// which clients write these parts.
func (c *scratch) canonical(r *http.Request, a *authorization, s spelling) {
	b := append(c.b[:0], r.Method...)
	b = append(b, '\n')
	switch {
	case s.path != "":
		b = append(b, s.path...)
	case r.URL.Path == "":
		b = append(b, '/')
	default:
		const keepSlash = true
		b = appendEncoded(b, r.URL.Path, keepSlash)
	}
	b = append(b, '\n')
	b = c.appendQuery(b, s)
	b = append(b, '\n')
	signed := a.signed
	// Some clients sign the list of headers sorted and in lower case, but send it in another form.
	if s.regular {
		signed = regularNames(signed)
	}
	for _, name := range signed {
		b = append(b, name...)
		b = append(b, ':')
		b = c.appendHeader(b, r, strings.ToLower(name), s, a.presigned())
		b = append(b, '\n')
	}
	b = append(b, '\n')
	for i, name := range signed {
		if i > 0 {
			b = append(b, ';')
		}
		b = append(b, name...)
	}
	b = append(b, '\n')
	c.b = append(b, s.payload...)
}

// appendQuery appends the parameters, sorted by their encoded names and values. It leaves out the
// signature, which only a presigned request has. s may choose another order for the values of a
// repeated parameter.
func (c *scratch) appendQuery(b []byte, s spelling) []byte {
	// c.text[p.from:p.eq] is the encoded name of a parameter p, and c.text[p.eq:p.until] is its
	// encoded value.
	slices.SortFunc(c.params, func(p, q param) int {
		if order := bytes.Compare(c.text[p.from:p.eq], c.text[q.from:q.eq]); order != 0 {
			return order
		}
		// The names are equal. Clients differ in how they order the values of a repeated parameter.
		if s.unsorted {
			return p.from - q.from // keep the order that the values have in the request
		}
		if s.sortsDecoded {
			return strings.Compare(p.value, q.value)
		}
		return bytes.Compare(c.text[p.eq:p.until], c.text[q.eq:q.until])
	})
	first := true
	for i := range c.params {
		p := &c.params[i]
		if p.name == "X-Amz-Signature" {
			continue
		}
		if !first {
			b = append(b, '&')
		}
		first = false
		b = append(b, c.text[p.from:p.eq]...)
		b = append(b, '=')
		b = append(b, c.text[p.eq:p.until]...)
	}
	return b
}

// appendHeader appends the canonical value of a header, whose name is in lower case. Several values
// are joined by commas. Space around a value is removed, and a run of spaces becomes one space.
func (c *scratch) appendHeader(b []byte, r *http.Request, name string, s spelling, presigned bool) []byte {
	values := r.Header[string(c.canonicalName(name))]
	// net/http keeps some headers outside of r.Header, and a proxy may have changed others.
	switch name {
	case "host":
		return append(b, s.host...)
	case "content-length":
		if r.ContentLength >= 0 { // use r.ContentLength, because FastCGI may drop the header
			return strconv.AppendInt(b, r.ContentLength, 10)
		}
	case "accept-encoding":
		// Proxies replace this header, so s may name the value that the client is assumed to have
		// signed.
		if s.encoding != encodingAsSent {
			return append(b, encodings[s.encoding]...)
		}
	case "transfer-encoding":
		values = r.TransferEncoding
	}
	if len(values) == 0 {
		// Some SDKs move a header into the query and still list it as signed.
		if v, ok := c.hoisted(name); ok && presigned {
			return appendTrimmed(b, v)
		}
		// s.consumed assumes that a proxy has removed Expect or Transfer-Encoding. Each of these
		// headers has only one possible value.
		if s.consumed {
			return append(b, consumedHeaders[name]...)
		}
	}
	for i, v := range values {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendTrimmed(b, v)
	}
	return b
}

// canonicalName converts a header name in lower case to its key in an http.Header. The result is
// valid until the next call.
func (c *scratch) canonicalName(name string) []byte {
	c.name = c.name[:0]
	upper := true
	for i := 0; i < len(name); i++ {
		ch := name[i]
		if upper && ch >= 'a' && ch <= 'z' {
			ch -= 'a' - 'A'
		}
		upper = ch == '-'
		c.name = append(c.name, ch)
	}
	return c.name
}

// mustBeSigned reports whether the signature must cover a header. key is in canonical form.
func mustBeSigned(key string) bool {
	return strings.HasPrefix(key, "X-Amz-") || strings.HasPrefix(key, s3.ReplicaHeader) ||
		strings.HasPrefix(key, s3.ImportHeader)
}

// checkHeaders refuses a request with a header that must be signed but is not, because somebody
// without the secret key may have added that header. Two kinds of headers need not be listed as
// signed, because the signature covers their values elsewhere: x-amz-content-sha256, and a header
// that repeats a query parameter of a presigned URL.
func (c *scratch) checkHeaders(h http.Header, a *authorization, presigned bool) error {
	for key, values := range h {
		if !mustBeSigned(key) || a.signs(key) {
			continue
		}
		inQuery, hoisted := c.hoisted(key)
		switch {
		case presigned && hoisted: // the header must repeat the signed query parameter exactly
			if len(values) != 1 || values[0] != inQuery {
				return notSigned(key)
			}
		case key != payloadHeader:
			return notSigned(key)
		// A presigned request may have an unlisted x-amz-content-sha256. The client gets this error
		// only if the signature then turns out to be wrong.
		case presigned:
			a.suspect = notSigned(key)
		}
	}
	return nil
}

func notSigned(header string) error {
	return s3.ErrAccessDenied.With("There were headers present in the request which were not signed: " +
		strings.ToLower(header))
}

// appendTrimmed appends v without space around it, and with one space for each run of spaces.
func appendTrimmed(b []byte, v string) []byte {
	start := len(b)
	pendingSpace := false
	for i := 0; i < len(v); i++ {
		if v[i] == ' ' || v[i] == '\t' {
			pendingSpace = true
			continue
		}
		if pendingSpace && len(b) > start {
			b = append(b, ' ')
		}
		pendingSpace = false
		b = append(b, v[i])
	}
	return b
}

const upperHex = "0123456789ABCDEF"

// unreserved marks the characters that Amazon's UriEncode does not escape. They are the unreserved
// characters of RFC 3986.
var unreserved = func() (t [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~") {
		t[c] = true
	}
	return t
}()

// appendEncoded appends s encoded like Amazon's UriEncode. keepSlash leaves "/" unescaped, as in a
// path.
func appendEncoded(b []byte, s string, keepSlash bool) []byte {
	for i := 0; i < len(s); i++ {
		if ch := s[i]; unreserved[ch] || (keepSlash && ch == '/') {
			b = append(b, ch)
		} else {
			b = append(b, '%', upperHex[ch>>4], upperHex[ch&15])
		}
	}
	return b
}
