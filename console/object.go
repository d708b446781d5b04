package console

import (
	"io"
	"mime"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/text/encodedword"
	"ostor/internal/text/mediatype"
)

// objectPage is the content of the page of an object, or of one of its versions.
type objectPage struct {
	Bucket, Key, Name string
	Version           string // "" = the current one
	Folder            string // URL
	At                moment // of the folder that the visitor came from
	Crumbs            []crumb

	Head       *awss3.HeadObjectOutput // nil when the object is deleted
	Modified   time.Time
	Size       int64
	Tags       []field
	TagsDenied bool // the visitor may not read them
	Metadata   []field
	Headers    []field // headers that describe the content

	Public   string   // the address at which it needs no key; "" = there is none
	Endpoint endpoint // of Public

	Preview  string // image, video, audio, pdf, text or ""
	URL      string // of the preview
	Text     string
	MoreText bool

	Versions  []version
	MoreOld   bool // there are more versions than are shown
	Retention *types.ObjectLockRetention
	Hold      bool
	Locked    bool // the bucket has object lock
}

type field struct{ Name, Value string }

type version struct {
	ID       string
	Modified time.Time
	Size     int64
	Latest   bool
	Deleted  bool // a delete marker
	URL      string
}

// maxText is how much of a text the page shows.
const maxText = 64 << 10

func (v *visit) showObject() error {
	q := v.r.URL.Query()
	p := &objectPage{Bucket: v.bucket(), Key: q.Get("key"), Version: q.Get("version")}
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
	p.At, p.Crumbs = at, crumbs(p.Bucket, folder, "at", at.String())
	if err := v.readVersions(p); err != nil && !s3client.HasCode(err, "AccessDenied") {
		return err
	}
	head, err := v.s3().HeadObject(v.r.Context(), &awss3.HeadObjectInput{Bucket: &p.Bucket, Key: &p.Key,
		VersionId: orNil(p.Version)})
	switch {
	case err == nil:
		if err := v.describe(p, head); err != nil {
			return err
		}
	case len(p.Versions) == 0 || !s3client.HasCode(err, "NotFound", "MethodNotAllowed", "NoSuchKey"):
		return err
	}
	return v.show("object", "buckets", p.Name, p)
}

var errNoKey = invalid("The link is not complete", "It names no object.")

// orNil returns nil for "", as the SDK wants it for a parameter that is not sent.
func orNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// describe reads what the page shows of an object that exists.
func (v *visit) describe(p *objectPage, head *awss3.HeadObjectOutput) error {
	p.Head, p.Size, p.Modified = head, aws.ToInt64(head.ContentLength), aws.ToTime(head.LastModified)
	for name, value := range head.Metadata {
		if text := encodedword.Decode(value); encodedword.IsLiteral(text) { // an input would drop line ends
			value = text
		}
		p.Metadata = append(p.Metadata, field{name, value})
	}
	slices.SortFunc(p.Metadata, func(a, b field) int { return strings.Compare(a.Name, b.Name) })
	for _, f := range []struct {
		name  string
		value *string
	}{{"Content-Type", head.ContentType}, {"Cache-Control", head.CacheControl},
		{"Content-Disposition", head.ContentDisposition}, {"Content-Encoding", head.ContentEncoding},
		{"Content-Language", head.ContentLanguage}} {
		p.Headers = append(p.Headers, field{f.name, aws.ToString(f.value)})
	}
	tags, err := v.s3().GetObjectTagging(v.r.Context(), &awss3.GetObjectTaggingInput{Bucket: &p.Bucket, Key: &p.Key,
		VersionId: orNil(p.Version)})
	if err == nil {
		p.Tags = []field{}
		for _, t := range tags.TagSet {
			p.Tags = append(p.Tags, field{aws.ToString(t.Key), aws.ToString(t.Value)})
		}
	} else if p.TagsDenied = s3client.HasCode(err, "AccessDenied"); !p.TagsDenied {
		return err
	}
	if err := v.readLock(p, head); err != nil {
		return err
	}
	if err := v.readPublic(p); err != nil {
		return err
	}
	return v.preview(p)
}

