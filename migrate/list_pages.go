package migrate

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
)

// pager requests the pages of one listing of a bucket. A listing ends only with a page that is not
// truncated. Every other page must lead further, or the listing fails.
type pager struct {
	store  *Store
	bucket string
	query  url.Values // for the next page
	done   bool

	reached string          // the key up to which the bucket is listed
	tried   map[string]bool // version markers or tokens that were sent since reached has changed
}

// errOtherReply says that a store answers a request for a listing with another document.
var errOtherReply = errors.New("the reply is not the listing that was requested")

func (s *Store) pager(bucket string, query url.Values) *pager {
	query.Set("encoding-type", "url")
	return &pager{store: s, bucket: bucket, query: query, tried: map[string]bool{}}
}

// next returns the entries of the next page, sorted by key. It must not be called when done is set.
func (p *pager) next(ctx context.Context) ([]entry, error) {
	doc, err := p.request(ctx, p.query)
	if err != nil {
		return nil, err
	}
	if doc.EncodingType != "url" {
		if doc.rawKeys, err = p.hasRawKeys(ctx, doc); err != nil {
			return nil, err
		}
	}
	all, err := doc.entries()
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "read a key that %s lists", p.store)
	}
	if p.done = !doc.IsTruncated; p.done {
		return all, nil
	}
	last := p.reached
	if len(all) > 0 {
		last = all[len(all)-1].key
	}
	if !p.advance(doc, last) {
		return nil, fault.New(fault.Corrupt, "%s says that its listing goes on after the key %q, but gives no marker "+
			"that leads further: check the store, and any proxy in front of it", p.store, last)
	}
	return all, nil
}

func (p *pager) request(ctx context.Context, query url.Values) (*versionsDocument, error) {
	var doc versionsDocument
	_, _, err := p.store.send(ctx, request{method: http.MethodGet, bucket: p.bucket, query: query}, nil, &doc)
	if err != nil {
		return nil, err
	}
	root := doc.XMLName.Local
	if !strings.HasPrefix(root, "List") || !query.Has("versions") && strings.Contains(root, "Versions") {
		return nil, fault.Wrap(fault.Corrupt, errOtherReply, "%s answers with %q", p.store, root)
	}
	return &doc, nil
}

// hasRawKeys reports whether a page without EncodingType has its keys as they are. It asks for a
// key that decoding would change. Only a store that does not encode answers with the same text.
func (p *pager) hasRawKeys(ctx context.Context, doc *versionsDocument) (bool, error) {
	i := slices.IndexFunc(doc.All, func(e listed) bool { return strings.ContainsAny(e.Key, "%+") })
	if i < 0 {
		return true, nil
	}
	key := doc.All[i].Key
	q := url.Values{"prefix": {undisguised(key)}, "max-keys": {"1"}, "encoding-type": {"url"}}
	if p.query.Has("versions") {
		q.Set("versions", "")
	}
	probe, err := p.request(ctx, q)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(probe.All, func(e listed) bool { return e.Key == key }), nil
}

// advance makes query ask for the page after doc, whose greatest key is last. It returns false if
// doc has no marker that leads further.
func (p *pager) advance(doc *versionsDocument, last string) bool {
	switch {
	case doc.NextContinuationToken != "":
		token := undisguised(doc.NextContinuationToken)
		p.query.Set("continuation-token", token)
		return p.reach(last, token)
	case doc.XMLName.Local == "ListBucketResult" && doc.KeyCount == nil:
		// The first version of ListObjects, also from stores that know no other listing. Its marker
		// is the last key.
		p.query.Set("marker", last)
		return last > p.reached && p.reach(last, "")
	}
	for _, marker := range doc.keyMarkers() {
		// MinIO adds the name of its cached listing to the key.
		key, _, _ := strings.Cut(marker, minioCache)
		if (key >= last || key != marker) && p.reach(key, doc.NextVersionIDMarker) {
			p.query.Set("key-marker", marker)
			if p.query.Del("version-id-marker"); doc.NextVersionIDMarker != "" {
				p.query.Set("version-id-marker", doc.NextVersionIDMarker)
			}
			return true
		}
	}
	return false
}

const minioCache = "[minio_cache:"

// reach notes a position in the listing. It returns false if the listing has been there, or
// further.
func (p *pager) reach(key, within string) bool {
	if key < p.reached || key == p.reached && p.tried[within] {
		return false
	}
	if key > p.reached {
		clear(p.tried)
	}
	p.reached, p.tried[within] = key, true
	return true
}

// versionsDocument is the reply to ListObjectVersions, ListObjects or ListObjectsV2.
type versionsDocument struct {
	XMLName               xml.Name
	EncodingType          string
	IsTruncated           bool
	NextKeyMarker         string
	NextVersionIDMarker   string `xml:"NextVersionIdMarker"`
	NextContinuationToken string
	KeyCount              *int     // only ListObjectsV2 has it
	All                   []listed `xml:",any"`

	rawKeys bool // the store has ignored encoding-type
}

// listed is an element of a listing.
type listed struct {
	XMLName      xml.Name
	Key          string
	VersionID    string `xml:"VersionId"`
	LastModified time.Time
	ETag         string
	Size         int64
	StorageClass string
}

// keyMarkers returns what NextKeyMarker can mean. Amazon S3 encodes it like the keys, Ceph 16 does
// not, and the reply does not tell. The smaller meaning is first: if it is the wrong one, the next
// page begins too early, but skips no key.
func (d *versionsDocument) keyMarkers() []string {
	raw := undisguised(d.NextKeyMarker)
	decoded, err := url.QueryUnescape(raw)
	switch {
	case raw == "":
		return nil
	case err != nil || d.rawKeys && !strings.Contains(decoded, minioCache) || strings.Contains(raw, minioCache):
		return []string{raw}
	case strings.Contains(decoded, minioCache):
		return []string{decoded}
	}
	return []string{min(raw, decoded), max(raw, decoded)}
}

// entries returns the versions and the delete markers, sorted by key and then from new to old.
func (d *versionsDocument) entries() ([]entry, error) {
	all := make([]entry, 0, len(d.All))
	for i := range d.All {
		e := &d.All[i]
		if !slices.Contains([]string{"Version", "DeleteMarker", "Contents"}, e.XMLName.Local) {
			continue
		}
		key := undisguised(e.Key)
		if !d.rawKeys {
			var err error
			if key, err = url.QueryUnescape(key); err != nil {
				return nil, err
			}
		}
		all = append(all, entry{key, version{
			ID:     cmp.Or(e.VersionID, nullID), // some stores leave it out in buckets without versioning
			Marker: e.XMLName.Local == "DeleteMarker", Modified: e.LastModified, ETag: strings.Trim(e.ETag, `"`),
			Size: e.Size, Class: e.StorageClass}})
	}
	byKey := func(a, b entry) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(all, byKey) { // some stores list all delete markers after the versions
		slices.SortStableFunc(all, func(a, b entry) int {
			return cmp.Or(byKey(a, b), b.Modified.Compare(a.Modified))
		})
	}
	return all, nil
}
