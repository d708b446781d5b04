package pagetest

import (
	"archive/zip"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
	"ostor/internal/testkit/testhttp"
)

// server is a store with a console. The tests share it, and each uses its own buckets.
var server *ostor.Server

// accounts gives direct access to the accounts and users of server.
var accounts *account.Accounts

// parallelTests bounds the load on the shared store. An overloaded gateway refuses requests, and
// the console does not repeat them.
const parallelTests = 4

// TestMain runs the tests, but at most parallelTests of them at once.
func TestMain(m *testing.M) {
	flag.Parse()
	wanted := flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	if err := flag.Set("test.parallel", strconv.Itoa(min(wanted, parallelTests))); err != nil {
		panic(err)
	}
	os.Exit(run(m))
}

// run starts the shared store, runs the tests, and returns their exit code.
func run(m *testing.M) int {
	// Pages make much garbage while the heap is small, so collect less often.
	debug.SetGCPercent(300)
	dir, err := os.MkdirTemp("", "console")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	c := storetest.ConfigIn(dir)
	c.Console = "127.0.0.1:0"
	// All tests fill this store, so it gets more memory than the store of one test.
	c.Cache = 32
	c.Memtable = 4
	// The store gets a KMS with the keys "s3" and "payroll".
	c.KMS = dir + "/kms.keys"
	// Each key is 32 bytes in base64.
	keys := "s3 " + strings.Repeat("A", 43) + "=\npayroll " + strings.Repeat("E", 43) + "=\n"
	if err := os.WriteFile(c.KMS, []byte(keys), 0o600); err != nil {
		panic(err)
	}
	server, err = ostor.Start(context.Background(), ostor.Options{Dir: dir + "/store", Config: &c})
	if err != nil {
		panic(err)
	}
	defer func() { _ = server.Close() }()

	// Open the store's accounts, so that tests can reach them without the console.
	running, err := daemon.FindRunning(c, dir+"/store")
	if err != nil {
		panic(err)
	}
	defer func() { _ = running.Close() }()
	accounts, err = running.Accounts()
	if err != nil {
		panic(err)
	}
	return m.Run()
}

// browser is an HTTP client with cookies that sends requests as the console's pages do.
type browser struct {
	t *testing.T
	*http.Client
	home string // URL of the console, without a slash at its end
}

func newBrowser(t *testing.T) *browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &browser{t, &http.Client{Transport: testhttp.Transport, Jar: jar}, server.Console}
}

// signedIn returns a browser with the session of a user.
func signedIn(t *testing.T, access, secret string) *browser {
	t.Helper()
	b := newBrowser(t)
	// The operator's first page is expensive, because it covers the whole shared store. So let the
	// operator's login lead to a cheaper page.
	form := url.Values{"access-key": {access}, "secret-key": {secret}}
	if access == server.AccessKey {
		form.Set("next", "/admin/events")
	}
	status, page := b.post("/login", form)
	if status != http.StatusOK || !strings.Contains(page, "Sign out") {
		t.Fatalf("the login got %d:\n%s", status, page)
	}
	return b
}

// asAdmin returns a browser in which the operator of the shared store is signed in.
func asAdmin(t *testing.T) *browser { return signedIn(t, server.AccessKey, server.SecretKey) }

// send makes a request with the content type kind, and returns the reply's status, headers and
// body. headers has names and values in turn.
func (b *browser) send(method, path, kind, body string, headers ...string) (int, http.Header, string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, b.home+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Content-Type", kind)
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host") // "" = the URL's host
	reply, err := b.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return reply.StatusCode, reply.Header, string(text)
}

func (b *browser) get(path string) (int, string) {
	b.t.Helper()
	const noContentType, noBody = "", ""
	status, _, page := b.send("GET", path, noContentType, noBody)
	return status, page
}

func (b *browser) post(path string, form url.Values) (int, string) {
	b.t.Helper()
	status, _, page := b.send("POST", path, "application/x-www-form-urlencoded", form.Encode())
	return status, page
}

