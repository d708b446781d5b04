//go:build linux

package e2e

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/testhttp"
)

// startMove starts the two stores of a migration: a real MinIO and an ostor. It sets MinIO's
// environment variables for the whole test process, and among them the alias "old" under which
// MinIO's client mc knows that server.
func startMove(t *testing.T) (old, target *remote) {
	t.Helper()
	program := minioProgram(t, "minio")
	target = serve(t)

	address := harness.FreeAddress(t)
	old = &remote{endpoint: "http://" + address, access: "minio-root", secret: "minio-secret"}
	for name, value := range map[string]string{
		"MINIO_ROOT_USER": old.access, "MINIO_ROOT_PASSWORD": old.secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off",
		"MINIO_KMS_SECRET_KEY": "finance:" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
		"MINIO_CI_CD":          "on", "MC_HOST_old": "http://" + old.access + ":" + old.secret + "@" + address,
		"HOME": t.TempDir(), "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	startProgram(t, program, "server", "--quiet", "--address", address, t.TempDir())
	awaitHealth(t, old.endpoint+"/minio/health/cluster")
	return old, target
}

// runMC runs a command of mc that must succeed.
func runMC(t *testing.T, args ...string) {
	t.Helper()
	harness.Run(t, exec.Command(minioProgram(t, "mc"), args...))
}

// TestMinIO copies the buckets of a real MinIO to ostor with `ostor migrate`, and compares what
// clients see in both stores.
func TestMinIO(t *testing.T) {
	old, target := startMove(t)
	from := newSDK(old)
	fillMinIO(t, from)

	// The buckets use only features that ostor has too, so a dry run must find nothing to report.
	if plan := harness.Run(t, migration(old, target, "--dry-run")); !strings.HasSuffix(plan,
		"; 0 things need attention\n") {
		t.Errorf("the dry run finds what MinIO does not have: %s", plan)
	}

	// Copy the buckets, and compare them.
	out := harness.Run(t, migration(old, target, "--to", target.endpoint, "--read-back"))
	t.Log(out)
	if !strings.Contains(out, "both stores have the same") {
		t.Error("the command reports differences")
	}
	to := newSDK(target)
	for _, b := range []string{"plain", "box", "locked"} {
		want := describeBucket(t, from, b)
		got := describeBucket(t, to, b)
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("bucket %s: got\n%s\nwant\n%s", b, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}

	// A second run must find nothing left to copy.
	again := harness.Run(t, migration(old, target, "--to", target.endpoint))
	if !strings.Contains(again, "copied 0 versions") {
		t.Errorf("the second run copied something: %s", again)
	}

	// With --follow, the command keeps copying changes. SIGINT makes it compare everything a last
	// time.
	follower := harness.Start(t, migration(old, target, "--to", target.endpoint, "--follow"), syscall.SIGTERM)
	follower.Ready(t, "ostor has everything", rig.Timeout)
	for _, key := range []string{"dir0/000", "new"} {
		if _, err := from.c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: aws.String("plain"), Key: &key,
			Body: strings.NewReader("later")}); err != nil {
			t.Fatal(err)
		}
	}
	for bucket, key := range map[string]string{"plain": "dir1/001", "box": "parts"} {
		in := &awss3.DeleteObjectInput{Bucket: &bucket, Key: &key}
		if _, err := from.c.DeleteObject(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	if err := follower.Stop(syscall.SIGINT, 10*time.Minute); err != nil {
		t.Errorf("after ^C: %v", err)
	}
	for _, b := range []string{"plain", "box"} {
		want := describeBucket(t, from, b)
		got := describeBucket(t, to, b)
		if !slices.Equal(got, want) {
			t.Errorf("bucket %s after the last comparison: got\n%s\nwant\n%s", b, strings.Join(got, "\n"),
				strings.Join(want, "\n"))
		}
	}
}

// TestMinIOExtras migrates buckets with features of MinIO that ostor cannot keep unchanged. The
// command must report each of them, and encrypted objects must stay encrypted.
func TestMinIOExtras(t *testing.T) {
	old, target := startMove(t)
	mc := func(args string) {
		t.Helper()
		runMC(t, strings.Fields(args)...)
	}
	mc("mb old/secret old/rules")
	mc("version enable old/rules --excluded-prefixes tmp/ --exclude-folders")
	mc("ilm rule add old/rules --expire-days 300 --expire-all-object-versions")
	mc("encrypt set sse-kms finance old/secret")
	sizes := map[string]int{"small": 10, "large": 15 << 20, "parts": 40 << 20}
	for key, size := range sizes {
		file := filepath.Join(t.TempDir(), key)
		if err := os.WriteFile(file, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		mc("cp " + file + " old/secret")
	}

	// Migrate to two stores. One has a KMS key named finance, as MinIO has. The other lacks it, so
	// the command must say so, and must use SSE-S3 there.
	keys := filepath.Join(t.TempDir(), "kms.keys")
	if err := os.WriteFile(keys, []byte(conform.KMSKeys), 0o600); err != nil {
		t.Fatal(err)
	}
	withKey := serve(t, "--kms", keys)
	// This ostor has the same root keys as MinIO, because it inherits the variables MINIO_ROOT_USER
	// and MINIO_ROOT_PASSWORD. The first ostor has other keys, because startMove started it before
	// setting these variables.
	withKey.access = old.access
	withKey.secret = old.secret
	for to, want := range map[*remote]types.ServerSideEncryption{target: "AES256", withKey: "aws:kms"} {
		out := harness.Run(t, migration(old, to, "--to", to.endpoint, "--read-back"))
		for text, isWanted := range map[string]bool{"ExpiredObjectAllVersions": true, "excludes prefixes": true,
			"excludes folders": true, "both stores have the same": true,
			"does not have the key finance": to == target} {
			wantCount := 0
			if isWanted {
				wantCount = 1
			}
			if n := strings.Count(out, text); n != wantCount {
				t.Errorf("the report says %d times %q:\n%s", n, text, out)
			}
		}
		for key := range sizes {
			in := &awss3.HeadObjectInput{Bucket: aws.String("secret"), Key: &key}
			o, err := newSDK(to).c.HeadObject(t.Context(), in)
			if err != nil || o.ServerSideEncryption != want {
				t.Errorf("%s is not encrypted with %s: %+v, %v", key, want, o, err)
			}
		}
	}
}

// awaitHealth waits until a server answers 200.
func awaitHealth(t *testing.T, url string) {
	t.Helper()
	rig.Wait.For(t, url, func() error {
		reply, err := harness.Request{Method: http.MethodGet, URL: url}.Send(t.Context(), testhttp.Transport)
		if err == nil && reply.Status != http.StatusOK {
			err = fmt.Errorf("status %d", reply.Status)
		}
		return err
	})
}

// fillMinIO makes the buckets plain, box and locked, with objects, versions, locks and bucket
// configurations.
func fillMinIO(t *testing.T, s sdk) {
	t.Helper()
	ctx := t.Context()
	sure := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(bucket, key, body string, more func(*awss3.PutObjectInput)) {
		t.Helper()
		in := &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(body)}
		if more != nil {
			more(in)
		}
		sure(s.c.PutObject(ctx, in))
	}
	s.makeBucket(t, "plain")
	s.makeBucket(t, "box")
	sure(s.c.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: aws.String("locked"),
		ObjectLockEnabledForBucket: aws.Bool(true)}))

	// The bucket "plain" has objects without versions, some of them with unusual keys.
	for i := range 40 {
		put("plain", fmt.Sprintf("dir%d/%03d", i%3, i), fmt.Sprint(i), nil)
	}
	put("plain", "dir0.x", "sorts between dir0 and dir0/", nil)
	put("plain", "a b+ü%&=?.txt", "", nil)

	// The bucket "box" has a key with a null version, three more versions and a delete marker.
	put("box", "key", "before versioning", nil)
	sure(s.c.PutBucketVersioning(ctx, &awss3.PutBucketVersioningInput{Bucket: aws.String("box"),
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}}))
	for i := range 3 {
		put("box", "key", fmt.Sprint("version ", i), func(in *awss3.PutObjectInput) {
			in.Tagging = aws.String("a=b%20c&d=")
			in.Metadata = map[string]string{"number": fmt.Sprint(i)}
			in.ContentType = aws.String("text/x-test")
			in.CacheControl = aws.String("no-store")
		})
	}
	sure(s.c.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: aws.String("box"), Key: aws.String("key")}))

	// The bucket "locked" has an object with a retention and a legal hold.
	put("locked", "key", "kept", func(in *awss3.PutObjectInput) {
		in.ObjectLockMode = types.ObjectLockModeGovernance
		in.ObjectLockRetainUntilDate = aws.Time(time.Now().AddDate(1, 0, 0))
		in.ObjectLockLegalHoldStatus = types.ObjectLockLegalHoldStatusOn
	})

	// Upload an object in parts of different sizes, as some backup tools do.
	box := aws.String("box")
	key := aws.String("parts")
	up, err := s.c.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: box, Key: key})
	sure(up, err)
	var parts []types.CompletedPart
	for i, size := range []int{6 << 20, 5 << 20, 100} {
		n := aws.Int32(int32(i + 1))
		done, err := s.c.UploadPart(ctx, &awss3.UploadPartInput{Bucket: box, Key: key, UploadId: up.UploadId,
			PartNumber: n,
			Body:       bytes.NewReader(bytes.Repeat([]byte{byte(i)}, size))})
		sure(done, err)
		parts = append(parts, types.CompletedPart{ETag: done.ETag, PartNumber: n, ChecksumCRC32: done.ChecksumCRC32})
	}
	sure(s.c.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: box, Key: key,
		UploadId:        up.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}}))

	// Older releases of MinIO need the header Content-MD5 for a lifecycle configuration.
	withMD5 := awss3.WithAPIOptions(smithyhttp.AddContentChecksumMiddleware)
	sure(s.c.PutBucketLifecycleConfiguration(ctx, &awss3.PutBucketLifecycleConfigurationInput{Bucket: box,
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			ID: aws.String("old"), Status: types.ExpirationStatusEnabled,
			Filter:     &types.LifecycleRuleFilter{Prefix: aws.String("tmp/")},
			Expiration: &types.LifecycleExpiration{Days: aws.Int32(7)}}}}}, withMD5))
	sure(s.c.PutBucketPolicy(ctx, &awss3.PutBucketPolicyInput{Bucket: aws.String("plain"), Policy: aws.String(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],` +
			`"Resource":["arn:aws:s3:::plain/dir0/*"]}]}`)}))
	sure(s.c.PutBucketTagging(ctx, &awss3.PutBucketTaggingInput{Bucket: box,
		Tagging: &types.Tagging{TagSet: []types.Tag{{Key: aws.String("team"), Value: aws.String("x")}}}}))
}

// describeBucket describes a bucket as clients see it, so that two stores can be compared. It
// returns a line for each version, delete marker and configuration.
func describeBucket(t *testing.T, s sdk, bucket string) (seen []string) {
	t.Helper()
	ctx := t.Context()
	list, err := s.c.ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.DeleteMarkers {
		seen = append(seen, fmt.Sprint("marker ", *m.Key, *m.VersionId, *m.IsLatest, m.LastModified.UnixMilli()))
	}
	for _, v := range list.Versions {
		in := &awss3.GetObjectInput{Bucket: &bucket, Key: v.Key, VersionId: v.VersionId}
		// The ETag of an object with three parts ends in "-3". Of such an object, read only the
		// second part. That shows whether the parts have kept their sizes.
		if strings.HasSuffix(*v.ETag, `-3"`) {
			in.PartNumber = aws.Int32(2)
		}
		o, err := s.c.GetObject(ctx, in)
		if err != nil {
			t.Fatal(err)
		}
		n, err := io.Copy(io.Discard, o.Body)
		if err != nil {
			t.Fatal(err)
		}
		tags, err := s.c.GetObjectTagging(ctx, &awss3.GetObjectTaggingInput{Bucket: &bucket, Key: v.Key,
			VersionId: v.VersionId})
		if err != nil {
			t.Fatal(err)
		}
		text := fmt.Sprint(*v.Key, " ", *v.VersionId, " ", *v.IsLatest, v.LastModified.UnixMilli(), *v.ETag, *v.Size,
			" read ", n,
			aws.ToInt32(o.PartsCount), o.Metadata, aws.ToString(o.ContentType), aws.ToString(o.CacheControl),
			o.ObjectLockMode,
			o.ObjectLockLegalHoldStatus, aws.ToTime(o.ObjectLockRetainUntilDate).Unix())
		for _, tag := range tags.TagSet {
			text += " " + *tag.Key + "=" + *tag.Value
		}
		seen = append(seen, text)
	}

	// These calls fail if the bucket has no such configuration, which adds no line.
	if l, err := s.c.GetBucketLifecycleConfiguration(ctx,
		&awss3.GetBucketLifecycleConfigurationInput{Bucket: &bucket}); err == nil {
		seen = append(seen, fmt.Sprint("lifecycle ", *l.Rules[0].ID, *l.Rules[0].Expiration.Days))
	}
	if p, err := s.c.GetBucketPolicy(ctx, &awss3.GetBucketPolicyInput{Bucket: &bucket}); err == nil {
		seen = append(seen, *p.Policy)
	}
	if tags, err := s.c.GetBucketTagging(ctx, &awss3.GetBucketTaggingInput{Bucket: &bucket}); err == nil {
		seen = append(seen, fmt.Sprint("tag ", *tags.TagSet[0].Key))
	}
	return seen
}
