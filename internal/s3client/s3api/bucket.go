package s3api

import (
	"context"
	"net/http"
	"net/url"

	"ostor/gateway/replication"
)

func bucketRequest(operation, method, bucket string) *request {
	return &request{operation: operation, method: method, bucket: bucket, query: url.Values{}, header: http.Header{}}
}

// CreateBucket creates a bucket. objectLock enables object lock, and with it versioning.
func (c *Client) CreateBucket(ctx context.Context, bucket string, objectLock bool) error {
	q := bucketRequest("CreateBucket", http.MethodPut, bucket)
	if objectLock {
		q.header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	return c.call(ctx, q, nil)
}

// HeadBucket returns nil if the bucket exists, and the caller may list it.
func (c *Client) HeadBucket(ctx context.Context, bucket string) error {
	return c.call(ctx, bucketRequest("HeadBucket", http.MethodHead, bucket), nil)
}

// DeleteBucket deletes an empty bucket.
func (c *Client) DeleteBucket(ctx context.Context, bucket string) error {
	return c.call(ctx, bucketRequest("DeleteBucket", http.MethodDelete, bucket), nil)
}

// GetBucketACL returns the owner and the grants of a bucket.
func (c *Client) GetBucketACL(ctx context.Context, bucket string) (ACL, error) {
	var out ACL
	err := c.call(ctx, bucketRequest("GetBucketAcl", http.MethodGet, bucket).with("acl"), &out)
	return out, err
}

// GetBucketPolicyStatus reports whether a bucket is public.
func (c *Client) GetBucketPolicyStatus(ctx context.Context, bucket string) (bool, error) {
	var out struct{ IsPublic bool }
	err := c.call(ctx, bucketRequest("GetBucketPolicyStatus", http.MethodGet, bucket).with("policyStatus"), &out)
	return out.IsPublic, err
}

// GetBucketPolicy returns the policy of a bucket.
func (c *Client) GetBucketPolicy(ctx context.Context, bucket string) (string, error) {
	got, err := c.send(ctx, bucketRequest("GetBucketPolicy", http.MethodGet, bucket).with("policy"))
	return string(got.body), err
}

// PutBucketPolicy replaces the policy of a bucket.
func (c *Client) PutBucketPolicy(ctx context.Context, bucket, policy string) error {
	q := bucketRequest("PutBucketPolicy", http.MethodPut, bucket).with("policy")
	q.header.Set("Content-Type", "text/plain")
	q.body = []byte(policy)
	q.checksum = true
	return c.call(ctx, q, nil)
}

// DeleteBucketPolicy removes the policy of a bucket.
func (c *Client) DeleteBucketPolicy(ctx context.Context, bucket string) error {
	return c.call(ctx, bucketRequest("DeleteBucketPolicy", http.MethodDelete, bucket).with("policy"), nil)
}

// GetBucketReplication returns the replication configuration of a bucket. It also succeeds for a
// bucket without rules.
func (c *Client) GetBucketReplication(ctx context.Context, bucket string) (Replication, error) {
	var out Replication
	q := bucketRequest("GetBucketReplication", http.MethodGet, bucket).with("replication")
	// This header asks ostor's gateway for the endpoints of destinations on other servers.
	q.header.Set(replication.ServersHeader, "true")
	got, err := c.send(ctx, q)
	if err != nil {
		return out, err
	}
	if err := q.decode(got, &out); err != nil {
		return out, err
	}
	out.Servers, err = url.ParseQuery(got.header.Get(replication.ServersHeader))
	return out, err
}

// PutBucketReplication replaces the replication rules of a bucket. The headers in h can name
// another server as the destination.
func (c *Client) PutBucketReplication(ctx context.Context, bucket string, r Replication, h http.Header) error {
	q := bucketRequest("PutBucketReplication", http.MethodPut, bucket).with("replication")
	q.header = h
	return c.call(ctx, q.withDocument("ReplicationConfiguration", r), nil)
}

// DeleteBucketReplication removes all rules of a bucket.
func (c *Client) DeleteBucketReplication(ctx context.Context, bucket string) error {
	return c.call(ctx, bucketRequest("DeleteBucketReplication", http.MethodDelete, bucket).with("replication"), nil)
}
