//go:build linux

package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// s3cmdAll uses the commands of s3cmd for buckets, objects, ACLs and policies, with signature
// version "2" or "4".
func s3cmdAll(t *testing.T, s *remote, version string) {
	// Use a new account. "s3cmd la" reads all buckets of the account, and would fail if another
	// test deleted one of them meanwhile.
	s = s.customer(t, "s3cmd-v"+version+"@example.com")
	c := newS3cmd(t, s)
	if version == "2" {
		f, err := os.OpenFile(c.conf, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString("signature_v2 = True\n"); err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
	}
	bucket := "s3cmd-v" + version
	at := func(key string) string { return "s3://" + bucket + "/" + key }
	has := func(out, want string) {
		t.Helper()
		if !strings.Contains(out, want) {
			t.Errorf("s3cmd printed no %q in\n%s", want, out)
		}
	}
	dir := t.TempDir()
	small := filepath.Join(dir, "small ü+&.txt")
	large := filepath.Join(dir, "large")
	back := filepath.Join(dir, "back")
	body := bytes.Repeat([]byte("some text\n"), 2<<20)
	for name, b := range map[string][]byte{small: []byte("small"), large: body} {
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// same checks that the downloaded file has the content want.
	same := func(want []byte) {
		t.Helper()
		if got, err := os.ReadFile(back); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes came back, want %d, %v", len(got), len(want), err)
		}
	}

	// Upload a small object with headers and a large one in parts. List and download them.
	c.run(t, "mb", "s3://"+bucket)
	c.run(t, "put", "--quiet", "--add-header=x-amz-meta-colour:blue", "--mime-type=text/x-test", small,
		at("dir/small ü+&.txt"))
	c.run(t, "put", "--quiet", "--multipart-chunk-size-mb=5", large, at("large"))
	has(c.run(t, "ls", "s3://"+bucket+"/"), "DIR  s3://"+bucket+"/dir/")
	all := c.run(t, "la")
	has(all, at("large"))
	if n := strings.Count(all, "s3://"); n != 2 {
		t.Errorf("the account has %d entries, want only dir/ and large:\n%s", n, all)
	}
	info := c.run(t, "info", at("dir/small ü+&.txt"))
	has(info, "text/x-test")
	has(info, "colour")
	has(c.run(t, "info", "s3://"+bucket), "Location:")
	c.run(t, "get", "--force", "--quiet", at("large"), back)
	same(body)

	// Copy and move an object, and change its ACL and its headers.
	c.run(t, "cp", at("dir/small ü+&.txt"), at("copy"))
	c.run(t, "mv", at("copy"), at("moved"))
	c.run(t, "get", "--force", "--quiet", at("moved"), back)
	same([]byte("small"))
	c.run(t, "setacl", "--acl-public", at("moved"))
	if got := httpStatus(t, s.endpoint+"/"+bucket+"/moved"); got != 200 {
		t.Errorf("an object that s3cmd made public: status %d", got)
	}
	c.run(t, "setacl", "--acl-private", at("moved"))
	if got := httpStatus(t, s.endpoint+"/"+bucket+"/moved"); got != 403 {
		t.Errorf("an object that s3cmd made private: status %d", got)
	}
	c.run(t, "modify", "--add-header=Cache-Control:max-age=9", at("moved"))

	// Set and delete a bucket policy.
	policy := filepath.Join(dir, "policy")
	if err := os.WriteFile(policy, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",`+
		`"Action":"s3:GetObject","Resource":"arn:aws:s3:::`+bucket+`/dir/*"}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run(t, "setpolicy", policy, "s3://"+bucket)
	has(c.run(t, "info", "s3://"+bucket), "s3:GetObject")
	c.run(t, "delpolicy", "s3://"+bucket)

	// s3cmd multipart lists the unfinished uploads. There are none, but it prints the column
	// titles.
	has(c.run(t, "du", "s3://"+bucket), "3 objects")
	has(c.run(t, "multipart", "s3://"+bucket), "Initiated")

	// Remove the objects and the bucket.
	c.run(t, "rm", "--recursive", "--force", "--quiet", "s3://"+bucket)
	if n := c.count(t, bucket, ""); n != 0 {
		t.Errorf("%d objects are left", n)
	}
	c.run(t, "rb", "s3://"+bucket)
	if out, err := s.try(t, "s3cmd", "-c", c.conf, "ls", "s3://"+bucket); err == nil ||
		!strings.Contains(out, "NoSuchBucket") {
		t.Errorf("listing a bucket that is gone: %v\n%s", err, out)
	}
}
