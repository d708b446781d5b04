package provision

import (
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"time"

	"ostor/daemon"
	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
	"ostor/internal/text/parse"
)

// The names of the files of a certificate and its private key, as in Kubernetes secrets.
const (
	certificateFile = "tls.crt"
	privateKeyFile  = "tls.key"
	authorityFile   = "ca.crt"
)

// MakeCertificate writes a certificate for the addresses of a host, its private key, and the
// certificate of the authority into the directory to. It reads the authority's certificate and key
// from the directory from.
func MakeCertificate(from string, addresses []string, to string) error {
	issuer, err := parse.PEMFile(filepath.Join(from, certificateFile))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority")
	}
	issuerKey, err := parse.PEMFile(filepath.Join(from, privateKeyFile))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority")
	}
	key, public, err := authority.NewKey()
	if err != nil {
		return err
	}

	// Issue takes the certificate authority from a cluster's configuration, so build a
	// configuration that has only the authority.
	state := &configuration.State{Authority: configuration.Authority{Certificate: string(issuer)},
		Secrets: &configuration.Secrets{AuthorityKey: string(issuerKey)}}
	certificate, err := authority.Issue(state, public, role.Host, addresses[0], addresses, time.Now())
	if err != nil {
		return err
	}
	if err := checkCertificate(certificate, string(issuer)); err != nil {
		return err
	}

	// Write the key first, so that a failure cannot leave a new certificate without its key.
	if err := daemon.MakeDir(to); err != nil {
		return err
	}
	if err := daemon.ReplaceFile(filepath.Join(to, privateKeyFile), []byte(key), 0o600); err != nil {
		return err
	}
	if err := daemon.ReplaceFile(filepath.Join(to, certificateFile), []byte(certificate), 0o644); err != nil {
		return err
	}
	return daemon.ReplaceFile(filepath.Join(to, authorityFile), issuer, 0o644)
}

// checkCertificate returns an error if other hosts would refuse the certificate.
func checkCertificate(certificate, issuer string) error {
	trusted, err := authority.Pool(issuer)
	if err != nil {
		return err
	}
	block, _ := pem.Decode([]byte(certificate))
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	if _, err := c.Verify(x509.VerifyOptions{Roots: trusted}); err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority must have the certificate of an authority")
	}
	return nil
}
