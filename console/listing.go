package console

import (
	"cmp"
	"encoding/xml"
	"net/url"
	"slices"
	"strconv"
	"time"

	"ostor/internal/s3client/s3api"
)

const (
	// listPage is the most entries that the gateway lists at once.
	listPage = 1000
	// maxRead is how many entries one request may list to sort, search or count.
	maxRead = 10 * listPage
)

// listing reads the names below a prefix in the request's bucket, page by page.
type listing struct {
	prefix  string
	deep    bool   // lists the objects within subfolders, and not the subfolders themselves
	deleted bool   // also lists objects whose newest version is a delete marker
	at      moment // if set, lists the versions that were current at that time

	after, afterVersion string // the gateway's markers for the next page
	done                bool
	read                int // entries listed so far; a truncated page counts as a full one
}

// entry is a folder or a version of an object.
type entry struct {
	Key      string
	Size     int64
	Modified time.Time `xml:"LastModified"`
	ETag     string
	Version  string `xml:"VersionId"` // "" = the current version
	Folder   bool   `xml:"-"`
	Deleted  bool   `xml:"-"` // the entry is a delete marker
}

// listReply is a reply to ListObjectsV2 or ListObjectVersions. It keeps versions and delete markers
// in one list, because their order could not be restored from their timestamps.
type listReply struct {
	IsTruncated           bool
	NextContinuationToken string
	NextKeyMarker         string
	NextVersionMarker     string        `xml:"NextVersionIdMarker"`
	Folders               []string      `xml:"CommonPrefixes>Prefix"`
	Elements              []listElement `xml:",any"`
}

// listElement is any XML element of a listing. It describes an object, a version or a delete marker
// if it has a key.
type listElement struct {
	XMLName xml.Name
	entry
}

// next lists up to limit entries. It returns the folders, then one entry per object. The result
// can be empty before the listing is done.
func (l *listing) next(req *request, limit int) ([]entry, error) {
	// Deleted objects and earlier times need a listing of versions.
	operation := "ListObjectsV2"
	params := []string{"list-type", "2", "continuation-token", l.after}
	if l.deleted || l.at.IsSet() {
		operation = "ListObjectVersions"
		params = []string{"versions", "1", "key-marker", l.after, "version-id-marker", l.afterVersion}
	}
	params = append(params, "prefix", l.prefix, "max-keys", strconv.Itoa(limit), "encoding-type", "url")
	if !l.deep {
		params = append(params, "delimiter", "/")
	}
	var page listReply
	if err := req.s3().Get(req.r.Context(), operation, req.bucket(), s3api.Params(params...), &page); err != nil {
		return nil, err
	}
	// Elements has caught all other XML elements too, such as Name and Prefix. They have no key.
	page.Elements = slices.DeleteFunc(page.Elements, func(e listElement) bool { return e.Key == "" })
	// The gateway has done the work of a full page even if it returns fewer entries.
	if page.IsTruncated {
		l.read += limit
	} else {
		l.read += len(page.Folders) + len(page.Elements)
	}
	return l.take(&page), nil
}

// take returns the entries to show from one page of a listing, and advances the markers past that
// page.
func (l *listing) take(page *listReply) (all []entry) {
	for _, f := range page.Folders {
		all = append(all, entry{Key: decoded(f), Folder: true})
	}
	// The versions of a key come newest first. Choose the first one that is not newer than l.at,
	// the time at which the bucket is shown, and skip the rest. The variable "chosen" is the last
	// key for which a version was chosen.
	var chosen string
	for i := range page.Elements {
		e := page.Elements[i].entry
		e.Key = decoded(e.Key)
		e.Deleted = page.Elements[i].XMLName.Local == "DeleteMarker"
		if e.Key == chosen || l.at.precedes(e.Modified) {
			continue
		}
		chosen = e.Key
		// A view of the present links to the object, and not to this version of it.
		if !l.at.IsSet() {
			e.Version = ""
		}
		// The listing may include the empty object that stands for the listed folder itself. Return
		// that object as a folder.
		if !l.deep && isFolder(e.Key) {
			e = entry{Key: e.Key, Folder: true, Deleted: e.Deleted}
		}
		// l.deleted says whether the listing includes deleted objects.
		if !e.Deleted || l.deleted {
			all = append(all, e)
		}
	}
	l.done = !page.IsTruncated
	l.after = cmp.Or(page.NextContinuationToken, decoded(page.NextKeyMarker))
	l.afterVersion = page.NextVersionMarker
	if l.after == chosen {
		// The page ends among the versions of a key for which a version has been chosen already.
		// Skip the older versions of that key.
		l.afterVersion = ""
	}
	return all
}

// decoded undoes the URL encoding of a name in a listing. The console asks for that encoding,
// because XML cannot represent some characters.
func decoded(name string) string {
	if s, err := url.QueryUnescape(name); err == nil {
		return s
	}
	return name
}