// must posts a form, and wants status 200 and a page with the text want. pairs has the form's names
// and values in turn. It returns the page.
func (b *browser) must(want, path string, pairs ...string) string {
	b.t.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	status, page := b.post(path, form)
	if status != http.StatusOK || !strings.Contains(html.UnescapeString(page), want) {
		b.t.Fatalf("%s %v: got %d without %q:\n%s", path, pairs, status, want, page)
	}
	return page
}

// newAccount creates an account on the operator's page, and returns the keys of its root user.
// pairs has the form's names and values in turn.
func newAccount(t *testing.T, admin *browser, pairs ...string) (access, secret string) {
	t.Helper()
	return admin.makeKey("/admin/accounts", pairs...)
}

// TestSession checks the login, the session's cookie and the logout.
func TestSession(t *testing.T) {
	t.Parallel()
	t.Run("login leads back", func(t *testing.T) {
		t.Parallel()
		b := newBrowser(t)
		_, page := b.get("/admin/accounts?after=1")
		if !strings.Contains(page, `name="next" value="/admin/accounts?after=1"`) {
			t.Errorf("the login page does not know the way back:\n%s", page)
		}
	})
	t.Run("wrong keys", func(t *testing.T) {
		t.Parallel()
		for _, keys := range [][2]string{{server.AccessKey, "x"}, {"unknown-key", server.SecretKey}, {"", ""}} {
			b := newBrowser(t)
			status, page := b.post("/login", url.Values{"access-key": {keys[0]}, "secret-key": {keys[1]}})
			isRefused := status == http.StatusForbidden || status == http.StatusBadRequest
			if !isRefused || !strings.Contains(page, "Sign in") {
				t.Errorf("%v: got %d:\n%s", keys, status, page)
			}
		}
	})
	t.Run("cookie", func(t *testing.T) {
		t.Parallel()
		b := asAdmin(t)
		b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		_, h, _ := b.send("POST", "/login", "application/x-www-form-urlencoded",
			url.Values{"access-key": {server.AccessKey}, "secret-key": {server.SecretKey}}.Encode())
		cookie := h.Get("Set-Cookie")
		if !strings.Contains(cookie, "HttpOnly; SameSite=Strict") || strings.Contains(cookie, server.SecretKey) ||
			strings.Contains(cookie, server.AccessKey) {
			t.Errorf("the cookie is %q", cookie)
		}
		// No forged value may pass for a session. The header has the form "NAME=VALUE; ATTRIBUTES".
		// The value "not encrypted" is the JSON of a session in plain base64.
		name, value, _ := strings.Cut(strings.SplitN(cookie, ";", 2)[0], "=")
		for what, forged := range map[string]string{
			"changed":       value[:len(value)-8] + "AAAAAAAA",
			"cut":           value[:20],
			"empty":         "",
			"another kind":  noticeCookie(t, b),
			"not encrypted": "eyJBY2Nlc3NLZXkiOiJ4In0",
		} {
			stranger := newBrowser(t)
			stranger.CheckRedirect = b.CheckRedirect
			status, h, _ := stranger.send("GET", "/", "", "", "Cookie", name+"="+forged)
			if status != http.StatusSeeOther || h.Get("Location") != "./login" {
				t.Errorf("a cookie that is %s got %d, %s", what, status, h.Get("Location"))
			}
		}
	})
	t.Run("logout", func(t *testing.T) {
		t.Parallel()
		b := asAdmin(t)
		b.must("Sign in to ostor", "/logout")
		if _, page := b.get("/"); !strings.Contains(page, "Sign in to ostor") {
			t.Errorf("after the logout got\n%s", page)
		}
	})
}

// noticeCookie returns the value of a notice cookie, which is validly encrypted but is no session.
// It gets one by posting a form that changes no setting.
func noticeCookie(t *testing.T, b *browser) string {
	t.Helper()
	_, h, _ := b.send("POST", "/admin/settings", "application/x-www-form-urlencoded", "")
	// The header has the form "NAME=VALUE; ATTRIBUTES".
	_, value, ok := strings.Cut(strings.SplitN(h.Get("Set-Cookie"), ";", 2)[0], "=")
	if !ok {
		t.Fatalf("no notice: %v", h)
	}
	return value
}

