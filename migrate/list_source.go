package migrate

import (
	"context"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// The copy and the comparison use different page sizes. A key that a store loses at a page boundary
// of one listing is then in the middle of a page of the other listing.
const (
	copyPage    = 1000
	comparePage = 997
)

// sourceListing reads the keys of a bucket at the source. If the listing of versions skipped a key,
// the key would not be copied and nobody would notice. So sourceListing also reads a listing of
// objects, which pages by opaque tokens, and looks up each key that only this second listing has.
// For a source that cannot list versions, it reads only the listing of objects.
//
// The keys need not be sorted: SeaweedFS lists the objects in "a/" before "a.txt".
type sourceListing struct {
	m                 *Migration
	bucket            string
	how               bucketListing
	versions, objects *listing // nil if the source does not offer this listing
	// The next key of the listing of versions, and of the listing of objects. Each is nil if it is
	// not read yet, or if its listing has ended.
	version, object *listedKey

	// ahead has the current keys that the listing of versions has shown, and the listing of objects
	// has not shown yet.
	ahead map[string]bool
	// skipped is the first key that only the listing of objects has shown. Either the listing of
	// versions has skipped that key, or the key is new.
	skipped string

	drive *driveListing // if set, all other fields are unused
}

// maxAhead bounds the size of sourceListing.ahead. Each key that does not fit costs a request, and
// is compared twice.
const maxAhead = 100_000

// listSource starts to list the keys of a bucket at the source, beginning with the first key that
// is greater than the parameter "after". page is copyPage or comparePage. The caller must close the
// listing.
func (m *Migration) listSource(ctx context.Context, bucket, after string, page int) (*sourceListing, error) {
	if m.From.drive != nil {
		return &sourceListing{drive: m.listDrive(ctx, bucket, after)}, nil
	}
	how, err := m.chooseListing(ctx, bucket)
	if err != nil {
		return nil, err
	}
	l := &sourceListing{m: m, bucket: bucket, how: how, ahead: map[string]bool{}}
	// The store may list objects in its own order, so only the store knows which keys follow the
	// key "after". So newListing gets "" as its last argument, and skips no keys itself.
	if !how.versions {
		l.objects = newListing(ctx, m.From.pager(bucket, how.objects.query(after, page)), "")
		return l, nil
	}
	l.versions = m.From.list(ctx, bucket, after, page)
	if how.objects != noListing {
		// Use the other of the two page sizes, so that the pages of both listings end at different
		// keys.
		l.objects = newListing(ctx, m.From.pager(bucket, how.objects.query(after, copyPage+comparePage-page)), after)
	}
	return l, nil
}

func (l *sourceListing) close() {
	if l.drive != nil {
		l.drive.close()
	}
	for _, open := range []*listing{l.versions, l.objects} {
		if open != nil {
			open.close()
		}
	}
}

// key returns the next key, or nil at the end.
func (l *sourceListing) key(ctx context.Context) (*listedKey, error) {
	if l.drive != nil {
		return l.drive.key()
	}
	for {
		if err := l.read(); err != nil {
			return nil, err
		}
		// Each listing offers its next key, or nil if it has ended or does not exist. Setting
		// l.version or l.object to nil consumes that key, so that l.read fetches the next one.
		byVersions := l.version
		byObjects := l.object

		// Take the next key from the listing of versions, unless the listing of objects has an
		// earlier key. If the listing of objects has yet to show the key that is taken, remember
		// that key in l.ahead, so that it is not returned twice. A key with a delete marker on top
		// needs no entry, because no listing of objects shows it.
		if byObjects == nil || (byVersions != nil && byVersions.name <= byObjects.name) {
			l.version = nil
			if byObjects != nil && byVersions.name == byObjects.name {
				l.object = nil
			} else if byObjects != nil && !byVersions.versions[0].Marker && len(l.ahead) < maxAhead {
				l.ahead[byVersions.name] = true
			}
			return byVersions, nil
		}

		// The key comes from the listing of objects alone.
		l.object = nil
		if l.ahead[byObjects.name] { // the key has been returned already
			delete(l.ahead, byObjects.name)
			continue
		}
		// The source cannot list versions. identify looks up the version id where that is needed,
		// and returns nil for a key that was deleted meanwhile.
		if !l.how.versions {
			if k, err := l.how.identify(ctx, l.m.From, l.bucket, byObjects); k != nil || err != nil {
				return k, err
			}
			continue
		}

		// The listing of versions should have shown the key, so ask for its versions directly.
		k, err := l.askFor(ctx, byObjects)
		// Remember the first key that has versions although the listing of versions has left it
		// out. checkSkipped examines that key later.
		if k != nil && k != byObjects && l.skipped == "" {
			l.skipped = k.name
		}
		if k != nil || err != nil {
			return k, err
		}
	}
}

// read advances both listings as needed, so that l.version and l.object have their next keys.
func (l *sourceListing) read() (err error) {
	if l.version == nil && l.versions != nil {
		l.version, err = l.versions.key()
		if err != nil {
			return err
		}
	}
	if l.object == nil && l.objects != nil {
		l.object, err = l.objects.key()
	}
	return err
}

// askFor looks up the versions of o, a key that only the listing of objects has shown. It returns
// nil if the key has been deleted. It returns o itself for a folder without versions, which
// SeaweedFS lists only as an object.
func (l *sourceListing) askFor(ctx context.Context, o *listedKey) (*listedKey, error) {
	from := l.m.From
	key := o.name
	// Try several times, because a client may delete and write the key between the two requests.
	for range 3 {
		if k, err := from.lookup(ctx, l.bucket, key, true); k != nil || err != nil {
			return k, err
		}
		id, err := from.currentID(ctx, l.bucket, key)
		if id == "" || err != nil {
			return nil, err
		}
		if id == nullID && strings.HasSuffix(key, "/") {
			return o, nil
		}
	}
	return nil, fault.New(fault.Corrupt, "%s has the object %q, but leaves it out of its listings of versions: "+
		"repair the index of the bucket there", from, key)
}

// checkSkipped is called for a key that the source's listing of versions has lacked. If the bucket
// has versioning, it lists the versions again, and reports a difference if the key is missing
// again. A key that was merely new would appear this time. If a store does skip keys, the listing
// of objects cannot make up for that, because it does not show deleted keys and their old versions.
func (m *Migration) checkSkipped(ctx context.Context, bucket, key string, page int) error {
	// In a bucket without versioning, the listing of objects shows everything.
	if status, err := m.From.versioningOf(ctx, bucket); status == "" && !s3client.IsForbidden(err) {
		return err
	}
	l := m.From.list(ctx, bucket, "", page)
	defer l.close()
	for {
		k, err := l.key()
		if err != nil {
			return err
		}
		if k != nil && k.name == key {
			return nil
		}
		if k == nil {
			break
		}
	}

	// The listing lacks the key again. If a direct lookup of its versions still finds the key, the
	// source's listing is faulty.
	k, err := m.From.lookup(ctx, bucket, key, true)
	if k != nil {
		m.differs(&object{bucket: bucket, key: key}, "the source skips this key when it lists versions. Deleted keys "+
			"that it skips cannot be found, so their old versions may be missing")
	}
	return err
}
