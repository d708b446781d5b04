package kms

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"ostor/internal/fault"
)

// tokenData is what Vault says about a token. Times are seconds.
type tokenData struct {
	Left      int64 `json:"ttl"`          // the remaining lifetime
	Life      int64 `json:"creation_ttl"` // the full lifetime, which a renewal restores; 0 = for ever
	Renewable bool  `json:"renewable"`
}

// endsSoon reports whether the token is about to expire, so that somebody must replace it. A token
// that lives for two weeks or more is replaced by a person, who gets a week's notice. Vault's agent
// replaces a shorter one when a tenth of its time is left. If only a twentieth is left, the agent
// has failed.
func (t tokenData) endsSoon() bool {
	const week = int64(7 * 24 * time.Hour / time.Second)
	if t.Life >= 2*week {
		return t.Left < week
	}
	return t.Left*20 < t.Life
}

// callToken calls an operation of Vault's token store.
func (v Vault) callToken(ctx context.Context, method, operation string, body vaultRequest) (*vaultReply, error) {
	server, _, ok := strings.Cut(v.URL, "/v1/")
	if !ok {
		return nil, fault.New(fault.Unavailable, "kms: the URL of Vault does not have /v1/")
	}
	return v.call(ctx, method, server+"/v1", "auth/token/"+operation, body)
}

func (v Vault) lookUpToken(ctx context.Context) (tokenData, error) {
	reply, err := v.callToken(ctx, http.MethodGet, "lookup-self", vaultRequest{})
	if err != nil {
		return tokenData{}, err
	}
	return reply.Data.tokenData, nil
}

// renewToken renews the token once a third of its lifetime has passed. The other two thirds are a
// reserve for outages of Vault. Even with an error, it returns what it knows of the token.
func (v Vault) renewToken(ctx context.Context) (tokenData, error) {
	t, err := v.lookUpToken(ctx)
	// The renewal is due when at most two thirds of the lifetime are left. A token with the life 0
	// never expires.
	due := err == nil && t.Renewable && t.Life > 0 && 3*t.Left <= 2*t.Life
	// If the lookup is denied, try the renewal anyway, because a policy may allow only the renewal.
	if !due && !errors.Is(err, fault.Denied) {
		return t, err
	}
	// Ask for the full lifetime. Without an increment, Vault grants as much as at the last renewal,
	// which may have been short.
	reply, err := v.callToken(ctx, http.MethodPost, "renew-self", vaultRequest{Increment: t.Life})
	if err == nil {
		t.Left = reply.Auth.Lease
		t.Life = max(t.Life, reply.Auth.Lease)
	}
	return t, err
}
