//go:build linux

package e2e

import (
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/chromedp/chromedp"

	"ostor/integration/internal/harness"
)

// TestClientInBrowser runs the manual's two examples of uploads from a browser. In both, Chromium
// uploads files from a page of another origin to presigned URLs, which the SDK for JavaScript
// makes.
func TestClientInBrowser(t *testing.T) {
	t.Parallel()
	const small, valid = "a small+file ü.txt", "expiresIn: 600"
	t.Run("guide", func(t *testing.T) {
		if problems := uploadInBrowser(t, "browser", valid, map[string]int{small: 1234}); len(problems) != 0 {
			t.Errorf("the browser has logged %q", problems)
		}
	})
	// The added option signingDate dates every second presigned URL an hour back, so that it has
	// expired when the page gets it. The page must be able to read the refusal, and then retry with
	// a new URL. That gives three refusals: one for the small file, and one for each part of the
	// large file.
	t.Run("reference", func(t *testing.T) {
		problems := uploadInBrowser(t, "../reference/clients",
			valid+", signingDate: new Date(Date.now() - 3600e3 * (globalThis.late = !globalThis.late))",
			map[string]int{small: 1234, "two parts.bin": 9 << 20})
		if all := strings.Join(problems, "\n"); len(problems) != 3 || strings.Count(all, "status of 403") != 3 {
			t.Errorf("want a refusal of the file and of each part, but the browser has logged:\n%s", all)
		}
	})
}

// uploadInBrowser runs an example of the manual. The parameter "manual" is the path of the
// example's page, relative to docs/clients. options is the JavaScript that replaces the example's
// options for presigning. In Chromium, it then uploads a file for each name in sizes, and compares
// the stored objects. It returns the errors that the browser has logged.
func uploadInBrowser(t *testing.T, manual, options string, sizes map[string]int) []string {
	t.Helper()
	home := t.TempDir()
	env := withNPM(t, home)
	s := onServe(t)

	// Start the example's web server. npm first installs its packages, which can take minutes.
	origin := fmt.Sprint("http://app.test:", harness.FreePort(t))
	page := strings.NewReplacer("http://localhost:8080", origin, "expiresIn: 600", options).
		Replace(s.clientPage(t, manual))
	server := readPage(t, page, home).shell(t, home, env)
	harness.Start(t, server, syscall.SIGKILL).Ready(t, "^Open "+regexp.QuoteMeta(origin)+"$", 10*time.Minute)

	c := openTab(t)
	c.do("open", chromedp.Navigate(origin))
	for name, size := range sizes {
		content := make([]byte, size)
		rand.Read(content)
		file := filepath.Join(home, name)
		writeClientFile(t, file, string(content))
		c.do("choose "+name, chromedp.SetUploadFiles(css("#file"), []string{file}))
		// The example shows its result in the element with the id "result".
		shown := c.await(fmt.Sprintf("result.value.startsWith(%q) && result.value", name))
		object := &awss3.GetObjectInput{Bucket: aws.String("uploads"), Key: &name}
		stored, err := newSDK(s).c.GetObject(t.Context(), object)
		if err != nil {
			t.Fatalf("the page shows %q: %v", shown, err)
		}
		got, err := io.ReadAll(stored.Body)
		stored.Body.Close()
		if err != nil || string(got) != string(content) {
			t.Errorf("the object has %d bytes, which differ from the file (%v)", len(got), err)
		}
		if shown != name+" has the ETag "+*stored.ETag {
			t.Errorf("the page shows %q, but the object has the ETag %s", shown, *stored.ETag)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.problems)
}
