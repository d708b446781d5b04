package gateway

import (
	"net/http"
	"time"

	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
)

// putObject answers PutObject. First the bytes are stored durably under a guard and verified. Then
// CreateEntry names them, which is the point of no return. Then the reply is sent.
func (g *Gateway) putObject(c *call) error {
	if c.lengthless() {
		return s3.ErrMissingContentLength
	}
	e, err := g.createObject(c)
	if err != nil {
		return err
	}
	c.set("ETag", s3.QuoteETag(e.ETag))
	c.checksumHeaders(e.Checksum, 0)
	c.writtenVersion(&e)
	return c.replyEmpty(http.StatusOK)
}

// createObject creates an object from the headers and the body of the request. The reply will say
// how it is encrypted.
func (g *Gateway) createObject(c *call) (cluster.Entry, error) {
	m, err := c.writeMetadata()
	if err != nil {
		return cluster.Entry{}, err
	}
	cond, err := c.writeCondition()
	if err != nil {
		return cluster.Entry{}, err
	}
	body, err := c.openBody(cluster.MaxPutBytes)
	if err != nil {
		return cluster.Entry{}, err
	}
	if c.asksLock() && !body.Digested() {
		// A locked object cannot be deleted, so its bytes must be those that the client meant.
		return cluster.Entry{}, invalidRequest("Content-MD5 OR x-amz-checksum- HTTP header is required for " +
			"Put Object requests with Object Lock parameters")
	}
	if err := c.computeChecksum(body); err != nil {
		return cluster.Entry{}, err
	}
	if err := c.reserve(body.Size(), 1); err != nil {
		return cluster.Entry{}, err
	}
	ns, err := c.names()
	if err != nil {
		return cluster.Entry{}, err
	}
	to := c.contentTarget(ns, m.class, m.encryption)
	ctx := c.r.Context()
	kept, err := c.storeBody(to, body)
	if err != nil {
		return cluster.Entry{}, err
	}
	e := cluster.Entry{
		Key: c.key, Modified: c.modified(), Owner: m.owner, Size: body.Size(),
		ETag:    c.importedETag(to.ETag.Of(body)),
		Headers: m.headers, UserMeta: m.user, Attrs: m.attrs,
		Checksum: content.ChecksumOf(body.Checksum()), StorageClass: m.class, Encrypted: m.encryption != nil,
	}
	c.encryptionHeaders(m.encryption)
	r := cluster.CreateEntryRequest{
		Bucket: c.bkt.ID, Versioning: c.bkt.Versioning, Entry: e, Condition: cond, Notes: c.note(c.createdBy(), c.key),
	}
	r.Notes = append(r.Notes, c.replicate(&r.Entry)...)
	e, err = g.content.Create(ctx, to, r, kept)
	if err != nil {
		return c.importedBefore(ctx, ns, r.Entry.Size, r.Entry.ETag, err)
	}
	g.report(r.Notes, r.Bucket, c.key)
	return e, nil
}

// computeChecksum makes body compute the checksum to store: the one that the client sent, that of
// x-amz-checksum-algorithm, or the default.
func (c *call) computeChecksum(body *s3.Body) error {
	if v := c.header("X-Amz-Checksum-Algorithm"); v != "" {
		a, err := s3.ParseChecksumAlgorithm(v)
		if err != nil {
			return err
		}
		return body.Compute(a)
	}
	if body.Algorithm() == s3.ChecksumNone {
		return body.Compute(content.DefaultChecksum)
	}
	return nil
}

// contentTarget returns where the bytes of the request's object go, and how they are stored.
func (c *call) contentTarget(ns cluster.Keys, class uint8, how *objectkey.Key) content.Target {
	to := content.Target{Names: ns, Bucket: c.bkt.ID, Key: c.key, Class: class}
	if c.randomETags() {
		to.ETag = content.ETagCheap
	}
	if how != nil {
		to.Cipher = how.Cipher()
		if how.Method != sse.Managed { // only with SSE-S3 is the ETag the MD5 of the content
			to.ETag = content.ETagSecret
		}
	}
	return to
}

// modified returns the time of a new version. Versions are ordered by their ids, not by this time.
func (g *Gateway) modified() time.Time { return g.clock().UTC().Truncate(time.Millisecond) }

// modified returns the time of the new version of the request. Replicas and imports keep that of
// the original.
func (c *call) modified() time.Time {
	if c.imports != nil {
		return c.imports.written
	}
	if !c.original.IsZero() {
		return c.original
	}
	return c.g.modified()
}

// storeBody stores a body durably, unless it is so small that the name server keeps it.
//
// A small body is read and verified first, so a bad one never reaches an object server. It is kept
// for a second attempt of the request. A large body is streamed. It returns io.EOF only after it
// was verified, and without io.EOF the object server creates no object. It can go to another server
// while nothing of it was read.
func (c *call) storeBody(to content.Target, body *s3.Body) (content.Stored, error) {
	to.ETag.Prepare(body)
	if c.form != nil && c.form.large != nil {
		return c.storeFile(to, body)
	}
	ctx, store := c.r.Context(), c.g.content
	c.size = body.Size()
	if body.Size() > content.SmallBytes {
		before := c.body.n
		return store.Stream(ctx, to, body.Size(), body, func() bool { return c.body.n == before })
	}
	if c.release == nil {
		buf, release := content.Buffer(body.Size())
		c.release = release
		var err error
		if c.small, err = body.ReadAll(buf); err != nil {
			return content.Stored{}, err
		}
	}
	return store.Put(ctx, to, c.small)
}
