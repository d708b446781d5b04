package ostor

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor/internal/cli"
	"ostor/internal/s3client"
)

// answer sends an S3 request for a bucket to s. It returns the S3 error code, or "" for success.
func answer(t *testing.T, s *Server, method, bucket string) string {
	t.Helper()
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	c := s3client.Client{Endpoint: *u, Send: http.DefaultClient.Do,
		Keys: s3client.Static(s3client.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey})}
	reply, err := c.Do(t.Context(), s3client.Request{Method: method, Bucket: bucket})
	if err == nil {
		err = reply.Body.Close()
	} else if code := s3client.Code(err); code != "" {
		return code
	}
	if err != nil {
		t.Fatal(err)
	}
	return ""
}

// TestBucketDirs checks that empty directories become buckets, at the start and later, and that
// deleted buckets do not come back. It tests a plain store, and a store inside a drive of MinIO.
func TestBucketDirs(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"", cli.DriveStore} {
		c, dir := smallStore(t)
		c.AccessLog = dir + "/logs/access.log"
		mkdir := func(names ...string) {
			for _, name := range names {
				if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
					t.Fatal(err)
				}
			}
		}
		exists := func(name string) bool {
			_, err := os.Stat(filepath.Join(dir, name))
			return err == nil
		}
		var s *Server
		start := func() {
			var err error
			s, err = Start(t.Context(), Options{Dir: filepath.Join(dir, store), Config: &c, BucketDirs: true})
			if err != nil {
				t.Fatal(err)
			}
		}
		stop := func() {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
		// wants sends a request for each bucket, and expects the error code want, or success for
		// "".
		wants := func(want, method string, buckets ...string) {
			t.Helper()
			for _, bucket := range buckets {
				if got := answer(t, s, method, bucket); got != want {
					t.Errorf("store %q: %s %s: got %q, want %q", store, method, bucket, got, want)
				}
			}
		}
		// awaitBucket creates a directory with an empty folder in it, and waits until it is a
		// bucket.
		awaitBucket := func(name string) {
			mkdir(name + "/folder")
			for answer(t, s, "GET", name) != "" {
				time.Sleep(10 * time.Millisecond)
			}
			if !exists(name + "/folder") {
				t.Errorf("store %q: a script cannot use %s any more", store, name)
			}
		}

		// Empty directories become buckets at the start, also one with only a .gitkeep. The
		// directory of the access log does not.
		mkdir("first", "logs", "in-git")
		if err := os.WriteFile(dir+"/in-git/.gitkeep", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		start()
		wants("", "GET", "first", "in-git")
		// If the store is inside a drive of MinIO, a directory that MinIO knows as a bucket must be
		// left alone.
		if store != "" {
			mkdir(".minio.sys/buckets/known", "known")
		}
		awaitBucket("later--table-s3")
		wants("", "DELETE", "first", "later--table-s3")
		// As with MinIO, the directory disappears when its bucket is deleted.
		for exists("later--table-s3") {
			time.Sleep(10 * time.Millisecond)
		}
		awaitBucket("last")
		wants("NoSuchBucket", "GET", "first", "later--table-s3", "logs", "known")
		stop()
		isDrive := store != ""
		if exists("first") != isDrive || exists("last") {
			t.Errorf("store %q: only the directories that a drive had must stay", store)
		}

		// Deleted buckets stay deleted after a restart, but a new directory can bring one back.
		start()
		wants("NoSuchBucket", "GET", "first", "later--table-s3")
		awaitBucket("later--table-s3")
		wants("", "GET", "last", "later--table-s3")
		stop()
	}
}

// TestMinIONames checks that clients may create buckets with Amazon's reserved names only with
// Options.MinIONames. Default buckets may always have such names.
func TestMinIONames(t *testing.T) {
	t.Parallel()
	for asMinIO, want := range map[bool]string{false: "InvalidBucketName", true: ""} {
		c, dir := smallStore(t)
		c.DefaultBuckets = []string{"xn--default"}
		s, err := Start(t.Context(), Options{Dir: dir, Config: &c, MinIONames: asMinIO})
		if err != nil {
			t.Fatal(err)
		}
		got := [...]string{answer(t, s, "PUT", "a--table-s3"), answer(t, s, "GET", "xn--default"),
			answer(t, s, "GET", "xn--missing"), answer(t, s, "PUT", "Photos"), answer(t, s, "GET", "Photos")}
		if got != [...]string{want, "", "NoSuchBucket", "InvalidBucketName", "InvalidBucketName"} {
			t.Errorf("as MinIO %t: got %q", asMinIO, got)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
