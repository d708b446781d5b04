package pagetest

import (
	"archive/zip"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// These patterns capture the name in a row, the URL of further rows, and the URL of the next batch
// of a sorted folder.
const (
	rowName   = `<td class="name"><a .*?<bdi>(.*?)</bdi>`
	moreRows  = `class="more".*? hx-get="\.([^"]+)"`
	nextBatch = `href="\.([^"]+)">Next batch`
)

// found returns the text of the first capture group for each match of pattern in a page.
func found(pattern, page string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}

// lists loads all rows of a folder, as scrolling does, and wants exactly these names in this order.
func (b *browser) lists(path string, want ...string) {
	b.t.Helper()
	var got []string
	for next := []string{path}; len(next) > 0; {
		page := b.shows(next[0], `id="rows"`)
		got = append(got, found(rowName, page)...)
		next = found(moreRows, page)
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("%s lists\n%q, want\n%q", path, got, want)
	}
}

// instant returns the current time for the parameter "at". All later writes get a later time.
func instant() string {
	now := time.Now()
	time.Sleep(2 * time.Millisecond) // the times of versions are rounded to milliseconds
	return now.UTC().Format("2006-01-02T15:04:05.000Z")
}

// TestSortAcrossPages checks that a folder with several pages of rows is sorted by each column in
// both directions, with folders first.
func TestSortAcrossPages(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "sorted")

	// Each object gets another size, in another order than the names. The names alternate in case,
	// which sorting must ignore.
	const n = 450
	bySize := make([]string, n)
	byName := putMany(t, "sorted", n, func(i int) (string, int) {
		size := i * 7 % n
		bySize[size] = fmt.Sprintf("%c%03d", "fF"[i%2], i)
		return bySize[size], size
	})
	for _, key := range []string{"z/b", "z/c", "z/a"} {
		put(t, "sorted", key, "same size")
		instant() // so that no two objects have the same time
	}
	for column, want := range map[string][]string{"name": byName, "size": bySize} {
		b.lists("/buckets/sorted?sort="+column, append([]string{"z"}, want...)...)
		slices.Reverse(want)
		b.lists("/buckets/sorted?sort=-"+column, append([]string{"z"}, want...)...)
	}
	// The objects in z/ were written in the order b, c, a. They have the same size, so a sort by
	// size orders them by name.
	b.lists("/buckets/sorted?prefix=z/&sort=time", "b", "c", "a")
	b.lists("/buckets/sorted?prefix=z/&sort=-time", "a", "c", "b")
	b.lists("/buckets/sorted?prefix=z/&sort=-size", "a", "b", "c")

	// Deleting a row of the first page must not shift the rows of the second. bySize was reversed
	// above, so it begins with the largest object.
	next := found(moreRows, b.shows("/buckets/sorted?sort=-size", `aria-sort="descending"`))[0]
	b.must("deleted", "/buckets/sorted/delete", "key", bySize[0])
	// The first page had the folder z and 199 objects.
	b.lists(next, bySize[199:]...)

	// These queries are invalid. The last two ask for the past of a bucket that has no versioning.
	for _, query := range []string{"?sort=colour", "?sort=-", "?at=yesterday", "?find=" + strings.Repeat("x", 1025),
		"?at=2026-01-01T00:00", "/zip?at=2026-01-01T00:00"} {
		if status, _ := b.get("/buckets/sorted" + query); status != http.StatusBadRequest {
			t.Errorf("%s: got %d", query, status)
		}
	}
}

// TestSearch checks that a search finds names in subfolders too, and ignores letter case and
// Unicode composition.
func TestSearch(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "searched")
	for _, key := range []string{"Hauptstraße.pdf", "Ba\u0308r", "ΟΔΟΣ", "İzmir", "report", "My REPORT", "50%+.*",
		"docs/", "docs/Reports/1", "docs/Reports/old reports/2", "docs/2026/Report.txt"} {
		put(t, "searched", key, "")
	}
	for text, want := range map[string][]string{
		"STRASSE": {"Hauptstraße.pdf"}, "ÄR": {"Ba\u0308r"}, "δος": {"ΟΔΟΣ"}, "izm": {"İzmir"}, "%+.*": {"50%+.*"},
		"report": {"report", "My REPORT", "docs/2026/Report.txt", "docs/Reports", "docs/Reports/old reports"},
		"26/rep": {"docs/2026/Report.txt"}, "doc": {"docs"}, "DOC": {"docs"}, "docs/2": {"docs/2026"}, "absent": nil,
	} {
		b.lists("/buckets/searched?find="+url.QueryEscape(text), want...)
	}
	// The empty object docs/ must be shown as a folder, which has a link to its ZIP file.
	b.shows("/buckets/searched?find=docs/", `/zip?prefix=docs%2F"`)
	// A search does not find the folder in which it is made.
	b.lists("/buckets/searched?prefix=docs/&find=doc")
	b.lists("/buckets/searched?prefix=docs/&find=port&sort=-name", "Reports/old reports", "Reports", "2026/Report.txt")
}

