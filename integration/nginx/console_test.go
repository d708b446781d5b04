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
)

// TestConsole signs in through nginx. The session needs HTTPS, a download comes from the console,
// and a share link leads to the domain of S3 without a warning.
func TestConsole(t *testing.T) {
	t.Parallel()
	s := newSite(t, true, []string{"--console-domain", consoleDomain})
	jar, err := cookiejar.New(nil)
	s.must(err)
	browser := &http.Client{Transport: s.transport(), Jar: jar}
	home := fmt.Sprintf("https://%s:%d", consoleDomain, s.port)
	ask := func(method, path, body string) (*http.Response, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, home+path, strings.NewReader(body))
		s.must(err)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Origin", home)
		reply, err := browser.Do(r)
		s.must(err)
		defer func() { _ = reply.Body.Close() }()
		text, err := io.ReadAll(reply.Body)
		s.must(err)
		return reply, string(text)
	}
	login := url.Values{"access-key": {s.store.AccessKey}, "secret-key": {s.store.SecretKey}}
	if _, page := ask("POST", "/login", login.Encode()); !strings.Contains(page, "Sign out") {
		t.Fatalf("the login got\n%s", page)
	}
	if u, err := url.Parse("http://" + consoleDomain); err != nil || len(jar.Cookies(u)) > 0 {
		t.Errorf("browsers send the session without TLS: %v, %v", jar.Cookies(u), err)
	}
	c, bucket := s.client(), "downloads"
	_, err = c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
	s.must(err)
	_, err = c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: aws.String("a"),
		Body: strings.NewReader("content")})
	s.must(err)
	reply, text := ask("GET", "/buckets/downloads/download?key=a", "")
	if text != "content" || reply.Request.URL.Hostname() != consoleDomain {
		t.Errorf("the download from %s got %s", reply.Request.URL, text)
	}
	_, text = ask("POST", "/buckets/downloads/share", "key=a&hours=1")
	if !strings.Contains(text, `value="`+s.endpoint()+"/downloads/a?") || strings.Contains(text, "--public-url") {
		t.Errorf("the share link is\n%s", text)
	}
}
