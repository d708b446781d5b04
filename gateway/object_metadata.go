package gateway

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/encodedword"
)

// An object has a few system headers, which are returned as they were sent, and user metadata.

// systemHeaders are the standard headers that are stored with an object (API Reference, PutObject).
// The list is sorted by the stored name.
var systemHeaders = []struct{ stored, canonical string }{
	{"cache-control", "Cache-Control"},
	{"content-disposition", "Content-Disposition"},
	{"content-encoding", "Content-Encoding"},
	{"content-language", "Content-Language"},
	{"content-type", "Content-Type"},
	{"expires", "Expires"},
}

const (
	defaultContentType = "binary/octet-stream"
	maxSystemHeader    = 2 << 10 // the longest value of a system header, in bytes
)

// set returns a set of names.
func set(names ...string) map[string]bool {
	m := make(map[string]bool, len(names))
	for _, n := range names {
		m[n] = true
	}
	return m
}

// metadata is everything that a write stores with its object besides the bytes.
type metadata struct {
	headers []cluster.Header    // sorted by name, except that a website redirect comes last
	user    []cluster.Header    // the user metadata, sorted by name
	attrs   []cluster.Attribute // tags, ACL and locks; sorted by id
	owner   cluster.UserID
	class   uint8 // storage class

	encryption *objectkey.Key
}

// entry returns an entry with the metadata, and without content.
func (m *metadata) entry(key string) cluster.Entry {
	return cluster.Entry{Key: key, Owner: m.owner, Headers: m.headers, UserMeta: m.user, Attrs: m.attrs,
		StorageClass: m.class, Encrypted: m.encryption != nil}
}

// writeMetadata returns the metadata that a write stores with its new object. It reads them from
// the headers of a PutObject, a copy or a multipart upload. The code of a feature, such as locks or
// encryption, runs only if the request or the bucket uses that feature.
func (c *call) writeMetadata() (metadata, error) {
	h := c.r.Header
	var m metadata
	switch {
	case c.query.has("versionId"):
		return m, invalidArgument("This operation does not accept a version-id.")
	case c.query.has("partNumber"): // a part that lacks its uploadId would replace the whole object
		return m, invalidArgument("partNumber needs an uploadId.")
	}
	var err error
	m.class, err = c.newClass()
	if err != nil {
		return m, err
	}
	m.user, err = c.userMetadata()
	if err != nil {
		return m, err
	}
	redirect := c.header("X-Amz-Website-Redirect-Location")
	if redirect != "" && !c.isImport() {
		if err := checkRedirectLocation(redirect); err != nil {
			return m, err
		}
	}

	// Collect the attributes: the tags, the locks, the encryption and the ACL.
	if c.header("X-Amz-Tagging") != "" {
		tags, err := c.headerTags()
		if err != nil {
			return m, err
		}
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrTags, tags)
	}
	owner, grants, err := c.newObject()
	if err != nil {
		return m, err
	}
	if c.asksLock() || attr(c.bkt.Attrs, cluster.AttrLock) != nil {
		m.attrs, err = c.newLocks(m.attrs)
		if err != nil {
			return m, err
		}
	}
	if attr(c.bkt.Attrs, cluster.AttrEncryption) != nil || c.g.settings.encryptAll() || c.asksForSSE() {
		m.encryption, err = c.newEncryption()
		if err != nil {
			return m, err
		}
	}
	if m.encryption != nil {
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrSSE, m.encryption.Encode())
	}
	m.owner = owner
	if grants != nil {
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrACL, grants)
		// Also store which grantees the request has named by their e-mail addresses.
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrAddressees, bucketconf.EncodeAddressees(c.write.addressed))
	}

	// Collect the headers that are stored with the object. The website redirect must come last,
	// where redirectOf looks for it.
	for i := range systemHeaders {
		v := c.header(systemHeaders[i].canonical)
		if systemHeaders[i].stored == "content-encoding" {
			v = s3.ContentEncoding(h)
		}
		if v == "" {
			continue
		}
		if len(v) > maxSystemHeader && !c.isImport() {
			return m, s3.ErrMetadataTooLarge
		}
		if m.headers == nil {
			m.headers = make([]cluster.Header, 0, 2)
		}
		m.headers = append(m.headers, cluster.Header{Name: systemHeaders[i].stored, Value: v})
	}
	if c.isImport() {
		m.headers = append(m.headers, c.importedHeaders()...)
	}
	if redirect != "" {
		m.headers = append(m.headers, cluster.Header{Name: redirectHeader, Value: redirect})
	}
	return m, nil
}

