package s3

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/prometheus/client_golang/prometheus"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/kms"
	"ostor/gateway/traffic"
	"ostor/integration/conform"
	"ostor/internal/cluster"
	"ostor/internal/settings/stored"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testgateway"
	"ostor/nameserver"
)

// site is a cluster on a file system in memory, with a gateway, three customers and a system
// account.
type site struct {
	t                 testing.TB
	cluster           *testcluster.Cluster // has no servers if OSTOR_SITE is set
	topology          *discovery.Topology
	accounts          *account.Accounts
	gateway           *testgateway.Server
	metrics           *prometheus.Registry
	alice, bob, carol account.User
	root              account.User // may use the management API
	iamUser           account.User // an IAM user in alice's account, which setUp creates
	traffic           *traffic.Log
	kms               kms.File
}

const domain = "s3.example.com"

// newSite starts a cluster in this process, with the given numbers of name servers and object
// servers. If OSTOR_SITE is set, it joins a running server instead.
func newSite(t testing.TB, names, objects int) *site {
	t.Helper()
	if dir := os.Getenv("OSTOR_SITE"); dir != "" {
		return joinSite(t, dir)
	}
	return newSiteWith(t, serversOfSite(names, objects))
}

// serversOfSite returns the options for a cluster with these numbers of name servers and object
// servers. The name servers have no partners, because partners write in the background, while tests
// check that a request writes nothing.
func serversOfSite(names, objects int) testcluster.Options {
	return testcluster.Options{Names: names, Objects: objects, FullSize: true,
		Name: func(o *nameserver.Options) { o.Partners = nil }}
}

// sent counts the requests that the tests in this process have sent.
var sent atomic.Int64

// joinSite connects to a running `ostor serve` that has its store and its sockets in dir, and
// answers at OSTOR_ENDPOINT. This is how integration/attack runs this package's attack tests
// against a real process. The tests then cannot inspect the servers.
func joinSite(t testing.TB, dir string) *site {
	t.Helper()
	s := &site{t: t, cluster: &testcluster.Cluster{}}
	c := daemon.Defaults()
	c.Run = dir + "/run"
	c.Log = "error"
	running, err := daemon.FindRunning(c, dir+"/s3")
	must.Succeed(t, err)
	s.topology = running.Topology
	cleanup.Register(t, func() { must.Succeed(t, s.topology.Close()) })
	s.accounts, err = running.Accounts()
	must.Succeed(t, err)
	s.createUsers()
	s.gateway = &testgateway.Server{URL: os.Getenv("OSTOR_ENDPOINT")}
	cleanup.Register(t, func() { t.Logf("sent %d requests", sent.Load()) })
	return s
}

// newSiteWith starts a cluster, and a gateway with all features.
func newSiteWith(t testing.TB, o testcluster.Options) *site {
	t.Helper()
	s := newSiteWithoutGateway(t, o)
	fs := s.cluster.FS
	id := cluster.NewServiceID(cluster.TypeGateway, 1)
	s.metrics = prometheus.NewRegistry()
	s.traffic = traffic.Open(traffic.Options{FS: fs, Gateway: id, Period: time.Hour, Logger: testcluster.Logger(),
		On: func() bool { return true }, Keep: func() time.Duration { return time.Hour }})
	cleanup.Register(t, s.traffic.Close)
	return s.with(gateway.Options{KMS: s.kms, Domains: []string{domain}, Websites: []string{conform.WebsiteDomain},
		Manage: &admin.Options{Volume: s.cluster.Volume.ID, Accounts: s.accounts, Settings: settings{fs},
			Traffic: traffic.Periods{FS: fs}, Audit: audit.New(fs, 1, nil, testcluster.Logger()),
			Config: &stored.Store{FS: fs}},
		Traffic:  s.traffic,
		Unsigned: func() bool { return s.topology.Settings().On(discovery.SettingUnsigned) },
		LogEvery: func() time.Duration { return time.Second },
		Metrics:  s.metrics, ServiceID: id})
}

