package gateway

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/internal/objectkey"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/encodedword"
	"ostor/internal/fault"
)

// An object has a few system headers, which are returned as they were sent, and user metadata.

// systemHeaders are stored with an object, sorted by their stored name (API Reference, PutObject).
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
	maxSystemHeader    = 2 << 10 // bytes of one value
)

func set(names ...string) map[string]bool {
	m := make(map[string]bool, len(names))
	for _, n := range names {
		m[n] = true
	}
	return m
}

// metadata is everything that a write stores with its object besides the bytes.
type metadata struct {
	headers []cluster.Header    // sorted by name
	user    []cluster.Header    // sorted by name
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

// writeMetadata reads the metadata of a PutObject, copy or multipart upload.
func (c *call) writeMetadata() (metadata, error) {
	h := c.r.Header
	var m metadata
	switch {
	case c.query.has("versionId"):
		return m, invalidArgument("This operation does not accept a version-id.")
	case c.query.has("partNumber"): // a part without its uploadId would replace the object
		return m, invalidArgument("partNumber needs an uploadId.")
	}
	amz, redirect := false, ""
	for name := range h {
		if strings.HasPrefix(name, "X-Amz-") {
			amz = true
			break
		}
	}
	if amz {
		var err error
		if m.class, err = c.newClass(); err != nil {
			return m, err
		}
		if m.user, err = c.userMetadata(); err != nil {
			return m, err
		}
		if redirect, err = c.redirectLocation(); err != nil {
			return m, err
		}
		tags, err := c.headerTags()
		if err != nil {
			return m, err
		}
		if tags != nil {
			m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrTags, tags)
		}
	}
	owner, grants, err := c.newObject()
	if err != nil {
		return m, err
	}
	if m.attrs, err = c.newLocks(m.attrs); err != nil {
		return m, err
	}
	if m.encryption, err = c.newEncryption(); err != nil {
		return m, err
	}
	if m.encryption != nil {
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrSSE, m.encryption.Encode())
	}
	if m.owner = owner; grants != nil {
		m.attrs = cluster.SetAttribute(m.attrs, cluster.AttrACL, grants)
	}
	for i := range systemHeaders {
		v := c.header(systemHeaders[i].canonical)
		if systemHeaders[i].stored == "content-encoding" {
			v = s3.ContentEncoding(h)
		}
		if v == "" {
			continue
		}
		if len(v) > maxSystemHeader {
			return m, s3.ErrMetadataTooLarge
		}
		if m.headers == nil {
			m.headers = make([]cluster.Header, 0, 2)
		}
		m.headers = append(m.headers, cluster.Header{Name: systemHeaders[i].stored, Value: v})
	}
	if redirect != "" {
		m.headers = append(m.headers, cluster.Header{Name: redirectHeader, Value: redirect})
	}
	return m, nil
}

// userMetadata returns the x-amz-meta-* headers without the prefix, in lower case, sorted by name.
// Several values of one name are joined by commas, as in S3. Encoded words are decoded, except in
// forms, whose fields are UTF-8.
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
	if size > s3.MaxMetadataBytes {
		sizes := s3.Sizes("Size", int64(size), "MaxSizeAllowed", s3.MaxMetadataBytes)
		return nil, s3.Explain(s3.ErrMetadataTooLarge, sizes...)
	}
	slices.SortFunc(fields, func(a, b cluster.Header) int { return strings.Compare(a.Name, b.Name) })
	return fields, nil
}

// objectHeaders sets the reply headers that describe an object, for GET, HEAD, and 304.
func (c *call) objectHeaders(e *cluster.Entry) {
	h := c.w.Header()
	c.set("ETag", s3.QuoteETag(e.ETag))
	c.set("Last-Modified", lastModified(e.Modified))
	h["Accept-Ranges"] = acceptRanges
	typed := false
	for i := range e.Headers {
		s := &e.Headers[i]
		if s.Name == "content-type" {
			typed = true
		}
		c.set(canonicalSystemHeader(s.Name), s.Value)
	}
	if !typed {
		h["Content-Type"] = octetStream
	}
	for i := range e.UserMeta {
		c.set("x-amz-meta-"+e.UserMeta[i].Name, encodedword.Encode(e.UserMeta[i].Value))
	}
	if e.StorageClass != cluster.StandardClass { // as Amazon S3 does
		c.set("x-amz-storage-class", storageClass(e.StorageClass))
	}
	if s := replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)); s != 0 {
		c.set("x-amz-replication-status", s.String())
	}
	c.versionHeader(e)
}

// Values that many replies share. They are not modified.
var (
	acceptRanges = []string{"bytes"}
	octetStream  = []string{defaultContentType}
)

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

// writtenVersion sets x-amz-version-id and x-amz-expiration in the reply of a write. S3 leaves out
// the id of a null version, also while versioning is suspended.
func (c *call) writtenVersion(e *cluster.Entry) {
	c.expirationHeader(e)
	if !e.Null {
		c.versionHeader(e)
	}
}

// versionID returns the id of a version as clients see it.
func versionID(e *cluster.Entry) string {
	if e.Null {
		return nullVersion
	}
	if from, imported := cluster.ImportOf(e.Attrs); imported {
		return from.ID
	}
	return e.Version.String()
}

const nullVersion = "null"

// parseVersion reads a versionId parameter into r.
func parseVersion(v string, r *cluster.LookupRequest) error {
	switch v {
	case "":
		return badArgument("versionId", v, "Version id cannot be the empty string")
	case nullVersion:
		r.Null = true
		return nil
	}
	id, err := cluster.ParseVersionID(v)
	switch {
	case err == nil && id.Generation != 0:
		r.Version = id
	case err == nil && !id.IsZero(): // clients know imported versions by other ids: nameserver/version_import.go
		r.Version = cluster.NoVersion
	case err != nil && isForeignVersion(v):
		r.Version, r.Imported = cluster.NoVersion, v
	default:
		return badArgument("versionId", v, "Invalid version id specified")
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
func missingKey(err error, version bool) error {
	if fault.KindOf(err) != fault.NotFound {
		return err
	}
	if version {
		return s3.ErrNoSuchVersion
	}
	return s3.ErrNoSuchKey
}
