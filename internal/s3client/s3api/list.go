package s3api

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// ListedKey is a key in a listing. XML has no way to write some characters, so listings are
// requested with URL-encoded keys, which this type decodes.
type ListedKey string

// UnmarshalText decodes the key.
func (k *ListedKey) UnmarshalText(text []byte) error {
	key, err := url.QueryUnescape(string(text))
	*k = ListedKey(key)
	return err
}

// BucketPage is a page of the caller's buckets.
type BucketPage struct {
	Buckets []struct {
		Name    string
		Created time.Time `xml:"CreationDate"`
	} `xml:"Buckets>Bucket"`
	Next string `xml:"ContinuationToken"` // "" on the last page
}

// ListBuckets lists the buckets that begin with a prefix. token is "" for the first page, and
// otherwise the field Next of the previous page.
func (c *Client) ListBuckets(ctx context.Context, prefix, token string, limit int) (BucketPage, error) {
	var page BucketPage
	query := Params("prefix", prefix, "continuation-token", token, "max-buckets", strconv.Itoa(limit))
	const noBucket = ""
	err := c.Get(ctx, "ListBuckets", noBucket, query, &page)
	return page, err
}

// KeyRange selects a page of keys.
type KeyRange struct {
	Prefix string
	// The page begins after the key After. If Token is set, the page begins at that continuation
	// token instead.
	After, Token string
	Limit        int
}

// KeyPage is a page of keys. It can be empty although more keys follow.
type KeyPage struct {
	Keys        []ListedKey `xml:"Contents>Key"`
	IsTruncated bool
	Next        string `xml:"NextContinuationToken"`
}

// ListObjects lists keys, also those in subfolders.
func (c *Client) ListObjects(ctx context.Context, bucket string, r KeyRange) (KeyPage, error) {
	var page KeyPage
	query := Params("list-type", "2", "encoding-type", "url", "start-after", r.After, "continuation-token", r.Token,
		"max-keys", strconv.Itoa(r.Limit))
	query.Set("prefix", r.Prefix) // also an empty prefix, which Params would leave out
	err := c.Get(ctx, "ListObjectsV2", bucket, query, &page)
	return page, err
}

// VersionPage is a page of versions.
type VersionPage struct {
	Versions      []Version `xml:"Version"`
	DeleteMarkers []Version `xml:"DeleteMarker"`
	IsTruncated   bool
	NextKey       ListedKey `xml:"NextKeyMarker"`
}

// Version is a version or a delete marker in a listing.
type Version struct {
	Key      ListedKey
	ID       string    `xml:"VersionId"`
	Modified time.Time `xml:"LastModified"`
	Size     int64
	IsLatest bool
}

// ListObjectVersions returns the first page of the versions below a prefix. A limit of 0 means the
// server's default.
func (c *Client) ListObjectVersions(ctx context.Context, bucket, prefix string, limit int) (VersionPage, error) {
	var page VersionPage
	query := Params("encoding-type", "url", "prefix", prefix)
	query.Set("versions", "")
	if limit > 0 {
		query.Set("max-keys", strconv.Itoa(limit))
	}
	err := c.Get(ctx, "ListObjectVersions", bucket, query, &page)
	return page, err
}

// UploadPage is a page of unfinished uploads.
type UploadPage struct {
	Uploads []struct {
		Key       ListedKey
		ID        string `xml:"UploadId"`
		Initiated time.Time
	} `xml:"Upload"`
	IsTruncated bool
	NextKey     ListedKey `xml:"NextKeyMarker"`
	NextID      string    `xml:"NextUploadIdMarker"`
}

// ListMultipartUploads returns a page of the unfinished uploads in the bucket after.Bucket. The
// page begins behind the upload with after.Key and after.ID. For the first page, leave both empty.
func (c *Client) ListMultipartUploads(ctx context.Context, after Upload, limit int) (UploadPage, error) {
	var page UploadPage
	query := Params("encoding-type", "url", "key-marker", after.Key, "upload-id-marker", after.ID,
		"max-uploads", strconv.Itoa(limit))
	query.Set("uploads", "")
	err := c.Get(ctx, "ListMultipartUploads", after.Bucket, query, &page)
	return page, err
}
