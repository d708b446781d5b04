package gateway

import (
	"context"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// copySource is the source of a copy, from x-amz-copy-source.
type copySource struct {
	bucket    string
	key       string
	versioned bool
	request   cluster.LookupRequest

	target   target   // the source as the subject of access checks; set by authorizeSource
	decision decision // whether the caller may read the source; set by authorizeSource
	decrypt  *sse.Key // decrypts encrypted content; set by withSource

	found bool  // the source exists, and the caller may copy it
	size  int64 // the size of the source in bytes; valid if found is set
}

// copyObject answers CopyObject.
func (g *Gateway) copyObject(c *call) error {
	if c.r.Header["X-Amz-Tagging"] != nil && c.header("X-Amz-Tagging-Directive") != "REPLACE" {
		// The copy does not get the tags in the header, so they must not satisfy a policy that
		// demands tags. Authorise the request again without them.
		c.r.Header.Del("X-Amz-Tagging")
		if err := c.authorize(); err != nil {
			return err
		}
	}

	// A long copy sends the status 200 before it is done. From then on the copy must go on even if
	// the client leaves, so give the request a context that outlives the client.
	client := c.r.Context()
	ctx, cancel := c.earlyReply().Outlive(client)
	defer cancel()
	c.req = *c.r.WithContext(ctx) // c.r points to c.req, so this replaces the context of c.r.
	defer func() { c.req = *c.r.WithContext(client) }()

	// Clients escape the source's key in different ways, so the copy may try several readings of
	// it. copyToObject gets the client's context only to find out whether the client has left.
	return g.copyAnyInterpretation(c, func(g *Gateway, c *call) error { return g.copyToObject(client, c) })
}

// copyToObject stores the bytes of the source as a new object, and creates a version for them as
// PutObject does. client is the context that ends when the client leaves.
func (g *Gateway) copyToObject(client context.Context, c *call) error {
	m, err := c.writeMetadata()
	if err != nil {
		return err
	}
	// "replace" and "retag" say that the copy gets its metadata or its tags from the request, and
	// not from the source.
	replace, retag, err := c.copyDirectives()
	if err != nil {
		return err
	}
	cond, err := c.writeCondition()
	if err != nil {
		return err
	}
	algorithm, err := s3.ParseChecksumAlgorithm(c.header("X-Amz-Checksum-Algorithm"))
	if err != nil {
		return err
	}
	src, err := c.copySource()
	if err != nil {
		return err
	}
	// A copy onto itself must change something.
	altered := replace || retag || c.header("X-Amz-Storage-Class") != "" || redirectOf(m.headers) != "" ||
		m.encryption != nil || algorithm != s3.ChecksumNone ||
		objectkey.SourceHeaders.In(c.r.Header)
	if !altered && !src.versioned && src.bucket == c.bucket && src.key == c.key {
		return invalidRequest("This copy request is illegal because it is trying to copy an object to itself without " +
			"changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}

	// Copy the bytes. If that takes long, the reply may begin before the copy is done, so its
	// headers are set first.
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	to := c.contentTarget(ns, m.class, m.encryption)
	ctx := c.r.Context()
	var e cluster.Entry     // the new version
	var plan plannedVersion // the id reserved for e, and whether the reply may begin early
	var done content.Copied
	err = g.withSource(ctx, c, src, func(from *cluster.Entry) error {
		if err := c.admitCopy(src, from, retag); err != nil {
			return err
		}
		c.record.size = from.Size
		e = c.entryOfCopy(&m, from, replace, retag)
		c.copyHeaders(src, from, m.encryption)
		var err error
		plan, err = c.planVersion(ns, e)
		if err != nil {
			return err
		}
		// The reply must not begin early if it needs the header ETag, which is known only at the
		// end.
		plan.silent = plan.silent || c.needsETagHeader()
		return c.keepAliveFor(plan, func() (err error) {
			// Keep the parts of a multipart object, unless the request asks for a new checksum.
			if algorithm == s3.ChecksumNone && from.PartCount > 1 {
				done, err = g.content.CopyParts(ctx, c.copyOf(src, from, to))
			} else {
				done, err = g.content.Copy(ctx, c.copyOf(src, from, to), s3.Range{Length: from.Size}, algorithm)
			}
			return err
		})
	})
	if err != nil {
		return err
	}

	// Create the version.
	if client.Err() != nil && c.mayBeWrittenSince(ns, e.Modified) {
		// The client has left, and the key may have been written meanwhile. Drop the copy: the user
		// may have given up on it, and must not lose what they have written instead.
		g.content.Discard(ctx, to, done.Stored)
		return client.Err()
	}
	e.Modified = g.modified()
	e.ETag = done.ETag
	e.Checksum = done.Checksum
	err = c.keepAliveFor(plan, func() (err error) {
		e, err = c.createPlanned(plan, to, done.Stored, e, cond, changes.ObjectCopy)
		return err
	})
	if done.Scattered() && fault.KindOf(err) == fault.NotSupported {
		// The name server refuses an object that consists of so many pieces. Copy again with a
		// checksum algorithm, which joins the parts into one object.
		c.r.Header.Set("X-Amz-Checksum-Algorithm", content.DefaultChecksum.String())
		return g.copyToObject(client, c)
	}
	if err != nil {
		return err
	}
	c.writtenVersionHeaders(&e)
	result := s3.CopyResult{
		Modified: e.Modified, ETag: e.ETag, Checksum: namedChecksum(e.Checksum, int(e.PartCount)),
		ChecksumType: checksumType(e.Checksum),
	}
	// Some clients expect the ETag in a header too.
	if c.dialect().copyETag {
		c.set("ETag", s3.QuoteETag(e.ETag))
	}
	return c.replyXML(func(x *s3.XML) { result.Write(x, "CopyObjectResult") })
}

// admitCopy makes the checks of CopyObject that need the source: its size, the quotas, the memory,
// and the right to copy its tags. retag says that the copy gets the tags of the request, and not
// those of the source.
func (c *call) admitCopy(src *copySource, from *cluster.Entry, retag bool) error {
	// CopyObject accepts a range only if it covers the whole source.
	if h := c.header("X-Amz-Copy-Source-Range"); h != "" {
		// An invalid range is refused like a partial one, so the error of ParseRange is not needed.
		if r, ok, _ := s3.ParseRange(h, from.Size); !ok || r.Length != from.Size {
			return notImplemented("A piece of the source (x-amz-copy-source-range) in CopyObject")
		}
	}
	if from.Size > cluster.MaxPutBytes {
		return invalidRequest("The specified copy source is larger than the maximum allowable size for a " +
			"copy source: " + strconv.FormatInt(cluster.MaxPutBytes, 10))
	}
	const newObjects = 1
	if err := c.reserveQuota(from.Size, newObjects); err != nil {
		return err
	}
	if err := c.keepMemory(min(from.Size, streamBytes)); err != nil {
		return err
	}
	if !retag && attr(from.Attrs, cluster.AttrTags) != nil {
		return c.authorizeTagCopy(src, from)
	}
	return nil
}

// entryOfCopy returns the entry for a copy, without the fields that depend on its stored bytes. The
// metadata come from the source unless replace is set, and so do the tags unless retag is set. m
// has the metadata of the request.
func (c *call) entryOfCopy(m *metadata, from *cluster.Entry, replace, retag bool) cluster.Entry {
	e := m.entry(c.key)
	e.Modified = c.g.modified()
	e.Size = from.Size
	if !replace {
		e.Headers = copiedHeaders(from.Headers, m.headers)
		e.UserMeta = from.UserMeta
	}
	if !retag {
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrTags, attr(from.Attrs, cluster.AttrTags))
	}
	e.Attrs = c.withAddresseesOf(from, e.Attrs)
	return e
}

// copyHeaders sets the headers that the replies of CopyObject and UploadPartCopy share.
func (c *call) copyHeaders(src *copySource, from *cluster.Entry, encryption *objectkey.Key) {
	if src.target.bucket.Versioning != cluster.Unversioned {
		c.set("x-amz-copy-source-version-id", versionID(from))
	}
	c.encryptionHeaders(encryption)
}

// mayBeWrittenSince reports whether another request may have written the key of this request after
// the time since. If the lookup fails for any reason but a missing key, the answer is yes.
func (c *call) mayBeWrittenSince(ns cluster.Keys, since time.Time) bool {
	current, err := ns.Lookup(c.r.Context(), cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key})
	if err != nil {
		return fault.KindOf(err) != fault.NotFound
	}
	return current.Modified.After(since)
}

// copyDirectives reports whether the new object gets its metadata (replace) and its tags (retag)
// from the request instead of the source.
func (c *call) copyDirectives() (replace, retag bool, err error) {
	switch c.header("X-Amz-Tagging-Directive") {
	case "", "COPY":
	case "REPLACE":
		retag = true
	default:
		return false, false, badArgument(
			"x-amz-tagging-directive", c.header("X-Amz-Tagging-Directive"), "Unknown tagging directive.")
	}
	switch c.header("X-Amz-Metadata-Directive") {
	case "", "COPY":
		return false, retag, nil
	case "REPLACE":
		return true, retag, nil
	}
	return false, false, badArgument(
		"x-amz-metadata-directive", c.header("X-Amz-Metadata-Directive"), "Unknown metadata directive.")
}

// copySource reads x-amz-copy-source, and checks that the caller may read the source.
func (c *call) copySource() (*copySource, error) {
	if len(c.r.Header["X-Amz-Copy-Source"]) > 1 {
		return nil, invalidArgument("Copy Source must be given once.")
	}
	src, version, err := parseCopySource(c.header("X-Amz-Copy-Source"))
	if err != nil {
		return nil, err
	}
	c.record.copied = src
	if err := c.authorizeSource(src, version); err != nil {
		return nil, err
	}
	if !canHaveVersion(src.target.bucket, &src.request) {
		return nil, c.refuseVersion(&src.target, src.decision)
	}
	return src, nil
}

// parseCopySource splits the value of x-amz-copy-source like the path of a request: the bucket ends
// at the first slash, and the rest is the key. It also returns the version as a text.
func parseCopySource(header string) (src *copySource, version string, err error) {
	path, version, versioned, err := splitCopySource(header)
	if err != nil {
		return nil, "", err
	}
	src = &copySource{versioned: versioned}
	var ok bool
	src.bucket, src.key, ok = strings.Cut(path, "/")
	if !ok || src.bucket == "" || src.key == "" {
		return nil, "", badArgument(
			"x-amz-copy-source", header, "Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	if err := s3.CheckKey(src.key); err != nil {
		return nil, "", err
	}
	if err := s3.CheckExistingBucketName(src.bucket); err != nil {
		return nil, "", err
	}
	src.request.Key = src.key
	if versioned {
		if err := parseVersion(version, &src.request); err != nil {
			return nil, "", err
		}
	}
	return src, version, nil
}

// sourceError turns fault.NoBucket for the source of a copy into NoSuchBucket. With fault.NoBucket
// the request would start over, as if its own bucket had been deleted.
func sourceError(err error) error {
	if fault.KindOf(err) == fault.NoBucket {
		return s3.ErrNoSuchBucket
	}
	return err
}

// withSource finds the source of a copy, checks the conditions of the copy, and calls the function
// "use" with the source. It starts over if the source is replaced and its bytes are freed while
// that function reads them.
func (g *Gateway) withSource(ctx context.Context, c *call, src *copySource, use func(e *cluster.Entry) error) error {
	ns, err := g.topology.KeysFor(src.target.bucket.ID, src.key)
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		e, err := ns.Lookup(ctx, src.request)
		if err != nil {
			return c.hideMissing(&src.target, sourceError(missingKey(err, src.versioned)))
		}
		if e.DeleteMarker {
			if src.versioned {
				return invalidRequest(
					"The source of a copy request may not specifically refer to a delete marker by version id.")
			}
			return c.hideMissing(&src.target, s3.ErrNoSuchKey)
		}
		// Check the caller's right to read this version, and then the conditions of the copy.
		if err := c.checkObject(&src.target, readObject, src.decision, &e); err != nil {
			return err
		}
		cond := s3.ParseCopyConditions(c.r.Header)
		if err := cond.EvaluateCopy(e.ETag, e.Modified); err != nil {
			return err
		}
		src.found = true
		src.size = e.Size
		how, err := c.encryptionOf(src.target.bucket.ID, &e, &objectkey.SourceHeaders)
		if err != nil {
			return err
		}
		src.decrypt = how.Cipher()

		// If the function "use" returns fault.NotFound, the bytes of this version are gone.
		err = use(&e)
		if err == nil || fault.KindOf(err) != fault.NotFound {
			return err
		}
		if try == readTries {
			return g.missingContent(ctx, src.target.bucket.ID, &e, err)
		}
	}
}

// copyOf describes a copy for package content. e is the version of the source that withSource has
// found.
func (c *call) copyOf(src *copySource, e *cluster.Entry, to content.Target) content.Copy {
	from := content.Source{Bucket: src.target.bucket.ID, Entry: e, Cipher: src.decrypt}
	return content.Copy{From: from, To: to, Progress: copyProgress{c}}
}

// copyProgress extends the deadlines of the connection while a copy makes progress, because the
// client sends nothing meanwhile.
type copyProgress struct{ c *call }

// Begin sets the first deadline of the connection. A request that can be held gets none, because
// the deadline could pass while it waits for a service.
func (p copyProgress) Begin() {
	if hold.Of(p.c.r.Context()) == nil { // the request cannot be held
		p.c.body.Progress.Begin(p.c.w.ResponseWriter)
	}
}

// Add extends the deadline after n copied bytes. It also records the progress, so that the time of
// a long copy does not count as a wait for a service. The parameter "again" says that a failed
// attempt has copied these bytes before.
func (p copyProgress) Add(n int, again bool) {
	p.c.body.Progress.Add(n)
	if !again {
		p.c.admission.held.Moved()
	}
}

// End clears the deadline when the copy is complete.
func (p copyProgress) End() { p.c.body.Progress.Received() }

// uploadPartCopy answers UploadPartCopy.
func (g *Gateway) uploadPartCopy(c *call) error {
	return g.copyAnyInterpretation(c, (*Gateway).copyToPart)
}

// copyToPart stores the source, or a range of it, as a part.
func (g *Gateway) copyToPart(c *call) error {
	id, number, err := c.uploadAndPart()
	if err != nil {
		return err
	}
	src, err := c.copySource()
	if err != nil {
		return err
	}
	to, encryption, checksum, err := c.partTarget(id, number)
	if err != nil {
		return err
	}
	ctx := c.r.Context()
	var done content.Copied
	var p cluster.Part

	// copyPart copies the bytes from the source e, and stores its results in the variables "done"
	// and "p".
	copyPart := func(e *cluster.Entry) error {
		rng := s3.Range{Length: e.Size}
		if h := c.header("X-Amz-Copy-Source-Range"); h != "" {
			var err error
			rng, err = s3.ParseCopyRange(h, e.Size)
			if err != nil {
				return outOfRange(err, h, e.Size)
			}
		}
		if rng.Length > cluster.MaxPutBytes {
			return s3.TooLarge(rng.Length, cluster.MaxPutBytes)
		}
		const newObjects = 0 // a part is no object of its own
		if err := c.reserveQuota(rng.Length, newObjects); err != nil {
			return err
		}
		if err := c.keepMemory(min(rng.Length, streamBytes)); err != nil {
			return err
		}
		c.record.size = rng.Length
		c.copyHeaders(src, e, encryption)
		err := c.keepAlive(func() (err error) {
			done, err = g.content.Copy(ctx, c.copyOf(src, e, to), rng, s3.ChecksumAlgorithm(checksum.Algorithm))
			return err
		})
		p = cluster.Part{
			Number: number, Size: rng.Length, ETag: done.ETag, Modified: g.modified(), Checksum: done.Checksum,
		}
		return err
	}

	// Copy the bytes, and add the part to the upload.
	for {
		if err := g.withSource(ctx, c, src, copyPart); err != nil {
			return err
		}
		err := c.keepAlive(func() error { return g.content.PutPart(ctx, to, id, p, done.Stored) })
		if err == nil {
			break
		}
		if !done.Scattered() || fault.KindOf(err) != fault.NotSupported {
			return err
		}
		// The part consists of several pieces, and the name server refuses so many in one upload.
		// Copy the part again, as one object.
		to.Joined = true
	}

	const noParts = 0 // the checksum of a single part is never composite
	result := s3.CopyResult{Modified: p.Modified, ETag: p.ETag, Checksum: namedChecksum(p.Checksum, noParts)}
	return c.replyXML(func(x *s3.XML) { result.Write(x, "CopyPartResult") })
}
