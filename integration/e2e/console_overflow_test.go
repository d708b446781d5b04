//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"html/template"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// These names are about as long as ostor allows. They have no spaces or hyphens, at which a browser
// could wrap them.
var (
	longBucket = strings.Repeat("bucket", 10)
	longFolder = strings.Repeat("folder", 30)
	longKey    = longFolder + "/" + strings.Repeat("object", 50)
	longName   = strings.Repeat("name", 16)
	longEmail  = longName + "@" + strings.Repeat("domain", 10) + ".example.com"
)

const consolePages = "../../console/pages"

// crowded describes a made-up cluster whose pages need much room: it has problems, many hosts, long
// names, and petabytes of data.
var crowded = scene{hosts: 40, hostName: strings.Repeat("storage", 8) + "%02d.example.com", scale: 2000,
	digits: "000000000", problems: slices.Repeat([]admin.Problem{{Down: true, ID: "host-silent",
		What:   "host " + longName + " has been silent for 3 hours, so clients can't use a part of their data",
		Advice: "on that host, run: ostor cluster join /mnt/" + longFolder}}, 5),
	notes: []admin.Note{{ID: "host-maintenance", What: "host " + longName + " is in maintenance: " + longFolder}}}

// view says how a test reaches one page of the console.
type view struct {
	// page is the name of the page's template.
	page string

	// path is the URL path of the page. It is empty for a page that only single sign-on leads to.
	path string

	// form has pairs of a name and a value to post. If it is nil, the test sends a GET.
	form []string

	// user says who signs in. It is a key of the map that the method crowd returns, and is empty
	// for the operator.
	user string
}

// views has at least one entry for each page of the console. In a path, ACCOUNT stands for the id
// of a customer's account.
var views = func() []view {
	bucket := "/buckets/" + longBucket
	lifecycle := []string{"do", "add-lifecycle", "days", "30"}
	return []view{
		{page: "overview", path: "/"},
		{page: "cluster", path: "/admin"},
		{page: "cluster-settings", path: "/admin/settings"},
		{page: "cluster-settings", path: "/admin/settings?find=hold-for",
			form: []string{"setting", "hold-for", "do", "set", "value", longFolder}},
		{page: "usage", path: "/admin/usage"},
		{page: "usage", path: "/admin/usage?range=week&user=ACCOUNT"},
		{page: "usage", path: "/admin/usage?range=year&bucket=" + longBucket},
		{page: "backups", path: "/admin/backups"},
		{page: "jobs", path: "/admin/jobs"},
		{page: "audit", path: "/admin/audit"},
		{page: "targets", path: "/admin/events"},
		{page: "requests", path: "/requests"},
		{page: "requests", path: "/requests?view=failed"},
		{page: "operator-accounts", path: "/admin/accounts"},
		{page: "operator-accounts", path: "/admin/accounts?find=name"},
		{page: "operator-account", path: "/admin/accounts/ACCOUNT"},
		{page: "operator-groups", path: "/admin/operator-groups"},
		{page: "operator-group", path: "/admin/operator-groups/" + longName},
		{page: "account-list", path: "/admin/accounts/ACCOUNT/users"},
		{page: "buckets", path: "/buckets"},
		{page: "closed", path: bucket + "-2"},
		{page: "overview", path: "/", user: "read-only"},
		{page: "cluster-settings", path: "/admin/settings", user: "read-only"},
		{page: "overview", path: "/", user: "customers"},

		{page: "buckets", path: "/", user: "customer"},
		{page: "browse", path: bucket + "?prefix=" + longFolder + "/", user: "customer"},
		{page: "object", path: bucket + "/object?key=" + longKey, user: "customer"},
		{page: "settings", path: bucket + "/settings", user: "customer"},
		{page: "unfinished", path: bucket + "/uploads", user: "customer"},
		{page: "account-keys", path: "/account/keys", user: "customer"},
		{page: "account-list", path: "/account/policies", user: "customer"},
		{page: "account-identity", path: "/account/user?name=" + longName, user: "customer"},
		{page: "account-identity", path: "/account/group?name=" + longName, user: "customer"},
		{page: "account-identity", path: "/account/role?name=" + longName, user: "customer"},
		{page: "account-policy", path: "/account/policy?name=" + longName, user: "customer"},
		{page: "account-editor", path: "/account/user?inline=" + longName + "&name=" + longName, user: "customer"},
		{page: "problem", path: bucket + "/object?key=" + longName, user: "customer"},
		{"newkey", "/account/keys", []string{"do", "key", "access", "read", "hours", "never", "bucket", longBucket,
			"folder", longFolder}, "customer"},
		{"wholebucket", bucket + "/settings", lifecycle, "customer"},
		{"wideprefix", bucket + "/settings", append(lifecycle, "prefix", longFolder), "customer"},
		{"delete", bucket + "/delete", []string{"ask", "1", "key", longKey}, "customer"},
		{"moving", bucket + "/move", []string{"key", "many/", "folder", longFolder}, "customer"},
		{"deleting", bucket + "/delete", []string{"key", "many/", "deleted", "1000000000"}, "customer"},
		{"emptying", bucket + "/empty", []string{"confirm", longBucket, "all", "1"}, "customer"},
		{page: "folders", path: bucket, user: "user"},
		{page: "login", path: "/login"},
		{page: "signedin"},
	}
}()

