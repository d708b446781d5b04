// Package webidentity verifies tokens of OpenID Connect providers, such as Keycloak, Kubernetes or
// GitHub Actions.
//
// The caller names the issuers that it trusts, and the package asks no others. It reads the signing
// keys of an issuer when a token needs them, and keeps them. Strangers can send tokens with
// invented keys, and an issuer may not answer. So an issuer is asked at most once in fetchEvery,
// and only a few callers may wait for it at the same time.
//
// An issuer that wants a token, or has its own certificate authority, is [Private].
//
// A [Verifier] is safe for concurrent use. A read of keys runs in a goroutine that ends after
// fetchTimeout. No lock is held meanwhile.
package webidentity

import (
	"context"
	"crypto"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/sync/singleflight"

	"ostor/internal/base/outbound"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	fetchEvery   = 5 * time.Second // the least time between two reads of an issuer's keys
	fetchTimeout = 5 * time.Second
	maxAge       = time.Hour // an issuer's keys are fetched again when they are older than this
	maxReply     = 1 << 20
	maxWaiting   = 16   // how many callers may wait for one issuer
	maxIssuers   = 1024 // how many issuers have their keys cached
)

// algorithms are the accepted signature algorithms. All of them use public keys.
var algorithms = []string{"RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "EdDSA"}

// Verifier verifies tokens.
type Verifier struct {
	now     func() time.Time
	log     *slog.Logger
	private Private
	guarded http.RoundTripper // the transport for all issuers except the private one; nil = the default
	flight  singleflight.Group

	mu      sync.Mutex
	issuers map[string]issuer // by URL
	waiting map[string]int    // how many callers wait for each issuer, by URL
}

// issuer is what is known about an identity provider.
type issuer struct {
	keys  []crypto.PublicKey
	read  time.Time // when the keys were read; zero = never
	asked time.Time // when the last attempt to read the keys ended
	err   error     // the error of the last attempt
}

// New returns a Verifier. A nil clock is time.Now. The log says when an issuer does not answer.
func New(now func() time.Time, log *slog.Logger) *Verifier { return NewWith(now, log, Private{}) }

// NewWith is [New] for a Verifier that can also reach a private issuer.
func NewWith(now func() time.Time, log *slog.Logger, private Private) *Verifier {
	if now == nil {
		now = time.Now
	}
	return &Verifier{now: now, log: log, private: private, issuers: map[string]issuer{}, waiting: map[string]int{}}
}

// NewGuarded is like [NewWith], for issuers that customers name. The Verifier connects to addresses
// of private networks only while the function "local" returns true. This does not apply to the
// issuer that the argument "private" describes.
func NewGuarded(now func() time.Time, log *slog.Logger, private Private, local func() bool) *Verifier {
	v := NewWith(now, log, private)
	dialer := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if outbound.IsPrivate(address) && !local() {
			return errors.New("the address is private: see the setting ostor.local_issuers.enabled")
		}
		return nil
	}}
	// Use no proxy, because it would connect to any address and bypass the check.
	v.guarded = &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	return v
}

// SameIssuer reports whether two names mean the same issuer. The issuers of Auth0, Authentik and
// Entra end with a slash, which people leave out. Google may leave out the scheme.
func SameIssuer(a, b string) bool { return a != "" && canonical(a) == canonical(b) }

// canonical returns the name of an issuer without a final slash. It adds the scheme that Google
// leaves out.
func canonical(issuer string) string {
	if issuer == "accounts.google.com" {
		return "https://" + issuer
	}
	return strings.TrimSuffix(issuer, "/")
}

// These errors say why a token with a good signature is not valid. [Verifier.Verify] wraps them in
// fault.Denied.
var (
	ErrExpired  = errors.New("it has expired")
	ErrAudience = errors.New("neither aud nor azp names the audience")
)

// Issuer returns the issuer that a token names. Nothing is verified yet.
func Issuer(token string) (string, error) {
	if issuer := unverified(token).Issuer; issuer != "" {
		return issuer, nil
	}
	return "", fault.New(fault.Invalid, "the token is no signed JSON web token with an issuer")
}

// IsFor reports whether a token was issued to an audience. As at Amazon, the audience is the client
// in the claim azp, and aud counts only if there is no azp. Nothing is verified yet.
func IsFor(token, audience string) bool {
	claims := unverified(token)
	if claims.Client != nil && claims.Client != "" {
		return claims.Client == audience
	}
	return claims.Audience.Contains(audience)
}

// addressing has the claims of a token that say who has issued it, and for whom.
type addressing struct {
	Issuer   string       `json:"iss"`
	Audience jwt.Audience `json:"aud"`
	Client   any          `json:"azp"`
}

// unverified returns the issuer and the audience of a token, without checking its signature.
func unverified(token string) (claims addressing) {
	// A JWT is a header, the claims and a signature, with dots between them.
	if parts := strings.Split(token, "."); len(parts) == 3 {
		if b, err := base64.RawURLEncoding.DecodeString(parts[1]); err == nil {
			_ = json.Unmarshal(b, &claims) // malformed claims stay empty
		}
	}
	return claims
}

