package s3api

import (
	"context"
	"net/http"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
)

// Setting is a sub-resource of a bucket, whose XML document is a T.
type Setting[T any] struct {
	client      *Client
	bucket      string
	subresource string
	name        string // the name of the setting's S3 operations, without Get or Put
	root        string // the root element of the setting's XML document
}

// Versioning returns the setting that says whether a bucket keeps old versions. This setting cannot
// be deleted.
func (c *Client) Versioning(bucket string) Setting[s3.VersioningConfiguration] {
	return Setting[s3.VersioningConfiguration]{c, bucket, "versioning", "BucketVersioning", "VersioningConfiguration"}
}

// Lock returns the setting for the object lock of a bucket. This setting cannot be deleted.
func (c *Client) Lock(bucket string) Setting[Lock] {
	return Setting[Lock]{c, bucket, "object-lock", "ObjectLockConfiguration", "ObjectLockConfiguration"}
}

// Notifications returns the setting that says where the events of a bucket go. Putting an empty
// document removes all rules.
func (c *Client) Notifications(bucket string) Setting[Notifications] {
	return Setting[Notifications]{c, bucket, "notification", "BucketNotificationConfiguration",
		"NotificationConfiguration"}
}

// Encryption returns the setting for the default encryption of a bucket.
func (c *Client) Encryption(bucket string) Setting[Encryption] {
	return Setting[Encryption]{c, bucket, "encryption", "BucketEncryption", "ServerSideEncryptionConfiguration"}
}

// PublicAccessBlock returns the setting that keeps the policy and the ACLs of a bucket from making
// it public.
func (c *Client) PublicAccessBlock(bucket string) Setting[s3.PublicAccessBlock] {
	return Setting[s3.PublicAccessBlock]{c, bucket, "publicAccessBlock", "PublicAccessBlock",
		"PublicAccessBlockConfiguration"}
}

// Lifecycle returns the setting with the lifecycle rules of a bucket.
func (c *Client) Lifecycle(bucket string) Setting[lifecycle.Configuration] {
	return Setting[lifecycle.Configuration]{c, bucket, "lifecycle", "BucketLifecycleConfiguration",
		"LifecycleConfiguration"}
}

// CORS returns the setting with the CORS rules of a bucket.
func (c *Client) CORS(bucket string) Setting[s3.CORSConfiguration] {
	return Setting[s3.CORSConfiguration]{c, bucket, "cors", "BucketCors", "CORSConfiguration"}
}

// Tags returns the setting with the tags of a bucket.
func (c *Client) Tags(bucket string) Setting[TagSet] {
	return Setting[TagSet]{c, bucket, "tagging", "BucketTagging", "Tagging"}
}

// Get reads the setting.
func (s Setting[T]) Get(ctx context.Context) (T, error) {
	var out T
	err := s.client.call(ctx, bucketRequest("Get"+s.name, http.MethodGet, s.bucket).with(s.subresource), &out)
	return out, err
}

// Put replaces the setting.
func (s Setting[T]) Put(ctx context.Context, document T) error {
	q := bucketRequest("Put"+s.name, http.MethodPut, s.bucket).with(s.subresource)
	return s.client.call(ctx, q.withDocument(s.root, document), nil)
}

// Delete removes the setting.
func (s Setting[T]) Delete(ctx context.Context) error {
	// The name of the operation lacks the suffix, as in DeleteBucketLifecycle.
	operation := "Delete" + strings.TrimSuffix(s.name, "Configuration")
	return s.client.call(ctx, bucketRequest(operation, http.MethodDelete, s.bucket).with(s.subresource), nil)
}
