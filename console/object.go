package console

import (
	"maps"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/text/encodedword"
	"ostor/internal/text/mediatype"
)

// objectPage is the content of the page of an object, or of one of its versions.
type objectPage struct {
	Bucket, Key, Name string
	Version           string // "" = the current version
	Folder            string // URL of the object's folder
	// the past time at which the folder was shown when the user opened the object
	At     moment
	Crumbs []crumb

	Head       *s3api.Head // nil when the object is deleted
	Modified   time.Time
	Size       int64
	Tags       []field
	TagsDenied bool // the user may not read the tags
	Metadata   []field
	Headers    []field // headers that describe the content

	Public   string   // the URL at which anybody can read the object; "" = it is not public
	Endpoint endpoint // the S3 endpoint to which the URL in Public leads

	Preview  string // the kind of preview: "image", "video", "audio", "pdf", "text", or "" for none
	URL      string // where the browser fetches the preview
	Text     string
	MoreText bool

	Versions  []version
	MoreOld   bool // there are more versions than are shown
	Retention *s3api.Retention
	LegalHold bool
	Locked    bool // the bucket has object lock
}

type field struct{ Name, Value string }

type version struct {
	ID       string
	Modified time.Time
	Size     int64
	Latest   bool
	Deleted  bool // the version is a delete marker
	URL      string
}

// maxText is how many bytes of a text object the preview shows.
const maxText = 64 << 10

// showObject shows the page of an object, or of one of its versions.
func (req *request) showObject() error {
	q := req.r.URL.Query()
	p := &objectPage{Bucket: req.bucket(), Key: q.Get("key"), Version: q.Get("version")}
	if p.Key == "" {
		return errNoKey
	}
	at, err := parseMoment(q.Get("at"))
	if err != nil {
		return err
	}
	p.Name = path.Base(p.Key)
	folder := p.Key[:strings.LastIndexByte(p.Key, '/')+1]
	p.Folder = bucketURL(p.Bucket, "", "prefix", folder)
	p.At = at
	p.Crumbs = crumbs(p.Bucket, folder, "at", at.String())

	// A user who may not list versions gets the page without them.
	if err := req.readVersions(p); err != nil && !s3client.HasCode(err, "AccessDenied") {
		return err
	}

	// A deleted object still has a page if it has versions to restore.
	head, err := req.s3().HeadObject(req.r.Context(), req.object(p.Key, p.Version))
	isDeleted := len(p.Versions) > 0 && s3client.HasCode(err, "NotFound", "MethodNotAllowed", "NoSuchKey")
	switch {
	case err == nil:
		if err := req.describe(p, head); err != nil {
			return err
		}
	case !isDeleted:
		return err
	}
	return req.show("object", "buckets", p.Name, p)
}

var errNoKey = invalid("The link is not complete", "It names no object.")

// describe reads what the page shows of an object that exists.
func (req *request) describe(p *objectPage, head *s3api.Head) error {
	p.Head = head
	p.Size = head.Size
	p.Modified = head.Modified
	for name, value := range head.Metadata {
		// Values that are not plain ASCII arrive encoded as in RFC 2047. Decode one only if the
		// text survives in a form: an input field would drop line ends.
		if text := encodedword.Decode(value); encodedword.IsLiteral(text) {
			value = text
		}
		p.Metadata = append(p.Metadata, field{name, value})
	}
	slices.SortFunc(p.Metadata, func(a, b field) int { return strings.Compare(a.Name, b.Name) })
	for _, name := range s3api.ContentHeaders {
		p.Headers = append(p.Headers, field{name, head.Content.Get(name)})
	}

	// The page is also shown to a user who may not read the tags.
	tags, err := req.s3().GetObjectTagging(req.r.Context(), req.object(p.Key, p.Version))
	switch {
	case err == nil:
		p.Tags = []field{}
		for _, t := range tags {
			p.Tags = append(p.Tags, field{t.Key, t.Value})
		}
	case s3client.HasCode(err, "AccessDenied"):
		p.TagsDenied = true
	default:
		return err
	}

	if err := req.readLock(p, head); err != nil {
		return err
	}
	if err := req.readPublic(p); err != nil {
		return err
	}
	return req.preview(p)
}

// readLock fills in the object's retention and legal hold, if its bucket has object lock.
func (req *request) readLock(p *objectPage, head *s3api.Head) error {
	conf, err := req.s3().Lock(p.Bucket).Get(req.r.Context())
	if err != nil {
		if s3client.HasCode(err, "ObjectLockConfigurationNotFoundError", "AccessDenied") {
			return nil
		}
		return err
	}
	p.Locked = conf.Status == s3api.Enabled
	p.LegalHold = head.LegalHold == "ON"
	p.Retention = head.Retention
	return nil
}

