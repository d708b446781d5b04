package s3api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
	"ostor/internal/s3client"
)

// Client calls one server with one key. It is safe for concurrent use.
type Client struct {
	Endpoint string // a URL
	Region   string // "" means sigv4.DefaultRegion
	Keys     s3client.Keys
	Send     func(*http.Request) (*http.Response, error)
}

// request is one operation before it is signed.
type request struct {
	operation string // the name in S3's API reference, such as GetObject
	method    string
	bucket    string
	key       *string // nil when the operation is not about an object
	query     url.Values
	header    http.Header
	document  any    // if not nil, it is sent as XML in place of body
	root      string // the name of the document's root element
	body      []byte
	checksum  bool // send a CRC32 of the body, which S3 demands for this operation
}

// reply is a reply with a status of 2xx.
type reply struct {
	header http.Header
	body   []byte
}

// Get sends a GET for a bucket, or for the server if bucket is "", and decodes the reply into out.
// It is for callers that have their own type for the document.
func (c *Client) Get(ctx context.Context, operation, bucket string, query url.Values, out any) error {
	return c.call(ctx, &request{operation: operation, method: http.MethodGet, bucket: bucket, query: query}, out)
}

// call sends a request, and decodes the document of its reply into out, which may be nil.
func (c *Client) call(ctx context.Context, q *request, out any) error {
	got, err := c.send(ctx, q)
	if err != nil {
		return err
	}
	return q.decode(got, out)
}

// decode decodes the document of a reply into out, which may be nil. It returns an [*Error] for an
// error document.
func (q *request) decode(got reply, out any) error {
	// A reply with the status 200 can have an error, because S3 begins the reply to a long
	// operation before it knows the result.
	if s3client.RootOf(got.body) == "Error" {
		return q.refusal(http.StatusInternalServerError, got)
	}
	if out == nil {
		return nil
	}
	// The replies about a multipart upload repeat its key, which may have characters that the XML
	// decoder refuses. Escape these characters. Callers read only ids and ETags from such replies,
	// so the escaping need not be undone.
	isMultipart := q.query.Has("uploads") || q.query.Has("uploadId")
	if q.key != nil && isMultipart {
		got.body = s3client.Disguised(got.body)
	}
	if err := xml.Unmarshal(got.body, out); err != nil {
		return fmt.Errorf("%s: read the reply: %w", q.operation, err)
	}
	return nil
}

// send sends a request. If the status of the reply is not 2xx, it returns an [*Error].
func (c *Client) send(ctx context.Context, q *request) (reply, error) {
	r, err := c.sign(ctx, q)
	if err != nil {
		return reply{}, fmt.Errorf("%s: %w", q.operation, err)
	}
	response, err := c.Send(r)
	if err != nil {
		return reply{}, fmt.Errorf("%s: %w", q.operation, cmp.Or(ctx.Err(), err))
	}
	defer response.Body.Close()
	body := bytes.NewBuffer(make([]byte, 0, expectedSize(r, response)))
	if _, err := body.ReadFrom(response.Body); err != nil {
		return reply{}, fmt.Errorf("%s: read the reply: %w", q.operation, err)
	}
	// Check the context, because Send may call a handler in this process, which may drop a
	// cancelled request. Its reply would then look like an empty 200.
	if err := ctx.Err(); err != nil {
		return reply{}, fmt.Errorf("%s: %w", q.operation, err)
	}
	got := reply{response.Header, body.Bytes()}
	if response.StatusCode/100 != 2 {
		return reply{}, q.refusal(response.StatusCode, got)
	}
	return got, nil
}

// expectedSize returns the size of a buffer that takes the body of a reply without growing.
func expectedSize(r *http.Request, response *http.Response) int64 {
	const most = 16 << 20
	if r.Method == http.MethodHead {
		return 0
	}
	// bytes.Buffer.ReadFrom grows a buffer that has fewer than bytes.MinRead spare bytes.
	// ContentLength is -1 if the length is unknown, which gives a small buffer.
	return min(response.ContentLength, most) + bytes.MinRead
}

// sign returns an HTTP request whose signature covers the body.
func (c *Client) sign(ctx context.Context, q *request) (*http.Request, error) {
	r, err := c.newRequest(ctx, q)
	if err != nil {
		return nil, err
	}
	body := q.body
	if q.document != nil {
		var b bytes.Buffer
		root := xml.StartElement{Name: xml.Name{Space: s3.Namespace, Local: q.root}}
		if err := xml.NewEncoder(&b).EncodeElement(q.document, root); err != nil {
			return nil, err
		}
		body = b.Bytes()
		r.Header.Set("Content-Type", "application/xml")
	}
	if len(body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.ContentLength = int64(len(body))
	}
	if q.checksum {
		sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body))
		r.Header.Set("X-Amz-Checksum-Crc32", base64.StdEncoding.EncodeToString(sum))
	}
	r.Header.Set("Accept-Encoding", "identity")
	sum := sha256.Sum256(body)
	return r, s3client.Sign(r, c.Keys, hex.EncodeToString(sum[:]), c.region(), time.Now())
}

// namedInQuery are the operations that send their name in the query parameter x-id. With it the
// gateway can refuse a request that would be another operation because a parameter is missing.
var namedInQuery = []string{"AbortMultipartUpload", "CopyObject", "DeleteObject", "GetObject", "ListBuckets",
	"ListParts", "PutObject", "UploadPart", "UploadPartCopy"}

// newRequest returns an HTTP request without a body and a signature.
func (c *Client) newRequest(ctx context.Context, q *request) (*http.Request, error) {
	path := "/" + strings.ReplaceAll(s3.URLEncode(q.bucket), "/", "%2F")
	if q.key != nil {
		if q.bucket == "" || *q.key == "" {
			return nil, errors.New("an object needs a bucket and a key")
		}
		path += "/" + s3.URLEncode(*q.key)
	}
	r, err := http.NewRequestWithContext(ctx, q.method, strings.TrimSuffix(c.Endpoint, "/")+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	query := url.Values{}
	maps.Copy(query, q.query)
	// With the operation's name in x-id, the gateway can refuse a request that a missing parameter
	// would turn into another operation.
	if slices.Contains(namedInQuery, q.operation) {
		query.Set("x-id", q.operation)
	}
	r.URL.RawQuery = query.Encode()
	maps.Copy(r.Header, q.header)
	return r, nil
}

func (c *Client) region() string { return cmp.Or(c.Region, sigv4.DefaultRegion) }

// Params returns query parameters from alternating names and values. Empty values are left out.
func Params(pairs ...string) url.Values {
	query := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return query
}

// Headers returns headers from alternating names and values. Empty values are left out.
func Headers(pairs ...string) http.Header {
	header := http.Header{}
	for name, values := range Params(pairs...) {
		header.Set(name, values[0])
	}
	return header
}
