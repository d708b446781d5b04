//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// client has the operations that the tests do with each S3 client. All files of one call are in the
// same local directory.
type client interface {
	makeBucket(t *testing.T, bucket string)
	uploadAll(t *testing.T, files []file, bucket string)
	downloadAll(t *testing.T, bucket string, files []file, dir string)
	// count returns the number of keys that have the prefix.
	count(t *testing.T, bucket, prefix string) int
	removeAll(t *testing.T, bucket string, files []file)
}

// objectClient is an S3 client that uploads, downloads or removes only one object in each call.
type objectClient interface {
	makeBucket(t *testing.T, bucket string)
	upload(t *testing.T, file, bucket, key string)
	download(t *testing.T, bucket, key, file string)
	count(t *testing.T, bucket, prefix string) int
	remove(t *testing.T, bucket, key string)
}

// oneByOne turns an objectClient into a client, with one call for each file. The clients that are
// written in Python start slowly, so they implement client themselves and take all files at once.
type oneByOne struct{ objectClient }

func (c oneByOne) uploadAll(t *testing.T, files []file, bucket string) {
	for _, f := range files {
		c.upload(t, f.path, bucket, f.key())
	}
}

func (c oneByOne) downloadAll(t *testing.T, bucket string, files []file, dir string) {
	for _, f := range files {
		c.download(t, bucket, f.key(), filepath.Join(dir, f.name()))
	}
}

func (c oneByOne) removeAll(t *testing.T, bucket string, files []file) {
	for _, f := range files {
		c.remove(t, bucket, f.key())
	}
}

// awscli is the command aws from Debian's package.
type awscli struct{ s *remote }

// aws runs the AWS CLI against the store, and returns its output.
func (s *remote) aws(t *testing.T, args ...string) string {
	t.Helper()
	return s.tool(t, "aws", append([]string{"--endpoint-url", s.endpoint}, args...)...)
}
func (c awscli) makeBucket(t *testing.T, bucket string) { c.s.aws(t, "s3", "mb", "s3://"+bucket) }

// uploadAll uploads the files with one command. It copies their directory, and filters out all
// other files.
func (c awscli) uploadAll(t *testing.T, files []file, bucket string) {
	args := []string{"s3", "cp", "--only-show-errors", "--recursive", filepath.Dir(files[0].path),
		"s3://" + bucket + "/dir/",
		"--exclude", "*"}
	for _, f := range files {
		args = append(args, "--include", f.name())
	}
	c.s.aws(t, args...)
}

// downloadAll downloads the whole folder "dir/" of a bucket, in which uploadAll has put the files.
func (c awscli) downloadAll(t *testing.T, bucket string, _ []file, dir string) {
	c.s.aws(t, "s3", "cp", "--only-show-errors", "--recursive", "s3://"+bucket+"/dir/", dir)
}

// removeAll deletes the whole folder "dir/" of a bucket, in which uploadAll has put the files.
func (c awscli) removeAll(t *testing.T, bucket string, _ []file) {
	c.s.aws(t, "s3", "rm", "--only-show-errors", "--recursive", "s3://"+bucket+"/dir/")
}

// count returns the number of keys with a prefix in a bucket. The query has a default, because an
// empty listing has no field Contents.
func (c awscli) count(t *testing.T, bucket, prefix string) int {
	var n int
	out := c.s.aws(t, "s3api", "list-objects-v2", "--bucket", bucket, "--prefix", prefix, "--query",
		"length(Contents || `[]`)")
	if err := json.Unmarshal([]byte(out), &n); err != nil {
		t.Fatalf("awscli printed %q", out)
	}
	return n
}

// s3cmd is the command s3cmd from Debian's package.
type s3cmd struct {
	s    *remote
	conf string
}

// newS3cmd writes a configuration file with the address and the keys of s, and returns an s3cmd
// that uses it.
func newS3cmd(t *testing.T, s *remote) s3cmd {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "s3cfg")
	text := fmt.Sprintf("[default]\naccess_key = %s\nsecret_key = %s\nhost_base = %s\nhost_bucket = %s\nuse_https = "+
		"False\ncheck_ssl_certificate = False\n", s.access, s.secret, s.host(t), s.host(t))
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return s3cmd{s, conf}
}
func (c s3cmd) run(t *testing.T, args ...string) string {
	t.Helper()
	return c.s.tool(t, "s3cmd", append([]string{"-c", c.conf, "--no-progress"}, args...)...)
}
func (c s3cmd) makeBucket(t *testing.T, bucket string) { c.run(t, "mb", "s3://"+bucket) }
func (c s3cmd) uploadAll(t *testing.T, files []file, bucket string) {
	args := []string{"put", "--quiet"}
	for _, f := range files {
		args = append(args, f.path)
	}
	c.run(t, append(args, "s3://"+bucket+"/dir/")...)
}
func (c s3cmd) downloadAll(t *testing.T, bucket string, files []file, dir string) {
	c.run(t, slices.Concat([]string{"get", "--quiet"}, urlsOf(bucket, files), []string{dir + "/"})...)
}
func (c s3cmd) removeAll(t *testing.T, bucket string, files []file) {
	c.run(t, append([]string{"rm", "--quiet"}, urlsOf(bucket, files)...)...)
}

