package s3

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/net/html"

	"ostor/internal/testkit/testseed"
)

const browserAccept = "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"

// pageSeen is what the tests look at in the HTML page of a listing.
type pageSeen struct {
	links    []string        // as absolute URLs, in the order of the page
	texts    map[string]bool // the names of buckets, folders and objects, which are in <bdi> elements
	elements map[string]int  // the number of elements with each tag name
	text     string          // all text of the page
	style    string          // the content of the <style> element
}

// seePage parses a page whose URL is base. It fails the test if an element has an event handler.
func seePage(t *testing.T, base, body string) pageSeen {
	t.Helper()
	root, err := html.Parse(strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	baseURL, err := url.Parse(base)
	if err != nil {
		t.Fatal(err)
	}
	p := pageSeen{texts: map[string]bool{}, elements: map[string]int{}}
	var all strings.Builder
	var walk func(n *html.Node)
	walk = func(n *html.Node) {
		switch n.Type {
		case html.ElementNode:
			p.elements[n.Data]++
			for _, a := range n.Attr {
				if strings.HasPrefix(a.Key, "on") {
					t.Errorf("attribute %s", a.Key)
				}
				if a.Key == "href" {
					u, err := url.Parse(a.Val)
					if err != nil {
						t.Errorf("link %q: %v", a.Val, err)
						continue
					}
					p.links = append(p.links, baseURL.ResolveReference(u).String())
				}
			}
			if n.Data == "style" {
				p.style = n.FirstChild.Data
			}
			// The page has each name of a bucket, folder or object in a <bdi> element.
			if n.Data == "bdi" && n.FirstChild != nil {
				p.texts[n.FirstChild.Data] = true
			}
		case html.TextNode:
			all.WriteString(n.Data)
		}
		for child := n.FirstChild; child != nil; child = child.NextSibling {
			walk(child)
		}
	}
	walk(root)
	p.text = all.String()
	return p
}

// public creates a bucket that everybody can list and read.
func (s *site) public(bucket string) {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/" + bucket})
	s.want(204, "", ask{method: "PUT", target: "/" + bucket + "?policy", body: `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::` + bucket + `"},
		{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}]}`})
}

// TestListingInBrowser checks that browsers get listings as pages, and other clients as XML.
func TestListingInBrowser(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.public("shelf")
	s.want(200, "", ask{method: "PUT", target: "/shelf/photos/"})
	for _, key := range []string{"a.txt", "photos/2024/one.jpg", "photos/two.jpg", "z.bin"} {
		s.want(200, "", ask{method: "PUT", target: "/shelf/" + key, body: strings.Repeat("x", 1536)})
	}
	for _, tc := range []struct {
		name, target, accept string
		signed, page         bool
	}{
		{"a browser", "/shelf", browserAccept, false, true},
		{"another browser", "/shelf/", "Accept: text/html", false, true},
		{"a browser in a directory", "/shelf?prefix=photos/", browserAccept, false, true},
		{"curl", "/shelf", "Accept: */*", false, false},
		{"nothing said", "/shelf", "", false, false},
		{"Java", "/shelf", "Accept: text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2", false, false},
		{"XML first", "/shelf", "Accept: text/html;q=0.5, application/xml", false, false},
		{"as much", "/shelf", "Accept: text/html, application/xml", false, false},
		{"not wanted", "/shelf", "Accept: text/html;q=0, */*;q=0.1", false, false},
		{"garbage", "/shelf", "Accept: text/html;q=x;;,,", false, false},
		{"version 2", "/shelf?list-type=2", browserAccept, false, false},
		{"an encoding", "/shelf?encoding-type=url", browserAccept, false, false},
		{"versions", "/shelf?versions", browserAccept, true, false},
		{"signed", "/shelf", browserAccept, true, false},
	} {
		a := ask{method: "GET", target: tc.target, anonymous: !tc.signed}
		if tc.accept != "" {
			a.header = []string{tc.accept}
		}
		got := s.want(200, "", a)
		kind := got.header.Get("Content-Type")
		rightKind := kind == "application/xml"
		if tc.page {
			rightKind = strings.HasPrefix(kind, "text/html")
		}
		if !rightKind {
			t.Errorf("%s: got %s", tc.name, kind)
		}
	}

	// A browser gets the usual errors.
	s.want(403, "AccessDenied", ask{method: "GET", target: "/shelf?uploads", anonymous: true,
		header: []string{browserAccept}})
	s.want(200, "", ask{method: "PUT", target: "/private"})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/private", anonymous: true,
		header: []string{browserAccept}})
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/nothing-there", anonymous: true,
		header: []string{browserAccept}})

	// The page of a folder links to the bucket, to the parent folder (which is the bucket again),
	// and to its own entries.
	got := s.want(200, "", ask{method: "GET", target: "/shelf?prefix=photos/", anonymous: true,
		header: []string{browserAccept}})
	p := seePage(t, "http://h/shelf?prefix=photos/", got.body)
	want := []string{"http://h/shelf", "http://h/shelf", "http://h/shelf?prefix=photos/2024/",
		"http://h/shelf/photos/two.jpg"}
	if fmt.Sprint(p.links) != fmt.Sprint(want) {
		t.Errorf("links %v\nwant %v", p.links, want)
	}
	showsNames := p.texts["2024/"] && p.texts["two.jpg"] && p.texts["shelf"]
	showsDetails := strings.Contains(p.text, "1.5 KiB") && strings.Contains(p.text, time.Now().UTC().Format("2006-01-"))
	if !showsNames || !showsDetails || !strings.Contains(p.text, "1 folder, 1 object") {
		t.Errorf("page shows %v\n%s", p.texts, p.text)
	}

	// The Content-Security-Policy allows nothing but the page's own style sheet, by its hash.
	sum := sha256.Sum256([]byte(p.style))
	rules := got.header.Get("Content-Security-Policy")
	if !strings.Contains(rules, "default-src 'none'") ||
		!strings.Contains(rules, "'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'") ||
		strings.Contains(rules, "unsafe") {
		t.Errorf("the Content-Security-Policy %q allows more than the style", rules)
	}
	if got.header.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.Contains(strings.Join(got.header["Vary"], ","), "Accept") {
		t.Errorf("headers %v", got.header)
	}

	// If the bucket is in the host name, the links must not have it in their paths.
	got = s.want(200, "", ask{method: "GET", target: "/", host: "shelf." + domain, anonymous: true,
		header: []string{browserAccept}})
	p = seePage(t, "http://shelf/", got.body)
	if want := "[http://shelf/?prefix=photos/ http://shelf/a.txt http://shelf/z.bin]"; fmt.Sprint(p.links) != want {
		t.Errorf("links %v, want %s", p.links, want)
	}
}