// TestNextStaysHere checks that the login never leads to another website.
func TestNextStaysHere(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"https://evil.example", "//evil.example", `/\evil.example`, "javascript:alert(1)",
		"x", "/../outside", "/%2e%2e/outside", "/.//evil.example"} {
		b := newBrowser(t)
		b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		_, h, _ := b.send("POST", "/login", "application/x-www-form-urlencoded", url.Values{"next": {next},
			"access-key": {server.AccessKey}, "secret-key": {server.SecretKey}}.Encode())
		if h.Get("Location") != "./" {
			t.Errorf("next=%s leads to %s", next, h.Get("Location"))
		}
	}
}

// TestOtherOrigins checks that pages of other origins cannot use a user's session. That includes
// pages in public buckets, which are on another port of the same host.
func TestOtherOrigins(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	for _, headers := range [][]string{
		{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"},
		{"Sec-Fetch-Site", "", "Origin", server.Endpoint}, // browsers send no Sec-Fetch-Site without HTTPS
		{"Sec-Fetch-Site", "", "Origin", "null"},
	} {
		status, _, page := b.send("POST", "/buckets", "application/x-www-form-urlencoded", "name=stolen", headers...)
		if status != http.StatusForbidden {
			t.Errorf("%v got %d:\n%s", headers, status, page)
		}
	}
}

// TestRights checks that the console gives nobody more rights than their key has.
func TestRights(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)
	admin.must("created", "/buckets", "name", "rights-private")
	put(t, "rights-private", "a.txt", "secret text")
	access, secret := newAccount(t, admin, "email", "customer@example.com")
	customer := signedIn(t, access, secret)

	// A customer can neither see nor change the operator's pages and bucket.
	if _, page := customer.get("/"); strings.Contains(page, "rights-private") || strings.Contains(page, "/admin/") {
		t.Errorf("a customer sees\n%s", page)
	}
	for _, path := range []string{"/admin/accounts", "/admin/operator-groups", "/admin/usage", "/admin", "/admin/audit",
		"/admin/events", "/admin/jobs",
		"/admin/settings",
		"/buckets/rights-private", "/buckets/rights-private/object?key=a.txt"} {
		if status, page := customer.get(path); status != http.StatusForbidden || strings.Contains(page, "secret text") {
			t.Errorf("%s: got %d\n%s", path, status, page)
		}
	}
	for path, form := range map[string]url.Values{
		"/admin/accounts": {"email": {"more@example.com"}}, "/admin/settings": {"OS.max_count": {"1"}},
		"/buckets/rights-private/delete":   {"key": {"a.txt"}},
		"/buckets/rights-private/settings": {"do": {"versions"}, "on": {"1"}},
	} {
		if status, page := customer.post(path, form); status == http.StatusOK {
			t.Errorf("%s %v: got %d\n%s", path, form, status, page)
		}
	}
	if status, _ := admin.get("/buckets/rights-private/object?key=a.txt"); status != http.StatusOK {
		t.Errorf("the object is gone: %d", status)
	}
}

