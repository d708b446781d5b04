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
	Left      int64 `json:"ttl"`
	Life      int64 `json:"creation_ttl"` // what a renewal gives, up to the token's limit; 0 = for ever
	Renewable bool  `json:"renewable"`
}

// endsSoon reports whether somebody must replace the token. People replace a token that lives for
// weeks, and get a week for it. Vault's agent replaces others when a tenth of their time is left.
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

// renewToken renews the token when a third of its time has passed. The rest is for outages of
// Vault. With an error it returns what it knows of the token.
func (v Vault) renewToken(ctx context.Context) (tokenData, error) {
	t, err := v.lookUpToken(ctx)
	due := err == nil && t.Renewable && t.Life > 0 && 3*t.Left <= 2*t.Life
	if !due && !errors.Is(err, fault.Denied) { // a policy may allow the renewal alone
		return t, err
	}
	// Without an increment, Vault gives as much as at the last renewal, which may have been short.
	reply, err := v.callToken(ctx, http.MethodPost, "renew-self", vaultRequest{Increment: t.Life})
	if err == nil {
		t.Left = reply.Auth.Lease
		t.Life = max(t.Life, reply.Auth.Lease)
	}
	return t, err
}
