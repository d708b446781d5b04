//go:build linux

package nginx

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/fastcgi"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// ways lists the combinations of protocols: HTTP or HTTPS from the client to nginx, and HTTP or
// FastCGI from nginx to the gateway.
var ways = []struct {
	name   string
	secure bool
	flags  []string
}{
	{"HTTP", false, nil}, {"HTTPS", true, nil}, {"HTTPS and FastCGI", true, []string{"--fastcgi"}},
}

// TestClients uses the AWS SDK through nginx, with path-style and with virtual-hosted addresses.
func TestClients(t *testing.T) {
	t.Parallel()
	for _, way := range ways {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, way.secure, way.flags)
			for _, pathStyle := range []bool{false, true} {
				p.objects(
					p.client(func(o *s3.Options) { o.UsePathStyle = pathStyle }),
					fmt.Sprintf("box-%v", pathStyle),
				)
			}
			p.addresses()
			p.customerKey()
			p.abort()

			// nginx must not buffer bodies in temporary files. It unlinks such files at once, so
			// only its log shows them.
			if log, err := os.ReadFile(p.store.Path("error.log")); err != nil ||
				bytes.Contains(log, []byte("buffered to a temporary file")) {
				t.Errorf("nginx has stored bodies in files: %s, %v", log, err)
			}
		})
	}
}

// objects creates a bucket, and stores objects whose keys a proxy might change. It reads them
// whole, by range and with a presigned URL, and lists them.
func (p *proxy) objects(c *s3.Client, bucket string) {
	p.t.Helper()
	ctx := p.t.Context()
	_, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket})
	must.Succeed(p.t, err)
	keys := []string{
		"a/b",
		"a%2Fb",
		"a+b c",
		"a//b//",
		"/begin",
		"ümläut/日本",
		"..x/.y",
		"q?a=b&c#d",
		"%",
		"~'()*!$&;=:@,",
	}
	for i, key := range keys {
		// The size grows with each key, from a few bytes to some megabytes.
		body := bytes.Repeat([]byte(key), 1+i*30_000)

		// Over HTTPS, hide that the body can seek. The SDK then sends it in aws-chunked encoding
		// with a trailer.
		var src io.Reader = bytes.NewReader(body)
		if p.secure {
			src = io.MultiReader(src)
		}
		_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: src,
			ContentLength: aws.Int64(int64(len(body))), ChecksumAlgorithm: types.ChecksumAlgorithmCrc64nvme,
			Metadata: map[string]string{"under_score": "1", "hy-phen": "2"}})
		if err != nil {
			p.t.Errorf("put %q: %v", key, err)
			continue
		}
		got, err := c.GetObject(
			ctx,
			&s3.GetObjectInput{Bucket: &bucket, Key: &key, ChecksumMode: types.ChecksumModeEnabled},
		)
		if err != nil {
			p.t.Errorf("get %q: %v", key, err)
			continue
		}
		b, err := io.ReadAll(got.Body)
		hasMetadata := got.Metadata["under_score"] == "1" && got.Metadata["hy-phen"] == "2"
		if err != nil || !bytes.Equal(b, body) || !hasMetadata {
			p.t.Errorf("get %q: %d bytes, %v, %v; want %d", key, len(b), err, got.Metadata, len(body))
		}
		part, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key, Range: aws.String("bytes=1-")})
		if len(body) == 1 {
			continue // A body of one byte has no such range.
		}
		must.Succeed(p.t, err)
		if b, err := io.ReadAll(part.Body); err != nil || !bytes.Equal(b, body[1:]) || part.ContentRange == nil {
			p.t.Errorf("a range of %q: %d bytes, %v", key, len(b), err)
		}
	}
	list, err := c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket})
	must.Succeed(p.t, err)
	if len(list.Contents) != len(keys) {
		p.t.Errorf("%d keys are listed, want %d", len(list.Contents), len(keys))
	}
	url, err := s3.NewPresignClient(c).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &keys[1]})
	must.Succeed(p.t, err)
	resp, err := (&http.Client{Transport: p.transport()}).Get(url.URL)
	must.Succeed(p.t, err)
	_ = resp.Body.Close()
	if resp.StatusCode != 200 {
		p.t.Errorf("a presigned URL got %s", resp.Status)
	}
}

