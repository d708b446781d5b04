//go:build linux

package packages

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// signIn opens the console as a browser does, and signs in with the keys that the user has seen.
// That must be possible a minute after the first command. Downloads before it don't count.
func signIn(t *testing.T, console string, k keys, begin time.Time) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := http.Client{Jar: jar, Timeout: 10 * time.Second}
	read := func(r *http.Response, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v\n%s", r.Request.URL, r.Status, err, b)
		}
		return string(b)
	}
	if page := read(browser.Get(console)); !strings.Contains(page, `name="secret-key"`) {
		t.Fatalf("the console does not ask for keys:\n%s", page)
	}
	page := read(browser.PostForm(console+"/login", url.Values{"access-key": {k.access}, "secret-key": {k.secret}}))
	if strings.Contains(page, `name="secret-key"`) {
		t.Fatalf("the console does not accept the keys:\n%s", page)
	}
	took := time.Since(begin)
	t.Logf("signed in %.1f s after the first command", took.Seconds())
	if took > time.Minute {
		t.Errorf("that took more than a minute")
	}
}

var printed = regexp.MustCompile(`(?s)endpoint +http://(\S+)\s+console +(\S+)\s+access key +(\S+)\s+secret key +(\S+)`)

// TestClone runs the first commands of README.md on a terminal. The Go toolchain and the modules
// are there, and so is what `make packages-test` has compiled.
func TestClone(t *testing.T) {
	built(t, "SHA256SUMS")
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	first := regexp.MustCompile(`(?m)^    git clone <this repository> (.*)\n    (.*)$`).FindStringSubmatch(string(page))
	if first == nil {
		t.Fatal("README.md does not begin with a clone")
	}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	screen := filepath.Join(t.TempDir(), "screen")
	run := exec.Command("script", "--quiet", "--flush", "--return", "--command",
		"git clone --quiet "+repository+" "+first[1]+" && "+first[2], screen)
	run.Dir = t.TempDir()
	run.Env = append(os.Environ(), "OSTOR_LISTEN="+freeAddress(t), "OSTOR_LOCAL_DIR="+t.TempDir())
	run.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	begin := time.Now()
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = run.Process.Signal(syscall.SIGTERM)
		_ = run.Wait()
	})
	var text []byte
	for ; time.Since(begin) < 5*time.Minute; time.Sleep(100 * time.Millisecond) {
		text, _ = os.ReadFile(screen)
		if m := printed.FindSubmatch(text); m != nil {
			k := keys{string(m[3]), string(m[4])}
			signIn(t, string(m[2]), k, begin)
			c := client(string(m[1]), k)
			bucket := "hello"
			if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
			put(t, c, bucket, "one")
			return
		}
	}
	t.Fatalf("it prints no keys:\n%s", text)
}
