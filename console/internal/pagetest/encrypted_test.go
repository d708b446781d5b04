package pagetest

import (
	"testing"
)

// TestCopiesStayEncrypted checks that an object stays encrypted when its metadata is saved, and
// when a version is restored. Both changes copy the object.
func TestCopiesStayEncrypted(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	bucket := "encrypted-copies"
	key := "a.txt"
	b.must("created", "/buckets", "name", bucket, "versions", "1")
	put(t, bucket, key, "secret", "X-Amz-Server-Side-Encryption", "AES256")
	first := headOf(t, bucket, key).Get("X-Amz-Version-Id")
	for _, form := range [][]string{
		{"key", key, "do", "metadata", "name", "answer", "value", "42"},
		{"key", key, "do", "restore", "version", first},
	} {
		b.must(key, "/buckets/"+bucket+"/object", form...)
		head := headOf(t, bucket, key)
		if head.Get("X-Amz-Version-Id") == first || head.Get("X-Amz-Server-Side-Encryption") != "AES256" {
			t.Errorf("%s: got %v, want a new version with AES256", form[3], head)
		}
	}
}
