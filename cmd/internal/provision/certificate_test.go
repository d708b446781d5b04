package provision

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor/discovery/authority"
)

// TestNoCertificateWithoutItsKey makes the write of the key fail, and checks that the certificate
// is not written either. Otherwise a new certificate could replace an old one, and be left beside
// the old key.
func TestNoCertificateWithoutItsKey(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), t.TempDir()
	a, key, err := authority.New("password", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{certificateFile: a.Certificate, privateKeyFile: key} {
		if err := os.WriteFile(filepath.Join(from, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// A directory in the place of the key makes its write fail.
	if err := os.Mkdir(filepath.Join(to, privateKeyFile), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := MakeCertificate(from, []string{"127.0.0.1"}, to); err == nil {
		t.Fatal("the key has replaced a directory")
	}
	if _, err := os.Stat(filepath.Join(to, certificateFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("stat of the certificate: %v, want no file", err)
	}
}
