package minioapi_test

import (
	"strings"
	"testing"
	"time"
)

// TestQuota checks that a quota from mc takes effect. Only the system account sets it, and of all
// customers only the bucket's owner reads it.
func TestQuota(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	ann := fill(root, "ann")
	bob := fill(root, "bob")
	const set, get = "PUT set-bucket-quota?bucket=ann-box ", "GET get-bucket-quota?bucket=ann-box"
	root.run(set + `{"quota":10,"quotatype":"hard"}`)
	ann.want(get, 200, `"size":10`)
	// Poll until the quota takes effect, because the gateway caches buckets.
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if _, reply := ann.s3().do("PUT /ann-box/large more than ten bytes"); strings.Contains(reply, "QuotaExceeded") {
			break
		} else if time.Now().After(end) {
			t.Fatalf("the quota has no effect: %s", reply)
		}
	}
	ann.want(set+`{}`, 403, "only a system account") // a customer must not lift the provider's limit
	bob.want(get, 403, "")
	root.as("ann-user").want(get, 403, "")

	// Other kinds of quotas, negative sizes and missing buckets are refused.
	root.want(set+`{"quota":10,"quotatype":"fifo"}`, 501, "")
	root.want(set+`{"size":-1,"quotatype":"hard"}`, 400, "")
	root.want("PUT set-bucket-quota?bucket=missing {}", 404, "NoSuchBucket")

	// An empty document removes the quota. Version 4 of the API is answered too, and version 5 is
	// not.
	root.run(set + `{}`)
	root.want("GET /minio/admin/v4/get-bucket-quota?bucket=ann-box", 200, `"quota":0`)
	root.want("GET /minio/admin/v5/get-bucket-quota?bucket=ann-box", 426, "XMinioAdminVersionMismatch")
}

// TestPolicyMistakes checks that the error for a bad policy names the line of a missing comma, or
// the Version that is needed.
func TestPolicyMistakes(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	const put, rest = "PUT add-canned-policy?name=app ", `"Action":"s3:*","Resource":"arn:aws:s3:::box"}]}`
	root.want(put+"{\"Statement\":[{\n\"Effect\":\"Allow\"\n"+rest, 400, "line 3")
	root.want(put+`{"Version":"2024-05-01","Statement":[{"Effect":"Allow",`+rest, 400, "2012-10-17")
}
