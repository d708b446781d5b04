package gateway

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"html/template"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/typed"
)

// A browser gets a listing as a page instead of XML when the bucket is public. SDKs and curl accept
// any type (*/*) and get XML. So do signed requests, and those with list-type or encoding-type,
// because only programs send them. The page has no script and loads nothing.

//go:embed listpage.html
var listPageHTML string

//go:embed page.css
var pageCSS string

var (
	listPage = template.Must(template.New("list").Parse(listPageHTML))

	// pagePolicy is the Content-Security-Policy of all pages. It allows their style by its digest,
	// and nothing else. A name that is not escaped as it should be can then do no harm.
	pagePolicy = []string{"default-src 'none'; style-src 'sha256-" + digestOfStyle() +
		"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"}
)

func digestOfStyle() string {
	sum := sha256.Sum256([]byte(pageCSS))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// wantsPage reports whether a ListObjects request comes from a browser. Each link of the page
// repeats prefix, marker and delimiter, so they may not be longer than a key. Longer ones match no
// key, and get an empty listing as XML.
func (c *call) wantsPage() bool {
	if c.query.has("list-type") || !c.who.anonymous || c.query.has("encoding-type") {
		return false
	}
	for _, name := range []string{"prefix", "marker", "delimiter"} {
		if len(c.query.get(name)) > s3.MaxKeyBytes {
			return false
		}
	}
	return prefersHTML(c.r.Header["Accept"])
}

// javaAccept begins the Accept header that Java's HttpURLConnection sends unless the program sets
// one. No browser sends it.
const javaAccept = "text/html, image/gif, image/jpeg,"

// prefersHTML reports whether an Accept header names text/html and prefers it to XML (RFC 9110,
// 12.5.1).
func prefersHTML(accept []string) bool {
	html, xml := 0.0, -1.0
	any := 0.0
	for _, line := range accept {
		if strings.HasPrefix(line, javaAccept) {
			return false
		}
		for part := range strings.SplitSeq(line, ",") {
			kind, params, _ := strings.Cut(part, ";")
			q := 1.0
			for p := range strings.SplitSeq(params, ";") {
				if v, ok := strings.CutPrefix(strings.TrimSpace(p), "q="); ok {
					var err error
					if q, err = strconv.ParseFloat(v, 64); err != nil || q < 0 || q > 1 {
						q = 0
					}
				}
			}
			switch strings.ToLower(strings.TrimSpace(kind)) {
			case "text/html":
				html = max(html, q)
			case "application/xml", "text/xml":
				xml = max(xml, q)
			case "*/*", "application/*":
				any = max(any, q)
			}
		}
	}
	if xml < 0 {
		xml = any
	}
	return html > 0 && html > xml
}

// pageData is the content of the page. A name with an empty URL is shown without a link.
type pageData struct {
	Title, Count    string
	Style           template.CSS
	Crumbs          []pageLink
	Up, First, Next template.URL
	Folders         iter.Seq[pageLink]
	Files           iter.Seq[pageFile]
	Empty           bool
}

type pageLink struct {
	Name string
	URL  template.URL
}

type pageFile struct {
	pageLink
	Size, Date, Stamp string
	Bytes             int64
}

// listPage answers ListObjects with a page that shows one directory, from the marker on. The
// delimiter is a slash unless the URL has another one.
func (g *Gateway) listPage(c *call) error {
	q := c.query
	r := cluster.ListRequest{Bucket: c.bkt.ID, Prefix: q.get("prefix"), Delimiter: "/", After: q.get("marker")}
	if q.has("delimiter") {
		r.Delimiter = q.get("delimiter")
	}
	var err error
	if r.Limit, err = q.count("max-keys", listing.MaxItems, listing.MaxItems); err != nil {
		return err
	}
	var page listing.Page
	if r.Limit > 0 {
		if page, err = listing.Objects(c.r.Context(), g.topology, r); err != nil {
			return err
		}
	}
	h := c.w.Header()
	h["Vary"] = append(append([]string(nil), h["Vary"]...), "Accept")
	h["Content-Security-Policy"] = pagePolicy
	c.set("Content-Type", "text/html; charset=utf-8")
	// With the longest keys a page has 8 MB, so it is sent while it is made.
	out := bufio.NewWriterSize(c.w, 32<<10)
	if err := listPage.Execute(out, c.pageOf(r, &page)); err != nil {
		return err
	}
	return out.Flush()
}

func (c *call) pageOf(r cluster.ListRequest, page *listing.Page) *pageData {
	d := &pageData{Style: template.CSS(pageCSS)}
	dir := r.Prefix[:lastDelimiter(r.Prefix, r.Delimiter)]
	d.Crumbs = c.crumbsOf(dir, r)
	if n := len(d.Crumbs); n > 1 {
		d.Up = d.Crumbs[n-2].URL
	}
	if rest := r.Prefix[len(dir):]; rest != "" {
		d.Crumbs = append(d.Crumbs, pageLink{Name: s3.Shown(rest) + "…"})
	} else {
		d.Crumbs[len(d.Crumbs)-1].URL = ""
	}
	d.Title = c.bucket
	if r.Prefix != "" {
		d.Title += "/" + s3.Shown(r.Prefix)
	}
	d.Folders = func(yield func(pageLink) bool) {
		for _, p := range page.Prefixes {
			if !yield(pageLink{s3.Shown(p[len(dir):]), c.listURL(p, "", r)}) {
				return
			}
		}
	}
	// Some clients create an empty object with the name of a directory, to keep it.
	files := slices.DeleteFunc(page.Entries, func(e *cluster.Entry) bool { return e.Key == dir && e.Size == 0 })
	d.Files = func(yield func(pageFile) bool) {
		for _, e := range files {
			if !yield(c.pageFile(e, dir)) {
				return
			}
		}
	}
	d.Empty = len(page.Prefixes)+len(files) == 0
	d.Count = plural(len(page.Prefixes), "folder") + ", " + plural(len(files), "object")
	if r.After != "" {
		d.First = c.listURL(r.Prefix, "", r)
	}
	if page.More {
		d.Next = c.listURL(r.Prefix, page.Last, r)
		d.Count += ", and more"
	}
	return d
}

func (c *call) pageFile(e *cluster.Entry, dir string) pageFile {
	t := e.Modified.UTC()
	return pageFile{
		pageLink: pageLink{cmp.Or(s3.Shown(e.Key[len(dir):]), "./"), c.objectURL(e.Key)},
		Size:     typed.BinarySize.Format(e.Size), Bytes: e.Size,
		Date: t.Format("2006-01-02 15:04"), Stamp: t.Format(time.RFC3339),
	}
}

// maxCrumbs is the number of parent directories that a page links above its listing. Each link has
// the whole path to its directory, so the size of all links would be quadratic in the length of the
// prefix.
const maxCrumbs = 16

// crumbsOf returns links to the bucket and to the last maxCrumbs directories of the path dir.
func (c *call) crumbsOf(dir string, r cluster.ListRequest) []pageLink {
	var ends []int // of each directory in dir
	for end := 0; end < len(dir); {
		end += strings.Index(dir[end:], r.Delimiter) + len(r.Delimiter)
		ends = append(ends, end)
	}
	crumbs := []pageLink{{c.bucket, c.listURL("", "", r)}}
	start := 0
	if left := len(ends) - maxCrumbs; left > 0 {
		crumbs = append(crumbs, pageLink{Name: "…"})
		start, ends = ends[left-1], ends[left:]
	}
	for _, end := range ends {
		name := s3.Shown(strings.TrimSuffix(dir[start:end], r.Delimiter))
		crumbs = append(crumbs, pageLink{name, c.listURL(dir[:end], "", r)})
		start = end
	}
	return crumbs
}

// lastDelimiter returns the position after the last delimiter in a prefix, 0 when it has none.
func lastDelimiter(prefix, delimiter string) int {
	if delimiter == "" {
		return 0
	}
	if i := strings.LastIndex(prefix, delimiter); i >= 0 {
		return i + len(delimiter)
	}
	return 0
}

// base returns the path of the bucket: "/" for a virtual host.
func (c *call) base() string {
	if c.hosted != "" {
		return "/"
	}
	return "/" + c.bucket
}

// listURL returns the link to the page of a directory. It keeps the options of this request.
func (c *call) listURL(prefix, marker string, r cluster.ListRequest) template.URL {
	var q []string
	add := func(name, value string) { q = append(q, name+"="+s3.URLEncode(value)) }
	if prefix != "" {
		add("prefix", prefix)
	}
	if marker != "" {
		add("marker", marker)
	}
	if c.query.has("delimiter") {
		add("delimiter", r.Delimiter)
	}
	if c.query.has("max-keys") {
		add("max-keys", strconv.Itoa(r.Limit))
	}
	if len(q) == 0 {
		return template.URL(c.base())
	}
	return template.URL(c.base() + "?" + strings.Join(q, "&"))
}

// objectURL returns the link to an object. It returns "" for a key with a segment "." or "..",
// because browsers remove such segments from a path, also when they are escaped. A slash at the
// beginning of the key is escaped, because two slashes begin a host name.
func (c *call) objectURL(key string) template.URL {
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "." || segment == ".." {
			return ""
		}
	}
	rest := strings.TrimLeft(key, "/")
	path := strings.TrimSuffix(c.base(), "/") + "/" + strings.Repeat("%2F", len(key)-len(rest)) + s3.URLEncode(rest)
	return template.URL(path)
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}
