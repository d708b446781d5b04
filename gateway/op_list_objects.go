package gateway

import (
	"encoding/base64"
	"log/slog"
	"slices"
	"strings"
	"time"

	"ostor/gateway/internal/listing"
	"ostor/gateway/internal/pages"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// listObjects answers ListObjects and ListObjectsV2.
func (g *Gateway) listObjects(c *call) error {
	if c.wantsPage() {
		return g.listPage(c)
	}
	q := c.query

	// Refuse the sub-resources of a bucket that only MinIO has. Their clients would otherwise get a
	// listing, and misread it.
	if i := slices.IndexFunc(foreignReads, q.has); i >= 0 {
		return notImplemented("MinIO's sub-resource " + foreignReads[i])
	}

	// Read the parameters. Most of them are repeated at the head of the reply.
	head := s3.ListHead{
		Bucket: c.bucket, Prefix: q.get("prefix"), Delimiter: q.get("delimiter"),
		V2: q.get("list-type") == "2", // Amazon answers every other value with version 1
	}
	var err error
	head.URLEncode, err = q.encodingURL()
	if err != nil {
		return err
	}
	head.MaxKeys, err = q.count("max-keys", listing.MaxItems, listing.MaxItems)
	if err != nil {
		return err
	}
	if v := c.header("X-Amz-Optional-Object-Attributes"); v != "" && v != "RestoreStatus" {
		// RestoreStatus is accepted and never shown, because no object is archived.
		return badArgument("x-amz-optional-object-attributes", v, "The only optional attribute is RestoreStatus.")
	}
	var after string // the listing begins after this name
	withOwner := true
	if head.V2 {
		head.StartAfter = q.get("start-after")
		head.Token = q.get("continuation-token")
		after = head.StartAfter
		head.HasToken = q.has("continuation-token")
		if head.Token != "" { // an empty token starts from the beginning
			after, err = decodeToken(head.Token)
			if err != nil {
				return err
			}
		}
		withOwner = strings.EqualFold(q.get("fetch-owner"), "true")
	} else {
		head.Marker = q.get("marker")
		after = head.Marker
	}

	// Account for the memory of the page, fetch it, and say where the next one begins.
	if err := c.keepPage(head.MaxKeys); err != nil {
		return err
	}
	var page listing.Page
	if head.MaxKeys > 0 {
		page, err = c.pageOfKeys(cluster.ListRequest{
			Bucket: c.bkt.ID, Prefix: head.Prefix, Delimiter: head.Delimiter, After: after, Limit: head.MaxKeys,
		})
		if err != nil {
			return err
		}
	}
	head.Truncated = page.More
	head.KeyCount = len(page.Entries) + len(page.Prefixes)
	switch {
	case page.More && head.V2:
		head.NextToken = encodeToken(page.Last)
	case page.More:
		// As in S3, leave NextMarker out if clients can take the last key as the next marker.
		n := len(page.Entries)
		endsWithKey := n > 0 && page.Entries[n-1].Key == page.Last
		if head.Delimiter != "" || !endsWithKey {
			head.NextMarker = page.Last
		}
	}
	c.showRegion()
	details, err := c.detailsOfPage(page.Entries)
	if err != nil {
		return err
	}

	// Write the reply.
	return c.replyXML(func(x *s3.XML) {
		head.Begin(x)
		var o s3.ListedObject
		var owner s3.Owner
		var ownerID cluster.UserID
		for i, e := range page.Entries {
			o = s3.ListedObject{
				Key: e.Key, Modified: e.Modified, ETag: e.ETag, Size: e.Size,
				StorageClass: storageClass(e.StorageClass), Details: details.at(i),
			}
			if e.Checksum.Algorithm != cluster.ChecksumNone {
				o.Checksum = algorithmName(e.Checksum.Algorithm)
				o.ChecksumType = checksumType(e.Checksum)
			}
			if withOwner {
				// Most objects have the same owner, so describe an owner only when it changes.
				if id := c.ownerOf(e.Owner, e.Begun()); owner.ID == "" || ownerID != id {
					ownerID = id
					owner = c.shownUser(id)
				}
				o.Owner = &owner
			}
			x.Object(&o, head.URLEncode)
		}
		for _, p := range page.Prefixes {
			x.CommonPrefix(p, head.URLEncode)
		}
		x.Close("ListBucketResult")
	})
}

// listingBudget returns the time budget of a listing that begins now. The budget bounds how long
// the listing may skip what it does not show. Between its steps, the listing lets the requests of
// other tenants run.
func (c *call) listingBudget() listing.Budget {
	begin := c.g.clock()
	heldBefore, _ := c.admission.held.Total()
	return listing.Budget{
		Spent: func() time.Duration {
			// Leave out the time for which the request was held, for example while a name server
			// moved.
			held, _ := c.admission.held.Total()
			return c.g.clock().Sub(begin) - (held - heldBefore)
		},
		Yield: func() error { return c.slowWhenBusy(c.admission.permit.Yield(c.r.Context())) },
	}
}

// pageOfKeys returns one page of a listing of the request's bucket.
func (c *call) pageOfKeys(r cluster.ListRequest) (listing.Page, error) {
	page, err := listing.Objects(c.r.Context(), c.g.topology, r, c.listingBudget())
	if err == nil && page.More && page.Empty() {
		c.g.log.Warn("a page of a listing is empty because of delete markers, and some clients stop there",
			slog.String(logkey.RequestID, c.id), slog.String(logkey.Bucket, c.bucket), slog.String("prefix", r.Prefix))
	}
	return page, err
}

// wantsPage reports whether a ListObjects request comes from a browser, which gets the listing of a
// public bucket as a web page. SDKs and curl accept any type (*/*) and get XML. So do signed
// requests, and requests with list-type or encoding-type, because only programs send them.
//
// Each link of the page repeats prefix, marker and delimiter, so none of these may be longer than a
// key. A request with a longer one gets XML.
func (c *call) wantsPage() bool {
	if c.query.has("list-type") || !c.who.anonymous || c.query.has("encoding-type") {
		return false
	}
	for _, name := range []string{"prefix", "marker", "delimiter"} {
		if len(c.query.get(name)) > s3.MaxKeyBytes {
			return false
		}
	}
	return pages.Wanted(c.r.Header["Accept"])
}

// listPage answers ListObjects with a web page that shows one directory, from the marker on. The
// delimiter is a slash unless the URL has another one.
func (g *Gateway) listPage(c *call) (err error) {
	q := c.query
	page := pages.Listing{
		Bucket: c.bucket, Hosted: c.hosted != "", HasDelimiter: q.has("delimiter"), HasLimit: q.has("max-keys"),
		Request: cluster.ListRequest{Bucket: c.bkt.ID, Prefix: q.get("prefix"), Delimiter: "/", After: q.get("marker")},
	}
	r := &page.Request
	if page.HasDelimiter {
		r.Delimiter = q.get("delimiter")
	}
	r.Limit, err = q.count("max-keys", listing.MaxItems, listing.MaxItems)
	if err != nil {
		return err
	}
	if r.Limit > 0 {
		if err := c.keepPage(r.Limit); err != nil {
			return err
		}
		page.Found, err = c.pageOfKeys(*r)
		if err != nil {
			return err
		}
	}
	h := c.w.Header()
	// The reply depends on Accept. Copy Vary before adding to it, because replies share its value.
	h["Vary"] = append(append([]string(nil), h["Vary"]...), "Accept")
	h["Content-Security-Policy"] = pages.Policy
	c.set("Content-Type", pages.ContentType)
	return page.Write(c.w)
}

// tokenVersion is the first byte of a continuation token. The last returned name follows, and the
// whole token is encoded in base64. So the server keeps no state for a token.
const tokenVersion = '1'

// encodeToken returns the continuation token for a page. The parameter "last" is the name with
// which the page ends.
func encodeToken(last string) string {
	return base64.RawURLEncoding.EncodeToString(append([]byte{tokenVersion}, last...))
}

// decodeToken returns the name after which the page of a continuation token begins.
func decodeToken(token string) (string, error) {
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(b) < 2 || b[0] != tokenVersion { // a token has its version byte and a name
		return "", badArgument("continuation-token", token, "The continuation token provided is incorrect")
	}
	return string(b[1:]), nil
}
