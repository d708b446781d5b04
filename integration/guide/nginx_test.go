//go:build linux

package guide

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/testkit/must"
)

// has reports whether a program is installed. pkg is the Debian package that provides it. In CI, a
// missing program fails the test.
func has(t *testing.T, program, pkg string) bool {
	t.Helper()
	_, err := exec.LookPath(program)
	if err != nil && os.Getenv("CI") != "" {
		t.Fatalf("%s is not installed: run contrib/install-e2e-deps.sh", program)
	}
	if err != nil {
		t.Logf("what needs %s is left out, because it is not installed: apt-get install %s", program, pkg)
	}
	return err == nil
}

// readThroughNginx reads an object anonymously through nginx, at the domain that the manual sets
// up. The bucket policy allows this only for the address of the third host, which is the client. So
// the gateway must learn the client's address from nginx.
func (s *site) readThroughNginx(bucket, key, content string) {
	s.t.Helper()
	if !has(s.t, "nginx", "nginx") {
		return
	}

	// Whatever the URL says, this transport connects from the third host to the nginx on the first.
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.Hosts[2].Dial(ctx, "tcp", "10.0.0.1:80")
	}}
	c := s.Hosts[0].Client().SDK()
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::` + bucket + `/*","Condition":{"IpAddress":{"aws:SourceIp":"10.0.0.3"}}}]}`
	_, err := c.PutBucketPolicy(s.t.Context(), &awss3.PutBucketPolicyInput{Bucket: &bucket, Policy: &policy})
	must.Succeed(s.t, err)

	// Gateways need up to a second to notice what ostor-configure-nginx has set up.
	time.Sleep(1100 * time.Millisecond)
	resp, err := (&http.Client{Transport: transport}).Get("http://" + bucket + ".s3.example.com/" + key)
	must.Succeed(s.t, err)
	b, err := io.ReadAll(resp.Body)
	if err != nil || string(b) != content {
		s.t.Errorf("through nginx, a client without credentials got %s %q, %v", resp.Status, b, err)
	}

	// A signed PUT must get through nginx too, even with a key that a proxy might decode.
	through := awss3.New(c.Options(), func(o *awss3.Options) {
		o.BaseEndpoint = aws.String("http://s3.example.com")
		o.UsePathStyle = false
		o.HTTPClient = &http.Client{Transport: transport}
	})
	_, err = through.PutObject(s.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: aws.String("a+b/%2F"),
		Body: strings.NewReader(content)})
	must.Succeed(s.t, err)
}
