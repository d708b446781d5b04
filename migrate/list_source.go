package migrate

import (
	"context"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// A comparison uses other page boundaries than a copy. So what gets lost between two
// pages of one listing is in the middle of a page of the other.
const (
	copyPage    = 1000
	comparePage = 997
)

// sourceListing reads the keys of a bucket at the source. A key that the listing of versions skips
// would be neither copied nor missed. So it also reads a listing of objects, whose pages follow
// each other by opaque tokens, and asks for each key that only this second listing has. A source
// that does not list versions has only the listing of objects.
//
// The keys need not be sorted: SeaweedFS lists the objects in "a/" before "a.txt".
type sourceListing struct {
	m                 *Migration
	bucket            string
	how               bucketListing
	versions, objects *listing   // nil = the source does not have it
	version, object   *listedKey // the next key of each listing; nil = not read yet, or at the end

	// ahead has current keys of the listing of versions that the other one has not shown yet.
	ahead map[string]bool
	// skipped is the first key that only the second listing has. It may also be a new key.
	skipped string

	drive *driveListing // instead of all the above
}

// maxAhead bounds sourceListing.ahead. Each further key costs a request, and is compared twice.
const maxAhead = 100_000

func (m *Migration) listSource(ctx context.Context, bucket, after string, page int) (*sourceListing, error) {
	if m.From.drive != nil {
		return &sourceListing{drive: m.listDrive(ctx, bucket, after)}, nil
	}
	how, err := m.chooseListing(ctx, bucket)
	if err != nil {
		return nil, err
	}
	l := &sourceListing{m: m, bucket: bucket, how: how, ahead: map[string]bool{}}
	if !how.versions { // the store knows which keys follow after in its order
		l.objects = newListing(ctx, m.From.pager(bucket, how.objects.query(after, page)), "")
		return l, nil
	}
	l.versions = m.From.list(ctx, bucket, after, page)
	if how.objects != noListing {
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
		v := l.version
		o := l.object
		if o == nil || v != nil && v.name <= o.name {
			l.version = nil
			if o != nil && v.name == o.name {
				l.object = nil
			} else if o != nil && !v.versions[0].Marker && len(l.ahead) < maxAhead {
				l.ahead[v.name] = true
			}
			return v, nil
		}
		l.object = nil
		if l.ahead[o.name] {
			delete(l.ahead, o.name)
			continue
		}
		if !l.how.versions {
			if k, err := l.how.identify(ctx, l.m.From, l.bucket, o); k != nil || err != nil {
				return k, err
			}
			continue
		}
		k, err := l.askFor(ctx, o)
		if k != nil && k != o && l.skipped == "" {
			l.skipped = k.name
		}
		if k != nil || err != nil {
			return k, err
		}
	}
}

// read fills version and object.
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

// askFor returns the versions of a key that only the second listing has, or nil if it is deleted.
// It returns o itself for a folder without versions, which SeaweedFS lists only as an object.
func (l *sourceListing) askFor(ctx context.Context, o *listedKey) (*listedKey, error) {
	from := l.m.From
	key := o.name
	for range 3 { // a client may delete and write the key between both requests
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

// checkSkipped reports a bucket with versions whose listing skips a key a second time, which a new
// key does not explain. The second listing has only current objects, so it cannot make up for all
// that the first one skips.
func (m *Migration) checkSkipped(ctx context.Context, bucket, key string, page int) error {
	if status, err := m.From.versioningOf(ctx, bucket); status == "" && !s3client.IsForbidden(err) {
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
