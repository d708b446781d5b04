//go:build linux

package kill

import (
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/gateway/admin"
)

// checkUsage compares the counters of a bucket with a count of all its versions and uploads.
func checkUsage(t testing.TB, srv *server, dir, bucket string) {
	t.Helper()
	running, err := daemon.FindRunning(config(dir), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = running.Close() }()
	b, _, err := admin.New(admin.Options{Topology: running}).GetBucket(t.Context(), bucket)
	if err != nil {
		t.Fatal(err)
	}
	if want := count(t, srv.s3, &bucket); b.Usage == nil || b.Usage.ClassUsage != want {
		t.Errorf("the counters of bucket %s say %+v, and it has %+v", bucket, b.Usage, want)
	}
}

// count lists all that a bucket has.
func count(t testing.TB, c *awss3.Client, bucket *string) (n admin.ClassUsage) {
	t.Helper()
	versions := awss3.NewListObjectVersionsPaginator(c, &awss3.ListObjectVersionsInput{Bucket: bucket})
	for versions.HasMorePages() {
		page, err := versions.NextPage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		n.DeleteMarkers += int64(len(page.DeleteMarkers))
		for _, v := range page.Versions {
			if *v.IsLatest {
				n.Objects++
				n.Bytes += *v.Size
			} else {
				n.OldVersions++
				n.OldBytes += *v.Size
			}
		}
	}
	uploads := awss3.NewListMultipartUploadsPaginator(c, &awss3.ListMultipartUploadsInput{Bucket: bucket})
	for uploads.HasMorePages() {
		page, err := uploads.NextPage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, up := range page.Uploads {
			n.Uploads++
			parts, err := c.ListParts(t.Context(), &awss3.ListPartsInput{Bucket: bucket, Key: up.Key,
				UploadId: up.UploadId})
			if err != nil {
				t.Fatal(err)
			}
			for _, part := range parts.Parts {
				n.UploadBytes += *part.Size
			}
		}
	}
	return n
}
