package conform

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Site is a running S3 endpoint with three users, on which the conformance tests can run. The
// endpoint must serve websites under [WebsiteDomain], and must have a domain for the S3 API.
type Site struct {
	Endpoint         string // the URL of the site, as http://host:port
	Secure           string // the URL for TLS, as https://host:port; its gateway must have KMSKeys
	Main, Alt, Other User
	Proxy            Proxy // the proxy in front of the site, or "" if there is none
	Nginx            bool  // if true, Run sets Proxy to Nginx

	// Quick shortens the run. It tests multipart uploads of 10 MiB only with the first checksum
	// algorithm, instead of with each.
	Quick bool

	// Dial opens the connections to the site, for example in another network. If it is nil, Run
	// uses a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error) `json:"-"`

	transport *http.Transport

	mu    sync.Mutex
	tried map[string]int // the number of requests that were sent, by operation
}

// User is an account of the site.
type User struct{ ID, Email, AccessKey, SecretKey string }

// section is a group of test cases, which run one after the other. Different sections run in
// parallel.
type section struct {
	name  string
	cases []testCase
}

// testCase is a sequence of requests with its own bucket.
type testCase struct {
	name  string
	steps []step
}

// Run runs all conformance tests on the site, and logs the number of requests for each operation.
func (s *Site) Run(t *testing.T) {
	if s.Nginx {
		s.Proxy = Nginx
	}
	if s.Dial == nil {
		s.Dial = new(net.Dialer).DialContext
	}
	// The transport does not decompress replies, and accepts the certificates of test sites.
	s.transport = &http.Transport{DialContext: s.Dial, DisableCompression: true, MaxIdleConnsPerHost: 32,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer s.transport.CloseIdleConnections()

	// The outer subtest returns only when its parallel subtests have ended, so that the report is
	// complete.
	t.Run("tables", func(t *testing.T) {
		for _, sec := range []section{serviceCases(), bucketCases(), objectCases(), readCases(), listCases(),
			versionListCases(), versionCases(), deleteCases(), conditionCases(), copyCases(),
			multipartCases(), uploadListCases(), checksumCases(s.Quick), headerCases(),
			aclCases(), accessCases(), ownershipCases(), publicCases(), policyCases(), actionCases(),
			conditionKeyCases(), formCases(), corsCases(), tagCases(), lockCases(), presignedCases(), paymentCases(),
			lifecycleCases(), configurationCases(), replicationCases(), websiteCases(), redirectCases(), loggingCases(),
			notificationCases(), encryptionCases(), customerKeyCases(), kmsCases(), unsupportedCases(),
			habitCases(), spellingCases()} {
			t.Run(sec.name, func(t *testing.T) {
				t.Parallel()
				for _, c := range sec.cases {
					t.Run(c.name, func(t *testing.T) { s.runCase(t, c) })
				}
			})
		}
		t.Run("wire", func(t *testing.T) {
			t.Parallel()
			s.runWire(t)
		})
	})
	t.Log(s.report())
}

// runCase creates the bucket {b} and runs the steps of a case in order, until one fails.
func (s *Site) runCase(t *testing.T, c testCase) {
	// These are the values of the placeholders, such as {b} and {alt}, that each step can use.
	vars := map[string]string{
		"b": bucketName(), "c": bucketName(),
		"main": s.Main.ID, "alt": s.Alt.ID, "other": s.Other.ID,
		"mainmail": s.Main.Email, "altmail": s.Alt.Email, "othermail": s.Other.Email,
	}
	put("/{b}", "").run(t, s, vars)

	// complete stays true until a step is skipped because of the proxy.
	complete := true
	for _, st := range c.steps {
		if s.Proxy.changes(st) {
			complete = false
			continue
		}
		if !complete {
			// Do not check how often a text occurs in the reply. The expected counts include the
			// objects that the skipped steps would have created.
			st.counts = nil
		}
		// Copy the headers, because run replaces their placeholders in place, and cases can share a
		// step.
		st.header = slices.Clone(st.header)
		st.run(t, s, vars)
		if t.Failed() {
			return // the later steps depend on the one that has failed
		}
	}
}

// bucketName returns a new random name for a bucket.
func bucketName() string { return "conform-" + strings.ToLower(rand.Text()[:12]) }

// user returns the account of a sender. For the anonymous sender it returns the main account.
func (s *Site) user(w who) *User {
	switch w {
	case alt:
		return &s.Alt
	case other:
		return &s.Other
	}
	return &s.Main
}

// do signs and sends the request of a step, and returns the reply. The path is sent exactly as the
// step spells it.
func (s *Site) do(t *testing.T, st *step) *reply {
	t.Helper()
	endpoint := s.Endpoint
	if st.tls {
		endpoint = s.Secure
	}
	req, err := http.NewRequestWithContext(t.Context(), st.method, endpoint, strings.NewReader(st.content))
	if err != nil {
		t.Fatal(err)
	}
	path, query, _ := strings.Cut(st.target, "?")
	_, host, _ := strings.Cut(endpoint, "://")
	// The signer expects the host in an opaque URL.
	req.URL.Opaque = "//" + host + path
	req.URL.RawQuery = query

	// net/http ignores Host and Transfer-Encoding among the headers, and takes them from fields of
	// the request.
	unsized := false
	for _, h := range st.header {
		name, value, _ := strings.Cut(h, ":")
		value = strings.TrimPrefix(value, " ")
		switch name {
		case "Host":
			req.Host = value
		case "Transfer-Encoding":
			unsized = true
		default:
			req.Header.Add(name, value)
		}
	}
	if unsized {
		// net/http sends a body of unknown length in chunks.
		body := struct{ io.Reader }{strings.NewReader(st.content)}
		req.ContentLength = -1
		req.Body = io.NopCloser(body)
		req.GetBody = nil
	}
	s.sign(t, req, st, path)
	req.URL.Opaque = path // the request line must have only the path
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		t.Fatalf("%s %s: %v", st.method, st.target, err)
	}
	var body bytes.Buffer
	if st.method != http.MethodHead {
		// Make room for the whole body. ReadFrom needs MinRead more bytes for the read that finds
		// the end.
		body.Grow(int(resp.ContentLength) + bytes.MinRead)
	}
	_, err = body.ReadFrom(resp.Body)
	_ = resp.Body.Close() // the body has been read, so an error does not matter
	if err != nil {
		t.Errorf("%s %s: the reply was cut off: %v", st.method, st.target, err)
	}
	// Requests with another Host header, such as those for websites, are not counted.
	if req.Host == host {
		s.count(st)
	}
	return &reply{resp.StatusCode, resp.Header, body.String()}
}

