package declared

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// applyKeys applies the keys of a user, or of the root user if user is "". New keys are application
// keys by default. That is because only application keys can carry managedDescription, and because
// the server's setting root-user does not replace them.
func (p *pass) applyKeys(user string, keys []Key) error {
	identity, err := p.find(entity.User.Named(user))
	if err != nil {
		return err
	}
	identity = cmp.Or(identity, &entity.Entity{}) // in a dry run, a new user does not exist
	of := cmp.Or(user, p.Account.Address())
	for _, want := range keys {
		action, d, err := p.applyKey(identity, user, &want)
		if err != nil {
			return want.wrap("key", want.Name, err)
		}
		p.note(action, p.item("key", want.Name, of), d)
	}
	// Report the keys that the description leaves out. For the root user, report only the keys that
	// apply has made.
	for _, k := range identity.Keys {
		listed := slices.ContainsFunc(keys, func(want Key) bool { return want.Name == k.AccessKey })
		reportable := user != "" || k.Description == managedDescription
		if !listed && reportable {
			p.Kept = append(p.Kept, p.item("key", k.AccessKey, of))
		}
	}
	return nil
}

// applyKey creates, updates or deletes one key of a user, and returns what to report. Update
// without differences means that nothing has changed.
func (p *pass) applyKey(identity *entity.Entity, user string, want *Key) (Action, diff, error) {
	k, exists := identity.Key(want.Name)
	if !exists {
		// Check that nobody else has the key, even if it is to be deleted. Otherwise another user's
		// key would seem revoked, and still work.
		if err := p.checkFree(want.Name); err != nil || want.Delete {
			return Update, nil, err
		}
		d, err := p.createKey(user, want)
		return Create, d, err
	}
	if err := want.checkExisting(&k); err != nil {
		return Update, nil, err
	}
	if want.Delete {
		return Delete, nil, p.tx.DeleteKey(user, want.Name)
	}

	// Entities have no secrets, so ask the store whether the key has the wanted secret already.
	sameSecret, err := p.service.Accounts.HasKey(p.ctx, identity.ID,
		account.NewKey{AccessKey: want.Name, Secret: want.SecretKey, Expires: k.Expires})
	// Give k the wanted values, and collect the differences in d. A changed secret is reported with
	// placeholders. If HasKey has failed, nothing is stored.
	d := want.configure(&k)
	if !sameSecret {
		d.text("secret", "(old)", "(new)")
	}
	if err != nil || len(d) == 0 {
		return Update, nil, err
	}
	return Update, d, p.tx.UpdateKey(user, want.Name, func(old *entity.Key) { *old = k })
}

// checkExisting returns a conflict unless the entry may change or delete k, a key that its user has
// already.
func (want *Key) checkExisting(k *entity.Key) error {
	switch {
	case want.Delete && !k.Application:
		return conflict("it is no application key, so apply does not delete it: write disabled: true, or run " +
			"revoke-access-key")
	case want.IAM && k.Application:
		return conflict("an application key cannot get iam: true: choose another access key")
	case want.IAM: // A key with "iam: true" has no description that could say who made it.
		return nil
	}
	return want.checkManaged(k.Description)
}

// checkFree refuses an access key that anybody in the store has, except a user whom this
// transaction deletes.
func (p *pass) checkFree(accessKey string) error {
	id, err := p.service.Accounts.FindKey(p.ctx, accessKey)
	if errors.Is(err, fault.NotFound) || p.revoked[accessKey] {
		return nil
	}
	if err != nil {
		return err
	}
	return conflict("it belongs to another user: see query-user-info -i %s", id)
}

// createKey gives a user a new key, and returns the key's settings for the report.
func (p *pass) createKey(user string, want *Key) (diff, error) {
	k := entity.Key{AccessKey: want.Name, Application: true, Label: want.Name, Description: managedDescription}
	if want.IAM {
		k = entity.Key{AccessKey: want.Name}
	}
	d := want.configure(&k)
	// If a dry run only pretends that the user exists, just check the key's expiry.
	if p.tx == nil || p.placeholder {
		return d, (&account.NewKey{Expires: k.Expires}).Check(p.service.Clock())
	}
	_, err := p.tx.CreateKey(user, k)
	return d, err
}

// configure gives a key the wanted values, and returns the differences. The secret is never among
// them.
func (want *Key) configure(k *entity.Key) (d diff) {
	k.Secret = want.SecretKey
	if want.Expires != nil && d.text("expires", expiry(k.Expires), expiry(*want.Expires)) {
		k.Expires = *want.Expires
	}
	if d.flag("disabled", k.Inactive || k.Locked, want.Disabled) {
		k.Inactive = *want.Disabled
		k.Locked = false
	}
	return d
}

// expiry returns the time at which a key expires as a text for the report, with the precision that
// records store.
func expiry(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return stored(t).Format(time.RFC3339Nano)
}

// stored returns a time as records store it: in UTC, to the millisecond.
func stored(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }
