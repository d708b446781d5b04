package serve

import (
	"archive/zip"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	must.Succeed(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// behindTLS serves a store with a certificate of a new CA. It returns the endpoint, and the CA as
// PEM.
func behindTLS(t *testing.T, s *ostor.Server) (address, authority string) {
	t.Helper()
	// Make the CA, and a certificate from it for 127.0.0.1.
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.Succeed(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.Succeed(t, err)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "CA of " + s.Endpoint}, IsCA: true,
		BasicConstraintsValid: true, NotAfter: time.Now().AddDate(1, 0, 0)}
	root, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	must.Succeed(t, err)
	leaf := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: ca.NotAfter}
	own, err := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
	must.Succeed(t, err)

	// Put a TLS proxy with that certificate in front of the store.
	u, err := url.Parse(s.Endpoint)
	must.Succeed(t, err)
	proxy := httputil.NewSingleHostReverseProxy(u)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	server := httptest.NewUnstartedServer(proxy)
	server.Config.ErrorLog = proxy.ErrorLog
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{own}, PrivateKey: key}}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root}))
}

// TestMigrateWithPrivateCAs migrates between two stores that each have their own CA.
func TestMigrateWithPrivateCAs(t *testing.T) {
	// Hide the developer's own AWS settings.
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range map[string]string{"HOME": t.TempDir(), "AWS_EC2_METADATA_DISABLED": "true",
		"SOURCE_ACCESS_KEY_ID": rootKey, "SOURCE_SECRET_ACCESS_KEY": rootSecret, "XDG_STATE_HOME": ""} {
		t.Setenv(name, value)
	}

	// Start both stores behind TLS, and write good and bad bundles of CAs.
	target := startWithRootKey(t)
	from, fromPEM := behindTLS(t, startWithRootKey(t, "photos"))
	to, toPEM := behindTLS(t, target)
	fromCA := tempFile(t, "from.pem", fromPEM)
	toCA := tempFile(t, "to.pem", toPEM)
	both := tempFile(t, "both.pem", fromPEM+toPEM)
	bad := tempFile(t, "bad.pem", "no PEM")
	missing := filepath.Join(t.TempDir(), "missing.pem")

	// Create a second system account in the target. The copy begins with its keys. With --iam, the
	// copy must switch to the account that has the source's root key.
	u, err := url.Parse(target.Endpoint)
	must.Succeed(t, err)
	root := &s3client.Client{Endpoint: *u, Send: testhttp.Client.Do,
		Keys: s3client.Static(s3client.Keys{AccessKey: rootKey, SecretKey: rootSecret})}
	_, _, err = admin.Call[admin.User](t.Context(), root.Forward, http.MethodPost, "/users", "", admin.NewUser{
		Email: "migration@example.com", System: true,
		Keys: []admin.NewKey{{AccessKey: "migration", SecretKey: "migration-secret"}}})
	must.Succeed(t, err)
	var export strings.Builder
	z := zip.NewWriter(&export)
	must.Succeed(t, z.AddFS(os.DirFS("../../../migrate/iam/testdata/2025")))
	must.Succeed(t, z.Close())
	iam := tempFile(t, "iam.zip", export.String())

	const (
		same     = "both stores have the same"
		advice   = "unknown authority.*ca_bundle"
		profiles = "[profile old]\naws_access_key_id = " + rootKey + "\naws_secret_access_key = " + rootSecret +
			"\nca_bundle = %s\n[profile new]\naws_access_key_id = migration\n" +
			"aws_secret_access_key = migration-secret\nca_bundle = %s\n"
		old = "--source-profile=old "
	)
	// source and target are the ca_bundle of the two profiles, and variable is AWS_CA_BUNDLE.
	for _, tc := range []struct {
		name, source, target, variable, flags string
		fails                                 bool
		want                                  string // a regular expression that the output must match
	}{
		{"profiles", fromCA, toCA, "", old, false, same},
		{"another owner", fromCA, toCA, "", old + "--iam=" + iam, false, "(?s)belong to admin.*" + same},
		{"variable", "", "", both, old, false, same},
		{"variable without a profile", "", "", both, "", false, same},
		{"variable comes first", missing, bad, both, old, false, same},
		{"variable hides the profile", fromCA, toCA, toCA, old, true, from + ".*" + advice},
		{"CA of the target is not for the source", "", both, "", old, true, from + ".*" + advice},
		{"CA of the source is not for the target", both, "", "", old, true, to + ".*" + advice},
		{"missing for the source", missing, toCA, "", old, true, `"old".*ca_bundle.*missing.pem.*no such file`},
		{"bad for the target", fromCA, bad, "", old, true, `"new".*ca_bundle.*bad.pem has no certificate`},
		{"bad in a dry run", fromCA, bad, "", old + "--dry-run", true, "bad.pem has no certificate"},
		{"bad variable", fromCA, toCA, bad, "", true, "AWS_CA_BUNDLE.*bad.pem has no certificate"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Setenv("AWS_CONFIG_FILE", tempFile(t, "config", fmt.Sprintf(profiles, tc.source, tc.target)))
			t.Setenv("AWS_CA_BUNDLE", tc.variable)
			var out strings.Builder
			cmd := migrateCommand()
			cmd.SetArgs(append(strings.Fields(tc.flags), from, "--to", to, "--profile", "new"))
			cmd.SetOut(&out)
			cmd.SetErr(&out)
			cmd.SilenceUsage = true
			err := cmd.ExecuteContext(t.Context())
			if (err != nil) != tc.fails || !regexp.MustCompile(tc.want).MatchString(out.String()) {
				t.Errorf("got %v and\n%s\nwant %q", err, &out, tc.want)
			}
		})
	}
}
