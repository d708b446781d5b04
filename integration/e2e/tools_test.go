//go:build linux

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
)

// tools lists the tests that use S3 as people do every day. They run in parallel on one store, so
// each test creates its own buckets. A test that reads all buckets of its account also needs its
// own account.
var tools = []struct {
	name string
	run  func(t *testing.T, s *remote)
}{
	{"boto3 SigV4", func(t *testing.T, s *remote) { boto3(t, s, "s3v4", 100) }},
	{"boto3 SigV2", func(t *testing.T, s *remote) { boto3(t, s, "s3", 20) }},
	{"restic", restic},
	{"restic with object lock", lockedRestic},
	{"registry", registry},
	{"state", state},
	{"forms", forms},
	{"signed URLs", signedURLs},
	{"open bucket", openBucket},
	{"s3fs", s3fs},
	{"lifecycle", lifecycle},
	{"replication", replication},
	{"s3cmd SigV2", func(t *testing.T, s *remote) { s3cmdAll(t, s, "2") }},
	{"s3cmd SigV4", func(t *testing.T, s *remote) { s3cmdAll(t, s, "4") }},
}

func TestToolsOnServe(t *testing.T) { runTools(t, onServe) }
func TestToolsOnFUSE(t *testing.T)  { runTools(t, onFUSE) }

// runTools starts a store, and runs all tests of the table tools against it.
func runTools(t *testing.T, start func(*testing.T) *remote) {
	t.Parallel()
	s := start(t)
	for _, tool := range tools {
		t.Run(tool.name, func(t *testing.T) {
			t.Parallel()
			tool.run(t, s)
		})
	}
}

// boto3 runs testdata/boto3_check.py with Debian's python3-boto3. The parameter "signature" is
// boto3's name for the signature version. The script prints how many checks it has made, and
// atLeast is the minimum for that number.
func boto3(t *testing.T, s *remote, signature string, atLeast int) {
	out := s.tool(t, "python3", "testdata/boto3_check.py", s.endpoint, "boto-"+signature, signature)
	n, err := strconv.Atoi(strings.TrimSpace(out))
	if err != nil || n < atLeast {
		t.Errorf("the script printed %q, want at least %d checks", out, atLeast)
	}
	t.Logf("%d checks", n)
}

// lifecycle sets a lifecycle rule with the AWS CLI. It waits until the rule has deleted an object
// and a webhook has got the event. The test shortens a day to one second.
func lifecycle(t *testing.T, s *remote) {
	s.store.For(t).Run("ostor-ctl", "put-settings", s.store.Dir, "ostor.lifecycle.day_seconds=1")
	const bucket = "lifecycle"
	newSDK(s).makeBucket(t, bucket)

	// Send the bucket's events to a webhook. The first event that it gets is a test event.
	heard := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// A read error needs no handling, because an incomplete event fails the checks below.
		body, _ := io.ReadAll(r.Body)
		heard <- string(body)
	}))
	t.Cleanup(hook.Close)
	s.store.For(t).Run("ostor-s3-admin", "add-target", "-n", "hooks", "--url", hook.URL)
	s.aws(t, "s3api", "put-bucket-notification-configuration", "--bucket", bucket, "--notification-configuration",
		"QueueConfigurations=[{QueueArn=arn:aws:sqs:::hooks,Events=[s3:LifecycleExpiration:*]}]")
	if e := <-heard; !strings.Contains(e, "s3:TestEvent") {
		t.Errorf("the first event is %s", e)
	}

	// Upload two objects, and set a rule that applies to only one of them.
	for _, key := range []string{"tmp/old", "keep"} {
		s.aws(t, "s3", "cp", "tools_test.go", "s3://"+bucket+"/"+key)
	}
	rule := `{"Rules": [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}}]}`
	s.aws(t, "s3api", "put-bucket-lifecycle-configuration", "--bucket", bucket, "--lifecycle-configuration", rule)
	if got := s.aws(t, "s3api", "get-bucket-lifecycle-configuration", "--bucket", bucket, "--query",
		"Rules[0].Expiration.Days"); strings.TrimSpace(got) != "1" {
		t.Errorf("the rule has %q days", got)
	}
	select {
	case e := <-heard:
		if !strings.Contains(e, `"LifecycleExpiration:Delete"`) || !strings.Contains(e, `"tmp/old"`) {
			t.Errorf("the event is %s", e)
		}
	case <-time.After(2 * time.Minute):
		t.Error("the webhook has not heard of the deletion")
	}
	if keys := s.aws(t, "s3api", "list-objects-v2", "--bucket", bucket, "--query", "Contents[].Key", "--output",
		"text"); strings.TrimSpace(keys) != "keep" {
		t.Errorf("the bucket has %q", keys)
	}
}
