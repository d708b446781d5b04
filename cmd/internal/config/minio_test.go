package config

import (
	"os"
	"strings"
	"testing"
)

// TestKMSKeysOfAllGenerations checks that KMSKey collects the keys from the variables and files of
// old and new releases of MinIO.
func TestKMSKeysOfAllGenerations(t *testing.T) {
	usual := secretsDir
	secretsDir = t.TempDir()
	t.Cleanup(func() { secretsDir = usual })
	// want checks that the keys, or else the error, begin with the given text.
	want := func(keys string) {
		t.Helper()
		for _, inImage := range []bool{false, true} {
			got, err := new(MinIOVariables).KMSKey(inImage)
			if err != nil {
				got = err.Error()
			}
			if !strings.HasPrefix(got, keys) {
				t.Errorf("got %q, want %q", got, keys)
			}
		}
	}
	// A missing file is an error only while there is no other key.
	t.Setenv("MINIO_KMS_MASTER_KEY_FILE", "own")
	want("MINIO_KMS_MASTER_KEY_FILE")
	t.Setenv("MINIO_KMS_SECRET_KEY", "a:1")
	want("a:1")

	// Add the file that the variable names, and one with a default name of MinIO's image.
	for name, key := range map[string]string{"own": "b:2\n", "sse_master_key": "c:3\n"} {
		if err := os.WriteFile(secretsDir+"/"+name, []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want("a:1\nb:2\nc:3")
}
