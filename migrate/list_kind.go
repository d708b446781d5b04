package migrate

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"ostor/internal/s3client"
)

// listingKind is one of the requests that list a bucket.
type listingKind int

const (
	noListing   listingKind = iota
	ofVersions              // ListObjectVersions
	ofObjectsV2             // ListObjectsV2
	ofObjectsV1             // ListObjects
)

// query returns the query for one page of a listing. The parameter "page" limits the number of
// entries. The page begins behind the key "after", or at the start if that is "".
func (k listingKind) query(after string, page int) url.Values {
	q := url.Values{"max-keys": {strconv.Itoa(page)}}
	marker := "marker"
	switch k {
	case ofVersions:
		q.Set("versions", "")
		marker = "key-marker"
	case ofObjectsV2:
		q.Set("list-type", "2")
		marker = "start-after"
	}
	if after != "" {
		q.Set(marker, after)
	}
	return q
}

// bucketListing says how a bucket at the source can be listed.
type bucketListing struct {
	versions bool // ListObjectVersions works
	// The field "objects" says how to list current objects. It can be noListing only if
	// ListObjectVersions works.
	objects listingKind
	hidden  bool // the bucket has versioning, but its versions cannot be listed
}

// chooseListing finds out which kinds of listing the source offers for a bucket, by trying each.
// Each pass asks again, because rights and versioning can change. There is no fallback later: once
// a listing has begun, each of its errors ends the pass.
func (m *Migration) chooseListing(ctx context.Context, bucket string) (bucketListing, error) {
	// Try the listings of objects, the newer API first. The variable "object" gets the first key of
	// that listing, or "" if it is empty.
	how := bucketListing{objects: ofObjectsV2}
	object, objectsErr := m.From.firstKey(ctx, bucket, ofObjectsV2)
	if lacksListing(objectsErr) {
		how.objects = ofObjectsV1
		object, objectsErr = m.From.firstKey(ctx, bucket, ofObjectsV1)
	}
	if objectsErr != nil && !lacksListing(objectsErr) {
		return how, objectsErr
	}

	// Try the listing of versions. The variable "first" gets its first key.
	first, err := m.From.firstKey(ctx, bucket, ofVersions)
	if err == nil && first == "" && object != "" {
		// Either the store lists no versions in a bucket without versioning, or the object has just
		// been deleted. Ask again to find out.
		object, err = m.From.firstKey(ctx, bucket, how.objects)
		if err == nil && object != "" {
			first, err = m.From.firstKey(ctx, bucket, ofVersions)
			if err == nil && first == "" {
				err = errNoVersions
			}
		}
	}

	// One of the two listings is enough. If the other one does not work, a finding tells the user
	// about the consequences.
	how.versions = err == nil
	switch {
	case how.versions && objectsErr != nil:
		how.objects = noListing
		m.findOnce(Finding{Bucket: bucket, What: "listing", Reason: "no second listing confirms that the listing of " +
			"versions is complete. The key of the source needs s3:ListBucket for it: " + objectsErr.Error()})
	case how.versions: // both listings work
	case !lacksListing(err) || objectsErr != nil:
		return how, errors.Join(err, objectsErr)
	default: // only the listing of objects works
		// how.hidden says that the bucket has versioning, although its versions cannot be listed.
		how.hidden, err = m.checkHidden(ctx, bucket, object, err)
		if err != nil {
			return how, err
		}
	}
	m.listings.Store(bucket, how)
	return how, nil
}

var errNoVersions = errors.New("its listing of versions is empty, but the bucket has objects")

// lacksListing reports whether an error says that the store does not have a listing, or does not
// allow it.
func lacksListing(err error) bool {
	return errors.Is(err, errNoVersions) || s3client.LacksListing(err)
}

// firstKey returns the first key of a listing, "" if it is empty.
func (s *Store) firstKey(ctx context.Context, bucket string, kind listingKind) (string, error) {
	// Ask for two keys, because MinIO treats max-keys=1 as a lookup of the prefix itself. If that
	// page is empty and the listing goes on, use pages of the usual size.
	for p := s.pager(bucket, kind.query("", 2)); !p.Done; p.Query.Set("max-keys", strconv.Itoa(copyPage)) {
		all, err := nextPage(ctx, p)
		if err != nil {
			return "", err
		}
		if len(all) > 0 {
			return all[0].key, nil
		}
	}
	return "", nil
}

