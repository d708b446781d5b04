package daemon

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestHTTPSReload checks that the S3 endpoint picks up a new certificate, keeps the last good one
// while the file is invalid, and logs that error only once.
func TestHTTPSReload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := newCA(t, dir)
	c := Config{HTTPSCert: filepath.Join(dir, "s3.pem"), HTTPSKey: filepath.Join(dir, "s3.key")}
	install := func(name string) {
		t.Helper()
		cert, key := ca.issue(t, name)
		for from, to := range map[string]string{cert: c.HTTPSCert, key: c.HTTPSKey} {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := c.https(slog.Default()); err == nil || !strings.Contains(err.Error(), "--https-cert") {
		t.Errorf("without files: %v", err)
	}
	install("one")
	var log bytes.Buffer
	security, err := c.https(slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	// serves waits until the files are due for a check, and then expects the certificate with this
	// common name.
	serves := func(want string) {
		t.Helper()
		time.Sleep(reloadCheck + 10*time.Millisecond)
		var cert *tls.Certificate
		cert, err = security.GetCertificate(nil)
		if err != nil || cert.Leaf.Subject.CommonName != want {
			t.Errorf("serves %s, %v; want %s", cert.Leaf.Subject.CommonName, err, want)
		}
	}
	serves("one")
	install("two")
	serves("two")
	if err := os.WriteFile(c.HTTPSCert, []byte("not PEM"), 0o600); err != nil {
		t.Fatal(err)
	}
	serves("two")
	serves("two")
	if n := strings.Count(log.String(), "level=ERROR"); n != 1 || !strings.Contains(log.String(), c.HTTPSCert) {
		t.Errorf("want one error that names the file, got %s", log.String())
	}
	install("three")
	serves("three")
}

// TestHostProxy checks that running gateways notice when nginx is configured or removed. They trust
// only the header that nginx writes, whatever the setting proxy-header says.
func TestHostProxy(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"X-Forwarded-For", "Forwarded", "PROXY"} {
		e := &Env{Config: Config{Local: t.TempDir(), ProxyHeader: header}, Log: slog.New(slog.DiscardHandler)}
		front, err := e.front()
		if err != nil {
			t.Fatal(err)
		}
		// client makes a request from this host, with two proxy headers that name different
		// clients. It returns the address that the gateway takes for the client's.
		client := func() string {
			r := httptest.NewRequest("GET", "/", nil)
			r.RemoteAddr = "127.0.0.1:1"
			r.Header.Set("X-Forwarded-For", "198.51.100.1")
			r.Header.Set("Forwarded", "for=192.0.2.1")
			front().Restore(r)
			return r.RemoteAddr
		}
		if got := client(); got != "127.0.0.1:1" {
			t.Errorf("without nginx, %s says that the client is %s", header, got)
		}
		if err := WriteHostProxy(e.Config.Local, HostProxy{Domain: "s3.example.com"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(reloadCheck + 10*time.Millisecond)
		if got := client(); got != "198.51.100.1" {
			t.Errorf("with proxy-header %s, the client is %s", header, got)
		}
		if err := RemoveHostProxy(e.Config.Local); err != nil {
			t.Fatal(err)
		}
		time.Sleep(reloadCheck + 10*time.Millisecond)
		if got := client(); got != "127.0.0.1:1" {
			t.Errorf("nginx was removed, but with %s the client is still %s", header, got)
		}
	}
}

// TestHTTPSFromWindows checks that a certificate chain is read completely if it was joined from
// files with a byte order mark and CRLF line endings.
func TestHTTPSFromWindows(t *testing.T) {
	t.Parallel()
	cert, key := newCA(t, t.TempDir()).issue(t, "one")
	// Convert both files, and put the certificate into its file twice, as a chain.
	for file, times := range map[string]int{cert: 2, key: 1} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Repeat("\ufeff"+strings.ReplaceAll(string(b), "\n", "\r\n"), times)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	security, err := (&Config{HTTPSCert: cert, HTTPSKey: key}).https(slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := security.GetCertificate(nil); err != nil || len(got.Certificate) != 2 {
		t.Errorf("got %d certificates, %v", len(got.Certificate), err)
	}
}
