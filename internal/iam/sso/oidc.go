package sso

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ostor/gateway/webidentity"
	"ostor/internal/base/outbound"
	"ostor/internal/base/stall"
	"ostor/internal/iam/claims"
	"ostor/internal/text/parse"
)

const (
	requestTimeout = 10 * time.Second
	maxReply       = 1 << 20
	// discoverEvery is how long the identity provider's configuration, or the failure to read it,
	// is kept. Anybody can begin sign-ins, and the identity provider must not get a request for
	// each.
	discoverEvery = 5 * time.Second
)

// identityProvider is the client for the OpenID Connect provider.
type identityProvider struct {
	config   *Config
	verifier *webidentity.Verifier

	// mu is held while the provider's configuration is read, which OpenID Connect calls discovery.
	// The fields below have the time and the result of the last discovery.
	mu    sync.Mutex
	asked time.Time
	known *endpoints
	err   error
}

// endpoints say where and how to ask an identity provider.
type endpoints struct {
	oidc   *oidc.Provider
	oauth  *oauth2.Config
	client *http.Client
}

// endpoints returns the result of the last discovery, or runs a new one if that result is too old.
func (p *identityProvider) endpoints(ctx context.Context) (*endpoints, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.asked) >= discoverEvery {
		// The caller must not cancel the discovery, because other sign-ins wait for it too.
		p.known, p.err = p.config.discover(context.WithoutCancel(ctx))
		p.asked = time.Now()
	}
	return p.known, p.err
}

// discover reads the identity provider's configuration. It also reads the files with the client
// secret and the certificate authority again, so that the operator can replace them without a
// restart.
func (c *Config) discover(ctx context.Context) (*endpoints, error) {
	secret, err := c.secret()
	if err != nil {
		return nil, err
	}
	client, err := c.client()
	if err != nil {
		return nil, err
	}
	// Switch off the library's own check of the issuer, which demands the exact spelling.
	// SameIssuer below does that check, and ignores a trailing slash.
	found, err := oidc.NewProvider(oidc.InsecureIssuerURLContext(oidc.ClientContext(ctx, client), c.Issuer), c.Issuer)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return nil, fmt.Errorf("%w; name its authority with ca-file", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read its configuration: %.300s", err.Error()) // the error may quote a whole page
	}
	var own struct{ Issuer string }
	if found.Claims(&own) != nil || !webidentity.SameIssuer(own.Issuer, c.Issuer) {
		return nil, fmt.Errorf("its configuration belongs to issuer %q", own.Issuer)
	}
	at := found.Endpoint()
	if outbound.SafeURL(at.AuthURL) == nil {
		return nil, fmt.Errorf("its authorization_endpoint is %q; want an https URL", at.AuthURL)
	}
	// A public client has no secret for Basic authentication, so it sends its id in the form.
	if secret == "" {
		at.AuthStyle = oauth2.AuthStyleInParams
	}
	return &endpoints{oidc: found, client: client, oauth: &oauth2.Config{ClientID: c.ClientID, ClientSecret: secret,
		Endpoint: at, RedirectURL: c.ConsoleURL + CallbackPath, Scopes: c.Scopes}}, nil
}

// identify exchanges the authorization code of a sign-in for the claims of the person. It asks the
// userinfo endpoint only if the ID token lacks a claim on which the sign-in depends.
func (p *identityProvider) identify(ctx context.Context, a Attempt, code string) (person, error) {
	provider, err := p.endpoints(ctx)
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, provider.client)
	tokens, err := provider.oauth.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	// Report only the status and the error code, because the reply's text may repeat the secret.
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return nil, fmt.Errorf("its token endpoint answers %s, %.40q; check client-id and client-secret-file",
			refusal.Response.Status, refusal.ErrorCode)
	}
	if err != nil {
		return nil, err
	}

	// Verify the ID token, and that it is for this sign-in.
	idToken, _ := tokens.Extra("id_token").(string)
	var who person
	who, err = p.verifier.Verify(ctx, idToken, p.config.Issuer, p.config.ClientID)
	if err != nil {
		return nil, err
	}
	if err := who.checkToken(p.config.ClientID, a.Nonce); err != nil {
		return nil, err
	}

	// Ask the userinfo endpoint for what the ID token lacks.
	if provider.oidc.UserInfoEndpoint() == "" || !slices.ContainsFunc(p.config.usedClaims(), who.lacks) {
		return who, nil
	}
	var more person
	info, err := provider.oidc.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err == nil {
		err = info.Claims(&more)
	}
	if err != nil {
		//nolint:gocritic // it hides a secret, whatever the words are
		return nil, fmt.Errorf("read its userinfo: %.200s", strings.ReplaceAll(err.Error(), tokens.AccessToken, "..."))
	}
	return who, who.complete(more)
}

