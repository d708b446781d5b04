//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// replication replicates a bucket with the AWS CLI, first to a bucket of the same cluster. Then the
// administrator sets another server as the destination, which is the same one here.
func replication(t *testing.T, s *site) {
	const from, near, far = "repl-from", "repl-near", "repl-far"
	for _, b := range []string{from, near, far} {
		newSDK(s).makeBucket(t, b)
		s.aws(t, "s3api", "put-bucket-versioning", "--bucket", b, "--versioning-configuration", "Status=Enabled")
	}
	replicate := func(to string) {
		t.Helper()
		rule := `{"Role": "arn:aws:iam::1:role/r", "Rules": [{"ID": "all", "Status": "Enabled", "Priority": 1, ` +
			`"Filter": {"Prefix": ""}, "DeleteMarkerReplication": {"Status": "Enabled"}, ` +
			`"Destination": {"Bucket": "arn:aws:s3:::` + to + `"}}]}`
		s.aws(t, "s3api", "put-bucket-replication", "--bucket", from, "--replication-configuration", rule)
		s.aws(t, "s3", "cp", "--only-show-errors", "tools_test.go", "s3://"+from+"/to "+to)
		status := func(bucket string) string {
			out, _ := s.try(t, "aws", "--endpoint-url", s.endpoint, "s3api", "head-object", "--bucket", bucket,
				"--key", "to "+to, "--query", "ReplicationStatus", "--output", "text") // an error means: not there yet
			return strings.TrimSpace(out)
		}
		for begun := time.Now(); status(from) != "COMPLETED" || status(to) != "REPLICA"; {
			if time.Since(begun) > 2*time.Minute {
				t.Fatalf("the object is %q, and its copy in %s %q", status(from), to, status(to))
			}
		}
		copied := filepath.Join(t.TempDir(), "copy")
		s.aws(t, "s3", "cp", "--only-show-errors", "s3://"+to+"/to "+to, copied)
		s.tool(t, "cmp", "tools_test.go", copied)
	}
	replicate(near)

	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(s.secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.procs.run("ostor-ctl", "put-settings", s.dir, "ostor.local_replication.enabled=1")
	s.procs.run("ostor-s3-admin", "set-replication-target", "-b", from, "--to", far, "--endpoint", s.endpoint,
		"--access-key", s.access, "--secret-file", secret, "--mount", s.dir)
	replicate(far)
}
