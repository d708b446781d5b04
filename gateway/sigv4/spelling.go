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
	path     string // "" = decoded once and encoded as Amazon does
	host     string
	payload  string // the last line
	consumed bool   // a proxy has removed consumedHeaders
	encoding encoding
	regular  bool // the list of signed headers is sent in another order or case than it is signed

	sortsDecoded bool // the values of setParam are sorted before they are encoded, as in the SDK for Go
	unsorted     bool // the values of a repeated parameter keep their order, as in minio-go
}

// consumedHeaders are about one connection, and have one possible value. Some clients sign them,
// and a proxy that buffers the body removes them.
var consumedHeaders = map[string]string{"expect": "100-continue", "transfer-encoding": "chunked"}

// encoding is the value of Accept-Encoding that the client has signed. Proxies replace or remove
// this header, and it changes no reply of S3.
type encoding uint8

const (
	encodingAsSent   encoding = iota
	encodingIdentity          // of the SDK for Go
	encodingGzip              // of rclone's downloads
)

var encodings = [...]string{encodingIdentity: "identity", encodingGzip: "gzip"}

// otherSpellings returns the spellings to try when the signature does not match the usual one.
func (c *scratch) otherSpellings(r *http.Request, a *authorization, usual spelling) []spelling {
	all := []spelling{usual}
	vary := func(change func(*spelling)) {
		for _, s := range slices.Clone(all) {
			change(&s)
			if !slices.Contains(all, s) {
				all = append(all, s)
			}
		}
	}
	// Some clients sign the path as they send it. Both name the same key.
	if sent := cmp.Or(r.URL.RawPath, r.URL.EscapedPath()); sent != string(appendEncoded(nil, r.URL.Path, true)) {
		vary(func(s *spelling) { s.path = sent })
	}
	// Signers and HTTP libraries disagree on whether a default port belongs to the host. Behind a
	// proxy the scheme may be unknown, so both ports count.
	if bare := strings.TrimSuffix(strings.TrimSuffix(r.Host, ":80"), ":443"); bare != r.Host {
		vary(func(s *spelling) { s.host = bare })
	} else if strings.LastIndexByte(r.Host, ':') <= strings.LastIndexByte(r.Host, ']') {
		vary(func(s *spelling) { s.host = r.Host + ":80" })
		vary(func(s *spelling) { s.host = r.Host + ":443" })
	}
	if a.signs("expect") || a.signs("transfer-encoding") {
		vary(func(s *spelling) { s.consumed = true })
	}
	if a.signs("accept-encoding") {
		vary(func(s *spelling) { s.encoding = encodingIdentity })
		vary(func(s *spelling) { s.encoding = encodingGzip })
	}
	// Older SDKs for PHP write X-Amz-SignedHeaders=Host.
	if !slices.Equal(a.signed, regularNames(a.signed)) {
		vary(func(s *spelling) { s.regular = true })
	}
	if c.get(setParam) != "" {
		vary(func(s *spelling) { s.sortsDecoded = true })
	} else if c.get(eventsParam) != "" || isMinIOAdmin(r.URL) {
		vary(func(s *spelling) { s.unsorted = true })
	}
	// The last line of a presigned URL may be UNSIGNED-PAYLOAD whatever its query says.
	if _, inQuery := c.hoisted(payloadHeader); inQuery && a.expires > 0 && a.service == serviceS3 &&
		r.Header[payloadHeader] == nil {
		vary(func(s *spelling) { s.payload = s3.UnsignedPayload })
	}
	return all[1:]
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
