package pages

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http/httptest"
	"strings"
	"testing"

	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// TestWanted checks for which Accept headers a client gets HTML instead of XML.
func TestWanted(t *testing.T) {
	t.Parallel()
	for accept, want := range map[string]bool{
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8": true,
		"TEXT/HTML":                  true,
		"":                           false,
		"*/*":                        false,
		"text/html, application/xml": false,
		"text/html;q=0":              false,
		"text/html;q=2":              false,
		javaAccept + " */*; q=.2":    false,
	} {
		if got := Wanted([]string{accept}); got != want {
			t.Errorf("%q: got %t", accept, got)
		}
	}
}

// wantParts checks that the text of a page contains each of the parts.
func wantParts(t *testing.T, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(page, part) {
			t.Errorf("the page does not have %q:\n%s", part, page)
		}
	}
}

// TestListing renders a directory, and checks its counts, its links, and the escaping of names. The
// empty object "a/" must be hidden, and "a/.." must have no link.
func TestListing(t *testing.T) {
	t.Parallel()
	l := Listing{
		Bucket: "box", HasLimit: true, Request: cluster.ListRequest{Prefix: "a/", Delimiter: "/", Limit: 4},
		Found: listing.Page{
			Entries:  []*cluster.Entry{{Key: "a/"}, {Key: "a/..", Size: 1}, {Key: "a/<i>", Size: 1536}},
			Prefixes: []string{"a/b/"}, More: true, Last: "a/b/",
		},
	}
	var b strings.Builder
	if err := l.Write(&b); err != nil {
		t.Fatal(err)
	}
	wantParts(t, b.String(), "<title>box/a/</title>", "1 folder, 2 objects, and more", "1.5 KiB",
		`href="/box/a/%3Ci%3E"><bdi>&lt;i&gt;</bdi>`, `no browser can ask for this key">..</bdi>`,
		`href="/box?prefix=a/b/&amp;max-keys=4"`, `href="/box?prefix=a/&amp;marker=a/b/&amp;max-keys=4" rel="next"`)

	// On a virtual host, a link that began with two slashes would lead to another host.
	l.Hosted = true
	if got := l.objectURL("/evil.test/k"); got != "/%2Fevil.test/k" {
		t.Errorf("the link to a key that begins with a slash is %q", got)
	}
}

// TestPolicyAllowsTheStyle checks that the Content-Security-Policy has the digest of the style
// sheet, exactly as a browser gets that sheet.
func TestPolicyAllowsTheStyle(t *testing.T) {
	t.Parallel()
	w := httptest.NewRecorder()
	Welcome(w, httptest.NewRequest("GET", "http://s3.test/", nil), "eu-1")
	wantParts(t, w.Body.String(), "http://s3.test", "eu-1")
	_, style, _ := strings.Cut(w.Body.String(), "<style>")
	style, _, _ = strings.Cut(style, "</style>")
	sum := sha256.Sum256([]byte(style))
	wantParts(t, w.Header().Get("Content-Security-Policy"), base64.StdEncoding.EncodeToString(sum[:]))
}

// TestError checks that an error page shows the request's error with escaped details, and why the
// website's own error document was not sent.
func TestError(t *testing.T) {
	t.Parallel()
	e := Error{Status: 404, Second: s3.ErrAccessDenied, Key: "404.html"}
	e.Code = "NoSuchKey"
	e.Details = []s3.Detail{{Name: "Key", Value: "<i>"}}
	html, err := e.HTML()
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, string(html), "<h1>404 Not Found</h1>", "Code: NoSuchKey", "Key: &lt;i&gt;", "Code: AccessDenied",
		"Key: 404.html")
}
