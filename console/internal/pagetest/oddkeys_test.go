package pagetest

import (
	"net/http"
	"slices"
	"testing"

	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// TestDeleteKeysThatXMLCannotName deletes keys with characters that an XML encoder replaces by
// U+FFFD. A key that really has U+FFFD in that place must not be deleted instead.
func TestDeleteKeysThatXMLCannotName(t *testing.T) {
	t.Parallel()
	const bucket = "unnameable"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", bucket, "versions", "1")
	for _, key := range []string{"a\x01", "a\ufffd", "a\uffff", "dir/\x00", "dir/\r", "dir/\ufffe"} {
		put(t, bucket, key, "text")
	}

	b.must("5 objects deleted", "/buckets/"+bucket+"/delete", "key", "a\x01", "key", "a\uffff", "key", "dir/")
	page, err := client().ListObjects(t.Context(), bucket, s3api.KeyRange{Limit: 10})
	must.Succeed(t, err)
	if want := []s3api.ListedKey{"a\ufffd"}; !slices.Equal(page.Keys, want) {
		t.Fatalf("the bucket has %+q, want %+q", page.Keys, want)
	}

	// A bucket can only be deleted when the versions of such keys are gone too.
	const anyPrefix, defaultLimit = "", 0
	versions, err := client().ListObjectVersions(t.Context(), bucket, anyPrefix, defaultLimit)
	must.Succeed(t, err)
	var all []s3api.Object
	for _, v := range slices.Concat(versions.Versions, versions.DeleteMarkers) {
		all = append(all, s3api.Object{Key: string(v.Key), Version: v.ID})
	}
	left, err := client().DeleteObjects(t.Context(), bucket, all)
	if err != nil || len(left) > 0 {
		t.Fatalf("deleting all versions: %v, and %v are left", err, left)
	}
	must.Succeed(t, client().DeleteBucket(t.Context(), bucket))
}

// TestUploadKeyThatXMLCannotName makes a multipart upload to a key with a character that XML cannot
// represent. The gateway's XML reply to each step contains that key.
func TestUploadKeyThatXMLCannotName(t *testing.T) {
	t.Parallel()
	const bucket, key = "unnameable-upload", "a\x01"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", bucket)
	file := map[string]any{"key": key, "size": 20 << 20, "numbers": []int{1}}
	upload := s3api.Upload{Bucket: bucket, Key: key, ID: b.upload(bucket, "", file).UploadID}
	file["uploadId"] = upload.ID
	url := b.upload(bucket, "/parts", file).URLs[0]
	if status, _, reply := b.send("PUT", url, "", "text"); status != http.StatusOK {
		t.Fatalf("the part: got %d %s, want 200", status, reply)
	}

	parts, err := client().ListParts(t.Context(), upload)
	must.Succeed(t, err)
	must.Succeed(t, client().CompleteMultipartUpload(t.Context(), upload, parts, nil))
	got, err := client().GetObject(t.Context(), s3api.Object{Bucket: bucket, Key: key}, nil)
	must.Succeed(t, err)
	if string(got) != "text" {
		t.Errorf("the object has %q, want text", got)
	}
}