// TestOpenPage checks that a page with a form stays open when the form fails. Otherwise people lose
// what they typed.
func TestOpenPage(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)
	admin.must("created", "/buckets", "name", "open-page")

	// The form comes from a page that was made for the operator. It fails because the bucket
	// exists, because nobody is signed in, or because another user has signed in since.
	_, page := admin.get("/")
	user := regexp.MustCompile(`data-visitor="([^"]+)"`).FindStringSubmatch(page)
	access, secret := newAccount(t, admin, "email", "other-tab@example.com")
	for _, test := range []struct {
		who    *browser
		status int
		text   string
	}{
		{admin, http.StatusConflict, "There is already a bucket open-page"},
		{newBrowser(t), http.StatusUnauthorized, "You are signed out"},
		{signedIn(t, access, secret), http.StatusConflict, "You are now signed in as other-tab@example.com"},
	} {
		status, h, page := test.who.send("POST", "/buckets", "application/x-www-form-urlencoded", "name=open-page",
			"HX-Request", "true", "HX-Boosted", "true", "X-Visitor", user[1])
		isMessage := strings.Contains(page, test.text) && !strings.Contains(page, "<html")
		staysOpen := h.Get("HX-Retarget") == "#alerts" && h.Get("HX-Push-Url") == "false"
		if status != test.status || !isMessage || !staysOpen {
			t.Errorf("want a message %q: got %d, %v\n%s", test.text, status, h, page)
		}
	}

	// An unknown address gets a whole page, with the navigation.
	status, page := admin.get("/no-such-page")
	if status != http.StatusNotFound || !strings.Contains(page, "Sign out") {
		t.Errorf("a page that does not exist: got %d\n%s", status, page)
	}
}

// TestManyBuckets checks that 450 buckets are listed completely on three pages, and that a search
// finds the right ones.
func TestManyBuckets(t *testing.T) {
	t.Parallel()
	access, secret := newAccount(t, asAdmin(t), "email", "many-buckets@example.com")
	const number = 450
	inParallel(t, number, func(i int) error {
		const withLock = false
		return clientOf(access, secret).CreateBucket(t.Context(), fmt.Sprintf("many-buckets-%03d", i), withLock)
	})
	b := signedIn(t, access, secret)

	// Follow the links to further rows, and count the buckets.
	found := 0
	next := "/"
	for pages := 1; next != ""; pages++ {
		_, page := b.get(next)
		// Each row has two links: to the bucket, and to its settings.
		found += strings.Count(page, `href="./buckets/many-buckets-`) / 2
		if more := regexp.MustCompile(`hx-get="\.(/buckets\?after=[^"]+)"`).FindStringSubmatch(page); more != nil {
			next = html.UnescapeString(more[1])
		} else {
			next = ""
			if pages != 3 {
				t.Errorf("there are %d pages", pages)
			}
		}
	}
	if found != number {
		t.Errorf("the pages have %d buckets", found)
	}
	if _, page := b.get("/?prefix=many-buckets-44"); strings.Count(page, "many-buckets-44") < 10 ||
		strings.Contains(page, "many-buckets-43") {
		t.Errorf("the search found\n%s", page)
	}
}

// TestOwnSizes checks that a customer sees the sizes of their buckets, and the quota of their
// account.
func TestOwnSizes(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)
	access, secret := newAccount(t, admin, "email", "sizes@example.com")
	// The operator sets a quota of 0.00001 GB, which is 10 kB. The customer then stores a quarter
	// of that.
	_, found := admin.get("/admin/accounts?find=sizes@example.com")
	admin.must(`value="0.00001"`, regexp.MustCompile(`/admin/accounts/[0-9a-f]{16}`).FindString(found),
		"do", "limits", "quotaBytes", "0.00001")
	customer := signedIn(t, access, secret)
	bucket := "own-sizes"
	customer.must("created", "/buckets", "name", bucket)
	object := s3api.Object{Bucket: bucket, Key: "a"}
	must.Succeed(t, clientOf(access, secret).PutObject(t.Context(), object, make([]byte, 2500), nil))
	_, page := customer.get("/")
	for _, want := range []string{`<td class="num wide">1</td>`, `<td class="num">2.5 kB</td>`,
		"2.5 kB of 10.0 kB used", `value="25"`} {
		if !strings.Contains(page, want) {
			t.Errorf("the first page has no %s:\n%s", want, page)
		}
	}
}