// userMetadata returns the x-amz-meta-* headers without the prefix, in lower case, sorted by name.
// Several values of one name are joined by commas, as in S3. The encoded words of RFC 2047 are
// decoded, except in forms, whose fields are UTF-8.
func (c *call) userMetadata() ([]cluster.Header, error) {
	var fields []cluster.Header
	size := 0
	for name, values := range c.r.Header {
		name, ok := strings.CutPrefix(name, "X-Amz-Meta-")
		if !ok || name == "" {
			continue
		}
		f := cluster.Header{Name: strings.ToLower(name), Value: strings.Join(values, ",")}
		if c.form == nil {
			f.Value = encodedword.Decode(f.Value)
		}
		size += len(f.Name) + len(f.Value)
		fields = append(fields, f)
	}
	if size > s3.MaxMetadataBytes && !c.isImport() {
		sizes := s3.Sizes("Size", int64(size), "MaxSizeAllowed", s3.MaxMetadataBytes)
		return nil, s3.Explain(s3.ErrMetadataTooLarge, sizes...)
	}
	slices.SortFunc(fields, func(a, b cluster.Header) int { return strings.Compare(a.Name, b.Name) })
	return fields, nil
}

// storageClasses are the names of the storage classes 0 to cluster.MaxStorageClass.
var storageClasses [cluster.MaxStorageClass + 1]string = s3.StorageClasses

// otherClasses are classes of Amazon S3 that no volume has. Backup tools ask for them.
var otherClasses = []string{
	"INTELLIGENT_TIERING", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE", "EXPRESS_ONEZONE", "OUTPOSTS", "SNOW",
}

// storageClass returns the name of a stored class.
func storageClass(class uint8) string {
	if int(class) < len(storageClasses) {
		return storageClasses[class]
	}
	return storageClasses[cluster.StandardClass] // the class is unknown, so a newer release has stored it
}

// newClass returns the storage class that the request wants for a new object.
func (c *call) newClass() (uint8, error) { return c.g.classNamed(c.header("X-Amz-Storage-Class")) }

// classNamed returns the storage class for a new object that asks for the class with this name. An
// empty name means STANDARD.
func (g *Gateway) classNamed(name string) (uint8, error) {
	if name == "" {
		return cluster.StandardClass, nil
	}
	class := slices.Index(storageClasses[:], name)
	if class >= 0 && g.topology.HasClass(uint8(class)) {
		return uint8(class), nil
	}
	// The volume lacks the class. The operator may let STANDARD stand in for any class of Amazon.
	isOfAmazon := class >= 0 || slices.Contains(otherClasses, name)
	if isOfAmazon && g.settings.anyClass() {
		return cluster.StandardClass, nil
	}
	return 0, s3.ErrInvalidStorageClass
}

