package sso_test

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
	"ostor/internal/testkit/testhttp"
)

type claims = map[string]any

// answer is what the fake identity provider returns for a code. Unlike the answers of the real
// identity provider in integration/e2e, it can be wrong.
type answer struct {
	token, info claims
	key         ed25519.PrivateKey // signs the token; nil means the identity provider's own key
	request     url.Values         // the query with which the browser came to the identity provider
}

// world is a store with a console, and its identity provider.
type world struct {
	t        *testing.T
	server   *ostor.Server
	tenants  *iam.Service
	topology cluster.Topology
	config   string // the path of the sign-on file
	idp      *httptest.Server
	answers  sync.Map // maps a code, which is also the access token, to its answer
}

const home = "admin@ostor.local" // an account that every store has

// newWorld starts a store and a fake identity provider. config is the end of the sign-on file, with
// the rules. In it, HOME stands for the address of the store's first account.
func newWorld(t *testing.T, config string) *world {
	w := &world{t: t}
	dir := t.TempDir()
	w.startIdentityProvider()
	must.Succeed(w.t, os.WriteFile(dir+"/ca.pem",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.idp.Certificate().Raw}), 0o600))
	c := storetest.Config(t)
	c.Console = "127.0.0.1:0"
	c.SignOn = dir + "/sign-on.yaml"
	must.Succeed(w.t, os.WriteFile(c.SignOn, fmt.Appendf(nil, "issuer: %s\nclient-id: ostor\nca-file: ca.pem\n"+
		"console-url: http://console.test\n%s", w.idp.URL, strings.ReplaceAll(config, "HOME", home)), 0o600))
	var err error
	w.server, err = ostor.Start(t.Context(), ostor.Options{Dir: dir + "/store", Config: &c})
	must.Succeed(w.t, err)
	t.Cleanup(func() { _ = w.server.Close() })

	// Connect to the store, so that tests can read and change its accounts directly.
	running, err := daemon.FindRunning(c, dir+"/store")
	must.Succeed(w.t, err)
	t.Cleanup(func() { _ = running.Close() })
	w.topology = running.Topology
	w.config = c.SignOn
	w.tenants = &iam.Service{Clock: time.Now, Settings: func() iam.Settings { return iam.Defaults }}
	w.tenants.Accounts, err = running.Accounts()
	must.Succeed(w.t, err)
	return w
}

// startIdentityProvider starts a fake OpenID Connect provider, which replies with what w.answers
// has for a code.
func (w *world) startIdentityProvider() {
	public, private, err := ed25519.GenerateKey(nil)
	must.Succeed(w.t, err)
	w.idp = httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		issuer := "https://" + r.Host + "/"
		// A request for a token has the code in its form, and one for the userinfo as its bearer
		// token.
		code := r.PostFormValue("code") + strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		stored, _ := w.answers.Load(code)
		a, _ := stored.(answer)
		var reply any
		switch r.URL.Path {
		case "/.well-known/openid-configuration":
			reply = claims{"issuer": issuer, "authorization_endpoint": issuer + "auth", "jwks_uri": issuer + "keys",
				"token_endpoint": issuer + "token", "userinfo_endpoint": issuer + "info"}
		case "/keys":
			reply = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}}
		case "/info":
			info := claims{"sub": a.token["sub"]}
			maps.Copy(info, a.info)
			reply = info
		case "/token":
			if oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) != a.request.Get("code_challenge") {
				http.Error(out, "invalid_grant", http.StatusBadRequest)
				return
			}
			if a.key == nil {
				a.key = private
			}
			// Errors can be ignored here: they leave the token empty, and so fail the test.
			signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: a.key}, nil)
			token, _ := jwt.Signed(signer).Claims(claims{"iss": issuer, "aud": "ostor", "nonce": a.request.Get("nonce"),
				"exp": time.Now().Add(time.Hour).Unix()}).Claims(a.token).Serialize()
			reply = claims{"access_token": code, "token_type": "Bearer", "id_token": token}
		}
		out.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(out).Encode(reply)
	}))
	w.t.Cleanup(w.idp.Close)
}

