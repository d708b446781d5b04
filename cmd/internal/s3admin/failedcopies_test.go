package s3admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/admin"
)

// TestFailedCopies lets a copy fail because its destination is missing, and tries it again.
func TestFailedCopies(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	client := awss3.New(awss3.Options{BaseEndpoint: &s.Endpoint, Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, "")})
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, from, to := t.Context(), aws.String("from"), aws.String("copies")
	create := func(name *string) { // object lock brings versioning
		must(client.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: name,
			ObjectLockEnabledForBucket: aws.Bool(true)}))
	}
	replicate := func(status types.ReplicationRuleStatus) {
		must(client.PutBucketReplication(ctx, &awss3.PutBucketReplicationInput{Bucket: from,
			ReplicationConfiguration: &types.ReplicationConfiguration{Role: aws.String("r"),
				Rules: []types.ReplicationRule{{Status: status, Priority: aws.Int32(1),
					Filter:                  &types.ReplicationRuleFilter{Prefix: aws.String("")},
					DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: "Disabled"},
					Destination:             &types.Destination{Bucket: aws.String("arn:aws:s3:::copies")}}}}}))
	}
	run := func(args ...string) (string, error) {
		return s.run(append(args, "-b", *from, "--profile", "shop")...)
	}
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
	create(from)
	create(to)
	replicate("Enabled")
	must(client.DeleteBucket(ctx, &awss3.DeleteBucketInput{Bucket: to}))
	const key = "a b+\x1b[2J"
	must(client.PutObject(ctx, &awss3.PutObjectInput{Bucket: from, Key: aws.String(key), Body: strings.NewReader("x")}))
	waitFor(`  a b+\x1b[2J`+"\n", "list-failed-copies", "--prefix", "a b+")
	var page admin.FailedCopyPage
	out, err := run("list-failed-copies", "--json")
	if err != nil || json.Unmarshal([]byte(out), &page) != nil || len(page.Copies) != 1 || page.Copies[0].Key != key {
		t.Errorf("got %s, %v", out, err)
	}

	create(to)
	replicate("Disabled")
	if out, err := run("retry-failed-copies"); err == nil || !strings.Contains(err.Error(), "1 versions stay FAILED") {
		t.Errorf("without a rule: got %q, %v", out, err)
	}
	replicate("Enabled")
	waitFor(`"retried":1`, "retry-failed-copies", "--json")
	waitFor("No failed copies", "list-failed-copies", "--pending")
	must(client.HeadObject(ctx, &awss3.HeadObjectInput{Bucket: to, Key: aws.String(key)}))
}
