package pagetest

import (
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"ostor"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// TestLinks follows every link that the operator is shown, behind proxies that serve the
// console below a path. Each URL must stay below that path, and lead to a page.
func TestLinks(t *testing.T) {
	t.Parallel()
	store := storeWithCustomer(t)
	inner, err := url.Parse(store.Console)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(inner) }}
	// The proxy either removes its prefix from the path, or passes it on.
	for _, test := range []struct{ name, prefix, removed string }{
		{"removed", "/tools/admin", "/tools/admin"},
		{"passed on", "/tools/admin", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			front := httptest.NewServer(http.StripPrefix(test.removed, proxy))
			defer front.Close()
			b := newBrowser(t)
			b.home = front.URL + test.prefix
			if _, page := b.get("/buckets/own?prefix=a/"); !strings.Contains(page, `value="/buckets/own?prefix=a/"`) {
				t.Errorf("the login page does not know the way back:\n%s", page)
			}
			b.must("b.png", "/login", "access-key", store.AccessKey, "secret-key", store.SecretKey, "next",
				"/buckets/own?prefix=a/")

			// The cookies must not be sent to the root of the proxy.
			outside := b.Jar.Cookies(&url.URL{Scheme: "http", Host: front.Listener.Addr().String()})
			if outside != nil {
				t.Errorf("other programs behind the proxy get the cookies %v", outside)
			}
			b.must("Tags saved", "/buckets/own/object", "key", "a/b.png", "do", "tags")
			seen := b.crawl()
			for _, want := range []string{"/buckets/theirs", "/buckets/own/preview?key=a%2Fb.png",
				"/buckets/own/uploads", "/admin/operator-groups/-?name=..", "/admin/usage?bucket=theirs"} {
				if !seen[b.home+want] {
					t.Errorf("no page has a link to %s", want)
				}
			}

			// After the logout, a form leads to the login page.
			b.must("Sign in to ostor", "/logout")
			b.must("Sign in to ostor", "/buckets", "name", "signed-out")
		})
	}
}

// storeWithCustomer starts a store that no other test changes, and gives each of the console's
// pages something to show.
func storeWithCustomer(t *testing.T) *ostor.Server {
	t.Helper()
	store, admin := startStore(t, t.TempDir())
	for _, group := range []string{"-?name=..", "a+b@c"} {
		admin.must("Operator group saved", "/admin/operator-groups/"+group, "policy",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	}
	access, secret := newAccount(t, admin, "email", "customer@example.com")
	for bucket, keys := range map[string][2]string{"own": {store.AccessKey, store.SecretKey},
		"theirs": {access, secret}} {
		c := clientOf(keys[0], keys[1])
		c.Endpoint = store.Endpoint
		const withLock = false
		must.Succeed(t, c.CreateBucket(t.Context(), bucket, withLock))
		must.Succeed(t, c.PutObject(t.Context(), s3api.Object{Bucket: bucket, Key: "a/b.png"}, []byte("picture"), nil))
	}
	return store
}

// startStore starts a store in dir/store, and signs in as its operator.
func startStore(t *testing.T, dir string) (*ostor.Server, *browser) {
	t.Helper()
	c := storetest.Config(t)
	c.Console = "127.0.0.1:0"
	store, err := ostor.Start(t.Context(), ostor.Options{Dir: dir + "/store", Config: &c, MinIONames: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	admin := newBrowser(t)
	admin.home = store.Console
	admin.must("Sign out", "/login", "access-key", store.AccessKey, "secret-key", store.SecretKey)
	return store, admin
}

var urlAttribute = regexp.MustCompile(` (href|src|hx-get|data-url|data-go|action|hx-post)="([^"#][^"]*)"`)

// crawl opens the first page, and everything that its links lead to. Each link must work, and stay
// below b.home. It returns the set of URLs that it has found.
func (b *browser) crawl() map[string]bool {
	b.t.Helper()
	seen := map[string]bool{}
	for todo := []string{b.home + "/"}; len(todo) > 0; todo = todo[1:] {
		base, page := b.open(todo[0])
		for _, at := range urlAttribute.FindAllStringSubmatchIndex(page, -1) {
			// at has the offsets of the match, of the attribute's name and of its value.
			name := page[at[2]:at[3]]
			value := page[at[4]:at[5]]
			u, err := base.Parse(html.UnescapeString(value))
			if err != nil || !strings.HasPrefix(u.String(), b.home+"/") {
				b.t.Fatalf("%s: %s leads to %v, %v", todo[0], value, u, err)
			}
			// A <base> changes how the later URLs resolve. The targets of forms are not opened.
			isBase := strings.HasSuffix(page[:at[0]], "<base")
			isForm := name == "action" || name == "hx-post"
			switch {
			case isBase:
				base = u
			case !isForm && !seen[u.String()]:
				seen[u.String()] = true
				todo = append(todo, u.String())
			}
		}
	}
	return seen
}

// open fetches a URL, and returns the address after all redirects, and the page there. The page is
// "" if the reply is not HTML.
func (b *browser) open(address string) (*url.URL, string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), "GET", address, http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	reply, err := b.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	page, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		b.t.Fatalf("%s: got %s, %v\n%s", address, reply.Status, err, page)
	}
	if !strings.HasPrefix(reply.Header.Get("Content-Type"), "text/html") {
		page = nil
	}
	return reply.Request.URL, string(page)
}

// TestRedirects checks that each redirect is relative, unless a proxy names its prefix.
func TestRedirects(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	// The column "prefix" is the header X-Forwarded-Prefix, and "want" is the Location of the
	// reply.
	for _, test := range []struct{ path, prefix, want string }{
		{"/", "", "./login"},
		{"//", "", "./login"},
		{"/admin/accounts", "", "../login?next=%2Fadmin%2Faccounts"},
		{"/admin/accounts/?after=1", "", "../accounts?after=1"},
		{"/console", "", "./console/"},
		{"/console/admin/accounts", "", "../login?next=%2Fadmin%2Faccounts"},
		{"/console/no/page", "", "../login?next=%2Fno%2Fpage"},
		{"/", "/ostor", "/ostor/login"},
		{"/", "//other.test", "./login"},
	} {
		_, h, _ := b.send("GET", test.path, "", "", "X-Forwarded-Prefix", test.prefix)
		if got := h.Get("Location"); got != test.want {
			t.Errorf("%s with the prefix %q leads to %q, want %q", test.path, test.prefix, got, test.want)
		}
	}
}
