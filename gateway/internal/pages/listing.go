package pages

import (
	"bufio"
	"cmp"
	_ "embed" // needed for go:embed
	"html/template"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

//go:embed listing.html
var listingHTML string

var listingPage = template.Must(template.New("list").Parse(listingHTML))

// Listing is the page that shows one directory of a public bucket, from a marker on.
type Listing struct {
	Bucket  string
	Hosted  bool // the bucket is a virtual host, so links do not name it
	Request cluster.ListRequest
	Found   listing.Page // the result of Request; Write may change its entries

	// HasDelimiter and HasLimit say whether the page's URL has the parameters delimiter and
	// max-keys. If so, the page's links keep them.
	HasDelimiter, HasLimit bool
}

// Write streams the page to w. It does not build the page in memory, because a page with the
// longest keys has 8 MB.
func (l *Listing) Write(w io.Writer) error {
	out := bufio.NewWriterSize(w, 32<<10)
	if err := listingPage.Execute(out, l.data()); err != nil {
		return err
	}
	return out.Flush()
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

// data returns what the template shows.
func (l *Listing) data() *pageData {
	r := &l.Request
	page := &l.Found
	data := &pageData{Style: template.CSS(pageCSS)}

	// The breadcrumbs show the directory, and then any rest of the prefix. The last one is no link.
	dir := r.Prefix[:lastDelimiter(r.Prefix, r.Delimiter)]
	data.Crumbs = l.crumbsOf(dir)
	if n := len(data.Crumbs); n > 1 {
		data.Up = data.Crumbs[n-2].URL
	}
	if rest := r.Prefix[len(dir):]; rest != "" {
		data.Crumbs = append(data.Crumbs, pageLink{Name: s3.Shown(rest) + "…"})
	} else {
		data.Crumbs[len(data.Crumbs)-1].URL = ""
	}
	data.Title = l.Bucket
	if r.Prefix != "" {
		data.Title += "/" + s3.Shown(r.Prefix)
	}

	// The rows of folders and files are produced only while the template writes them.
	const noMarker = ""
	data.Folders = func(yield func(pageLink) bool) {
		for _, p := range page.Prefixes {
			if !yield(pageLink{s3.Shown(p[len(dir):]), l.listURL(p, noMarker)}) {
				return
			}
		}
	}
	// Some clients create an empty object with the name of a directory, to keep the directory. Hide
	// that object.
	files := slices.DeleteFunc(page.Entries, func(e *cluster.Entry) bool { return e.Key == dir && e.Size == 0 })
	data.Files = func(yield func(pageFile) bool) {
		for _, e := range files {
			if !yield(l.pageFile(e, dir)) {
				return
			}
		}
	}

	// Add the counts, and the links to the first and the next page.
	data.Empty = len(page.Prefixes)+len(files) == 0
	data.Count = parse.FormatCount(len(page.Prefixes), "folder") + ", " + parse.FormatCount(len(files), "object")
	if r.After != "" {
		data.First = l.listURL(r.Prefix, noMarker)
	}
	if page.More {
		data.Next = l.listURL(r.Prefix, page.Last)
		data.Count += ", and more"
	}
	return data
}

// pageFile returns the row for an object in the directory dir. An object whose key is dir itself is
// shown as "./".
func (l *Listing) pageFile(e *cluster.Entry, dir string) pageFile {
	t := e.Modified.UTC()
	return pageFile{
		pageLink: pageLink{cmp.Or(s3.Shown(e.Key[len(dir):]), "./"), l.objectURL(e.Key)},
		Size:     parse.BinarySize.Format(e.Size),
		Bytes:    e.Size,
		Date:     t.Format("2006-01-02 15:04"),
		Stamp:    t.Format(time.RFC3339),
	}
}

// maxCrumbs is the largest number of parent directories that a page links above its listing. Each
// link has the whole path to its directory, so without a limit the size of all links would be
// quadratic in the length of the prefix.
const maxCrumbs = 16

// crumbsOf returns the breadcrumbs for the path dir: links to the bucket, and to the last maxCrumbs
// directories of the path. An ellipsis stands for omitted directories.
func (l *Listing) crumbsOf(dir string) []pageLink {
	r := &l.Request
	var ends []int // the offset in dir at which each directory's name and delimiter end
	for end := 0; end < len(dir); {
		end += strings.Index(dir[end:], r.Delimiter) + len(r.Delimiter)
		ends = append(ends, end)
	}

	const noPrefix, noMarker = "", ""
	crumbs := []pageLink{{l.Bucket, l.listURL(noPrefix, noMarker)}}
	start := 0
	if omitted := len(ends) - maxCrumbs; omitted > 0 {
		crumbs = append(crumbs, pageLink{Name: "…"})
		start = ends[omitted-1]
		ends = ends[omitted:]
	}
	for _, end := range ends {
		name := s3.Shown(strings.TrimSuffix(dir[start:end], r.Delimiter))
		crumbs = append(crumbs, pageLink{name, l.listURL(dir[:end], noMarker)})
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
func (l *Listing) base() string {
	if l.Hosted {
		return "/"
	}
	return "/" + l.Bucket
}

// listURL returns the link to the page of a directory. It keeps the options of this request.
func (l *Listing) listURL(prefix, marker string) template.URL {
	var q []string
	add := func(name, value string) { q = append(q, name+"="+s3.URLEncode(value)) }
	if prefix != "" {
		add("prefix", prefix)
	}
	if marker != "" {
		add("marker", marker)
	}
	if l.HasDelimiter {
		add("delimiter", l.Request.Delimiter)
	}
	if l.HasLimit {
		add("max-keys", strconv.Itoa(l.Request.Limit))
	}
	if len(q) == 0 {
		return template.URL(l.base())
	}
	return template.URL(l.base() + "?" + strings.Join(q, "&"))
}

// objectURL returns the link to an object. It returns "" for a key with a segment "." or "..",
// because browsers remove such segments from a path, also when they are escaped. A slash at the
// beginning of the key is escaped, because two slashes begin a host name.
func (l *Listing) objectURL(key string) template.URL {
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "." || segment == ".." {
			return ""
		}
	}
	rest := strings.TrimLeft(key, "/")
	path := strings.TrimSuffix(l.base(), "/") + "/" + strings.Repeat("%2F", len(key)-len(rest)) + s3.URLEncode(rest)
	return template.URL(path)
}
