//go:build linux

package upgrade

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// signOn stores IAM users that single sign-on has created, and their console sessions. One of them,
// Carol, loses her access at a later sign-in.
func signOn(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	c.iam(200, "CreateGroup&GroupName=staff")
	c.iam(200, "PutGroupPolicy&GroupName=staff&PolicyName=write&PolicyDocument="+allow("s3:PutObject", "*"))

	// The rules of single sign-on admit a person whose team has the name of this test.
	person := func(subject, name, team string) claims {
		return claims{"sub": subject + " of " + c.name(), "preferred_username": name, "team": team}
	}
	alice := c.signOn(200, person("1", "alice", c.name()))
	// Alice signs out of a second session.
	left := c.signOn(200, person("1", "alice", c.name()))
	left.do(303, "POST /logout", "")
	carol := c.signOn(200, person("2", "carol", c.name()))
	keyOfAlice := c.keyOf("alice")
	keyOfCarol := c.keyOf("carol")
	// Carol has left the team, so her next sign-in fails and ends her access.
	c.signOn(403, person("2", "carol", "none"))
	keyOfCarol.await(403, "GET key", "")

	// A session that has ended is redirected with 303.
	alice.ask("alice", 200, "/buckets/"+c.bucket)
	alice.ask("alice", 200, "/account/keys")
	left.ask("alice, signed out", 303, "/")
	carol.ask("carol", 303, "/")
	keyOfAlice.askAll("key")
	keyOfCarol.ask(403, "GET key")
	c.askIAM("ListUsers", "GetGroup&GroupName=staff", "ListAttachedUserPolicies&UserName=alice",
		"ListAttachedUserPolicies&UserName=carol", "ListAccessKeys&UserName=carol")
	return func() {
		keyOfAlice.put("new", "x")
		// The subject of the ID token identifies the user, even under a new name. Another subject
		// with the same name gets a new user.
		again := c.signOn(200, person("1", "renamed", c.name()))
		c.signOn(200, person("3", "alice", c.name()))
		names := c.iam(200, "ListUsers").elements("UserName")
		if len(names) != 3 || names[0] != "alice" || !strings.HasPrefix(names[1], "alice-") || names[2] != "carol" {
			c.Errorf("the members are %q, want alice, her namesake and carol", names)
		}

		// The release's session can be ended, and today's session stays open.
		alice.do(303, "POST /logout", "")
		alice.await(303, "/")
		again.do(200, "GET /buckets/"+c.bucket, "")
	}
}

// signOuts stores two console sessions that began with a login by access key. One has signed out,
// and the other is still open. The console answers a session that has ended with a redirect, 303.
func signOuts(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	logIn := func() *browser {
		b := c.browser()
		form := url.Values{"access-key": {c.user.accessKey}, "secret-key": {c.user.secretKey}}
		b.do(303, "POST /login", form.Encode())
		b.do(200, "GET /", "")
		return b
	}
	ended := logIn()
	open := logIn()
	ended.do(303, "POST /logout", "")
	ended.ask("the session that has ended", 303, "/")
	open.ask("the open session", 200, "/buckets/"+c.bucket)
	return func() {
		open.do(303, "POST /logout", "")
		open.await(303, "/")
		logIn()
		ended.do(303, "GET /", "")
	}
}

// consoleHost is the Host header that the test's browser sends to the console. It must be fixed,
// because the names of the console's cookies contain the port, and the real port changes with each
// start.
const consoleHost = "console.test"

// browser sends requests to the console, with cookies. It keeps a cookie even after the console has
// deleted it, as somebody with a copy of the cookie would. So only the store's own records can show
// that a session has ended.
type browser struct {
	*part
	cookies map[string]string // "NAME=VALUE", by name
}

func (c client) browser() *browser { return &browser{c.part, map[string]string{}} }

// signOn signs a person in through the OpenID provider, and returns their browser. The console must
// answer the provider's callback with this status.
func (c client) signOn(status int, person claims) *browser {
	c.Helper()
	b := c.browser()

	// The console redirects to the provider. The test skips the provider's login page, and
	// registers the person under an authorization code, for which it reuses the state.
	to, err := url.Parse(b.do(303, "GET /sign-on", "").header.Get("Location"))
	must.Succeed(c.T, err)
	state := to.Query().Get("state")
	// The ID token must name the console's client id, and repeat the nonce of the redirect.
	person["aud"] = "ostor"
	person["nonce"] = to.Query().Get("nonce")
	c.store.provider.codes.Store(state, person)
	b.do(status, "GET /callback?"+url.Values{"code": {state}, "state": {state}}.Encode(), "")
	return b
}