// Verify checks a token and returns its claims. The token must come from the issuer issuerURL, and
// have the audience in its claim aud or azp. Verify returns fault.Denied for a token that is not
// valid, fault.Unavailable when the issuer does not answer, and fault.Busy when too many callers
// wait for it.
func (v *Verifier) Verify(ctx context.Context, token, issuerURL, audience string) (map[string]any, error) {
	issuerURL = canonical(issuerURL)
	i := v.known(issuerURL)
	// Fetch the issuer's keys if they were never read, or are too old.
	if i.read.IsZero() || v.now().Sub(i.read) >= maxAge {
		var err error
		i, err = v.ask(ctx, issuerURL)
		if err != nil {
			return nil, err
		}
	}
	claims, err := v.verify(ctx, token, issuerURL, audience, i.keys)
	hasGoodSignature := err == nil || errors.Is(err, ErrExpired) || errors.Is(err, ErrAudience)
	// New keys cannot help a token with a good signature, and an issuer is asked at most once in
	// fetchEvery.
	if hasGoodSignature || v.now().Sub(i.asked) < fetchEvery {
		return claims, err
	}

	// The issuer may have a new key, so read its keys again.
	i, err = v.ask(ctx, issuerURL)
	if err != nil {
		return nil, err
	}
	return v.verify(ctx, token, issuerURL, audience, i.keys)
}

// verify is Verify with the given keys of the issuer. It sends no request.
func (v *Verifier) verify(ctx context.Context, token, issuerURL, audience string, keys []crypto.PublicKey) (
	map[string]any, error) {
	// The library checks the signature and the times. Its checks of the issuer and the audience are
	// too strict, and are made below instead.
	t, err := oidc.NewVerifier(issuerURL, &oidc.StaticKeySet{PublicKeys: keys},
		&oidc.Config{SkipClientIDCheck: true, SkipIssuerCheck: true, Now: v.now, SupportedSigningAlgs: algorithms},
	).Verify(ctx, token)
	claims := map[string]any{}
	if err == nil {
		err = t.Claims(&claims)
	}
	switch _, expired := errors.AsType[*oidc.TokenExpiredError](err); {
	case expired:
		err = ErrExpired
	// The library has refused the token, so keep its error.
	case err != nil:
	case !SameIssuer(t.Issuer, issuerURL):
		err = errors.New("it is of another issuer")
	// A token is for the audience if its claim aud or azp names it. An empty audience matches no
	// token.
	case audience == "", !slices.Contains(t.Audience, audience) && claims["azp"] != audience:
		err = ErrAudience
	default:
		return claims, nil
	}
	return nil, fault.Wrap(fault.Denied, err, "the token is not valid")
}

// known returns what is cached about an issuer, or the zero value.
func (v *Verifier) known(issuerURL string) issuer {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.issuers[issuerURL]
}

// ask fetches the keys of an issuer, unless that was just done. While the issuer does not answer,
// the keys that were fetched earlier stay in use.
func (v *Verifier) ask(ctx context.Context, issuerURL string) (issuer, error) {
	// Count this caller as waiting until ask returns.
	if !v.wait(issuerURL, 1) {
		return issuer{}, fault.New(fault.Busy, "too many requests wait for issuer %s", issuerURL)
	}
	defer v.wait(issuerURL, -1)

	// All callers share one read, which goes on even if the first of them gives up.
	done := v.flight.DoChan(issuerURL, func() (any, error) {
		i := v.known(issuerURL)
		// i.asked is the end of the last attempt to read the keys. Make at most one attempt in
		// fetchEvery.
		if !i.asked.IsZero() && v.now().Sub(i.asked) < fetchEvery {
			return i, nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
		defer cancel()
		keys, err := v.fetch(ctx, issuerURL)
		i.asked = v.now()
		i.err = err
		if err == nil {
			i.keys = keys
			i.read = i.asked
		} else {
			v.log.Warn("cannot read the keys of an identity provider", "issuer", issuerURL, logkey.Error, err)
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		// If the cache is full, evict random issuers.
		for other := range v.issuers {
			if len(v.issuers) < maxIssuers {
				break
			}
			delete(v.issuers, other)
		}
		v.issuers[issuerURL] = i
		return i, nil
	})
	select {
	case r := <-done:
		i := r.Val.(issuer)
		// An error matters only if the keys have never been read.
		if i.read.IsZero() {
			return i, fault.Wrap(fault.Unavailable, i.err, "cannot read the keys of issuer %s", issuerURL)
		}
		return i, nil
	case <-ctx.Done():
		return issuer{}, fault.Wrap(fault.Unavailable, ctx.Err(), "read the keys of issuer %s", issuerURL)
	}
}

// wait adds n, which is 1 or -1, to the number of callers that wait for an issuer. It does not
// block. It returns false, and adds nothing, if that would be too many.
func (v *Verifier) wait(issuerURL string, n int) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.waiting[issuerURL]+n > maxWaiting {
		return false
	}
	v.waiting[issuerURL] += n
	if v.waiting[issuerURL] == 0 {
		delete(v.waiting, issuerURL)
	}
	return true
}