// TestCustomersContent checks that pages show the names and contents of objects only as escaped
// text. A script in them would run with the rights of the signed-in user.
func TestCustomersContent(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "content")
	const evil = `<script>alert("x")</script>`
	put(t, "content", evil+"/"+evil+".html", evil)
	for _, path := range []string{"/buckets/content", "/buckets/content?prefix=" + url.QueryEscape(evil+"/"),
		"/buckets/content/object?key=" + url.QueryEscape(evil+"/"+evil+".html"),
		"/buckets/content?find=" + url.QueryEscape(evil)} {
		status, h, page := b.send("GET", path, "", "")
		if status != http.StatusOK || strings.Contains(page, evil) || !strings.Contains(page, "&lt;script&gt;") {
			t.Errorf("%s: got %d\n%s", path, status, page)
		}
		policy := h.Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'; script-src 'self'; style-src 'self'") {
			t.Errorf("%s has the policy %q", path, policy)
		}
	}

	// The console's port must not serve an object for a presigned URL either.
	presigned, err := client().PresignGetObject(t.Context(),
		s3api.Object{Bucket: "content", Key: evil + "/" + evil + ".html"}, "", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if status, page := b.get(strings.TrimPrefix(presigned, server.Endpoint)); strings.Contains(page, evil) {
		t.Errorf("a presigned URL on the port of the console: got %d\n%s", status, page)
	}
}

// upload sends one of the JSON requests of an upload, as the console's script does. what is the end
// of the path, such as "/parts".
func (b *browser) upload(bucket, what string, in map[string]any) (out struct {
	URL, UploadID string
	PartSize      int64
	Parts         []struct{ Number int }
	URLs          []string
}) {
	b.t.Helper()
	body, err := json.Marshal(in)
	if err != nil {
		b.t.Fatal(err)
	}
	status, _, reply := b.send("POST", "/buckets/"+bucket+"/upload"+what, "application/json", string(body),
		"Accept", "application/json")
	if status != http.StatusOK {
		b.t.Fatalf("%s: got %d %s", what, status, reply)
	}
	if err := json.Unmarshal([]byte(reply), &out); err != nil {
		b.t.Fatal(err)
	}
	return out
}

// TestUpload uploads a small file, and a large one that is interrupted and continued.
func TestUpload(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "uploads")
	small := b.upload("uploads", "", map[string]any{"key": "a b.txt", "size": 5, "type": "text/plain"})
	// The content type is part of the signature.
	if status, _, _ := b.send("PUT", small.URL, "text/html", "hello"); status != http.StatusForbidden {
		t.Errorf("with another type: got %d, want 403", status)
	}
	if status, _, reply := b.send("PUT", small.URL, "text/plain", "hello"); status != http.StatusOK {
		t.Fatalf("got %d %s", status, reply)
	}
	if _, page := b.get("/buckets/uploads/object?key=a+b.txt"); !strings.Contains(page, ">hello</pre>") {
		t.Errorf("the page has no preview:\n%s", page)
	}
	// The URL is valid only on the console's port, so the S3 endpoint must refuse it.
	r, err := http.NewRequestWithContext(t.Context(), "PUT", server.Endpoint+small.URL, strings.NewReader("again"))
	if err != nil {
		t.Fatal(err)
	}
	reply, err := testhttp.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = reply.Body.Close()
	if reply.StatusCode != http.StatusForbidden {
		t.Errorf("the S3 endpoint answers %s", reply.Status)
	}

	// Upload the second part of a large file, begin again as after a reload, and add the first.
	const size = 20 << 20
	file := map[string]any{"key": "large", "size": size}
	large := b.upload("uploads", "", file)
	file["uploadId"] = large.UploadID
	bytesOf := func(part int64) string {
		return strings.Repeat("x", int(min(large.PartSize, size-(part-1)*large.PartSize)))
	}
	tags := []map[string]any{}
	sendPart := func(n int64) {
		file["numbers"] = []int64{n}
		urls := b.upload("uploads", "/parts", file).URLs
		status, h, reply := b.send("PUT", urls[0], "", bytesOf(n))
		if status != http.StatusOK {
			t.Fatalf("part %d: got %d %s", n, status, reply)
		}
		tags = append(tags, map[string]any{"number": n, "etag": h.Get("ETag")})
	}
	sendPart(2)
	again := b.upload("uploads", "", file)
	if again.UploadID != large.UploadID || len(again.Parts) != 1 || again.Parts[0].Number != 2 {
		t.Fatalf("the second attempt got %+v", again)
	}
	sendPart(1)
	file["parts"] = tags
	b.upload("uploads", "/complete", file)
	if got := headOf(t, "uploads", "large").Get("Content-Length"); got != strconv.Itoa(size) {
		t.Errorf("got %s bytes, want %d", got, size)
	}
}