// TestListingPages follows the links from page to page. It must find each object once.
func TestListingPages(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.public("long")
	for i := range 25 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/long/d/k%02d", i), body: "x"})
	}
	seen := map[string]int{}
	next := "/long?prefix=d/&max-keys=10"
	pages := 0
	// Three pages are expected. The bound of nine only keeps wrong links from looping for ever.
	for ; next != "" && pages < 9; pages++ {
		got := s.want(200, "", ask{method: "GET", target: next, anonymous: true, header: []string{browserAccept}})
		p := seePage(t, "http://h/", got.body)
		next = ""
		for _, l := range p.links {
			switch rest := strings.TrimPrefix(l, "http://h"); {
			case strings.HasPrefix(rest, "/long/"):
				seen[rest]++
			case strings.Contains(rest, "marker="):
				next = rest
			}
		}
	}
	if pages != 3 || len(seen) != 25 {
		t.Errorf("%d pages with %d objects: %v", pages, len(seen), seen)
	}
	for link, times := range seen {
		if times != 1 {
			t.Errorf("%s is listed %d times", link, times)
		}
	}
}

// TestListingPageIsBounded requests pages whose links would repeat long parameters many times, and
// checks that the replies stay small. Without a bound, one request with a prefix of 32,000 slashes
// takes 22 seconds of CPU time and 1.5 GB.
func TestListingPageIsBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.public("deep")
	for i := range 100 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/deep/f%02d/x", i), body: "x"})
	}
	get := func(query string) answer {
		t.Helper()
		got := s.do(ask{method: "GET", target: "/deep?" + query, anonymous: true, header: []string{browserAccept}})
		if got.status != 200 {
			t.Errorf("%.60s: got %d %s", query, got.status, got.code())
		}
		return got
	}
	for _, tc := range []struct {
		name, query string
		page        bool // The reply is HTML. Otherwise the gateway falls back to XML.
	}{
		{"as deep as a key can be", "max-keys=0&prefix=" + strings.Repeat("/", 1024), true},
		{"deeper", "max-keys=0&prefix=" + strings.Repeat("/", 1025), false},
		{"much deeper", "max-keys=0&prefix=" + strings.Repeat("/", 10_000), false},
		{"a long delimiter", "max-keys=0&delimiter=" + strings.Repeat("x", 30_000), false},
		{"a long marker", "max-keys=0&marker=" + strings.Repeat("!", 30_000), false},
		{"a long number", "max-keys=" + strings.Repeat("0", 30_000) + "100", true},
	} {
		got := get(tc.query)
		if page := strings.HasPrefix(got.header.Get("Content-Type"), "text/html"); page != tc.page {
			t.Errorf("%s: the reply is a page: %v", tc.name, page)
		}
		// The largest page links to 16 levels of its path, and each link is an escaped kilobyte.
		if limit := 100<<10 + len(tc.query); len(got.body) > limit {
			t.Errorf("%s: a request of %d bytes got %d, want at most %d", tc.name, len(tc.query), len(got.body), limit)
		}
	}

	// Of a path with 40 levels, the page shows the bucket, an ellipsis, and the last 16 levels.
	var names []string
	for i := range 40 {
		names = append(names, fmt.Sprintf("d%02d", i))
	}
	p := seePage(t, "http://h/", get("prefix="+strings.Join(names, "/")+"/").body)
	showsEnd := p.texts["deep"] && p.texts["…"] && p.texts["d24"] && p.texts["d39"]
	if !showsEnd || p.texts["d23"] {
		t.Errorf("the page shows %v", p.texts)
	}
	parent := "http://h/deep?prefix=" + strings.Join(names[:39], "/") + "/"
	if len(p.links) == 0 || p.links[len(p.links)-1] != parent {
		t.Errorf("the last link is not the parent directory: %q", p.links)
	}
}

