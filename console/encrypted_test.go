package console_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// TestCopiesStayEncrypted saves metadata and restores a version. Both copy the object.
func TestCopiesStayEncrypted(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	bucket, key := "encrypted-copies", "a.txt"
	b.must("created", "/buckets", "name", bucket, "versions", "1")
	first, err := client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: strings.NewReader("secret"), ServerSideEncryption: types.ServerSideEncryptionAes256})
	if err != nil {
		t.Fatal(err)
	}
	for _, form := range [][]string{
		{"key", key, "do", "metadata", "name", "answer", "value", "42"},
		{"key", key, "do", "restore", "version", *first.VersionId},
	} {
		b.must(key, "/buckets/"+bucket+"/object", form...)
		head, err := client().HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		if *head.VersionId == *first.VersionId || head.ServerSideEncryption != types.ServerSideEncryptionAes256 {
			t.Errorf("%s: version %s has the encryption %q", form[3], *head.VersionId, head.ServerSideEncryption)
		}
	}
}
