package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// certDir is a directory with a certificate for 127.0.0.1 and its key. An empty certDir means that
// the server uses plain HTTP.
type certDir string

// newCertDir makes a self-signed certificate in a new directory.
func newCertDir(t rig.T) certDir {
	d := certDir(t.TempDir())
	must.Succeed(t, harness.SelfSigned(d.cert(), d.key(), "IP:127.0.0.1"))
	return d
}

// The certificate and the key have the file names that MinIO demands.
func (d certDir) cert() string { return string(d) + "/public.crt" }
func (d certDir) key() string  { return string(d) + "/private.key" }

// url returns the URL of an address: with HTTPS if there is a directory of certificates, and
// otherwise with HTTP.
func (d certDir) url(address string) string {
	if d == "" {
		return "http://" + address
	}
	return "https://" + address
}

// flags returns the flags with which ostor uses the certificate.
func (d certDir) flags() []string {
	if d == "" {
		return nil
	}
	return []string{"--https-cert", d.cert(), "--https-key", d.key()}
}

// trust returns a TLS configuration with which a client trusts the certificate, or nil for plain
// HTTP.
func (d certDir) trust() *tls.Config {
	if d == "" {
		return nil
	}
	roots := x509.NewCertPool()
	// Ignore the error. Without the certificate, each request fails and reports that.
	pem, _ := os.ReadFile(d.cert())
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}
