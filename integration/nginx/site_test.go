//go:build linux

// Package nginx runs S3 clients through the real nginx, with the configuration that
// ostor-configure-nginx writes.
package nginx

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
)

const (
	domain        = "s3.example.com"
	consoleDomain = "console.example.com"
)

// site is a store with a gateway, and nginx in front of it.
type site struct {
	t      testing.TB
	dir    string
	config daemon.Config
	store  *ostor.Server
	port   int // of nginx
	pool   *x509.CertPool
	secure bool
	nginx  int // pid of its master
}

// newSite starts a store, and nginx with the configuration for these flags. other are more
// addresses of gateways.
func newSite(t testing.TB, secure bool, flags []string, other ...string) *site {
	t.Helper()
	if _, isTest := t.(*testing.T); isTest {
		longtest.Only(t, "builds a program, and runs nginx")
	}
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("needs nginx: apt-get install nginx")
	}
	s := &site{t: t, dir: t.TempDir(), config: daemon.Defaults(), secure: secure}
	s.config.Local, s.config.Run, s.config.Profile = s.path("local"), s.path("run"), "safe"
	s.config.AccessLog, s.config.KMS = s.path("access.log"), s.path("kms.keys")
	s.must(os.WriteFile(s.config.KMS, []byte(conform.KMSKeys), 0o600))
	s.config.Console = harness.FreeAddress(s.t)
	var err error
	s.store, err = ostor.Start(t.Context(), ostor.Options{Dir: s.path("s3"), Config: &s.config})
	s.must(err)
	t.Cleanup(func() { _ = s.store.Close() })

	s.port = harness.FreePort(t)
	if secure {
		s.certificate()
		flags = append(flags, "--ssl", "--ssl-cert", s.path("s3.crt"), "--ssl-key", s.path("s3.key"))
	}
	s.configure(append([]string{"create", "-D", domain, "-p", fmt.Sprint(s.port)}, flags...), other...)
	s.startNginx()
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) must(err error) { s.t.Helper(); harness.Must(s.t, err) }

var commands = sync.OnceValues(func() (string, error) { return programs.Build("ostor/cmd/ostor-configure-nginx") })

func TestMain(m *testing.M) { programs.Main(m) }

// configure runs ostor-configure-nginx for the gateway of the store and others. The nginx that it
// finds tests the configuration of this site.
func (s *site) configure(args []string, other ...string) string {
	s.t.Helper()
	bin, err := commands()
	s.must(err)
	if _, err := os.Stat(s.path("bin")); err != nil {
		s.must(os.Mkdir(s.path("bin"), 0o700))
		script := fmt.Sprintf("#!/bin/sh\nPATH=${PATH#*:}\nexec nginx -c %s \"$@\"\n", s.path("nginx.conf"))
		s.must(os.WriteFile(s.path("bin/nginx"), []byte(script), 0o700))
		s.must(os.WriteFile(s.path("nginx.conf"), []byte(fmt.Sprintf(nginxConf, s.dir)), 0o600))
	}
	args = append(args, "--file", s.path("ostor-s3.conf"), "--local-dir", s.config.Local, "--run-dir", s.config.Run,
		"--console", s.config.Console)
	for _, a := range append([]string{strings.TrimPrefix(s.store.Endpoint, "http://")}, other...) {
		args = append(args, "--gateway", a)
	}
	cmd := exec.Command(filepath.Join(bin, "ostor-configure-nginx"), args...)
	cmd.Env = append(os.Environ(), "PATH="+s.path("bin")+":"+os.Getenv("PATH"))
	return harness.RunCombined(s.t, cmd)
}

// nginxConf is like the configuration of distributions, with a default server that has the same
// settings as theirs.
const nginxConf = `pid %[1]s/nginx.pid;
error_log %[1]s/error.log warn;
events { worker_connections 768; }
http {
	sendfile on;
	tcp_nopush on;
	gzip on;
	access_log %[1]s/nginx.log;
	client_body_temp_path %[1]s/temp;
	proxy_temp_path %[1]s/temp;
	fastcgi_temp_path %[1]s/temp;
	uwsgi_temp_path %[1]s/temp;
	scgi_temp_path %[1]s/temp;
	include %[1]s/ostor-s3.conf;
}
`

