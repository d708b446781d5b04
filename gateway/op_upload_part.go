package gateway

import (
	"net/http"

	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// uploadPart answers UploadPart.
func (g *Gateway) uploadPart(c *call) error {
	id, number, err := c.uploadAndPart()
	if err != nil {
		return err
	}
	if c.lacksLength() {
		return s3.ErrMissingContentLength
	}
	body, err := c.openBody(cluster.MaxPutBytes)
	if err != nil {
		return err
	}
	const newObjects = 0 // a part is no object of its own
	if err := c.reserveQuota(body.Size(), newObjects); err != nil {
		return err
	}

	// Store the bytes, and add the part to the upload.
	to, encryption, checksum, err := c.partTarget(id, number)
	if err != nil {
		return err
	}
	if err := c.computePartChecksum(body, checksum); err != nil {
		return err
	}
	kept, err := c.storeBody(to, body)
	if err != nil {
		return err
	}
	p := cluster.Part{
		Number: number, Size: body.Size(), ETag: to.ETag.Of(body), Modified: g.modified(),
		Checksum: content.ChecksumOf(body.Checksum()),
	}
	if err := g.content.PutPart(c.r.Context(), to, id, p, kept); err != nil {
		return err
	}

	c.encryptionHeaders(encryption)
	c.set("ETag", s3.QuoteETag(p.ETag))
	if p.Checksum.Algorithm != cluster.ChecksumNone {
		const noParts = 0 // the checksum of a single part is never composite
		s := shownChecksum(p.Checksum)
		c.set(s.Algorithm.Header(), s.Text(noParts))
	}
	return c.replyEmpty(http.StatusOK)
}

// partTarget looks up an upload. It returns where the bytes of a part go, and the encryption key
// and checksum algorithm of the upload.
func (c *call) partTarget(id cluster.UploadID, number int32) (
	to content.Target, encryption *objectkey.Key, checksum cluster.Checksum, err error) {
	ns, err := c.nameServer()
	if err != nil {
		return to, nil, checksum, err
	}
	u, err := ns.GetUpload(c.r.Context(), c.bkt.ID, c.key, id)
	if err != nil {
		return to, nil, checksum, err
	}
	encryption, err = c.encryptionOfUpload(&u)
	if err != nil {
		return to, nil, checksum, err
	}
	to = c.contentTarget(ns, u.Template.StorageClass, encryption)
	to.Part = number
	return to, encryption, u.Template.Checksum, nil
}

// computePartChecksum makes the body of a part compute the kind of checksum that its upload has. An
// upload without an algorithm accepts parts with any checksum, and stores that checksum.
func (c *call) computePartChecksum(body *s3.Body, upload cluster.Checksum) error {
	if upload.Algorithm == cluster.ChecksumNone {
		return c.computeChecksum(body)
	}
	// Apply the algorithm in the header first, so that it is refused if it differs from the
	// upload's algorithm.
	if c.header("X-Amz-Checksum-Algorithm") != "" {
		if err := c.computeChecksum(body); err != nil {
			return err
		}
	}
	return body.Compute(s3.ChecksumAlgorithm(upload.Algorithm))
}

// uploadAndPart parses uploadId and partNumber.
func (c *call) uploadAndPart() (id cluster.UploadID, number int32, err error) {
	id, err = cluster.ParseUploadID(c.query.get("uploadId"))
	if err != nil {
		return id, 0, err
	}
	if c.query.has("versionId") {
		return id, 0, invalidArgument("This operation does not accept a version-id.")
	}
	v, ok := c.query.Lookup("partNumber")
	if !ok {
		return id, 0, invalidArgument("This operation does not accept a query-string without partNumber.")
	}
	number, err = parsePartNumber(v)
	return id, number, err
}
