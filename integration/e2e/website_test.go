//go:build linux

package e2e

import (
	"html"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/conform"
)

// TestWebsite uploads a website with the AWS CLI, and opens it in Chromium. A script on the first
// page fetches the other pages, and writes the results into the first page.
func TestWebsite(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"index.html": `<!DOCTYPE html><link rel="stylesheet" href="css/style.css"><pre id="out"></pre><script>
			const out = document.getElementById("out");
			onload = async () => {
				out.append("color: " + getComputedStyle(out).color + "\n");
				for (const path of ["docs", "moved", "none"]) {
					const reply = await fetch(path);
					const seen = [path + ":", reply.status, new URL(reply.url).pathname, await reply.text()];
					out.append(seen.join(" "));
				}
			}</script>`,
		"css/style.css": "pre { color: rgb(1, 2, 3) }", "docs/index.html": "the documents\n",
		"error.html": "no such page\n",
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The bucket is public, so that missing pages get status 404 instead of 403.
	s.aws(t, "s3api", "create-bucket", "--bucket", "site", "--acl", "public-read")
	s.aws(t, "s3", "sync", "--only-show-errors", dir, "s3://site", "--acl", "public-read")
	s.aws(t, "s3", "cp", "--only-show-errors", filepath.Join(dir, "error.html"), "s3://site/moved", "--acl",
		"public-read", "--website-redirect", "/docs/")
	s.aws(t, "s3", "website", "s3://site", "--index-document", "index.html", "--error-document", "error.html")

	// The page must have got its style sheet, a folder's index, a redirect, and the error page.
	_, port, _ := strings.Cut(s.host(t), ":")
	page := s.chromium(t, "http://site."+conform.WebsiteDomain+":"+port+"/")
	const want = "color: rgb(1, 2, 3)\ndocs: 200 /docs/ the documents\nmoved: 200 /docs/ the documents\n" +
		"none: 404 /none no such page\n"
	if !strings.Contains(html.UnescapeString(page), want) {
		t.Errorf("the page has become\n%s\nwant\n%s", page, want)
	}
}

// chromium opens a URL in Chromium, and returns the page's HTML after its scripts have ended.
func (s *remote) chromium(t *testing.T, url string) string {
	t.Helper()
	args := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--user-data-dir=" + t.TempDir(), "--virtual-time-budget=10000", "--dump-dom", url}
	// Chromium cannot use its sandbox as root, and refuses to start unless the sandbox is turned
	// off.
	if os.Getuid() == 0 {
		args = append([]string{"--no-sandbox"}, args...)
	}
	return s.tool(t, "chromium", args...)
}
