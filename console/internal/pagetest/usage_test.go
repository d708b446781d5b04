package pagetest

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// shows fails the test unless a page has all these texts. It returns the page.
func (b *browser) shows(path string, texts ...string) string {
	b.t.Helper()
	status, page := b.get(path)
	for _, text := range texts {
		if status != http.StatusOK || !strings.Contains(html.UnescapeString(page), text) {
			b.t.Fatalf("%s: got %d without %q:\n%s", path, status, text, page)
		}
	}
	return page
}

// TestSameFigures checks that a customer and the operator see the same figures for objects, old
// versions and unfinished uploads.
func TestSameFigures(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)
	access, secret := newAccount(t, admin, "email", "figures@example.com")
	customer := signedIn(t, access, secret)

	// The customer uploads three versions of 1,000 bytes to one key, and leaves an unfinished
	// upload of 5,000 bytes.
	customer.must("created", "/buckets", "name", "figures", "versions", "1")
	for range 3 {
		to := customer.upload("figures", "", map[string]any{"key": "a", "size": 1000}).URL
		const noContentType = ""
		customer.send("PUT", to, noContentType, strings.Repeat("x", 1000))
	}
	customer.leaveUpload("figures", "large")

	// The overviews of the customer and of the operator agree.
	const objects, unfinished = ">1<small>and 2 old versions</small>", "5.0 kB unfinished"
	customer.shows("/", objects, "8.0 kB", unfinished)
	admin.shows("/admin/usage", objects, "8.0 kB", unfinished, "<dt>Old versions</dt>")

	// The pages of the bucket show the same figures, and so does the page of the account to which
	// they link.
	for _, path := range []string{"/buckets/figures", "/buckets/figures/settings"} {
		page := admin.shows(path, "This bucket belongs to", "figures@example.com", "<dt>Objects</dt><dd>1</dd>",
			"<dt>Old versions</dt><dd>2 ", "<dt>Unfinished uploads</dt><dd>1 ")
		admin.shows(regexp.MustCompile(`/admin/accounts/[0-9a-f]{16}`).FindString(page), objects, unfinished)
	}

	// The operator can also set a quota for the customer's bucket.
	admin.must(`value="2.5"`, "/buckets/figures/settings", "do", "admin", "owner", "figures@example.com",
		"quotaBytes", "2.5")
}

// leaveUpload begins a multipart upload, sends one part of 5,000 bytes, and leaves it unfinished.
// It returns the upload's id.
func (b *browser) leaveUpload(bucket, key string) string {
	b.t.Helper()
	file := map[string]any{"key": key, "size": 20 << 20, "numbers": []int{1}}
	// The first call begins the upload, and the second signs a URL for its first part.
	id := b.upload(bucket, "", file).UploadID
	file["uploadId"] = id
	status, _, reply := b.send("PUT", b.upload(bucket, "/parts", file).URLs[0], "", strings.Repeat("x", 5000))
	if status != http.StatusOK {
		b.t.Fatalf("the part got %d %s", status, reply)
	}
	return id
}

// TestUnfinishedUploads checks that the console lists unfinished uploads, and that aborting them
// frees their space.
func TestUnfinishedUploads(t *testing.T) {
	t.Parallel()
	access, secret := newAccount(t, asAdmin(t), "email", "unfinished@example.com")
	b := signedIn(t, access, secret)
	b.must("created", "/buckets", "name", "unfinished")
	const uploads, first = "/buckets/unfinished/uploads", "a/../first + é"
	id := b.leaveUpload("unfinished", first)
	b.leaveUpload("unfinished", "second")
	b.shows("/buckets/unfinished", "This bucket has")
	b.shows(uploads, `value="`+first+`"`, id, "second", "5.0 kB")

	// Abort the first upload by its key and id. The space of the second stays in use.
	if page := b.must("Upload aborted", uploads, "key", first, "id", id); strings.Contains(page, id) {
		t.Errorf("the upload is still there:\n%s", page)
	}
	b.shows("/", "5.0 kB unfinished")

	// Abort all uploads that remain.
	b.must("No unfinished uploads", uploads, "all", "1")
	b.shows("/", `<td class="num">0 B</td>`)
}
