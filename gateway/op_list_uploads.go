package gateway

import (
	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// listMultipartUploads answers ListMultipartUploads.
func (g *Gateway) listMultipartUploads(c *call) error {
	q := c.query
	result := s3.ListUploadsResult{
		Bucket: c.bucket, KeyMarker: q.get("key-marker"), UploadIDMarker: q.get("upload-id-marker"),
		Prefix: q.get("prefix"), Delimiter: q.get("delimiter"),
	}
	var err error
	if result.URLEncode, err = q.encodingURL(); err != nil {
		return err
	}
	if result.MaxUploads, err = q.count("max-uploads", 1000, 1000); err != nil {
		return err
	}
	r := cluster.ListUploadsRequest{
		Bucket: c.bkt.ID, Prefix: result.Prefix, Delimiter: result.Delimiter, KeyMarker: result.KeyMarker,
		Limit: result.MaxUploads,
	}
	if v := result.UploadIDMarker; v != "" && result.KeyMarker != "" { // ignored without a key marker
		if r.UploadMarker, err = cluster.ParseUploadID(v); err != nil {
			return badArgument("upload-id-marker", v, "Invalid uploadId marker")
		}
	}
	if result.MaxUploads == 0 {
		return c.replyXML(result.Write)
	}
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
			Owner:        c.shownUser(c.settings.ObjectOwner(u.Template.Owner, u.Initiated)),
			StorageClass: storageClass(u.Template.StorageClass),
			Algorithm:    algorithmName(u.Template.Checksum.Algorithm),
			ChecksumType: checksumType(u.Template.Checksum),
		})
	}
	if page.More {
		result.Truncated, result.NextKeyMarker = true, page.Last
		if page.EndsWithUpload {
			result.NextUploadID = page.Uploads[len(page.Uploads)-1].ID.String()
		}
	} else if n := len(page.Uploads); n > 0 { // as S3 does: clients read the markers before IsTruncated
		result.NextKeyMarker, result.NextUploadID = page.Uploads[n-1].Key, page.Uploads[n-1].ID.String()
	}
	return c.replyXML(result.Write)
}
