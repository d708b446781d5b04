//go:build linux

package packages

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// The addresses of a store on a single host, as the manual gives them.
const (
	localS3      = "127.0.0.1:9000"
	localConsole = "http://127.0.0.1:9001"
)

// user is somebody who uses a store with an S3 client and a browser.
type user struct {
	*testing.T
	network http.RoundTripper
	address string // the host and port of the S3 endpoint
	keys
}

type keys struct{ access, secret string }

// printedKeys matches the access key and the secret key in the output of query-user-info,
// create-user and ostor account.
var printedKeys = regexp.MustCompile(
	`(?s)(?:access key id=|S3AccessKeyId:|access key  +)(\w+).*?` +
		`(?:secret access key=|S3SecretAccessKey:|secret key  +)(\S+)`)

// parseKeys returns the access key and the secret key that a command has printed. It fails the test
// if there are none.
func parseKeys(t *testing.T, out string) keys {
	t.Helper()
	m := printedKeys.FindStringSubmatch(out)
	if m == nil {
		t.Fatalf("there are no keys in %s", out)
	}
	return keys{m[1], m[2]}
}

func (u user) client() *s3.Client {
	return harness.SDK("http://"+u.address, harness.Keys{AccessKey: u.access, SecretKey: u.secret},
		harness.Over(u.network, rig.Timeout))
}

func (u user) makeBucket(bucket string) {
	u.Helper()
	if _, err := u.client().CreateBucket(u.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		u.Fatal(err)
	}
}

// content returns the content that the tests store under a key. It is too large to be embedded in a
// name server, so an object server stores it.
func content(key string) string { return strings.Repeat(key, 100_000) }

// put stores an object whose content is derived from its key, so that check can verify it.
func (u user) put(bucket, key string) {
	u.Helper()
	if _, err := u.client().PutObject(u.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: strings.NewReader(content(key))}); err != nil {
		u.Fatal(err)
	}
}

// check reads an object that put has stored, and checks its content.
func (u user) check(bucket, key string) {
	u.Helper()
	got, err := u.client().GetObject(u.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		u.Fatal(err)
	}
	defer got.Body.Close()
	if b, err := io.ReadAll(got.Body); err != nil || string(b) != content(key) {
		u.Errorf("%s has %d other bytes: %v", key, len(b), err)
	}
}

// signIn signs in to the console at the given URL with the user's keys, and then opens each of the
// paths.
func (u user) signIn(console string, paths ...string) {
	u.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		u.Fatal(err)
	}
	browser := http.Client{Transport: u.network, Jar: jar, Timeout: rig.Timeout}
	read := func(r *http.Response, err error) string {
		u.Helper()
		if err != nil {
			u.Fatal(err)
		}
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != http.StatusOK {
			u.Fatalf("%s: %s, %v\n%s", r.Request.URL, r.Status, err, b)
		}
		return string(b)
	}

	// Only the login page has a field for the secret key.
	contains(u.T, read(browser.Get(console)), `name="secret-key"`)
	page := read(browser.PostForm(console+"/login", url.Values{"access-key": {u.access}, "secret-key": {u.secret}}))
	if strings.Contains(page, `name="secret-key"`) {
		u.Fatalf("the console does not accept the keys:\n%s", page)
	}
	for _, path := range paths {
		read(browser.Get(console + path))
	}
}
