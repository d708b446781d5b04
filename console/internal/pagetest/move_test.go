package pagetest

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/console"
	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// moveState captures the state that a page of progress posts back to continue a move.
const moveState = `name="state" value="([^"]+)"`

// moves posts the move form in query, and then each progress page until the move ends. The last
// page must have the text want. It returns all pages, joined.
func (b *browser) moves(want, bucket, query string) (pages string) {
	b.t.Helper()
	form, err := url.ParseQuery(query)
	must.Succeed(b.t, err)
	for {
		_, page := b.post("/buckets/"+bucket+"/move", form)
		pages += page
		form = url.Values{"state": found(moveState, page)}
		if form.Get("state") != "" {
			continue
		}
		if _, main, _ := strings.Cut(html.UnescapeString(page), "<main"); !strings.Contains(main, want) {
			b.t.Fatalf("%.200s: no %q in\n%s", query, want, main)
		}
		return pages
	}
}

// objects has the contents of objects by key.
type objects = map[string]string

// fill creates a bucket with these objects.
func (b *browser) fill(bucket string, all objects) {
	b.t.Helper()
	b.must("created", "/buckets", "name", bucket)
	for key, text := range all {
		put(b.t, bucket, key, text)
	}
}

// wantObjects wants exactly these objects in a bucket.
func wantObjects(t *testing.T, bucket string, want objects) {
	t.Helper()
	got := objects{}
	for _, listed := range found(`<Key>(.*?)</Key>`, get(t, bucket, "list-type=2&encoding-type=url")) {
		key, err := url.QueryUnescape(listed)
		must.Succeed(t, err)
		got[key] = get(t, bucket+"/"+key, "")
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s holds %q, want %q", bucket, got, want)
	}
}

// TestMove renames and moves objects and folders. Each case has the form, a text that the last page
// must show, and the bucket's objects before and after.
func TestMove(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	const odd = "..//ä +%41?versionId=1\r\x01"
	for i, test := range []struct {
		form, says string
		// the objects before and after the move; "after" is nil if nothing changes
		before, after objects
	}{
		{"key=a&name=A", "1 object renamed", objects{"a": "1", "ab": "2"}, objects{"A": "1", "ab": "2"}},
		{"key=/a&folder=/&name=b", "renamed", objects{"/a": "1"}, objects{"/b": "1"}},
		{"key=d/&name=dd", "2 objects", objects{"d/": "", "d/" + odd: "1"}, objects{"dd/": "", "dd/" + odd: "1"}},
		{"key=d/x&key=a&key=d/&key=a&folder=/to", "2 objects moved", objects{"a": "1", "d/x": "2"},
			objects{"to/a": "1", "to/d/x": "2"}},
		{"key=d/&name=e", "1 object could not", objects{"d/": "", "d/a": "1", "d/b": "2", "e/": "", "e/a": "3"},
			objects{"d/a": "1", "e/": "", "e/a": "3", "e/b": "2"}},
		{"key=d/a&key=e/a", "already has", objects{"d/a": "1", "e/a": "2"}, objects{"a": "1", "e/a": "2"}},
		{"key=d/d/", "being moved too", objects{"d/d/a": "1", "d/d/d/z": "2"}, objects{"d/a": "1", "d/d/d/z": "2"}},
		{"key=d/&name=e", "already has", objects{"d/": "content", "e/": ""}, nil},
		{"key=a&name=b", "already has", objects{"a": "1", "b": "2"}, nil},
		{"key=d/&folder=d/e", "into itself", objects{"d/a": "1"}, nil},
		{"key=d/&name=long", "1,024", objects{"d/" + strings.Repeat("x", 1022): "1"}, nil},
		{"key=a&name=a", "already there", objects{"a": "1"}, nil},
		{"key=a&name=", "name is not valid", objects{"a": "1"}, nil},
		{"key=a&name=b/", "name is not valid", objects{"a": "1"}, nil},
		{"key=a&folder=..", "folder is not valid", objects{"a": "1"}, nil},
		{"key=a&key=b&name=c", "one name", objects{"a": "1", "b": "2"}, nil},
		{"key=a&bucket=move-nowhere", "bucket does not exist", objects{"a": "1"}, nil},
		{"key=a&bucket=move-0/x", "valid name for a bucket", objects{"a": "1"}, nil},
		{"key=b&name=c", "does not exist", objects{"a": "1"}, nil},
		{"key=&folder=d", "Nothing is selected", objects{"a": "1"}, nil},
	} {
		bucket := fmt.Sprint("move-", i)
		b.fill(bucket, test.before)
		b.moves(test.says, bucket, test.form)
		if test.after == nil {
			test.after = test.before
		}
		wantObjects(t, bucket, test.after)
	}
}

