//go:build linux

package nginx

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/testkit/must"
)

// TestConsole checks the console behind nginx. The session cookie must be limited to HTTPS, a
// download must come from the console's domain, and a share link must point to the S3 domain
// without a warning.
func TestConsole(t *testing.T) {
	t.Parallel()
	const withTLS = true
	p := startProxy(t, withTLS, []string{"--console-domain", consoleDomain})
	jar, err := cookiejar.New(nil)
	must.Succeed(t, err)
	browser := &http.Client{Transport: p.transport(), Jar: jar}
	home := fmt.Sprintf("https://%s:%d", consoleDomain, p.port)

	// ask sends a request as a browser does, and returns the reply and its text.
	ask := func(method, path, body string) (*http.Response, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, home+path, strings.NewReader(body))
		must.Succeed(t, err)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Origin", home)
		reply, err := browser.Do(r)
		must.Succeed(t, err)
		defer func() { _ = reply.Body.Close() }()
		text, err := io.ReadAll(reply.Body)
		must.Succeed(t, err)
		return reply, string(text)
	}

	// Sign in. The browser must have no cookie that it would send over plain HTTP.
	login := url.Values{"access-key": {p.store.Keys.AccessKey}, "secret-key": {p.store.Keys.SecretKey}}
	if _, page := ask("POST", "/login", login.Encode()); !strings.Contains(page, "Sign out") {
		t.Fatalf("the login got\n%s", page)
	}
	if u, err := url.Parse("http://" + consoleDomain); err != nil || len(jar.Cookies(u)) > 0 {
		t.Errorf("browsers send the session without TLS: %v, %v", jar.Cookies(u), err)
	}

	// Store an object, and download and share it through the console.
	c := p.client()
	bucket := "downloads"
	_, err = c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
	must.Succeed(t, err)
	_, err = c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: aws.String("a"),
		Body: strings.NewReader("content")})
	must.Succeed(t, err)
	reply, text := ask("GET", "/buckets/downloads/download?key=a", "")
	if text != "content" || reply.Request.URL.Hostname() != consoleDomain {
		t.Errorf("the download from %s got %s", reply.Request.URL, text)
	}
	_, text = ask("POST", "/buckets/downloads/share", "key=a&hours=1")
	// The console's warning about a link would name the flag --public-url.
	if !strings.Contains(text, `value="`+p.endpoint()+"/downloads/a?") || strings.Contains(text, "--public-url") {
		t.Errorf("the share link is\n%s", text)
	}
}
