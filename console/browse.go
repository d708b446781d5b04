package console

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
)

// withParams appends the parameters "name", "value" and so on to a path. Empty values are left out.
func withParams(path string, params ...string) string {
	q := url.Values{}
	for i := 0; i < len(params); i += 2 {
		if params[i+1] != "" {
			q.Set(params[i], params[i+1])
		}
	}
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}

// folderPage is the content of a folder of a bucket: the names that begin with Prefix, up to the
// next slash.
type folderPage struct {
	Bucket  string
	Prefix  string // "" or with a slash at its end
	Find    string // how the shown names begin
	Crumbs  []crumb
	Rows    []row
	Next    string // URL of the next rows
	Deleted bool   // shows deleted objects too
	First   bool   // the first rows of the folder

	Unfinished bool // the bucket has unfinished uploads
}

type crumb struct{ Name, URL string }

// row is a folder or an object.
type row struct {
	Key, Name string // Name is the part after the prefix
	Folder    bool
	Deleted   bool // the newest version is a delete marker
	Size      int64
	Modified  time.Time
	URL       string
}

// folderRows is how many rows the browser gets at once. It asks for more when the visitor scrolls.
const folderRows = 200

func (v *visit) browse() error {
	q := v.r.URL.Query()
	p := &folderPage{Bucket: v.bucket(), Prefix: q.Get("prefix"), Find: q.Get("find"), Deleted: q.Get("deleted") != "",
		First: q.Get("after") == ""}
	list := v.listObjects
	if p.Deleted {
		list = v.listWithDeleted
	}
	after, err := list(p, q.Get("after"), q.Get("after-version"))
	if s3client.HasCode(err, "AccessDenied") && v.who.System && !v.isPart() {
		return v.showClosedBucket()
	}
	if err != nil {
		return err
	}
	if after != nil {
		p.Next = p.url(append(after, "find", p.Find)...)
	}
	if v.isPart() {
		return v.fragment("browse", "rows", p)
	}
	p.Crumbs, p.Unfinished = crumbs(p.Bucket, p.Prefix), v.hasUnfinished()
	return v.show("browse", "buckets", p.Title(), p)
}

// url returns a page of the same folder.
func (p *folderPage) url(params ...string) string {
	params = append(params, "prefix", p.Prefix)
	if p.Deleted {
		params = append(params, "deleted", "1")
	}
	return bucketURL(p.Bucket, "", params...)
}

// Own returns this folder.
func (p *folderPage) Own() string { return p.url() }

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

// Toggled returns the folder with the deleted objects, or without them.
func (p *folderPage) Toggled() string {
	other := folderPage{Bucket: p.Bucket, Prefix: p.Prefix, Deleted: !p.Deleted}
	return other.url()
}

// listObjects adds the rows of a page. It returns the parameters of the next page, or nil.
func (v *visit) listObjects(p *folderPage, after, _ string) ([]string, error) {
	in := &awss3.ListObjectsV2Input{Bucket: &p.Bucket, Prefix: aws.String(p.Prefix + p.Find),
		Delimiter: aws.String("/"), MaxKeys: aws.Int32(folderRows), EncodingType: types.EncodingTypeUrl}
	if after != "" {
		in.ContinuationToken = &after
	}
	out, err := v.s3().ListObjectsV2(v.r.Context(), in)
	if err != nil {
		return nil, err
	}
	for _, f := range out.CommonPrefixes {
		p.addFolder(decoded(f.Prefix))
	}
	for i := range out.Contents {
		o := &out.Contents[i]
		p.addObject(decoded(o.Key), aws.ToInt64(o.Size), aws.ToTime(o.LastModified), false)
	}
	if aws.ToBool(out.IsTruncated) {
		return []string{"after", aws.ToString(out.NextContinuationToken)}, nil
	}
	return nil, nil
}

// listWithDeleted is listObjects with deleted objects whose versions are still there.
func (v *visit) listWithDeleted(p *folderPage, after, version string) ([]string, error) {
	in := &awss3.ListObjectVersionsInput{Bucket: &p.Bucket, Prefix: aws.String(p.Prefix + p.Find),
		Delimiter: aws.String("/"), MaxKeys: aws.Int32(1000), EncodingType: types.EncodingTypeUrl}
	if after != "" {
		in.KeyMarker, in.VersionIdMarker = &after, &version
	}
	out, err := v.s3().ListObjectVersions(v.r.Context(), in)
	if err != nil {
		return nil, err
	}
	for _, f := range out.CommonPrefixes {
		p.addFolder(decoded(f.Prefix))
	}
	versions, markers := out.Versions, out.DeleteMarkers
	for len(versions)+len(markers) > 0 { // both are sorted by key
		if len(markers) == 0 || len(versions) > 0 && decoded(versions[0].Key) < decoded(markers[0].Key) {
			if o := &versions[0]; aws.ToBool(o.IsLatest) {
				p.addObject(decoded(o.Key), aws.ToInt64(o.Size), aws.ToTime(o.LastModified), false)
			}
			versions = versions[1:]
			continue
		}
		if m := &markers[0]; aws.ToBool(m.IsLatest) {
			p.addObject(decoded(m.Key), 0, aws.ToTime(m.LastModified), true)
		}
		markers = markers[1:]
	}
	if aws.ToBool(out.IsTruncated) {
		return []string{"after", decoded(out.NextKeyMarker), "after-version",
			aws.ToString(out.NextVersionIdMarker)}, nil
	}
	return nil, nil
}

// decoded returns a name of a listing. XML has no way to write some characters, so names come with
// the encoding of URLs.
func decoded(name *string) string {
	if s, err := url.QueryUnescape(aws.ToString(name)); err == nil {
		return s
	}
	return aws.ToString(name)
}

