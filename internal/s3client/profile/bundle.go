package profile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Bundle has the certificates of private CAs as PEM. It is nil if nothing names a bundle.
type Bundle []byte

// ErrBundle is wrapped in the error about a CA bundle that cannot be used.
var ErrBundle = fault.New(fault.Invalid, "cannot use the CA bundle")

// Bundle returns the bundle in AWS_CA_BUNDLE, or else the one in ca_bundle of the profile.
func (p *Profile) Bundle() Bundle { return p.files.bundle }

// BundleOfEnvironment returns the bundle in AWS_CA_BUNDLE, for a server that has no profile.
func BundleOfEnvironment() (Bundle, error) { return readBundle("") }

// readBundle reads the file that AWS_CA_BUNDLE names. If that variable is empty, it reads the file
// at the path ofProfile, which is a profile's ca_bundle. It returns nil if both are empty.
func readBundle(ofProfile string) (Bundle, error) {
	setting := "AWS_CA_BUNDLE"
	text := os.Getenv("AWS_CA_BUNDLE")
	if text == "" {
		setting = "ca_bundle"
		text = ofProfile
	}
	if text == "" {
		return nil, nil
	}
	b, err := readCertificates(text)
	if err != nil {
		return nil, fmt.Errorf("%w in %s: %w", ErrBundle, setting, err)
	}
	return b, nil
}

// readCertificates returns the content of a PEM file, and fails unless the file has a certificate.
func readCertificates(path string) ([]byte, error) {
	name, err := parse.Path(path)
	if err != nil {
		return nil, err
	}
	b, err := parse.PEMFile(name)
	if err != nil {
		return nil, err
	}
	if !x509.NewCertPool().AppendCertsFromPEM(b) {
		return nil, errors.New(name + " has no certificate in the format PEM")
	}
	return b, nil
}

// withBundle is an option for the SDK's loader. It reads the CA bundle itself and passes it on, so
// that the file may have any text encoding.
func (f *files) withBundle(o *config.LoadOptions) (err error) {
	f.bundle, err = readBundle(f.caBundle)
	if f.bundle != nil {
		o.CustomCABundle = bytes.NewReader(f.bundle)
	}
	return err
}

// WithSystem returns the CAs of the bundle and of the system. Without a bundle it returns nil,
// which package tls takes for the CAs of the system.
func (b Bundle) WithSystem() *x509.CertPool {
	if b == nil {
		return nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil { // a host need not have system certificates
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(b)
	return roots
}