// TestConsoleViewsCoverAllPages checks that the table "views" has an entry for each page of the
// console. It needs no browser, so the quick tests already fail if a new page is missing.
func TestConsoleViewsCoverAllPages(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(consolePages + "/*.html")
	if err != nil || len(files) == 0 {
		t.Fatalf("cannot find the pages: %v", err)
	}
	for _, file := range files {
		page := strings.TrimSuffix(filepath.Base(file), ".html")
		// The layout and the files with shared parts are no pages of their own.
		isPart := page == "layout" || strings.HasSuffix(page, "parts")
		if !isPart && !slices.ContainsFunc(views, func(v view) bool { return v.page == page }) {
			t.Errorf("no test checks that the page %s fits a window: add a row to views", page)
		}
	}
}

// TestConsoleOverflow checks that nothing overflows on any page of the console, in windows of all
// sizes. The store has many hosts, long names and large numbers. With OSTOR_SCREENSHOTS=DIR the
// test also saves pictures of the pages.
func TestConsoleOverflow(t *testing.T) {
	t.Parallel()
	s := onStage(t, crowded)
	c := openTab(t)
	users := c.crowd(s)
	// The first 16 characters of a root user's generated access key are the id of the account.
	account := users["customer"].access[:16]
	signedIn := "nobody"
	for i, v := range views {
		t.Run(v.page, func(t *testing.T) {
			// All subtests share the tab. Let the tab report its failures to the current subtest.
			c.t = t
			if v.user != signedIn {
				c.signIn(s.console+"/login", users[v.user])
				signedIn = v.user
			}
			switch path := strings.ReplaceAll(v.path, "ACCOUNT", account); {
			case path == "":
				c.showTemplate(s, v.page)
			case v.form != nil:
				// c.submit needs an open page from which to post the form. Any page of the console
				// will do.
				c.open(s.console + "/account/keys")
				c.submit(path, v.form...)
			default:
				c.open(s.console + path)
			}
			if page := c.await("document.querySelector('main').dataset.page"); page != v.page {
				t.Fatalf("%s leads to the page %s: %s", v.path, page, c.await("document.title"))
			}
			c.checkFits(fmt.Sprintf("%02d-%s", i, v.page))
			c.checkAccessible(v.path)
		})
	}
}