// sign adds the step's signature to req, unless the step is anonymous. It uses Signature Version 4,
// or version 2 if the step asks for that.
func (s *Site) sign(t *testing.T, req *http.Request, st *step, path string) {
	t.Helper()
	u := s.user(st.user)
	switch {
	case st.user == nobody:
	case st.v2:
		signV2(req, u, path)
	default:
		// A step may bring its own hash of the body, such as a wrong one or UNSIGNED-PAYLOAD.
		hash := req.Header.Get("X-Amz-Content-Sha256")
		if hash == "" {
			sum := sha256.Sum256([]byte(st.content))
			hash = hex.EncodeToString(sum[:])
			req.Header.Set("X-Amz-Content-Sha256", hash)
		}
		signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
		cred := aws.Credentials{AccessKeyID: u.AccessKey, SecretAccessKey: u.SecretKey}
		if err := signer.SignHTTP(t.Context(), cred, req, hash, "s3", "us-east-1", time.Now()); err != nil {
			t.Fatal(err)
		}
	}
}

// signV2 signs a request with Signature Version 2. The request must have no sub-resources. It gets
// the current time as its X-Amz-Date, unless it has that header already.
func signV2(req *http.Request, u *User, path string) {
	if req.Header["X-Amz-Date"] == nil {
		req.Header.Set("X-Amz-Date", time.Now().UTC().Format(http.TimeFormat))
	}
	var amz []string
	for name, v := range req.Header {
		name = strings.ToLower(name)
		if strings.HasPrefix(name, "x-amz-") {
			amz = append(amz, name+":"+strings.TrimSpace(strings.Join(v, ","))+"\n")
		}
	}
	slices.Sort(amz)

	// The line for the Date header stays empty, because X-Amz-Date replaces it.
	text := req.Method + "\n" + req.Header.Get("Content-Md5") + "\n" + req.Header.Get("Content-Type") + "\n\n" +
		strings.Join(amz, "") + path
	mac := hmac.New(sha1.New, []byte(u.SecretKey))
	mac.Write([]byte(text))
	req.Header.Set("Authorization", "AWS "+u.AccessKey+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}
