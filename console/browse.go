package console

import (
	"context"
	"errors"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// withParams appends a query to a path. params has names and values in turn. Parameters with empty
// values are left out.
func withParams(path string, params ...string) string {
	q := s3api.Params(params...)
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}

// folderView says which folder a page shows, and how.
type folderView struct {
	Bucket string

	// Prefix is normally "" or ends with a slash. It ends in the middle of a name only if the
	// user's policy allows nothing but such a prefix, as "logs*" does.
	Prefix string

	Find    string // the search text, which the shown names contain
	Order   order
	Deleted bool // shows deleted objects too
	At      moment
}

// folderPage is the content of a folder of a bucket: the names that begin with Prefix, up to the
// next slash. A search also shows names in subfolders.
type folderPage struct {
	folderView
	Rows  []row
	First bool   // this page has the first rows of the list
	Next  string // the URL that loads the next rows of the list
	Read  int64  // how many entries this request and the earlier ones have listed
	// Waits is true if the search has found little so far. The next rows are then loaded only after
	// a click.
	Waits bool

	// A folder of more than maxRead entries is sorted in batches of that size.
	LaterBatch bool   // the page shows a batch other than the first
	NextBatch  string // URL of the next batch

	Crumbs     []crumb
	Access     *accessLabel
	Versioned  bool
	Unfinished bool // the bucket has unfinished uploads
}

type crumb struct{ Name, URL string }

// row is a folder or an object.
type row struct {
	entry
	Name       string // the part of the key after the prefix
	URL        string
	MaybeEmpty bool // this folder may have held no object at the time that the page shows
}

// folderRows is how many rows the browser gets at once. It asks for more when the user scrolls.
const folderRows = 200

// browse shows a folder of a bucket. If the browser has the page open already, it sends only the
// listing, or further rows.
func (req *request) browse() error {
	view, err := req.readView()
	if err != nil {
		return err
	}
	p := &folderPage{folderView: view}
	switch err := req.readRows(p); {
	case errors.Is(req.r.Context().Err(), context.Canceled):
		return nil // the user has left the page, or has typed the next letter of a search
	// isPart reports that the page's script asks for only a part of the page. If the listing for a
	// whole page is refused, show the folders in which the user may work.
	case s3client.HasCode(err, "AccessDenied") && !req.isPart():
		return req.showOwnFolders(p, err)
	case err != nil:
		return err
	case req.isPart() && req.r.Header.Get("HX-Target") == "listing":
		return req.fragment("browse", "listing", p)
	case req.isPart():
		return req.fragment("browse", "rows", p)
	}
	// The browser wants the whole page. p.At is set for a view of the past, which needs a bucket
	// with versions.
	p.Versioned = req.mayHaveVersions()
	if p.At.IsSet() && !p.Versioned {
		return errNoPast
	}
	// The label "public" or "private" describes the whole bucket as it is now, so subfolders and
	// views of the past do not show it.
	if p.Prefix == "" && !p.At.IsSet() {
		p.Access = req.accessOf(req.r.Context(), p.Bucket)
	}
	p.Unfinished = !p.At.IsSet() && req.hasUnfinished()
	p.Crumbs = crumbs(p.Bucket, p.Prefix, "at", p.At.String(), "sort", string(p.Order))
	return req.show("browse", "buckets", p.Title(), p)
}

// readView parses the query, which says which folder to show and how.
func (req *request) readView() (f folderView, err error) {
	q := req.r.URL.Query()
	f = folderView{Bucket: req.bucket(), Prefix: q.Get("prefix"), Find: q.Get("find")}
	if len(f.Find) > s3.MaxKeyBytes {
		return f, invalid("The search text is too long", "A name has at most 1,024 bytes.")
	}
	f.At, err = parseMoment(q.Get("at"))
	if err != nil {
		return f, err
	}
	// A view of the past never shows deleted objects.
	f.Deleted = q.Get("deleted") != "" && !f.At.IsSet()
	f.Order, err = parseOrder(q.Get("sort"))
	return f, err
}

// readRows fills in the rows of a folder's page, from the position that the query names.
func (req *request) readRows(p *folderPage) error {
	q := req.r.URL.Query()
	s := newScan(p.folderView, q)
	read := req.listedRows
	if p.Order != "" {
		read = req.sortedRows
	}
	// The rows are the first ones unless the query continues a listing, or begins the second pass
	// of a search.
	p.First = s.after == "" && !s.deep
	entries, err := read(p, s, q)
	if err != nil {
		return err
	}
	for _, e := range entries {
		r := row{entry: e, Name: strings.TrimSuffix(e.Key[len(p.Parent()):], "/"), URL: p.Folder(e.Key)}
		if !e.Folder {
			r.URL = bucketURL(p.Bucket, "object", "key", e.Key, "version", e.Version, "at", p.At.String())
		}
		p.Rows = append(p.Rows, r)
	}
	if p.At.IsSet() {
		return req.dropEmptyFolders(p)
	}
	return nil
}

// listedRows returns the next rows in the order of S3. Normally the page loads further rows as the
// user scrolls. But the first time that a request lists maxRead entries without finding enough
// rows, the page waits for a click. That click sets the parameter "rest", after which the page goes
// on loading by itself.
func (req *request) listedRows(p *folderPage, s *scan, q url.Values) ([]entry, error) {
	found, err := s.collect(req, folderRows)
	before, _ := strconv.ParseInt(q.Get("read"), 10, 64) // a missing number counts as 0
	p.Read = before + int64(s.read)
	if err != nil || s.done {
		return found, err
	}
	rest := q.Get("rest")
	if len(found) < folderRows && s.read >= maxRead && rest == "" {
		p.Waits = true
		rest = "1"
	}
	p.Next = p.url(append(s.position(), "read", strconv.FormatInt(p.Read, 10), "rest", rest)...)
	return found, nil
}

// url returns the URL of this view, with further query parameters.
func (f folderView) url(params ...string) string {
	params = append(params, "prefix", f.Prefix, "find", f.Find, "sort", string(f.Order), "at", f.At.String())
	if f.Deleted {
		params = append(params, "deleted", "1")
	}
	return bucketURL(f.Bucket, "", params...)
}

// Parent returns the folder that holds the rows. That is Prefix, cut back to its last slash.
func (f folderView) Parent() string { return f.Prefix[:strings.LastIndexByte(f.Prefix, '/')+1] }

// Target returns the folder to which uploads go. If Prefix ends inside a name, that is the folder
// with exactly this name, because the keys must begin with Prefix.
func (f folderView) Target() string {
	if f.Prefix == f.Parent() {
		return f.Prefix
	}
	return f.Prefix + "/"
}

// Own returns the URL of the first rows of this view.
func (f folderView) Own() string { return f.url() }

// Folder returns the URL of another folder. It keeps the order and the time of this view, but not
// the search.
func (f folderView) Folder(prefix string) string {
	f.Prefix = prefix
	f.Find = ""
	return f.url()
}

// Toggled returns the URL of this folder with the display of deleted objects switched over.
func (f folderView) Toggled() string {
	f.Deleted = !f.Deleted
	return f.Folder(f.Prefix)
}

// BatchSize returns how many names are sorted together.
func (*folderPage) BatchSize() int64 { return maxRead }

// Title returns the name of the folder.
func (p *folderPage) Title() string {
	if p.Prefix == "" {
		return p.Bucket
	}
	return s3.Shown(path.Base(p.Prefix))
}

// iconOf returns the icon of a row.
func iconOf(r row) string {
	if r.Folder {
		return "folder"
	}
	const noContentType = "" // a listing has no content types, so the name decides
	switch kind := previewOf(noContentType, r.Name); kind {
	case "image", "video", "audio", "text":
		return kind
	case "pdf":
		return "text"
	}
	if slices.Contains([]string{".zip", ".gz", ".tar", ".tgz", ".zst", ".xz", ".7z", ".bz2"}, path.Ext(r.Name)) {
		return "archive"
	}
	return "file"
}

// crumbs returns the breadcrumbs of a folder: links to the bucket and to each folder on the path,
// including the last one. Each link has the given query parameters.
func crumbs(bucket, prefix string, params ...string) []crumb {
	// Only the innermost folders get links, and "…" stands for the others. The links to all folders
	// of a path that is 500 deep would take 250 KB.
	const most = 12
	all := []crumb{{bucket, bucketURL(bucket, "", params...)}}
	folders := strings.SplitAfter(prefix, "/")
	if folders[len(folders)-1] == "" {
		folders = folders[:len(folders)-1]
	}

	// end is where the current folder ends in prefix.
	end := 0
	hidden := len(folders) - most
	for i, folder := range folders {
		end += len(folder)
		if i < hidden {
			continue
		}
		name := strings.TrimSuffix(folder, "/")
		if i == hidden {
			name = "…"
		}
		// The link is the bucket's URL with the folder's whole path as the parameter "prefix".
		all = append(all, crumb{name, bucketURL(bucket, "", append([]string{"prefix", prefix[:end]}, params...)...)})
	}
	return all
}

// createFolder creates a folder as an empty object whose key ends with a slash, and opens it.
func (req *request) createFolder() error {
	if err := req.readForm(); err != nil {
		return err
	}
	prefix := req.r.PostFormValue("prefix")
	name := strings.Trim(req.r.PostFormValue("name"), "/ ")
	if name == "" {
		return invalid("The folder needs a name", "Folders are parts of the names of objects, up to a slash.")
	}
	key := prefix + name + "/"
	const currentVersion = ""
	err := req.s3().PutObject(req.r.Context(), req.object(key, currentVersion), nil,
		s3api.Headers("If-None-Match", "*"))
	// PreconditionFailed means that the folder exists already, which is fine.
	if err != nil && !s3client.HasCode(err, "PreconditionFailed") {
		return err
	}
	redirect(req.w, req.r, bucketURL(req.bucket(), "", "prefix", key))
	return nil
}