func (s *site) startNginx() {
	s.t.Helper()
	args := []string{"-c", s.path("nginx.conf"), "-g", "daemon off;"}
	if os.Getuid() == 0 {
		args[3] += " user root;"
	}
	cmd := exec.Command("nginx", args...)
	harness.EndWithParent(cmd, syscall.SIGTERM)
	s.nginx = harness.Start(s.t, cmd, syscall.SIGTERM).Pid()
	s.t.Cleanup(func() {
		if b, err := os.ReadFile(s.path("error.log")); err == nil && s.t.Failed() {
			s.t.Logf("the log of nginx:\n%.3000s", b)
		}
	})
	s.waitFor(s.address())
	time.Sleep(1100 * time.Millisecond) // gateways look for ostor-configure-nginx once a second
}

// waitFor waits until nginx listens on an address.
func (s *site) waitFor(address string) {
	s.t.Helper()
	harness.Within(time.Minute).For(s.t, "nginx", func() error { return harness.Accepts(address) })
}

// addHTTP makes nginx serve HTTP beside HTTPS, with a line that an administrator would add. It
// returns the address.
func (s *site) addHTTP() string {
	s.t.Helper()
	address := harness.FreeAddress(s.t)
	b, err := os.ReadFile(s.path("ostor-s3.conf"))
	s.must(err)
	text := strings.Replace(string(b), "server {\n", "server {\n    listen "+address+";\n", 1)
	s.must(os.WriteFile(s.path("ostor-s3.conf"), []byte(text), 0o600))
	s.must(syscall.Kill(s.nginx, syscall.SIGHUP))
	s.waitFor(address)
	return address
}

func (s *site) address() string { return harness.Loopback(s.port) }

// certificate makes a wildcard certificate for the API and for websites.
func (s *site) certificate() {
	s.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	c := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		DNSNames:  []string{domain, "*." + domain, "*." + conform.WebsiteDomain, consoleDomain},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	s.must(err)
	c, err = x509.ParseCertificate(der)
	s.must(err)
	s.pool = x509.NewCertPool()
	s.pool.AddCert(c)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	for name, b := range map[string]*pem.Block{"s3.crt": {Type: "CERTIFICATE", Bytes: der},
		"s3.key": {Type: "PRIVATE KEY", Bytes: secret}} {
		s.must(os.WriteFile(s.path(name), pem.EncodeToMemory(b), 0o600))
	}
}

// transport connects to nginx whatever the name of the host is.
func (s *site) transport() *http.Transport {
	return &http.Transport{DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: s.pool},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", s.address())
		}}
}

func (s *site) endpoint() string {
	scheme := "http"
	if s.secure {
		scheme = "https"
	}
	return fmt.Sprintf("%s://%s:%d", scheme, domain, s.port)
}

// client returns a client of the first user. It does not repeat requests.
func (s *site) client(options ...func(*s3.Options)) *s3.Client {
	virtualHosts := func(o *s3.Options) { o.UsePathStyle = false }
	return harness.SDK(s.endpoint(), harness.Keys{AccessKey: s.store.AccessKey, SecretKey: s.store.SecretKey},
		append([]func(*s3.Options){virtualHosts, harness.NoRetries, harness.Over(s.transport(), 0)}, options...)...)
}

// user makes another user.
func (s *site) user(email string) conform.User {
	s.t.Helper()
	running, err := daemon.FindRunning(s.config, s.path("s3"))
	s.must(err)
	defer func() { _ = running.Close() }()
	accounts, err := running.Accounts()
	s.must(err)
	u, err := accounts.Create(s.t.Context(), account.CreateOptions{Email: email})
	s.must(err)
	return conform.User{ID: u.ID.String(), Email: email, AccessKey: u.Keys[0].AccessKey, SecretKey: u.Keys[0].Secret}
}
