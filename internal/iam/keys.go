package iam

import (
	"slices"
	"strconv"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// A user has up to two keys of their own, as at Amazon, and application keys besides. In the
// methods of this file, the user "" is the caller.
//
//  1. Changing the secret, expiry or policy of a key needs iam:CreateAccessKey.
//
//     Why: iam:UpdateAccessKey is meant for switching keys off and on. If it could also set a
//     secret, whoever has that action would have the rights of any user.
//
//  2. OwnKeys covers application keys only.
//
//     Why: an application key cannot make further keys (authorize.go, rule 5), so revoking it is
//     enough. One of the user's own keys could make other keys before it is revoked.
//
//  3. A restriction is never dropped silently. A policy for one of the user's own keys is refused,
//     because the record has no field for it.
//
//     Why: the caller would hand out a key that they believe to be restricted.
//
//  4. The root user keeps one key that is active, does not expire, and is no application key. Only
//     the operator's commands can take the last one.
//
//     Why: the root user has no password. Without such a key only the operator could let them in
//     again.
//
//  5. The secret of a key is returned once, by [Tx.CreateKey]. Entities and the audit log have no
//     secrets.
//
//     Why: otherwise the right to list keys would be the right to use them.

// Keys returns the entity of a user, to a caller who may list that user's access keys.
func (t *Tx) Keys(user string) (*entity.Entity, error) {
	return t.open(question{action: "ListAccessKeys", ownKey: true}, entity.User.Named(user))
}

// KeyOwner returns the user who has an access key. The caller must be allowed to do action, such as
// ListAccessKeys or DeleteAccessKey, to that user's keys. Pass the result's Ref().Name as the user
// to the other methods. A key of another account gives the same error as a key that does not exist.
func (t *Tx) KeyOwner(action, accessKey string) (*entity.Entity, error) {
	e, err := t.store.ByKey(t.ctx, accessKey)
	if err != nil {
		return nil, err
	}
	if e == nil || e.Kind != entity.User {
		return nil, errNoKey(accessKey)
	}
	if err := t.authorize(question{action: action, ownKey: true}, e); err != nil {
		return nil, err
	}
	return e, nil
}

func errNoKey(accessKey string) error {
	return fault.New(fault.NotFound, "the access key %q cannot be found", account.ShownKey(accessKey))
}

// LastUse returns when a key from [Tx.Keys] was last used, to the minute, or the zero time.
func (t *Tx) LastUse(k entity.Key) (time.Time, error) {
	return t.service.Accounts.LastUse(t.ctx, k.AccessKey)
}

// CreateKey gives a user a key, and returns it with its secret. An empty access key or secret is
// replaced by a random one.
func (t *Tx) CreateKey(user string, k entity.Key) (entity.Key, error) {
	e, err := t.open(t.aboutNewKey(k), entity.User.Named(user))
	if err != nil {
		return k, err
	}
	if err := checkKey(&k); err != nil {
		return k, err
	}
	return t.store.AddKey(t.ctx, e, k)
}

// aboutNewKey returns what to ask the caller's policies before the key k is made. The question
// includes the key's lifetime, because a policy from MinIO can limit the lifetime.
func (t *Tx) aboutNewKey(k entity.Key) question {
	q := question{action: "CreateAccessKey", ownKey: k.Application}
	if !k.Expires.IsZero() {
		q.lifetime = []string{strconv.FormatInt(int64(k.Expires.Sub(t.now())/time.Second), 10)}
	}
	return q
}

// checkKey validates the label, description and policy of a key, and compacts the policy. Only an
// application key can store these, so they are refused for other keys and never dropped silently.
func checkKey(k *entity.Key) (err error) {
	hasApplicationFields := k.Label != "" || k.Description != "" || k.Policy != (entity.Document{})
	if hasApplicationFields && !k.Application {
		return fault.New(fault.Invalid, "only an application key has a label, a description or a policy")
	}
	if k.Policy != (entity.Document{}) {
		k.Policy.Text, _, err = parsePolicy(k.Policy.Text, policy.ParseIdentity)
		if err != nil {
			return err
		}
	}
	const maxLabel = 128
	if err := checkText("label", k.Label, maxLabel); err != nil {
		return err
	}
	return checkText("description", k.Description, maxDescription)
}

// openKey returns a key and its owner, if the caller may do an action to the key. It authorizes
// twice. The first check keeps a caller without any right from learning whether the key exists. The
// second knows the kind of the key, because OwnKeys covers only application keys.
func (t *Tx) openKey(action, user, accessKey string) (*entity.Entity, entity.Key, error) {
	e, err := t.open(question{action: action, ownKey: true}, entity.User.Named(user))
	if err != nil {
		return nil, entity.Key{}, err
	}
	k, ok := e.Key(accessKey)
	switch {
	case !ok:
		return nil, k, errNoKey(accessKey)
	case k.Locked && !t.isOperator():
		return nil, k, errLocked("access key " + accessKey)
	}
	return e, k, t.authorize(question{action: action, ownKey: k.Application}, e)
}

// UpdateKey lets f change a key, except for its access key and whether it is an application key.
// A change of the secret, expiry or policy amounts to a new key, and needs iam:CreateAccessKey.
func (t *Tx) UpdateKey(user, accessKey string, f func(*entity.Key)) error {
	e, old, err := t.openKey("UpdateAccessKey", user, accessKey)
	if err != nil {
		return err
	}
	k := old
	f(&k)
	k.AccessKey = old.AccessKey
	k.Application = old.Application
	if err := checkKey(&k); err != nil {
		return err
	}
	// Secret is empty unless f has set a new one.
	if k.Secret != "" || !k.Expires.Equal(old.Expires) || k.Policy != old.Policy {
		if err := t.authorize(t.aboutNewKey(k), e); err != nil {
			return err
		}
	}
	// The change must not leave the root user without a key that can make other keys.
	if !canMakeKeys(k) {
		if err := t.checkNotLast(e, old); err != nil {
			return err
		}
	}
	return t.store.SetKey(e, k)
}

// DeactivateKeys switches all keys of a user off. Only the operator may call it. It takes one step
// for all keys, so that single sign-on can lock out a person with hundreds of keys before its
// deadline.
func (t *Tx) DeactivateKeys(user string) error {
	e, err := t.open(question{action: "UpdateAccessKey"}, entity.User.Named(user))
	if err != nil {
		return err
	}
	if !t.isOperator() {
		return refuse("iam:UpdateAccessKey", e.ARN(), "only the operator switches all keys off")
	}
	t.store.DeactivateKeys(e)
	return nil
}

// DeleteKey revokes a key.
func (t *Tx) DeleteKey(user, accessKey string) error {
	e, k, err := t.openKey("DeleteAccessKey", user, accessKey)
	if err == nil {
		err = t.checkNotLast(e, k)
	}
	if err == nil {
		t.store.DeleteKey(e, accessKey)
	}
	return err
}

// checkNotLast keeps a root user from locking themselves out. It returns an error if k, which is
// about to be deleted or restricted, is their last key that can make other keys. The operator may
// take that key.
func (t *Tx) checkNotLast(e *entity.Entity, k entity.Key) error {
	if t.caller.Credential == nil || !e.IsRoot() {
		return nil
	}
	if canMakeKeys(k) && !slices.ContainsFunc(without(e.Keys, k), canMakeKeys) {
		return fault.New(fault.NotEmpty, "this is the root user's last key with all rights: make another one first")
	}
	return nil
}

// canMakeKeys reports whether a key can make other keys.
func canMakeKeys(k entity.Key) bool {
	return !k.Inactive && !k.Application && k.Expires.IsZero()
}

// SetOwnKeys sets whether a user may manage their application keys without a policy for that. It
// changes the user and lets them make keys, so the caller needs both iam:UpdateUser and
// iam:CreateAccessKey.
func (t *Tx) SetOwnKeys(user string, allowed bool) error {
	e, err := t.edit(question{action: "CreateAccessKey"}, entity.User.Named(user), entity.User)
	if err == nil {
		err = t.authorize(question{action: "UpdateUser"}, e)
	}
	if err == nil {
		e.OwnKeys = allowed
	}
	return err
}