// crowd fills a store with accounts, buckets, rules and objects that have very long names. It
// returns the keys of the users who appear in the table "views", by name. The operator has the name
// "".
func (c *tab) crowd(s *remote) map[string]*remote {
	c.t.Helper()
	// newKey posts a form that creates an access key, and reads the access key and the secret key
	// from the reply page.
	newKey := func(path string, form ...string) *remote {
		c.post(path, form...)
		keys := c.await("[...document.querySelectorAll('.copy input')].map((e) => e.value)").([]any)
		return &remote{endpoint: s.endpoint, access: keys[0].(string), secret: keys[1].(string)}
	}
	policy := fmt.Sprintf(`{"Statement":{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::%s/%s/*"}}`,
		longBucket, longFolder)

	// The operator makes accounts, an operator group and an event target. The first 16 characters
	// of a root user's generated access key are the id of the account.
	c.signIn(s.console, s)
	customer := newKey("/admin/accounts", "email", longEmail)
	users := map[string]*remote{"": s, "customer": customer}
	for _, role := range []string{"read-only", "customers"} {
		users[role] = newKey("/admin/accounts", "email", role+longEmail, "role", role)
	}
	account := "/admin/accounts/" + customer.access[:16]
	c.post(account, "do", "limits", "quotaBytes", "900000000")
	c.post(account, "do", "account", "name", longName)
	c.post("/admin/operator-groups/"+longName, "policy", policy)
	c.post("/admin/accounts/"+users["read-only"].access[:16], "do", "groups", "group", longName)
	c.post("/admin/events", "do", "add", "name", longName, "url", "http://127.0.0.1:1/"+longFolder, "users", longEmail)

	// The customer makes buckets, IAM entities, a key and the rules of a bucket.
	c.signIn(s.console+"/login", customer)
	c.post("/buckets", "name", longBucket, "versions", "1")
	c.post("/buckets", "name", longBucket+"-2")
	c.post("/account/policies", "do", "create", "name", longName, "description", longFolder, "policy", policy)
	c.post("/account/groups", "name", longName)
	c.post("/account/roles", "name", longName, "policy", `{"Statement":{"Effect":"Allow","Principal":{"AWS":"`+
		customer.access[:16]+`"},"Action":"sts:AssumeRole"}}`)
	users["user"] = newKey("/account/users", "name", longName, "with-key", "1", "attached", longName)
	c.post("/account/user?name="+longName, "do", "join", "other", longName)
	c.post("/account/user?name="+longName, "do", "create", "name", longName, "policy", policy)
	c.post("/account/keys", "do", "key", "access", "read", "hours", "never", "bucket", longBucket, "folder", longFolder,
		"label", longName)
	settings := "/buckets/" + longBucket + "/settings"
	c.post(settings, "do", "add-lifecycle", "days", "3650", "prefix", longFolder+"/")
	c.post(settings, "do", "add-anonymous", "access", "read", "prefix", longFolder+"/")
	c.post(settings, "do", "add-cors", "origins", "https://"+longName+".example.com", "method", "GET")
	c.post(settings, "do", "tags", "name", longName, "value", longFolder)

	// The customer uploads objects, and leaves one multipart upload unfinished.
	client := customer.pageClient()
	ctx := c.t.Context()
	object := s3api.Object{Bucket: longBucket, Key: longKey}
	for range 2 {
		must.Succeed(c.t, client.PutObject(ctx, object, []byte(longKey), nil))
	}
	_, err := client.CreateMultipartUpload(ctx, object, nil)
	must.Succeed(c.t, err)
	object.Key = longFolder + "s/beside"
	must.Succeed(c.t, client.PutObject(ctx, object, nil, nil))
	// With this many objects, the console needs more than one request to move or delete the folder.
	for i := range 1300 {
		object.Key = fmt.Sprint("many/", i)
		must.Succeed(c.t, client.PutObject(ctx, object, nil, nil))
	}

	// Let one request be refused, so that the console's page of failed requests has a row.
	object.Key = longName
	if _, err := users["user"].pageClient().GetObject(ctx, object, nil); err == nil {
		c.t.Fatal("the page Requests needs a request that has failed")
	}
	return users
}

// pageClient returns a client of the kind that the console's pages use, with the keys of s.
func (s *remote) pageClient() *s3api.Client {
	return &s3api.Client{Endpoint: s.endpoint, Send: testhttp.Client.Do,
		Keys: s3client.Keys{AccessKey: s.access, SecretKey: s.secret}}
}

// post submits a form with pairs of a name and a value, and fails the test if the console refuses
// it.
func (c *tab) post(path string, pairs ...string) {
	c.t.Helper()
	if refusal := c.submit(path, pairs...); refusal != "" {
		c.t.Fatalf("post %s %q: %s", path, pairs, refusal)
	}
}

// submit posts a form with pairs of a name and a value, and shows the reply in the tab. The
// console's script does not process the reply, so a progress page stays as it is and sends no
// further request. submit returns the text of the page if the console has refused the form, and
// otherwise "".
func (c *tab) submit(path string, pairs ...string) string {
	c.t.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Add(pair[0], pair[1])
	}
	refusal, err := chromedp.Run(c.ctx, chromedp.Evaluate[string](fmt.Sprintf(`(async () => {
		const reply = await fetch(%q, {method: 'POST', body: new URLSearchParams(%q)});
		document.body.innerHTML = new DOMParser().parseFromString(await reply.text(), 'text/html').body.innerHTML;
		return reply.ok ? '' : document.querySelector('main').innerText;
	})()`, path, form.Encode()), chromedp.EvalAwaitPromise))
	must.Succeed(c.t, err)
	return refusal
}