// readVersions lists the versions of the object, the newest first.
func (req *request) readVersions(p *objectPage) error {
	const limit = 500
	out, err := req.s3().ListObjectVersions(req.r.Context(), p.Bucket, p.Key, limit)
	if err != nil {
		return err
	}
	// The listing also has other keys that begin with this one. Leave them out.
	add := func(listed []s3api.Version, deleted bool) {
		for _, o := range listed {
			if string(o.Key) == p.Key {
				p.Versions = append(p.Versions, version{ID: o.ID, Modified: o.Modified, Size: o.Size, Deleted: deleted,
					Latest: o.IsLatest, URL: bucketURL(p.Bucket, "object", "key", p.Key, "version", o.ID)})
			}
		}
	}
	const areMarkers = true
	add(out.Versions, !areMarkers)
	add(out.DeleteMarkers, areMarkers)

	// The latest version comes first even if another has the same time.
	slices.SortStableFunc(p.Versions, func(a, b version) int {
		switch {
		case a.Latest && !b.Latest:
			return -1
		case b.Latest && !a.Latest:
			return 1
		}
		return b.Modified.Compare(a.Modified)
	})
	// The object has more versions than are shown if the listing has stopped within its key.
	p.MoreOld = out.IsTruncated && string(out.NextKey) == p.Key
	return nil
}

// kinds maps the beginning of a content type to the kind of preview.
var kinds = []struct{ begins, preview string }{
	{"image/", "image"}, {"video/", "video"}, {"audio/", "audio"}, {"application/pdf", "pdf"}, {"text/", "text"},
	{"application/json", "text"}, {"application/xml", "text"}, {"application/yaml", "text"},
	{"application/javascript", "text"}, {"application/x-sh", "text"}, {"application/toml", "text"},
}

// textNames are the endings of the names of text files that clients often upload without a content
// type.
var textNames = []string{".md", ".txt", ".log", ".csv", ".json", ".yaml", ".yml", ".toml", ".ini", ".conf", ".go",
	".py", ".js", ".ts", ".sh", ".sql", ".tf", ".env", ".xml", ".rs", ".c", ".h", ".java", "Makefile", "Dockerfile"}

// mediaTypeOf returns the media type of an object, without parameters. If the stored type is
// missing or generic, it guesses from the name. It returns "" if the stored type is not a single
// valid type.
func mediaTypeOf(stored, name string) string {
	kind, _, _ := strings.Cut(strings.ToLower(stored), ";")
	if kind == "" || kind == "application/octet-stream" || kind == "binary/octet-stream" {
		if slices.ContainsFunc(textNames, func(end string) bool { return strings.HasSuffix(name, end) }) {
			return "text/plain"
		}
		kind = mediatype.ByName(name)
	}
	kind, _, _ = mime.ParseMediaType(kind) // The type is "" if it cannot be parsed.
	return kind
}

// previewOf returns the kind of preview for an object with this content type and name, or "" if it
// has none.
func previewOf(stored, name string) string {
	kind := mediaTypeOf(stored, name)
	for _, k := range kinds {
		if strings.HasPrefix(kind, k.begins) {
			return k.preview
		}
	}
	return ""
}

// preview fills in the preview of an object. A text is part of the page itself. The browser fetches
// every other kind from sendPreview.
func (req *request) preview(p *objectPage) error {
	p.Preview = previewOf(p.Head.Content.Get("Content-Type"), p.Name)
	// The console cannot read an object that is encrypted with a customer's key.
	if p.Size == 0 || p.Head.CustomerKey {
		p.Preview = ""
	}
	if p.Preview == "text" {
		return req.readText(p)
	}
	p.URL = bucketURL(p.Bucket, "preview", "key", p.Key, "version", p.Version)
	return nil
}

