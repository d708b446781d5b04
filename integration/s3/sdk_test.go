package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// sizes are object sizes around the boundary of a block, and around the largest body that the
// gateway buffers.
var sizes = []int{0, 1, 4095, 4096, 4097, 128 << 10, 128<<10 + 1, 5 << 20}

// aws returns a client of the AWS SDK that signs as alice.
func (s *site) aws(options ...func(*s3.Options)) *s3.Client {
	key := s.alice.Keys[0]
	return s3.New(s3.Options{
		BaseEndpoint: aws.String(s.gateway.URL), Region: "us-east-1", UsePathStyle: true,
		Credentials: awscredentials.NewStaticCredentialsProvider(key.AccessKey, key.Secret, ""),
		// These two values are the defaults of the SDK's config.Load.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
	}, options...)
}

// content returns pseudo-random bytes, which are always the same for one size.
func content(size int) []byte {
	b := make([]byte, size)
	rng := rand.NewChaCha8([32]byte{byte(size)})
	_, _ = rng.Read(b) // never fails
	return b
}

// TestAWS uploads, downloads, lists and deletes objects with the AWS SDK and its default checksums.
// The SDK sends a CRC32 in a header or trailer, and verifies the one in a reply.
func TestAWS(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 2)
	ctx := t.Context()
	client := s.aws()
	secure := httptest.NewTLSServer(s.gateway)
	defer secure.Close()
	// Over TLS the SDK sends the checksum in a trailer (STREAMING-UNSIGNED-PAYLOAD-TRAILER).
	trailing := s.aws(func(o *s3.Options) {
		o.BaseEndpoint = aws.String(secure.URL)
		o.HTTPClient = secure.Client()
	})
	_, err := client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("box")})
	must.Succeed(t, err)

	// Upload each size with the checksum in a header and in a trailer, and read it back.
	for _, size := range sizes {
		body := content(size)
		key := aws.String(fmt.Sprintf("dir//%d", size))
		for _, stream := range []bool{false, true} {
			var src io.Reader = bytes.NewReader(body)
			via := client
			if stream {
				via = trailing
				src = io.MultiReader(bytes.NewReader(body)) // hides the Seek method
			}
			put, err := via.PutObject(ctx,
				&s3.PutObjectInput{Bucket: aws.String("box"), Key: key, Body: src,
					ContentLength: aws.Int64(int64(size)), Metadata: map[string]string{"size": fmt.Sprint(size)}})
			if err != nil {
				t.Fatalf("put %d bytes, stream %v: %v", size, stream, err)
			}
			if put.ChecksumCRC32 == nil {
				t.Errorf("size %d: the reply has no CRC32", size)
			}
		}
		got, err := client.GetObject(ctx,
			&s3.GetObjectInput{Bucket: aws.String("box"), Key: key, ChecksumMode: types.ChecksumModeEnabled})
		if err != nil {
			t.Fatalf("get %d bytes: %v", size, err)
		}
		b, err := io.ReadAll(got.Body)
		if err != nil || !bytes.Equal(b, body) || got.Metadata["size"] != fmt.Sprint(size) {
			t.Errorf("size %d: got %d bytes, metadata %v, error %v", size, len(b), got.Metadata, err)
		}
	}

	// Do the same with each algorithm that the SDK can compute.
	for _, a := range []types.ChecksumAlgorithm{types.ChecksumAlgorithmCrc32, types.ChecksumAlgorithmCrc32c,
		types.ChecksumAlgorithmCrc64nvme, types.ChecksumAlgorithmSha1, types.ChecksumAlgorithmSha256,
		types.ChecksumAlgorithmSha512} {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("sums"),
			Body: strings.NewReader(string(a)), ChecksumAlgorithm: a})
		if err != nil {
			t.Errorf("put with %s: %v", a, err)
			continue
		}
		got, err := client.GetObject(ctx,
			&s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("sums"),
				ChecksumMode: types.ChecksumModeEnabled})
		must.Succeed(t, err)
		if b, err := io.ReadAll(got.Body); err != nil || string(b) != string(a) {
			t.Errorf("get with %s: %q, %v", a, b, err)
		}
	}
	// The SDK for Go can send an XXHASH128, but does not compute it.
	given, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("sums"),
		Body: strings.NewReader("123456789"), ChecksumXXHASH128: aws.String("MxGUd+3l3NXpcWQnaB1YYA==")})
	must.Succeed(t, err)
	if aws.ToString(given.ChecksumXXHASH128) != "MxGUd+3l3NXpcWQnaB1YYA==" {
		t.Errorf("a put with XXHASH128 gave %+v", given)
	}
	// The SDK must recognise the errors, some of which have their own Go type.
	_, err = client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("none")})
	if e := new(types.NoSuchKey); !errors.As(err, &e) {
		t.Errorf("a missing key: %v", err)
	}
	_, err = client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: aws.String("box"), Key: aws.String("none")})
	if e := new(types.NotFound); !errors.As(err, &e) {
		t.Errorf("HEAD of a missing key: %v", err)
	}
	_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("sums"),
		Body: strings.NewReader("x"), IfNoneMatch: aws.String("*")})
	if e := smithy.APIError(nil); !errors.As(err, &e) || e.ErrorCode() != "PreconditionFailed" {
		t.Errorf("a conditional put: %v", err)
	}
	// List all objects page by page and delete them with one request.
	var ids []types.ObjectIdentifier
	pages := s3.NewListObjectsV2Paginator(client,
		&s3.ListObjectsV2Input{Bucket: aws.String("box"), MaxKeys: aws.Int32(3)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		must.Succeed(t, err)
		for _, o := range page.Contents {
			ids = append(ids, types.ObjectIdentifier{Key: o.Key})
		}
	}
	// There is one object of each size, and the object "sums".
	if len(ids) != len(sizes)+1 {
		t.Errorf("%d keys listed, want %d", len(ids), len(sizes)+1)
	}
	deleted, err := client.DeleteObjects(ctx,
		&s3.DeleteObjectsInput{Bucket: aws.String("box"), Delete: &types.Delete{Objects: ids}})
	must.Succeed(t, err)
	if len(deleted.Deleted) != len(ids) || len(deleted.Errors) != 0 {
		t.Errorf("%d deleted, %d errors", len(deleted.Deleted), len(deleted.Errors))
	}
	_, err = client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: aws.String("box")})
	must.Succeed(t, err)
	s.nothingLeft()
}

