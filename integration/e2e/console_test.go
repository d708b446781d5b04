//go:build linux

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"golang.org/x/sync/errgroup"

	"ostor/gateway/sigv4"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/testhttp"
)

// tab is a tab of Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu sync.Mutex

	// problems are the errors that the browser has logged, such as exceptions in scripts and
	// content that a security policy has blocked.
	problems []string
}

// openConsole signs in to the console of a store, and opens the list of buckets. It changes
// s.console to the host name that the browser uses.
func openConsole(t *testing.T, s *remote) *tab {
	t.Helper()
	c := openTab(t)
	// Browsers trust loopback addresses as they trust HTTPS. Use a host name instead, so that the
	// browser behaves as it would on another machine.
	s.console = strings.Replace(s.console, "127.0.0.1", "nas.test", 1)
	c.signIn(s.console+"/buckets", s)
	return c
}

// signIn opens a page, and signs in with the keys of a store.
func (c *tab) signIn(url string, s *remote) {
	c.t.Helper()
	c.do("sign in", chromedp.Navigate(url), chromedp.SendKeys(css("[name=access-key]"), s.access),
		chromedp.SendKeys(css("[name=secret-key]"), s.secret), chromedp.Click(css("button.primary")),
		chromedp.WaitVisible(css(".who")))
}

// openTab starts Chromium with an empty tab, and records the errors that it logs. All host names
// that end in .test lead to 127.0.0.1.
func openTab(t *testing.T) *tab {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("/usr/bin/chromium"),
		chromedp.WindowSize(1280, 900), chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("disable-gpu", true), // An emulated GPU costs much processor time.
		chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1"), chromedp.IgnoreCertErrors)
	// Chromium cannot use its sandbox as root, and refuses to start unless the sandbox is turned
	// off.
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	c := &tab{t: t, ctx: ctx}
	if err := chromedp.Listen(ctx, func(event any) {
		c.mu.Lock()
		defer c.mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			c.problems = append(c.problems, fmt.Sprintf("%+v", e.ExceptionDetails))
		case *log.EventEntryAdded:
			// Skip one harmless error: over plain HTTP, Chromium logs that it ignores the header
			// Cross-Origin-Opener-Policy.
			if e.Entry.Level == log.EntryLevelError && !strings.Contains(e.Entry.Text, "Cross-Origin-Opener-Policy") {
				c.problems = append(c.problems, fmt.Sprintf("%+v", e.Entry))
			}
		case *page.EventJavascriptDialogOpening:
			// Accept the question "Leave site?", which comes while an upload runs. If this call
			// fails, the test times out while it waits for the next page.
			go func() {
				_, _ = cdp.Call(ctx, chromedp.FromContext(ctx).Target, page.HandleJavaScriptDialog,
					page.HandleJavaScriptDialogParams{Accept: true})
			}()
		}
	}); err != nil {
		t.Fatal(err)
	}
	return c
}

// css is a CSS selector, as the actions of chromedp take it.
type css = chromedp.CSS

// do runs steps in the browser. If a step fails, do ends the test. The message of the failure
// begins with the parameter "what", which describes the steps, and includes the text of the page.
func (c *tab) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.ctx, rig.Timeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		text, _ := chromedp.Run(c.ctx, chromedp.Text(css("body")))
		c.t.Fatalf("%s: %v\nproblems: %q\nthe page: %s", what, err, c.problems, text)
	}
}

// open opens a page, and returns its text.
func (c *tab) open(url string) string {
	c.t.Helper()
	c.do(url, chromedp.Navigate(url), chromedp.WaitReady(css("main")))
	text, err := chromedp.Run(c.ctx, chromedp.Text(css("main")))
	if err != nil {
		c.t.Fatalf("%s: %v", url, err)
	}
	return text
}