// TestDownloadFolder downloads a folder as a ZIP file. The folder has an object that is read in
// several parts, an object whose name leads out of the folder, and two that would get the same
// name.
func TestDownloadFolder(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)
	admin.must("created", "/buckets", "name", "zipped")
	large := strings.Repeat("0123456789", 900_000)
	// want has the files that the ZIP file must contain, by name.
	want := map[string]string{"b/large": large, "b/c/é": "small", "b/_/_/passwd": "no", "b/empty/": "",
		"b/_/_/passwd (2)": "other", "b/full/_": "bytes"}
	// The keys a/b/../../passwd and a/b/././passwd both get the name b/_/_/passwd in the ZIP file.
	// The key a/other is outside of the folder.
	for key, text := range map[string]string{"a/b/large": large, "a/b/c/é": "small", "a/b/../../passwd": "no",
		"a/b/empty/": "", "a/other": "x", "a/b/././passwd": "other", "a/b/full/": "bytes"} {
		put(t, "zipped", key, text)
	}
	status, header, body := admin.send("GET", "/buckets/zipped/zip?prefix=a/b/", "", "")
	if status != http.StatusOK || header.Get("Content-Disposition") != "attachment; filename=b.zip" {
		t.Fatalf("got %d, %v", status, header)
	}
	z, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r) // reading to the end verifies the checksum
		if w, ok := want[f.Name]; !ok || err != nil || string(text) != w {
			t.Errorf("%s: %d bytes, %v", f.Name, len(text), err)
		}
		delete(want, f.Name)
	}
	if len(want) > 0 {
		t.Errorf("%d files are missing", len(want))
	}
	if status, _ := admin.get("/buckets/nowhere-at-all/zip?prefix=a/"); status != http.StatusNotFound {
		t.Errorf("without a bucket: %d", status)
	}
}

// TestDeleteFolder deletes a folder that has more objects than one request can delete.
func TestDeleteFolder(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "folders")
	putMany(t, "folders", 1005, func(i int) (string, int) { return fmt.Sprintf("old/%d/%d", i%3, i), 0 })
	put(t, "folders", "older", "x")
	page := b.must("1,000 objects deleted", "/buckets/folders/delete", "key", "old/")
	// Post the progress page back, as the browser would.
	form := []string{}
	hidden := regexp.MustCompile(`type="hidden" name="([^"]+)" value="([^"]*)"`)
	for _, field := range hidden.FindAllStringSubmatch(page, -1) {
		form = append(form, field[1], html.UnescapeString(field[2]))
	}
	page = b.must("1,005 objects deleted", "/buckets/folders/delete", form...)
	if !strings.Contains(page, "older") || strings.Contains(page, "prefix=old%2F") {
		t.Errorf("after the deletion, the page is\n%s", page)
	}
}

// TestVersions changes and deletes an object, and restores it.
func TestVersions(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "versions", "versions", "1")
	put(t, "versions", "a.txt", "first")
	put(t, "versions", "a.txt", "second")
	const page = "/buckets/versions/object"
	restore := regexp.MustCompile(`name="version" value="([^"]+)">\s*<button class="quiet" name="do" value="restore"`)
	// old returns the id of the newest version that the page offers to restore.
	old := func() string {
		_, text := b.get(page + "?key=a.txt")
		m := restore.FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("no old version in\n%s", text)
		}
		return m[1]
	}

	// Restore the first version, once over a newer version and once after a deletion.
	b.must(">first</pre>", page, "key", "a.txt", "version", old(), "do", "restore")
	b.must("a.txt deleted", page, "key", "a.txt", "do", "delete")
	if _, text := b.get("/buckets/versions?deleted=1"); !strings.Contains(text, "a.txt") {
		t.Errorf("the deleted object is missing:\n%s", text)
	}
	b.must(">first</pre>", page, "key", "a.txt", "version", old(), "do", "restore")
}