// TestListingOfOddKeys requests the HTML listing of keys that try to inject markup. They must not
// add elements to the page. Each link must lead to its object, and none out of the bucket.
func TestListingOfOddKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.public("odd")
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	keys := []string{"<script>alert(1)</script>", `"><img src=x onerror=alert(1)>`, "</style><script>",
		"javascript:alert(1)", "/evil.example/x", "//evil.example/x", "a b+c%2F&d=e?f#g", "\\evil",
		"tab\there\nand\rthere",
		"\x01\x7f", "{{.}}", "äöü ☃ \u202egnp.exe", "..", "../x", "a/../../b", "./y", "x/", "&lt;b&gt;", "'single'",
		"`tick`", "\u2028", "data:text/html,x", "%2e%2e/z", "-", "a:b"}
	// Add random keys of up to 12 characters, which include control characters but not NUL.
	for range 40 {
		b := make([]rune, 1+rng.IntN(12))
		for i := range b {
			// The code points below 0x300 are control characters, ASCII, and further Latin letters
			// and signs.
			b[i] = rune(rng.IntN(0x300))
			for !utf8.ValidRune(b[i]) || b[i] == 0 {
				b[i]++
			}
		}
		keys = append(keys, string(b))
	}
	stored := map[string]bool{}
	for _, key := range keys {
		if a := s.do(ask{method: "PUT", target: "/odd/" + url.PathEscape(key), body: "x"}); a.status == 200 {
			stored[key] = true
		}
	}
	if len(stored) < 50 {
		t.Fatalf("only %d of %d keys could be stored", len(stored), len(keys))
	}

	// Follow every link, starting at the bucket's page.
	linked := 0
	todo := []string{"/odd"}
	done := map[string]bool{}
	for len(todo) > 0 {
		target := todo[0]
		todo = todo[1:]
		if done[target] {
			continue
		}
		done[target] = true
		got := s.want(200, "", ask{method: "GET", target: target, anonymous: true, header: []string{browserAccept}})
		p := seePage(t, "http://h/odd", got.body)
		for _, bad := range []string{"script", "img", "iframe", "form", "base", "object", "svg"} {
			if p.elements[bad] > 0 {
				t.Errorf("seed %d: %s has an element %s", seed, target, bad)
			}
		}
		if p.elements["style"] != 1 || p.elements["title"] != 1 {
			t.Errorf("seed %d: elements %v", seed, p.elements)
		}
		for _, l := range p.links {
			u, err := url.Parse(l)
			staysInBucket := err == nil && u.Host == "h" && strings.HasPrefix(u.Path+"/", "/odd/")
			if !staysInBucket {
				t.Errorf("seed %d: link %q leads out of the bucket", seed, l)
				continue
			}
			rest := strings.TrimPrefix(l, "http://h")
			// A link to the path of the bucket leads to another page of the listing. Any other link
			// must lead to a stored object.
			if u.Path == "/odd" {
				todo = append(todo, rest)
				continue
			}
			if key := strings.TrimPrefix(u.Path, "/odd/"); !stored[key] {
				t.Errorf("seed %d: link %q leads to %q, which does not exist", seed, l, key)
			}
			if a := s.do(ask{method: "GET", target: rest, anonymous: true}); a.status != 200 {
				t.Errorf("seed %d: GET %s: %d", seed, rest, a.status)
			}
			linked++
		}
	}

	// A key with the segment "." or ".." gets no link, because a browser would resolve it to
	// another path.
	dotted := 0
	for key := range stored {
		for segment := range strings.SplitSeq(key, "/") {
			if segment == "." || segment == ".." {
				dotted++
				break
			}
		}
	}
	if linked != len(stored)-dotted {
		t.Errorf("seed %d: %d objects are linked, want %d", seed, linked, len(stored)-dotted)
	}
}
