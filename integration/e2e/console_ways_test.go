//go:build linux

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/chromedp"

	"ostor/integration/internal/rig"
)

// drawing is an SVG image with a script. If the script runs, it sets localStorage.stolen.
const drawing = `<svg xmlns="http://www.w3.org/2000/svg" width="64" height="48">` +
	`<script>localStorage.stolen = 1</script></svg>`

// TestConsoleWays does the same steps in the console for each way in which a browser can reach it,
// such as tunnels, proxies and paths. All of these must work without a setting in ostor.
func TestConsoleWays(t *testing.T) {
	t.Parallel()
	s := serve(t)
	newSDK(s).makeBucket(t, "ways")
	file := filepath.Join(t.TempDir(), "a.svg")
	if err := os.WriteFile(file, []byte(drawing), 0o600); err != nil {
		t.Fatal(err)
	}
	plain, secure := startProxy(t, s.endpoint, s.console)
	c := openTab(t)
	for _, way := range []struct {
		name, home string // home is the URL of the console's first page
		warns      bool   // whether the console warns that share links need --public-url
	}{
		{"another name", "http://nas.test:" + portOf(s.console) + "/", false},
		{"mapped port", "http://mapped.test:" + forwardPort(t, "127.0.0.1", s.console) + "/", true},
		{"tunnel over IPv6", "http://[::1]:" + forwardPort(t, "::1", s.console) + "/", true},
		{"only proxy_pass", "http://bare.test:" + plain + "/", true},
		{"path removed", "http://removed.test:" + plain + "/console/", true},
		{"path passed on", "http://passed.test:" + plain + "/console/", true},
		{"TLS", "https://tls.test:" + secure + "/", true},
		{"TLS and path", "https://tls-path.test:" + secure + "/tools/ostor/", true},
	} {
		t.Run(way.name, func(t *testing.T) {
			c.t = t

			// Sign in, follow some links, make a folder named "..", and upload and view a file in
			// it.
			c.signIn(strings.TrimSuffix(way.home, "/"), s)
			c.click("#to-space")
			c.await("document.querySelector('#space')")
			c.click(".side [href$=buckets]")
			c.click("#rows .name a")
			c.click("[data-open=new-folder]")
			c.do("name a folder", chromedp.SendKeys(css("#new-folder [name=name]"), way.name+"/.."))
			c.click("#new-folder .primary")
			c.await("document.querySelector('h1').textContent == '..'")
			c.do("upload", chromedp.SetUploadFiles(css("[data-files]"), []string{file}))
			c.click("#rows .name a")
			c.await("document.querySelector('.preview img')?.naturalWidth == 64")
			c.awaitFile("document.querySelector('.tools a.primary').href", drawing)

			// Make a share link. Wait until the page has tested whether it can reach the S3 address
			// that the console has guessed.
			c.click("[data-open=share]")
			c.click("#share .primary")
			c.await("document.querySelector('#link input') && !document.querySelector('[data-probe]')")
			text := c.await("document.querySelector('#link').innerText").(string)
			if strings.Contains(text, "--public-url") != way.warns {
				t.Errorf("the dialog says %q", text)
			}
			link := c.await("document.querySelector('#link input').value").(string)

			// Signing out must lead to the login page at the same address.
			c.click("#share [data-close]")
			c.await("history.back() || true")
			c.do("sign out", chromedp.WaitVisible(css("[data-drop]")), chromedp.Click(css(".who button")),
				chromedp.WaitVisible(css(".login")))
			if at := c.await("location.href"); at != way.home+"login" {
				t.Errorf("the journey ends at %v", at)
			}
			c.checkNoProblems(way.name)

			// If the console has not warned, the share link must work.
			if !way.warns {
				other := c.newTab()
				other.do("follow the link", chromedp.Navigate(link))
				other.await("document.documentElement.getAttribute('width') == '64'")
			}
		})
	}

	// If S3 has the same origin as the console, pages in buckets could use the session. The login
	// page must then warn, and must not let anybody sign in.
	c.t = t
	c.do("S3 on the same origin", chromedp.Navigate("http://shared.test:"+plain+"/console/"),
		chromedp.WaitVisible(css("[data-shared-origin]")), chromedp.WaitReady(css(".login button:disabled")))
}

// click waits until the scripts of the page have loaded, and then clicks an element. Without the
// scripts, a click on a link would load a whole page.
func (c *tab) click(selector string) {
	c.t.Helper()
	c.await(fmt.Sprintf("document.readyState == 'complete' && !!document.querySelector(%q)", selector))
	c.do(selector, chromedp.Click(css(selector)))
}

