package migrate

import (
	"cmp"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// version is a version of a key in a listing.
type version struct {
	ID       string // "null" for a null version
	Marker   bool   // it is a delete marker
	Modified time.Time
	ETag     string // without quotes
	Size     int64
	Class    string
}

// same reports whether two stores have the same version. The times of Amazon S3 have no fractions.
// Those of others have, and they matter when an object was written twice in a second, with the same
// bytes and other metadata.
func (v *version) same(w version) bool {
	unit := time.Millisecond
	if v.Modified.Nanosecond() == 0 || w.Modified.Nanosecond() == 0 {
		unit = time.Second
	}
	return v.ID == w.ID && v.Marker == w.Marker && v.ETag == w.ETag && v.Size == w.Size &&
		v.Modified.Truncate(unit).Equal(w.Modified.Truncate(unit))
}

// listedKey is a key with its versions, from new to old.
type listedKey struct {
	name     string
	versions []version
}

// listing reads all versions in a bucket, key by key. It requests the next page while the caller
// uses the present one.
type listing struct {
	pages chan versionsPage
	stop  context.CancelFunc

	page versionsPage
	at   int
	next *listedKey // the begun key
	err  error
}

type versionsPage struct {
	entries []entry
	err     error
}

type entry struct {
	key string
	version
}

// list starts to read a bucket after a key; "" begins with the first one.
func (s *Store) list(ctx context.Context, bucket, after string) *listing {
	ctx, stop := context.WithCancel(ctx)
	l := &listing{pages: make(chan versionsPage, 2), stop: stop}
	go func() {
		defer close(l.pages)
		q := url.Values{"versions": {""}, "max-keys": {"1000"}, "encoding-type": {"url"}}
		if after != "" {
			q.Set("key-marker", after)
		}
		for {
			var doc versionsDocument
			_, _, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: q}, nil, &doc)
			p := versionsPage{err: err}
			if err == nil {
				p.entries, p.err = doc.entries()
			}
			select {
			case l.pages <- p:
			case <-ctx.Done():
				return
			}
			if p.err != nil || !doc.IsTruncated || !doc.next(q) {
				return
			}
		}
	}()
	return l
}

// close ends the listing, and waits for its goroutine.
func (l *listing) close() {
	l.stop()
	for range l.pages { //nolint:revive // the goroutine closes the channel when it ends
	}
}

// key returns the next key, or nil at the end.
func (l *listing) key() (*listedKey, error) {
	for {
		if l.err != nil {
			return nil, l.err
		}
		for l.at < len(l.page.entries) {
			e := &l.page.entries[l.at]
			if l.next != nil && l.next.name != e.key {
				k := l.next
				l.next = nil
				return k, nil
			}
			if l.next == nil {
				l.next = &listedKey{name: e.key}
			}
			l.next.versions = append(l.next.versions, e.version)
			l.at++
		}
		p, ok := <-l.pages
		if !ok {
			k := l.next
			l.next = nil
			return k, nil
		}
		l.page, l.at, l.err = p, 0, p.err
	}
}

// lookup returns a key with its versions, or nil if the bucket does not have it. Without versioned,
// the bucket has never had versions.
func (s *Store) lookup(ctx context.Context, bucket, key string, versioned bool) (*listedKey, error) {
	// The key itself is the first one with this prefix. For a listing of one object, MinIO reads
	// only that object. For others it reads the names in its directory.
	q := url.Values{"prefix": {key}, "max-keys": {"1"}, "encoding-type": {"url"}}
	if versioned {
		q.Set("versions", "")
		q.Set("max-keys", "10")
	}
	k := &listedKey{name: key}
	for {
		var doc versionsDocument
		_, _, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: q}, nil, &doc)
		if err != nil {
			return nil, err
		}
		all, err := doc.entries()
		if err != nil {
			return nil, err
		}
		others := false
		for i := range all {
			if others = all[i].key != key; others {
				break
			}
			k.versions = append(k.versions, all[i].version)
		}
		if others || !versioned || !doc.IsTruncated || !doc.next(q) {
			break
		}
		q.Set("max-keys", "1000")
	}
	if len(k.versions) == 0 {
		return nil, nil
	}
	return k, nil
}

// next changes a query so that it requests the next page. It returns false if there is none.
func (d *versionsDocument) next(q url.Values) bool {
	next, err := url.QueryUnescape(d.NextKeyMarker)
	if err != nil || next == "" {
		return false
	}
	q.Set("key-marker", next)
	if q.Del("version-id-marker"); d.NextVersionIDMarker != "" {
		q.Set("version-id-marker", d.NextVersionIDMarker)
	}
	return true
}

// versionsDocument is the reply to ListObjectVersions, or to ListObjects.
type versionsDocument struct {
	IsTruncated         bool
	NextKeyMarker       string
	NextVersionIDMarker string `xml:"NextVersionIdMarker"`
	All                 []struct {
		XMLName      xml.Name
		Key          string
		VersionID    string `xml:"VersionId"`
		LastModified time.Time
		ETag         string
		Size         int64
		StorageClass string
	} `xml:",any"`
}

// entries returns the versions and the delete markers in the order of the document.
func (d *versionsDocument) entries() ([]entry, error) {
	all := make([]entry, 0, len(d.All))
	for i := range d.All {
		e := &d.All[i]
		if !slices.Contains([]string{"Version", "DeleteMarker", "Contents"}, e.XMLName.Local) {
			continue
		}
		key, err := url.QueryUnescape(e.Key)
		if err != nil {
			return nil, err
		}
		all = append(all, entry{key, version{ID: e.VersionID, Marker: e.XMLName.Local == "DeleteMarker",
			Modified: e.LastModified, ETag: strings.Trim(e.ETag, `"`), Size: e.Size, Class: e.StorageClass}})
		if e.VersionID == "" { // some stores leave it out in buckets without versioning
			all[len(all)-1].ID = nullID
		}
	}
	byKey := func(a, b entry) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(all, byKey) { // some stores list all delete markers after the versions
		slices.SortStableFunc(all, func(a, b entry) int {
			return cmp.Or(byKey(a, b), b.Modified.Compare(a.Modified))
		})
	}
	return all, nil
}

const nullID = "null"
