package sigv4

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/s3"
)

// spelling has the parts of a canonical request that clients write in more than one way. All
// spellings of a request name the same operation on the same object.
type spelling struct {
	path     string // the encoded path; if empty, the request's path is encoded as Amazon does
	host     string
	payload  string // the last line of the canonical request, which stands for the body
	consumed bool   // the client has signed Expect or Transfer-Encoding, and a proxy has removed them
	encoding encoding
	// If "regular" is set, the client has signed the list of header names sorted and in lower case,
	// but has sent the list in another form.
	regular bool

	sortsDecoded bool // the values of tagKeys are sorted before they are encoded, as in the SDK for Go
	unsorted     bool // the values of a repeated parameter keep their order, as in minio-go
}

// consumedHeaders maps two hop-by-hop headers to their only possible value. Some clients sign these
// headers, and a proxy that buffers the body removes them.
var consumedHeaders = map[string]string{"expect": "100-continue", "transfer-encoding": "chunked"}

// encoding is a value of Accept-Encoding that the client may have signed. Proxies replace or remove
// this header. It is safe to try other values, because the header changes no reply of S3.
type encoding uint8

const (
	encodingAsSent   encoding = iota
	encodingIdentity          // the SDK for Go signs "identity"
	encodingGzip              // rclone signs "gzip" in downloads
)

var encodings = [...]string{encodingIdentity: "identity", encodingGzip: "gzip"}

// otherSpellings returns the other ways in which the client may have written the canonical request.
// They are tried when the signature does not match the usual one.
func (c *scratch) otherSpellings(r *http.Request, a *authorization, usual spelling) []spelling {
	all := []spelling{usual}
	// vary applies a change to a copy of each spelling so far, so that all combinations are tried.
	vary := func(change func(*spelling)) {
		for _, s := range slices.Clone(all) {
			change(&s)
			if !slices.Contains(all, s) {
				all = append(all, s)
			}
		}
	}

	// Some clients sign the path in the encoding in which they send it. Both encodings name the
	// same object.
	const keepSlash = true
	sent := cmp.Or(r.URL.RawPath, r.URL.EscapedPath())
	if sent != string(appendEncoded(nil, r.URL.Path, keepSlash)) {
		vary(func(s *spelling) { s.path = sent })
	}
	// Signers and HTTP libraries disagree on whether a default port belongs to the host. Behind a
	// proxy the scheme may be unknown, so both ports count.
	bare := strings.TrimSuffix(strings.TrimSuffix(r.Host, ":80"), ":443")
	// The colons of an IPv6 address stand in brackets, so only a colon after them begins a port.
	hasPort := strings.LastIndexByte(r.Host, ':') > strings.LastIndexByte(r.Host, ']')
	switch {
	case bare != r.Host:
		vary(func(s *spelling) { s.host = bare })
	case !hasPort:
		vary(func(s *spelling) { s.host = r.Host + ":80" })
		vary(func(s *spelling) { s.host = r.Host + ":443" })
	}
	// A proxy may have removed or replaced these signed headers.
	if a.signs("expect") || a.signs("transfer-encoding") {
		vary(func(s *spelling) { s.consumed = true })
	}
	if a.signs("accept-encoding") {
		vary(func(s *spelling) { s.encoding = encodingIdentity })
		vary(func(s *spelling) { s.encoding = encodingGzip })
	}
	// The client may have signed its list of headers sorted and in lower case, but sent it in
	// another form. For example, older SDKs for PHP write X-Amz-SignedHeaders=Host.
	if !slices.Equal(a.signed, regularNames(a.signed)) {
		vary(func(s *spelling) { s.regular = true })
	}
	// Clients differ in how they order the values of a repeated parameter. The SDK for Go sorts the
	// values of tagKeys (setParam) before it encodes them, and minio-go does not sort values.
	if c.get(setParam) != "" {
		vary(func(s *spelling) { s.sortsDecoded = true })
	} else if c.get(eventsParam) != "" || isMinIOAdmin(r.URL) {
		vary(func(s *spelling) { s.unsorted = true })
	}
	// A presigned URL may have been signed with UNSIGNED-PAYLOAD, although its query has an
	// X-Amz-Content-Sha256.
	_, hashInQuery := c.hoisted(payloadHeader)
	hashOnlyInQuery := hashInQuery && r.Header[payloadHeader] == nil
	if hashOnlyInQuery && a.presigned() && a.service == serviceS3 {
		vary(func(s *spelling) { s.payload = s3.UnsignedPayload })
	}
	return all[1:] // without the usual spelling
}

// regularNames returns names of headers in lower case and sorted.
func regularNames(names []string) []string {
	regular := make([]string, len(names))
	for i, name := range names {
		regular[i] = strings.ToLower(name)
	}
	slices.Sort(regular)
	return regular
}
