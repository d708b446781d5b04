package daemon

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/fault"
	"ostor/internal/testkit/shortdir"
)

// TestAgentChecksItself starts agents with certificates that no other host would accept. Each must
// exit before it takes a service, with the exit code after which systemd does not restart it.
func TestAgentChecksItself(t *testing.T) {
	t.Parallel()
	dir := shortdir.New(t)
	own := newCA(t, filepath.Join(dir, "ca"))
	other := newCA(t, filepath.Join(dir, "other"))
	cert, key := own.issue(t, "host")
	foreign, foreignKey := other.issue(t, "host")
	web, webKey := own.issueFor(t, "web")
	for _, tc := range []struct{ name, address, cert, key, want string }{
		{"a certificate of a web server", "127.0.0.1:0", web, webKey, "lacks the alternative name URI:ostor:host"},
		{"another address", "127.0.0.2:0", cert, key, "is for 127.0.0.1, but other hosts call this one at 127.0.0.2"},
		{"all addresses", "0.0.0.0:2530", cert, key, "name the internal address"},
		{"another authority", "127.0.0.1:0", foreign, foreignKey, "must be signed by --tls-ca"},
		{"no certificate", "127.0.0.1:0", "", "", "--tls-cert"},
	} {
		c := Config{Local: filepath.Join(dir, "local"), Run: filepath.Join(dir, "run"), Profile: "safe", Names: 1,
			Objects: 1, RPC: tc.address, TLSCert: tc.cert, TLSKey: tc.key, TLSCA: own.ca}
		if tc.cert == "" {
			c.TLSCA = ""
		}
		e, err := OpenEnv(c, dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		err = RunAgent(t.Context(), &Process{Env: e, Registry: prometheus.NewRegistry()})
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.name, err, tc.want)
		}
		var coded interface{ ExitCode() int }
		if !errors.As(err, &coded) || coded.ExitCode() != exitUsage {
			t.Errorf("%s: got %v, want exit code %d", tc.name, err, exitUsage)
		}
	}

	// A host name in --rpc is fine if the certificate has the IP address of that name.
	security := mustTLS(t, own, cert, key)
	l, addr, err := listenRPC(t.Context(), "tcp:localhost:0", security)
	if err != nil || !strings.HasPrefix(addr, "tcp:127.0.0.1:") {
		t.Fatalf("published %s, %v", addr, err)
	}
	_ = l.Close()

	// A missing file is not a wrong setting, because it may appear later.
	missing := Config{TLSCert: cert, TLSKey: key, TLSCA: filepath.Join(dir, "missing")}
	_, err = missing.TLS()
	var coded settingsError
	err = wrongSettings(err)
	if err == nil || errors.As(err, &coded) {
		t.Errorf("a file that can't be read counts as a wrong setting: %v", err)
	}
	if err := checkCertificate(mustTLS(t, own, cert, key), "127.0.0.1:2530"); err != nil {
		t.Errorf("a good certificate: %v", err)
	}
}

// mustTLS returns the configuration for mutual TLS with a certificate and its key, which trusts the
// CA a.
func mustTLS(t *testing.T, a *ca, cert, key string) *tls.Config {
	t.Helper()
	c := Config{TLSCert: cert, TLSKey: key, TLSCA: a.ca}
	security, err := c.TLS()
	if err != nil {
		t.Fatal(err)
	}
	return security
}

// TestWrongKindOfFile checks that a directory or a device in place of a file counts as a wrong
// setting, and that a missing token file does not.
func TestWrongKindOfFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const noStore, volume = "", 1
	if _, err := (&Config{AccessLog: dir}).openAccessLog(nil, noStore, volume); !errors.As(err, new(settingsError)) {
		t.Errorf("a directory as the access log: %v", err)
	}
	for token, wrong := range map[string]bool{dir: true, "/dev/zero": true, dir + "/missing": false} {
		_, err := (&Env{Config: Config{KMS: "http://vault.test/v1/transit", KMSToken: token}}).kms()
		if (err != nil) != wrong || errors.As(wrongSettings(err), new(settingsError)) != wrong {
			t.Errorf("%s as the token: %v", token, err)
		}
	}
}
