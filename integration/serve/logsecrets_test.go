package serve

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/observe/trace/tracetest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// misplaced is the secret that TestNoOutputHasSecrets sends in the wrong parts of requests. ostor
// may show its first four characters, but never the rest.
const misplaced = "head" + hiddenPart

// hiddenPart is the part of the test's secret that no output may contain.
const hiddenPart = "Zz9s3cr3tZz9s3cr3t"

// lastKey is the name of the object, the bucket and the account in the last requests of
// TestNoOutputHasSecrets. An output that contains this name also has all earlier requests.
const lastKey = "the-last-one"

// output collects the text that a connection or a webhook receives. It is safe for concurrent use.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// TestNoOutputHasSecrets sends a secret in every wrong part of a request. The secret must not
// appear in any output about requests, such as logs, traces and events.
func TestNoOutputHasSecrets(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the program")
	var events, minIO output
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// An error needs no handling: if an event is missing, the test times out while it waits.
		_, _ = io.Copy(&events, r.Body)
	}))
	t.Cleanup(hook.Close)
	collector := tracetest.New(t)
	s := rig.NewSmallStore(t, "OTEL_BSP_SCHEDULE_DELAY=50")
	s.Serve().Stop()
	// Change the setting while the server is stopped, because a running server would notice it only
	// later.
	s.Run("ostor-ctl", "put-settings", s.Dir, "ostor.bucket_logs.seconds=1")

	// Turn on every output about requests.
	s.Serve("--log", "debug", "--access-log", s.Path("access.log"), "--traces", collector.URL, "--console",
		harness.FreeAddress(t))
	s.Run("ostor-s3-admin", "add-target", "-n", "hooks", "--url", hook.URL)
	s.Put("/box", "")
	s.Put("/logs", "", "X-Amz-Object-Ownership: ObjectWriter", "X-Amz-Acl: log-delivery-write")
	s.Put("/box?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket>"+
		"<TargetPrefix/></LoggingEnabled></BucketLoggingStatus>")
	s.Put("/box?notification", "<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:::hooks</Topic>"+
		"<Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>")
	watchAsMinIO(t, s, &minIO)

	presigned := sendSecrets(t, s)

	// Each output gets one last entry with the name lastKey. Wait for it, and then search the
	// output.
	s.Put("/box/"+lastKey, "")
	s.Put("/"+lastKey, "")
	s.CreateUser(lastKey + "@example.com")
	for name, read := range map[string]func() string{
		"the access log": func() string { return harness.ReadFile(t, s.Path("access.log")) },
		"ostor trace":    func() string { return s.Run("ostor", "trace", "--since", "1h", "--json", "--limit=9999") },
		"the audit log":  func() string { return s.Run("ostor-ctl", "audit", "--json") },
		"mc admin trace": minIO.String,
		"the events":     events.String,
		"the spans":      func() string { return fmt.Sprint(collector.Spans()) },
		"the bucket log": func() string { return bucketLogs(t, s) },
		// The server writes its log before each reply, so there is no need to wait for lastKey.
		"the server log": func() string { return s.Server.Log() + lastKey },
	} {
		var text string
		rig.Wait.Until(t, name, func() bool {
			text = read()
			return strings.Contains(text, lastKey)
		})
		for _, secret := range append(presigned, hiddenPart, s.Keys.SecretKey) {
			if i := strings.Index(text, secret); i >= 0 {
				t.Errorf("%s has a secret: %s", name, text[max(i-300, 0):i+len(secret)])
			}
		}
	}
}

// watchAsMinIO opens the stream of requests that MinIO's command mc admin trace reads, and copies
// it to a writer until the test ends.
func watchAsMinIO(t *testing.T, s *rig.Store, to io.Writer) {
	t.Helper()
	r, err := harness.Request{Method: "GET", URL: s.Endpoint + "/minio/admin/v3/trace?s3=true",
		Header: []string{asMC}, Keys: s.Keys}.Signed(t.Context())
	must.Succeed(t, err)
	reply, err := s.Transport.RoundTrip(r)
	must.Succeed(t, err)
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(to, reply.Body) // This returns when the test's context is cancelled.
		_ = reply.Body.Close()
	})
	t.Cleanup(copying.Wait)
}

// bucketLogs returns the contents of all objects in the bucket "logs", joined into one text.
func bucketLogs(t *testing.T, s *rig.Store) (text string) {
	t.Helper()
	objects, err := harness.Objects(t.Context(), s.SDK(), &s3.ListObjectsV2Input{Bucket: aws.String("logs")})
	must.Succeed(t, err)
	for _, o := range objects {
		text += s.Get("/logs/" + *o.Key)
	}
	return text
}