// newSiteWithoutGateway starts the servers, and creates the users.
func newSiteWithoutGateway(t testing.TB, o testcluster.Options) *site {
	t.Helper()
	c := testcluster.Start(t, o)
	accounts, err := testgateway.Accounts(c.Topology, nil)
	must.Succeed(t, err)
	s := &site{t: t, cluster: c, topology: c.Topology, accounts: accounts}
	s.kms = kms.File{Path: filepath.Join(t.TempDir(), "keys")}
	must.Succeed(t, os.WriteFile(s.kms.Path, []byte(conform.KMSKeys), 0o600))
	s.createUsers()
	return s
}

// with returns a copy of the site with a new gateway. The gateway uses the accounts of s. It also
// uses the topology of s, unless o.Topology is set.
func (s *site) with(o gateway.Options) *site {
	s.t.Helper()
	if o.Topology == nil {
		o.Topology = s.topology
	}
	o.Accounts = s.accounts
	other := *s
	other.gateway = testgateway.Start(s.t, o.Topology, o)
	return &other
}

// withJobs serves the site's gateway on a new address and starts its background jobs, as `ostor
// serve` does. It returns a copy of the site that uses this address.
func (s *site) withJobs() *site {
	s.t.Helper()
	other := *s
	other.gateway = testgateway.Serve(s.t, s.gateway.Gateway)
	return &other
}

// createUsers creates the accounts of the customers alice, bob and carol, and the system account
// root.
func (s *site) createUsers() {
	s.t.Helper()
	for _, u := range []struct {
		user *account.User
		account.CreateOptions
	}{
		{&s.alice, account.CreateOptions{Email: "alice@example.com"}},
		{&s.bob, account.CreateOptions{Email: "bob@example.com"}},
		{&s.carol, account.CreateOptions{Email: "carol@example.com"}},
		{&s.root, account.CreateOptions{Email: "root@example.com", System: true}},
	} {
		var err error
		*u.user, err = s.accounts.Create(s.t.Context(), u.CreateOptions)
		must.Succeed(s.t, err)
	}
}

// settings implements admin.Settings.
type settings struct{ fs fsbackend.FS }

func (s settings) LoadSettings() (discovery.Settings, error) { return discovery.LoadSettings(s.fs) }

func (s settings) PutSettings(changes ...discovery.Setting) (discovery.Settings, error) {
	return discovery.PutSettings(s.fs, changes...)
}

// ask describes an HTTP request that a test sends. Its target is the escaped path and query.
type ask struct {
	method, target string
	body           string
	header         []string      // lines of the form "Name: value"
	host           string        // the Host header; "" means the server's address
	who            *account.User // the signer; nil means alice
	anonymous      bool          // The request is sent without a signature.
}

// answer is the reply to a request.
type answer struct {
	status int
	header http.Header
	body   string
}

// code returns the error code in the reply's body. It returns "" if the body is no error document
// of S3, S3 Control or MinIO's admin API.
func (a answer) code() string {
	var e struct {
		XMLName xml.Name
		Code    string
		Wrapped string `xml:"Error>Code"`
	}
	switch {
	case a.status >= 400 && json.Unmarshal([]byte(a.body), &e) == nil:
		// MinIO's admin API answers in JSON.
		return e.Code
	case !strings.Contains(a.body, "<Error"), xml.Unmarshal([]byte(a.body), &e) != nil:
		// The body is no XML error, so it has no code. The following cases use e, into which this
		// case's condition has decoded the body.
	case e.XMLName.Local == "Error":
		return e.Code
	case e.XMLName == xml.Name{Local: "ErrorResponse"}:
		// S3 Control wraps its errors in ErrorResponse. STS does too, but its element has a
		// namespace, and so does not match this case.
		return e.Wrapped
	}
	return ""
}

// between returns the text between the tags of the first XML element with this name in the reply's
// body, or "" if there is none.
func (a answer) between(element string) string {
	_, rest, ok := strings.Cut(a.body, "<"+element+">")
	if !ok {
		return ""
	}
	v, _, _ := strings.Cut(rest, "</"+element+">")
	return v
}

