// Package authority is the certificate authority of a cluster. Its certificates identify hosts, and
// the replicas of the configuration service, to each other.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"time"

	"ostor/discovery/configuration"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
)

// Certificates are valid for this long. They are never renewed. A short validity would stop an
// unattended cluster when its certificates expire.
const validity = 30 * 365 * 24 * time.Hour

// allowedSkew is how far the clock of another host may be behind.
const allowedSkew = 24 * time.Hour

// New returns a new certificate authority, and its private key in PEM. The authority also contains
// that key, encrypted with password.
func New(password string, now time.Time) (a configuration.Authority, private string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return a, "", err
	}
	t := template(now, pkix.Name{CommonName: role.Authority})
	t.IsCA = true
	t.BasicConstraintsValid = true
	t.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return a, "", err
	}
	private, err = encodeKey(key)
	if err != nil {
		return a, "", err
	}
	// "Sealed" means encrypted with the password.
	sealed, err := seal(password, private)
	return configuration.Authority{Certificate: encode("CERTIFICATE", der), SealedKey: sealed}, private, err
}

// template returns the fields that all certificates have: a random serial number of 127 bits, the
// subject, and the time of validity.
func template(now time.Time, name pkix.Name) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)) // crypto/rand does not fail
	return &x509.Certificate{SerialNumber: serial, Subject: name, NotBefore: now.Add(-allowedSkew),
		NotAfter: now.Add(validity)}
}

// NewKey returns a new private key in PEM, and its public key in DER.
func NewKey() (private string, public []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", nil, err
	}
	public, err = x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return "", nil, err
	}
	private, err = encodeKey(key)
	return private, public, err
}

// Issue returns a certificate in PEM with the role r, for the holder of a public key. id is the id
// of the holder's host, and names are the addresses and host names at which others reach that host.
// The configuration s must include its secrets.
func Issue(s *configuration.State, public []byte, r role.Role, id string, names []string, now time.Time) (
	string, error) {
	pair, err := tls.X509KeyPair([]byte(s.Authority.Certificate), []byte(s.Secrets.AuthorityKey))
	if err != nil {
		return "", fault.Wrap(fault.Corrupt, err, "the certificate authority of the cluster")
	}
	owner, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err, "the key of a new certificate")
	}
	t := template(now, pkix.Name{CommonName: id, OrganizationalUnit: []string{string(r)}})
	t.URIs = []*url.URL{r.URI()}
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	for _, n := range names {
		if ip := net.ParseIP(n); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if n != "" {
			t.DNSNames = append(t.DNSNames, n)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, t, pair.Leaf, owner, pair.PrivateKey)
	if err != nil {
		return "", err
	}
	return encode("CERTIFICATE", der), nil
}

// RoleOf returns the role and the host id of the other end of a connection. It returns an empty
// role if that end has no certificate of the cluster.
func RoleOf(s tls.ConnectionState) (r role.Role, id string) {
	if len(s.VerifiedChains) == 0 {
		return "", ""
	}
	return role.Of(s.PeerCertificates[0]), s.PeerCertificates[0].Subject.CommonName
}

// Pool returns the pool of certificates that a cluster trusts. certificate is that of its
// authority, in PEM.
func Pool(certificate string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(certificate)) {
		return nil, fault.New(fault.Corrupt, "the certificate of the cluster's authority is malformed")
	}
	return pool, nil
}

// encodeKey returns a private key in PEM, as PKCS #8.
func encodeKey(key crypto.PrivateKey) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return encode("PRIVATE KEY", der), err
}

// encode returns der as a PEM block whose type is kind.
func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
