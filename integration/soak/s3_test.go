//go:build linux

package soak

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/logging"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// dial returns a client that never retries, so that each request has exactly one outcome.
func dial(endpoint string, keys harness.Keys) *awss3.Client {
	return harness.SDK(endpoint, keys, harness.NoRetries, func(o *awss3.Options) {
		o.Logger = logging.Nop{}
		o.HTTPClient = tlsProxy{&http.Client{Timeout: rig.Timeout, Transport: &http.Transport{MaxIdleConnsPerHost: 8}}}
	})
}

// tlsProxy sends requests with the headers of a proxy that terminates TLS. The tests need that,
// because SSE-C works only over TLS.
type tlsProxy struct{ *http.Client }

func (p tlsProxy) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set("X-Forwarded-For", "127.0.0.1")
	r.Header.Set("X-Forwarded-Proto", "https")
	return p.Client.Do(r)
}

// refused reports whether err is a 4xx reply, after which the request has certainly had no effect.
// After any other error, the outcome is unknown.
func refused(err error) bool { return harness.Status(err)/100 == 4 }

// untilAnswered retries a request until it succeeds or is refused.
func untilAnswered(ctx context.Context, request func() error) error {
	return wait.Retry(ctx, func() error {
		err := request()
		if refused(err) {
			return harness.Final(err)
		}
		return err
	})
}

// cipher is how the objects of a key are encrypted.
type cipher string

const (
	noCipher cipher = ""
	sseS3    cipher = "AES256"
	sseKMS   cipher = "aws:kms"
	sseC     cipher = "customer"
)

// headers returns an option that adds the SSE-C headers, whose names start with prefix. For any
// other cipher, the option does nothing.
func (c cipher) headers(prefix string) func(*awss3.Options) {
	return func(o *awss3.Options) {
		if c != sseC {
			return
		}
		// Any 32 fixed bytes serve as the customer's key.
		key := public[32:64]
		sum := md5.Sum(key)
		name := prefix + "server-side-encryption-customer-"
		o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue(name+"algorithm", "AES256"),
			smithyhttp.SetHeaderValue(name+"key", base64.StdEncoding.EncodeToString(key)),
			smithyhttp.SetHeaderValue(name+"key-md5", base64.StdEncoding.EncodeToString(sum[:])))
	}
}

func (c cipher) ofObject() func(*awss3.Options) { return c.headers("x-amz-") }
func (c cipher) ofSource() func(*awss3.Options) { return c.headers("x-amz-copy-source-") }

// byServer returns the value of the header x-amz-server-side-encryption for the cipher.
func (c cipher) byServer() types.ServerSideEncryption {
	if c == sseC {
		return ""
	}
	return types.ServerSideEncryption(c)
}

// object is what a GET has returned.
type object struct {
	serial    serial
	body      []byte
	etag, tag string
	cipher    types.ServerSideEncryption
}

// get downloads a version with its tag. A nil id means the current version.
func get(ctx context.Context, s3 *awss3.Client, bucket, key string, id *string, c cipher) (o object, err error) {
	out, err := s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key, VersionId: id}, c.ofObject())
	if err != nil {
		return o, err
	}
	defer out.Body.Close()
	n, _ := strconv.ParseInt(out.Metadata["serial"], 10, 64)
	o = object{serial: serial(n), body: make([]byte, *out.ContentLength), etag: *out.ETag,
		cipher: out.ServerSideEncryption}
	if _, err := io.ReadFull(out.Body, o.body); err != nil || aws.ToInt32(out.TagCount) == 0 {
		return o, err
	}
	tags, err := s3.GetObjectTagging(ctx, &awss3.GetObjectTaggingInput{Bucket: &bucket, Key: &key, VersionId: id})
	if err == nil && len(tags.TagSet) > 0 {
		o.tag = *tags.TagSet[0].Value
	}
	return o, err
}

// pageSize is small, so that listings have several pages.
const pageSize = 37

func listCurrent(ctx context.Context, s3 *awss3.Client, bucket string) ([]types.Object, error) {
	return harness.Objects(ctx, s3, &awss3.ListObjectsV2Input{Bucket: &bucket, MaxKeys: aws.Int32(pageSize)})
}
