package gateway

import (
	"net/http"

	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
)

// putObject answers PutObject.
func (g *Gateway) putObject(c *call) error {
	if c.lacksLength() {
		return s3.ErrMissingContentLength
	}
	if _, err := g.createObject(c, changes.ObjectPut, (*call).storeBody); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// createObject creates an object from the headers and the body of the request, and describes it in
// the headers of the reply. The function "store" stores the body, and event is the name of the S3
// event that the new object causes.
func (g *Gateway) createObject(
	c *call, event string, store func(*call, content.Target, *s3.Body) (content.Stored, error),
) (e cluster.Entry, err error) {
	// Refuse what can be refused before the body is read.
	m, err := c.writeMetadata()
	if err != nil {
		return e, err
	}
	cond, err := c.writeCondition()
	if err != nil {
		return e, err
	}
	body, err := c.openContent()
	if err != nil {
		return e, err
	}
	const newObjects = 1
	if err := c.reserveQuota(body.Size(), newObjects); err != nil {
		return e, err
	}
	ns, err := c.nameServer()
	if err != nil {
		return e, err
	}

	// Verify the bytes and store them durably. A guard protects them from garbage collection.
	to := c.contentTarget(ns, m.class, m.encryption)
	kept, err := store(c, to, body)
	if err != nil {
		return e, err
	}

	// Create the version that refers to the bytes.
	e = m.entry(c.key)
	e.Modified = c.modified()
	e.Size = body.Size()
	e.ETag = to.ETag.Of(body)
	e.Checksum = content.ChecksumOf(body.Checksum())
	e, err = c.createVersion(to, kept, e, cond, event)
	if err != nil {
		return e, err
	}

	c.set("ETag", s3.QuoteETag(e.ETag))
	const noParts = 0 // the checksum is not composite
	c.checksumHeaders(e.Checksum, noParts)
	c.encryptionHeaders(m.encryption)
	c.writtenVersionHeaders(&e)
	return e, nil
}

// openContent returns the body of a request that creates an object.
func (c *call) openContent() (*s3.Body, error) {
	body, err := c.openBody(cluster.MaxPutBytes)
	if err != nil {
		return nil, err
	}
	if c.asksLock() && !body.Digested() {
		// Demand a digest, because a locked object with damaged bytes could not be deleted.
		return nil, invalidRequest("Content-MD5 OR x-amz-checksum- HTTP header is required for " +
			"Put Object requests with Object Lock parameters")
	}
	return body, c.computeChecksum(body)
}

// computeChecksum makes body compute the checksum to store: the one that the client sent, the one
// named in x-amz-checksum-algorithm, or the default.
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
// encryption is nil for an object that is not encrypted.
func (c *call) contentTarget(ns cluster.Keys, class uint8, encryption *objectkey.Key) content.Target {
	to := content.Target{Names: ns, Bucket: c.bkt.ID, Key: c.key, Class: class}
	if c.randomETags() || c.isGivenETag() {
		to.ETag = content.ETagCheap // no MD5 is needed for the ETag
	}
	if encryption != nil {
		to.Cipher = encryption.Cipher()
		if encryption.Method != sse.Managed { // with SSE-KMS and SSE-C, the ETag is random and not the MD5
			to.ETag = content.ETagSecret
		}
	}
	return to
}

// randomETags reports whether the bucket of the request gives objects random ETags, which spares
// the gateway the MD5 of each body.
func (c *call) randomETags() bool {
	v := attr(c.bkt.Attrs, cluster.AttrTags)
	return v != nil && bucketconf.RandomETags(v)
}

// storeBody stores a body durably, unless it is so small that the name server keeps it.
//
// A small body is read and verified first, so a bad one never reaches an object server. It is kept
// for a second attempt of the request.
//
// A large body is streamed. Reading it returns io.EOF only after the body was verified, and without
// io.EOF the object server creates no object. As long as nothing of it has been read, another
// object server can take it.
func (c *call) storeBody(to content.Target, body *s3.Body) (content.Stored, error) {
	to.ETag.Prepare(body)
	ctx := c.r.Context()
	store := c.g.content
	c.record.size = body.Size()
	if body.Size() > content.SmallBytes {
		// Let other goroutines compute the MD5 while the body is streamed, if that is faster.
		endHashing := store.HashApart(body, body.Size())
		defer endHashing()
		before := c.body.Bytes
		unread := func() bool { return c.body.Bytes == before }
		return store.Stream(ctx, to, body.Size(), body, unread)
	}
	small, err := c.readSmall(body)
	if err != nil {
		return content.Stored{}, err
	}
	return store.Put(ctx, to, small)
}
