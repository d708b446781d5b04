package place

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"

	"ostor/internal/fault"
	"ostor/internal/pause"
	"ostor/internal/plain"
)

// bucket is a prefix in a bucket of an S3 server.
type bucket struct {
	client       *s3.Client
	name, prefix string
}

// A request may take patience, and a second for each slowestRate bytes.
const (
	patience    = 30 * time.Second
	slowestRate = 16 << 10
	attempts    = 6
	firstPause  = 200 * time.Millisecond
)

func openBucket(ctx context.Context, name, prefix, profile string) (Place, error) {
	c, err := config.LoadDefaultConfig(ctx, config.WithSharedConfigProfile(profile), config.WithLogger(logging.Nop{}),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout = 64, 2*patience
		})))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "read the AWS profile of the backups from %s",
			cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()))
	}
	if _, err := c.Credentials.Retrieve(ctx); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "find the keys for s3://%s: put them into the profile of "+
			"--backup-profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", name)
	}
	client := s3.NewFromConfig(c, func(o *s3.Options) {
		if endpoint := endpointOf(ctx, c, profile); endpoint != "" {
			o.BaseEndpoint = &endpoint
		}
		o.Region, o.UsePathStyle = cmp.Or(o.Region, "us-east-1"), o.BaseEndpoint != nil
		o.Retryer = aws.NopRetryer{} // try also repeats a body that breaks off
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	return &bucket{client, name, prefix}, nil
}

// endpointOf returns the endpoint of a named profile. It comes before AWS_ENDPOINT_URL, which in an
// administrator's shell is often the store itself.
func endpointOf(ctx context.Context, c aws.Config, profile string) string {
	for _, source := range c.ConfigSources {
		if shared, ok := source.(config.SharedConfig); ok && profile != "" {
			ofS3, _, _ := shared.GetServiceBaseEndpoint(ctx, s3.ServiceID)
			return cmp.Or(ofS3, shared.BaseEndpoint)
		}
	}
	return ""
}

func (b *bucket) String() string { return "s3://" + path.Join(b.name, b.prefix) }

func (b *bucket) key(name string) *string { return new(strings.TrimPrefix(b.prefix+"/"+name, "/")) }

// Write sends an MD5, which buckets with object lock demand.
func (b *bucket) Write(ctx context.Context, name string, data []byte) (stamp Stamp, err error) {
	sum := md5.Sum(data)
	err = b.try(ctx, len(data), func(ctx context.Context) error {
		out, err := b.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &b.name, Key: b.key(name),
			Body: bytes.NewReader(data), ContentMD5: new(base64.StdEncoding.EncodeToString(sum[:]))},
			s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
		if err == nil {
			stamp = Stamp(strings.Trim(aws.ToString(out.ETag), `"`))
		}
		return err
	})
	return stamp, err
}

func (b *bucket) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	if len(p) == 0 {
		return nil
	}
	return b.try(ctx, len(p), func(ctx context.Context) error {
		out, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.name, Key: b.key(name),
			Range: new(fmt.Sprintf("bytes=%d-%d", offset, offset+int64(len(p))-1))})
		if err != nil {
			return err
		}
		defer out.Body.Close()
		if out.ContentLength != nil && *out.ContentLength < int64(len(p)) {
			return &smithy.GenericAPIError{Code: "InvalidRange", Message: name + " is too short"}
		}
		_, err = io.ReadFull(out.Body, p)
		return err
	})
}

func (b *bucket) List(ctx context.Context, dir string) (files []File, err error) {
	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: b.key(dir + "/")})
	for err == nil && pages.HasMorePages() {
		err = b.try(ctx, 0, func(ctx context.Context) error {
			page, err := pages.NextPage(ctx)
			if err != nil {
				return err
			}
			for _, o := range page.Contents {
				files = append(files, File{strings.TrimPrefix(aws.ToString(o.Key), *b.key("")), aws.ToInt64(o.Size),
					aws.ToTime(o.LastModified), Stamp(strings.Trim(aws.ToString(o.ETag), `"`)),
					o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE"})
			}
			return nil
		})
	}
	return files, err
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	err := b.try(ctx, 0, func(ctx context.Context) error {
		_, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: b.key(name)})
		return err
	})
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	return err
}

// try repeats a request of some size while its error can pass.
func (b *bucket) try(ctx context.Context, size int, request func(context.Context) error) error {
	for attempt := 0; ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, patience+time.Duration(size/slowestRate)*time.Second)
		err := request(limited)
		cancel()
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		if err = b.explain(err); fault.KindOf(err) != fault.Unavailable || attempt == attempts-1 {
			return err
		}
		if err := pause.For(ctx, firstPause<<attempt); err != nil {
			return err
		}
	}
}

func (b *bucket) explain(err error) error {
	status := 0
	if reply, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		status, err = reply.HTTPStatusCode(), reply.Err
	}
	refusal, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return fault.New(fault.Unavailable, "cannot reach %s: %v", b, err)
	}
	code := refusal.ErrorCode()
	text := plain.Line(code + ": " + refusal.ErrorMessage())
	switch {
	case code == "NoSuchKey":
		return fault.New(fault.NotFound, "a file of the backups in %s is missing", b)
	case code == "NoSuchBucket":
		return fault.New(fault.NoBucket, "the bucket of %s does not exist: make it first", b)
	case code == "InvalidObjectState":
		return fault.Wrap(fault.Precondition, ErrArchived, "a file of the backups in %s is archived", b)
	case code == "InvalidRange", status == http.StatusGone:
		return fault.New(fault.Corrupt, "a file of the backups in %s is damaged: %s", b, text)
	case status == http.StatusInsufficientStorage, strings.Contains(strings.ToLower(text), "quota"):
		return fault.New(fault.NoSpace, "%s is full: %s", b, text)
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests, code == "RequestTimeout":
		return fault.New(fault.Unavailable, "%s fails: %s", b, text)
	}
	return fault.New(fault.Denied, "%s refuses the request; check the keys, their rights and the region: %s", b, text)
}