// nothingLeft collects garbage and checks that the object servers store no objects.
func (s *site) nothingLeft() {
	s.t.Helper()
	s.collect()
	for _, o := range s.cluster.Objects {
		var fromStart cluster.ObjectID
		err := o.Objects(context.Background(), fromStart, func(id cluster.ObjectID, size, _ int64) bool {
			s.t.Errorf("object %s of %d bytes still exists", id, size)
			return true
		})
		must.Succeed(s.t, err)
	}
}

// TestAWSMultipart uploads and downloads an object in parts with the SDK's transfer manager, and
// copies it. After the deletion of both objects, no bytes may be left.
func TestAWSMultipart(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves large objects")
	s := newSite(t, 2, 3)
	ctx := t.Context()
	client := s.aws()
	_, err := client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("box")})
	must.Succeed(t, err)
	body := content(17<<20 + 5)
	//nolint:staticcheck // many clients still use it
	up := manager.NewUploader(client, func(u *manager.Uploader) { u.PartSize = 5 << 20 })
	_, err = up.Upload(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("big"),
		Body: io.MultiReader(bytes.NewReader(body))})
	must.Succeed(t, err)
	buf := manager.NewWriteAtBuffer(nil)
	//nolint:staticcheck // many clients still use it
	n, err := manager.NewDownloader(client, func(d *manager.Downloader) { d.PartSize = 3 << 20 }).
		Download(ctx, buf, &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("big")})
	if err != nil || sha256.Sum256(buf.Bytes()) != sha256.Sum256(body) {
		t.Errorf("downloaded %d bytes, want %d: %v", n, len(body), err)
	}
	_, err = client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: aws.String("box"), Key: aws.String("copy"),
		CopySource: aws.String("box/big")})
	must.Succeed(t, err)
	got, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("copy")})
	must.Succeed(t, err)
	if b, err := io.ReadAll(got.Body); err != nil || !bytes.Equal(b, body) {
		t.Errorf("the copy has %d bytes: %v", len(b), err)
	}
	for _, key := range []string{"big", "copy"} {
		_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String("box"), Key: aws.String(key)})
		must.Succeed(t, err)
	}
	s.nothingLeft()
}

