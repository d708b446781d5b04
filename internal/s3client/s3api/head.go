package s3api

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Head describes a version of an object.
type Head struct {
	Size     int64
	ETag     string // with its quotes
	Modified time.Time
	Version  string

	Content  http.Header       // the ContentHeaders and Expires, as far as the object has them
	Metadata map[string]string // by name in lower case, without MetadataPrefix
	HasTags  bool              // the object has tags, and the caller may read them
	Redirect string            // where a website sends visitors of the object

	StorageClass      string
	Restore           string
	ReplicationStatus string

	Encryption  string // the algorithm, if the server manages the key
	KMSKey      string
	BucketKey   string // "true", "false" or ""
	CustomerKey bool   // the object is encrypted with SSE-C

	Retention *Retention // nil if the version has no retention
	LegalHold string     // "ON", "OFF" or ""
}

// ContentHeaders describe the content of an object, and are stored with it.
var ContentHeaders = []string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding",
	"Content-Language"}

// Requests set the properties of an object with these headers, and replies show them there.
const (
	MetadataPrefix     = "X-Amz-Meta-"
	RedirectHeader     = "X-Amz-Website-Redirect-Location"
	StorageClassHeader = "X-Amz-Storage-Class"
	EncryptionHeader   = "X-Amz-Server-Side-Encryption"
	KMSKeyHeader       = "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"
	BucketKeyHeader    = "X-Amz-Server-Side-Encryption-Bucket-Key-Enabled"
)

// HeadObject describes an object.
func (c *Client) HeadObject(ctx context.Context, o Object) (*Head, error) {
	return c.head(ctx, o.request("HeadObject", http.MethodHead, nil))
}

// HeadPart describes an object, with the size of one of its parts.
func (c *Client) HeadPart(ctx context.Context, o Object, number int32, h http.Header) (*Head, error) {
	return c.head(ctx, o.request("HeadObject", http.MethodHead, h).withPart(number))
}

// head sends a request, and returns the object's properties from the headers of the reply.
func (c *Client) head(ctx context.Context, q *request) (*Head, error) {
	got, err := c.send(ctx, q)
	if err != nil {
		return nil, err
	}
	head, err := parseHead(got.header)
	if err != nil {
		return nil, fmt.Errorf("%s: read the reply: %w", q.operation, err)
	}
	return head, nil
}

// parseHead reads the properties of an object from the headers of a reply.
func parseHead(h http.Header) (*Head, error) {
	get := func(name string) string { return strings.TrimSpace(h.Get(name)) }
	size, err := strconv.ParseInt(get("Content-Length"), 10, 64)
	if err != nil {
		return nil, err
	}
	modified, err := http.ParseTime(get("Last-Modified"))
	if err != nil {
		return nil, err
	}
	tags := get("X-Amz-Tagging-Count")
	head := &Head{
		Size:              size,
		ETag:              get("Etag"),
		Modified:          modified,
		Version:           get("X-Amz-Version-Id"),
		Content:           http.Header{},
		Metadata:          map[string]string{},
		HasTags:           tags != "" && tags != "0",
		Redirect:          get(RedirectHeader),
		StorageClass:      get(StorageClassHeader),
		Restore:           get("X-Amz-Restore"),
		ReplicationStatus: get("X-Amz-Replication-Status"),
		Encryption:        get(EncryptionHeader),
		KMSKey:            get(KMSKeyHeader),
		BucketKey:         get(BucketKeyHeader),
		CustomerKey:       get("X-Amz-Server-Side-Encryption-Customer-Algorithm") != "",
		LegalHold:         get("X-Amz-Object-Lock-Legal-Hold"),
	}
	for _, name := range append([]string{"Expires"}, ContentHeaders...) {
		if len(h[name]) > 0 {
			head.Content.Set(name, get(name))
		}
	}
	for name := range h {
		// Compare in lower case, because net/http does not canonicalize a name with unusual
		// characters.
		if own, ok := strings.CutPrefix(strings.ToLower(name), "x-amz-meta-"); ok {
			head.Metadata[own] = get(name)
		}
	}
	if date := get("X-Amz-Object-Lock-Retain-Until-Date"); date != "" {
		until, err := time.Parse(time.RFC3339, date)
		if err != nil {
			return nil, err
		}
		head.Retention = &Retention{get("X-Amz-Object-Lock-Mode"), until}
	}
	return head, nil
}

// Storage returns the headers that give a copy the same storage class and encryption. Without them,
// S3 takes both from the bucket.
func (h *Head) Storage() http.Header {
	return Headers(StorageClassHeader, h.StorageClass, EncryptionHeader, h.Encryption, KMSKeyHeader, h.KMSKey,
		BucketKeyHeader, h.BucketKey)
}
