package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// KeyPath names an access key of a user in a path.
type KeyPath struct {
	UserPath
	Key string `path:"key"`
}

// KeyState says whether the operator has disabled an access key.
type KeyState struct {
	Disabled bool `json:"disabled" doc:"The key and its temporary keys are refused. The customer cannot undo it."`
}

// KeyReissue describes the new key that replaces a reissued one.
type KeyReissue struct {
	Expires   *time.Time `json:"expires,omitempty" doc:"When the new key stops working. Missing: as the old key."`
	Permanent bool       `json:"permanent,omitempty" doc:"The new key never expires."`
}

// KeyUsePage is a page of the keys that were used.
type KeyUsePage struct {
	LastUsed map[string]time.Time `json:"lastUsed" doc:"By access key, right to the minute."`
	Next     string               `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

func (m *Manager) registerKeys(api huma.API) {
	action(api, "change-key", http.MethodPatch, "/users/{user}/keys/{key}",
		"Disable or enable an access key. After 5 seconds all gateways follow.",
		func(ctx context.Context, in *struct {
			KeyPath
			Body KeyState
		}) error {
			return m.setKeyDisabled(ctx, in.KeyPath, in.Body.Disabled)
		})
	operation(api, "reissue-key", http.MethodPost, "/users/{user}/keys/{key}/reissue",
		"End an access key, and make a new one with the same key set and expiry", http.StatusCreated,
		func(ctx context.Context, in *struct {
			KeyPath
			Body KeyReissue
		}) (*keyReply, error) {
			k, err := m.reissueKey(ctx, in.KeyPath, in.Body)
			return &keyReply{k}, err
		})
	operation(api, "list-key-uses", http.MethodGet, "/key-uses", "List when access keys were last used", http.StatusOK,
		func(ctx context.Context, in *struct {
			After string `query:"after" maxLength:"128" doc:"The value of next in the page before."`
			Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
		}) (*struct{ Body KeyUsePage }, error) {
			uses, next, err := m.Accounts.LastUses(ctx, in.After, in.Limit)
			return &struct{ Body KeyUsePage }{KeyUsePage{LastUsed: uses, Next: next}}, err
		})
	m.registerKeyPast(api)
}

// setKeyDisabled disables or enables an access key, with an entry in the audit log. Disabling needs
// the right to revoke keys, and enabling the right to create them.
func (m *Manager) setKeyDisabled(ctx context.Context, p KeyPath, disabled bool) error {
	id, err := p.id()
	if err != nil {
		return err
	}
	action := "enable-key"
	needed := adminpolicy.CreateKey
	if disabled {
		action = "disable-key"
		needed = adminpolicy.RevokeKey
	}
	if err := m.permit(ctx, m.aboutUser(id), needed); err != nil {
		return err
	}
	return m.change(ctx, action, id.String(), m.userState(id), func() error {
		return m.Accounts.SetKeyDisabled(ctx, id, p.Key, disabled)
	})
}

// reissueKey revokes an access key, and returns the new key that replaces it, with its secret.
func (m *Manager) reissueKey(ctx context.Context, p KeyPath, r KeyReissue) (k Key, err error) {
	id, err := p.id()
	if err != nil {
		return k, err
	}
	if r.Permanent && r.Expires != nil {
		return k, fault.New(fault.Invalid, "name only one of expires and permanent")
	}
	if r.Permanent {
		r.Expires = &time.Time{} // the zero time means never, whereas nil keeps the old expiry
	}
	err = m.changeUser(ctx, "reissue-key", id, func() error {
		made, err := m.Accounts.ReissueKey(ctx, id, account.Reissue{AccessKey: p.Key, Expires: r.Expires})
		const withSecret = true
		k = keyOf(&made, withSecret)
		return err
	})
	return k, err
}
