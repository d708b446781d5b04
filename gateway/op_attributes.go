package gateway

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// getObjectAttributes answers GetObjectAttributes. x-amz-object-attributes selects the elements of
// the reply. Besides its own action, the caller needs the right to read the object.
func (g *Gateway) getObjectAttributes(c *call) error {
	// Decide about reading the object. If that depends on its ACL, checkObject finishes the
	// decision.
	t := c.target()
	read, err := c.decide(&t, readObject)
	if err != nil {
		return err
	}
	if read.Effect == access.Denied {
		return c.refuse(&t, readObject, read)
	}

	// Read which attributes the request asks for, and which page of the parts.
	asked := map[string]bool{}
	for _, v := range c.r.Header["X-Amz-Object-Attributes"] {
		for name := range strings.SplitSeq(v, ",") {
			name = strings.TrimSpace(name)
			switch name {
			case "ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize":
				asked[name] = true
			default:
				return badArgument("x-amz-object-attributes", name, "Invalid attribute name specified.")
			}
		}
	}
	if len(asked) == 0 {
		return invalidArgument(
			"The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty.")
	}
	const maxParts = 1000
	const bits = 31 // the numbers must fit into an int32
	parts := s3.AttributeParts{MaxParts: maxParts}
	if v := c.header("X-Amz-Max-Parts"); v != "" {
		n, err := strconv.ParseUint(v, 10, bits)
		if err != nil {
			return badArgument("x-amz-max-parts", v, "x-amz-max-parts must be an integer between 0 and 2147483647")
		}
		parts.MaxParts = min(int(n), maxParts)
	}
	if v := c.header("X-Amz-Part-Number-Marker"); v != "" {
		n, err := strconv.ParseUint(v, 10, bits)
		if err != nil {
			return badArgument("x-amz-part-number-marker", v,
				"x-amz-part-number-marker must be an integer between 0 and 2147483647")
		}
		parts.Marker = int32(n)
	}

	// Look up the object, and check all that depends on it.
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	if err := c.checkObject(&t, readObject, read, &e); err != nil {
		return err
	}
	// The key is not needed, but an object with SSE-C shows its attributes only to a request with
	// the right key.
	if _, err := c.encryptionOf(c.bkt.ID, &e, &objectkey.ObjectHeaders); err != nil {
		return err
	}
	if err := c.readConditions(&e); err != nil {
		return err
	}

	// Reply with the attributes that were asked for.
	var result s3.ObjectAttributes
	if asked["ETag"] {
		result.ETag = e.ETag
	}
	if asked["Checksum"] {
		result.Checksum = namedChecksum(e.Checksum, int(e.PartCount))
		result.ChecksumType = checksumType(e.Checksum)
	}
	if asked["StorageClass"] {
		result.StorageClass = storageClass(e.StorageClass)
	}
	if asked["ObjectSize"] {
		result.Size = &e.Size
	}
	if asked["ObjectParts"] && e.PartCount > 0 {
		if err := g.attributeParts(c.r.Context(), c, &e, &parts); err != nil {
			return err
		}
		result.Parts = &parts
	}
	c.set("Last-Modified", lastModified(e.Modified))
	c.versionHeader(&e)
	return c.replyXML(result.Write)
}

// attributeParts fills out with one page of the parts of an object: up to out.MaxParts parts whose
// numbers are above out.Marker.
func (g *Gateway) attributeParts(ctx context.Context, c *call, e *cluster.Entry, out *s3.AttributeParts) error {
	out.Count = int(e.PartCount)
	out.NextMarker = out.Marker
	ns, err := c.nameServer()
	if err != nil {
		return err
	}

	// The name server finds parts by offset and not by number. So read from the first part on, and
	// skip the parts up to the marker.
	const defaultLimit = 0 // the name server chooses the size of its pages
	var offset int64
	for seen := int32(0); seen < e.PartCount; {
		page, err := ns.Parts(ctx, c.bkt.ID, e.Key, e.Table, offset, defaultLimit)
		if err != nil || len(page) == 0 {
			return err
		}
		for i := range page {
			p := &page[i]
			offset = p.Offset + p.Size
			seen++
			if p.Number <= out.Marker {
				continue
			}
			if len(out.Parts) == out.MaxParts {
				// As in other listings, a request for 0 parts gets a page that does not count as
				// truncated.
				out.Truncated = out.MaxParts > 0
				return nil
			}
			const noParts = 0 // the checksum of a single part is never composite
			part := s3.ListedPart{Number: p.Number, Size: p.Size, Checksum: namedChecksum(p.Checksum, noParts)}
			out.Parts = append(out.Parts, part)
			out.NextMarker = p.Number
		}
		if offset >= e.Size {
			return nil
		}
	}
	return nil
}

const (
	payerOwner     = "BucketOwner"
	payerRequester = "Requester"
)

// putBucketRequestPayment answers PutBucketRequestPayment. confirmPayer applies the setting.
func (g *Gateway) putBucketRequestPayment(c *call) error {
	var doc s3.RequestPaymentConfiguration
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	switch doc.Payer {
	case payerOwner: // this is the default, so remove the attribute
		return g.setBucketAttr(c, cluster.AttrPayer, nil, http.StatusOK)
	case payerRequester:
		return g.setBucketAttr(c, cluster.AttrPayer, access.EncodeRequesterPays(), http.StatusOK)
	}
	return s3.ErrMalformedXML
}

// getBucketRequestPayment answers GetBucketRequestPayment.
func (g *Gateway) getBucketRequestPayment(c *call) error {
	payer := payerOwner
	if c.settings.RequesterPays {
		payer = payerRequester
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteRequestPayment(x, payer) })
}
