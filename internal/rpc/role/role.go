// Package role says what the owner of a certificate may do in the cluster.
//
// A company often has one certificate authority for all its servers and users. So it is not enough
// that a certificate is valid: it must also say that it was made for ostor. It does so with a URI
// among its alternative names, such as ostor:host.
package role

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"strings"

	"ostor/internal/fault"
)

// Role is what the owner of a certificate may do.
type Role string

// The roles.
const (
	Host    Role = "host"    // takes part in the calls between services
	Replica Role = "replica" // keeps a copy of the configuration
)

// Authority is the common name of the certificate authorities that ostor-ctl create makes.
const Authority = "ostor cluster"

const scheme = "ostor"

// URI returns the subject alternative name that gives a certificate this role.
func (r Role) URI() *url.URL { return &url.URL{Scheme: scheme, Opaque: string(r)} }

// Of returns the role of a valid certificate, or "" if it has none.
func Of(cert *x509.Certificate) Role {
	for _, u := range cert.URIs {
		if r, ok := strings.CutPrefix(u.String(), scheme+":"); ok {
			return known(r)
		}
	}
	return ""
}

// known returns the role with this name, or "" if there is none.
func known(name string) Role {
	if r := Role(name); r == Host || r == Replica {
		return r
	}
	return ""
}

// Check returns nil if a certificate has the role r. Otherwise its error tells the operator what to
// do.
func Check(cert *x509.Certificate, r Role) error {
	if Of(cert) == r {
		return nil
	}
	return fault.New(fault.Denied, "the certificate of %q lacks the alternative name URI:%s, so it is not for this "+
		"use: make another one as docs/reference/cluster.md says in \"Certificates\"", cert.Subject, r.URI())
}

// Require returns a copy of cfg that also demands the role r in the certificate of the other side.
func Require(cfg *tls.Config, r Role) *tls.Config {
	cfg = cfg.Clone()
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if len(s.VerifiedChains) == 0 {
			return fault.New(fault.Denied, "the other side has no valid certificate")
		}
		return Check(s.PeerCertificates[0], r)
	}
	return cfg
}
