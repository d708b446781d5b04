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
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

const (
	domain        = "s3.example.com"
	consoleDomain = "console.example.com"
)

func TestMain(m *testing.M) { rig.Main(m, 6) }

// proxy is nginx in front of a store.
type proxy struct {
	t      testing.TB
	store  *rig.Store
	port   int            // the port on which nginx listens
	pool   *x509.CertPool // has the certificate of nginx, if it serves HTTPS
	secure bool           // nginx serves HTTPS
	nginx  int            // the pid of nginx's master process
}

// startProxy starts a store, and an nginx in front of it, which serves HTTPS if secure is set.
// flags go to ostor-configure-nginx, and other has the addresses of further gateways.
func startProxy(t testing.TB, secure bool, flags []string, other ...string) *proxy {
	t.Helper()
	if _, isTest := t.(*testing.T); isTest {
		longtest.Only(t, "builds a program, and runs nginx")
	}
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("needs nginx: apt-get install nginx")
	}
	store := rig.NewSmallStore(t)
	harness.WriteFile(t, store.Path("kms.keys"), conform.KMSKeys)
	store.Serve("--access-log", store.Path("access.log"), "--kms", store.Path("kms.keys"),
		"--console", harness.FreeAddress(t))
	t.Cleanup(store.Stop) // The store must still stop cleanly, whatever nginx has sent it.

	p := &proxy{t: t, store: store, port: harness.FreePort(t), secure: secure}
	if secure {
		p.certificate()
		flags = append(flags, "--ssl", "--ssl-cert", p.store.Path("s3.crt"), "--ssl-key", p.store.Path("s3.key"))
	}
	p.configure(append([]string{"create", "-D", domain, "-p", fmt.Sprint(p.port)}, flags...), other...)
	p.startNginx()
	return p
}

// configure runs ostor-configure-nginx for the store's gateway and the other gateways, and returns
// the command's output. It puts a wrapper script named nginx first in PATH, so that the command's
// `nginx -t` tests the configuration of this proxy.
func (p *proxy) configure(args []string, other ...string) string {
	p.t.Helper()
	// The first call of configure writes bin/nginx, a shell script that runs the real nginx with
	// this proxy's main configuration file. That call also writes this file, nginx.conf.
	if _, err := os.Stat(p.store.Path("bin")); err != nil {
		must.Succeed(p.t, os.Mkdir(p.store.Path("bin"), 0o700))
		// The script removes its own directory from the front of PATH, to find the real nginx.
		script := fmt.Sprintf("#!/bin/sh\nPATH=${PATH#*:}\nexec nginx -c %s \"$@\"\n", p.store.Path("nginx.conf"))
		must.Succeed(p.t, os.WriteFile(p.store.Path("bin/nginx"), []byte(script), 0o700))
		harness.WriteFile(p.t, p.store.Path("nginx.conf"), fmt.Sprintf(nginxConf, p.store.Home))
	}
	args = append(args, "--file", p.store.Path("ostor-s3.conf"),
		"--console", strings.TrimPrefix(p.store.Console, "http://"))
	for _, a := range append([]string{strings.TrimPrefix(p.store.Endpoint, "http://")}, other...) {
		args = append(args, "--gateway", a)
	}
	cmd := p.store.Command("ostor-configure-nginx", args...)
	cmd.Env = append(cmd.Env, "PATH="+p.store.Path("bin")+":"+os.Getenv("PATH"))
	return harness.RunCombined(p.t, cmd)
}

// nginxConf is the main configuration file of nginx. It has the same settings as the files that
// distributions ship, but keeps all files in the test's directory.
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

// startNginx starts nginx in the foreground, and waits until nginx can serve requests. If the test
// fails, the error log of nginx is printed.
func (p *proxy) startNginx() {
	p.t.Helper()
	args := []string{"-c", p.store.Path("nginx.conf"), "-g", "daemon off;"}
	if os.Getuid() == 0 {
		args[3] += " user root;" // Otherwise the workers could not use the test's directory.
	}
	cmd := exec.Command("nginx", args...)
	harness.EndWithParent(cmd, syscall.SIGTERM)
	p.nginx = harness.Start(p.t, cmd, syscall.SIGTERM).Pid()
	p.t.Cleanup(func() {
		if b, err := os.ReadFile(p.store.Path("error.log")); err == nil && p.t.Failed() {
			p.t.Logf("the log of nginx:\n%.3000s", b)
		}
	})
	p.waitFor(p.address())

	// Gateways need up to a second to notice what ostor-configure-nginx has set up.
	time.Sleep(1100 * time.Millisecond)
}

// waitFor waits until nginx listens on an address.
func (p *proxy) waitFor(address string) {
	p.t.Helper()
	rig.Wait.For(p.t, "nginx", func() error { return harness.Accepts(address) })
}

// addHTTP makes nginx serve HTTP beside HTTPS, with a configuration line that an administrator
// would add. It returns the address at which nginx serves HTTP.
func (p *proxy) addHTTP() string {
	p.t.Helper()
	address := harness.FreeAddress(p.t)
	b, err := os.ReadFile(p.store.Path("ostor-s3.conf"))
	must.Succeed(p.t, err)
	text := strings.Replace(string(b), "server {\n", "server {\n    listen "+address+";\n", 1)
	harness.WriteFile(p.t, p.store.Path("ostor-s3.conf"), text)
	must.Succeed(p.t, syscall.Kill(p.nginx, syscall.SIGHUP))
	p.waitFor(address)
	return address
}

func (p *proxy) address() string { return harness.Loopback(p.port) }

// certificate writes a self-signed certificate and its key to s3.crt and s3.key, and lets the
// test's clients trust the certificate. The certificate is valid for the domains of the API, the
// websites and the console.
func (p *proxy) certificate() {
	p.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.Succeed(p.t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		DNSNames:  []string{domain, "*." + domain, "*." + conform.WebsiteDomain, consoleDomain},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	must.Succeed(p.t, err)
	c, err = x509.ParseCertificate(der)
	must.Succeed(p.t, err)
	p.pool = x509.NewCertPool()
	p.pool.AddCert(c)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	must.Succeed(p.t, err)
	for name, b := range map[string]*pem.Block{"s3.crt": {Type: "CERTIFICATE", Bytes: der},
		"s3.key": {Type: "PRIVATE KEY", Bytes: secret}} {
		must.Succeed(p.t, os.WriteFile(p.store.Path(name), pem.EncodeToMemory(b), 0o600))
	}
}

// transport returns a transport that connects to nginx, whatever host the URL names.
func (p *proxy) transport() *http.Transport {
	return &http.Transport{DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: p.pool},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", p.address())
		}}
}

func (p *proxy) endpoint() string {
	scheme := "http"
	if p.secure {
		scheme = "https"
	}
	return fmt.Sprintf("%s://%s:%d", scheme, domain, p.port)
}

// client returns an S3 client that goes through nginx, with the keys of the store's first user. It
// does not retry.
func (p *proxy) client(options ...func(*s3.Options)) *s3.Client {
	virtualHosts := func(o *s3.Options) { o.UsePathStyle = false }
	const noTimeout = 0
	return harness.SDK(p.endpoint(), p.store.Keys, append(
		[]func(*s3.Options){virtualHosts, harness.NoRetries, harness.Over(p.transport(), noTimeout)}, options...)...)
}

// user makes another user.
func (p *proxy) user(email string) conform.User {
	p.t.Helper()
	u := p.store.CreateUser(email)
	return conform.User{ID: u.ID, Email: email, AccessKey: u.AccessKey, SecretKey: u.SecretKey}
}