// person has the claims that the identity provider makes about somebody.
type person map[string]any

func (p person) text(claim string) string {
	s, _ := claims.Value(p, claim).(string)
	return s
}

func (p person) lacks(claim string) bool { return len(p.values(claim)) == 0 }

// values returns the values of a claim. An e-mail address counts only if it is verified, because
// many identity providers let people enter any address.
func (p person) values(claim string) []string {
	if claim == "email" && !slices.Equal(p.values("email_verified"), []string{"true"}) {
		return nil
	}
	return claims.Texts(claims.Value(p, claim))
}

// checkToken checks that a signed ID token was made for this sign-in (OpenID Connect Core 1.0,
// section 3.1.3.7). client is ostor's client id. The claim aud lists the clients that the token is
// for, and azp names the one that has asked for it.
func (p person) checkToken(client, nonce string) error {
	isOther := func(audience string) bool { return audience != client }
	switch {
	case !slices.Contains(p.values("aud"), client), p["azp"] != nil && p["azp"] != client:
		return errors.New("the ID token is for another client")
	case p["azp"] == nil && slices.ContainsFunc(p.values("aud"), isOther):
		return errors.New("the ID token is for several clients, and has no azp that names this one")
	case p.text("nonce") != nonce:
		return errors.New("the ID token has the nonce of another sign-in")
	case p.text("sub") == "":
		return errors.New("the ID token has no subject")
	}
	return nil
}

// complete adds to p the claims from the userinfo endpoint, in more, that p lacks.
func (p person) complete(more person) error {
	if more.text("sub") != p.text("sub") {
		return errors.New("the userinfo is about another subject")
	}
	// Take the address and its verification from the same source. Otherwise one source could verify
	// the address of the other.
	if p.lacks("email") {
		p["email"] = more["email"]
		p["email_verified"] = more["email_verified"]
	}
	// _claim_names lists the claims that the provider has left out. Keep those of both sources.
	if withheld, ok := p["_claim_names"].(map[string]any); ok {
		others, _ := more["_claim_names"].(map[string]any)
		maps.Copy(withheld, others)
	}
	for name, v := range more {
		if p[name] == nil {
			p[name] = v
		}
	}
	return nil
}

// secret reads the client secret from its file, or returns "" for a public client.
func (c *Config) secret() (string, error) {
	if c.SecretFile == "" {
		return "", nil
	}
	secret, err := stall.Call(c.SecretFile, func() (string, error) { return parse.SecretFile(c.SecretFile) })
	if err != nil {
		return "", fmt.Errorf("client-secret-file: %w", err)
	}
	return secret, nil
}

// client returns the HTTP client for the identity provider. It leaves no connections open, because
// each discovery makes a new client. It follows no redirects, which could take the client secret to
// another host.
func (c *Config) client() (*http.Client, error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if c.CAFile != "" {
		pem, err := stall.Call(c.CAFile, func() ([]byte, error) { return parse.PEMFile(c.CAFile) })
		if err != nil {
			return nil, fmt.Errorf("ca-file: %w", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("ca-file: %s has no certificate in the format PEM", c.CAFile)
		}
		t.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &http.Client{Transport: guardedTransport{t}, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// guardedTransport is a transport that refuses URLs to which secrets would travel in clear text. It
// also limits the size of replies.
type guardedTransport struct{ next http.RoundTripper }

// RoundTrip refuses a URL to which secrets would travel in clear text, and limits the size of the
// reply.
func (g guardedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if outbound.SafeURL(r.URL.String()) == nil {
		return nil, errors.New("want an https URL")
	}
	reply, err := g.next.RoundTrip(r)
	if err == nil {
		reply.Body = http.MaxBytesReader(nil, reply.Body, maxReply)
	}
	return reply, err
}
