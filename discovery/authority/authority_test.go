package authority

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"ostor/discovery/configuration"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
)

// TestIssue decrypts the key of an authority with its password, issues a certificate with the key,
// and checks for which names the certificate is valid.
func TestIssue(t *testing.T) {
	t.Parallel()
	now := time.Now()
	a, _, err := New("correct horse", now)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Unseal("wrong horse", a.SealedKey); !errors.Is(err, fault.Denied) {
		t.Errorf("a wrong password: %v", err)
	}
	private, err := Unseal("correct horse", a.SealedKey)
	if err != nil {
		t.Fatal(err)
	}
	s := &configuration.State{Authority: a, Secrets: &configuration.Secrets{AuthorityKey: private}}
	_, public, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	text, err := Issue(s, public, role.Host, "0000000000000007", []string{"10.0.0.7", "host7"}, now)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode([]byte(text))
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	pool, err := Pool(a.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	for name, valid := range map[string]bool{"10.0.0.7": true, "host7": true, "10.0.0.8": false, "host8": false} {
		if _, err := cert.Verify(x509.VerifyOptions{Roots: pool, DNSName: name}); (err == nil) != valid {
			t.Errorf("the certificate is for %s: %v, want %t", name, err, valid)
		}
	}
}

// TestSealedWithByteOrderMark encrypts a key with a password that begins with the byte order mark
// of a password file. The password without the mark must decrypt the key.
func TestSealedWithByteOrderMark(t *testing.T) {
	t.Parallel()
	sealed, err := seal("\ufeffcorrect horse", "key")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Unseal("correct horse", sealed); got != "key" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
