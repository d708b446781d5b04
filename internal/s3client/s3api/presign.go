package s3api

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/s3"
)

// PresignGetObject returns a URL that downloads an object. If disposition is not empty, the
// download has it as its Content-Disposition, in place of the object's own.
func (c *Client) PresignGetObject(ctx context.Context, o Object, disposition string,
	lasts time.Duration) (string, error) {
	q := o.request("GetObject", http.MethodGet, nil)
	if disposition != "" {
		q.query.Set("response-content-disposition", disposition)
	}
	return c.presign(ctx, q, lasts)
}

// PresignHeadObject returns a URL for a HEAD of an object.
func (c *Client) PresignHeadObject(ctx context.Context, o Object, lasts time.Duration) (string, error) {
	return c.presign(ctx, o.request("HeadObject", http.MethodHead, nil), lasts)
}

// PresignPutObject returns a URL that stores an object. It is valid only with the given headers.
func (c *Client) PresignPutObject(ctx context.Context, o Object, h http.Header, lasts time.Duration) (string, error) {
	return c.presign(ctx, o.request("PutObject", http.MethodPut, h), lasts)
}

// PresignUploadPart returns a URL that stores a part.
func (c *Client) PresignUploadPart(ctx context.Context, u Upload, number int32, lasts time.Duration) (string, error) {
	return c.presign(ctx, u.request("UploadPart", http.MethodPut, nil).withPart(number), lasts)
}

// presign returns a URL that carries the request and its signature, and that is valid for the
// duration "lasts".
func (c *Client) presign(ctx context.Context, q *request, lasts time.Duration) (string, error) {
	q.query.Set("X-Amz-Expires", strconv.Itoa(int(lasts/time.Second)))
	r, err := c.newRequest(ctx, q)
	if err != nil {
		return "", fmt.Errorf("presign %s: %w", q.operation, err)
	}
	keys := aws.Credentials{AccessKeyID: c.Keys.AccessKey, SecretAccessKey: c.Keys.SecretKey,
		SessionToken: c.Keys.SessionToken}
	// Unlike other services, S3 does not escape the path a second time for the signature.
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	signed, _, err := signer.PresignHTTP(ctx, keys, r, s3.UnsignedPayload, "s3", c.region(), time.Now())
	return signed, err
}
