//go:build linux

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestConsoleFileBrowser uses the console's file browser. It reads the labels that say whether a
// bucket is private or public, and sorts, searches, renames and moves objects. Then it views the
// bucket as it was before these changes.
func TestConsoleFileBrowser(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	fillForBrowsing(t, newSDK(s))
	before := time.Now().Truncate(time.Second)
	c := openConsole(t, s)
	if _, err := cdp.Call(c.ctx, chromedp.FromContext(c.ctx).Target, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"}); err != nil {
		t.Fatal(err)
	}

	// The label "private" or "public" of a bucket is loaded only when its row comes into view.
	c.awaitText("#rows tr:first-child .access", "private")
	c.awaitText("#rows tr:last-child .access", "…")
	c.await("scrollTo(0, document.body.scrollHeight) || true")
	c.awaitText("#rows tr:last-child .access", "public")
	c.checkUsable("labels")

	// Sort and search.
	c.open(s.console + "/buckets/website")
	c.do("largest first", chromedp.Click(css("#sort-Size")))
	c.awaitNames("docs photos backup.tar.gz Übersicht.md config.json")
	c.checkUsable("sorted")
	// The column heading keeps the focus, so Enter reverses the order.
	c.do("smallest first", chromedp.KeyEvent(kb.Enter))
	c.awaitNames("docs photos config.json Übersicht.md backup.tar.gz")
	c.do("search", chromedp.SendKeys(css("[name=find]"), "BERS"))
	c.awaitNames("docs/Members.txt Übersicht.md")
	c.do("sort the results", chromedp.Click(css("#sort-Size")))
	c.awaitNames("Übersicht.md docs/Members.txt")
	c.checkUsable("search")

	// Rename an object. Wait for the next second first, because the dialog for viewing an earlier
	// time takes only whole seconds.
	time.Sleep(time.Until(before.Add(time.Second)))
	// The dialog selects the name without its extension, so typing "Guide" asks for Guide.txt,
	// which exists already.
	c.do("rename", chromedp.Click(css("[data-move='docs/Members.txt']")), chromedp.KeyEvent("Guide"+kb.Enter))
	c.awaitText("#move [role=alert]", "already has an object")
	c.checkUsable("rename")
	// The browser has logged the refusal as an error, which is expected.
	c.mu.Lock()
	c.problems = slices.DeleteFunc(c.problems, func(p string) bool { return strings.Contains(p, "status of 409") })
	c.mu.Unlock()
	c.do("another name", chromedp.KeyEvent("2"+kb.Enter))
	c.awaitNames("Guide.txt Guide2.txt")
	c.do("open it", chromedp.Click(css("#rows .name a")), chromedp.WaitVisible(css(".preview")))
	c.checkUsable("object")
	c.do("rename it there", chromedp.Click(css(".tools [data-move]")), chromedp.KeyEvent("Manual"+kb.Enter))
	c.awaitNames("Guide2.txt Manual.txt")

	// Move the folder with 250 photos and the object config.json to another bucket. That bucket
	// already has a config.json, so this one object must stay behind.
	c.open(s.console + "/buckets/website")
	c.do("select", chromedp.Click(css("[value='photos/']")), chromedp.Click(css("[value='config.json']")))
	c.checkUsable("selection")
	c.do("move", chromedp.Click(css(".bulk [data-move]")), chromedp.WaitReady(css("option[value=archive-00]")),
		chromedp.SetValue(css("#move [name=bucket]"), "archive-00"))
	c.checkUsable("move")
	// Replace the browser's fetch, so that all requests that continue the move wait until the
	// JavaScript function release is called. That keeps the progress on the page.
	c.await(`(window.send = fetch, window.held = new Promise((go) => { window.release = go }),
		window.fetch = (url, o) => o?.body?.has('state') ? held.then(() => send(url, o)) : send(url, o), true)`)
	c.do("begin", chromedp.Click(css("#move .primary")))
	c.awaitText(".moving", "of 251 objects moved")
	c.checkUsable("progress")
	c.await("release() || true")
	c.awaitText("h1", "1 object could not be moved")
	c.checkUsable("result")
	if n := newSDK(s).count(t, "archive-00", "photos/"); n != 250 {
		t.Errorf("%d photos have arrived", n)
	}
	c.do("back", chromedp.Click(css(".tools a:first-child")))
	c.awaitNames("docs backup.tar.gz config.json Übersicht.md")

	// View the bucket as it was before the changes. The browser's time zone is UTC+05:30.
	local := before.In(time.FixedZone("", (5*60+30)*60))
	c.do("an earlier time", chromedp.Click(css("[data-open=past]")))
	c.await(fmt.Sprintf("document.querySelector('[name=at]').value = %q", local.Format("2006-01-02T15:04:05")))
	c.checkUsable("time")
	c.do("show it", chromedp.Click(css("#past .primary")))
	c.awaitText(".notice", local.Format("15:04:05")+" UTC+05:30")
	c.awaitNames("docs photos backup.tar.gz config.json Übersicht.md")
	c.checkUsable("past")
	c.do("a folder", chromedp.Click(css("#rows .name a")))
	c.awaitNames("Guide.txt Members.txt")
	c.do("a file", chromedp.Click(css("#rows .name a")))
	c.awaitText(".preview", "xxxxx")
	c.do("up", chromedp.Click(css(".crumbs a:last-child")))
	c.awaitNames("Guide.txt Members.txt")
	c.checkNoProblems("the file browser")
}

// fillForBrowsing makes the buckets and objects that TestConsoleFileBrowser works on.
func fillForBrowsing(t *testing.T, store sdk) {
	t.Helper()
	sure := func(_ any, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(bucket, key string, size int) {
		sure(store.c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
			Body: strings.NewReader(strings.Repeat("x", size))}))
	}
	// With this many buckets before it, the bucket "website" is only visible after scrolling.
	for i := range 24 {
		store.makeBucket(t, fmt.Sprintf("archive-%02d", i))
	}
	put("archive-00", "config.json", 1)
	bucket := "website"
	sure(store.c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket, ACL: "public-read"}))
	sure(store.c.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: &bucket,
		VersioningConfiguration: &types.VersioningConfiguration{Status: "Enabled"}}))
	for key, size := range map[string]int{"backup.tar.gz": 3e6, "Übersicht.md": 12e3, "config.json": 31,
		"docs/Guide.txt": 5, "docs/Members.txt": 9} {
		put(bucket, key, size)
	}
	for i := range 250 {
		put(bucket, fmt.Sprintf("photos/%d.jpg", i), 1)
	}
}

// awaitText waits until the first element that matches the selector contains the text.
func (c *tab) awaitText(selector, text string) {
	c.t.Helper()
	c.await(fmt.Sprintf("document.querySelector(%q)?.textContent.includes(%q)", selector, text))
}

// awaitNames waits until the listing shows exactly these names, which are separated by spaces.
func (c *tab) awaitNames(names string) {
	c.t.Helper()
	c.await(fmt.Sprintf("[...document.querySelectorAll('#rows bdi')].map((e) => e.textContent).join(' ') == %q", names))
}

// checkUsable checks that the open page is accessible, that it fits a phone, and that no text is
// cut off.
func (c *tab) checkUsable(where string) {
	c.t.Helper()
	c.checkAccessible(where)
	const phoneWidth, phoneHeight = 360, 740
	c.do("a small window", chromedp.EmulateViewport(phoneWidth, phoneHeight))
	if width := c.await("document.documentElement.scrollWidth"); width != float64(phoneWidth) {
		c.t.Errorf("%s has a width of %v", where, width)
	}
	c.checkLegible(where)
}
