package s3api

import (
	"context"
	"net/http"
	"strconv"

	"ostor/gateway/s3"
)

// Upload names a multipart upload.
type Upload struct{ Bucket, Key, ID string }

// request returns a request about the upload. It sends the upload id even if that is empty, because
// an abort without the id would delete the object.
func (u Upload) request(operation, method string, h http.Header) *request {
	q := Object{Bucket: u.Bucket, Key: u.Key}.request(operation, method, h)
	q.query.Set("uploadId", u.ID)
	return q
}

func (q *request) withPart(number int32) *request {
	q.query.Set("partNumber", strconv.Itoa(int(number)))
	return q
}

// Part is a part of an upload.
type Part struct {
	Number int32  `xml:"PartNumber" json:"number"`
	ETag   string `json:"etag"`
	Size   int64  `json:"size,omitempty"`
}

// CreateMultipartUpload begins an upload.
func (c *Client) CreateMultipartUpload(ctx context.Context, o Object, h http.Header) (Upload, error) {
	var out struct {
		ID string `xml:"UploadId"`
	}
	err := c.call(ctx, o.request("CreateMultipartUpload", http.MethodPost, h).with("uploads"), &out)
	return Upload{o.Bucket, o.Key, out.ID}, err
}

// UploadPartCopy makes a part from an object.
func (c *Client) UploadPartCopy(ctx context.Context, from Object, to Upload, number int32, h http.Header) error {
	q := to.request("UploadPartCopy", http.MethodPut, h).withPart(number).withSource(from)
	return c.call(ctx, q, &confirmation{})
}

// ListParts returns all parts of an upload.
func (c *Client) ListParts(ctx context.Context, u Upload) ([]Part, error) {
	var parts []Part
	q := u.request("ListParts", http.MethodGet, nil)
	for {
		var page struct {
			Parts       []Part `xml:"Part"`
			IsTruncated bool
			Next        string `xml:"NextPartNumberMarker"`
		}
		if err := c.call(ctx, q, &page); err != nil {
			return nil, err
		}
		parts = append(parts, page.Parts...)
		if !page.IsTruncated || page.Next == "" {
			return parts, nil
		}
		q.query.Set("part-number-marker", page.Next)
	}
}

// CompleteMultipartUpload joins parts to an object.
func (c *Client) CompleteMultipartUpload(ctx context.Context, u Upload, parts []Part, h http.Header) error {
	var list s3.CompleteMultipartUpload
	for _, p := range parts {
		list.Parts = append(list.Parts, s3.CompletedPart{PartNumber: p.Number, ETag: p.ETag})
	}
	q := u.request("CompleteMultipartUpload", http.MethodPost, h).withDocument(list.XMLRoot(), list)
	q.checksum = false // S3 would take a checksum of the body for that of the object
	// Decode the reply, so that a reply which has broken off does not count as a success.
	return c.call(ctx, q, &confirmation{})
}

// AbortMultipartUpload ends an upload, and drops its parts.
func (c *Client) AbortMultipartUpload(ctx context.Context, u Upload) error {
	return c.call(ctx, u.request("AbortMultipartUpload", http.MethodDelete, nil), nil)
}