// TestObjectChanges makes each change that the page of an object offers.
func TestObjectChanges(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "changes", "lock", "1")
	put(t, "changes", "a.txt", "text")
	const page = "/buckets/changes/object"
	b.must(`value="blue"`, page, "key", "a.txt", "do", "tags", "name", "colour", "value", "blue", "name", "",
		"value", "")
	b.must(`value="42"`, page, "key", "a.txt", "do", "metadata", "name", "Content-Type", "value", "text/markdown",
		"name", "answer", "value", "42", "name", "author", "value", "Zoë")
	// Changing the metadata copies the object, which must keep its tags.
	if _, text := b.get(page + "?key=a.txt"); !strings.Contains(text, "<dd>text/markdown</dd>") ||
		!strings.Contains(text, `value="blue"`) || !strings.Contains(text, `value="Zoë"`) {
		t.Errorf("the change of metadata lost something:\n%s", text)
	}
	b.must("Protected until 1 January 2200", page, "key", "a.txt", "do", "retention", "mode", "GOVERNANCE", "until",
		"2200-01-01")
	b.must("Remove the legal hold", page, "key", "a.txt", "do", "hold", "on", "1")
	b.must("Set a legal hold", page, "key", "a.txt", "do", "hold")

	// A share link can last for 7 days, which is 168 hours, and no longer.
	b.must("Everybody with this link", "/buckets/changes/share", "key", "a.txt", "hours", "168")
	status, _ := b.post("/buckets/changes/share", url.Values{"key": {"a.txt"}, "hours": {"169"}})
	if status != http.StatusBadRequest {
		t.Errorf("a link for too long got %d", status)
	}
}

// TestSettings changes each setting of a bucket, and wants to see it on the page.
func TestSettings(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "settings-test")
	const page = "/buckets/settings-test/settings"
	b.must("Suspend versioning", page, "do", "versions", "on", "1")
	b.must(`value="AES256" selected`, page, "do", "encryption", "algorithm", "AES256")
	b.must("default applies to new objects", page, "do", "encryption", "algorithm", "")
	b.must(`value="shop"`, page, "do", "tags", "name", "team", "value", "shop")

	// Lifecycle rules take whole days. A rule that deletes in the whole bucket must be confirmed
	// with the bucket's name.
	status, _ := b.post(page, url.Values{"do": {"add-lifecycle"}, "prefix": {"tmp/"}, "days": {"36h"}})
	if status != http.StatusBadRequest {
		t.Errorf("a day and a half got %d", status)
	}
	b.must("Delete old versions after 7 days.", page, "do", "add-lifecycle", "prefix", "tmp/", "days", "30",
		"old-days", "1w")
	b.must("Rule removed", page, "do", "remove-lifecycle", "rule", "0", "title", "Objects that begin with tmp/")
	for _, form := range [][]string{{"days", "3"}, {"old-days", "3"}, {"days", "3", "confirm", "other"}} {
		b.must("Delete in the whole bucket?", page, append(form, "do", "add-lifecycle")...)
	}
	if _, shown := b.get(page); !strings.Contains(shown, "Objects stay until somebody deletes them.") {
		t.Errorf("a rule for the whole bucket was saved without a confirmation:\n%s", shown)
	}
	b.must("Rule added", page, "do", "add-lifecycle", "days", "3", "confirm", "settings-test")
	// A rule that only aborts uploads deletes no object, so it needs no confirmation.
	b.must("Rule added", page, "do", "add-lifecycle", "upload-days", "3")

	// Add and remove a CORS rule. Then save the example of a public policy, and check an invalid
	// one.
	b.must("May send GET, PUT requests.", page, "do", "add-cors", "origins", "https://www.example.com", "method", "GET",
		"method", "PUT")
	b.must("Rule removed", page, "do", "remove-cors", "rule", "0", "title", "https://www.example.com")
	_, example := b.get(page + "?example=public")
	doc := regexp.MustCompile(`(?s)<textarea[^>]*>(.*)</textarea>`).FindStringSubmatch(example)
	if doc == nil || !strings.Contains(example, "Everybody may download objects in this bucket.") {
		t.Fatalf("the example is\n%s", example)
	}
	b.must("public</span>", page, "do", "policy", "policy", html.UnescapeString(doc[1]))
	b.must("Line 3", page, "do", "check-policy", "policy", "{\n\"Version\": \"2012-10-17\",\n\"Statement\": 1}")
	b.must("Allow public access", page, "do", "block", "on", "1")
	b.must(`value="2.5"`, page, "do", "admin", "owner", ostor.FirstUser, "quotaBytes", "2.5")

	// Deleting the bucket needs its name, and the consent to delete its contents. The first request
	// deletes the versions, and the second the bucket.
	const empty = "/buckets/settings-test/empty"
	put(t, "settings-test", "a", "old version")
	put(t, "settings-test", "a", "new version")
	for _, form := range []url.Values{{"confirm": {"other"}, "all": {"1"}}, {"confirm": {"settings-test"}}} {
		if status, _ := b.post(empty, form); status != http.StatusBadRequest && status != http.StatusConflict {
			t.Errorf("%v got %d", form, status)
		}
	}
	b.must("2 versions deleted", empty, "confirm", "settings-test", "all", "1")
	b.must("Bucket settings-test deleted", empty, "confirm", "settings-test", "all", "1")
}

