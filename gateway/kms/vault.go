package kms

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"ostor/gateway/sse"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Vault is the transit engine of HashiCorp Vault, or of OpenBao. It needs a token that may update
// datakey/plaintext/NAME and decrypt/NAME. A [Watch] renews the token.
type Vault struct {
	URL       string // the URL of the engine, such as https://vault:8200/v1/transit
	TokenFile string // is read for each call, so that an agent of Vault can replace the token
}

var _ Service = Vault{}

const (
	vaultTimeout  = 10 * time.Second
	maxVaultReply = 64 << 10
	// maxVaultIdle is how many idle connections are kept. It is large, because each SSE-KMS upload
	// without a bucket key calls Vault.
	maxVaultIdle      = 64
	maxVaultRedirects = 3 // redirects to follow; a standby sends its callers to the active node
)

var vaultClient = &http.Client{
	Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
		MaxIdleConnsPerHost: maxVaultIdle, IdleConnTimeout: 90 * time.Second},
	CheckRedirect: func(next *http.Request, via []*http.Request) error {
		switch {
		case len(via) > maxVaultRedirects:
			return errors.New("too many redirects")
		case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
			return errors.New("a redirect would send the token without TLS")
		}
		return nil
	},
}

// vaultRequest has the fields of all requests, and vaultReply the fields of all replies.
type vaultRequest struct {
	Bits       int    `json:"bits,omitempty"`
	Ciphertext string `json:"ciphertext,omitempty"`
	// Increment is the lifetime that a renewal of the token asks for, in seconds.
	Increment int64 `json:"increment,omitempty"`
}

type vaultReply struct {
	Errors []string
	Data   struct {
		Plaintext, Ciphertext string
		tokenData
	}
	Auth struct {
		Lease int64 `json:"lease_duration"`
	}
}

// NewKey implements Service.
func (v Vault) NewKey(ctx context.Context, name string) (Outer, error) {
	reply, err := v.dataKey(ctx, name)
	if err != nil {
		return Outer{}, v.blameToken(ctx, err)
	}
	key, err := reply.key()
	return Outer{key, []byte(reply.Data.Ciphertext)}, err
}

// Open implements Service.
func (v Vault) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	reply, err := v.transit(ctx, "decrypt", name, vaultRequest{Ciphertext: string(sealed)})
	if err != nil {
		return sse.Key{}, v.blameToken(ctx, err)
	}
	return reply.key()
}

// key returns the plain outer key in a reply.
func (r *vaultReply) key() (sse.Key, error) {
	b, err := base64.StdEncoding.DecodeString(r.Data.Plaintext)
	if err != nil || len(b) != len(sse.Key{}) {
		return sse.Key{}, fault.New(fault.Unavailable, "kms: the reply of Vault has no key")
	}
	return sse.Key(b), nil
}

// dataKey asks Vault for a new key, both plain and encrypted with its key of this name.
func (v Vault) dataKey(ctx context.Context, name string) (*vaultReply, error) {
	return v.transit(ctx, "datakey/plaintext", name, vaultRequest{Bits: 8 * len(sse.Key{})})
}

// transit calls an operation of the transit engine with Vault's key of this name.
func (v Vault) transit(ctx context.Context, operation, name string, body vaultRequest) (*vaultReply, error) {
	// Vault refuses a name that begins or ends with "-" or ".", with an answer that looks as if it
	// had no transit engine at this URL. So do not ask it.
	if strings.Trim(name, "-.") != name {
		return nil, fault.New(fault.NotFound, "kms: no key of Vault can have the name %s", name)
	}
	return v.call(ctx, http.MethodPost, v.URL, operation+"/"+name, body)
}

// call sends a request to a path below base. Errors have the text of Vault, which contains no
// secrets.
func (v Vault) call(ctx context.Context, method, base, path string, body vaultRequest) (*vaultReply, error) {
	token, err := v.token()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, vaultTimeout)
	defer cancel()
	var b []byte
	if method != http.MethodGet {
		b, err = json.Marshal(body)
		if err != nil {
			return nil, err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(base, "/")+"/"+path, bytes.NewReader(b))
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: Vault")
	}
	r.Header.Set("X-Vault-Token", token)
	r.Header.Set("X-Vault-Request", "true") // an agent of Vault can require it
	resp, err := vaultClient.Do(r)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: Vault does not answer")
	}
	defer func() { _ = resp.Body.Close() }()
	var reply vaultReply
	b, err = io.ReadAll(io.LimitReader(resp.Body, maxVaultReply))
	if err == nil {
		err = json.Unmarshal(b, &reply)
	}
	switch {
	case resp.StatusCode != http.StatusOK:
		return nil, vaultError(resp.StatusCode, path, reply.Errors)
	case err != nil:
		return nil, fault.Wrap(fault.Unavailable, err, "kms: malformed reply of Vault")
	}
	return &reply, nil
}

// token reads the token. It may be empty, because a proxy of Vault can add its own.
func (v Vault) token() (string, error) {
	// stall.Call gives up if the file system hangs.
	b, err := stall.Call(v.TokenFile, func() ([]byte, error) { return parse.TextFile(v.TokenFile, parse.SecretLimit) })
	if err != nil {
		return "", fault.Wrap(fault.Unavailable, tokenError{err}, "kms: read the token for Vault")
	}
	return parse.Secret(b), nil
}

// vaultError turns an error reply of Vault into an error of the kind that Service documents. texts
// are the reply's messages.
func vaultError(status int, path string, texts []string) error {
	// Join the messages into one line with single spaces.
	text := strings.Join(strings.Fields(strings.Join(texts, "; ")), " ")
	// The default kind also covers 404, which means that the URL has no transit engine.
	kind := fault.Unavailable
	switch {
	case text == "": // the reply comes from a proxy, or from a port that expects TLS
		text = "the reply is not one of the transit engine: check the URL"
	case status == http.StatusForbidden:
		kind = fault.Denied
	case status == http.StatusBadRequest && strings.Contains(text, "key not found"):
		kind = fault.NotFound
	case status == http.StatusBadRequest:
		kind = fault.Invalid
	}
	return fault.Wrap(kind, errors.New(text), "kms: Vault answered %d to %s", status, path)
}

// tokenError is an error that only a new token can fix.
type tokenError struct{ error }

func (e tokenError) Unwrap() error { return e.error }

// blameToken tells the two meanings of Vault's 403 apart. If a policy denies the key, the error
// stays fault.Denied. If the token has expired or was revoked, the client is not at fault, and the
// error becomes fault.Unavailable.
func (v Vault) blameToken(ctx context.Context, err error) error {
	if !errors.Is(err, fault.Denied) {
		return err
	}
	// OpenBao and older releases of Vault do not say "invalid token". Test the token with other
	// calls.
	//nolint:gocritic // these are the words of Vault, which has no codes
	if !strings.Contains(err.Error(), "invalid token") {
		_, refused := v.lookUpToken(ctx)
		// A token without the policy "default" is not allowed to look itself up, so try a data key
		// too.
		if refused != nil {
			_, refused = v.dataKey(ctx, DefaultKey)
		}
		switch {
		case errors.Is(refused, fault.Unavailable):
			return refused // Vault has become unavailable meanwhile
		case !errors.Is(refused, fault.Denied):
			return err // the token works, so a policy has denied the key
		}
	}
	// Wrap only the text of err, because the result must not also match fault.Denied.
	return fault.Wrap(fault.Unavailable, tokenError{errors.New(err.Error())},
		"the token in %s has expired, was revoked, or is wrong", v.TokenFile)
}