// TestMoveInSteps moves a folder with more objects than one request moves. One object must stay,
// because its name is taken at the destination.
func TestMoveInSteps(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	want := objects{}
	b.must("created", "/buckets", "name", "steps", "versions", "1")
	b.fill("steps-to", objects{"d/0": "taken"})
	for _, key := range putMany(t, "steps", 250, func(i int) (string, int) { return fmt.Sprint("d/", i), 1 }) {
		want[key] = "x"
	}
	if !strings.Contains(b.moves("249 objects moved", "steps", "key=d/&bucket=steps-to"), "of 250 objects moved") {
		t.Error("no page has shown the progress")
	}
	want["d/0"] = "taken"
	wantObjects(t, "steps", objects{"d/0": "x"})
	wantObjects(t, "steps-to", want)
}

// TestMoveWithoutRights checks that a move loses nothing if the user may not read, write or delete.
func TestMoveWithoutRights(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	both := objects{"a": "1", "b": "2"}
	b.fill("move-denied", both)
	for action, says := range map[string]string{"s3:GetObject": "may not read", "s3:PutObject": "may not copy"} {
		b.setPolicy("move-denied", "Deny", action)
		b.moves(says, "move-denied", "key=a&key=b&folder=d")
	}
	b.setPolicy("move-denied", "Deny", "s3:DeleteObject")
	wantObjects(t, "move-denied", both)

	// A refused deletion ends the whole move, so only the first object is duplicated.
	b.moves("a was copied, but could not be deleted", "move-denied", "key=a&key=b&folder=d")
	wantObjects(t, "move-denied", objects{"a": "1", "b": "2", "d/a": "1"})
}

// TestMoveWithCustomerKey checks that a move leaves an object with SSE-C where it is, and moves the
// others.
func TestMoveWithCustomerKey(t *testing.T) {
	t.Parallel()
	// The store has no TLS, which SSE-C needs. So fake the status 400 with which S3 answers a HEAD
	// that lacks the customer's key.
	b := watched(t, func(*http.Request) {}, func(r *http.Response) error {
		if strings.HasSuffix(r.Request.URL.Path, "/closed") {
			r.StatusCode = http.StatusBadRequest
		}
		return nil
	})
	b.fill("move-sse-c", objects{"d/closed": "1", "d/plain": "2"})
	// Rename the folder d/ to e. The last page of the move must mention SSE-C.
	b.moves("(SSE-C)", "move-sse-c", "key=d/&name=e")
	b.lists("/buckets/move-sse-c?find=/", "d/closed", "e/plain")
}

// TestMoveWhileOthersWrite checks that a move loses no write that another client makes just before
// the console copies or deletes the object.
func TestMoveWhileOthersWrite(t *testing.T) {
	t.Parallel()
	for i, test := range []struct {
		before string // the method of the console's request that the write precedes
		// the key that the other client writes; "" = it changes the tags of the key "a"
		writes string
		says   string
		want   objects
	}{
		{"PUT", "a", "changed during", objects{"a": "new"}},
		{"PUT", "b", "already has", objects{"a": "old", "b": "new"}},
		{"PUT", "", "changed during", objects{"a": "old", "b": "old"}},
		{"DELETE", "a", "earlier state", objects{"a": "new", "b": "old"}},
	} {
		bucket := fmt.Sprint("move-race-", i)
		other := asAdmin(t)
		other.fill(bucket, objects{"a": "old"})
		// The other client writes whenever the console is about to send a request with the chosen
		// method. Meanwhile the console renames "a" to "b".
		watched(t, func(r *http.Request) {
			if r.Method != test.before {
				return
			}
			if test.writes == "" {
				other.must("saved", "/buckets/"+bucket+"/object", "key", "a", "do", "tags", "name", "n", "value", "v")
			} else {
				put(t, bucket, test.writes, "new")
			}
		}, nil).moves(test.says, bucket, "key=a&name=b")
		wantObjects(t, bucket, test.want)
	}
}