// TestEvents sets up a webhook in the console, and checks that it is notified of a bucket's new
// objects.
func TestEvents(t *testing.T) {
	t.Parallel()
	heard := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		heard <- r.Header.Get("Authorization") + string(body)
	}))
	defer hook.Close()
	admin := asAdmin(t)
	_, _ = newAccount(t, admin, "email", "hears@example.com")

	// A target can be limited to accounts that exist. Saving it again without accounts opens it to
	// everybody.
	status, page := admin.post("/admin/events", url.Values{"do": {"add"}, "name": {"console-hook"},
		"url": {hook.URL}, "users": {"nobody@example.com"}})
	if status != http.StatusBadRequest || !strings.Contains(page, "There is no account") {
		t.Errorf("a target for nobody got %d:\n%s", status, page)
	}
	admin.must("hears@example.com", "/admin/events", "do", "add", "name", "console-hook", "url", hook.URL,
		"users", "hears@example.com")
	admin.must("everybody", "/admin/events", "do", "add", "name", "console-hook", "url", hook.URL, "secret", "token")
	admin.must("test event", "/admin/events", "do", "test", "name", "console-hook")
	if got := <-heard; !strings.HasPrefix(got, "Bearer token") {
		t.Errorf("the target got %s", got)
	}

	// Let a bucket send the target an event for each new object below in/.
	admin.must("created", "/buckets", "name", "console-events")
	settings := "/buckets/console-events/settings"
	page = admin.must("Notified of objects that were created or replaced and begin with in/", settings,
		"do", "add-events", "target", "console-hook", "event", "s3:ObjectCreated:*", "prefix", "in/")
	if !strings.Contains(page, `<option value="console-hook">`) {
		t.Errorf("the page offers no target:\n%s", page)
	}
	put(t, "console-events", "out/a", "a")
	put(t, "console-events", "in/b", "b")
	// Wait for the event of in/b. The object out/a must cause none.
	for got := ""; !strings.Contains(got, `"in%2Fb"`) && !strings.Contains(got, `"in/b"`); {
		got = <-heard
		if strings.Contains(got, "out") {
			t.Errorf("the target got %s", got)
		}
	}
	admin.must("sends no event notifications", settings, "do", "remove-events", "rule", "0", "title", "console-hook")
	admin.must("No targets yet", "/admin/events", "do", "remove", "name", "console-hook")
}
