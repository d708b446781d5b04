//go:build linux

package e2e

import (
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/chromedp/chromedp"

	"ostor/integration/internal/harness"
)

// TestClientInBrowser runs docs/clients/browser.md: Chromium uploads files from a page of another
// origin, to links of the SDK for JavaScript. Every other link has expired, so the page must read a
// refusal before each upload.
func TestClientInBrowser(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	env := withNPM(t, home)
	s := serveSite(t)
	origin := fmt.Sprint("http://app.test:", harness.FreePort(t))
	page := strings.NewReplacer("http://localhost:8080", origin, "expiresIn: 600",
		"expiresIn: 600, signingDate: new Date(Date.now() - 3600e3 * (globalThis.late = !globalThis.late))",
	).Replace(s.clientPage(t, "browser"))
	server := readPage(t, page, home).shell(t, home, env)
	harness.Start(t, server, syscall.SIGKILL).Ready(t, "^Open "+regexp.QuoteMeta(origin)+"$", 10*time.Minute)

	c := openTab(t)
	c.do("open", chromedp.Navigate(origin))
	for name, size := range map[string]int{"a small+file ü.txt": 1234, "two parts.bin": 9 << 20} {
		content := make([]byte, size)
		rand.Read(content)
		file := filepath.Join(home, name)
		writeClientFile(t, file, string(content))
		c.do("choose "+name, chromedp.SetUploadFiles(css("#file"), []string{file}))
		shown := c.await(fmt.Sprintf("result.value.startsWith(%q) && result.value", name))
		object := &awss3.GetObjectInput{Bucket: aws.String("uploads"), Key: &name}
		stored, err := newSDK(s).c.GetObject(t.Context(), object)
		if err != nil {
			t.Fatalf("the page shows %q: %v", shown, err)
		}
		got, err := io.ReadAll(stored.Body)
		stored.Body.Close()
		if err != nil || string(got) != string(content) || shown != name+" has the ETag "+*stored.ETag {
			t.Errorf("the page shows %q, the object has %s and %d bytes, %v", shown, *stored.ETag, len(got), err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if all := strings.Join(c.problems, "\n"); len(c.problems) != 3 || strings.Count(all, "status of 403") != 3 {
		t.Errorf("want a refusal of the file and of each part, but the browser has logged:\n%s", all)
	}
}
