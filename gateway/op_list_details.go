package gateway

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/encodedword"
)

// With the parameter metadata=true, MinIO adds metadata and tags to a listing, and its command "mc
// find" searches them. A caller gets only what HeadObject and GetObjectTagging would show them.

// detailsAtOnce is how many objects of a listing are looked up at the same time.
const detailsAtOnce = 16

// listedDetails has the metadata and the tags of each entry in a page of a listing. It is nil if
// the request asks for none.
type listedDetails []s3.ObjectDetails

// at returns the details of the entry with index i, or nil if the request has asked for none.
func (l listedDetails) at(i int) *s3.ObjectDetails {
	if l == nil {
		return nil
	}
	return &l[i]
}

// detailsOfPage looks up the metadata and the tags of the entries in a listing. It returns nil
// unless the request has metadata=true.
func (c *call) detailsOfPage(entries []*cluster.Entry) (listedDetails, error) {
	if c.query.get("metadata") != "true" {
		return nil, nil
	}
	// Anybody who has a presigned URL of version 2 could add metadata=true to it.
	if c.sig != nil && c.sig.Presigned && c.sig.Version == 2 {
		return nil, invalidRequest("Signature version 2 does not sign the parameter metadata. Use version 4.")
	}
	if err := c.keepMemory(int64(min(len(entries), detailsAtOnce)) * stackBytes); err != nil {
		return nil, err
	}

	// Look up the entries in batches, each entry in a goroutine of its own.
	const noVersionID = "" // detailsOfVersion adds the id of a noncurrent version
	all := make(listedDetails, len(entries))
	for from := 0; from < len(entries); from += detailsAtOnce {
		to := min(from+detailsAtOnce, len(entries))
		lookups, ctx := errgroup.WithContext(c.r.Context())
		for i := from; i < to; i++ {
			lookups.Go(func() (err error) {
				all[i], err = c.detailsOfVersion(ctx, c.targetKey(entries[i].Key, noVersionID), entries[i].Version)
				return err
			})
		}
		if err := lookups.Wait(); err != nil {
			return nil, err
		}
		if err := c.reserveMemory(all[from:to].bytes()); err != nil {
			return nil, err
		}
		// Let other requests run between two batches. The limit on the work of evaluating policies
		// exists only so that other requests are not delayed, so reset its count here.
		c.admission.permit.Pause()
		c.admission.permit.Resume()
		c.rights.policyWork.Store(0)
	}
	return all, nil
}

// bytes estimates the memory of the details.
func (l listedDetails) bytes() (n int64) {
	const entryOverhead = 64 // the bytes that an entry of a map takes, besides its texts
	for _, d := range l {
		n += int64(len(d.Tags))
		for name, value := range d.Metadata {
			n += int64(entryOverhead + len(name) + len(value))
		}
	}
	return n
}

// detailsOfVersion returns what the caller may know of a version of t.key. A version that is gone
// has no details. Several goroutines may call it at once.
func (c *call) detailsOfVersion(ctx context.Context, t target, version cluster.VersionID) (
	d s3.ObjectDetails, err error) {
	ns, err := c.g.topology.KeysFor(t.bucket.ID, t.key)
	if err != nil {
		return d, err
	}
	e, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: t.bucket.ID, Key: t.key, Version: version})
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.NoBucket) {
		return d, nil
	}
	if err != nil || e.DeleteMarker {
		return d, err
	}
	// A noncurrent version is authorised like a request with a version id.
	if !e.Latest {
		t.version = versionID(&e)
		t.versioned = true
	}
	d.Metadata, err = c.shownMetadata(&t, &e)
	if err != nil {
		return d, err
	}
	d.Tags, err = c.shownTags(&t, &e)
	return d, err
}

// mayDoOnVersion reports whether the caller may do an action on the version e. It asks the
// policies, and then the ACL of e if that has to decide.
func (c *call) mayDoOnVersion(t *target, a access.Action, e *cluster.Entry) (bool, error) {
	d, err := c.decide(t, a)
	if err != nil || d.Effect == access.Denied {
		return false, err
	}
	d, err = c.decideObject(t, a, d, e)
	return d.Effect == access.Allowed, err
}

// shownMetadata returns the metadata of a version for a listing, or nil if the caller may not read
// it. It spells the names as MinIO does, because MinIO's client mc compares them exactly.
func (c *call) shownMetadata(t *target, e *cluster.Entry) (map[string]string, error) {
	if ok, err := c.mayDoOnVersion(t, readObject, e); !ok {
		return nil, err
	}
	if e.Encrypted { // with SSE-C, only those who have the key see the metadata
		envelope, err := sse.DecodeEnvelope(attr(e.Attrs, cluster.AttrSSE))
		if err != nil || envelope.Method == sse.Customer {
			return nil, err
		}
	}
	all := map[string]string{"content-type": defaultContentType}
	set := func(name, value string) {
		if !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsGraphic(r) }) {
			// XML cannot have all characters, so encode the value as in a header.
			value = encodedword.Encode(value)
		}
		all[name] = value
	}
	for _, h := range e.Headers {
		set(h.Name, h.Value)
	}
	for _, h := range e.UserMeta {
		set(http.CanonicalHeaderKey("x-amz-meta-"+h.Name), h.Value)
	}
	// describeLocks adds to the map "all" the retention and the legal hold that the caller may
	// read.
	return all, describeLocks(e, func(a access.Action) (bool, error) { return c.mayDoOnVersion(t, a, e) }, set)
}

// shownTags returns the tags of a version as a query string, or "" if the caller may not read them.
func (c *call) shownTags(t *target, e *cluster.Entry) (string, error) {
	encoded := attr(e.Attrs, cluster.AttrTags)
	if encoded == nil {
		return "", nil
	}
	if ok, err := c.mayDoOnVersion(t, readTags, e); !ok {
		return "", err
	}
	tags, err := bucketconf.DecodeTags(encoded)
	values := url.Values{}
	for _, tag := range tags {
		values.Set(tag.Key, tag.Value)
	}
	return values.Encode(), err
}
