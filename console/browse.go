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

// withParams appends the parameters "name", "value" and so on to a path. Empty values are left out.
func withParams(path string, params ...string) string {
	q := s3api.Params(params...)
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}

// folderView says which folder a page shows, and how.
type folderView struct {
	Bucket  string
	Prefix  string // "" or with a slash at its end, unless a policy allows only the beginning of a name
	Find    string // a part of the shown names
	Order   order
	Deleted bool // shows deleted objects too
	At      moment
}

// folderPage is the content of a folder of a bucket: the names that begin with Prefix, up to the
// next slash. A search also shows names in subfolders.
type folderPage struct {
	folderView
	Rows  []row
	First bool   // no rows came before these
	Next  string // URL of the next rows
	Read  int64  // entries that this request and the ones before it have listed
	Waits bool   // maxRead entries gave few rows, so Next needs a click

	// A sorted view of more than maxRead entries has several batches.
	LaterBatch bool
	NextBatch  string // URL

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
	MaybeEmpty bool // a folder that is not known to have held an object at the page's moment
}

// folderRows is how many rows the browser gets at once. It asks for more when the user scrolls.
const folderRows = 200

func (req *request) browse() error {
	view, err := req.readView()
	if err != nil {
		return err
	}
	p := &folderPage{folderView: view}
	switch err := req.readRows(p); {
	case errors.Is(req.r.Context().Err(), context.Canceled):
		return nil // the user has left, or has typed the next letter
	case s3client.HasCode(err, "AccessDenied") && !req.isPart():
		return req.showOwnFolders(p, err)
	case err != nil:
		return err
	case req.isPart() && req.r.Header.Get("HX-Target") == "listing":
		return req.fragment("browse", "listing", p)
	case req.isPart():
		return req.fragment("browse", "rows", p)
	}
	p.Versioned = req.mayHaveVersions()
	if p.At.IsSet() && !p.Versioned {
		return errNoPast
	}
	if p.Prefix == "" && !p.At.IsSet() { // the label says nothing about one folder, or the past
		p.Access = req.accessOf(req.r.Context(), p.Bucket)
	}
	p.Unfinished = !p.At.IsSet() && req.hasUnfinished()
	p.Crumbs = crumbs(p.Bucket, p.Prefix, "at", p.At.String(), "sort", string(p.Order))
	return req.show("browse", "buckets", p.Title(), p)
}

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
	f.Deleted = q.Get("deleted") != "" && !f.At.IsSet()
	f.Order, err = parseOrder(q.Get("sort"))
	return f, err
}

func (req *request) readRows(p *folderPage) error {
	q := req.r.URL.Query()
	s := newScan(p.folderView, q)
	read := req.listedRows
	if p.Order != "" {
		read = req.sortedRows
	}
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

// listedRows returns the next rows in the order of S3. When a scan first reaches maxRead, it waits
// for a click. After that it continues while the end of the list is in view.
func (req *request) listedRows(p *folderPage, s *scan, q url.Values) ([]entry, error) {
	found, err := s.collect(req, folderRows)
	before, _ := strconv.ParseInt(q.Get("read"), 10, 64) // "" = 0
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

// url returns a page of the same view.
func (f folderView) url(params ...string) string {
	params = append(params, "prefix", f.Prefix, "find", f.Find, "sort", string(f.Order), "at", f.At.String())
	if f.Deleted {
		params = append(params, "deleted", "1")
	}
	return bucketURL(f.Bucket, "", params...)
}

// Parent returns the folder that holds the rows. It differs from a Prefix that ends inside a name.
func (f folderView) Parent() string { return f.Prefix[:strings.LastIndexByte(f.Prefix, '/')+1] }

// Target returns the folder that gets new files. Their keys must begin with Prefix.
func (f folderView) Target() string {
	if f.Prefix == f.Parent() {
		return f.Prefix
	}
	return f.Prefix + "/"
}

// Own returns the first rows of this view.
func (f folderView) Own() string { return f.url() }

// Folder returns a folder in the same order and at the same time, without the search.
func (f folderView) Folder(prefix string) string {
	f.Prefix = prefix
	f.Find = ""
	return f.url()
}

// Toggled returns the folder with the deleted objects, or without them.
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
	switch kind := previewOf("", r.Name); kind {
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

// crumbs returns links to a bucket and to each folder of a path. The last one is the page itself.
// The links have the given parameters.
func crumbs(bucket, prefix string, params ...string) []crumb {
	const most = 12 // links to all of 500 folders would have 250 KB
	all := []crumb{{bucket, bucketURL(bucket, "", params...)}}
	folders := strings.SplitAfter(prefix, "/")
	if folders[len(folders)-1] == "" {
		folders = folders[:len(folders)-1]
	}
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
		all = append(all, crumb{name, bucketURL(bucket, "", append([]string{"prefix", prefix[:end]}, params...)...)})
	}
	return all
}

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
	err := req.s3().PutObject(req.r.Context(), req.object(key, ""), nil, s3api.Headers("If-None-Match", "*"))
	if err != nil && !s3client.HasCode(err, "PreconditionFailed") { // the folder exists
		return err
	}
	redirect(req.w, req.r, bucketURL(req.bucket(), "", "prefix", key))
	return nil
}