// showTemplate renders the template of a page that needs no data, and shows the result inside of
// the login page's layout.
func (c *tab) showTemplate(s *remote, page string) {
	c.t.Helper()
	functions := template.FuncMap{"icon": func(string) string { return "" }}
	parsed, err := template.New("").Funcs(functions).ParseFiles(filepath.Join(consolePages, page+".html"))
	must.Succeed(c.t, err)
	var content strings.Builder
	// The template "signedin" takes the address of its link Continue as its data.
	must.Succeed(c.t, parsed.ExecuteTemplate(&content, "content", "./"))
	text, err := json.Marshal(content.String())
	must.Succeed(c.t, err)
	c.open(s.console + "/login")
	// Replace the content of the login page, and set the attribute data-page to the name of the new
	// page.
	c.await(fmt.Sprintf("Object.assign(document.querySelector('main'), {innerHTML: %s}).dataset.page = %q", text, page))
}

// overflowing is a script that returns up to three elements or texts which stick out of the visible
// box around them: a cell, a card, a dialog or the window. It also opens each <details> element and
// each dialog to check their content.
const overflowing = `(() => {
	const found = new Set(), range = document.createRange();
	const boxes = 'td, th, button, .tag, .card, .chart, .problem, .notice, .health, .login, .figures div, dialog, main';
	const check = (inside, rect, what) => {
		for (let e = inside; e; e = e.parentElement) {
			const style = getComputedStyle(e);
			if (style.clipPath != 'none' || style.textOverflow == 'ellipsis' || e.matches('.preview pre')) return;
			if (!e.matches(boxes + ', html')) continue;
			const box = e.getBoundingClientRect();
			if (rect.width && (rect.left < box.left - 1 || rect.right > box.right + 1)) {
				found.add(what.slice(0, 70) + ' leaves ' + e.localName + '.' + e.className);
			}
			return;
		}
	};
	const look = (part) => {
		for (const e of part.querySelectorAll(':not(.skip, option, optgroup, textarea)')) {
			if (!e.checkVisibility() || getComputedStyle(e).clipPath != 'none') continue; // only for screen readers
			check(e.parentElement, e.getBoundingClientRect(), e.outerHTML);
			for (const text of [...e.childNodes].filter((n) => n.nodeType == Node.TEXT_NODE && n.data.trim())) {
				range.selectNode(text);
				check(e, range.getBoundingClientRect(), text.data);
			}
		}
		const root = document.documentElement;
		if (root.scrollWidth > root.clientWidth) found.add('the page has a width of ' + root.scrollWidth);
	};
	const folds = [...document.querySelectorAll('details:not([open])')];
	look(document.body);
	folds.forEach((d) => d.open = true);
	look(document.body);
	for (const d of document.querySelectorAll('dialog:not([open])')) {
		d.showModal();
		look(d);
		d.close();
	}
	folds.forEach((d) => d.open = false);
	return [...found].slice(0, 3);
})()`

// windowWidths are the window widths at which pages are checked, in pixels. 360 is a phone, 1280 a
// laptop and 2560 a wide screen. The others are just above the breakpoints of the layout, where it
// has the least room.
var windowWidths = []int64{360, 740, 970, 1160, 1280, 2560}

// checkFits fails the test if something overflows on the open page, at any of windowWidths. name is
// used for the screenshots.
func (c *tab) checkFits(name string) {
	c.t.Helper()
	for _, width := range windowWidths {
		c.do("another window", chromedp.EmulateViewport(width, 800))
		c.screenshot(fmt.Sprint(name, "-", width))
		found, err := chromedp.Run(c.ctx, chromedp.Evaluate[[]string](overflowing))
		if err != nil || len(found) > 0 {
			c.t.Errorf("at a width of %d: %v\n%s", width, err, strings.Join(found, "\n"))
		}
	}
}

// screenshot saves the open page in dark and light colours, if OSTOR_SCREENSHOTS names a directory.
func (c *tab) screenshot(name string) {
	c.t.Helper()
	dir := os.Getenv("OSTOR_SCREENSHOTS")
	if dir == "" {
		return
	}
	for _, scheme := range []string{"dark", "light"} {
		c.preferColours(scheme)
		picture, err := chromedp.Run(c.ctx, chromedp.CaptureScreenshot())
		must.Succeed(c.t, err)
		must.Succeed(c.t, os.WriteFile(filepath.Join(dir, name+"-"+scheme+".png"), picture, 0o600))
	}
}

// preferColours makes the browser prefer a colour scheme: "dark" or "light".
func (c *tab) preferColours(scheme string) {
	c.t.Helper()
	_, err := cdp.Call(c.ctx, chromedp.FromContext(c.ctx).Target, emulation.SetEmulatedMedia,
		emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	must.Succeed(c.t, err)
}
