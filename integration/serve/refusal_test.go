package serve

import (
	"bytes"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// TestKeyOwnersLearnNoReason checks that the refusal of a request names the signer only if the
// request is signed in its headers. The refusal of a presigned URL or form must not, because
// anybody may have these.
func TestKeyOwnersLearnNoReason(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	s := startStore(t, c, dir)
	ctx := t.Context()
	client, err := minio.New(strings.TrimPrefix(s.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, "")})
	must.Succeed(t, err)
	must.Succeed(t, client.MakeBucket(ctx, "box", minio.MakeBucketOptions{}))
	must.Succeed(t, client.SetBucketPolicy(ctx, "box", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny",`+
		`"Principal":"*","Action":["s3:PutObject","s3:ListBucket"],`+
		`"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}]}`))
	// check sends a request, which must be refused with a message that begins with want. A "<" at
	// the end of want matches the end of the message.
	check := func(q harness.Request, want string) {
		t.Helper()
		got, err := q.Send(ctx, http.DefaultTransport)
		if err != nil || got.Status != http.StatusForbidden || !strings.Contains(got.Body, "<Message>"+want) {
			t.Errorf("%s %s: got %+v, %v; want %q", q.Method, q.URL, got, err, want)
		}
	}
	for _, method := range []string{"PUT", "GET"} {
		check(harness.Request{Method: method, URL: s.Endpoint + "/box/k", Keys: keysOf(s)}, "User: arn:")
		u, err := client.Presign(ctx, method, "box", "k", time.Hour, nil)
		must.Succeed(t, err)
		check(harness.Request{Method: method, URL: u.String()}, "Access Denied.<")
	}

	// Upload with a presigned form.
	policy := minio.NewPostPolicy()
	must.Succeed(t, policy.SetBucket("box"))
	must.Succeed(t, policy.SetKey("k"))
	must.Succeed(t, policy.SetExpires(time.Now().Add(time.Hour)))
	u, fields, err := client.PresignedPostPolicy(ctx, policy)
	must.Succeed(t, err)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		must.Succeed(t, form.WriteField(name, value))
	}
	file, err := form.CreateFormFile("file", "k")
	must.Succeed(t, err)
	_, err = io.WriteString(file, "x")
	must.Succeed(t, err)
	must.Succeed(t, form.Close())
	check(harness.Request{Method: "POST", URL: u.String(), Body: body.String(),
		Header: []string{"Content-Type: " + form.FormDataContentType()}}, "Access Denied.<")
}