// checkHidden is for a bucket whose versions cannot be listed. It reports a finding if the bucket
// has old versions, or may have some. key is one of its objects, or "". why is the error of the
// listing. checkHidden returns true if the source says that the bucket has versioning.
func (m *Migration) checkHidden(ctx context.Context, bucket, key string, why error) (bool, error) {
	status, err := m.From.versioningOf(ctx, bucket)
	unknown := s3client.IsForbidden(err)
	versioned := status == "Enabled" || status == "Suspended"
	if err != nil && !unknown {
		return false, err
	}

	// If the versioning status is unreadable, the version id of one object can reveal versioning.
	id := nullID
	if unknown && key != "" {
		id, err = m.From.currentID(ctx, bucket, key)
		if err != nil && !s3client.IsForbidden(err) {
			return false, err
		}
	}
	const advice = "only current objects are copied. The key of the source needs s3:ListBucketVersions: "
	switch {
	case versioned, id != nullID && id != "":
		if m.findOnce(Finding{Bucket: bucket, What: "different",
			Reason: "the bucket has versions, but the source does not list them, so " + advice + why.Error()}) {
			m.counts.different.Add(1)
		}
	case unknown:
		m.findOnce(Finding{Bucket: bucket, What: "listing",
			Reason: "the source does not say whether the bucket has old versions, so " + advice + why.Error()})
	}
	return versioned, nil
}

// currentID returns the id of a key's current version, which may be "null". It returns "" if the
// key has no current object.
func (s *Store) currentID(ctx context.Context, bucket, key string) (string, error) {
	h, _, err := s.send(ctx, request{method: http.MethodHead, bucket: bucket, key: key}, nil, nil)
	if s3client.HasStatus(err, http.StatusNotFound) {
		return "", nil
	}
	return cmp.Or(h.Get("X-Amz-Version-Id"), nullID), err
}

// identify looks up the version id of a key that comes from a listing of objects, if the bucket's
// versions cannot be listed. With the right id, a later run that can list versions only adds the
// older ones. identify returns nil if the key has been deleted.
func (how bucketListing) identify(ctx context.Context, s *Store, bucket string, k *listedKey) (*listedKey, error) {
	// how.hidden says that the bucket has versioning, although its versions cannot be listed.
	if !how.hidden || k == nil {
		return k, nil
	}
	id, err := s.currentID(ctx, bucket, k.name)
	refused := s3client.HasStatus(err, http.StatusBadRequest) || s3client.IsForbidden(err)
	failed := err != nil && !refused
	if id == "" || failed {
		return nil, err
	}
	// If the store has refused to tell the id, it is "null". The later copy of the key reports the
	// refusal.
	k.versions[0].ID = id
	return k, nil
}

// lookupSource returns a key at the source as a pass would list it, or nil.
func (m *Migration) lookupSource(ctx context.Context, bucket, key string) (*listedKey, error) {
	how := bucketListing{versions: true, objects: ofObjectsV2} // the default until a pass has seen the bucket
	if known, ok := m.listings.Load(bucket); ok {
		how = known.(bucketListing)
	}

	// List versions only if the bucket may have some, or if objects cannot be listed.
	_, hadVersioning := m.versioned.Load(bucket)
	canListObjects := how.objects != noListing
	byVersions := how.versions && (hadVersioning || !canListObjects)
	k, err := m.From.lookup(ctx, bucket, key, byVersions)
	notFound := k == nil && err == nil
	if notFound && byVersions && canListObjects && strings.HasSuffix(key, "/") {
		k, err = m.From.lookup(ctx, bucket, key, false) // SeaweedFS lists some folders only as objects
	}
	if err != nil {
		return nil, err
	}
	// If the bucket has versions that cannot be listed, identify looks up the id of the key's
	// current version.
	return how.identify(ctx, m.From, bucket, k)
}
