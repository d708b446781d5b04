package webidentity

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// fetch reads the configuration of an issuer, and its keys (OpenID Connect Discovery 1.0, section
// 4).
func (v *Verifier) fetch(ctx context.Context, issuerURL string) ([]crypto.PublicKey, error) {
	p := &Private{Issuer: issuerURL}

	// The private issuer is trusted, so it may have any network address. Requests to all other
	// issuers use the transport v.guarded, which refuses private addresses, if that is set.
	over := v.guarded
	if SameIssuer(issuerURL, v.private.Issuer) {
		p = &v.private
		over = nil
	}
	var configuration struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := p.get(ctx, over, p.base()+"/.well-known/openid-configuration", &configuration); err != nil {
		return nil, err
	}
	if !SameIssuer(configuration.Issuer, issuerURL) {
		return nil, fmt.Errorf("its configuration belongs to issuer %q", configuration.Issuer)
	}
	// The URL of the keys must have the same scheme as the issuer's URL, because keys that come
	// over plain HTTP could be forged.
	if scheme, _, _ := strings.Cut(issuerURL, ":"); !strings.HasPrefix(strings.ToLower(configuration.Keys),
		strings.ToLower(scheme)+"://") {
		return nil, fmt.Errorf("its jwks_uri is %q, want an %s URL", configuration.Keys, scheme)
	}
	var failed error
	for _, address := range p.keyURLs(configuration.Keys) {
		var set struct {
			Keys []json.RawMessage `json:"keys"`
		}
		err := p.get(ctx, over, address, &set)
		if err == nil {
			return signingKeys(set.Keys), nil
		}
		failed = errors.Join(failed, err)
	}
	return nil, failed
}

// These limits bound the work for a token. Each token is tried with all keys of its issuer, and a
// customer may control the issuer.
const (
	maxKeys     = 100     // the most keys of one issuer, as at Amazon
	maxKeyBytes = 2 << 10 // the JSON of one key; enough for RSA with 8192 bits
)

// signingKeys returns the public keys for signatures in a JSON web key set, and skips all others.
// It removes their certificates first: they are not needed, and go-jose would refuse a key whose
// certificate or thumbprint it can't read.
func signingKeys(set []json.RawMessage) (keys []crypto.PublicKey) {
	for _, text := range set {
		var fields map[string]json.RawMessage
		if json.Unmarshal(text, &fields) != nil {
			continue
		}
		// These fields hold the key's certificates, their thumbprints and their URL.
		for _, name := range [...]string{"x5c", "x5t", "x5t#S256", "x5u"} {
			delete(fields, name)
		}
		var key jose.JSONWebKey
		text, err := json.Marshal(fields)
		if err != nil || json.Unmarshal(text, &key) != nil {
			continue
		}
		isForSignatures := key.IsPublic() && key.Use != "enc"
		if isForSignatures && len(text) <= maxKeyBytes && len(keys) < maxKeys {
			keys = append(keys, key.Key)
		}
	}
	return keys
}

// get fetches the JSON document at the URL "address", and decodes it into the argument "to". The
// argument "over" replaces the HTTP transport, unless it is nil. Errors never quote the document.
func (p *Private) get(ctx context.Context, over http.RoundTripper, address string, to any) error {
	// Choose the HTTP client and the bearer token for the address.
	how, err := p.request(address)
	if err != nil {
		return err
	}
	if over != nil {
		how.client.Transport = over
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	if how.token != "" {
		r.Header.Set("Authorization", "Bearer "+how.token)
	}
	reply, err := how.client.Do(r)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return fmt.Errorf("%w; name its authority with the settings oidc-issuer and oidc-ca", err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = reply.Body.Close() }()
	switch refused := reply.StatusCode == http.StatusUnauthorized || reply.StatusCode == http.StatusForbidden; {
	case refused && how.token != "":
		return fmt.Errorf("%s answers %s to the token in %s", address, reply.Status, p.TokenFile)
	case refused:
		return fmt.Errorf("%s answers %s; if it wants a token, use the settings oidc-issuer and oidc-token", address,
			reply.Status)
	case reply.StatusCode != http.StatusOK:
		return fmt.Errorf("%s answers %s", address, reply.Status)
	}
	if err := json.NewDecoder(io.LimitReader(reply.Body, maxReply)).Decode(to); err != nil {
		return fmt.Errorf("%s has no valid JSON", address)
	}
	return nil
}
