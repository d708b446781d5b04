//go:build linux

package e2e

import (
	"bytes"
	"crypto/md5"
	"crypto/tls"
	"encoding/base64"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// encryptionFlags returns the flags that give a gateway HTTPS and keys for SSE-KMS. It also returns
// the path of the gateway's certificate.
func encryptionFlags(t *testing.T) (flags []string, cert string) {
	t.Helper()
	dir := t.TempDir()
	cert = filepath.Join(dir, "s3.crt")
	key := filepath.Join(dir, "s3.key")
	keys := filepath.Join(dir, "kms.keys")
	must.Succeed(t, harness.SelfSigned(cert, key, "IP:127.0.0.1"))
	if err := os.WriteFile(keys, []byte(conform.KMSKeys), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--https-cert", cert, "--https-key", key, "--kms", keys}, cert
}

// TestEncryption writes and reads encrypted objects with the options that clients have for
// server-side encryption. It uses small objects, and large ones in parts. The files of the store
// must not contain the plain text.
func TestEncryption(t *testing.T) {
	t.Parallel()
	flags, cert := encryptionFlags(t)
	s := serve(t, flags...)
	// This is the customer's key for SSE-C. It must have 32 bytes.
	customer := strings.Repeat("0123456789abcdef", 2)
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(customer), 0o600); err != nil {
		t.Fatal(err)
	}
	cli := func(args ...string) (string, error) {
		return s.try(t, "aws", append([]string{"--endpoint-url", s.endpoint, "--ca-bundle", cert}, args...)...)
	}
	sure := func(out string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return out
	}
	sure(cli("s3", "mb", "s3://box"))

	// Make a small and a large file. Both repeat a text that the test searches for at the end.
	const marker = "content that nobody may see in the files "
	dir := t.TempDir()
	files := map[string]string{}
	for name, size := range map[string]int{"small": 100, "large": 20 << 20} {
		files[name] = filepath.Join(dir, name)
		b := []byte(strings.Repeat(marker, size/len(marker)+1))
		if err := os.WriteFile(files[name], b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// same checks that a downloaded file equals its original. The parameter "got" is the path of
	// the download, and "name" names the original, which is "small" or "large".
	same := func(name, got string) {
		t.Helper()
		want, err := os.ReadFile(files[name])
		if err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(got); err != nil || !bytes.Equal(b, want) {
			t.Errorf("%s has %d other bytes, %v", name, len(b), err)
		}
	}

	t.Run("aws-cli", func(t *testing.T) {
		key := []string{"--sse-c", "AES256", "--sse-c-key", "fileb://" + keyFile}
		for kind, options := range map[string][]string{
			"customer": key, "managed": {"--sse", "AES256"}, "kms": {"--sse", "aws:kms", "--sse-kms-key-id", "finance"},
		} {
			at := "s3://box/" + kind + "/"
			back := t.TempDir()
			sure(cli(append([]string{"s3", "cp", "--only-show-errors", "--recursive", dir, at}, options...)...))
			get := []string{"s3", "cp", "--only-show-errors", "--recursive", at, back}
			// An object with a customer's key must be readable only with that key.
			if kind == "customer" {
				if out, err := cli(get...); err == nil || strings.Count(out, "download failed") != len(files) {
					t.Errorf("%s was read without its key: %s", at, out)
				}
				get = append(get, options...)
			}
			sure(cli(get...))
			for name := range files {
				same(name, filepath.Join(back, name))
			}
		}
		// The CLI copies a large object in parts, and sends the customer key of the source with
		// each part.
		sure(cli("s3", "cp", "--only-show-errors", "s3://box/customer/large", "s3://box/copy", "--sse", "AES256",
			"--sse-c-copy-source", "AES256", "--sse-c-copy-source-key", "fileb://"+keyFile))
		back := filepath.Join(t.TempDir(), "copy")
		sure(cli("s3", "cp", "--only-show-errors", "s3://box/copy", back))
		same("large", back)

		sure(cli("s3api", "put-bucket-encryption", "--bucket", "box", "--server-side-encryption-configuration",
			`{"Rules":[{"ApplyServerSideEncryptionByDefault":{"SSEAlgorithm":"aws:kms"},"BucketKeyEnabled":true}]}`))
		if out := sure(cli("s3api", "get-bucket-encryption", "--bucket", "box")); !strings.Contains(out, "aws:kms") {
			t.Errorf("the default of the bucket is %s", out)
		}
		sure(cli("s3api", "delete-bucket-encryption", "--bucket", "box"))
	})

	t.Run("rclone", func(t *testing.T) {
		c := newRclone(t, s)
		run := func(args ...string) string {
			return c.run(t, append([]string{"--ca-cert", cert, "--s3-sse-customer-algorithm", "AES256",
				"--s3-sse-customer-key", customer, "--s3-upload-cutoff", "10M"}, args...)...)
		}
		back := t.TempDir()
		run("copy", dir, "o:box/rclone")
		run("check", "--download", dir, "o:box/rclone")
		run("copy", "o:box/rclone", back)
		same("large", filepath.Join(back, "large"))
	})

	t.Run("aws-sdk-go-v2", func(t *testing.T) {
		trusting := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // a test certificate
		// The 0 means that requests have no timeout.
		client := harness.SDK(s.endpoint, s.keys(), harness.Over(&http.Transport{TLSClientConfig: trusting}, 0))
		sum := md5.Sum([]byte(customer))
		algorithm := "AES256"
		key := base64.StdEncoding.EncodeToString([]byte(customer))
		keyMD5 := base64.StdEncoding.EncodeToString(sum[:])
		f, err := os.Open(files["large"])
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = f.Close() }()
		box := aws.String("box")
		at := aws.String("sdk")
		if _, err := manager.NewUploader(client).Upload(t.Context(), &awss3.PutObjectInput{Bucket: box, Key: at,
			Body: f, SSECustomerAlgorithm: &algorithm, SSECustomerKey: &key, SSECustomerKeyMD5: &keyMD5}); err != nil {
			t.Fatal(err)
		}
		back, err := os.Create(filepath.Join(t.TempDir(), "large"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := manager.NewDownloader(client).Download(t.Context(), back, &awss3.GetObjectInput{Bucket: box,
			Key: at, SSECustomerAlgorithm: &algorithm, SSECustomerKey: &key, SSECustomerKeyMD5: &keyMD5}); err != nil {
			t.Fatal(err)
		}
		_ = back.Close()
		same("large", back.Name())
	})

	// Search the files of the store for the plain text. The search must find an unencrypted object,
	// which proves that it works.
	const open = "content that everybody may see"
	plain := filepath.Join(t.TempDir(), "plain")
	if err := os.WriteFile(plain, []byte(open), 0o600); err != nil {
		t.Fatal(err)
	}
	sure(cli("s3", "cp", "--only-show-errors", plain, "s3://box/plain"))
	for text, found := range map[string]bool{marker: false, open: true} {
		// Ignore the status of grep, which also fails if a file is deleted during the search.
		out, _ := exec.Command("grep", "-rslF", text, s.store.Dir).Output()
		if (len(out) > 0) != found {
			t.Errorf("%q is in these files: %q, want some: %v", text, out, found)
		}
	}
}