// sendSecrets sends the constant misplaced in many parts of requests where no secret belongs. It
// also sends a real presigned URL with temporary keys, and returns the secrets of that URL and
// those keys.
func sendSecrets(t *testing.T, s *rig.Store) []string {
	t.Helper()
	temporary := temporaryKeys(t, s, s.Keys)
	put, err := s3.NewPresignClient(s.As(temporary).SDK()).PresignPutObject(t.Context(),
		&s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("presigned")})
	must.Succeed(t, err)
	sendRaw(t, s, "PUT", put.URL, "x")
	// With its "?" escaped, the whole query becomes a part of the object's key.
	sendRaw(t, s, "PUT", strings.Replace(put.URL, "?", "%3F", 1), "x")
	signed, err := url.Parse(put.URL)
	must.Succeed(t, err)

	// Put queries with the secret into paths, parameters and headers, escaped up to two times.
	const scope = "/20260101/us-east-1/s3/aws4_request"
	queries := []string{"X-Amz-Signature=" + misplaced, "X-Amz-Security-Token=" + misplaced,
		"X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + misplaced + scope + "&X-Amz-Signature=00",
		"AWSAccessKeyId=" + misplaced + "&Expires=9999999999&Signature=" + misplaced, "WebIdentityToken=" + misplaced}
	prefixes := []string{"/box/k?", "/box/k%3F", "/box%3F", "/box/k&", "/box?prefix=", "/-/admin/v1/users?",
		"/-/admin/v1/users%3F", "/minio/admin/v3/info%3F", "/?ostor-users&", "/?ostor-"}
	for _, query := range queries {
		for _, prefix := range prefixes {
			for _, spelling := range []string{query, url.QueryEscape(query), url.QueryEscape(url.QueryEscape(query))} {
				sendRaw(t, s, "GET", s.Endpoint+prefix+spelling, "")
				_, err := s.Send(harness.Request{Method: "GET", URL: prefix + spelling, Header: []string{asMC}})
				must.Succeed(t, err)
			}
		}
		for _, header := range []string{"User-Agent: tool ", "Referer: http://site/?", "X-Amz-Copy-Source: box/k%3F"} {
			_, err := s.Send(harness.Request{Method: "PUT", URL: "/box/header", Header: []string{header + query}})
			must.Succeed(t, err)
		}
		sendForm(t, s, s.Keys, "iam", "Action="+url.QueryEscape(query))
		sendRaw(t, s, "GET", s.Console+"/buckets%3F"+query, "")
	}

	// Put the secret into headers, of anonymous and of signed requests.
	for _, header := range []string{"Authorization: AWS " + misplaced + ":" + misplaced,
		"Authorization: Bearer " + misplaced, "Authorization: AWS4-HMAC-SHA256 Credential=" + misplaced + scope,
		"X-Amz-Security-Token: " + misplaced, "Cookie: id=" + misplaced, "X-Amz-Meta-Password: " + misplaced,
		"Referer: https://me:" + misplaced + "@site/?sig=" + misplaced,
		"X-Amz-Server-Side-Encryption-Customer-Key: " + misplaced} {
		sendRaw(t, s, "PUT", s.Endpoint+"/box/header", "x", header)
		if !strings.HasPrefix(header, "Authorization") {
			_, err := s.Send(harness.Request{Method: "PUT", URL: "/box/header", Header: []string{header}})
			must.Succeed(t, err)
		}
	}

	// Use the secret as the access key, as somebody does who has mixed up the two keys.
	swapped := harness.Keys{AccessKey: misplaced, SecretKey: s.Keys.AccessKey}
	for _, path := range []string{"/box/k", "/box/k?unknown=%ff", "/-/admin/v1/users", "/?ostor-users",
		"/minio/admin/v3/info", "/minio/admin/v3/unknown"} {
		_, err := s.As(swapped).Send(harness.Request{Method: "GET", URL: path, Header: []string{asMC}})
		must.Succeed(t, err)
	}
	sendForm(t, s, swapped, "iam", "Action=ListUsers&Version=2010-05-08")
	sendForm(t, s, harness.Keys{}, "sts",
		"Action=AssumeRoleWithWebIdentity&Version=2011-06-15&WebIdentityToken="+misplaced)
	// The policy "e30=" is "{}" in base64.
	sendUpload(t, s, map[string]string{"key": "form", "AWSAccessKeyId": misplaced, "policy": "e30=",
		"signature": misplaced, "x-amz-security-token": misplaced})
	sendRaw(t, s, "POST", s.Console+"/login", "access-key="+misplaced+"&secret-key="+s.Keys.AccessKey,
		"Content-Type: application/x-www-form-urlencoded", "Origin: "+s.Console, "Sec-Fetch-Site: same-origin")
	sendMisplacedToManagement(t, s)
	// Only the start of the session token is returned, so that an output that has a shortened token
	// is caught too.
	return []string{signed.Query().Get("X-Amz-Signature"), temporary.SessionToken[:30], temporary.SecretKey}
}

// sendMisplacedToManagement sends the test's secret (the constant misplaced) in management requests
// and commands, where they expect the id of an access key.
func sendMisplacedToManagement(t *testing.T, s *rig.Store) {
	t.Helper()
	customer := s.CreateUser("ada@example.com")
	for _, keys := range []harness.Keys{s.Keys, customer.Keys} {
		for _, path := range []string{"/-/admin/v1/users/" + customer.ID + "/keys/", "/-/admin/v1/keys/"} {
			_, err := s.As(keys).Send(harness.Request{Method: "DELETE", URL: path + misplaced, SignBody: true})
			must.Succeed(t, err)
		}
		sendForm(t, s, keys, "iam", "Action=DeleteAccessKey&Version=2010-05-08&AccessKeyId="+misplaced)
	}
	for _, verb := range []string{"show", "delete", "disable"} {
		if s.Command("ostor", "key", verb, misplaced).Run() == nil {
			t.Errorf("ostor key %s accepts a key that does not exist", verb)
		}
	}
}
