package webidentity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ostor/internal/fault"
)

// TestSeldom checks that many tokens with invented keys cause only a few requests to the issuer.
// TestWebIdentity in integration/s3 uses the tokens of a real provider.
func TestSeldom(t *testing.T) {
	t.Parallel()
	asked := 0
	var server *httptest.Server
	server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked++
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(r.URL.Path, "openid-configuration") {
			_, _ = w.Write([]byte(`{"issuer":"` + server.URL + `","jwks_uri":"` + server.URL + `/keys"}`))
			return
		}
		_, _ = w.Write([]byte(`{"keys":[]}`))
	}))
	defer server.Close()
	now := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	v := New(func() time.Time { return now }, slog.New(slog.DiscardHandler))

	// The token's header is {"alg":"RS256","kid":"x"}, and its signature is invented.
	token := "eyJhbGciOiJSUzI1NiIsImtpZCI6IngifQ." + encode(
		`{"iss":"`+server.URL+`","aud":"a","exp":4000000000}`,
	) + ".AAAA"
	if iss, err := Issuer(token); err != nil || iss != server.URL {
		t.Fatalf("issuer %q, %v", iss, err)
	}
	try := func() {
		t.Helper()
		for range 20 {
			if _, err := v.Verify(t.Context(), token, server.URL, "a"); !errors.Is(err, fault.Denied) {
				t.Fatalf("an invented key: %v", err)
			}
		}
	}
	try()
	if asked != 2 {
		t.Errorf("the issuer got %d requests, want 2: its configuration and its keys", asked)
	}
	now = now.Add(fetchEvery)
	try()
	if asked != 4 {
		t.Errorf("the issuer got %d requests, want 4: both again", asked)
	}

	// While the issuer is down, its cached keys are still used. A verifier without cached keys
	// reports the issuer as unavailable.
	server.Close()
	now = now.Add(fetchEvery)
	if _, err := v.Verify(t.Context(), token, server.URL, "a"); !errors.Is(err, fault.Denied) {
		t.Errorf("the known keys are not used while the issuer is away: %v", err)
	}
	other := New(nil, slog.New(slog.DiscardHandler))
	if _, err := other.Verify(t.Context(), token, server.URL, "a"); !errors.Is(err, fault.Unavailable) {
		t.Errorf("an issuer that does not answer: %v", err)
	}
	for _, bad := range []string{"", "x", "a.b.c", "." + encode("{}") + "."} {
		if _, err := Issuer(bad); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// TestIssuerChangesKey checks that a Verifier follows an issuer to its new signing key, and then
// refuses the old one.
func TestIssuerChangesKey(t *testing.T) {
	t.Parallel()
	keys := make([]*ecdsa.PrivateKey, 2)
	for i := range keys {
		var err error
		keys[i], err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
	}
	current := 0 // the index of the key that the issuer publishes
	var server *httptest.Server
	server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var reply any = map[string]string{"issuer": server.URL, "jwks_uri": server.URL + "/keys"}
		if r.URL.Path == "/keys" {
			reply = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: keys[current].Public(), KeyID: "k"}}}
		}
		_ = json.NewEncoder(w).Encode(reply)
	}))
	defer server.Close()
	now := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	v := New(func() time.Time { return now }, slog.New(slog.DiscardHandler))

	// verify signs a token with the key of that index, and checks the result of verifying it.
	verify := func(what string, key int, expires time.Time, want error) {
		t.Helper()
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: keys[key]}, nil)
		if err != nil {
			t.Fatal(err)
		}
		signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"aud":"a","sub":"alice","exp":%d}`, server.URL,
			expires.Unix()))
		if err != nil {
			t.Fatal(err)
		}
		token, err := signed.CompactSerialize()
		if err != nil {
			t.Fatal(err)
		}
		claims, err := v.Verify(t.Context(), token, server.URL, "a")
		hasWrongClaims := err == nil && claims["sub"] != "alice"
		if !errors.Is(err, want) || hasWrongClaims {
			t.Errorf("%s: %v, %v, want %v", what, claims, err, want)
		}
	}
	verify("the first key", 0, now.Add(time.Hour), nil)
	verify("expired", 0, now.Add(-time.Hour), fault.Denied)
	verify("a key of nobody", 1, now.Add(time.Hour), fault.Denied)
	current = 1
	now = now.Add(fetchEvery)
	verify("the new key", 1, now.Add(time.Hour), nil)
	verify("the old key", 0, now.Add(time.Hour), fault.Denied)
}

func encode(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