// newObject returns the owner and the encoded ACL of the object that the request creates. For the
// private ACL, the value is nil. The object of an anonymous caller belongs to the bucket's owner,
// because otherwise nobody could change it.
func (c *call) newObject() (owner cluster.UserID, value []byte, err error) {
	if c.who.service != nil {
		return c.who.service.newObject(c)
	}
	// The sender of a replica may ask that the replica belongs to the bucket's owner.
	if c.isReplica() && c.r.Header[s3.ReplicaOwnerHeader] != nil {
		return c.bkt.Owner, nil, nil
	}
	ownership := c.settings.Ownership
	owner = c.who.user
	if c.who.anonymous || ownership == access.BucketOwnerEnforced || c.isImport() {
		owner = c.bkt.Owner
	}
	if !c.hasACLHeader() {
		return owner, nil, nil
	}

	// Read the ACL in the headers, and check it against the settings of the bucket.
	grants, err := c.headerACL(func(name string) (acl.ACL, error) {
		return acl.CannedObject(name, uint64(owner), uint64(c.bkt.Owner))
	})
	if err != nil {
		return 0, nil, err
	}
	canned := c.header("X-Amz-Acl")
	forBucketOwner := canned == "bucket-owner-full-control"
	switch {
	case ownership == access.BucketOwnerEnforced:
		// ACLs are disabled. An upload may still give full control to the bucket's owner, who
		// always has it. The canned ACL "private" means the same if that owner sends it. A replica
		// or an import is accepted with any ACL, which is dropped.
		othersCanned := canned != "" && c.who.user != owner
		onlyOwner := grants.IsPrivate(uint64(owner)) && !othersCanned
		if forBucketOwner || onlyOwner || c.hasOriginal() {
			return owner, nil, nil
		}
		return 0, nil, s3.ErrAccessControlListNotSupported
	case ownership == access.BucketOwnerPreferred && forBucketOwner:
		return c.bkt.Owner, nil, nil
	case c.settings.Block.Has(access.BlockPublicACLs) && grants.Public():
		return 0, nil, c.refusePublic(access.BlockPublicACLs)
	}
	return owner, encodeACL(grants, owner), nil
}

// hasACLHeader reports whether a header of the request sets an ACL.
func (c *call) hasACLHeader() bool {
	h := c.r.Header
	if len(h["X-Amz-Acl"]) > 0 {
		return true
	}
	for i := range grantHeaders {
		if len(h[grantHeaders[i].name]) > 0 {
			return true
		}
	}
	return false
}

// asksLock reports whether the headers of the request set a retention or a legal hold.
func (c *call) asksLock() bool {
	h := c.r.Header
	return h["X-Amz-Object-Lock-Mode"] != nil || h["X-Amz-Object-Lock-Retain-Until-Date"] != nil ||
		h["X-Amz-Object-Lock-Legal-Hold"] != nil
}

// objectHeaders sets the reply headers that describe an object, for GET, HEAD, and 304.
func (c *call) objectHeaders(e *cluster.Entry) {
	h := c.w.Header()
	c.set("ETag", s3.QuoteETag(e.ETag))
	c.set("Last-Modified", lastModified(e.Modified))
	h["Accept-Ranges"] = acceptRanges
	hasContentType := false
	for i := range e.Headers {
		s := &e.Headers[i]
		if s.Name == "content-type" {
			hasContentType = true
		}
		c.set(canonicalSystemHeader(s.Name), s.Value)
	}
	if !hasContentType {
		h["Content-Type"] = octetStream
	}
	for i := range e.UserMeta {
		c.set("x-amz-meta-"+e.UserMeta[i].Name, encodedword.Encode(e.UserMeta[i].Value))
	}
	if e.StorageClass != cluster.StandardClass { // Amazon S3 sends no header for STANDARD either
		c.set("x-amz-storage-class", storageClass(e.StorageClass))
	}
	if s := replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)); s != 0 { // 0 means that it has no status
		c.set("x-amz-replication-status", s.String())
	}
	c.versionHeader(e)
}

// Many replies share these header values, so they must not be modified.
var (
	acceptRanges = []string{"bytes"}
	octetStream  = []string{defaultContentType}
)

// canonicalSystemHeader returns the usual spelling of a system header, such as Content-Type for
// content-type. It returns any other name unchanged.
func canonicalSystemHeader(stored string) string {
	for i := range systemHeaders {
		if systemHeaders[i].stored == stored {
			return systemHeaders[i].canonical
		}
	}
	return stored
}

// versionHeader sets x-amz-version-id. Replies have it only in buckets that have or had versioning.
func (c *call) versionHeader(e *cluster.Entry) {
	if c.bkt.Versioning != cluster.Unversioned {
		c.set("x-amz-version-id", versionID(e))
	}
}

// checksumHeaders sets the reply headers for a checksum, if there is one. parts is the number of
// parts of a composite checksum.
func (c *call) checksumHeaders(sum cluster.Checksum, parts int) {
	if sum.Algorithm == cluster.ChecksumNone || len(sum.Value) == 0 {
		return
	}
	s := shownChecksum(sum)
	c.set(s.Algorithm.Header(), s.Text(parts))
	c.set("x-amz-checksum-type", s.Type())
}

