package s3client

import (
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"ostor/gateway/sigv4"
)

// Client sends requests to one endpoint. Set its fields before the first request. It is safe for
// concurrent use.
type Client struct {
	Endpoint url.URL
	// Send is the transport. It must not follow redirects: a signature is valid for one host.
	Send func(*http.Request) (*http.Response, error)
	// Keys is called for each request, because temporary keys change. If it is nil, requests are
	// not signed.
	Keys   func(context.Context) (Keys, error)
	Region string           // "" means sigv4.DefaultRegion
	Clock  func() time.Time // nil means time.Now

	// FollowRegion makes the client sign and send a request again when a refusal names another
	// region. The client remembers that region for later requests.
	FollowRegion bool
	// Unsigned selects headers that Do leaves out of the signature. It may be nil.
	Unsigned func(name, value string) bool
	// Locate returns the URL of a bucket. If it is nil, the bucket's name is the first segment of
	// the path at Endpoint.
	Locate func(ctx context.Context, bucket, region string) (url.URL, error)

	mu sync.Mutex

	// regions has the regions that refusals have named, by bucket. The entry "" is for requests
	// without a bucket, and is the default for all buckets.
	regions map[string]string
}

// Request is an S3 request, with the bucket in the path.
type Request struct {
	Method, Bucket, Key string
	Query               string // URL-encoded
	Header              http.Header
	Body                io.Reader // a request with a Body is never repeated
	Size                int64

	// Data is a body in memory, in place of Body and Size. A request with Data can be repeated. The
	// client does not use Data after Do has returned.
	Data []byte
}

// Path returns the path of the request, not escaped.
func (q *Request) Path() string {
	if q.Key == "" {
		return "/" + q.Bucket
	}
	return "/" + q.Bucket + "/" + q.Key
}

// Do sends a request whose signature does not cover the body. A reply that is not 2xx is a
// [*Refusal]. The caller must close the body of any other reply.
func (c *Client) Do(ctx context.Context, q Request) (*http.Response, error) {
	// The loop runs at most twice: the second time for the region that a refusal has named. A
	// request with a streamed body is not repeated, because the body can be read only once.
	for mayRepeat := c.FollowRegion && q.Body == nil; ; mayRepeat = false {
		region := c.regionOf(q.Bucket)
		reply, err := c.send(ctx, &q, region)
		if err != nil || reply.StatusCode/100 == 2 {
			return reply, err
		}
		refusal := c.readRefusal(&q, reply, region)
		namesOtherRegion := refusal.Region != "" && refusal.Region != region
		if !mayRepeat || !namesOtherRegion || refusal.Cause() != WrongRegion {
			return nil, refusal
		}
		c.setRegion(q.Bucket, refusal.Region)
	}
}

// send signs a request for a region, and sends it once.
func (c *Client) send(ctx context.Context, q *Request, region string) (*http.Response, error) {
	const noURL = "" // the URL is set below
	r, err := http.NewRequestWithContext(ctx, q.Method, noURL, q.Body)
	if err != nil {
		return nil, err
	}
	r.URL = &url.URL{Scheme: c.Endpoint.Scheme, Host: c.Endpoint.Host, Path: q.Path(),
		RawQuery: strings.ReplaceAll(q.Query, "+", "%20")}
	// Each of Amazon's regions has its own host.
	if region != c.ownRegion() && strings.HasSuffix(r.URL.Host, ".amazonaws.com") {
		r.URL.Host = "s3." + region + ".amazonaws.com"
	}
	if c.Locate != nil {
		u, err := c.Locate(ctx, q.Bucket, region)
		if err != nil {
			return nil, err
		}
		r.URL.Scheme = u.Scheme
		r.URL.Host = u.Host
		// The bucket's URL takes the place of the bucket's name in the path.
		r.URL.Path = cmp.Or(strings.TrimSuffix(u.Path, "/")+strings.TrimPrefix(q.Path(), "/"+q.Bucket), "/")
	}
	r.ContentLength = q.Size
	if q.Size == 0 {
		r.Body = http.NoBody
	}
	// q.Data belongs to the caller. Closing the body on return keeps the transport from reading
	// those bytes after an early reply.
	if len(q.Data) > 0 {
		body := &borrowedBody{data: q.Data}
		defer func() { _ = body.Close() }()
		r.Body = body
		r.ContentLength = int64(len(q.Data))
	}
	maps.Copy(r.Header, q.Header)
	if c.Keys != nil {
		if err := c.signHeaders(r, region); err != nil {
			return nil, err
		}
	}
	return c.Send(r)
}

// borrowedBody is a request body whose bytes belong to the caller of [Client.Do]. After Close it
// never touches them. That matters because a transport can go on reading a body after it has
// returned an early reply.
type borrowedBody struct {
	mu   sync.Mutex
	data []byte
}

func (l *borrowedBody) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p, l.data)
	l.data = l.data[n:]
	return n, nil
}

func (l *borrowedBody) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.data = nil
	return nil
}

// Forward signs a request and sends it to the client's endpoint. The request's URL has only a path
// and a query, and its body must fit in memory. The signature covers the body. Forward returns any
// reply as it is, even a refusal, so it can serve as an admin.Sender.
func (c *Client) Forward(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.Reader](r.Body, http.NoBody))
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(strings.TrimSuffix(c.Endpoint.String(), "/") + r.URL.RequestURI())
	if err != nil {
		return nil, err
	}
	// The loop runs at most twice: the second time for the region that a reply has named.
	const noBucket = ""
	for mayRepeat := c.FollowRegion; ; mayRepeat = false {
		region := c.regionOf(noBucket)
		signed := r.Clone(r.Context())
		signed.URL = u
		signed.Host = u.Host
		if err := c.signBody(signed, body, region); err != nil {
			return nil, err
		}
		reply, err := c.Send(signed)
		if err != nil {
			return nil, err
		}
		named := reply.Header.Get(regionHeader)
		wrongRegion := reply.StatusCode == http.StatusBadRequest && named != "" && named != region
		if !mayRepeat || !wrongRegion {
			return reply, nil
		}
		_ = reply.Body.Close()
		c.setRegion(noBucket, named)
	}
}

func (c *Client) ownRegion() string { return cmp.Or(c.Region, sigv4.DefaultRegion) }

// regionOf returns the region for which to sign a request about a bucket. A region that a refusal
// has named goes before the configured one.
func (c *Client) regionOf(bucket string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.regions[bucket], c.regions[""], c.ownRegion())
}

func (c *Client) setRegion(bucket, region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.regions == nil {
		c.regions = map[string]string{}
	}
	c.regions[bucket] = region
}