// watched starts another console for the shared store, and returns a browser in which the operator
// is signed in to it. Each request of that console to the gateway is first passed to the function
// before. editReply can change the reply, and may be nil.
func watched(t *testing.T, before func(*http.Request), editReply func(*http.Response) error) *browser {
	t.Helper()
	store := &httputil.ReverseProxy{ModifyResponse: editReply, Rewrite: func(r *httputil.ProxyRequest) {
		before(r.In)
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(server.Endpoint, "://")
	}}
	site := httptest.NewServer(console.New(console.Options{Gateway: store, Accounts: adminOnly{}, Region: "us-east-1",
		Endpoint: func(*http.Request) string { return server.Endpoint }, Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(site.Close)
	b := newBrowser(t)
	b.home = site.URL
	b.must("Sign out", "/login", "access-key", server.AccessKey, "secret-key", server.SecretKey)
	return b
}

// adminOnly is a console.Accounts that takes every access key for the operator's.
type adminOnly struct{ console.Accounts }

func (adminOnly) Lookup(ctx context.Context, _ string) (s3.Credential, error) {
	return accounts.Lookup(ctx, server.AccessKey)
}

func (adminOnly) ObjectKey() (id account.ObjectKeyID, key []byte) { return id, make([]byte, 32) }

// TestMoveKeepsProperties checks that a move keeps the headers, tags and content of a small
// encrypted object, and of an object above 5 GiB.
func TestMoveKeepsProperties(t *testing.T) {
	t.Parallel()
	const from, to, partBytes = "move-kept", "move-kept-to", 25 << 20
	// The store has one storage class, and does not name it in replies. So add it to the replies,
	// and count the requests in which the console passes it on.
	var classes atomic.Int32
	b := watched(t, func(r *http.Request) {
		if r.Header.Get("X-Amz-Storage-Class") == "STANDARD" {
			classes.Add(1)
		}
	}, func(r *http.Response) error {
		r.Header.Set("X-Amz-Storage-Class", "STANDARD")
		return nil
	})
	b.fill(from, objects{"part": "<" + strings.Repeat("x", partBytes-2) + ">"})
	b.fill(to, nil)
	// With 210 parts of 25 MiB, the large object has more than 5 GiB.
	joinCopies(t, from, "small", 1, "AES256")
	joinCopies(t, from, "large", 210, "")
	for _, key := range []string{"small", "large"} {
		want := propertiesOf(t, from, key)
		pages := b.moves("1 object moved", from, "key="+key+"&bucket="+to)
		if got := propertiesOf(t, to, key); got != want || classes.Swap(0) != 1 {
			t.Errorf("%s has lost its class, or has\n%s, want\n%s", key, got, want)
		}
		if key == "large" && !strings.Contains(pages, "of 5.5 GB") {
			t.Error("no page has shown the progress")
		}
	}
	b.lists("/buckets/"+from, "part")

	// Each part begins with "<" and ends with ">". Read across the first border between two parts,
	// and across the last two borders.
	for _, end := range []int64{partBytes, 208 * partBytes, 209 * partBytes} {
		if got := get(t, to+"/large", "", "Range", fmt.Sprintf("bytes=%d-%d", end-2, end+1)); got != "x><x" {
			t.Errorf("the copy has %q at %d", got, end)
		}
	}

	// If somebody writes to the destination key during a copy in parts, the move must keep both
	// objects and abort its upload.
	state := found(moveState, b.must("Moving", "/buckets/"+to+"/move", "key", "large", "name", "taken"))[0]
	put(t, to, "taken", "meanwhile")
	b.moves("already has", to, "state="+state)
	b.shows("/buckets/"+to+"/download?key=taken", "meanwhile")
	b.lists("/buckets/"+to, "large", "small", "taken")
	b.shows("/buckets/"+to+"/uploads", "No unfinished uploads")
}

// joinCopies creates a multipart object with many headers and tags. Its parts are copies of the
// object "part", and so take no space. The part numbers have a gap before the last two parts.
func joinCopies(t *testing.T, bucket, key string, parts int, encryption string) {
	t.Helper()
	c := client()
	upload, err := c.CreateMultipartUpload(t.Context(), s3api.Object{Bucket: bucket, Key: key}, s3api.Headers(
		"Content-Type", "a/b", "Cache-Control", "no-cache", "Content-Language", "de", "Content-Disposition", "inline",
		"Content-Encoding", "br", "Expires", "Thu, 01 Jan 2099 00:00:00 GMT", "X-Amz-Meta-Who", "Jörg",
		"X-Amz-Website-Redirect-Location", "/there", "X-Amz-Tagging", "a%20b=c%2Bd&e=",
		"X-Amz-Server-Side-Encryption", encryption))
	must.Succeed(t, err)
	inParallel(t, parts, func(i int) error {
		number := int32(i + 1)
		if i >= parts-2 {
			number++
		}
		return c.UploadPartCopy(t.Context(), s3api.Object{Bucket: bucket, Key: "part"}, upload, number, nil)
	})
	list, err := c.ListParts(t.Context(), upload)
	must.Succeed(t, err)
	must.Succeed(t, c.CompleteMultipartUpload(t.Context(), upload, list, nil))
}

// propertiesOf returns the headers and tags of an object that a move must keep. They include the
// checksum of the whole content.
func propertiesOf(t *testing.T, bucket, key string) string {
	t.Helper()
	head := headOf(t, bucket, key)
	for _, name := range []string{"Last-Modified", "Etag", "Date", "X-Amz-Request-Id", "X-Amz-Id-2"} {
		head.Del(name)
	}
	return fmt.Sprint(head, get(t, bucket+"/"+key, "tagging"))
}
