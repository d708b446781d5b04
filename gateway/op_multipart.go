package gateway

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/changes"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// maxCompleteXML is the largest document of a CompleteMultipartUpload, in bytes. It is enough for
// 10,000 parts with checksums, which need 2 MB.
const maxCompleteXML = 4 << 20

// createMultipartUpload answers CreateMultipartUpload. The upload stores the metadata for the
// object.
func (g *Gateway) createMultipartUpload(c *call) error {
	// Refuse anonymous callers, because parts take space although no listing of objects shows them.
	if c.who.anonymous {
		return s3.ErrAccessDenied.With("Anonymous users cannot initiate multipart uploads. Please authenticate.")
	}
	m, err := c.writeMetadata()
	if err != nil {
		return err
	}
	sum, err := c.uploadChecksum()
	if err != nil {
		return err
	}
	const newBytes, newObjects = 0, 1 // each part reserves its own bytes
	if err := c.reserveQuota(newBytes, newObjects); err != nil {
		return err
	}
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	if err := c.checkUploadCondition(ns); err != nil {
		return err
	}

	// Store the upload. Its template has the metadata of the future object.
	u := cluster.Upload{
		ID: cluster.NewUploadIDFor(c.key), Key: c.key, Initiated: g.modified(), Owner: c.who.user,
		Template: m.entry(c.key),
	}
	u.Template.Checksum = sum
	// Keep only the attributes. Nothing is queued for replication before completeMultipartUpload.
	u.Template.Attrs, _ = c.write.source.annotate(c, u.Template)
	if err := ns.CreateUpload(c.r.Context(), c.bkt.ID, u); err != nil {
		return err
	}
	c.encryptionHeaders(m.encryption)
	if sum.Algorithm != cluster.ChecksumNone {
		c.set("x-amz-checksum-algorithm", algorithmName(sum.Algorithm))
		c.set("x-amz-checksum-type", checksumType(sum))
	}
	c.abortHeaders(&u)
	return c.replyXML(func(x *s3.XML) { s3.WriteInitiateMultipartUpload(x, c.bucket, c.key, u.ID.String()) })
}

// checkUploadCondition checks If-Match and If-None-Match when an upload begins, because some
// clients of MinIO send them only here. This check is not atomic with the write, unlike that of
// CompleteMultipartUpload.
func (c *call) checkUploadCondition(ns cluster.Keys) error {
	cond, err := c.writeCondition()
	if err != nil || cond == (cluster.Condition{}) {
		return err
	}
	e, err := ns.Lookup(c.r.Context(), cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key})
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return err
	}
	exists := err == nil && !e.DeleteMarker
	matches := func(etag string) bool { return etag == "*" || etag == e.ETag }
	switch {
	case !exists && cond.IfMatch != "":
		return s3.ErrNoSuchKey
	case !exists:
		return nil
	case cond.IfMatch != "" && !matches(cond.IfMatch), cond.IfNoneMatch != "" && matches(cond.IfNoneMatch):
		return s3.ErrPreconditionFailed
	}
	return nil
}

