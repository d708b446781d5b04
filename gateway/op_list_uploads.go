package gateway

import (
	"net/url"

	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// listMultipartUploads answers ListMultipartUploads.
func (g *Gateway) listMultipartUploads(c *call) error {
	q := c.query
	result := s3.ListUploadsResult{
		Bucket: c.bucket, KeyMarker: q.get("key-marker"), UploadIDMarker: q.get("upload-id-marker"),
		Prefix: q.get("prefix"), Delimiter: q.get("delimiter"),
	}
	var err error
	result.URLEncode, err = q.encodingURL()
	if err != nil {
		return err
	}
	const maxUploads = 1000 // both the default and the limit
	result.MaxUploads, err = q.count("max-uploads", maxUploads, maxUploads)
	if err != nil {
		return err
	}
	r := cluster.ListUploadsRequest{
		Bucket: c.bkt.ID, Prefix: result.Prefix, Delimiter: result.Delimiter, KeyMarker: result.KeyMarker,
		Limit: result.MaxUploads,
	}
	if v := result.UploadIDMarker; v != "" && result.KeyMarker != "" { // without a key marker, the id is ignored
		r.UploadMarker, err = c.uploadMarker(r.KeyMarker, v)
		if err != nil {
			return err
		}
	}
	if result.MaxUploads == 0 {
		return c.replyXML(result.Write)
	}

	// Account for the memory of the page, fetch it, and describe its uploads.
	if err := c.keepPage(r.Limit); err != nil {
		return err
	}
	page, err := listing.Uploads(c.r.Context(), g.topology, r)
	if err != nil {
		return err
	}
	result.Prefixes = page.Prefixes
	for _, u := range page.Uploads {
		result.Uploads = append(result.Uploads, s3.ListedUpload{
			Key: u.Key, UploadID: u.ID.String(), Initiated: u.Initiated,
			Initiator:    c.shownUser(u.Owner),
			Owner:        c.shownUser(c.ownerOf(u.Template.Owner, u.Initiated)),
			StorageClass: storageClass(u.Template.StorageClass),
			Algorithm:    algorithmName(u.Template.Checksum.Algorithm),
			ChecksumType: checksumType(u.Template.Checksum),
		})
	}

	// Say where the next page begins.
	if page.More {
		result.Truncated = true
		result.NextKeyMarker = page.Last
		if page.EndsWithUpload {
			result.NextUploadID = page.Uploads[len(page.Uploads)-1].ID.String()
		}
	} else if n := len(page.Uploads); n > 0 {
		// S3 sets the markers on the last page too, and clients read them before IsTruncated.
		last := page.Uploads[n-1]
		result.NextKeyMarker = last.Key
		result.NextUploadID = last.ID.String()
	}
	return c.replyXML(result.Write)
}

// uploadMarker parses upload-id-marker. As at Amazon, it must be the id of an upload of the given
// key. That upload may have ended, because clients abort the uploads of a page before they ask for
// the next.
func (c *call) uploadMarker(key, marker string) (cluster.UploadID, error) {
	invalid := badArgument("upload-id-marker", marker, "Invalid uploadId marker")
	id, err := cluster.ParseUploadID(marker)
	if err != nil {
		return id, invalid
	}
	// The upload id has a hint of the key that it belongs to, so most markers are accepted without
	// a call to the name server.
	if !id.SeemsOfOtherKey(key) {
		return id, nil
	}
	// Paginators send NextKeyMarker back as they got it, so the key may still be URL-encoded.
	decoded, err := url.QueryUnescape(key)
	if err == nil && c.query.has("encoding-type") && !id.SeemsOfOtherKey(decoded) {
		return id, nil
	}
	// SeemsOfOtherKey is only a hint, so ask the name server before refusing the marker.
	if s3.CheckKey(key) != nil {
		return id, invalid
	}
	ns, err := c.g.topology.KeysFor(c.bkt.ID, key)
	if err != nil {
		return id, err
	}
	_, err = ns.GetUpload(c.r.Context(), c.bkt.ID, key, id)
	if fault.KindOf(err) == fault.NoUpload {
		return id, invalid
	}
	return id, err
}
