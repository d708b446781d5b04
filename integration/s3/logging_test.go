package s3

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// logLine matches a line of a bucket's access log. It is the pattern that Amazon gives for Athena
// (S3 User Guide, "Using Amazon S3 server access logs to identify requests").
var logLine = regexp.MustCompile(`^([^ ]*) ([^ ]*) \[(.*?)\] ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ("[^"]*"|-) ` +
	`(-|[0-9]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ("[^"]*"|-) ("[^"]*"|-) ([^ ]*)` +
	`(?: ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*))?.*$`)

// These constants are the indexes of a line's fields among the submatches of logLine.
const (
	logOwner = iota + 1
	logBucket
	_ // time
	logIP
	logRequester
	_ // request id
	logOperation
	logKey
	logURI
	logStatus
	logError
	logSent
	logSize
	_ // total time
	_ // turn-around time
	_ // referrer
	logAgent
	logVersion
	_ // host id
	logSignature
	_ // cipher suite
	logAuthType
	logHost
	_ // TLS version
	_ // access point
	logByACL
)

// readLogs returns the lines of all log objects below a prefix, and the keys of these objects. Each
// line is split into its submatches of logLine.
func (s *site) readLogs(client *s3.Client, bucket, prefix string) (lines [][]string, keys []string) {
	s.t.Helper()
	ctx := s.t.Context()
	list, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
	must.Succeed(s.t, err)
	for _, o := range list.Contents {
		got, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: o.Key})
		must.Succeed(s.t, err)
		b, err := io.ReadAll(got.Body)
		must.Succeed(s.t, err)
		if aws.ToString(got.ContentType) != "text/plain" || len(b) == 0 || b[len(b)-1] != '\n' {
			s.t.Errorf("%s: %s, %q", *o.Key, aws.ToString(got.ContentType), b)
		}
		for line := range strings.Lines(string(b)) {
			fields := logLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
			if fields == nil {
				s.t.Fatalf("not a line of a log: %q", line)
			}
			lines = append(lines, fields)
		}
		keys = append(keys, *o.Key)
	}
	return lines, keys
}