// uploadChecksum reads the checksum algorithm and type of an upload. The default type is COMPOSITE,
// except for CRC64NVME, which only has FULL_OBJECT.
func (c *call) uploadChecksum() (cluster.Checksum, error) {
	algorithm, err := s3.ParseChecksumAlgorithm(c.header("X-Amz-Checksum-Algorithm"))
	if err != nil {
		return cluster.Checksum{}, err
	}
	kind := strings.ToUpper(c.header("X-Amz-Checksum-Type"))
	switch {
	case algorithm == s3.ChecksumNone && kind != "":
		return cluster.Checksum{}, invalidRequest(
			"The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
	case kind == "":
		kind = s3.ChecksumComposite
		if algorithm == s3.ChecksumCRC64NVME {
			kind = s3.ChecksumFullObject
		}
	case kind != s3.ChecksumComposite && kind != s3.ChecksumFullObject:
		return cluster.Checksum{}, invalidRequest("Value for x-amz-checksum-type header is invalid.")
	}

	// Not every algorithm has both types.
	lacksFullObject := kind == s3.ChecksumFullObject && algorithm != s3.ChecksumNone && !algorithm.FullObject()
	lacksComposite := kind == s3.ChecksumComposite && algorithm == s3.ChecksumCRC64NVME
	if lacksFullObject || lacksComposite {
		return cluster.Checksum{}, invalidRequest(
			"The " + kind + " checksum type cannot be used with the " + algorithm.String() + " checksum algorithm.")
	}
	return cluster.Checksum{
		Algorithm: cluster.ChecksumAlgorithm(algorithm),
		Composite: algorithm != s3.ChecksumNone && kind == s3.ChecksumComposite,
	}, nil
}

// completeMultipartUpload answers CompleteMultipartUpload. The point of no return is the call
// CompleteUpload of the name server. A repeated request gets the same answer.
func (g *Gateway) completeMultipartUpload(c *call) error {
	id, err := cluster.ParseUploadID(c.query.get("uploadId"))
	if err != nil {
		return err
	}
	// If the precondition fails, return that error only once the upload is known to exist.
	// Otherwise a repeated request would fail because of the object that its first attempt has
	// created.
	cond, unmet := c.writeCondition()
	if unmet != nil && !errors.Is(unmet, s3.ErrPreconditionFailed) {
		return unmet
	}
	given, err := c.takeChecksum()
	if err != nil {
		return err
	}
	var doc s3.CompleteMultipartUpload
	if err := c.readDocument(maxCompleteXML, &doc); err != nil {
		if errors.Is(err, s3.ErrMissingRequestBody) {
			return s3.ErrMalformedXML
		}
		return err
	}
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	parts, etag, err := completedParts(&doc)
	if err != nil {
		return c.explainBadPart(ctx, ns, id, parts, err)
	}
	etag = c.write.source.etag(etag) // an import may bring its own ETag
	r := cluster.CompleteUploadRequest{
		Bucket: c.bkt.ID, Versioning: c.bkt.Versioning, Key: c.key, ID: id, Parts: parts, Modified: c.modified(),
		ETag: etag, Condition: cond, Notes: c.notesFor(changes.ObjectCompleted, c.key),
	}

	// Check the request against the upload, and set the headers for a reply that begins early.
	// The reply must not begin early unless the upload is found.
	plan := plannedVersion{silent: true}
	u, err := ns.GetUpload(ctx, c.bkt.ID, c.key, id)
	switch {
	// The upload may be completed already. Go on, because the name server recognises a repeated
	// request.
	case fault.KindOf(err) == fault.NoUpload:
	case err != nil:
		return err
	case unmet != nil:
		return unmet
	default:
		// Get the notes that queue the new version for replication.
		_, replicationNotes := c.write.source.annotate(c, u.Template)
		r.Notes = append(r.Notes, replicationNotes...)
		// The completion needs no SSE-C key, but one that is sent must be the right one.
		if objectkey.ObjectHeaders.In(c.r.Header) {
			if _, err := c.encryptionOfUpload(&u); err != nil {
				return err
			}
		}
		// Describe the version that the upload will become, so that the reply's headers can be set
		// before it exists.
		planned := u.Template
		planned.Key = c.key
		planned.Modified = r.Modified
		r.Checksum, planned.Size, err = c.completeChecksum(ctx, ns, &u, parts, given)
		if err != nil {
			return c.explainBadPart(ctx, ns, id, parts, err)
		}
		c.completedHeaders(&planned)
		plan, err = c.planVersion(ns, planned)
		if err != nil {
			return err
		}
		r.Reserved = plan.reserved
	}

	// Complete the upload.
	var e cluster.Entry
	err = c.keepAliveFor(plan, func() (err error) {
		e, err = ns.CompleteUpload(ctx, r)
		return err
	})
	if err != nil {
		// The failure is no error if the request only repeats an import that has succeeded.
		const anySize = -1
		e, err = c.write.source.repeated(ctx, c, ns, anySize, etag, explainLock(err))
		if err == nil {
			// An earlier import has created the version, so nobody needs this upload. Ignore the
			// error, because the upload may be gone already.
			_ = ns.AbortUpload(ctx, c.bkt.ID, c.key, id)
		}
	}
	if err != nil {
		const namesVersion = false
		return c.explainBadPart(ctx, ns, id, parts, missingKey(err, namesVersion))
	}
	g.wakeJobs(r.Notes, r.Bucket, r.Key)
	c.record.size = e.Size
	c.writtenVersionHeaders(&e)
	c.completedHeaders(&e)
	result := s3.CompleteResult{
		Location: c.objectURL(), Bucket: c.bucket, Key: c.key, ETag: e.ETag,
		Checksum: namedChecksum(e.Checksum, int(e.PartCount)), ChecksumType: checksumType(e.Checksum),
	}
	return c.replyXML(result.Write)
}

// explainBadPart adds the number and the ETag of the wrong part to the error in the parameter
// "refused", if that is InvalidPart or EntityTooSmall. Name servers do not say which part is wrong,
// so explainBadPart compares the parts that the client has asked for with the uploaded ones. It
// returns the error unchanged if that has another code, or if the parts cannot be read.
func (c *call) explainBadPart(
	ctx context.Context, ns cluster.Keys, id cluster.UploadID, asked []cluster.CompletePart, refused error,
) error {
	e := errorFor(refused)
	if e != s3.ErrInvalidPart && e != s3.ErrEntityTooSmall {
		return refused
	}
	const defaultLimit = 0 // the name server chooses the size of its pages
	// page has some of the uploaded parts. Like the slice "asked", it is sorted by number.
	var page []cluster.Part
	more := true
	for i := range asked {
		want := &asked[i]
		pastPage := len(page) == 0 || page[len(page)-1].Number < want.Number
		if more && pastPage {
			var err error
			page, more, err = ns.ListParts(ctx, c.bkt.ID, c.key, id, want.Number-1, defaultLimit)
			if err != nil {
				return refused
			}
		}
		var p cluster.Part
		at, there := slices.BinarySearchFunc(page, want.Number,
			func(p cluster.Part, number int32) int { return cmp.Compare(p.Number, number) })
		if there {
			p = page[at]
		}
		same := there && p.ETag == want.ETag && fitsChecksum(want.Checksum, p.Checksum)
		number := s3.Detail{Name: "PartNumber", Value: strconv.Itoa(int(want.Number))}
		etag := s3.Detail{Name: "ETag", Value: want.ETag}
		switch {
		case e == s3.ErrInvalidPart && !same:
			return s3.Explain(refused, s3.Detail{Name: "UploadId", Value: id.String()}, number, etag)
		case e == s3.ErrEntityTooSmall && same && p.Size < cluster.MinPartBytes:
			return s3.Explain(
				refused,
				append(s3.Sizes("ProposedSize", p.Size, "MinSizeAllowed", cluster.MinPartBytes), number, etag)...)
		}
	}
	return refused
}

// fitsChecksum reports whether the checksum that a client has sent for a part is the stored one. A
// client need not send any.
func fitsChecksum(sent, stored cluster.Checksum) bool {
	if sent.Algorithm == cluster.ChecksumNone {
		return true
	}
	return sent.Algorithm == stored.Algorithm && bytes.Equal(sent.Value, stored.Value)
}

// objectURL returns the URL of the request's object, in path style or virtual-host style as the
// request is.
func (c *call) objectURL() string {
	scheme := "http://"
	if c.r.TLS != nil {
		scheme = "https://"
	}
	if c.hosted != "" {
		return scheme + c.r.Host + "/" + s3.URLEncode(c.key)
	}
	return scheme + c.r.Host + "/" + c.bucket + "/" + s3.URLEncode(c.key)
}

// completedParts checks and converts the parts that the document of a CompleteMultipartUpload
// lists. It also returns the ETag of the object.
func completedParts(doc *s3.CompleteMultipartUpload) ([]cluster.CompletePart, string, error) {
	if len(doc.Parts) == 0 || len(doc.Parts) > cluster.MaxParts {
		return nil, "", s3.ErrMalformedXML
	}
	parts := make([]cluster.CompletePart, len(doc.Parts))
	etags := make([]string, len(doc.Parts))
	for i := range doc.Parts {
		p := &doc.Parts[i]
		if p.PartNumber < 1 || p.PartNumber > cluster.MaxParts {
			return nil, "", invalidArgument("Part number must be an integer between 1 and 10000, inclusive")
		}
		if i > 0 && p.PartNumber <= doc.Parts[i-1].PartNumber {
			return nil, "", s3.ErrInvalidPartOrder
		}
		etags[i] = s3.TrimETag(p.ETag)
		sum, err := p.Checksum()
		if err != nil {
			return nil, "", err
		}
		parts[i] = cluster.CompletePart{Number: p.PartNumber, ETag: etags[i], Checksum: content.ChecksumOf(sum)}
	}
	etag, err := s3.MultipartETag(etags)
	return parts, etag, err
}

// abortMultipartUpload answers AbortMultipartUpload.
func (g *Gateway) abortMultipartUpload(c *call) error {
	id, err := cluster.ParseUploadID(c.query.get("uploadId"))
	if err != nil {
		return err
	}
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	if err := c.checkUpload(ctx, ns, id); err != nil {
		return err
	}
	if err := ns.AbortUpload(ctx, c.bkt.ID, c.key, id); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// listParts answers ListParts.
func (g *Gateway) listParts(c *call) error {
	id, err := cluster.ParseUploadID(c.query.get("uploadId"))
	if err != nil {
		return err
	}
	result := s3.ListPartsResult{Bucket: c.bucket, Key: c.key, UploadID: id.String()}
	result.URLEncode, err = c.query.encodingURL()
	if err != nil {
		return err
	}
	const maxParts = 1000 // both the default and the limit
	result.MaxParts, err = c.query.count("max-parts", maxParts, maxParts)
	if err != nil {
		return err
	}
	if v := c.query.get("part-number-marker"); v != "" {
		const bits = 31 // the number must fit into an int32
		n, err := strconv.ParseUint(v, 10, bits)
		if err != nil {
			return badArgument(
				"part-number-marker", v, "Argument part-number-marker must be an integer between 0 and 2147483647")
		}
		result.Marker = int32(n)
	}

	// Describe the upload.
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx := c.r.Context()
	if err := c.checkUpload(ctx, ns, id); err != nil {
		return err
	}
	u, err := ns.GetUpload(ctx, c.bkt.ID, c.key, id)
	if err != nil {
		return err
	}
	showsChecksums, err := c.seesPartChecksums(&u)
	if err != nil {
		return err
	}
	result.Initiator = c.shownUser(u.Owner)
	result.Owner = c.shownUser(c.ownerOf(u.Template.Owner, u.Initiated))
	c.abortHeaders(&u)
	result.StorageClass = storageClass(u.Template.StorageClass)
	result.Algorithm = algorithmName(u.Template.Checksum.Algorithm)
	result.ChecksumType = checksumType(u.Template.Checksum)

	// Add one page of the upload's parts to the result.
	if result.MaxParts > 0 {
		// Account for the memory of the page before reading it.
		if err := c.keepPage(result.MaxParts); err != nil {
			return err
		}
		parts, more, err := ns.ListParts(ctx, c.bkt.ID, c.key, id, result.Marker, result.MaxParts)
		if err != nil {
			return err
		}
		result.Truncated = more
		result.Parts = make([]s3.ListedPart, len(parts))
		for i := range parts {
			p := &parts[i]
			result.Parts[i] = s3.ListedPart{Number: p.Number, Modified: p.Modified, ETag: p.ETag, Size: p.Size}
			if showsChecksums {
				const noParts = 0 // the checksum of a single part is never composite
				result.Parts[i].Checksum = namedChecksum(p.Checksum, noParts)
			}
			result.NextMarker = p.Number
		}
	}
	return c.replyXML(result.Write)
}