// await waits until a JavaScript expression has a truthy value, and returns the value. To run a
// statement only once, tests pass an expression that is always truthy, such as "history.back() ||
// true".
func (c *tab) await(expression string) any {
	c.t.Helper()
	value, err := chromedp.Run(c.ctx, chromedp.Poll[any](expression, chromedp.WithPollingTimeout(rig.Timeout)))
	if err != nil {
		text, _ := chromedp.Run(c.ctx, chromedp.Text(css("body")))
		c.t.Fatalf("wait for %s: %v\nproblems: %q\nthe page: %s", expression, err, c.problems, text)
	}
	return value
}

// checkNoProblems fails the test if the browser has logged a problem since the last check.
func (c *tab) checkNoProblems(where string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.problems) > 0 {
		c.t.Errorf("%s: the browser reports %q", where, c.problems)
	}
	c.problems = nil
}

// checkAccessible fails the test if the open page breaks one of axe-core's accessibility rules,
// such as those for screen readers and keyboards.
func (c *tab) checkAccessible(where string) {
	c.t.Helper()
	axe, err := os.ReadFile(filepath.Join(installed(c.t, "OSTOR_WEB"), "axe-core/axe.min.js"))
	if err != nil {
		c.t.Fatal(err)
	}
	// Load axe-core into the page. The final 0 gives the script a result that is easy to return.
	if _, err := chromedp.Run(c.ctx, chromedp.Evaluate[any](string(axe)+"; 0")); err != nil {
		c.t.Fatal(err)
	}
	broken, err := chromedp.Run(c.ctx, chromedp.Evaluate[[]string](
		"axe.run().then((r) => r.violations.map((v) => v.help + ': ' + v.nodes[0].html))", chromedp.EvalAwaitPromise))
	if err != nil || len(broken) > 0 {
		c.t.Errorf("%s: %q, %v", where, broken, err)
	}
}

