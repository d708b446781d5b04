package sdk

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// TestPresignedURLs checks that both clients produce identical presigned URLs. It uses synctest's
// fake clock, so that both sign at the same time.
func TestPresignedURLs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, endpoint := range []string{"http://localhost", "https://s3.example:443", "http://[::1]:9000/",
			"https://S3.example/below/it"} {
			c := answering()
			c.Endpoint = endpoint
			p := newPair(t, c)
			for _, key := range append([]string{"\x01\xff"}, oddKeys...) {
				comparePresigned(t, p, s3api.Object{Bucket: "box", Key: key})
				comparePresigned(t, p, s3api.Object{Bucket: "Old_name:1", Key: key})
			}
		}
	})
}

// comparePresigned checks that both clients make the same presigned URLs for the object o, for each
// kind of request.
func comparePresigned(t *testing.T, p *pair, o s3api.Object) {
	ctx := t.Context()
	sdk := s3.NewPresignClient(p.sdk, s3.WithPresignExpires(time.Hour))
	ours := func(url string, err error) string {
		must.Succeed(t, err)
		return url
	}
	theirs := func(r *v4.PresignedHTTPRequest, err error) string {
		must.Succeed(t, err)
		return r.URL
	}
	same(t, "HEAD", ours(p.ours.PresignHeadObject(ctx, o, time.Hour)),
		theirs(sdk.PresignHeadObject(ctx, &s3.HeadObjectInput{Bucket: &o.Bucket, Key: &o.Key})))
	same(t, "PUT", ours(p.ours.PresignPutObject(ctx, o, nil, time.Hour)),
		theirs(sdk.PresignPutObject(ctx, &s3.PutObjectInput{Bucket: &o.Bucket, Key: &o.Key})))
	h := s3api.Headers("If-None-Match", "*", "Content-Type", "text/plain")
	same(t, "PUT with headers", ours(p.ours.PresignPutObject(ctx, o, h, time.Hour)),
		theirs(sdk.PresignPutObject(ctx, &s3.PutObjectInput{Bucket: &o.Bucket, Key: &o.Key, IfNoneMatch: new("*"),
			ContentType: new("text/plain")})))
	u := s3api.Upload{Bucket: o.Bucket, Key: o.Key, ID: "a+b"}
	same(t, "part", ours(p.ours.PresignUploadPart(ctx, u, 7, time.Hour)),
		theirs(sdk.PresignUploadPart(ctx, &s3.UploadPartInput{Bucket: &u.Bucket, Key: &u.Key, UploadId: &u.ID,
			PartNumber: aws.Int32(7)})))
	const disposition = `attachment; filename="a b"`
	o.Version = "v 1"
	same(t, "GET", ours(p.ours.PresignGetObject(ctx, o, disposition, time.Hour)),
		theirs(sdk.PresignGetObject(ctx, &s3.GetObjectInput{Bucket: &o.Bucket, Key: &o.Key, VersionId: &o.Version,
			ResponseContentDisposition: new(disposition)})))
}