// TestAccessLogs turns on the logs of a bucket with the AWS SDK, sends requests, and reads the
// logs.
func TestAccessLogs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 2)
	stop := s.withJobs().gateway.Stop
	ctx := t.Context()
	client := s.aws()
	alice := s.alice.ID.String()
	for _, name := range []string{"source", "other", "logs"} {
		s.bucket(name)
	}
	// The logging service may write into "logs". The Deny statement makes its writes fail unless
	// they count as secure transport.
	_, err := client.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: aws.String("logs"), Policy: aws.String(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"logging.s3.amazonaws.com"},
		"Action":"s3:PutObject","Resource":"arn:aws:s3:::logs/access/*",
		"Condition":{"StringEquals":{"aws:SourceAccount":"` + alice + `"}}},{"Effect":"Deny","Principal":"*",
		"Action":"s3:*","Resource":"arn:aws:s3:::logs/*","Condition":{"Bool":{"aws:SecureTransport":"false",
		"aws:PrincipalIsAWSService":"true"}}}]}`)})
	must.Succeed(t, err)
	for _, name := range []string{"source", "other"} {
		_, err = client.PutBucketLogging(ctx, &s3.PutBucketLoggingInput{Bucket: aws.String(name),
			BucketLoggingStatus: &types.BucketLoggingStatus{LoggingEnabled: &types.LoggingEnabled{
				TargetBucket: aws.String("logs"), TargetPrefix: aws.String("access/"),
				TargetGrants: []types.TargetGrant{{Permission: types.BucketLogsPermissionRead,
					Grantee: &types.Grantee{Type: types.TypeCanonicalUser, ID: aws.String(s.bob.ID.String())}}},
				TargetObjectKeyFormat: &types.TargetObjectKeyFormat{PartitionedPrefix: &types.PartitionedPrefix{
					PartitionDateSource: types.PartitionDateSourceEventTime}}}}})
		must.Succeed(t, err)
	}

	// Send requests of many kinds, which succeed or fail.
	source := aws.String("source")
	key := aws.String("dir/a b+ü")
	_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: source, Key: key, Body: strings.NewReader("12345")})
	must.Succeed(t, err)
	_, err = client.GetObject(ctx, &s3.GetObjectInput{Bucket: source, Key: key, Range: aws.String("bytes=1-2")})
	must.Succeed(t, err)
	presigned, err := s3.NewPresignClient(client).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: source, Key: key})
	must.Succeed(t, err)
	if got := s.plain("GET", presigned.URL, "", nil); got.status != 200 {
		t.Errorf("presigned: %d", got.status)
	}
	_, err = client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: aws.String("other"), Key: aws.String("copy"),
		CopySource: aws.String("source/dir/a%20b%2B%C3%BC")})
	must.Succeed(t, err)
	s.want(404, "NoSuchVersion", ask{method: "GET", target: "/source/none?versionId=null"})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/source/none", anonymous: true})
	s.want(200, "", ask{method: "PUT", target: "/source/public", header: []string{"X-Amz-Acl: public-read"}})
	s.want(200, "", ask{method: "GET", target: "/source/public", who: &s.bob,
		header: []string{`User-Agent: a" 200 - "b`}})
	// The stranger signs with bob's access key, but with a wrong secret.
	stranger := s.bob
	stranger.Keys = slices.Clone(stranger.Keys)
	stranger.Keys[0].Secret += "x"
	s.want(403, "SignatureDoesNotMatch", ask{method: "DELETE", target: "/source/public", who: &stranger})
	_, err = client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: source, Delete: &types.Delete{
		Objects: []types.ObjectIdentifier{{Key: key}, {Key: aws.String("public"), ETag: aws.String("x")}}}})
	must.Succeed(t, err)
	stop() // A gateway delivers its remaining lines when it stops.

	lines, keys := s.readLogs(client, "logs", "access/"+alice+"/us-east-1/source/")
	more, _ := s.readLogs(client, "logs", "access/"+alice+"/us-east-1/other/")
	for _, k := range keys {
		if !regexp.MustCompile(`/source/\d{4}/\d\d/\d\d/\d{4}-\d\d-\d\d-00-00-00-[0-9A-F]{16}$`).MatchString(k) {
			t.Errorf("log object %q", k)
		}
	}

	// Each request must have a line. As at Amazon, keys are URL-encoded twice, except in the lines
	// of BATCH.DELETE.OBJECT. If a row's field "sent" is empty, the test does not check the bytes
	// sent.
	const encoded = "dir/a%2Bb%252B%25C3%25BC"
	for _, want := range []struct {
		operation, key, requester, status, code, sent, size, auth string
	}{
		{"REST.PUT.OBJECT", encoded, alice, "200", "-", "-", "5", "AuthHeader"},
		{"REST.GET.OBJECT", encoded, alice, "206", "-", "2", "5", "AuthHeader"},
		{"REST.GET.OBJECT", encoded, alice, "200", "-", "5", "5", "QueryString"},
		{"REST.COPY.OBJECT_GET", encoded, alice, "200", "-", "-", "5", "AuthHeader"},
		{"REST.COPY.OBJECT", "copy", alice, "200", "-", "", "5", "AuthHeader"},
		{"REST.GET.OBJECT", "none", alice, "404", "NoSuchVersion", "", "-", "AuthHeader"},
		{"REST.GET.OBJECT", "none", "-", "403", "AccessDenied", "", "-", "-"},
		{"REST.GET.OBJECT", "public", s.bob.ID.String(), "200", "-", "-", "0", "AuthHeader"},
		{"REST.DELETE.OBJECT", "public", "-", "403", "SignatureDoesNotMatch", "", "-", "-"},
		{"BATCH.DELETE.OBJECT", "dir/a+b%2B%C3%BC", alice, "204", "-", "-", "-", "AuthHeader"},
		{"BATCH.DELETE.OBJECT", "public", alice, "412", "PreconditionFailed", "-", "-", "AuthHeader"},
		{"REST.POST.MULTI_OBJECT_DELETE", "-", alice, "200", "-", "", "-", "AuthHeader"},
	} {
		matches := func(l []string) bool {
			sameRequest := l[logOperation] == want.operation && l[logKey] == want.key && l[logOwner] == alice
			sameSender := l[logRequester] == want.requester && l[logAuthType] == want.auth
			isSigned := want.auth != "-"
			rightSignature := (l[logSignature] == "SigV4") == isSigned
			rightAddresses := l[logIP] == "127.0.0.1" && "http://"+l[logHost] == s.gateway.URL
			sameReply := l[logStatus] == want.status && l[logError] == want.code && l[logSize] == want.size
			sameSent := want.sent == "" || l[logSent] == want.sent
			return sameRequest && sameSender && rightSignature && rightAddresses && sameReply && sameSent
		}
		if !slices.ContainsFunc(append(lines, more...), matches) {
			t.Errorf("no line for %v in", want)
			for _, l := range lines {
				t.Log(l[0])
			}
		}
	}
	// Check the further fields of the lines of the bucket "source". l[0] is the whole line.
	for _, l := range lines {
		if l[logBucket] != "source" {
			t.Errorf("a line of another bucket: %s", l[0])
		}
		if l[logRequester] == s.bob.ID.String() {
			if l[logByACL] != "Yes" || l[logAgent] != `"a%22 200 - %22b"` {
				t.Errorf("bob needed the ACL, and has sent quotes: %s", l[0])
			}
		}
		if l[logStatus] == "404" {
			if l[logURI] != `"GET /source/none?versionId=null HTTP/1.1"` || l[logVersion] != "null" {
				t.Errorf("another URL: %s", l[0])
			}
		}
	}
	// A log object has the same owner and grants as at Amazon.
	got := s.want(200, "", ask{method: "GET", target: "/logs/" + keys[0] + "?acl"})
	for _, part := range []string{"<Owner><ID>3272ee65a908a767</ID><DisplayName>s3-log-service</DisplayName></Owner>",
		"<ID>" + alice + "</ID><DisplayName>alice@example.com</DisplayName></Grantee><Permission>FULL_CONTROL<",
		"<DisplayName>" + s.bob.ID.String() + "</DisplayName></Grantee><Permission>READ<"} {
		if !strings.Contains(got.body, part) {
			t.Errorf("the ACL lacks %s: %s", part, got.body)
		}
	}
	s.want(200, "", ask{method: "GET", target: "/logs/" + keys[0], who: &s.bob})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/logs/" + keys[0], who: &s.carol})
}

// TestLogsOfLogs checks that a bucket that logs into itself gets lines about its own log objects.
// Once the bucket's ACL forbids the delivery, the gateway must drop the lines.
func TestLogsOfLogs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	client := s.aws()
	stop := s.withJobs().gateway.Stop
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"X-Amz-Acl: log-delivery-write"}})
	s.want(200, "", ask{method: "PUT", target: "/box?logging",
		body: strings.Replace(loggingXML, ">logs<", ">box<", 1)})
	// byService reports whether a line records the delivery of a log object. The key of such an
	// object begins with its year.
	byService := func(l []string) bool {
		return l[logRequester] == "svc:logging.s3.amazonaws.com" && l[logOperation] == "REST.PUT.OBJECT" &&
			l[logStatus] == "200" && l[logByACL] == "Yes" && strings.HasPrefix(l[logURI], `"PUT /box/20`)
	}
	harness.Within(time.Minute).Until(t, "a line about the log objects", func() bool {
		lines, _ := s.readLogs(client, "box", "")
		return slices.ContainsFunc(lines, byService)
	})

	// Forbid the delivery of logs, and send a request that causes another log line. The gateway
	// tries to deliver that line when it stops.
	s.want(200, "", ask{method: "PUT", target: "/box?acl", header: []string{"X-Amz-Acl: private"}})
	s.want(200, "", ask{method: "GET", target: "/box"})
	stop()
	if s.counter("ostor_s3gw_bucket_log_dropped_total") == 0 {
		t.Error("lines were delivered without permission")
	}
}
