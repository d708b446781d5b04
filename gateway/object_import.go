package gateway

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// A migration copies versions from another store with the id, time and ETag that they have there
// (s3.ImportHeader, docs/design/replication.md). The other store has accepted their tags and
// headers, so only the maximum size of an entry limits them here. Policies, quotas and object lock
// apply. An import causes no events and no replication, because the versions are not new.

// fromImport is the [versionSource] of an import. It has what the request's headers say about the
// version in the other store.
type fromImport struct {
	time      time.Time
	from      cluster.Imported
	givenETag string // "" = the gateway computes the ETag
}

// authorizeImport reads the headers of an import. It returns AccessDenied unless the caller is an
// administrator who may import.
func (c *call) authorizeImport() error {
	target := adminpolicy.Target{Account: c.who.user, Bucket: c.bucket}
	if c.bkt != nil {
		target.Account = c.bkt.Owner
	}
	if err := c.planeRequest().Require(adminpolicy.ImportObjects, target); err != nil {
		return err
	}
	if c.sig.Version == 2 { // signature version 2 does not cover the headers of an import
		return denied("An import needs signature version 4.")
	}
	switch c.op.name {
	case "PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload", "DeleteObject", "CreateBucket",
		"PutBucketTagging": // only these operations can be imports
	default:
		return invalidRequest(s3.ImportHeader + " cannot be used with " + c.op.name + ".")
	}

	// Read the time of the version, and the time that orders it among the other versions of its
	// key.
	written, err := c.timeOfOriginal(s3.ImportHeader, s3.LastImportTime())
	if err != nil {
		return err
	}
	order := written
	if c.header(s3.ImportOrderHeader) != "" {
		order, err = c.timeOfOriginal(s3.ImportOrderHeader, s3.LastImportTime())
		if err != nil {
			return err
		}
	}

	// Read the id and the ETag that the version has in the other store.
	id := c.header(s3.ImportVersionHeader)
	i := &fromImport{time: written, from: cluster.Imported{ID: id, Order: order},
		givenETag: s3.TrimETag(c.header(s3.ImportETagHeader))}
	switch {
	case id == s3.NullVersion:
		i.from.ID = "" // the null version has no id
	case c.bkt == nil || !isForeignVersion(id) || generationOf(id) == 0: // ids of generation 0 are reserved
		return badArgument(strings.ToLower(s3.ImportVersionHeader), id, "It must be a version id or null. An id has "+
			"16 to 128 letters, digits or characters of "+versionPunctuation+", or at least 10 digits. Copy other "+
			"versions with an S3 client, which gives them new ids.")
	case c.bkt.Versioning == cluster.Unversioned:
		return s3.ErrInvalidBucketState.With("Only a bucket with versioning can have versions with ids.")
	}
	c.write.source = i
	return nil
}

// timeOfOriginal parses the header with this name, in which a replica or an import gives a time of
// its original version. It refuses a time before 1970 or after latest.
func (c *call) timeOfOriginal(name string, latest time.Time) (time.Time, error) {
	v := c.header(name)
	t, err := time.Parse(time.RFC3339Nano, v)
	if err != nil || t.Year() < 1970 || t.After(latest) {
		return t, badArgument(strings.ToLower(name), v, "The header must have the time of the original.")
	}
	return t.UTC().Truncate(time.Millisecond), nil
}

// importedTags parses the x-amz-tagging of an import.
func importedTags(v string) (tags []s3.Tag, err error) {
	all, err := url.ParseQuery(v)
	if err != nil {
		return nil, badArgument("x-amz-tagging", v, "The header must have the form of a query.")
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		tags = append(tags, s3.Tag{Key: key, Value: all.Get(key)})
	}
	return tags, nil
}

// importedHeaders returns the x-minio-meta-* headers of an import, sorted by name. These headers
// carry metadata that only MinIO keeps.
func (c *call) importedHeaders() (all []cluster.Header) {
	for _, name := range slices.Sorted(maps.Keys(c.r.Header)) {
		if strings.HasPrefix(name, "X-Minio-Meta-") {
			all = append(all, cluster.Header{Name: strings.ToLower(name), Value: c.header(name)})
		}
	}
	return all
}

// isForeignVersion reports whether v can be the version id of another store. MinIO has UUIDs,
// Amazon S3 has 32 characters, and others have timestamps, Base64 or up to 100 characters. An id of
// ostor that is written in upper case does not count, so that each version has only one name in
// policies.
func isForeignVersion(v string) bool {
	if lower := strings.ToLower(v); lower != v {
		if _, err := cluster.ParseVersionID(lower); err == nil {
			return false
		}
	}
	// A timestamp has at least 10 digits, as Unix seconds do. Any other id needs at least 16
	// characters.
	isTimestamp := len(v) >= 10 && strings.Trim(v, "0123456789") == ""
	longEnough := len(v) >= 16 || isTimestamp
	return longEnough && len(v) <= 128 && !strings.ContainsFunc(v, isForbiddenInVersion)
}

// isForbiddenInVersion reports whether r is a character that no version id may have.
func isForbiddenInVersion(r rune) bool {
	switch {
	case '0' <= r && r <= '9', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
		return false
	}
	return !strings.ContainsRune(versionPunctuation, r)
}