// in runs a transaction as the operator in the account with this address.
func (w *world) in(account string, f func(*iam.Tx) error) {
	w.t.Helper()
	accountID, err := w.tenants.Accounts.FindEmailID(w.t.Context(), account)
	must.Succeed(w.t, err)
	must.Succeed(w.t, w.tenants.AsOperator(accountID, audit.Entry{}).Do(w.t.Context(), f))
}

// create makes a user or group in the store's first account.
func (w *world) create(k entity.Kind, name string) (e *entity.Entity) {
	w.t.Helper()
	w.in(home, func(t *iam.Tx) (err error) {
		e, err = t.Create(iam.New{Kind: k, Name: name})
		return err
	})
	return e
}

// users returns the users of an account, such as "alice[group policy own-keys] bob[]".
func (w *world) users(account string) string {
	w.t.Helper()
	var all []string
	w.in(account, func(t *iam.Tx) error {
		users, _, err := t.List(entity.User, iam.Query{})
		for _, u := range users {
			rights, err := t.Resolve(append(u.Groups, u.Attached...)...)
			must.Succeed(w.t, err)
			var names []string
			for _, e := range rights {
				names = append(names, e.Name)
			}
			if u.OwnKeys {
				names = append(names, "own-keys")
			}
			all = append(all, fmt.Sprint(u.Name, names))
		}
		return err
	})
	return strings.Join(all, " ")
}

// browser keeps cookies, and follows no redirects.
type browser struct {
	*world
	http.Client
}

func (w *world) browser() *browser {
	jar, err := cookiejar.New(nil)
	must.Succeed(w.t, err)
	return &browser{w, http.Client{Transport: testhttp.Transport, Jar: jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// admin returns a browser that has signed in with the keys of the store's system account.
func (w *world) admin() *browser {
	b := w.browser()
	b.send("POST", "/login",
		url.Values{"access-key": {w.server.AccessKey}, "secret-key": {w.server.SecretKey}}.Encode())
	return b
}

func (b *browser) send(method, path, form string) (status int, h http.Header, page string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, b.server.Console+path, strings.NewReader(form))
	must.Succeed(b.t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	reply, err := b.Do(r)
	must.Succeed(b.t, err)
	defer func() { _ = reply.Body.Close() }()
	body, err := io.ReadAll(reply.Body)
	must.Succeed(b.t, err)
	return reply.StatusCode, reply.Header, html.UnescapeString(string(body))
}

// begin starts a sign-in for which the identity provider will give the answer a. The parameter
// "next" is the page to open after the sign-in, or "". begin returns the path to which the provider
// would send the browser back.
func (b *browser) begin(a answer, next string) (callback string) {
	b.t.Helper()
	_, h, _ := b.send("GET", "/sign-on?next="+url.QueryEscape(next), "")
	if n := len(h.Get("Set-Cookie")); n > 4096 {
		b.t.Errorf("browsers drop a cookie of %d bytes", n)
	}
	to, err := url.Parse(h.Get("Location"))
	must.Succeed(b.t, err)
	a.request = to.Query()
	state := a.request.Get("state")
	b.answers.Store("for-"+state, a)
	return "/callback?code=for-" + state + "&state=" + state
}

const welcome = "You are signed in"

// expect opens a page, and checks that it contains the text. The browser must have a session
// afterwards if the text is welcome, and must have none otherwise.
func (b *browser) expect(path, text string) *browser {
	b.t.Helper()
	if _, _, page := b.send("GET", path, ""); !strings.Contains(page, text) || b.hasSession() != (text == welcome) {
		b.t.Errorf("want %q; session: %v\n%s", text, b.hasSession(), page)
	}
	return b
}

func (b *browser) hasSession() bool {
	_, _, page := b.send("GET", "/", "")
	return strings.Contains(page, "Sign out")
}

// signOn signs in with a new browser, as the person with the claims in token. It checks that the
// resulting page has the text.
func (w *world) signOn(token claims, text string) *browser {
	w.t.Helper()
	b := w.browser()
	return b.expect(b.begin(answer{token: token}, ""), text)
}