// readLock finds out how the object is protected.
func (v *visit) readLock(p *objectPage, head *awss3.HeadObjectOutput) error {
	conf, err := v.s3().GetObjectLockConfiguration(v.r.Context(),
		&awss3.GetObjectLockConfigurationInput{Bucket: &p.Bucket})
	if err != nil {
		if s3client.HasCode(err, "ObjectLockConfigurationNotFoundError", "AccessDenied") {
			return nil
		}
		return err
	}
	p.Locked = conf.ObjectLockConfiguration != nil &&
		conf.ObjectLockConfiguration.ObjectLockEnabled == types.ObjectLockEnabledEnabled
	p.Hold = head.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn
	if head.ObjectLockRetainUntilDate != nil {
		p.Retention = &types.ObjectLockRetention{Mode: types.ObjectLockRetentionMode(head.ObjectLockMode),
			RetainUntilDate: head.ObjectLockRetainUntilDate}
	}
	return nil
}

// readVersions lists the versions of the object, the newest first.
func (v *visit) readVersions(p *objectPage) error {
	out, err := v.s3().ListObjectVersions(v.r.Context(), &awss3.ListObjectVersionsInput{Bucket: &p.Bucket,
		Prefix: &p.Key, MaxKeys: aws.Int32(500), EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return err
	}
	add := func(key, id *string, modified *time.Time, size int64, latest *bool, deleted bool) {
		if decoded(key) != p.Key {
			return
		}
		p.Versions = append(p.Versions, version{ID: aws.ToString(id), Modified: aws.ToTime(modified), Size: size,
			Latest: aws.ToBool(latest), Deleted: deleted,
			URL: bucketURL(p.Bucket, "object", "key", p.Key, "version", aws.ToString(id))})
	}
	for i := range out.Versions {
		o := &out.Versions[i]
		add(o.Key, o.VersionId, o.LastModified, aws.ToInt64(o.Size), o.IsLatest, false)
	}
	for i := range out.DeleteMarkers {
		m := &out.DeleteMarkers[i]
		add(m.Key, m.VersionId, m.LastModified, 0, m.IsLatest, true)
	}
	slices.SortStableFunc(p.Versions, func(a, b version) int {
		if a.Latest != b.Latest {
			return map[bool]int{true: -1, false: 1}[a.Latest]
		}
		return b.Modified.Compare(a.Modified)
	})
	p.MoreOld = aws.ToBool(out.IsTruncated) && decoded(out.NextKeyMarker) == p.Key
	return nil
}

// kinds are the previews by the beginning of the content type.
var kinds = []struct{ begins, preview string }{
	{"image/", "image"}, {"video/", "video"}, {"audio/", "audio"}, {"application/pdf", "pdf"}, {"text/", "text"},
	{"application/json", "text"}, {"application/xml", "text"}, {"application/yaml", "text"},
	{"application/javascript", "text"}, {"application/x-sh", "text"}, {"application/toml", "text"},
}

// textNames are the ends of names of texts whose type programs often don't know.
var textNames = []string{".md", ".txt", ".log", ".csv", ".json", ".yaml", ".yml", ".toml", ".ini", ".conf", ".go",
	".py", ".js", ".ts", ".sh", ".sql", ".tf", ".env", ".xml", ".rs", ".c", ".h", ".java", "Makefile", "Dockerfile"}

// mediaTypeOf returns the type of an object without parameters: the stored one, or the one that its
// name suggests. It returns "" if the stored one is not a single valid type.
func mediaTypeOf(stored, name string) string {
	kind, _, _ := strings.Cut(strings.ToLower(stored), ";")
	if kind == "" || kind == "application/octet-stream" || kind == "binary/octet-stream" {
		if slices.ContainsFunc(textNames, func(end string) bool { return strings.HasSuffix(name, end) }) {
			return "text/plain"
		}
		kind = mediatype.ByName(name)
	}
	kind, _, _ = mime.ParseMediaType(kind) // "" after an error
	return kind
}

func previewOf(stored, name string) string {
	kind := mediaTypeOf(stored, name)
	for _, k := range kinds {
		if strings.HasPrefix(kind, k.begins) {
			return k.preview
		}
	}
	return ""
}

// preview adds what the browser needs to show the content. Texts are shown by the page itself.
// Everything else comes from sendPreview.
func (v *visit) preview(p *objectPage) error {
	p.Preview = previewOf(aws.ToString(p.Head.ContentType), p.Name)
	if p.Size == 0 || p.Head.SSECustomerAlgorithm != nil {
		p.Preview = ""
	}
	if p.Preview == "text" {
		return v.readText(p)
	}
	p.URL = bucketURL(p.Bucket, "preview", "key", p.Key, "version", p.Version)
	return nil
}

func (v *visit) readText(p *objectPage) error {
	out, err := v.s3().GetObject(v.r.Context(), &awss3.GetObjectInput{Bucket: &p.Bucket, Key: &p.Key,
		VersionId: orNil(p.Version), Range: aws.String("bytes=0-" + strconv.Itoa(maxText-1))})
	if s3client.HasCode(err, "AccessDenied") {
		p.Preview = ""
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = out.Body.Close() }() // it is in memory
	b, err := io.ReadAll(out.Body)
	if err != nil {
		return err
	}
	p.MoreText = p.Size > int64(len(b))
	for p.MoreText && len(b) > 0 && !utf8.Valid(b[max(0, len(b)-utf8.UTFMax):]) && !utf8.RuneStart(b[len(b)-1]) {
		b = b[:len(b)-1] // half of a character
	}
	if !utf8.Valid(b) && strings.Count(string(b), "\x00") > 0 {
		p.Preview = "" // not a text
		return nil
	}
	p.Text = strings.ToValidUTF8(string(b), "\ufffd")
	return nil
}

// changeObject makes one of the changes that the page of an object offers.
func (v *visit) changeObject() error {
	if err := v.readForm(); err != nil {
		return err
	}
	form := v.r.PostForm
	o := target{v.bucket(), form.Get("key"), form.Get("version")}
	change, ok := objectChanges[form.Get("do")]
	if !ok || o.key == "" {
		return errOldPage
	}
	text, err := change(v, o)
	if err != nil {
		return err
	}
	back := bucketURL(o.bucket, "object", "key", o.key, "version", o.version)
	switch form.Get("do") {
	case "delete":
		back = bucketURL(o.bucket, "", "prefix", o.key[:strings.LastIndexByte(o.key, '/')+1])
	case "restore", "delete-version", "metadata":
		back = bucketURL(o.bucket, "object", "key", o.key)
	}
	return v.done(back, text)
}

// target is the object or version that a form is about.
type target struct{ bucket, key, version string }

// objectChanges return a text about the result.
var objectChanges = map[string]func(v *visit, o target) (string, error){
	"delete": func(v *visit, o target) (string, error) {
		_, err := v.s3().DeleteObject(v.r.Context(), &awss3.DeleteObjectInput{Bucket: &o.bucket, Key: &o.key})
		return path.Base(o.key) + " deleted.", err
	},
	"delete-version": func(v *visit, o target) (string, error) {
		_, err := v.s3().DeleteObject(v.r.Context(), &awss3.DeleteObjectInput{Bucket: &o.bucket, Key: &o.key,
			VersionId: &o.version})
		return "Version permanently deleted.", err
	},
	"restore":  (*visit).restoreVersion,
	"tags":     (*visit).changeTags,
	"metadata": (*visit).changeMetadata,
	"retention": func(v *visit, o target) (string, error) {
		until, err := time.Parse("2006-01-02", v.r.PostForm.Get("until"))
		if err != nil {
			return "", invalid("The date is not valid", "Choose the day until which the object is protected.")
		}
		_, err = v.s3().PutObjectRetention(v.r.Context(), &awss3.PutObjectRetentionInput{Bucket: &o.bucket, Key: &o.key,
			VersionId: orNil(o.version), Retention: &types.ObjectLockRetention{
				Mode: types.ObjectLockRetentionMode(v.r.PostForm.Get("mode")), RetainUntilDate: &until}})
		return "Protected until " + until.Format("2 January 2006") + ".", err
	},
	"hold": func(v *visit, o target) (string, error) {
		status, text := types.ObjectLockLegalHoldStatusOff, "Legal hold removed."
		if v.r.PostForm.Get("on") != "" {
			status, text = types.ObjectLockLegalHoldStatusOn, "Legal hold set."
		}
		_, err := v.s3().PutObjectLegalHold(v.r.Context(), &awss3.PutObjectLegalHoldInput{Bucket: &o.bucket,
			Key: &o.key, VersionId: orNil(o.version), LegalHold: &types.ObjectLockLegalHold{Status: status}})
		return text, err
	},
}

// restoreVersion makes an old version the current one. After a deletion it is enough to remove the
// delete marker.
func (v *visit) restoreVersion(o target) (string, error) {
	p := &objectPage{Bucket: o.bucket, Key: o.key}
	if err := v.readVersions(p); err != nil {
		return "", err
	}
	if len(p.Versions) > 1 && p.Versions[0].Deleted && p.Versions[1].ID == o.version {
		_, err := v.s3().DeleteObject(v.r.Context(), &awss3.DeleteObjectInput{Bucket: &o.bucket, Key: &o.key,
			VersionId: &p.Versions[0].ID})
		return path.Base(o.key) + " restored.", err
	}
	return "The old version is the current one again.", v.copyInPlace(o, &awss3.CopyObjectInput{})
}

// copyInPlace makes a copy of a version the current one. The copy keeps the storage class and the
// encryption, which S3 would take from the bucket.
func (v *visit) copyInPlace(o target, in *awss3.CopyObjectInput) error {
	head, err := v.s3().HeadObject(v.r.Context(), &awss3.HeadObjectInput{Bucket: &o.bucket, Key: &o.key,
		VersionId: orNil(o.version)})
	if err != nil {
		return err
	}
	in.Bucket, in.Key, in.CopySource = &o.bucket, &o.key, aws.String(copySource(o))
	in.CopySourceIfMatch = head.ETag // or somebody else's new content would be lost
	in.StorageClass = head.StorageClass
	in.ServerSideEncryption, in.SSEKMSKeyId = head.ServerSideEncryption, head.SSEKMSKeyId
	in.BucketKeyEnabled = head.BucketKeyEnabled
	_, err = v.s3().CopyObject(v.r.Context(), in)
	return err
}

func copySource(o target) string {
	s := o.bucket + "/" + s3.URLEncode(o.key)
	if o.version != "" {
		s += "?versionId=" + s3.URLEncode(o.version)
	}
	return s
}

// fields reads rows of two inputs: "name" and "value". Rows without a name are left out.
func (v *visit) fields() (all []field) {
	names, values := v.r.PostForm["name"], v.r.PostForm["value"]
	for i := range min(len(names), len(values)) {
		if name := strings.TrimSpace(names[i]); name != "" {
			all = append(all, field{name, strings.TrimSpace(values[i])})
		}
	}
	return all
}

func (v *visit) tagSet() []types.Tag {
	tags := []types.Tag{}
	for _, f := range v.fields() {
		tags = append(tags, types.Tag{Key: &f.Name, Value: &f.Value})
	}
	return tags
}

func (v *visit) changeTags(o target) (string, error) {
	_, err := v.s3().PutObjectTagging(v.r.Context(), &awss3.PutObjectTaggingInput{Bucket: &o.bucket, Key: &o.key,
		VersionId: orNil(o.version), Tagging: &types.Tagging{TagSet: v.tagSet()}})
	return "Tags saved.", err
}

// changeMetadata copies the object to itself, because metadata can't be changed otherwise.
func (v *visit) changeMetadata(o target) (string, error) {
	in := &awss3.CopyObjectInput{MetadataDirective: types.MetadataDirectiveReplace, Metadata: map[string]string{}}
	for _, f := range v.fields() {
		switch strings.ToLower(f.Name) {
		case "content-type":
			in.ContentType = orNil(f.Value)
		case "cache-control":
			in.CacheControl = orNil(f.Value)
		case "content-disposition":
			in.ContentDisposition = orNil(f.Value)
		case "content-encoding":
			in.ContentEncoding = orNil(f.Value)
		case "content-language":
			in.ContentLanguage = orNil(f.Value)
		default:
			in.Metadata[f.Name] = f.Value
		}
	}
	return "Metadata saved.", v.copyInPlace(o, in)
}