// addresses checks that bucket policies see the client's real address, and not an address that the
// client claims in a header.
func (p *proxy) addresses() {
	p.t.Helper()
	ctx := p.t.Context()
	bucket := "office"
	key := "k"
	c := p.client()
	_, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket})
	must.Succeed(p.t, err)
	_, err = c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")})
	must.Succeed(p.t, err)

	// The client is at 127.0.0.1, and claims to be at 198.51.100.9. The policy also demands the
	// client's real protocol.
	for _, tc := range []struct {
		allowed string
		status  int
	}{{"127.0.0.1/32", 200}, {"198.51.100.0/24", 403}} {
		secure := fmt.Sprint(p.secure)
		policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::office/*","Condition":{"IpAddress":{"aws:SourceIp":"` + tc.allowed +
			`"},"Bool":{"aws:SecureTransport":"` + secure + `"}}}]}`
		if p.secure {
			policy = strings.Replace(policy, `"Bool"`, `"NumericEquals":{"s3:TlsVersion":"1.3"},"Bool"`, 1)
		}
		_, err = c.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: &policy})
		must.Succeed(p.t, err)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.endpoint()+"/office/k", nil)
		must.Succeed(p.t, err)
		req.Header.Set("X-Forwarded-For", "198.51.100.9")
		req.Header.Set("Forwarded", "for=198.51.100.9")
		req.Header.Set("X-Real-Ip", "198.51.100.9")
		resp, err := p.transport().RoundTrip(req)
		must.Succeed(p.t, err)
		_ = resp.Body.Close()
		if resp.StatusCode != tc.status {
			p.t.Errorf("with a policy for %s: got %s, want %d", tc.allowed, resp.Status, tc.status)
		}
	}
}

// customerKey checks that a key of SSE-C is accepted only when the client has sent it over TLS.
func (p *proxy) customerKey() {
	p.t.Helper()
	key := bytes.Repeat([]byte("k"), 32)
	sum := md5.Sum(key)
	_, err := p.client().PutObject(p.t.Context(), &s3.PutObjectInput{Bucket: aws.String("office"),
		Key: aws.String("secret"), Body: strings.NewReader("x"), SSECustomerAlgorithm: aws.String("AES256"),
		SSECustomerKey:    aws.String(base64.StdEncoding.EncodeToString(key)),
		SSECustomerKeyMD5: aws.String(base64.StdEncoding.EncodeToString(sum[:]))})
	if p.secure && err != nil {
		p.t.Errorf("SSE-C: %v", err)
	}
	refused := err != nil && strings.Contains(err.Error(), "secure connection")
	if !p.secure && !refused {
		p.t.Errorf("SSE-C without TLS: got %v, want a refusal that asks for a secure connection", err)
	}
}

// abort cancels an upload halfway, and checks that the gateway behind nginx notices it.
func (p *proxy) abort() {
	p.t.Helper()
	url, err := s3.NewPresignClient(p.client()).PresignPutObject(p.t.Context(),
		&s3.PutObjectInput{Bucket: aws.String("office"), Key: aws.String("aborted")})
	must.Succeed(p.t, err)
	ctx, cancel := context.WithCancel(p.t.Context())
	body, sent := io.Pipe()
	go func() {
		_, _ = sent.Write(make([]byte, 1<<20)) // The write fails if the request has already ended.
		time.Sleep(500 * time.Millisecond)     // Give nginx time to pass the bytes on.
		cancel()
		_ = sent.CloseWithError(context.Canceled) // The transport may still be waiting for the body.
	}()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url.URL, body)
	must.Succeed(p.t, err)
	req.ContentLength = 10 << 20
	if _, err := p.transport().RoundTrip(req); !errors.Is(err, context.Canceled) {
		p.t.Errorf("an aborted upload: %v", err)
	}

	// Wait until the gateway logs the upload with a status of 4xx. The timeout is below a minute,
	// because after a minute the gateway would give up on the stalled upload anyway.
	harness.Within(45*time.Second).For(p.t, "the gateway to notice an aborted upload", func() error {
		if log, _ := os.ReadFile(p.store.Path("access.log")); !strings.Contains(string(log), "key=aborted status=4") {
			return fmt.Errorf("its log has %s", harness.Tail(string(log), 600))
		}
		return nil
	})
}

// brokenGateway starts a fake gateway that closes each connection after the first byte. It returns
// its address, and a counter of its connections.
func brokenGateway(t *testing.T) (address string, requests *atomic.Int64) {
	t.Helper()
	l := harness.Listen(t, "127.0.0.1")
	requests = new(atomic.Int64)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			requests.Add(1)
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	return l.Addr().String(), requests
}

// TestReadsGoOn checks that nginx retries a read at another gateway when one gateway fails. It also
// checks that nginx listens on IPv6.
func TestReadsGoOn(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--fastcgi"}} {
		address, requests := brokenGateway(t)
		const withTLS = false
		p := startProxy(t, withTLS, flags, address)
		for i := range 6 {
			if _, err := p.client().ListBuckets(t.Context(), &s3.ListBucketsInput{}); err != nil {
				t.Errorf("%v: read %d: %v", flags, i, err)
			}
		}
		if requests.Load() == 0 {
			t.Errorf("%v: the broken gateway got no request", flags)
		}

		// Check IPv6 only if this machine has it.
		if l, err := net.Listen("tcp6", "[::1]:0"); err == nil {
			_ = l.Close()
			c, err := net.Dial("tcp6", fmt.Sprintf("[::1]:%d", p.port))
			must.Succeed(t, err)
			_ = c.Close()
		}
	}
}

// TestCutRead checks that a client notices at once when a gateway dies in the middle of a reply.
func TestCutRead(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--fastcgi"}} {
		// The second gateway is a fake, which marks its replies and breaks them off.
		l := harness.Listen(t, "127.0.0.1")
		dying := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Dying", "1")
			if r.URL.Path == "/box/k" { // The reply for the path /box has no Content-Length.
				w.Header().Set("Content-Length", "1000000")
			}
			_, _ = w.Write(make([]byte, 100_000))
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		})}
		go func() { _ = dying.Serve(fastcgi.Listener{Listener: l}) }()
		t.Cleanup(func() { _ = dying.Close() })
		const withTLS = false
		p := startProxy(t, withTLS, flags, l.Addr().String())

		// The timeout must be below 75 s, because after that time nginx would close the idle
		// connection anyway. nginx uses the two gateways in turn, so each path is requested twice.
		client := &http.Client{Transport: p.transport(), Timeout: time.Minute}
		cut := 0
		for _, path := range []string{"/box/k", "/box/k", "/box", "/box"} {
			resp, err := client.Get(p.endpoint() + path)
			must.Succeed(t, err)
			n, err := io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			if resp.Header.Get("X-Dying") == "" {
				continue // The healthy gateway has answered.
			}
			cut++
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%v: %s: a cut reply with %d bytes ended with %v", flags, path, n, err)
			}
		}
		if cut != 2 {
			t.Errorf("%v: %d replies were cut, want 2", flags, cut)
		}
	}
}

// lateListener accepts connections that close as late as possible: their Close waits until nginx
// has closed its side, or has sent another request, which then gets no answer.
type lateListener struct{ net.Listener }

func (l lateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return lateConn{c}, err
}

type lateConn struct{ net.Conn }

// Close waits until the other side has closed the connection, or has sent another byte.
func (c lateConn) Close() error {
	_, _ = c.Read(make([]byte, 1))
	return c.Conn.Close()
}

// TestEndOfConnection checks that nginx does not reuse a connection that the gateway closes after
// its reply. A write that nginx sent on that connection would get 502.
func TestEndOfConnection(t *testing.T) {
	t.Parallel()
	l := harness.Listen(t, "127.0.0.1")
	closing := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.Header().Set("X-Closing", "1")
	})}
	go func() { _ = closing.Serve(fastcgi.Listener{Listener: lateListener{l}}) }()
	t.Cleanup(func() { _ = closing.Close() })
	const withTLS = false
	p := startProxy(t, withTLS, []string{"--fastcgi"}, l.Addr().String())
	client := &http.Client{Transport: p.transport(), Timeout: rig.Timeout}
	closed := 0
	for range 6 { // nginx sends half of the requests to the real gateway.
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, p.endpoint()+"/box/k", nil)
		must.Succeed(t, err)
		resp, err := client.Do(req)
		must.Succeed(t, err)
		_ = resp.Body.Close()
		if resp.Header.Get("X-Closing") != "" {
			closed++
		} else if resp.StatusCode != http.StatusNotFound { // The real gateway has no such bucket.
			t.Errorf("got %s", resp.Status)
		}
	}
	if closed != 3 {
		t.Errorf("%d connections were closed, want 3", closed)
	}
}

// TestNoRepetition checks that nginx does not retry a write at another gateway when a gateway fails
// during that write.
func TestNoRepetition(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--fastcgi"}} {
		address, writes := brokenGateway(t)
		const withTLS = false
		p := startProxy(t, withTLS, flags, address)
		bucket := "versions"
		key := "k"
		p.store.Put("/versions", "")
		p.store.Put("/versions?versioning",
			"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		done := 0
		for range 6 {
			if _, err := p.client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key}); err == nil {
				done++
			}
		}

		// Each write that has reached the broken gateway must have failed, and have made no
		// version.
		got, err := p.store.SDK().ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket})
		must.Succeed(t, err)
		if n := int(writes.Load()); n == 0 || done != 6-n || len(got.Versions) != done {
			t.Errorf(
				"%v: of 6 writes, the broken gateway got %d, %d were done, and there are %d versions",
				flags,
				n,
				done,
				len(got.Versions),
			)
		}
	}
}

// TestUpdate checks that `ostor-configure-nginx update` adds a gateway to the configuration, and
// keeps what an administrator has changed.
func TestUpdate(t *testing.T) {
	t.Parallel()
	const withTLS = false
	p := startProxy(t, withTLS, nil)
	read := func() string { return harness.ReadFile(t, p.store.Path("ostor-s3.conf")) }

	// An administrator adds a comment to the file. It must survive both updates.
	before := strings.Replace(read(), "gzip off;", "gzip off; # changed", 1)
	harness.WriteFile(t, p.store.Path("ostor-s3.conf"), before)
	if out := p.configure([]string{"update"}); !strings.Contains(out, "Nothing has changed") {
		t.Errorf("without a change: %s", out)
	}
	// The last argument is the address of the new gateway.
	out := p.configure([]string{"update"}, "127.0.0.1:9")
	want := strings.Replace(before, "    keepalive 64;\n", "    server 127.0.0.1:9;\n    keepalive 64;\n", 1)
	if got := read(); got != want || !strings.Contains(out, "nginx accepts the file") {
		t.Errorf("%s\ngot %s\nwant %s", out, got, want)
	}

	// An update must add proxy_send_timeout, which a file of release 0.3.0 lacks, and raise the
	// timeouts to fit --hold-for. It must also warn that the 768 connections which distributions
	// give nginx are too few.
	old := strings.Replace(want, "    proxy_send_timeout 300s;\n", "", 1)
	harness.WriteFile(t, p.store.Path("ostor-s3.conf"), old)
	out = p.configure([]string{"update", "--hold-for", "2m"}, "127.0.0.1:9")
	want = strings.ReplaceAll(want, "_timeout 300s;", "_timeout 600s;")
	if got := read(); got != want || !strings.Contains(out, "warning: nginx has 768 connections") {
		t.Errorf("%s\ngot %s\nwant %s", out, got, want)
	}
}
