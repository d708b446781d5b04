// Package endpoint sends requests of the management API to an S3 endpoint, with the keys of an
// administrator. It finds the endpoint and the keys as the AWS tools do.
package endpoint

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"io"
	"net/http"
	"net/url"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"ostor/gateway/admin"
	"ostor/gateway/sigv4"
	"ostor/internal/base/inprocess"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	awsprofile "ostor/internal/s3client/profile"
)

// Open returns a sender with the keys of a profile. If endpoint or profile is empty, it uses what
// the AWS tools would use, such as the variables AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and
// AWS_SECRET_ACCESS_KEY.
func Open(ctx context.Context, endpoint, profile string) (admin.Sender, error) {
	e, err := Find(ctx, endpoint, profile)
	if err != nil {
		return nil, err
	}
	return e.As(e.Keys), nil
}

// Endpoint is the S3 endpoint of an ostor.
type Endpoint struct {
	Keys aws.Credentials // the keys of the profile

	url    *url.URL
	region string
	client aws.HTTPClient
}

// Find returns an endpoint with its keys. The arguments are the same as for Open.
func Find(ctx context.Context, endpoint, profile string) (*Endpoint, error) {
	c, err := awsprofile.SDKConfig(ctx, profile)
	if err != nil {
		return nil, err
	}
	if endpoint == "" {
		endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), aws.ToString(c.BaseEndpoint))
	}
	u, err := url.Parse(endpoint)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, fault.New(fault.Invalid, "the endpoint is %q: name it with --endpoint-url, AWS_ENDPOINT_URL or "+
			"endpoint_url in the profile, for example https://s3.example.com", endpoint)
	}
	keys, err := c.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "find the keys of an administrator: set AWS_ACCESS_KEY_ID and "+
			"AWS_SECRET_ACCESS_KEY, or name a profile with --aws-profile")
	}
	return &Endpoint{Keys: keys, url: u, region: cmp.Or(c.Region, sigv4.DefaultRegion), client: c.HTTPClient}, nil
}

// Local returns the ostor of this process as an endpoint.
func Local(client aws.HTTPClient, region string, keys aws.Credentials) *Endpoint {
	return &Endpoint{Keys: keys, url: &url.URL{Scheme: "http", Host: inprocess.Host},
		region: cmp.Or(region, sigv4.DefaultRegion), client: client}
}

// Trust makes the endpoint trust these CAs instead of the profile's CAs.
func (e *Endpoint) Trust(roots *x509.CertPool) {
	e.client = awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.TLSClientConfig.RootCAs = roots
	})
}

// Region returns the region of the profile.
func (e *Endpoint) Region() string { return e.region }

// Accepts reports whether an access key of the endpoint has this secret key. It sends a signed
// request, and returns false only if the signature does not match. So the key needs no rights.
func (e *Endpoint) Accepts(ctx context.Context, accessKey, secretKey string) (bool, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/?max-buckets=1", http.NoBody)
	if err != nil {
		return false, err
	}
	reply, err := e.As(aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey})(r)
	if err != nil {
		return false, err
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusInternalServerError {
		return false, fault.New(fault.Unavailable, "%s answers %s", e.url, reply.Status)
	}
	const maxReplyBytes = 1 << 16
	text, err := io.ReadAll(io.LimitReader(reply.Body, maxReplyBytes))
	return !bytes.Contains(text, []byte("<Code>SignatureDoesNotMatch<")), err
}

// As returns a sender that signs with keys.
func (e *Endpoint) As(keys aws.Credentials) admin.Sender {
	client := &s3client.Client{Endpoint: *e.url, Send: e.client.Do, Region: e.region, FollowRegion: true,
		Keys: s3client.Static(s3client.Keys{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey,
			SessionToken: keys.SessionToken})}
	return func(r *http.Request) (*http.Response, error) {
		reply, err := client.Forward(r)
		return reply, fault.Wrap(fault.Unavailable, err, "cannot reach %s", e.url)
	}
}
