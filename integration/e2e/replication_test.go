//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/rig"
)

// replication replicates a bucket with the AWS CLI, first to a bucket of the same cluster. Then the
// administrator sets a remote endpoint as the destination. In this test, that endpoint is the same
// server.
func replication(t *testing.T, s *remote) {
	const from, near, far = "repl-from", "repl-near", "repl-far"
	// Use the SDK for the set-up and for polling, because each start of the AWS CLI takes a second.
	c := newSDK(s)
	c.makeBucket(t, from)
	s.aws(t, "s3api", "put-bucket-versioning", "--bucket", from, "--versioning-configuration", "Status=Enabled")
	for _, b := range []string{near, far} {
		c.makeBucket(t, b)
		if _, err := c.c.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: &b,
			VersioningConfiguration: &types.VersioningConfiguration{Status: "Enabled"}}); err != nil {
			t.Fatal(err)
		}
	}
	// replicate sets a rule with the bucket to as its destination, uploads a file, and checks its
	// copy.
	replicate := func(to string) {
		t.Helper()
		rule := `{"Role": "arn:aws:iam::1:role/r", "Rules": [{"ID": "all", "Status": "Enabled", "Priority": 1, ` +
			`"Filter": {"Prefix": ""}, "DeleteMarkerReplication": {"Status": "Enabled"}, ` +
			`"Destination": {"Bucket": "arn:aws:s3:::` + to + `"}}]}`
		s.aws(t, "s3api", "put-bucket-replication", "--bucket", from, "--replication-configuration", rule)
		s.aws(t, "s3", "cp", "--only-show-errors", "tools_test.go", "s3://"+from+"/to "+to)
		key := "to " + to
		rig.Wait.Every(200*time.Millisecond).Until(t, "the copy in "+to, func() bool {
			head, err := c.c.HeadObject(t.Context(), &awss3.HeadObjectInput{Bucket: ptr(from), Key: &key})
			return err == nil && head.ReplicationStatus == "COMPLETED"
		})
		for bucket, want := range map[string]string{from: "COMPLETED", to: "REPLICA"} {
			if got := s.aws(t, "s3api", "head-object", "--bucket", bucket, "--key", key, "--query",
				"ReplicationStatus", "--output", "text"); strings.TrimSpace(got) != want {
				t.Fatalf("the object in %s is %q, want %s", bucket, got, want)
			}
		}
		copied := filepath.Join(t.TempDir(), "copy")
		c.download(t, to, key, copied)
		s.tool(t, "cmp", "tools_test.go", copied)
	}
	replicate(near)

	// Give the bucket a remote endpoint. That endpoint is on this host, so a setting must first
	// allow replication to local addresses.
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(s.secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.store.For(t).Run("ostor-ctl", "put-settings", s.store.Dir, "ostor.local_replication.enabled=1")
	s.store.For(t).Run("ostor-s3-admin", "set-replication-target", "-b", from, "--to", far, "--endpoint", s.endpoint,
		"--access-key", s.access, "--secret-file", secret)
	replicate(far)
}