// shownChecksum converts a stored checksum to the type of package s3. It is the inverse of
// content.ChecksumOf.
func shownChecksum(c cluster.Checksum) s3.Checksum {
	return s3.Checksum{Algorithm: s3.ChecksumAlgorithm(c.Algorithm), Composite: c.Composite, Value: c.Value}
}

// encryptionHeaders sets the reply headers that say how an object is encrypted. key is nil for an
// object without encryption.
func (c *call) encryptionHeaders(key *objectkey.Key) {
	if key != nil {
		c.g.keys.Describe(key, c.set)
	}
}

// writtenVersionHeaders sets x-amz-version-id and x-amz-expiration in the reply to a write, and for
// a replica the header that says whether the replica has become the current version. S3 leaves out
// the id of a null version, also while versioning is suspended.
func (c *call) writtenVersionHeaders(e *cluster.Entry) {
	c.replicaHeader(e)
	if attr(c.bkt.Attrs, cluster.AttrLifecycle) != nil {
		c.expirationHeader(e)
	}
	if !e.Null {
		c.versionHeader(e)
	}
}

// versionID returns the id of a version as clients see it.
func versionID(e *cluster.Entry) string { return cmp.Or(e.ClientID(), s3.NullVersion) }

// readVersion parses a versionId parameter into r, and refuses an id that the bucket of the request
// cannot have.
func (c *call) readVersion(v string, r *cluster.LookupRequest) error {
	if err := parseVersion(v, r); err != nil || canHaveVersion(c.bkt, r) {
		return err
	}
	// The cached record says that the bucket never had versioning. Check the current record,
	// because another gateway may have enabled versioning a moment ago.
	if b, err := c.currentBucket(c.r.Context()); err != nil || canHaveVersion(b, r) {
		return err
	}
	t := c.target()
	return c.refuseVersion(&t, c.rights.decision)
}

// refuseVersion returns the error for a version id in a bucket that never had versioning. d is the
// access decision so far. If only the ACL of an object could allow the request, the caller may get
// AccessDenied instead, so that they learn nothing about the bucket.
func (c *call) refuseVersion(t *target, d decision) error {
	if d.Effect == access.AskObject {
		if err := c.hideMissing(t, s3.ErrNoSuchVersion); !errors.Is(err, s3.ErrNoSuchVersion) {
			return err
		}
	}
	return invalidVersion(t.version)
}

// canHaveVersion reports whether the version in r can exist. A bucket that never had versioning has
// only null versions.
func canHaveVersion(b *cluster.Bucket, r *cluster.LookupRequest) bool {
	return b.Versioning != cluster.Unversioned || r.Version.IsZero()
}

func invalidVersion(v string) error {
	return badArgument("versionId", v, "Invalid version id specified")
}

// parseVersion reads a versionId parameter into r.
func parseVersion(v string, r *cluster.LookupRequest) error {
	switch v {
	case "":
		return badArgument("versionId", v, "Version id cannot be the empty string")
	case s3.NullVersion:
		r.Null = true
		return nil
	}
	id, err := cluster.ParseVersionID(v)
	switch {
	case err == nil && id.Generation != 0: // an ordinary id of ostor
		r.Version = id
	case err == nil && !id.IsZero():
		// This is the internal id of an imported version. Clients must use the id from the other
		// store, so look for a version that does not exist. See nameserver/version_import.go.
		r.Version = cluster.NoVersion
	case err != nil && isForeignVersion(v): // the id that an imported version had in the other store
		r.Version = cluster.NoVersion
		r.Imported = v
	default:
		return invalidVersion(v)
	}
	return nil
}

// lastModified formats a time for HTTP headers.
func lastModified(t time.Time) string {
	var b [len(http.TimeFormat)]byte
	return string(t.UTC().AppendFormat(b[:0], http.TimeFormat))
}

// missingKey replaces fault.NotFound by NoSuchKey, or by NoSuchVersion when the request names a
// version.
func missingKey(err error, namesVersion bool) error {
	if fault.KindOf(err) != fault.NotFound {
		return err
	}
	if namesVersion {
		return s3.ErrNoSuchVersion
	}
	return s3.ErrNoSuchKey
}
