package s3client

import (
	"cmp"
	"encoding/xml"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// Entry is an object, a version or a delete marker in a listing.
type Entry struct {
	Key      string
	ID       string // the version id
	Marker   bool   // the entry is a delete marker
	Modified time.Time
	ETag     string // without quotes
	Size     int64
	Class    string
	// Current says that the entry comes from a listing of objects, so requests for it name no
	// version.
	Current bool
	Latest  bool // a listing of versions says that this is the current version
}

// Archived reports whether the storage class cannot be read without a restore.
func (e *Entry) Archived() bool { return e.Class == "GLACIER" || e.Class == "DEEP_ARCHIVE" }

// versionsDocument is the reply to ListObjectVersions, ListObjects or ListObjectsV2.
type versionsDocument struct {
	XMLName               xml.Name
	EncodingType          string
	IsTruncated           *bool
	NextMarker            string
	NextKeyMarker         string
	NextVersionIDMarker   string `xml:"NextVersionIdMarker"`
	NextContinuationToken string
	KeyCount              *int     // only ListObjectsV2 has a KeyCount
	All                   []listed `xml:",any"`

	rawKeys   bool // the store has ignored encoding-type, so keys are not encoded
	plusStays bool // the store encodes keys, but a "+" stands for itself and not for a space
}

func (d *versionsDocument) has(element string) bool {
	return slices.ContainsFunc(d.All, func(e listed) bool { return e.XMLName.Local == element })
}

// hasVersions reports whether the page lists versions. The name of the document does not settle
// that: a store that does not know ?versions may list its objects instead, and Google lists
// versions in a ListBucketResult.
func (d *versionsDocument) hasVersions() bool {
	if d.has("Contents") {
		return false
	}
	return strings.Contains(d.XMLName.Local, "Versions") || d.has("Version") || d.has("DeleteMarker")
}

// hasNextPage reports whether another page follows.
func (d *versionsDocument) hasNextPage() bool {
	if d.IsTruncated != nil {
		return *d.IsTruncated
	}
	return d.NextContinuationToken != "" || d.NextKeyMarker != "" || d.NextMarker != ""
}

// decode returns the key that a text of the document stands for. It undoes the URL encoding that
// this store uses, if any.
func (d *versionsDocument) decode(text string) (string, error) {
	text = Undisguised(text)
	switch {
	case d.rawKeys:
		return text, nil
	case d.plusStays:
		return url.PathUnescape(text)
	}
	return url.QueryUnescape(text)
}

// listed is an element of a listing.
type listed struct {
	XMLName      xml.Name
	Key          string
	VersionID    string `xml:"VersionId"`
	LastModified string
	ETag         string
	Size         int64
	StorageClass string
	IsLatest     string
}

// keyMarkers returns the possible meanings of NextKeyMarker. Amazon S3 encodes the marker like the
// keys, Ceph 16 does not, and the reply does not say which. The smaller meaning comes first: if it
// is the wrong one, the next page begins too early, but skips no key.
func (d *versionsDocument) keyMarkers() []string {
	raw := Undisguised(d.NextKeyMarker)
	decoded, err := url.QueryUnescape(raw)
	if d.plusStays {
		decoded, err = url.PathUnescape(raw)
	}
	switch {
	case raw == "":
		return nil
	case err != nil, strings.Contains(raw, minioCache):
		// The marker is not URL-encoded: an encoded marker would decode without an error, and would
		// not have MinIO's suffix in clear text.
		return []string{raw}
	case strings.Contains(decoded, minioCache):
		return []string{decoded}
	case d.rawKeys:
		return []string{raw}
	}
	return []string{min(raw, decoded), max(raw, decoded)}
}

// entries returns the versions and the delete markers, sorted by key and then from new to old. A
// listing of objects keeps the store's order, because the next page begins after its last entry.
func (d *versionsDocument) entries() ([]Entry, error) {
	all := make([]Entry, 0, len(d.All))
	for i := range d.All {
		e := &d.All[i]
		if !slices.Contains([]string{"Version", "DeleteMarker", "Contents"}, e.XMLName.Local) {
			continue
		}
		key, err := d.decode(e.Key)
		if err != nil {
			return nil, err
		}
		if key == "" {
			return nil, fault.New(fault.Corrupt, "an element %s has no key", e.XMLName.Local)
		}
		modified, err := listedTime(e.LastModified)
		if err != nil {
			return nil, err
		}
		all = append(all, Entry{Key: key,
			ID:     cmp.Or(e.VersionID, s3.NullVersion), // some stores omit the id in buckets without versioning
			Marker: e.XMLName.Local == "DeleteMarker", Modified: modified, ETag: s3.TrimETag(e.ETag),
			Size: e.Size, Class: e.StorageClass, Current: e.XMLName.Local == "Contents", Latest: e.IsLatest == "true"})
	}
	byKey := func(a, b Entry) int { return cmp.Compare(a.Key, b.Key) }
	// Some stores list all delete markers after the versions.
	if !d.has("Contents") && !slices.IsSortedFunc(all, byKey) {
		slices.SortStableFunc(all, func(a, b Entry) int {
			return cmp.Or(byKey(a, b), b.Modified.Compare(a.Modified))
		})
	}
	return all, nil
}

// listedTime parses a LastModified. Some stores list folders without a time, or with a time before
// 1970, which ostor cannot store. For these it returns the beginning of 1970.
func listedTime(text string) (time.Time, error) {
	epoch := time.Unix(0, 0).UTC()
	text = strings.TrimSpace(text)
	if text == "" {
		return epoch, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", time.RFC1123} {
		t, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if t.Before(epoch) {
			return epoch, nil
		}
		return t, nil
	}
	return epoch, fault.New(fault.Corrupt, "%q is no time", text)
}