// newTab opens another tab of the same browser. The errors that the browser logs in the new tab are
// not recorded.
func (c *tab) newTab() *tab {
	ctx, cancel := chromedp.NewContext(c.ctx)
	c.t.Cleanup(cancel)
	// chromedp opens the tab with its first call, even if that has no actions.
	if err := chromedp.Do(ctx); err != nil {
		c.t.Fatal(err)
	}
	return &tab{t: c.t, ctx: ctx}
}

// awaitFile downloads a file in the browser, and checks that its content is want. url is a
// JavaScript expression that gives the address.
func (c *tab) awaitFile(url, want string) {
	c.t.Helper()
	got, err := chromedp.Run(c.ctx, chromedp.Evaluate[string](fmt.Sprintf("fetch(%s).then((r) => r.text())", url),
		chromedp.EvalAwaitPromise))
	if err != nil || got != want {
		c.t.Errorf("the download got %q, %v", got, err)
	}
}

// TestConsoleHostileFiles uploads an HTML page and an SVG image that have scripts, and opens the
// URLs of their previews directly. The browser must save the files, and must not run the scripts.
func TestConsoleHostileFiles(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	newSDK(s).makeBucket(t, "hostile")
	files := map[string]string{"a.svg": drawing, "b.html": "<script>localStorage.stolen = 1</script>"}
	saved := t.TempDir()
	c := openConsole(t, s)
	c.saveFilesIn(saved)
	for name, text := range files {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c.open(s.console + "/buckets/hostile")
		c.do("upload", chromedp.SetUploadFiles(css("[data-files]"), []string{file}),
			chromedp.WaitVisible(css("#rows input[value='"+name+"']")))
		c.awaitSaved(fmt.Sprintf("location.href = 'buckets/hostile/preview?key=%s'", name))
		if got, err := os.ReadFile(filepath.Join(saved, name)); err != nil || !bytes.Equal(got, []byte(text)) {
			t.Errorf("%s was saved as %q, %v", name, got, err)
		}
	}
	if c.await("localStorage.stolen || 'no'") != "no" {
		t.Error("a file of a customer has run on the origin of the console")
	}
}

// saveFilesIn makes the browser save downloads in dir without asking.
func (c *tab) saveFilesIn(dir string) {
	c.t.Helper()
	if _, err := cdp.Call(c.ctx, chromedp.FromContext(c.ctx).Target, browser.SetDownloadBehavior,
		browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir, EventsEnabled: new(true)}); err != nil {
		c.t.Fatal(err)
	}
}

// awaitSaved evaluates a JavaScript expression that starts a download, and waits until the browser
// has saved the file.
func (c *tab) awaitSaved(expression string) {
	c.t.Helper()
	ctx, done := context.WithTimeout(c.ctx, rig.Timeout)
	defer done()
	if err := chromedp.Listen(ctx, func(event any) {
		if e, ok := event.(*browser.EventDownloadProgress); ok && e.State == "completed" {
			done()
		}
	}); err != nil {
		c.t.Fatal(err)
	}
	c.await(expression)
	<-ctx.Done()
	// The listener cancels ctx when the download is complete. After a timeout, ctx has another
	// error.
	if !errors.Is(ctx.Err(), context.Canceled) {
		c.t.Fatalf("%s: the browser has saved nothing", expression)
	}
}

// TestConsoleFailedUpload uploads through an nginx that limits each request to 1 MB, as nginx does
// by default. The page must say what is wrong, and must let the user abort the upload.
func TestConsoleFailedUpload(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	newSDK(s).makeBucket(t, "failed")
	file := filepath.Join(t.TempDir(), "large.img")
	if err := os.WriteFile(file, make([]byte, 17<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	plain, _ := startProxy(t, s.endpoint, s.console)
	bucket := "http://removed.test:" + plain + "/console/buckets/failed"
	c := openTab(t)
	c.signIn(bucket, s)
	c.do("upload", chromedp.SetUploadFiles(css("[data-files]"), []string{file}))
	c.awaitText("#uploads", "client_max_body_size")
	c.click(".below a[href$=uploads]")
	c.do("list it", chromedp.WaitVisible(css(".tools .danger")))
	c.checkAccessible("unfinished uploads")
	c.choose("Abort")
	c.await("document.querySelector('#uploads').textContent.includes('Aborted')")
	if text := c.open(bucket + "/uploads"); !strings.Contains(text, "No unfinished uploads") {
		t.Errorf("after the abort, the page says:\n%s", text)
	}
}
