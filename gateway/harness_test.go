package gateway

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/testkit/testhttp"
)

// site is a gateway with a fake cluster, behind a real HTTP server.
type site struct {
	t       *testing.T
	cluster *fakeCluster
	gateway *Gateway
	url     string
	metrics *prometheus.Registry
}

// These are the access keys with which a test can sign its requests.
const (
	alice  = "AKALICE"
	bob    = "AKBOB"
	nobody = "-" // leaves the request unsigned
)

// newSite starts a gateway with the accounts of alice and bob. Its fake cluster has the given
// number of name servers.
func newSite(t *testing.T, names int) *site {
	t.Helper()
	s := &site{t: t, cluster: newFake(names), metrics: prometheus.NewRegistry()}
	users := fakeAccounts{
		alice: {AccessKey: alice, Secret: "alice's secret", UserID: 0xa11ce},
		bob:   {AccessKey: bob, Secret: "bob's secret", UserID: 0xb0b},
	}
	var err error
	s.gateway, err = New(Options{
		EmbedBytes: -1, // Embed nothing, so that small objects reach the object servers too.
		Topology:   s.cluster, Accounts: users, Domains: []string{"s3.example.com"}, Metrics: s.metrics,
		ServiceID: cluster.NewServiceID(cluster.TypeGateway, 1),
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.gateway)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

// ask describes a request that a test sends. target is the escaped path and query.
type ask struct {
	method, target string
	host           string   // the Host header; "" for the address of the test's server
	key            string   // the access key that signs the request; "" stands for alice's
	header         []string // lines of the form "Name: value"
	body           string
}

// answer is the gateway's reply to a request of a test.
type answer struct {
	status int
	header http.Header
	body   string
}

// code returns the error code in the reply's body, or "" if the body is no error document.
func (a answer) code() string {
	var e struct {
		Code    string
		Wrapped string `xml:"Error>Code"` // S3 Control puts its code one level deeper.
	}
	_ = xml.Unmarshal([]byte(a.body), &e) // The code stays "" if the body is no error document.
	if strings.Contains(a.body, "<ErrorResponse>") {
		return e.Wrapped
	}
	return e.Code
}

// do signs and sends a request, with the path exactly as given. If the body of the reply breaks
// off, the answer's body is "cut off: " and the error.
func (s *site) do(a ask) answer {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), a.method, s.url, bytes.NewReader([]byte(a.body)))
	if err != nil {
		s.t.Fatal(err)
	}
	path, query, _ := strings.Cut(a.target, "?")
	req.URL.Opaque = path // net/http sends Opaque without escaping it again.
	req.URL.RawQuery = query
	if a.host != "" {
		req.Host = a.host
	}
	for _, h := range a.header {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	if a.key != nobody {
		if a.key == "" {
			a.key = alice
		}
		// An unknown access key gives an empty secret, so that a test can sign with such a key too.
		cred, _ := s.gateway.lookup(s.t.Context(), a.key)
		sign(req, path, query, a.key, cred, a.body)
	}
	resp, err := testhttp.Transport.RoundTrip(req)
	if err != nil {
		s.t.Fatalf("%s %s: %v", a.method, a.target, err)
	}
	b, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // Only the error of reading the body matters.
	if err != nil {
		return answer{resp.StatusCode, resp.Header, "cut off: " + err.Error()}
	}
	return answer{resp.StatusCode, resp.Header, string(b)}
}

// want sends a request, and checks the HTTP status and the S3 error code of the reply. code is ""
// for a reply without an error document.
func (s *site) want(status int, code string, a ask) answer {
	s.t.Helper()
	got := s.do(a)
	if got.status != status || got.code() != code {
		s.t.Errorf(
			"%s %s: got %d %s, want %d %s\n%s", a.method, a.target, got.status, got.code(), status, code, got.body)
	}
	return got
}

// sign adds a SigV4 signature to r, for the access key named key and the secret in cred. It shares
// no code with the gateway, so that the two cannot have the same bug.
func sign(r *http.Request, path, query, key string, cred s3.Credential, body string) {
	now := time.Now().UTC()
	sum := sha256.Sum256([]byte(body))
	r.Header.Set("X-Amz-Date", now.Format("20060102T150405Z"))
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))

	// Build the canonical request, in which all headers are signed.
	host := r.Host
	if host == "" {
		host = r.URL.Host
	}
	lines := map[string]string{"host": host}
	for name, v := range r.Header {
		lines[strings.ToLower(name)] = strings.Join(v, ",")
	}
	names := make([]string, 0, len(lines))
	for n := range lines {
		names = append(names, n)
	}
	slices.Sort(names)
	var canonical strings.Builder
	decoded, _ := url.PathUnescape(path)
	const keepSlash = true
	canonical.WriteString(r.Method + "\n" + escapeSigned(decoded, keepSlash) + "\n" + canonicalQuery(query) + "\n")
	for _, n := range names {
		canonical.WriteString(n + ":" + strings.TrimSpace(lines[n]) + "\n")
	}
	signed := strings.Join(names, ";")
	canonical.WriteString("\n" + signed + "\n" + hex.EncodeToString(sum[:]))

	// Derive the signing key by one HMAC for each part of the scope. One more HMAC, of the text,
	// gives the signature.
	scope := now.Format("20060102") + "/us-east-1/s3/aws4_request"
	hashed := sha256.Sum256([]byte(canonical.String()))
	text := "AWS4-HMAC-SHA256\n" + now.Format("20060102T150405Z") + "\n" + scope + "\n" + hex.EncodeToString(hashed[:])
	mac := []byte("AWS4" + cred.Secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		h := hmac.New(sha256.New, mac)
		h.Write([]byte(part))
		mac = h.Sum(nil)
	}
	r.Header.Set(
		"Authorization",
		"AWS4-HMAC-SHA256 Credential="+key+"/"+scope+", SignedHeaders="+signed+", Signature="+hex.EncodeToString(mac))
}

// canonicalQuery returns a query as SigV4 signs it: escaped, and sorted by parameters.
func canonicalQuery(query string) string {
	if query == "" {
		return ""
	}
	const keepSlash = false
	parts := strings.Split(query, "&")
	for i, p := range parts {
		name, value, _ := strings.Cut(p, "=")
		name, _ = url.QueryUnescape(name)
		value, _ = url.QueryUnescape(value)
		parts[i] = escapeSigned(name, keepSlash) + "=" + escapeSigned(value, keepSlash)
	}
	slices.Sort(parts)
	return strings.Join(parts, "&")
}

// escapeSigned percent-encodes all bytes but the unreserved characters, as SigV4 requires.
func escapeSigned(s string, keepSlash bool) string {
	const unreservedCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~"
	var b strings.Builder
	for i := range len(s) {
		c := s[i]
		if strings.IndexByte(unreservedCharacters, c) >= 0 || (keepSlash && c == '/') {
			b.WriteByte(c)
		} else {
			b.WriteString("%" + strings.ToUpper(hex.EncodeToString([]byte{c})))
		}
	}
	return b.String()
}

// useCluster connects the gateway to another cluster. Name servers embed the objects of up to
// embedBytes bytes, and none if it is negative.
func (s *site) useCluster(topology cluster.Topology, embedBytes int64) {
	g := s.gateway
	g.topology = topology
	g.content = content.New(content.Options{Topology: topology, Clock: g.clock, Logger: g.log, EmbedBytes: embedBytes})
}
