//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// choose clicks the button with the given text in the list of uploads. A CSS selector cannot match
// a text, so it first gives that button the id "chosen".
func (c *tab) choose(text string) {
	c.t.Helper()
	c.await(fmt.Sprintf(`(() => {
		document.querySelector('#chosen')?.removeAttribute('id');
		const button = [...document.querySelectorAll('#uploads button')].find((b) => b.textContent == %q);
		return button && (button.id = 'chosen');
	})()`, text))
	c.do(text, chromedp.Click(css("#chosen")))
}

// upload creates files with the given names and size, and chooses them for upload on the open page.
func (c *tab) upload(size int64, names ...string) {
	c.t.Helper()
	dir := c.t.TempDir()
	var files []string
	for _, name := range names {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			c.t.Fatal(err)
		}
		if err := os.Truncate(file, size); err != nil {
			c.t.Fatal(err)
		}
		files = append(files, file)
	}
	c.await("document.readyState == 'complete'")
	c.do("upload", chromedp.SetUploadFiles(css("[data-files]"), files))
}

// pauseUploads makes the browser delay the requests of uploads, until the test calls the JavaScript
// function release. Meanwhile the JavaScript variable held has the delayed requests, so that a test
// can wait for their number.
func (c *tab) pauseUploads() {
	c.t.Helper()
	// The script's abort first sends a delayed request, and then aborts that request.
	c.await(`(() => {
		const { send, abort } = XMLHttpRequest.prototype;
		window.held = new Map();
		XMLHttpRequest.prototype.send = function (body) { held.set(this, body); };
		XMLHttpRequest.prototype.abort = function () { send.call(this, held.get(this)); held.delete(this); abort.call(this); };
		window.release = () => {
			Object.assign(XMLHttpRequest.prototype, { send, abort });
			held.forEach((body, request) => request.send(body));
			return true;
		};
		return true;
	})()`)
}

// TestConsoleUploadQuestions checks the questions that the console asks when an upload would
// replace an object, and the buttons that cancel uploads. The user may only write to one folder.
func TestConsoleUploadQuestions(t *testing.T) {
	t.Parallel()
	// The console uploads a file of this size in parts.
	const large = 17 << 20
	s := onServe(t).customer(t, "ada@example.com")
	newSDK(s).makeBucket(t, "photos")
	s.aws(t, "iam", "create-user", "--user-name", "ann")
	s.aws(t, "iam", "put-user-policy", "--user-name", "ann", "--policy-name", "inbox", "--policy-document",
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:PutObject","s3:AbortMultipartUpload"],
		"Resource":"arn:aws:s3:::photos/inbox/*"}]}`)
	keys := strings.Fields(s.aws(t, "iam", "create-access-key", "--user-name", "ann", "--output", "text", "--query",
		"AccessKey.[AccessKeyId,SecretAccessKey]"))
	// stored checks the objects in the bucket. want has the name and the size of each, separated by
	// spaces.
	stored := func(want string) {
		t.Helper()
		got := s.aws(t, "s3api", "list-objects-v2", "--bucket", "photos", "--output", "text", "--query",
			"Contents[].[Key,Size]")
		got = strings.Join(strings.Fields(strings.ReplaceAll(got, "inbox/", "")), " ")
		if got != want {
			t.Errorf("the bucket has %q, want %q", got, want)
		}
	}

	// Sign in as the user, and go to the only folder to which the user may write.
	c := openTab(t)
	c.signIn(s.console, &remote{access: keys[0], secret: keys[1]})
	c.checkUsable("own folders")
	c.click("#rows .name a")
	c.awaitNames("inbox/")
	c.checkUsable("a bucket with a folder")
	c.click("#rows .name a")
	c.awaitText("main", "You may upload to it")

	// Upload files whose names are already taken, and answer with Skip, Replace all and Skip all.
	// The size of the files differs in each upload, and so shows which upload has written an
	// object.
	c.upload(1, "a", "b", "c")
	c.awaitText("#uploads", "3 files uploaded")
	c.upload(2, "a")
	c.awaitText("#uploads", "photos/inbox/a already exists")
	c.choose("Skip")
	c.awaitText("#uploads", "0 uploaded, 1 skipped")
	c.upload(3, "b", "c", "d")
	c.awaitText("#uploads", "1 of 3 files, waiting for your answer")
	c.checkUsable("the question")
	c.choose("Replace all")
	c.awaitText("#uploads", "3 files uploaded")
	c.upload(large, "a", "b")
	c.choose("Skip all")
	c.awaitText("#uploads", "0 uploaded, 2 skipped")
	stored("a 1 b 3 c 3 d 3")

	// Somebody else creates an object of the same name while the parts of a file are being
	// uploaded. Meanwhile the user has gone to another page. The console must still ask whether to
	// replace the object.
	for _, answer := range []struct{ button, key, result string }{
		{"Skip", "e", "1 skipped"}, {"Replace", "f", "f uploaded"},
	} {
		c.pauseUploads()
		c.upload(large, answer.key)
		// Wait until the browser has begun to send the file, so that two of its requests are
		// delayed.
		c.await("held.size == 2")
		s.aws(t, "s3api", "put-object", "--bucket", "photos", "--key", "inbox/"+answer.key)
		c.click(".brand")
		c.awaitText("h1", "Buckets")
		c.await("release()")
		c.choose(answer.button)
		c.awaitText("#uploads", answer.result)
		c.click(".folders a")
		c.awaitText("main", "You may upload to it")
	}

	// Cancel one running upload, and then all others. No unfinished upload may be left.
	c.pauseUploads()
	c.upload(large, "g", "h", "i", "j", "k", "l")
	c.await("held.size == 4")
	// The button "✕" cancels a single upload.
	c.choose("✕")
	c.awaitText("#uploads", "0 of 5 files")
	c.checkUsable("running uploads")
	c.choose("Cancel all")
	c.awaitText("#uploads", "0 uploaded, 6 cancelled")
	stored(fmt.Sprintf("a 1 b 3 c 3 d 3 e 0 f %d", large))
	if left := s.aws(t, "s3api", "list-multipart-uploads", "--bucket", "photos"); strings.Contains(left, "UploadId") {
		t.Errorf("uploads are left: %s", left)
	}
}
