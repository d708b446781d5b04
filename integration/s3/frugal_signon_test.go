package s3

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"ostor/console"
	"ostor/internal/iam"
	"ostor/internal/iam/sso"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// signOnRoutes returns the console's two routes for single sign-on: its start and its callback.
// Anybody can reach them.
func (s *frugalSite) signOnRoutes() []*route {
	service := sso.New(sso.Options{Config: s.refusingIdentityProvider(), Accounts: s.accounts,
		IAM: &iam.Service{Accounts: s.accounts}, Logger: testcluster.Logger()})
	s.t.Cleanup(service.Close)
	stranger := &consoleUser{frugalSite: s, name: "a stranger"}
	stranger.console = console.New(console.Options{Gateway: s.gateway.Gateway, Accounts: s.accounts, SignOn: service,
		Endpoint: func(*http.Request) string { return s.gateway.URL }, Logger: testcluster.Logger()})

	// The callback reads its parameters only if the browser has started a sign-on, so start one.
	begin := ask{method: "GET", target: "/sign-on?next=/"}
	begun := stranger.send(begin)
	if begun.Code != http.StatusSeeOther {
		s.t.Fatalf("the sign-on begins with %d: %s", begun.Code, begun.Body)
	}
	stranger.cookie, _, _ = strings.Cut(begun.Header().Get("Set-Cookie"), ";")
	state := must.Get(url.Parse(begun.Header().Get("Location"))).Query().Get("state")
	finish := ask{method: "GET", target: sso.CallbackPath + "?state=" + state}
	// The complaint about the missing code shows that the callback has accepted cookie and state.
	if got := stranger.send(finish); !strings.Contains(got.Body.String(), "it sent no code") {
		s.t.Fatalf("the callback does not know the attempt: %d %s", got.Code, got.Body)
	}

	parameters := s.inSource("internal/iam/sso/*.go", `answer\.(?:Get|Has)\("(\w+)"`)
	return []*route{
		stranger.route("GET /sign-on", begin, inputsFor(begin).head().parameters("again").bodies()),
		stranger.route("GET "+sso.CallbackPath, finish, inputsFor(finish).head().parameters(parameters...).bodies()),
	}
}

// refusingIdentityProvider starts an identity provider that refuses every authorization code.
func (s *frugalSite) refusingIdentityProvider() *sso.Config {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/.well-known/openid-configuration" {
			http.Error(w, "invalid_grant", http.StatusBadRequest)
			return
		}
		issuer := "https://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"issuer": issuer, "jwks_uri": issuer + "/keys",
			"authorization_endpoint": issuer + "/auth", "token_endpoint": issuer + "/token"})
	}))
	s.t.Cleanup(server.Close)
	authority := filepath.Join(s.t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must.Succeed(s.t, os.WriteFile(authority, certificate, 0o600))
	return &sso.Config{Issuer: server.URL, ClientID: "ostor", CAFile: authority, ConsoleURL: "http://console.example"}
}
