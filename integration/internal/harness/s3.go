package harness

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
	"ostor/internal/s3client"
)

// Keys are the credentials with which requests are signed.
type Keys = s3client.Keys

// SDK returns a client of Amazon's SDK that names the bucket in the path of the URL. Its other
// settings are the defaults, unless options change them.
func SDK(endpoint string, k Keys, options ...func(*awss3.Options)) *awss3.Client {
	return awss3.New(awss3.Options{BaseEndpoint: &endpoint, Region: sigv4.DefaultRegion, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(k.AccessKey, k.SecretKey, k.SessionToken)}, options...)
}

// NoRetries is an option of [SDK]: each request is sent once, so it has one outcome.
func NoRetries(o *awss3.Options) { o.Retryer = aws.NopRetryer{} }

// Over returns an option of [SDK] that sets the transport, and a timeout for each request. A limit
// of 0 means no timeout.
func Over(transport http.RoundTripper, limit time.Duration) func(*awss3.Options) {
	return func(o *awss3.Options) { o.HTTPClient = &http.Client{Transport: transport, Timeout: limit} }
}

// Status returns the HTTP status in an error of the SDK, or 0 if there was no reply.
func Status(err error) int {
	var reply interface{ HTTPStatusCode() int }
	if errors.As(err, &reply) {
		return reply.HTTPStatusCode()
	}
	return 0
}

// Request is one request, for tests that must control its bytes, or see the whole reply.
type Request struct {
	Method, URL string   // the URL must be escaped already; it is sent and signed unchanged
	Header      []string // each is "Name: value"
	Body        string
	Keys        Keys   // the request is anonymous without keys
	Region      string // "" for the default region
	SignBody    bool   // whether the signature covers the body
}

// Reply is the reply to a [Request], with any status.
type Reply struct {
	Status int
	Header http.Header
	Body   string
}

// Send signs and sends a request once, and follows no redirect.
func (q Request) Send(ctx context.Context, transport http.RoundTripper) (Reply, error) {
	r, err := q.Signed(ctx)
	if err != nil {
		return Reply{}, err
	}
	return Exchange(transport, r)
}

// Signed returns the signed request.
func (q Request) Signed(ctx context.Context) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, q.Method, q.URL, strings.NewReader(q.Body))
	if err != nil {
		return nil, err
	}
	for _, h := range q.Header {
		if name, value, _ := strings.Cut(h, ": "); name == "Host" {
			r.Host = value
		} else {
			r.Header.Set(name, value)
		}
	}
	if q.Keys.AccessKey == "" {
		return r, nil
	}
	payload := s3.UnsignedPayload
	if q.SignBody {
		payload = fmt.Sprintf("%x", sha256.Sum256([]byte(q.Body)))
	}
	return r, s3client.Sign(r, q.Keys, payload, cmp.Or(q.Region, sigv4.DefaultRegion), time.Now())
}

// SignedForSTS returns the request with a signature for the service "sts", which covers the body.
func (q Request) SignedForSTS(ctx context.Context) (*http.Request, error) {
	return q.SignedFor(ctx, "sts")
}

// SignedFor returns the request with a signature for the named service of AWS. The signature covers
// the body.
func (q Request) SignedFor(ctx context.Context, service string) (*http.Request, error) {
	q.SignBody = true
	// Signed builds the request and sets the hash of its body. The signature for S3 that it adds is
	// replaced below.
	r, err := q.Signed(ctx)
	if err != nil || q.Keys.AccessKey == "" {
		return r, err
	}
	keys := aws.Credentials{AccessKeyID: q.Keys.AccessKey, SecretAccessKey: q.Keys.SecretKey,
		SessionToken: q.Keys.SessionToken}
	return r, v4.NewSigner().SignHTTP(ctx, keys, r, r.Header.Get("X-Amz-Content-Sha256"), service,
		cmp.Or(q.Region, sigv4.DefaultRegion), time.Now())
}

// Exchange sends a request as it is, and reads the whole reply.
func Exchange(transport http.RoundTripper, r *http.Request) (Reply, error) {
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return Reply{}, fmt.Errorf("%s %s: %w", r.Method, r.URL, err)
	}
	defer resp.Body.Close()
	var body strings.Builder
	if r.Method != http.MethodHead {
		body.Grow(int(max(resp.ContentLength, 0)))
	}
	_, err = io.Copy(&body, resp.Body)
	return Reply{resp.StatusCode, resp.Header, body.String()}, err
}

// ContentMD5 returns the header Content-MD5 for a body. S3 demands it with some XML documents.
func ContentMD5(body string) string {
	sum := md5.Sum([]byte(body))
	return "Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])
}
