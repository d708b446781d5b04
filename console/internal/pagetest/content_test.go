package pagetest

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/testkit/testhttp"
)

// TestContentCannotRun checks the headers that keep downloads and previews from running as code on
// the console's origin.
func TestContentCannotRun(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "inert")
	const text, bytes = "<script>alert(1)</script>", "application/octet-stream"
	// stored is the object's Content-Type, and preview the one that its preview must get. A
	// download always gets that of plain bytes.
	for _, test := range []struct{ key, stored, preview string }{
		{"page.html", "text/html", bytes},
		{"page.xhtml", "application/xhtml+xml", bytes},
		{"script.js", "text/javascript", bytes},
		{"two-types.png", "image/png, text/html", bytes},
		{"parameter.png", "image/png; a=b, text/html", "image/png"},
		{"drawing.svg", "image/svg+xml", "image/svg+xml"},
		{"untyped.svg", bytes, "image/svg+xml"},
		{"film.mp4", "video/mp4", "video/mp4"},
		{"paper.pdf", "application/pdf", "application/pdf"},
	} {
		put(t, "inert", test.key, text, "Content-Type", test.stored, "Content-Disposition", "inline",
			"Cache-Control", "public, max-age=999")
		for route, kind := range map[string]string{"download": bytes, "preview": test.preview} {
			disposition := "attachment"
			policy := "default-src 'none'; sandbox"
			if kind == "application/pdf" {
				disposition = "inline"
				policy = "script-src 'none'; frame-ancestors 'self'"
			}
			// Neither the stored headers nor a parameter of the request may change the reply's
			// headers.
			status, h, body := b.send("GET", "/buckets/inert/"+route+"?response-content-type=text/html&key="+test.key,
				"", "")
			if status != http.StatusOK || body != text {
				t.Errorf("%s of %s: got %d %q", route, test.key, status, body)
			}
			for name, want := range map[string]string{"Content-Type": kind, "Content-Security-Policy": policy,
				"Content-Disposition": disposition + "; filename=" + test.key, "X-Content-Type-Options": "nosniff",
				"Cache-Control": "no-store", "Cross-Origin-Resource-Policy": "same-origin"} {
				if got := strings.Join(h.Values(name), ", "); got != want {
					t.Errorf("%s of %s: %s is %q, want %q", route, test.key, name, got, want)
				}
			}
		}
	}
}

// TestDownload checks downloads through the console: a range, a HEAD request, a missing object, and
// an object of another user.
func TestDownload(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "downloads")
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	put(t, "downloads", "digits", "0123456789")
	const digits = "/buckets/downloads/download?key=digits"
	status, h, body := b.send("GET", digits, "", "", "Range", "bytes=2-4")
	if status != http.StatusPartialContent || body != "234" || h.Get("Content-Range") != "bytes 2-4/10" {
		t.Errorf("a range: got %d %q, %v", status, body, h)
	}
	if status, h, _ := b.send("HEAD", digits, "", ""); status != http.StatusOK || h.Get("Content-Length") != "10" {
		t.Errorf("HEAD: got %d, %v", status, h)
	}
	status, h, body = b.send("GET", digits+"-missing", "", "")
	if status != http.StatusNotFound || !strings.Contains(body, "This object does not exist") ||
		h.Get("Content-Disposition") != "" {
		t.Errorf("a missing object: got %d, %v\n%s", status, h, body)
	}
	access, secret := newAccount(t, asAdmin(t), "email", "no-downloads@example.com")
	if status, body := signedIn(t, access, secret).get(digits); status != http.StatusForbidden {
		t.Errorf("another user: got %d\n%s", status, body)
	}
}

// TestDotSegments uploads, shows, downloads and shares keys with the segments "." and "..", which
// browsers and proxies would remove from a path.
func TestDotSegments(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "dots")
	for _, key := range []string{"a/../b é.png", "./c", "../d", "e/.", "f//g/..", "../../h", ".", ".."} {
		// Each object has its key as its content.
		query := "?key=" + url.QueryEscape(key)
		to := b.upload("dots", "", map[string]any{"key": key, "size": len(key), "type": "image/png"}).URL
		if at, _, _ := strings.Cut(to, "?"); at != path.Clean(at) {
			t.Errorf("%s: a browser would change %s", key, at)
		}
		if status, _, reply := b.send("PUT", to, "image/png", key); status != http.StatusOK {
			t.Fatalf("upload of %s: got %d %s", key, status, reply)
		}
		for _, route := range []string{"download", "preview"} {
			if _, got := b.get("/buckets/dots/" + route + query); got != key {
				t.Errorf("%s of %s: got %s", route, key, got)
			}
		}
		folder := key[:strings.LastIndexByte(key, '/')+1]
		_, page := b.get("/buckets/dots?prefix=" + url.QueryEscape(folder))
		if !strings.Contains(html.UnescapeString(page), `href="./buckets/dots/object`+query+`"`) {
			t.Errorf("the folder of %s is\n%s", key, page)
		}

		// The keys "." and ".." can have no share link. A link that would lead above the root comes
		// with a warning.
		status, part := b.post("/buckets/dots/share", url.Values{"key": {key}, "hours": {"1"}})
		if key == "." || key == ".." {
			if status != http.StatusBadRequest || !strings.Contains(part, "cannot have a link") {
				t.Errorf("link to %s: got %d\n%s", key, status, part)
			}
			continue
		}
		if got := fetch(t, linkIn(t, part)); got != key {
			t.Errorf("link to %s: got %s", key, got)
		}
		if warns := strings.Contains(part, "proxies refuse"); warns != (key == "../../h") {
			t.Errorf("link to %s:\n%s", key, part)
		}
	}
}

// linkIn returns the link that the share dialog shows.
func linkIn(t *testing.T, part string) string {
	t.Helper()
	m := regexp.MustCompile(`readonly value="([^"]+)"`).FindStringSubmatch(part)
	if m == nil {
		t.Fatalf("no link in\n%s", part)
	}
	return html.UnescapeString(m[1])
}

// fetch downloads a link, and returns the body. Like a browser, it first removes the segments "."
// and "..".
func fetch(t *testing.T, link string) string {
	t.Helper()
	u, err := new(url.URL).Parse(link)
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(t.Context(), "GET", u.String(), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	reply, err := testhttp.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
