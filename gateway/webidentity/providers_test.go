package webidentity

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ostor/internal/fault"
)

var testKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// testKeys returns a JSON web key set with the public part of testKey, and with a malformed
// certificate that must be ignored.
func testKeys() string {
	return `{"keys":[{"kty":"OKP","crv":"Ed25519","x5c":["AAAA"],"x5t":"?","x":"` +
		encode(string(testKey.Public().(ed25519.PublicKey))) + `"}]}`
}

// sign returns a JWT that is signed with testKey. claims are the members of a JSON object, without
// the braces.
func sign(t *testing.T, claims string) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: testKey},
		new(jose.SignerOptions).WithType("at+jwt"))
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.Sign([]byte("{" + claims + "}"))
	if err != nil {
		t.Fatal(err)
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// TestTokensOfProviders checks the claims in the forms that several providers write.
func TestTokensOfProviders(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			fmt.Fprint(w, testKeys())
			return
		}
		fmt.Fprintf(w, `{"issuer":"http://%s/","jwks_uri":"http://%[1]s/keys"}`, r.Host)
	}))
	t.Cleanup(server.Close)
	v := New(func() time.Time { return time.Unix(1000, 0) }, slog.New(slog.DiscardHandler))
	iss := `"iss":"` + server.URL + `/",`
	// The clock stands at 1000, and the audience must be s3.
	for claims, want := range map[string]error{
		iss + `"exp":2000,"aud":"s3"`:                        nil,
		iss + `"exp":2000,"aud":["api","s3"],"azp":"shop"`:   nil,
		iss + `"exp":2000,"aud":"account","azp":"s3"`:        nil,
		iss + `"exp":2000,"azp":"s3"`:                        nil,
		iss + `"exp":2000.5,"nbf":1030,"aud":"s3"`:           nil,
		iss + `"exp":2000,"aud":"account","azp":"shop"`:      ErrAudience,
		iss + `"exp":2000,"azp":{"s3":1}`:                    ErrAudience,
		iss + `"exp":2000`:                                   ErrAudience,
		iss + `"exp":999,"azp":"s3"`:                         ErrExpired,
		iss + `"azp":"s3"`:                                   ErrExpired,
		iss + `"exp":2000,"nbf":1900,"aud":"s3"`:             fault.Denied,
		`"iss":"` + server.URL + `/b","exp":2000,"aud":"s3"`: fault.Denied,
	} {
		if _, err := v.Verify(t.Context(), sign(t, claims), server.URL, "s3"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", claims, err, want)
		}
	}
	// Only Google's issuer may be written without its scheme.
	if !SameIssuer("https://accounts.google.com", "accounts.google.com") || SameIssuer("", "") ||
		SameIssuer("https://id.example.com", "id.example.com") {
		t.Error("SameIssuer is wrong about a name without a scheme")
	}
}

// TestPrivateIssuer reads the keys of an issuer that wants a bearer token and has its own
// certificate authority. No other server may get the token, and a new token in the file must be
// used.
func TestPrivateIssuer(t *testing.T) {
	t.Parallel()
	const issuer = "https://issuer.invalid"
	stranger := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("another server got the token for %s", r.URL)
		}
		if r.URL.Path == "/public" {
			fmt.Fprint(w, testKeys())
		}
	}))
	t.Cleanup(stranger.Close)
	// keysAt holds the URL that the issuer's configuration gives for its keys. The variable
	// "wanted" holds the bearer token that the issuer accepts.
	var keysAt, wanted atomic.Value
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer "+wanted.Load().(string):
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == kubernetesKeys || r.URL.Path == "/keys":
			fmt.Fprint(w, testKeys())
		case r.URL.Path == "/moved":
			http.Redirect(w, r, stranger.URL+"/public", http.StatusFound)
		default:
			_ = json.NewEncoder(w).Encode(map[string]any{"issuer": issuer, "jwks_uri": keysAt.Load()})
		}
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	full := Private{Issuer: issuer, URL: server.URL, TokenFile: write("token", []byte("first\n")),
		CAFile: write("ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))}
	token := sign(t, `"iss":"`+issuer+`","aud":"s3","exp":4000000000`)

	// try verifies the token with a new Verifier. The argument "keys" is the URL that the issuer's
	// configuration gives for its keys. If the argument "logged" is empty, the verification must
	// succeed. Otherwise it must fail, and the log must contain that text.
	try := func(p Private, keys, logged string) {
		t.Helper()
		keysAt.Store(keys)
		var log bytes.Buffer
		_, err := NewWith(nil, slog.New(slog.NewTextHandler(&log, nil)), p).Verify(t.Context(), token, issuer, "s3")
		isExpected := err == nil
		if logged != "" {
			isExpected = errors.Is(err, fault.Unavailable)
		}
		// No log may reveal the bearer token, which is "first".
		if !isExpected || !strings.Contains(log.String(), logged) || strings.Contains(log.String(), "first") {
			t.Errorf("%+v, keys at %s: %v, want %q in the log: %s", p, keys, err, logged, &log)
		}
	}
	// With all settings, the keys are found: at the path of Kubernetes under either server's
	// address, under the issuer's name, and on a public server.
	wanted.Store("first")
	try(full, server.URL+kubernetesKeys, "")
	try(full, stranger.URL+kubernetesKeys, "")
	try(full, issuer+"/keys", "")
	try(full, stranger.URL+"/public", "")
	// Verification fails for a redirect, without the token, and without the certificate authority.
	try(full, server.URL+"/moved", "302")
	try(Private{Issuer: issuer, URL: server.URL, CAFile: full.CAFile}, "", "oidc-token")
	try(Private{Issuer: issuer, URL: server.URL, TokenFile: full.TokenFile}, "", "oidc-ca")

	// A running verifier picks up a new token from the file.
	now := time.Now()
	v := NewWith(func() time.Time { return now }, slog.New(slog.DiscardHandler), full)
	wanted.Store("second")
	keysAt.Store(issuer + "/keys")
	if _, err := v.Verify(t.Context(), token, issuer, "s3"); !errors.Is(err, fault.Unavailable) {
		t.Errorf("with a token that has ended: %v", err)
	}
	write("token", []byte("second"))
	now = now.Add(fetchEvery)
	if _, err := v.Verify(t.Context(), token, issuer, "s3"); err != nil {
		t.Errorf("with a new token: %v", err)
	}

	// Check refuses an issuer that is no URL, plain HTTP, a file without a certificate, and a
	// missing token file.
	for _, bad := range []Private{{Issuer: "kubernetes"}, {Issuer: issuer, URL: "http://issuer.invalid"},
		{Issuer: issuer, CAFile: full.TokenFile}, {Issuer: issuer, TokenFile: filepath.Join(dir, "none")}} {
		if err := bad.Check(); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}
