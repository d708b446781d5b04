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
	"ostor/internal/fault"
	"ostor/internal/typed"
)

// Vault is the transit engine of HashiCorp Vault, or of OpenBao. It needs a token that may update
// datakey/plaintext/NAME and decrypt/NAME.
type Vault struct {
	URL       string // of the engine, such as https://vault:8200/v1/transit
	TokenFile string // is read for each call, so that an agent of Vault can renew the token
}

var _ Service = Vault{}

const (
	vaultTimeout  = 10 * time.Second
	maxVaultReply = 64 << 10
)

// NewKey implements Service.
func (v Vault) NewKey(ctx context.Context, name string) (Outer, error) {
	reply, err := v.call(ctx, "datakey/plaintext/"+name, map[string]any{"bits": 8 * len(sse.Key{})})
	if err != nil {
		return Outer{}, err
	}
	key, err := reply.key()
	return Outer{key, []byte(reply.Data.Ciphertext)}, err
}

// Open implements Service.
func (v Vault) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	reply, err := v.call(ctx, "decrypt/"+name, map[string]any{"ciphertext": string(sealed)})
	if err != nil {
		return sse.Key{}, err
	}
	return reply.key()
}

type vaultReply struct {
	Errors []string
	Data   struct{ Plaintext, Ciphertext string }
}

func (r *vaultReply) key() (sse.Key, error) {
	b, err := base64.StdEncoding.DecodeString(r.Data.Plaintext)
	if err != nil || len(b) != len(sse.Key{}) {
		return sse.Key{}, fault.New(fault.Unavailable, "kms: the reply of Vault has no key")
	}
	return sse.Key(b), nil
}

// call sends a request. Errors have the text of Vault, which contains no secrets.
func (v Vault) call(ctx context.Context, path string, body map[string]any) (*vaultReply, error) {
	token, err := typed.TextFile(v.TokenFile)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: read the token for Vault")
	}
	ctx, cancel := context.WithTimeout(ctx, vaultTimeout)
	defer cancel()
	b, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	url := strings.TrimSuffix(v.URL, "/") + "/" + path
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(b))
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: Vault")
	}
	r.Header.Set("X-Vault-Token", typed.Secret(token))
	r.Header.Set("X-Vault-Request", "true") // an agent of Vault can require it
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: Vault does not answer")
	}
	defer func() { _ = resp.Body.Close() }()
	var reply vaultReply
	err = json.NewDecoder(io.LimitReader(resp.Body, maxVaultReply)).Decode(&reply)
	if resp.StatusCode == http.StatusOK {
		if err != nil {
			return nil, fault.Wrap(fault.Unavailable, err, "kms: malformed reply of Vault")
		}
		return &reply, nil
	}
	return nil, vaultError(resp.StatusCode, path, reply.Errors)
}

func vaultError(status int, path string, texts []string) error {
	cause := errors.New(strings.Join(texts, "; "))
	kind := fault.Unavailable // also 404: no transit engine has this URL
	switch {
	case status == http.StatusForbidden:
		kind = fault.Denied
	case status == http.StatusBadRequest && strings.Contains(cause.Error(), "key not found"):
		kind = fault.NotFound
	case status == http.StatusBadRequest:
		kind = fault.Invalid
	}
	return fault.Wrap(kind, cause, "kms: Vault answered %d to %s", status, path)
}
