package ctl

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/discovery/authority"
)

// TestMakeCertificate makes the certificate of a host, and uses it as a service does.
func TestMakeCertificate(t *testing.T) {
	t.Parallel()
	from := t.TempDir()
	to := filepath.Join(t.TempDir(), "tls")
	a, key, err := authority.New("password", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"tls.crt": a.Certificate, "tls.key": key} {
		if err := os.WriteFile(filepath.Join(from, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := root()
	cmd.SetArgs([]string{"make-certificate", "--authority", from, "-a", "10.244.0.7", to})
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
	c := daemon.Config{TLSCert: filepath.Join(to, "tls.crt"), TLSKey: filepath.Join(to, "tls.key"),
		TLSCA: filepath.Join(to, "ca.crt"), Local: t.TempDir()}
	security, err := c.TLS()
	if err != nil {
		t.Fatal(err)
	}
	for name, valid := range map[string]bool{"10.244.0.7": true, "10.244.0.8": false} {
		_, err := security.Certificates[0].Leaf.Verify(x509.VerifyOptions{Roots: security.RootCAs, DNSName: name})
		if (err == nil) != valid {
			t.Errorf("the certificate is for %s: %v, want %t", name, err, valid)
		}
	}

	// An address with a port is refused, and so is a host's certificate in place of the
	// authority's.
	for _, tc := range []struct{ authority, address, want string }{
		{from, "10.244.0.7:2530", "without a port"},
		// The directory "to" has the certificate of a host, not that of an authority.
		{to, "10.244.0.7", "certificate of an authority"},
	} {
		cmd := root()
		cmd.SetArgs([]string{"make-certificate", "--authority", tc.authority, "-a", tc.address, t.TempDir()})
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s from %s: %v, want %q", tc.address, tc.authority, err, tc.want)
		}
	}
}
