package migrate

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"ostor/internal/fault"
)

// The pages of a comparison end at other keys than those of a copy. So what gets lost between two
// pages of one listing is in the middle of a page of the other.
const (
	copyPage    = 1000
	comparePage = 997
)

// sourceListing reads the keys of a bucket at the source. A key that the listing of versions skips
// would be neither copied nor missed. So it also reads ListObjectsV2, whose pages follow each other
// by opaque tokens, and asks for each key that only this second listing has.
type sourceListing struct {
	m                 *Migration
	bucket            string
	versions, objects *listing
	version, object   *listedKey // the next key of each listing; nil = not read yet, or at the end
	unchecked         bool       // the source refuses the second listing

	// skipped is the first key that only the second listing has. It may also be a new key.
	skipped string
}

func (m *Migration) listSource(ctx context.Context, bucket, after string, page int) *sourceListing {
	q := url.Values{"list-type": {"2"}, "max-keys": {strconv.Itoa(copyPage + comparePage - page)}}
	if after != "" {
		q.Set("start-after", after)
	}
	return &sourceListing{m: m, bucket: bucket, versions: m.From.list(ctx, bucket, after, page),
		objects: newListing(ctx, m.From.pager(bucket, q), after)}
}

func (l *sourceListing) close() {
	l.versions.close()
	l.objects.close()
}

// key returns the next key, or nil at the end.
func (l *sourceListing) key(ctx context.Context) (*listedKey, error) {
	for {
		if err := l.read(); err != nil {
			return nil, err
		}
		v, o := l.version, l.object
		if o == nil || v != nil && v.name <= o.name {
			if l.version = nil; o != nil && v.name == o.name {
				l.object = nil
			}
			return v, nil
		}
		l.object = nil
		k, err := l.askFor(ctx, o.name)
		if k != nil && l.skipped == "" {
			l.skipped = k.name
		}
		if k != nil || err != nil {
			return k, err
		}
	}
}

// read fills version and object.
func (l *sourceListing) read() (err error) {
	if l.version == nil {
		if l.version, err = l.versions.key(); err != nil {
			return err
		}
	}
	if l.object != nil || l.unchecked {
		return nil
	}
	l.object, err = l.objects.key()
	refused := hasStatus(err, http.StatusBadRequest, http.StatusForbidden, http.StatusMethodNotAllowed,
		http.StatusNotImplemented)
	if l.unchecked = (refused || errors.Is(err, errOtherReply)) && l.objects.page.number == 0; !l.unchecked {
		return err
	}
	if _, told := l.m.unchecked.LoadOrStore(l.bucket, true); !told {
		l.m.find(Finding{Bucket: l.bucket, What: "listing", Reason: "no second listing confirms that the listing of " +
			"versions is complete. The key of the source needs s3:ListBucket for it: " + err.Error()})
	}
	return nil
}

// askFor returns the versions of a key that only the second listing has, or nil if it is deleted.
func (l *sourceListing) askFor(ctx context.Context, key string) (*listedKey, error) {
	from := l.m.From
	for range 3 { // a client may delete and write the key between both requests
		if k, err := from.lookup(ctx, l.bucket, key, true); k != nil || err != nil {
			return k, err
		}
		_, _, err := from.send(ctx, request{method: http.MethodHead, bucket: l.bucket, key: key}, nil, nil)
		if hasStatus(err, http.StatusNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, fault.New(fault.Corrupt, "%s has the object %q, but leaves it out of its listings of versions: "+
		"repair the index of the bucket there", from, key)
}

// checkSkipped reports a bucket with versions whose listing skips a key a second time, which a new
// key does not explain. The second listing has only current objects, so it cannot make up for all
// that the first one skips.
func (m *Migration) checkSkipped(ctx context.Context, bucket, key string, page int) error {
	if status, err := m.From.versioningOf(ctx, bucket); err != nil || status == "" {
		return err
	}
	l := m.From.list(ctx, bucket, "", page)
	defer l.close()
	for {
		k, err := l.key()
		if err != nil || k != nil && k.name == key {
			return err
		}
		if k == nil {
			break
		}
	}
	k, err := m.From.lookup(ctx, bucket, key, true)
	if k != nil {
		m.differs(&object{bucket: bucket, key: key}, "the source skips this key when it lists versions. Deleted keys "+
			"that it skips cannot be found, so their old versions may be missing")
	}
	return err
}
