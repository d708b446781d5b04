package s3client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
)

// Keys sign requests.
type Keys struct{ AccessKey, SecretKey, SessionToken string }

// Static returns a value for Client.Keys with keys that do not change.
func Static(k Keys) func(context.Context) (Keys, error) {
	return func(context.Context) (Keys, error) { return k, nil }
}

// signHeaders signs the URL, Content-MD5 and the x-amz-* headers. It leaves other headers unsigned,
// because proxies may change them.
func (c *Client) signHeaders(r *http.Request, region string) error {
	keys, err := c.Keys(r.Context())
	if err != nil {
		return err
	}

	// Hide the headers that Unsigned selects while the request is signed.
	unsigned := http.Header{}
	for name, values := range r.Header {
		if c.Unsigned != nil && c.Unsigned(name, values[0]) {
			unsigned[name] = values
			delete(r.Header, name)
		}
	}
	defer maps.Copy(r.Header, unsigned)
	if keys.SessionToken != "" {
		r.Header.Set("X-Amz-Security-Token", keys.SessionToken)
	}

	// The request for MinIO's bucket events repeats a query parameter. sigv4.Sign refuses repeated
	// parameters, as ostor's gateway does, so such a request needs the SDK's signer.
	for _, values := range r.URL.Query() {
		if len(values) > 1 {
			return Sign(r, keys, s3.UnsignedPayload, region, c.now())
		}
	}
	return sigv4.Sign(r, keys.AccessKey, keys.SecretKey, region, c.now())
}

// signBody gives a request its body, and signs all of it.
func (c *Client) signBody(r *http.Request, body []byte, region string) error {
	keys, err := c.Keys(r.Context())
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	r.URL.RawPath = escapedPath(r.URL)
	sum := sha256.Sum256(body)
	return Sign(r, keys, hex.EncodeToString(sum[:]), region, c.now())
}

func (c *Client) now() time.Time {
	if c.Clock == nil {
		return time.Now()
	}
	return c.Clock()
}

// Sign signs the headers of a request, and its path as it is escaped, with the signer of Amazon's
// SDK. payload is the value of x-amz-content-sha256. Accept-Encoding stays unsigned, because Google
// Cloud Storage and Cloudflare change it before they check the signature.
func Sign(r *http.Request, k Keys, payload, region string, now time.Time) error {
	if accepted, ok := r.Header["Accept-Encoding"]; ok {
		delete(r.Header, "Accept-Encoding")
		defer func() { r.Header["Accept-Encoding"] = accepted }()
	}
	r.Header.Set("X-Amz-Content-Sha256", payload)
	r.Header.Del("Authorization")
	// Unlike other services, S3 does not escape the path a second time for the signature.
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return signer.SignHTTP(r.Context(), aws.Credentials{AccessKeyID: k.AccessKey, SecretAccessKey: k.SecretKey,
		SessionToken: k.SessionToken}, r, payload, "s3", region, now)
}

// escapedPath returns the path of a URL in the form that signatures use. An escaped slash, as in an
// access key, stays escaped.
func escapedPath(u *url.URL) string {
	segments := strings.Split(u.EscapedPath(), "/")
	for i, s := range segments {
		if name, err := url.PathUnescape(s); err == nil {
			segments[i] = Segment(name)
		}
	}
	return strings.Join(segments, "/")
}

// Segment escapes a name for use as one segment of a path of the management API. It escapes
// everything except letters, digits and -._~. It also escapes the names "." and "..", which a
// router would remove.
func Segment(name string) string {
	if name == "." || name == ".." {
		return strings.Repeat("%2E", len(name))
	}
	return strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}