// versionPunctuation has the characters besides letters and digits that an imported version id may
// have. They need no escapes in XML, JSON and headers.
const versionPunctuation = "._-+/=:"

// generationOf returns the generation, the first half, of a version id that has the format of
// ostor's ids. For any other id it returns 1. Generation 0 is reserved: name servers use it for the
// internal ids of imported versions, which clients never see.
func generationOf(v string) uint64 {
	id, err := cluster.ParseVersionID(v)
	if err != nil {
		return 1
	}
	return id.Generation
}

// isGivenETag reports whether the request is an import that brings its ETag. Then the gateway need
// not compute the MD5 of the content.
func (c *call) isGivenETag() bool {
	i, ok := c.write.source.(*fromImport)
	return ok && i.givenETag != ""
}

func (i *fromImport) written() time.Time { return i.time }

func (i *fromImport) etag(computed string) string { return cmp.Or(i.givenETag, computed) }

// annotate implements [versionSource]. It adds the attribute that marks the version as imported. An
// import is not replicated, so it returns no notes for the queues of the name server.
func (i *fromImport) annotate(_ *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note) {
	a := i.from.Attribute()
	return cluster.SetAttribute(e.Attrs, a.ID, a.Value), nil
}

// repeated makes an import idempotent. If err says that the version exists or that its upload is
// gone, repeated returns the version that an earlier request has imported. It returns
// ErrVersionExists if that version has another ETag, size or time. A negative size matches any
// size.
func (i *fromImport) repeated(ctx context.Context, c *call, ns cluster.Keys, size int64, etag string, err error) (
	cluster.Entry, error) {
	if fault.KindOf(err) != fault.Exists && fault.KindOf(err) != fault.NoUpload {
		return cluster.Entry{}, err
	}
	e, lookupErr := ns.Lookup(ctx, i.version(c))
	if fault.KindOf(lookupErr) == fault.NotFound {
		return e, err
	}
	if lookupErr != nil {
		return e, lookupErr
	}
	sameSize := size < 0 || e.Size == size
	if !sameSize || e.ETag != etag || !e.Modified.Equal(i.time) {
		return e, s3.ErrVersionExists
	}
	return e, nil
}

// version returns the request with which a name server looks up the imported version.
func (i *fromImport) version(c *call) cluster.LookupRequest {
	r := cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key}
	r.Null = i.from.ID == ""
	if !r.Null {
		// Look the version up by its id in the other store. NoVersion matches no id of ostor.
		r.Version = cluster.NoVersion
		r.Imported = i.from.ID
	}
	return r
}

// delete answers DeleteObject of an import. With a versionId it removes that version if it
// was imported, never one that was written here. Without one it imports a delete marker.
func (i *fromImport) delete(c *call) error {
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	// Confirm the import in the reply, because a server without imports would silently ignore the
	// header of the request.
	c.set(s3.ImportHeader, "yes")

	// Without a version id, import a delete marker.
	if !c.query.has("versionId") {
		e := cluster.Entry{Key: c.key, DeleteMarker: true, Modified: c.modified(), Owner: c.bkt.Owner,
			Attrs: []cluster.Attribute{i.from.Attribute()}}
		e, err := ns.CreateEntry(ctx, cluster.CreateEntryRequest{
			Bucket: c.bkt.ID, Versioning: c.bkt.Versioning, Entry: e})
		e, err = i.repeatedMarker(ctx, c, ns, e, err)
		if err != nil {
			return err
		}
		c.set("x-amz-delete-marker", "true")
		c.versionHeader(&e)
		return c.replyEmpty(http.StatusNoContent)
	}

	// With a version id, delete that version if it exists and was imported.
	if v := c.query.get("versionId"); v != c.header(s3.ImportVersionHeader) {
		return badArgument("versionId", v, "It must be the version in "+strings.ToLower(s3.ImportVersionHeader)+".")
	}
	e, err := ns.Lookup(ctx, i.version(c))
	if fault.KindOf(err) == fault.NotFound {
		return c.replyEmpty(http.StatusNoContent)
	}
	if err != nil {
		return err
	}
	if _, imported := cluster.ImportOf(e.Attrs); !imported {
		return c.replyEmpty(http.StatusNoContent)
	}
	r := c.g.deleteRequest(c, c.key)
	r.Version = e.Version
	r.Bypass, err = c.bypasses(c.key, c.query.get("versionId"))
	if err != nil {
		return err
	}
	if _, err := c.g.deleteEntry(ctx, r); err != nil {
		return c.explainBypass(err, c.key, c.query.get("versionId"))
	}
	c.versionHeader(&e)
	return c.replyEmpty(http.StatusNoContent)
}

// repeatedMarker makes the import of a delete marker idempotent. e and err are the results of
// creating the marker. After an error, it returns the marker that an earlier request has imported,
// if there is one.
func (i *fromImport) repeatedMarker(ctx context.Context, c *call, ns cluster.Keys, e cluster.Entry, err error) (
	cluster.Entry, error) {
	if err == nil {
		return e, nil
	}
	const size, etag = 0, "" // a delete marker has no content
	old, err := i.repeated(ctx, c, ns, size, etag, explainLock(err))
	if err == nil && !old.DeleteMarker {
		err = s3.ErrVersionExists
	}
	return old, err
}
