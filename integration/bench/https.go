package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// certDir is a directory with a certificate for 127.0.0.1 and its key. "" stands for plain HTTP.
type certDir string

// newCertDir makes a certificate.
func newCertDir(t rig.T) certDir {
	d := certDir(t.TempDir())
	must.Succeed(t, harness.SelfSigned(d.cert(), d.key(), "IP:127.0.0.1"))
	return d
}

// MinIO demands these names.
func (d certDir) cert() string { return string(d) + "/public.crt" }
func (d certDir) key() string  { return string(d) + "/private.key" }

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

// trust returns the configuration of a client.
func (d certDir) trust() *tls.Config {
	if d == "" {
		return nil
	}
	roots := x509.NewCertPool()
	pem, _ := os.ReadFile(d.cert()) // without it, each request fails
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}