// readText fills in the preview of a text object with its first maxText bytes.
func (req *request) readText(p *objectPage) error {
	beginning := s3api.Headers("Range", "bytes=0-"+strconv.Itoa(maxText-1))
	b, err := req.s3().GetObject(req.r.Context(), req.object(p.Key, p.Version), beginning)
	// A user who may not read the object gets no preview. p.Preview is the kind of preview.
	if s3client.HasCode(err, "AccessDenied") {
		p.Preview = ""
		return nil
	}
	if err != nil {
		return err
	}
	p.MoreText = p.Size > int64(len(b))
	// The range may end in the middle of a character. Drop that character's continuation bytes.
	for p.MoreText && len(b) > 0 && !utf8.Valid(b[max(0, len(b)-utf8.UTFMax):]) && !utf8.RuneStart(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	isBinary := !utf8.Valid(b) && strings.Contains(string(b), "\x00")
	if isBinary {
		p.Preview = ""
		return nil
	}
	p.Text = strings.ToValidUTF8(string(b), "\ufffd")
	return nil
}

// changeObject makes one of the changes that the page of an object offers.
func (req *request) changeObject() error {
	if err := req.readForm(); err != nil {
		return err
	}
	form := req.r.PostForm
	o := req.object(form.Get("key"), form.Get("version"))
	change, ok := objectChanges[form.Get("do")]
	if !ok || o.Key == "" {
		return errOldPage
	}
	text, err := change(req, o)
	if err != nil {
		return err
	}

	// Return to the version's page. After some changes, go to the folder or to the current version
	// instead.
	back := bucketURL(o.Bucket, "object", "key", o.Key, "version", o.Version)
	switch form.Get("do") {
	case "delete":
		back = bucketURL(o.Bucket, "", "prefix", o.Key[:strings.LastIndexByte(o.Key, '/')+1])
	case "restore", "delete-version", "metadata":
		back = bucketURL(o.Bucket, "object", "key", o.Key)
	}
	return req.done(back, text)
}

// objectChanges has a function for each form on an object's page, by the value of the field "do".
// Each function returns the notice that reports its result.
var objectChanges = map[string]func(req *request, o s3api.Object) (string, error){
	"delete": func(req *request, o s3api.Object) (string, error) {
		err := req.s3().DeleteObject(req.r.Context(), o.Bucket, o.Key, nil)
		return path.Base(o.Key) + " deleted.", err
	},
	"delete-version": func(req *request, o s3api.Object) (string, error) {
		err := req.s3().DeleteVersion(req.r.Context(), o)
		return "Version permanently deleted.", err
	},
	"restore":  (*request).restoreVersion,
	"tags":     (*request).changeTags,
	"metadata": (*request).changeMetadata,
	"retention": func(req *request, o s3api.Object) (string, error) {
		until, err := time.Parse("2006-01-02", req.r.PostForm.Get("until"))
		if err != nil {
			return "", invalid("The date is not valid", "Choose the day until which the object is protected.")
		}
		err = req.s3().PutObjectRetention(req.r.Context(), o,
			s3api.Retention{Mode: req.r.PostForm.Get("mode"), Until: until})
		return "Protected until " + until.Format("2 January 2006") + ".", err
	},
	"hold": func(req *request, o s3api.Object) (string, error) {
		const off, on = false, true
		if req.r.PostForm.Get("on") == "" {
			return "Legal hold removed.", req.s3().PutObjectLegalHold(req.r.Context(), o, off)
		}
		return "Legal hold set.", req.s3().PutObjectLegalHold(req.r.Context(), o, on)
	},
}

// restoreVersion makes an old version the current one. If only a delete marker is newer, it removes
// that marker. Otherwise it copies the version.
func (req *request) restoreVersion(o s3api.Object) (string, error) {
	p := &objectPage{Bucket: o.Bucket, Key: o.Key}
	if err := req.readVersions(p); err != nil {
		return "", err
	}
	if len(p.Versions) > 1 && p.Versions[0].Deleted && p.Versions[1].ID == o.Version {
		err := req.s3().DeleteVersion(req.r.Context(), req.object(o.Key, p.Versions[0].ID))
		return path.Base(o.Key) + " restored.", err
	}
	return "The old version is the current one again.", req.copyInPlace(o, nil)
}

// copyInPlace copies a version onto its own key, with the headers in changes. The copy keeps the
// storage class and the encryption, for which S3 would use the bucket's defaults.
func (req *request) copyInPlace(o s3api.Object, changes http.Header) error {
	head, err := req.s3().HeadObject(req.r.Context(), o)
	if err != nil {
		return err
	}
	h := head.Storage()
	// Without this condition, the copy could overwrite content that somebody has just written.
	h.Set("X-Amz-Copy-Source-If-Match", head.ETag)
	maps.Copy(h, changes)
	const noVersion = ""
	return req.s3().CopyObject(req.r.Context(), o, req.object(o.Key, noVersion), h)
}

// fields returns the form's rows of two inputs, "name" and "value". Rows without a name are left
// out.
func (req *request) fields() (all []field) {
	names := req.r.PostForm["name"]
	values := req.r.PostForm["value"]
	for i := range min(len(names), len(values)) {
		if name := strings.TrimSpace(names[i]); name != "" {
			all = append(all, field{name, strings.TrimSpace(values[i])})
		}
	}
	return all
}

// tagSet returns the form's rows of names and values as tags.
func (req *request) tagSet() []s3.Tag {
	var tags []s3.Tag
	for _, f := range req.fields() {
		tags = append(tags, s3.Tag{Key: f.Name, Value: f.Value})
	}
	return tags
}

func (req *request) changeTags(o s3api.Object) (string, error) {
	return "Tags saved.", req.s3().PutObjectTagging(req.r.Context(), o, req.tagSet())
}

// changeMetadata replaces an object's metadata and content headers with the rows of the form. It
// copies the object to itself, because S3 has no other way to change them.
func (req *request) changeMetadata(o s3api.Object) (string, error) {
	h := s3api.Headers("X-Amz-Metadata-Directive", "REPLACE")
	for _, f := range req.fields() {
		// A row is user metadata, unless its name is that of a content header such as Content-Type.
		switch {
		case !slices.Contains(s3api.ContentHeaders, http.CanonicalHeaderKey(f.Name)):
			h.Set(s3api.MetadataPrefix+f.Name, f.Value)
		// An empty value removes a content header.
		case f.Value == "":
			h.Del(f.Name)
		default:
			h.Set(f.Name, f.Value)
		}
	}
	return "Metadata saved.", req.copyInPlace(o, h)
}