// TestAWSPresigned uploads and downloads with presigned URLs from the AWS SDK. A request that
// differs from the signed one must be refused, and change nothing.
func TestAWSPresigned(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	ctx := t.Context()
	presign := s3.NewPresignClient(s.aws())
	put, err := presign.PresignPutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("a b/ü")})
	must.Succeed(t, err)
	if got := s.plain("PUT", put.URL, "hello", put.SignedHeader); got.status != 200 {
		t.Errorf("presigned PUT: got %d %s", got.status, got.body)
	}
	get, err := presign.PresignGetObject(ctx,
		&s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("a b/ü"),
			ResponseContentType: aws.String("text/z")})
	must.Succeed(t, err)
	if got := s.plain("GET", get.URL, "", nil); got.body != "hello" || got.header.Get("Content-Type") != "text/z" {
		t.Errorf("presigned GET: got %d %q", got.status, got.body)
	}
	for name, bad := range map[string]answer{
		"another method": s.plain("DELETE", get.URL, "", nil),
		"a copy source":  s.plain("PUT", put.URL, "", http.Header{"X-Amz-Copy-Source": {"box/a%20b/%C3%BC"}}),
		"metadata":       s.plain("PUT", put.URL, "x", http.Header{"X-Amz-Meta-A": {"1"}}),
		"another key":    s.plain("GET", strings.Replace(get.URL, "a%20b", "a%20c", 1), "", nil),
		"an override":    s.plain("GET", strings.Replace(get.URL, "text%2Fz", "text%2Fhtml", 1), "", nil),
		"a longer life": s.plain("GET", strings.Replace(get.URL, "X-Amz-Expires=900", "X-Amz-Expires=9000", 1), "",
			nil),
		"no signature":    s.plain("GET", strings.Split(get.URL, "?")[0], "", nil),
		"two credentials": s.plain("GET", get.URL, "", http.Header{"Authorization": {"AWS x:y"}}),
	} {
		if bad.status != 403 && bad.status != 400 {
			t.Errorf("%s: got %d %s", name, bad.status, bad.body)
		}
	}
	if got := s.want(200, "", ask{method: "GET", target: "/box/a%20b/%C3%BC"}); got.body != "hello" ||
		got.header.Get("X-Amz-Meta-A") != "" {
		t.Errorf("the object has changed: %q", got.body)
	}
}

// plain sends a request to a full URL without signing it. It ignores Host and Content-Length in
// header, which the HTTP client sets itself.
func (s *site) plain(method, url, body string, header http.Header) answer {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	must.Succeed(s.t, err)
	for name, v := range header {
		if name != "Host" && name != "Content-Length" {
			req.Header[name] = v
		}
	}
	return s.send(req)
}

// TestMinio uploads, copies, lists and deletes objects with the client minio-go, with both
// signature versions. That client sends its uploads in signed chunks.
func TestMinio(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 2)
	ctx := t.Context()
	key := s.alice.Keys[0]
	for name, creds := range map[string]*miniocredentials.Credentials{
		"v4": miniocredentials.NewStaticV4(key.AccessKey, key.Secret, ""),
		"v2": miniocredentials.NewStaticV2(key.AccessKey, key.Secret, ""),
	} {
		t.Run(name, func(t *testing.T) {
			client, err := minio.New(strings.TrimPrefix(s.gateway.URL, "http://"), &minio.Options{Creds: creds})
			must.Succeed(t, err)
			bucket := "box-" + name
			must.Succeed(t, client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
			for _, size := range sizes {
				body := content(size)
				object := fmt.Sprintf("dir/ü %d", size)
				options := minio.PutObjectOptions{UserMetadata: map[string]string{"Size": fmt.Sprint(size)}}
				_, err := client.PutObject(ctx, bucket, object, bytes.NewReader(body), int64(size), options)
				if err != nil {
					t.Fatalf("put %d bytes: %v", size, err)
				}
				got, err := client.GetObject(ctx, bucket, object, minio.GetObjectOptions{})
				must.Succeed(t, err)
				b, err := io.ReadAll(got)
				if err != nil || !bytes.Equal(b, body) {
					t.Errorf("get %d bytes: got %d, %v", size, len(b), err)
				}
			}

			// A stream of unknown size becomes a multipart upload.
			big := content(11 << 20)
			stream := io.MultiReader(bytes.NewReader(big))
			const unknownSize = -1
			_, err = client.PutObject(ctx, bucket, "big", stream, unknownSize,
				minio.PutObjectOptions{PartSize: 5 << 20})
			if err != nil {
				t.Errorf("a multipart stream: %v", err)
			}
			from := func(key string) minio.CopySrcOptions { return minio.CopySrcOptions{Bucket: bucket, Object: key} }
			to := func(key string) minio.CopyDestOptions { return minio.CopyDestOptions{Bucket: bucket, Object: key} }
			if _, err := client.CopyObject(ctx, to("copy"), from("big")); err != nil {
				t.Errorf("copy: %v", err)
			}
			if _, err := client.ComposeObject(ctx, to("composed"), from("big"), from("copy")); err != nil {
				t.Errorf("compose: %v", err)
			}
			info, err := client.StatObject(ctx, bucket, "composed", minio.StatObjectOptions{})
			if err != nil || info.Size != 2*int64(len(big)) {
				t.Errorf("the composed object: %v, %v", info.Size, err)
			}
			link, err := client.PresignedGetObject(ctx, bucket, "copy", time.Minute, nil)
			must.Succeed(t, err)
			if got := s.plain("GET", link.String(), "", nil); got.body != string(big) {
				t.Errorf("a presigned link: got %d and %d bytes", got.status, len(got.body))
			}

			// Delete the objects as they are listed: one of each size, "big", "copy" and
			// "composed".
			count := 0
			names := make(chan minio.ObjectInfo)
			go func() {
				defer close(names)
				for o := range client.ListObjects(ctx, bucket, minio.ListObjectsOptions{Recursive: true}) {
					if o.Err != nil {
						t.Errorf("list: %v", o.Err)
						return
					}
					count++
					names <- o
				}
			}()
			for e := range client.RemoveObjects(ctx, bucket, names, minio.RemoveObjectsOptions{}) {
				t.Errorf("remove %s: %v", e.ObjectName, e.Err)
			}
			if count != len(sizes)+3 {
				t.Errorf("%d objects listed, want %d", count, len(sizes)+3)
			}
			must.Succeed(t, client.RemoveBucket(ctx, bucket))
		})
	}
	s.nothingLeft()
}