// urlsOf returns the s3:// URL that each file has in a bucket after its upload.
func urlsOf(bucket string, files []file) (urls []string) {
	for _, f := range files {
		urls = append(urls, "s3://"+bucket+"/"+f.key())
	}
	return urls
}

// count returns the number of keys with a prefix in a bucket. s3cmd prints one URL for each.
func (c s3cmd) count(t *testing.T, bucket, prefix string) int {
	return strings.Count(c.run(t, "ls", "--recursive", "s3://"+bucket+"/"+prefix), "s3://")
}

// rclone is the command rclone from Debian's package.
type rclone struct {
	s    *remote
	conf string
}

// newRclone writes a configuration file in which s is the remote "o:", and returns an rclone that
// uses it.
func newRclone(t *testing.T, s *remote) rclone {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "rclone.conf")
	text := fmt.Sprintf("[o]\ntype = s3\nprovider = Other\naccess_key_id = %s\nsecret_access_key = %s\nendpoint = "+
		"%s\nregion = us-east-1\n", s.access, s.secret, s.endpoint)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return rclone{s, conf}
}
func (c rclone) run(t *testing.T, args ...string) string {
	t.Helper()
	return c.s.tool(t, "rclone", append([]string{"--config", c.conf, "--retries", "1"}, args...)...)
}
func (c rclone) makeBucket(t *testing.T, bucket string) { c.run(t, "mkdir", "o:"+bucket) }
func (c rclone) upload(t *testing.T, file, bucket, key string) {
	c.run(t, "copyto", file, "o:"+bucket+"/"+key)
}
func (c rclone) download(t *testing.T, bucket, key, file string) {
	c.run(t, "copyto", "o:"+bucket+"/"+key, file)
}
func (c rclone) remove(t *testing.T, bucket, key string) { c.run(t, "deletefile", "o:"+bucket+"/"+key) }
func (c rclone) count(t *testing.T, bucket, prefix string) int {
	// rclone prints one name a line, and the keys that the tests count have no spaces.
	return len(strings.Fields(c.run(t, "lsf", "-R", "--files-only", "o:"+bucket+"/"+prefix)))
}

// sdk is the client aws-sdk-go-v2 with its defaults. It sends checksums in trailers, and its upload
// manager sends large files in parts.
type sdk struct{ c *awss3.Client }

func newSDK(s *remote) sdk { return sdk{harness.SDK(s.endpoint, s.keys())} }
func (c sdk) makeBucket(t *testing.T, bucket string) {
	t.Helper()
	if _, err := c.c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
}
func (c sdk) upload(t *testing.T, file, bucket, key string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := manager.NewUploader(c.c).Upload(t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: f}); err != nil {
		t.Fatal(err)
	}
}
func (c sdk) download(t *testing.T, bucket, key, file string) {
	t.Helper()
	out, err := c.c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		t.Fatal(err)
	}
	defer out.Body.Close()
	save(t, file, out.Body)
}
func (c sdk) remove(t *testing.T, bucket, key string) {
	t.Helper()
	if _, err := c.c.DeleteObject(t.Context(), &awss3.DeleteObjectInput{Bucket: &bucket, Key: &key}); err != nil {
		t.Fatal(err)
	}
}
func (c sdk) count(t *testing.T, bucket, prefix string) int {
	t.Helper()
	all, err := harness.Objects(t.Context(), c.c, &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
	must.Succeed(t, err)
	return len(all)
}

// mc is the client minio-go with its defaults. It uses streaming signatures, and sends files of
// more than 16 MiB in parts.
type mc struct{ c *minio.Client }

func newMinio(t *testing.T, s *remote) mc {
	t.Helper()
	c, err := minio.New(s.host(t), &minio.Options{Creds: miniocreds.NewStaticV4(s.access, s.secret, ""),
		Region: "us-east-1", BucketLookup: minio.BucketLookupPath})
	if err != nil {
		t.Fatal(err)
	}
	return mc{c}
}
func (c mc) makeBucket(t *testing.T, bucket string) {
	t.Helper()
	if err := c.c.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
}
func (c mc) upload(t *testing.T, file, bucket, key string) {
	t.Helper()
	if _, err := c.c.FPutObject(t.Context(), bucket, key, file, minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
}
func (c mc) download(t *testing.T, bucket, key, file string) {
	t.Helper()
	if err := c.c.FGetObject(t.Context(), bucket, key, file, minio.GetObjectOptions{}); err != nil {
		t.Fatal(err)
	}
}
func (c mc) remove(t *testing.T, bucket, key string) {
	t.Helper()
	if err := c.c.RemoveObject(t.Context(), bucket, key, minio.RemoveObjectOptions{}); err != nil {
		t.Fatal(err)
	}
}
func (c mc) count(t *testing.T, bucket, prefix string) (n int) {
	t.Helper()
	for o := range c.c.ListObjects(t.Context(), bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		n++
	}
	return n
}

// save writes all that r returns to a new file.
func save(t *testing.T, name string, r io.Reader) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(f, r); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}
