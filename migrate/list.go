package migrate

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
)

// version is a version of a key in a listing.
type version struct {
	ID       string // "null" for a null version
	Marker   bool   // the version is a delete marker
	Modified time.Time
	ETag     string // without quotes
	Size     int64
	Class    string
	Current  bool // the version comes from a listing of objects, so it is requested without its id

	stored *miniodrive.Version // nil unless the source is a drive
}

// same reports whether v and w, from two stores, are the same version. It compares whole seconds if
// one of the times has no fraction, as at Amazon S3. Otherwise it compares milliseconds, which
// matter when an object was written twice in a second with the same bytes and other metadata. An
// empty ETag of v matches any ETag, because some stores list objects without one.
func (v *version) same(w version) bool {
	unit := time.Millisecond
	if v.Modified.Nanosecond() == 0 || w.Modified.Nanosecond() == 0 {
		unit = time.Second
	}
	sameETag := v.ETag == w.ETag || v.ETag == ""
	if v.ID != w.ID || v.Marker != w.Marker || v.Size != w.Size || !sameETag {
		return false
	}
	return v.Modified.Truncate(unit).Equal(w.Modified.Truncate(unit))
}

// listedKey is a key with its versions, from new to old.
type listedKey struct {
	name     string
	versions []version
	stored   *miniodrive.Key // nil unless the source is a drive
}

// listing reads the pages of a listing, key by key. It requests the next page while the caller uses
// the present one.
type listing struct {
	ctx   context.Context
	pages chan versionsPage
	stop  context.CancelFunc
	after string // keys up to this one are skipped, because Ceph repeats the marker's key

	page versionsPage
	at   int        // the index of the next entry in page
	next *listedKey // the key whose versions are being collected
}

type versionsPage struct {
	number  int // the first page has the number 0
	entries []entry
	last    bool
	err     error
}

type entry struct {
	key string
	version
}

// list starts to read the versions of all keys in a bucket that are greater than the parameter
// "after", which is "" for all keys. page is the number of versions to request at a time.
func (s *Store) list(ctx context.Context, bucket, after string, page int) *listing {
	return newListing(ctx, s.pager(bucket, ofVersions.query(after, page)), after)
}

// pager returns a pager for the listing of a bucket that query describes.
func (s *Store) pager(bucket string, query url.Values) *s3client.Pager {
	return s3client.NewPager(s.String(), query, func(ctx context.Context, query url.Values, doc any) error {
		_, _, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: query}, nil, doc)
		return err
	})
}

// nextPage requests the next page of a listing, and converts its entries.
func nextPage(ctx context.Context, p *s3client.Pager) ([]entry, error) {
	page, err := p.Next(ctx)
	all := make([]entry, len(page))
	for i, e := range page {
		all[i] = entry{e.Key, version{ID: e.ID, Marker: e.Marker, Modified: e.Modified, ETag: e.ETag, Size: e.Size,
			Class: e.Class, Current: e.Current}}
	}
	return all, err
}

// newListing starts a goroutine that reads the pages of from ahead of the caller. The listing skips
// all keys up to the key "after", and must be closed.
func newListing(ctx context.Context, from *s3client.Pager, after string) *listing {
	ctx, stop := context.WithCancel(ctx)
	l := &listing{ctx: ctx, pages: make(chan versionsPage, 2), stop: stop, after: after}
	go func() {
		defer close(l.pages)
		for p := (versionsPage{}); !p.last && p.err == nil; p.number++ {
			p.entries, p.err = nextPage(ctx, from)
			p.last = from.Done
			select {
			case l.pages <- p:
			case <-ctx.Done():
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

// key returns the next key, or nil after the last one of the last page.
func (l *listing) key() (*listedKey, error) {
	for l.page.err == nil {
		// Collect versions in l.next until another key begins or the page ends.
		for ; l.at < len(l.page.entries); l.at++ {
			e := &l.page.entries[l.at]
			// Skip the keys up to the one after which the listing begins, because Ceph repeats the
			// marker's key.
			if e.key <= l.after {
				continue
			}
			if l.next == nil {
				l.next = &listedKey{name: e.key}
			}
			if l.next.name != e.key {
				break
			}
			l.next.add(e.version)
		}

		// The key is complete if another key follows it, or if the listing ends. Otherwise its
		// versions may go on in the next page.
		if l.at < len(l.page.entries) || l.page.last {
			k := l.next
			l.next = nil
			return k, nil
		}
		p, ok := <-l.pages
		if !ok {
			return nil, l.ctx.Err()
		}
		l.page = p
		l.at = 0
	}
	return nil, l.page.err
}

// add appends an older version, unless it repeats the last one. Some stores begin a page with the
// last version of the previous page.
func (k *listedKey) add(v version) {
	if n := len(k.versions); n == 0 || !v.same(k.versions[n-1]) {
		k.versions = append(k.versions, v)
	}
}

// lookup returns a key with its versions, or nil if the bucket does not have the key. If versioned
// is false, lookup lists only the current object, which is enough for a bucket that never had
// versions.
func (s *Store) lookup(ctx context.Context, bucket, key string, versioned bool) (*listedKey, error) {
	// The key itself is the first one with this prefix. With max-keys=1, MinIO reads only that
	// object. For a larger page it reads all names in the object's directory.
	q := url.Values{"prefix": {key}, "max-keys": {"1"}}
	if versioned {
		q.Set("versions", "")
		q.Set("max-keys", "10")
	}
	k := &listedKey{name: key}
	// Only the first page is small. A key that needs more pages has many versions.
	for p := s.pager(bucket, q); !p.Done; p.Query.Set("max-keys", strconv.Itoa(copyPage)) {
		all, err := nextPage(ctx, p)
		if err != nil {
			return nil, err
		}
		for i := range all {
			if all[i].key == key {
				k.add(all[i].version)
			}
		}
		isPastKey := len(all) > 0 && all[len(all)-1].key != key
		if !versioned || isPastKey {
			break
		}
	}
	if len(k.versions) == 0 {
		return nil, nil
	}
	return k, nil
}

const nullID = s3.NullVersion
