package daemon

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
	"ostor/internal/testkit/shortdir"
)

// TestServicesOverTLS checks that services on TCP answer only processes with a certificate of the
// same CA.
func TestServicesOverTLS(t *testing.T) {
	t.Parallel()
	dir := shortdir.New(t)
	certs := newCA(t, filepath.Join(dir, "ca"))
	c := Config{Local: filepath.Join(dir, "local"), Run: filepath.Join(dir, "run"), Profile: "safe", Names: 1,
		Objects: 1, RPC: "127.0.0.1:0",
		TLSCA: certs.ca, Cache: 4, Memtable: 2, LogBytes: 16}
	c.TLSCert, c.TLSKey = certs.issue(t, "service")
	path := filepath.Join(dir, "s3")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	e, err := OpenEnv(c, path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v, err := InitVolume(e.FS, c)
	if err != nil {
		t.Fatal(err)
	}
	var running []*Service
	t.Cleanup(func() {
		if err := StopAll(context.Background(), running); err != nil {
			t.Error(err)
		}
	})
	osrv, err := StartObject(t.Context(), e, v.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	running = append(running, osrv)
	topologyWith := func(c Config) *discovery.Topology {
		t.Helper()
		top, err := (&Env{Config: c, FS: e.FS, Log: e.Log}).Topology(v)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = top.Close() })
		return top
	}
	top := topologyWith(c)
	nsrv, err := StartName(t.Context(), e, v.Names[0], top)
	if err != nil {
		t.Fatal(err)
	}
	running = append(running, nsrv)

	// With a certificate of the CA, both servers answer.
	put := func(ctx context.Context, top cluster.Topology) error {
		o, err := top.ObjectServer(v.Objects()[0])
		if err != nil {
			return err
		}
		_, err = o.CreateObject(ctx, cluster.NewObjectID(), 5, bytes.NewReader([]byte("hello")))
		return err
	}
	if err := put(t.Context(), top); err != nil {
		t.Errorf("with a certificate of the CA: %v", err)
	}
	ns, err := top.NameServerOfBucket("b")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ns.GetBucket(t.Context(), "b"); !errors.Is(err, fault.NoBucket) {
		t.Errorf("the name server answers %v over TLS, want that there is no bucket", err)
	}
	// A command without certificates must not take a running server for a stopped one.
	tool := *e
	tool.Config.TLSCert = ""
	tool.Config.TLSKey = ""
	tool.Config.TLSCA = ""
	if _, err := tool.DialName(t.Context(), v.Names[0]); !errors.Is(err, fault.Invalid) ||
		!strings.Contains(err.Error(), "--tls-cert") {
		t.Errorf("a command without certificates: got %v", err)
	}

	// The handshake itself needs a client certificate.
	const withCertificate, withoutCertificate = true, false
	if err := greeting(t, osrv.Addr, mustTLS(t, certs, c.TLSCert, c.TLSKey), withCertificate); err != nil {
		t.Errorf("a handshake with a certificate: %v", err)
	}
	if err := greeting(t, osrv.Addr, mustTLS(t, certs, c.TLSCert, c.TLSKey), withoutCertificate); err == nil {
		t.Error("the object server accepts a connection without a certificate")
	}

	// A process with a certificate of another CA, or with none, cannot store an object.
	stranger := newCA(t, filepath.Join(dir, "other"))
	foreign := c
	foreign.TLSCert, foreign.TLSKey = stranger.issue(t, "stranger")
	plain := c
	plain.TLSCert = ""
	plain.TLSKey = ""
	plain.TLSCA = ""
	for name, c := range map[string]Config{"a certificate of another CA": foreign, "no TLS": plain} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		if err := put(ctx, topologyWith(c)); err == nil {
			t.Errorf("%s: the object server took a request", name)
		}
		cancel()
	}
}

// greeting makes a TLS handshake with a service, with or without a client certificate. It then
// waits a moment for an alert with which the service refuses the connection.
func greeting(t *testing.T, addr string, security *tls.Config, certificate bool) error {
	t.Helper()
	if !certificate {
		security.Certificates = nil
	}
	conn, err := tls.Dial("tcp", strings.TrimPrefix(addr, "tcp:"), security)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	// A service sends nothing before the client's hello, so a timeout means that it has accepted
	// the connection.
	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	_, err = conn.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}

// TestAddressNeedsTLS checks that no service listens on TCP without certificates, not even on
// loopback, and that the error names the remedy.
func TestAddressNeedsTLS(t *testing.T) {
	t.Parallel()
	dir := shortdir.New(t)
	c := Config{Local: filepath.Join(dir, "local"), Run: filepath.Join(dir, "run"), Profile: "safe", Names: 1,
		Objects: 1}
	e, err := OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v, err := InitVolume(e.FS, c)
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range []string{"0.0.0.0:0", "127.0.0.1:0", "[::1]:0", "localhost:0"} {
		e.Config.RPC = addr
		s, err := StartObject(t.Context(), e, v.Objects()[0])
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "--tls-cert") ||
			!strings.Contains(err.Error(), "Without --rpc") {
			t.Errorf("--rpc %s: got %v, %v; want a refusal that says what to do", addr, s, err)
		}
		agent := &Process{Env: e, Registry: prometheus.NewRegistry()}
		if err := RunAgent(t.Context(), agent); !errors.Is(err, fault.Invalid) ||
			!strings.Contains(err.Error(), "--tls-cert") {
			t.Errorf("an agent with --rpc %s: got %v", addr, err)
		}
	}
	// The failed starts have released the service, so it starts on a unix socket.
	e.Config.RPC = "unix"
	s, err := StartObject(t.Context(), e, v.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

// ca issues certificates for 127.0.0.1.
type ca struct {
	dir, ca string // the directory for the files, and the file with the CA's certificate
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
}

// newCA creates a certificate authority that is valid for an hour, and writes its certificate to
// dir.
func newCA(t *testing.T, dir string) *ca {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	a := &ca{dir: dir, cert: &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test CA"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}}
	var der []byte
	der, a.key = a.sign(t, a.cert)
	var err error
	a.cert, err = x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	a.ca = a.write(t, "ca.pem", "CERTIFICATE", der)
	return a
}

// sign creates a key for cert, and signs cert with the CA's key. The CA's own certificate, which
// comes first, signs itself.
func (a *ca) sign(t *testing.T, cert *x509.Certificate) ([]byte, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer := a.key
	if signer == nil {
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	return der, key
}

// issue issues a certificate for a host, and returns the names of its two files.
func (a *ca) issue(t *testing.T, name string) (cert, key string) {
	t.Helper()
	return a.issueFor(t, name, role.Host.URI())
}

// issueFor issues a certificate with the given URIs as alternative names.
func (a *ca) issueFor(t *testing.T, name string, uris ...*url.URL) (cert, key string) {
	t.Helper()
	der, k := a.sign(t, &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name},
		NotAfter: time.Now().Add(time.Hour), URIs: uris,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth,
			x509.ExtKeyUsageClientAuth}})
	kder, err := x509.MarshalECPrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return a.write(t, name+".pem", "CERTIFICATE", der), a.write(t, name+".key", "EC PRIVATE KEY", kder)
}

// write saves der as a PEM block of the given kind in the CA's directory, and returns the file's
// path.
func (a *ca) write(t *testing.T, name, kind string, der []byte) string {
	t.Helper()
	path := filepath.Join(a.dir, name)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
