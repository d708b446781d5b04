//go:build linux

package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

// TestClientTerraform checks that Terraform's AWS provider can create, change, import and destroy
// the resources of testdata/terraform. The provider must read back what it has written, so that a
// plan shows no changes.
func TestClientTerraform(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	env := withTofu(t, home)
	s := onServe(t)
	hooks := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hooks.Close)
	s.store.Run("ostor-s3-admin", "add-target", "-n", "hooks", "--url", hooks.URL)

	// The second apply imports this existing bucket.
	older := "older"
	newSDK(s).makeBucket(t, older)
	// Terraform's option force_destroy must be able to delete these unusual keys.
	for _, key := range []string{"a//b", "<&> +%41", "line\nbreak", "bell\a"} {
		if _, err := newSDK(s).c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &older, Key: &key}); err != nil {
			t.Fatal(err)
		}
	}
	// The configuration uploads this file, which is large enough to need several parts.
	writeClientFile(t, filepath.Join(home, "parts.bin"), strings.Repeat("p", 17<<20))
	config, err := os.ReadFile("testdata/terraform/main.tf")
	if err != nil {
		t.Fatal(err)
	}
	writeClientFile(t, filepath.Join(home, "main.tf"), string(config))

	// Use high parallelism, because the provider waits for seconds after most writes, to allow for
	// the delays of Amazon S3.
	const flags = " -no-color -input=false -parallelism=40"
	const apply, plan = "tofu apply -auto-approve" + flags, "tofu plan -detailed-exitcode" + flags

	// With second=true, the configuration has other tags and imports a bucket. That apply must also
	// print what it has read from an object.
	pageCommands{
		commands: []string{
			apply + " -var second=false\n",
			apply + " -var second=true\n",
			plan + " -var second=true\n",
			apply + " -var second=true -destroy\n",
		},
		shown: map[int]string{1: "...\nread = \"<p>second, documents/a page+ü.html\"\n"},
	}.run(t, home, append(env, "AWS_ACCESS_KEY_ID="+s.access, "AWS_SECRET_ACCESS_KEY="+s.secret,
		"AWS_ENDPOINT_URL="+s.endpoint, "TF_VAR_endpoint="+s.endpoint))
	if left, err := newSDK(s).c.ListBuckets(t.Context(), nil); err != nil || len(left.Buckets) > 0 {
		t.Errorf("after destroy: %+v, %v", left, err)
	}
}