// TestAWSConfigurations stores analytics and tiering configurations with the AWS SDK. They must
// read back unchanged, because tools such as Terraform compare them.
func TestAWSConfigurations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	client := s.aws()
	box := aws.String("box")
	id := aws.String("all")
	s.bucket("box")
	filter := types.AnalyticsAndOperator{Prefix: aws.String("a/"),
		Tags: []types.Tag{{Key: aws.String("team"), Value: aws.String("red")}}}
	analytics := types.AnalyticsConfiguration{Id: id, Filter: &types.AnalyticsFilterMemberAnd{Value: filter},
		StorageClassAnalysis: &types.StorageClassAnalysis{DataExport: &types.StorageClassAnalysisDataExport{
			OutputSchemaVersion: types.StorageClassAnalysisSchemaVersionV1,
			Destination: &types.AnalyticsExportDestination{S3BucketDestination: &types.AnalyticsS3BucketDestination{
				Bucket: aws.String("arn:aws:s3:::box"), Format: types.AnalyticsS3ExportFileFormatCsv}}}}}
	_, err := client.PutBucketAnalyticsConfiguration(ctx,
		&s3.PutBucketAnalyticsConfigurationInput{Bucket: box, Id: id, AnalyticsConfiguration: &analytics})
	must.Succeed(t, err)
	got, err := client.GetBucketAnalyticsConfiguration(ctx,
		&s3.GetBucketAnalyticsConfigurationInput{Bucket: box, Id: id})
	must.Succeed(t, err)
	if !reflect.DeepEqual(got.AnalyticsConfiguration, &analytics) {
		t.Errorf("got %+v", got.AnalyticsConfiguration)
	}
	tiering := types.IntelligentTieringConfiguration{Id: id, Status: types.IntelligentTieringStatusEnabled,
		Tierings: []types.Tiering{{AccessTier: types.IntelligentTieringAccessTierArchiveAccess, Days: aws.Int32(90)}}}
	_, err = client.PutBucketIntelligentTieringConfiguration(ctx,
		&s3.PutBucketIntelligentTieringConfigurationInput{Bucket: box, Id: id,
			IntelligentTieringConfiguration: &tiering})
	must.Succeed(t, err)
	list, err := client.ListBucketIntelligentTieringConfigurations(ctx,
		&s3.ListBucketIntelligentTieringConfigurationsInput{Bucket: box})
	must.Succeed(t, err)
	if !reflect.DeepEqual(list.IntelligentTieringConfigurationList, []types.IntelligentTieringConfiguration{tiering}) {
		t.Errorf("got %+v", list.IntelligentTieringConfigurationList)
	}
	_, err = client.GetBucketMetricsConfiguration(ctx, &s3.GetBucketMetricsConfigurationInput{Bucket: box, Id: id})
	if e := smithy.APIError(nil); !errors.As(err, &e) || e.ErrorCode() != "NoSuchConfiguration" {
		t.Errorf("a missing configuration: %v", err)
	}
}