// TestHugeFolder checks that a page says so when it stops searching or sorting a huge folder, and
// offers a way to go on.
func TestHugeFolder(t *testing.T) {
	longtest.OrRace(t, "it stores 10,050 objects, and lists them several times")
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "huge", "versions", "1")
	before := instant()
	keys := putMany(t, "huge", 10_050, func(i int) (string, int) { return fmt.Sprintf("dir/n%05d", i), 0 })
	const folder = "/buckets/huge?prefix=dir/"

	// A request searches 10,000 names. A name that begins with the exact text is found at once all
	// the same.
	page := b.shows(folder+"&find=N10049", "Looked at 10,000 names", "Search the rest")
	b.lists(found(moreRows, page)[0], "n10049")
	b.shows(folder+"&find=n10049", "<bdi>n10049")
	b.lists("/buckets/huge?find=IR", "dir")

	// Sorting works in batches of 10,000.
	page = b.shows(folder+"&sort=-name", "only the first batch of up to 10,000", "n09999")
	page = b.shows(found(nextBatch, page)[0], "the last batch")
	if names := found(rowName, page); len(names) != 50 || "dir/"+names[0] != keys[len(keys)-1] {
		t.Errorf("the last batch has %q", names)
	}

	// View the bucket at a time before its objects were written. A request lists at most 10,000
	// versions, which is not enough to prove that the folder was empty then.
	b.shows("/buckets/huge?at="+before, "may have been empty")
	b.shows(folder+"&at="+before, "Search the rest")
}

// TestEarlierTime checks that a bucket with versions can be listed, searched and downloaded as it
// was at an earlier time.
func TestEarlierTime(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "earlier", "versions", "1")

	// Change the bucket in steps, and remember the time after each.
	empty := instant()
	for _, key := range []string{"busy", "gone", "old/file"} {
		put(t, "earlier", key, "first")
	}
	first := instant()
	b.must("2 objects deleted", "/buckets/earlier/delete", "key", "gone", "key", "old/", "key", "old/file")
	// Give one key more versions than fit into a page of the listing.
	putMany(t, "earlier", 250, func(int) (string, int) { return "busy", 1 })
	put(t, "earlier", "new/file", "second")
	second := instant()
	put(t, "earlier", "gone", "back")

	const at = "/buckets/earlier?sort=name&at="
	b.shows(at+empty, "Nothing was here at that time")
	b.lists("/buckets/earlier?at="+first, "old", "busy", "gone")
	b.lists(at+second, "new", "busy")
	b.lists(at+instant(), "new", "busy", "gone")
	b.lists(at+first+"&find=ILE", "old/file")
	b.lists("/buckets/earlier?deleted=1", "busy", "new", "old", "gone")

	// A view of the past offers no changes. Its downloads and its ZIP file have the contents of
	// that time.
	page := b.shows(at + first)
	if strings.Contains(page, `name="key"`) || strings.Contains(page, "data-drop") {
		t.Error("the past offers changes")
	}
	if _, text := b.get(found(`href="\.([^"]+/download[^"]+)"`, page)[0]); text != "first" {
		t.Errorf("the download has %q", text)
	}
	_, file := b.get(found(`"below"><a href="\.([^"]+)"`, page)[0])
	z, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	must.Succeed(t, err)
	for _, name := range []string{"busy", "gone", "old/file"} {
		if text, err := fs.ReadFile(z, "earlier/"+name); string(text) != "first" || len(z.File) != 3 {
			t.Errorf("%s, one of %d files, has %q, %v", name, len(z.File), text, err)
		}
	}
}

// TestAccessLabels checks that the list of buckets says "public" or "private" for each bucket, both
// in the labels that come with the page and in those that the browser fetches later.
func TestAccessLabels(t *testing.T) {
	t.Parallel()
	access, secret := newAccount(t, asAdmin(t), "email", "labels@example.com")
	b := signedIn(t, access, secret)
	for i := range 22 {
		b.must(">private<", "/buckets", "name", fmt.Sprintf("label-%02d", i))
	}

	// Make five buckets public, by policy or by ACL, and block public access to two of them. For
	// one more bucket, the user may not find out whether it is public.
	for _, bucket := range []string{"label-00", "label-01", "label-21"} {
		b.setPolicy(bucket, "Allow", "s3:GetObject")
	}
	for _, bucket := range []string{"label-02", "label-03"} {
		wantStatus(t, access, secret, 200, "PUT", bucket, "acl", "X-Amz-Acl", "public-read")
	}
	for _, bucket := range []string{"label-01", "label-03"} {
		// The page that confirms the block offers to undo it, with the text "Allow public access".
		b.must("Allow public access", "/buckets/"+bucket+"/settings", "do", "block", "on", "1")
	}
	b.setPolicy("label-04", "Deny", "s3:GetBucketPolicyStatus")

	// At most 20 labels come with the page, so at least two are fetched later.
	page := b.shows("/")
	got := found(`tag access.*>([a-z ]+)</span>`, page)
	later := found(`hx-get="\.([^"]+/access)"`, page)
	if len(later) < 2 {
		t.Errorf("the list has asked for %d labels at once", len(got))
	}
	for _, path := range later {
		got = append(got, found(`>([a-z ]+)</span>`, b.shows(path))...)
	}
	want := slices.Repeat([]string{"private"}, 22)
	want[0] = "public"
	want[2] = "public"
	want[4] = "access unknown"
	want[21] = "public"
	if !slices.Equal(got, want) {
		t.Errorf("the labels are %q", got)
	}
}

// setPolicy allows or denies an action to everybody.
func (b *browser) setPolicy(bucket, effect, action string) {
	b.t.Helper()
	b.must("saved", "/buckets/"+bucket+"/settings", "do", "policy", "policy", fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":[{"Effect":%q,"Principal":"*","Action":%q,`+
			`"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[3]s/*"]}]}`, effect, action, bucket))
}