func (p *folderPage) addFolder(prefix string) {
	p.Rows = append(p.Rows, row{Key: prefix, Name: strings.TrimSuffix(prefix[len(p.Prefix):], "/"), Folder: true,
		URL: (&folderPage{Bucket: p.Bucket, Prefix: prefix, Deleted: p.Deleted}).url()})
}

func (p *folderPage) addObject(key string, size int64, modified time.Time, deleted bool) {
	if key == p.Prefix {
		return // an empty object that keeps the folder
	}
	p.Rows = append(p.Rows, row{Key: key, Name: key[len(p.Prefix):], Size: size, Modified: modified, Deleted: deleted,
		URL: bucketURL(p.Bucket, "object", "key", key)})
}

// crumbs returns links to a bucket and to each folder of a path. The last one is the page itself.
func crumbs(bucket, prefix string) []crumb {
	all := []crumb{{bucket, bucketURL(bucket, "")}}
	for end := 0; end < len(prefix); {
		start := end
		if i := strings.IndexByte(prefix[start:], '/'); i >= 0 {
			end = start + i + 1
		} else {
			end = len(prefix)
		}
		all = append(all, crumb{strings.TrimSuffix(prefix[start:end], "/"),
			bucketURL(bucket, "", "prefix", prefix[:end])})
	}
	const most = 12 // links to all of 500 folders would have 250 KB
	if len(all) > most {
		all = append([]crumb{all[0], {"…", all[len(all)-most].URL}}, all[len(all)-most+1:]...)
	}
	return all
}

func (v *visit) createFolder() error {
	prefix, name := v.r.PostFormValue("prefix"), strings.Trim(v.r.PostFormValue("name"), "/ ")
	if name == "" {
		return invalid("The folder needs a name", "Folders are parts of the names of objects, up to a slash.")
	}
	key := prefix + name + "/"
	_, err := v.s3().PutObject(v.r.Context(), &awss3.PutObjectInput{Bucket: aws.String(v.bucket()), Key: &key,
		IfNoneMatch: aws.String("*")})
	if err != nil && !s3client.HasCode(err, "PreconditionFailed") { // the folder exists
		return err
	}
	redirect(v.w, v.r, bucketURL(v.bucket(), "", "prefix", key))
	return nil
}

// deletion is the work that is left when many objects are deleted. The page sends it back until
// nothing is left, so the server keeps no state, and closing the page ends the work.
type deletion struct {
	Bucket, Prefix string
	Keys           []string // folders end with a slash
	Deleted        int64
}

// deleteObjects deletes objects and folders. One request deletes up to 1,000 objects.
func (v *visit) deleteObjects() error {
	if err := v.readForm(); err != nil {
		return err
	}
	d := &deletion{Bucket: v.bucket(), Prefix: v.r.PostForm.Get("prefix"), Keys: v.r.PostForm["key"]}
	d.Deleted, _ = strconv.ParseInt(v.r.PostForm.Get("deleted"), 10, 64) // "" = 0
	if len(d.Keys) == 0 {
		return invalid("Nothing is selected", "Select objects or folders first.")
	}
	var keys []string
	for len(d.Keys) > 0 && len(keys) < 1000 {
		if key := d.Keys[0]; !strings.HasSuffix(key, "/") {
			keys = append(keys, key)
			d.Keys = d.Keys[1:]
			continue
		}
		found, more, err := v.keysIn(d.Keys[0], int32(1000-len(keys)))
		if err != nil {
			return err
		}
		if keys = append(keys, found...); !more {
			d.Keys = d.Keys[1:]
		} else if len(keys) > 0 {
			break // the rest of the folder follows
		}
	}
	if err := v.deleteKeys(keys); err != nil {
		return err
	}
	d.Deleted += int64(len(keys))
	if len(d.Keys) > 0 {
		return v.showWork("deleting", d)
	}
	return v.done(bucketURL(d.Bucket, "", "prefix", d.Prefix), plural(d.Deleted, "object")+" deleted.")
}

// keysIn returns the first keys of a folder and its subfolders.
func (v *visit) keysIn(prefix string, limit int32) (keys []string, more bool, err error) {
	out, err := v.s3().ListObjectsV2(v.r.Context(), &awss3.ListObjectsV2Input{Bucket: aws.String(v.bucket()),
		Prefix: &prefix, MaxKeys: &limit, EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return nil, false, err
	}
	for i := range out.Contents {
		keys = append(keys, decoded(out.Contents[i].Key))
	}
	return keys, aws.ToBool(out.IsTruncated), nil
}

func (v *visit) deleteKeys(keys []string) error {
	ids := make([]types.ObjectIdentifier, len(keys))
	for i := range keys {
		ids[i].Key = &keys[i]
	}
	return v.deleteObjectIDs(ids)
}

func (v *visit) deleteObjectIDs(ids []types.ObjectIdentifier) error {
	if len(ids) == 0 {
		return nil
	}
	out, err := v.s3().DeleteObjects(v.r.Context(), &awss3.DeleteObjectsInput{Bucket: aws.String(v.bucket()),
		Delete: &types.Delete{Objects: ids, Quiet: aws.Bool(true)}})
	if err != nil {
		return err
	}
	if n := len(out.Errors); n > 0 {
		e := &out.Errors[0]
		return &problem{http.StatusConflict, plural(int64(n), "object") + " could not be deleted",
			"The first is " + s3.Shown(aws.ToString(e.Key)) + ": " + aws.ToString(e.Message)}
	}
	return nil
}