// request returns the unsigned HTTP request for a.
func (s *site) request(a ask) *http.Request {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), a.method, s.gateway.URL, bytes.NewReader([]byte(a.body)))
	must.Succeed(s.t, err)
	path, query, _ := strings.Cut(a.target, "?")
	host := strings.TrimPrefix(s.gateway.URL, "http://")
	// Opaque keeps the path exactly as it is written. The signer needs the host in it, which
	// site.send removes again.
	req.URL.Opaque = "//" + host + path
	req.URL.RawQuery = query
	if a.host != "" {
		req.Host = a.host
	}
	for _, h := range a.header {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	return req
}

// do sends a request, and returns the reply. Unless the request is anonymous, it signs it with the
// signer of the AWS SDK.
func (s *site) do(a ask) answer {
	s.t.Helper()
	if a.anonymous {
		return s.send(s.request(a))
	}
	return s.send(s.signed(a))
}

// signed returns the HTTP request for a, with a version 4 signature in its header.
func (s *site) signed(a ask) *http.Request {
	s.t.Helper()
	req := s.request(a)
	who := a.who
	if who == nil {
		who = &s.alice
	}
	hash := hashOf(a.body)
	req.Header.Set("X-Amz-Content-Sha256", hash)
	must.Succeed(s.t, signer().SignHTTP(s.t.Context(), credentials(who), req, hash, "s3", "us-east-1", time.Now()))
	return req
}

// hashOf returns the SHA-256 of a body for x-amz-content-sha256.
func hashOf(body string) string {
	sum := sha256.Sum256([]byte(body))
	return hex.EncodeToString(sum[:])
}

// signer returns the SDK's version 4 signer. As S3 requires, it does not escape the path a second
// time.
func signer() *v4.Signer {
	return v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
}

func credentials(u *account.User) aws.Credentials {
	return aws.Credentials{AccessKeyID: u.Keys[0].AccessKey, SecretAccessKey: u.Keys[0].Secret}
}

// transport is the HTTP transport of all tests. It does not decompress replies, so that tests see
// the stored bytes.
var transport = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 32}

// send sends an HTTP request as it is, and reads the reply. If the reply breaks off, the answer's
// body is "cut off: " and the error.
func (s *site) send(req *http.Request) answer {
	s.t.Helper()
	sent.Add(1)
	// The signer needed the host in the URL, but the request line must have only the path.
	if rest, ok := strings.CutPrefix(req.URL.Opaque, "//"); ok {
		req.URL.Opaque = rest[strings.IndexByte(rest, '/'):]
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		s.t.Fatalf("%s %s: %v", req.Method, req.URL, err)
	}
	b, err := bodyOf(resp)
	_ = resp.Body.Close() // the body was read
	if err != nil {
		return answer{resp.StatusCode, resp.Header, "cut off: " + err.Error()}
	}
	return answer{resp.StatusCode, resp.Header, string(b)}
}

// want sends a request, checks the status and the error code of the reply, and returns the reply.
// An empty code means that the reply must not be an error.
func (s *site) want(status int, code string, a ask) answer {
	s.t.Helper()
	got := s.do(a)
	if got.status != status || got.code() != code {
		s.t.Errorf("%s %s: got %d %s, want %d %s\n%s", a.method, a.target, got.status, got.code(), status, code,
			got.body)
	}
	return got
}

// bucket creates a bucket for alice.
func (s *site) bucket(name string) {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/" + name})
}

func md5Header(body string) string {
	sum := md5.Sum([]byte(body))
	return "Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])
}

func etagOf(body string) string { return fmt.Sprintf("\"%x\"", md5.Sum([]byte(body))) }

func crc32Of(body string) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(body))))
}

// collect collects garbage on all name servers.
func (s *site) collect() {
	s.t.Helper()
	for _, n := range s.cluster.Names {
		must.Succeed(s.t, n.CollectNow(s.t.Context()))
	}
}
