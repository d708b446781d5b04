package s3admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/replication"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// TestFailedCopies makes a replication fail by deleting its destination. It checks that
// list-failed-copies shows the version, and that retry-failed-copies copies it once that is
// possible.
func TestFailedCopies(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	client := s.client(s.AccessKey, s.SecretKey)
	ctx := t.Context()
	const from, to = "from", "copies"
	create := func(name string) {
		// Replication needs versioning, which a bucket with object lock has.
		const objectLock = true
		must.Succeed(t, client.CreateBucket(ctx, name, objectLock))
	}
	// replicate gives the bucket one replication rule, with the status Enabled or Disabled.
	replicate := func(status string) {
		rule := replication.Rule{Status: status, Priority: new(1), Filter: &replication.Filter{Prefix: new("")},
			To: replication.Destination{Bucket: "arn:aws:s3:::copies"}}
		rules := []s3api.ReplicationRule{{Rule: rule, Markers: &s3api.Switch{Status: s3api.Disabled}}}
		must.Succeed(t, client.PutBucketReplication(ctx, from, s3api.Replication{Role: "r", Rules: rules}, nil))
	}
	run := func(args ...string) (string, error) {
		return s.run(append(args, "-b", from, "--profile", "shop")...)
	}
	// waitFor repeats a command until it prints want.
	waitFor := func(want string, args ...string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			out, err := run(args...)
			if strings.Contains(out, want) {
				return
			}
			if err != nil || time.Now().After(end) {
				t.Fatalf("%q: got %q, %v; want %q", args, out, err, want)
			}
		}
	}

	// Write an object after its destination is gone. Its key needs escaping, both in a URL and on a
	// terminal.
	create(from)
	create(to)
	replicate("Enabled")
	must.Succeed(t, client.DeleteBucket(ctx, to))
	const key = "a b+\x1b[2J"
	must.Succeed(t, client.PutObject(ctx, s3api.Object{Bucket: from, Key: key}, []byte("x"), nil))
	waitFor(`  a b+\x1b[2J`+"\n", "list-failed-copies", "--prefix", "a b+")
	var page admin.FailedCopyPage
	out, err := run("list-failed-copies", "--json")
	if err != nil || json.Unmarshal([]byte(out), &page) != nil || len(page.Copies) != 1 || page.Copies[0].Key != key {
		t.Errorf("got %s, %v", out, err)
	}

	// With the destination back, a retry works, but only while the rule is enabled.
	create(to)
	replicate("Disabled")
	if out, err := run("retry-failed-copies"); err == nil || !strings.Contains(err.Error(), "1 versions stay FAILED") {
		t.Errorf("without a rule: got %q, %v", out, err)
	}
	replicate("Enabled")
	waitFor(`"retried":1`, "retry-failed-copies", "--json")
	waitFor("No failed copies", "list-failed-copies", "--pending")
	_, err = client.HeadObject(ctx, s3api.Object{Bucket: to, Key: key})
	must.Succeed(t, err)
}
