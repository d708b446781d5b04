package crash

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/account"
)

var signer = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

// client sends signed requests to a gateway in this process.
type client struct {
	gateway http.Handler
	user    account.User
}

// answer is the gateway's reply to a request.
type answer struct {
	status int
	header http.Header
	body   []byte
}

func (a answer) ok() bool { return a.status/100 == 2 }

func (a answer) String() string {
	b := a.body
	if len(b) > 300 {
		b = b[:300]
	}
	return fmt.Sprintf("%d %s", a.status, b)
}

// do signs and sends one request. headers is a list of pairs: name, value, name, value.
func (c *client) do(method, target string, body []byte, headers ...string) answer {
	sum := sha256.Sum256(body)
	return c.send(c.request(method, target, bytes.NewReader(body), int64(len(body)), hex.EncodeToString(sum[:]),
		headers...))
}

// request returns a signed request with this payload hash and length, which need not match the
// body.
func (c *client) request(method, target string, body io.Reader, length int64, hash string,
	headers ...string) *http.Request {
	r := httptest.NewRequest(method, "http://cluster"+target, body)
	r.ContentLength = length
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Header.Set("X-Amz-Content-Sha256", hash)
	key := aws.Credentials{AccessKeyID: c.user.Keys[0].AccessKey, SecretAccessKey: c.user.Keys[0].Secret}
	if err := signer.SignHTTP(context.Background(), key, r, hash, "s3", "us-east-1", time.Now()); err != nil {
		panic(err) // Only a mistake in the test can get here.
	}
	r.Header.Set("Content-Length", strconv.FormatInt(length, 10)) // net/http sets this header too, even for 0.
	return r
}

// statusCut is the status of a request whose reply was cut off.
const statusCut = 599

// send passes a request to the gateway, and returns its reply.
func (c *client) send(r *http.Request) (a answer) {
	w := httptest.NewRecorder()
	w.Body.Grow(1 << 10)
	// A handler aborts its reply with a panic. Recover from that, as net/http does.
	defer func() {
		if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // the sentinel itself
			a = answer{status: statusCut}
		} else if p != nil {
			panic(p)
		}
	}()
	c.gateway.ServeHTTP(w, r)
	header := http.Header{}
	// Make the header names canonical, as a real client does. S3 writes "ETag", and Go looks for
	// "Etag".
	for name, v := range w.Header() {
		header[http.CanonicalHeaderKey(name)] = v
	}
	return answer{w.Code, header, w.Body.Bytes()}
}

// listed is one key of a listing.
type listed struct {
	Key  string
	Size int64
}

// list returns all keys of a bucket, which it reads in pages of pageSize keys.
func (c *client) list(bucket string, pageSize int) (all []listed, err error) {
	for token := ""; ; {
		target := fmt.Sprintf("/%s?list-type=2&max-keys=%d", bucket, pageSize)
		if token != "" {
			target += "&continuation-token=" + queryEscape(token)
		}
		a := c.do("GET", target, nil)
		if !a.ok() {
			return nil, fmt.Errorf("list %s: %v", bucket, a)
		}
		var page struct {
			Contents              []listed
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := xml.Unmarshal(a.body, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Contents...)
		if !page.IsTruncated {
			return all, nil
		}
		if len(page.Contents) == 0 {
			return nil, fmt.Errorf("list %s: an empty page that is not the last", bucket)
		}
		token = page.NextContinuationToken
	}
}

// upload is one entry in the reply to ListMultipartUploads.
type upload struct{ Key, UploadId string }

// uploads returns the unfinished uploads of a bucket, which must fit on one page.
func (c *client) uploads(bucket string) ([]upload, error) {
	a := c.do("GET", "/"+bucket+"?uploads=", nil)
	var page struct {
		Upload      []upload
		IsTruncated bool
	}
	if !a.ok() {
		return nil, fmt.Errorf("list uploads of %s: %v", bucket, a)
	}
	err := xml.Unmarshal(a.body, &page)
	if err == nil && page.IsTruncated {
		err = fmt.Errorf("list uploads of %s: more than the test expects", bucket)
	}
	return page.Upload, err
}