// do sends a request to the console, checks the status of the reply, and keeps its cookies.
func (b *browser) do(status int, request, form string) reply {
	b.Helper()
	r, err := b.send(request, form)
	must.Succeed(b.T, err)
	if r.status != status {
		b.Fatalf("%s at the console: status %d, want %d: %.2000s", request, r.status, status, r.body)
	}
	for _, cookie := range (&http.Response{Header: r.header}).Cookies() {
		// An empty value would delete the cookie. Keep the old one, so that a test can still send
		// the cookie of an ended session.
		if cookie.Value != "" {
			b.cookies[cookie.Name] = cookie.Name + "=" + cookie.Value
		}
	}
	return r
}

// await repeats a GET for a page of the console until its reply has this status.
func (b *browser) await(status int, page string) {
	b.Helper()
	wait.For(b.T, "an answer", func() error {
		r, err := b.send("GET "+page, "")
		if err == nil && r.status != status {
			err = fmt.Errorf("%s at the console: status %d, want %d", page, r.status, status)
		}
		return err
	})
}

// ask registers a page of the console that must have this status before and after the upgrade. who
// names the session in messages. The text of the page is not compared, because it is for people and
// may change.
func (b *browser) ask(who string, status int, page string) {
	b.store.add(&question{name: fmt.Sprintf("the console's page %s in %s by %s", page, b.name(), who), status: status,
		send: func() (reply, error) {
			r, err := b.send("GET "+page, "")
			return reply{status: r.status}, err
		}})
}

// send sends a request to the console, and repeats it while the console says that the server is
// busy, as a person would. client.send explains why that is normal here.
func (b *browser) send(request, form string) (r reply, err error) {
	wait.Reached(func() bool {
		r, err = b.sendOnce(request, form)
		return r.status != http.StatusServiceUnavailable || !strings.Contains(r.body, "The server is busy")
	})
	return r, err
}

// sendOnce sends a request such as "POST /login" to the console, with the browser's cookies and
// with form as its body.
func (b *browser) sendOnce(request, form string) (reply, error) {
	method, target, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(context.Background(), rig.Timeout)
	defer cancel()
	b.store.mu.Lock()
	console := b.store.console
	b.store.mu.Unlock()
	got, err := harness.Request{Method: method, URL: console + target, Body: form, Header: []string{formType,
		"Host: " + consoleHost, "Cookie: " + strings.Join(slices.Collect(maps.Values(b.cookies)), "; ")},
	}.Send(ctx, b.store.rig.Transport)
	return reply{got.Status, got.Header, got.Body}, err
}

type claims = map[string]any

// provider is a fake OpenID provider. It serves the console's single sign-on, and the roles that
// accounts assume with a web identity.
type provider struct {
	*httptest.Server
	signer jose.Signer
	codes  sync.Map // maps each authorization code to the claims of its ID token
}

const signOnFile = "sign-on.yaml"

// newProvider starts a fake OpenID provider, and writes the configuration of single sign-on to
// signOnFile.
func newProvider(s *store) *provider {
	public, private, err := ed25519.GenerateKey(nil)
	must.Succeed(s.T, err)
	p := &provider{}
	p.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	must.Succeed(s.T, err)

	// The provider serves its discovery document, its public key, and an ID token for each
	// registered code.
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any
		switch issuer := "http://" + r.Host; r.URL.Path {
		case "/.well-known/openid-configuration":
			answer = claims{"issuer": issuer, "authorization_endpoint": issuer + "/auth", "jwks_uri": issuer + "/keys",
				"token_endpoint": issuer + "/token"}
		case "/keys":
			answer = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}}
		case "/token":
			person, known := p.codes.LoadAndDelete(r.PostFormValue("code"))
			if !known {
				http.Error(w, "invalid_grant", http.StatusBadRequest)
				return
			}
			// An error leaves the token empty, so that the sign-in fails.
			token, _ := p.token(person)
			answer = claims{"access_token": "unused", "token_type": "Bearer", "id_token": token}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
	}))
	s.Cleanup(p.Close)

	// The test of single sign-on runs in two rounds, each with its own account. For each round, a
	// rule admits the team "sign-on-ROUND" to that account.
	config := fmt.Sprintf("issuer: %s\nclient-id: ostor\nconsole-url: http://%s\ncreate-users: true\nrules:\n",
		p.URL, consoleHost)
	for _, r := range []round{inTree, inLog} {
		config += fmt.Sprintf("  - {when: {team: sign-on-%s}, account: owner@sign-on-%[1]s.example.com, "+
			"groups: [staff], policies: [AmazonS3ReadOnlyAccess], own-keys: true}\n", r)
	}
	must.Succeed(s.T, os.WriteFile(s.path(signOnFile), []byte(config), 0o600))
	return p
}

// token returns a signed ID token with the claims of a person.
func (p *provider) token(person any) (string, error) {
	return jwt.Signed(p.signer).Claims(claims{"iss": p.URL, "exp": time.Now().Add(time.Hour).Unix()}).Claims(person).
		Serialize()
}
