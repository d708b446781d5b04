package s3api

import (
	"context"
	"maps"
	"net/http"
	"time"

	"ostor/gateway/s3"
)

// Object names an object, or one of its versions.
type Object struct {
	Bucket  string `xml:"-"`
	Key     string
	Version string `xml:"VersionId,omitempty"` // "" for the current version
}

// request returns a request for an operation on the object, with a copy of the headers in h.
func (o Object) request(operation, method string, h http.Header) *request {
	q := &request{operation: operation, method: method, bucket: o.Bucket, key: &o.Key,
		query: Params("versionId", o.Version), header: http.Header{}}
	maps.Copy(q.header, h)
	return q
}

// with adds a sub-resource, such as ?acl.
func (q *request) with(subresource string) *request {
	q.query.Set(subresource, "")
	return q
}

// withDocument adds an XML body with its checksum.
func (q *request) withDocument(root string, document any) *request {
	q.root = root
	q.document = document
	q.checksum = true
	return q
}

// withSource adds the source of a copy.
func (q *request) withSource(from Object) *request {
	source := from.Bucket + "/" + s3.URLEncode(from.Key)
	if from.Version != "" {
		source += "?versionId=" + s3.URLEncode(from.Version)
	}
	q.header.Set("X-Amz-Copy-Source", source)
	return q
}

// GetObject returns the content of an object in memory. For a large object, set the header Range in
// h.
func (c *Client) GetObject(ctx context.Context, o Object, h http.Header) ([]byte, error) {
	got, err := c.send(ctx, o.request("GetObject", http.MethodGet, h))
	return got.body, err
}

// PutObject stores an object.
func (c *Client) PutObject(ctx context.Context, o Object, content []byte, h http.Header) error {
	q := o.request("PutObject", http.MethodPut, h)
	q.body = content
	if q.header.Get("Content-Type") == "" {
		q.header.Set("Content-Type", "application/octet-stream")
	}
	return c.call(ctx, q, nil)
}

// confirmation is the reply to a write that can still fail after the status 200. Callers decode it
// only to make sure that a reply which has broken off does not count as a success.
type confirmation struct{ ETag string }

// CopyObject copies an object of up to 5 GiB.
func (c *Client) CopyObject(ctx context.Context, from, to Object, h http.Header) error {
	return c.call(ctx, to.request("CopyObject", http.MethodPut, h).withSource(from), &confirmation{})
}

// GetObjectACL returns the owner and the grants of an object.
func (c *Client) GetObjectACL(ctx context.Context, o Object) (ACL, error) {
	var out ACL
	err := c.call(ctx, o.request("GetObjectAcl", http.MethodGet, nil).with("acl"), &out)
	return out, err
}

// GetObjectTagging returns the tags of an object.
func (c *Client) GetObjectTagging(ctx context.Context, o Object) ([]s3.Tag, error) {
	var out TagSet
	err := c.call(ctx, o.request("GetObjectTagging", http.MethodGet, nil).with("tagging"), &out)
	return out.Tags, err
}

// PutObjectTagging replaces the tags of an object.
func (c *Client) PutObjectTagging(ctx context.Context, o Object, tags []s3.Tag) error {
	q := o.request("PutObjectTagging", http.MethodPut, nil).with("tagging")
	return c.call(ctx, q.withDocument("Tagging", TagSet{tags}), nil)
}

// Retention protects a version against deletion.
type Retention struct {
	Mode  string    `xml:",omitempty"`
	Until time.Time `xml:"RetainUntilDate"`
}

// PutObjectRetention sets the retention of an object.
func (c *Client) PutObjectRetention(ctx context.Context, o Object, r Retention) error {
	q := o.request("PutObjectRetention", http.MethodPut, nil).with("retention")
	return c.call(ctx, q.withDocument("Retention", r), nil)
}

// PutObjectLegalHold sets or removes the legal hold of an object.
func (c *Client) PutObjectLegalHold(ctx context.Context, o Object, on bool) error {
	hold := s3.LegalHold{Status: "OFF"}
	if on {
		hold.Status = "ON"
	}
	q := o.request("PutObjectLegalHold", http.MethodPut, nil).with("legal-hold")
	return c.call(ctx, q.withDocument("LegalHold", hold), nil)
}