// TestConsolePages opens the main pages of the console in Chromium, with previews of all kinds.
func TestConsolePages(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	dir := t.TempDir()
	const script = "<script>parent.stolen = 1</script>"
	const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="64" height="48">` + script + "</svg>"
	for name, text := range map[string]string{"a.txt": "hello", "b.svg": svg, "c.pdf": "%PDF-1.4\n", "d.bin": "\x00",
		"e.html": script} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	newSDK(s).makeBucket(t, "pages")
	s.aws(t, "s3", "cp", "--recursive", "--only-show-errors", dir, "s3://pages/kinds")
	c := openConsole(t, s)
	const object = "/buckets/pages/object?key=kinds/"
	for path, want := range map[string]string{
		"/": "Last backup", "/buckets": "pages",
		"/buckets/pages": "kinds", "/buckets/pages?prefix=kinds/": "a.txt",
		"/buckets/pages/settings": "Lifecycle", object + "a.txt": "hello", object + "d.bin": "No preview",
		object + "e.html": "<script>", object + "c.pdf": "Size", "/admin": "Object server", "/admin/audit": "Result",
		"/admin/accounts": "admin@ostor.local", "/admin/operator-groups": "No operator groups",
		"/admin/operator-groups/readers": "Create operator group",
		"/admin/events":                  "No targets yet", "/buckets/pages/uploads": "No unfinished uploads",
		"/admin/usage": "Largest accounts", "/admin/settings": "ostor.encryption.enabled",
		"/admin/jobs": "Delete unused object contents", "/admin/backups": "No backup is recorded",
	} {
		if text := c.open(s.console + path); !strings.Contains(text, want) {
			t.Errorf("%s has no %q:\n%s", path, want, text)
		}
		c.checkAccessible(path)
		c.checkLegible(path)
		c.checkNoProblems(path)
	}

	// The preview of an SVG image must show the image, and must not run its script.
	c.open(s.console + object + "b.svg")
	if width := c.await("document.querySelector('.preview img').naturalWidth"); width != 64.0 {
		t.Errorf("the image has a width of %v", width)
	}
	// If the image's script had run in the page, it would have set window.stolen.
	if c.await("[window.stolen || 'no']").([]any)[0] != "no" {
		t.Error("the script of an image has changed the page")
	}
	c.checkNoProblems("an image")

	// The console must ask for confirmation before it saves a lifecycle rule for the whole bucket.
	const form = "details:has([value=add-lifecycle]) "
	ask := chromedp.Steps(chromedp.Click(css(form+"summary")), chromedp.SendKeys(css(form+"[name=days]"), "30"),
		chromedp.Click(css(form+"button")), chromedp.WaitVisible(css(".empty button.danger")))
	c.open(s.console + "/buckets/pages/settings")
	c.do("add a rule", ask)
	c.checkAccessible("the question")
	c.do("cancel", chromedp.Click(css(".empty a.button")))
	c.await("document.body.textContent.includes('Objects stay until somebody deletes them.')")
	c.open(s.console + "/buckets/pages/settings")
	c.do("confirm", ask, chromedp.Click(css(".empty button.danger")))
	c.await("document.querySelector('.rule')?.textContent.includes('Delete them after 30 days.')")
	c.checkNoProblems("the question")
}

// TestConsoleLargeUpload uploads 2 GiB through the console, and reloads the page in the middle of
// the upload.
func TestConsoleLargeUpload(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	name := filepath.Join(t.TempDir(), "large.img")
	const size = 2 << 30
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	// Make a sparse file, with a few bytes every 50 MB.
	for at := int64(0); at < size; at += 50e6 {
		if _, err := fmt.Fprintf(io.NewOffsetWriter(f, at), "bytes from %d", at); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	newSDK(s).makeBucket(t, "large")
	c := openConsole(t, s)
	choose := chromedp.Steps(chromedp.Navigate(s.console+"/buckets/large"),
		chromedp.SetUploadFiles(css("[data-files]"), []string{name}))

	// Begin the upload, and wait until 200 MB are sent.
	c.do("begin", choose)
	c.await("+(document.querySelector('#uploads progress') || {}).value > 200e6")
	// Reload the page and choose the file again. The upload then resumes where it was.
	c.do("reload", choose)
	const listed = "[...document.querySelectorAll('#rows .name')].some((e) => e.textContent.includes('large.img'))"
	// Wait in steps of 200 MB, so that each step has its own timeout.
	for sent := 400e6; sent < size; sent += 200e6 {
		c.await(fmt.Sprintf("%s || +(document.querySelector('#uploads progress') || {}).value > %.0f", listed, sent))
	}
	c.await(listed)
	c.checkNoProblems("the upload")

	// The stored object must have the same hash as the file.
	want := sha256.New()
	got := sha256.New()
	if _, err := io.Copy(want, io.NewSectionReader(f, 0, size)); err != nil {
		t.Fatal(err)
	}
	reply, err := testhttp.Client.Get(strings.TrimSpace(s.aws(t, "s3", "presign", "s3://large/large.img")))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	if n, err := io.Copy(got, reply.Body); err != nil || n != size || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		t.Errorf("the object has %d bytes, which differ from the file (%v)", n, err)
	}
}

// TestConsoleLargeFolder checks that the console copes with a folder of 100,000 objects: it
// scrolls, searches and sorts, and interrupts a move and a deletion.
func TestConsoleLargeFolder(t *testing.T) {
	t.Parallel()
	const number = 100_000
	s := onServe(t)
	newSDK(s).makeBucket(t, "many")

	// Store the empty objects logs/100000 to logs/199999.
	var puts errgroup.Group
	puts.SetLimit(32)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
	for i := range number {
		puts.Go(func() error {
			url := s.endpoint + "/many/logs/" + strconv.Itoa(number+i)
			r, err := http.NewRequestWithContext(t.Context(), "PUT", url, http.NoBody)
			if err != nil {
				return err
			}
			if err := sigv4.Sign(r, s.access, s.secret, "us-east-1", time.Now()); err != nil {
				return err
			}
			reply, err := client.Do(r)
			if err != nil {
				return err
			}
			_ = reply.Body.Close()
			if reply.StatusCode != http.StatusOK {
				return fmt.Errorf("put: %s", reply.Status)
			}
			return nil
		})
	}
	if err := puts.Wait(); err != nil {
		t.Fatal(err)
	}

	// Each scroll to the end of the page must load more rows.
	c := openConsole(t, s)
	const rows = "document.querySelectorAll('#rows .name').length"
	c.open(s.console + "/buckets/many?prefix=logs/")
	for _, shown := range []int{200, 400, 600} {
		c.await(fmt.Sprintf("%s >= %d", rows, shown))
		c.await("scrollTo(0, document.body.scrollHeight) || true")
	}

	// A search first finds the names that begin with the text: 199990 to 199999.
	c.do("find", chromedp.SendKeys(css("[name=find]"), "19999"))
	c.await(rows + " == 10")
	c.do("search the rest", chromedp.Click(css("#rows .more button")))
	// The search in the rest of the folder finds one more name: 119999.
	c.await("document.querySelector('#rows .none') && " + rows + " == 11")

	// The folder is too large to be sorted at once, and the page must say so.
	c.open(s.console + "/buckets/many?prefix=logs/&sort=-time")
	c.awaitText("#listing .problem", "only the first batch")
	c.checkUsable("a batch")
	c.checkNoProblems("the folder")

	// Rename the folder, and press Stop while its objects are being moved. Both folders must then
	// have objects.
	c.open(s.console + "/buckets/many")
	c.do("stop a move", chromedp.Click(css("#rows [data-move]")), chromedp.KeyEvent("moved"+kb.Enter))
	c.await("document.querySelector('#stop')?.dispatchEvent(new PointerEvent('pointerdown', {bubbles: true}))")
	c.awaitNames("logs moved")

	// Delete the folder, and leave the progress page. That must stop the deletion.
	c.open(s.console + "/buckets/many")
	// Let the page set window.stopped when it aborts a request. "|| true" ends the wait at once.
	c.await("document.addEventListener('hx:abort', () => { window.stopped = true }) || true")
	c.do("delete it", chromedp.Click(css("#rows input")), chromedp.Click(css(".bulk button")))
	c.awaitText("h1", "Delete ")
	c.click(".empty button.danger")
	// The progress page is replaced after each batch of deletions, so one script must both find the
	// link to the buckets and click it.
	c.await("document.querySelector('[data-work]') && " +
		"(document.querySelector('.side [href$=buckets]').click() || true)")
	c.await("document.querySelector('h1').textContent == 'Buckets' && window.stopped")
	if text := c.open(s.console + "/buckets/many"); !strings.Contains(text, "logs") {
		t.Errorf("the deletion went on after its page was left:\n%s", text)
	}
}

// TestConsoleBack deletes an object and presses the browser's Back button. The console must say
// that the object does not exist.
func TestConsoleBack(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	newSDK(s).makeBucket(t, "back")
	name := filepath.Join(t.TempDir(), "a.txt")
	if err := os.WriteFile(name, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.aws(t, "s3", "cp", "--only-show-errors", name, "s3://back")
	c := openConsole(t, s)
	c.open(s.console + "/buckets/back")
	c.do("delete", chromedp.Click(css("#rows .name a")), chromedp.Click(css(".tools .danger")),
		chromedp.WaitVisible(css(".drophint")))

	// The first step back leads to the page of the deleted object, and the second to its bucket.
	c.await("history.back() || true")
	c.await("document.querySelector('h1').textContent == 'This object does not exist'")
	c.await("history.back() || true")
	c.await("document.querySelector('.drophint')")
	c.checkNoProblems("the way back")
}

// TestConsoleForms checks that a form keeps its text when the server refuses it, when the session
// has ended, and when another user has signed in in another tab.
func TestConsoleForms(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	newSDK(s).makeBucket(t, "taken")
	c := openConsole(t, s)
	const name = "#new-bucket [name=name]"
	// create submits the form. The form must show a refusal that contains message, and must still
	// have the typed name.
	create := func(message string) {
		t.Helper()
		c.do(message, chromedp.Click(css("#new-bucket button.primary")))
		c.await(fmt.Sprintf("document.querySelector('#new-bucket [role=alert]')?.textContent.includes(%q)", message))
		if text := c.await("document.querySelector('" + name + "').value"); text != "taken" {
			t.Errorf("%s: the form has the name %v", message, text)
		}
		c.checkAccessible(message)
	}
	c.do("type a name", chromedp.Click(css("[data-open=new-bucket]")), chromedp.SendKeys(css(name), "taken"))
	create("There is already a bucket taken")

	// Pretend that the page was made for another user than the one who is signed in.
	c.await("document.querySelector('[data-visitor]').dataset.visitor = 'another'")
	create("You are now signed in as admin@ostor.local")

	// Sign out without the page's knowledge, as another tab would do.
	c.await("fetch('/logout', {method: 'POST'}).then(() => true)")
	create("You are signed out")

	// Closing the dialog must give the focus back to the button that has opened it.
	c.do("close with the keyboard", chromedp.KeyEvent(kb.Escape))
	c.await("document.activeElement.dataset.open == 'new-bucket'")
}

// TestConsoleOnPhone opens pages at the width of a small phone, and checks that nothing is wider.
func TestConsoleOnPhone(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	newSDK(s).makeBucket(t, "phone")
	c := openConsole(t, s)

	// Store an object with a very long name.
	url := s.endpoint + "/phone/" + strings.Repeat("x", 1000)
	r, err := http.NewRequestWithContext(t.Context(), "PUT", url, strings.NewReader("text"))
	if err != nil {
		t.Fatal(err)
	}
	if err := sigv4.Sign(r, s.access, s.secret, "us-east-1", time.Now()); err != nil {
		t.Fatal(err)
	}
	reply, err := testhttp.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = reply.Body.Close()
	c.do("a small window", chromedp.EmulateViewport(360, 740))
	for _, path := range []string{"/", "/buckets/phone", "/buckets/phone/object?key=" + strings.Repeat("x", 1000),
		"/buckets/phone/settings", "/admin", "/admin/usage", "/admin/accounts", "/admin/settings", "/admin/audit",
		"/admin/jobs", "/no-such-page"} {
		c.open(s.console + path)
		if width := c.await("document.documentElement.scrollWidth"); width != 360.0 {
			t.Errorf("%s has a width of %v", path, width)
		}
		c.checkAccessible(path)
	}

	// The long name must be shortened, and not wrapped into many lines.
	c.open(s.console + "/buckets/phone")
	if height := c.await("document.querySelector('#rows tr').offsetHeight").(float64); height > 100 {
		t.Errorf("the row of a long name has a height of %v", height)
	}
}

// TestConsoleUploadOverRestart checks that an upload in the console survives a restart of the
// server.
func TestConsoleUploadOverRestart(t *testing.T) {
	t.Parallel()
	s := serve(t)
	newSDK(s).makeBucket(t, "restart")
	name := filepath.Join(t.TempDir(), "file.img")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(name, 800<<20); err != nil {
		t.Fatal(err)
	}
	c := openConsole(t, s)
	c.do("begin", chromedp.Navigate(s.console+"/buckets/restart"),
		chromedp.SetUploadFiles(css("[data-files]"), []string{name}))
	// The script waits until the progress bar exists and shows more than 50 MB.
	c.await("+(document.querySelector('#uploads progress') || {}).value > 50e6")

	// Stop the server after the first 50 MB. The upload must wait, and complete after the restart.
	if err := s.store.Server.Process.Stop(syscall.SIGTERM, rig.Timeout); errors.Is(err, harness.ErrStuck) {
		t.Error(err)
	}
	c.await("document.querySelector('#uploads').textContent.includes('waiting for the server')")
	s.store.Server.Start()
	stopAtEnd(t, s.store.Server)
	c.await("[...document.querySelectorAll('#rows .name')].some((e) => e.textContent.includes('file.img'))")
}
