package account

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// An application key is a key of one of the user's key sets (see [KeySet]).

// keyNotes is what a customer says about the keys of a key set. A key set whose policy a customer
// has written always has them.
type keyNotes struct {
	Label       string `json:"label"`
	Description string `json:"description,omitempty"`
	Source      string `json:"source,omitempty"` // of the policy: see entity.Document
}

// entityKeys returns the keys of a user as IAM shows them: one list without secrets, in which each
// application key has the settings of its key set.
func (u *userRecord) entityKeys() (all []entity.Key) {
	add := func(k entity.Key, records []keyRecord) {
		setDisabled := k.Locked
		for _, r := range records {
			k.AccessKey = r.AccessKey
			k.Created = r.Created
			k.Expires = r.Expires
			k.Inactive = r.Inactive
			k.Locked = setDisabled || r.locked
			all = append(all, k)
		}
	}
	add(entity.Key{}, u.Keys)
	for _, a := range u.KeySets {
		notes := cmp.Or(a.Notes, &keyNotes{Label: a.Name})
		add(entity.Key{Application: true, Label: notes.Label, Description: notes.Description, Locked: a.Disabled,
			Policy: entity.Document{Text: string(a.Policy), Source: notes.Source}}, a.Keys)
	}
	return all
}

// ByKey returns the root user or the IAM user who has an access key, nil if there is none.
func (t *Tx) ByKey(ctx context.Context, accessKey string) (e *entity.Entity, err error) {
	if id := userInKey(accessKey); id != 0 {
		e, err = t.ByID(ctx, id)
	} else if isAccessKey(accessKey) {
		e, err = t.byIndex(ctx, keyRecordName(keyPrefix, accessKey))
	}
	if e == nil {
		return nil, err
	}
	if _, has := e.Key(accessKey); !has {
		return nil, nil
	}
	return e, nil
}

// AddKey gives a user a key, and returns it with its secret. An empty access key or secret is
// replaced by a random one. An application key gets a key set of its own, so that its policy is its
// own. The set has the name of the label, if that is free and allowed.
func (t *Tx) AddKey(ctx context.Context, user *entity.Entity, k entity.Key) (entity.Key, error) {
	n := NewKey{AccessKey: k.AccessKey, Secret: k.Secret, Expires: k.Expires}
	if err := n.Check(t.a.now()); err != nil {
		return k, err
	}
	if k.AccessKey != "" {
		id, err := t.indexed(ctx, keyRecordName(keyPrefix, k.AccessKey))
		if err != nil {
			return k, err
		}
		if id != 0 {
			return k, errTaken(k.AccessKey)
		}
	}
	u := t.staged[user.ID].user
	keys := &u.Keys
	switch {
	case !k.Application && len(u.Keys) >= maxKeys:
		return k, fault.New(fault.TooLarge, "a user can have %d access keys: delete one first", maxKeys)
	case k.Application && len(u.KeySets) >= maxKeySets:
		return k, fault.New(fault.TooLarge, "a user can have %d application keys: delete one first", maxKeySets)
	case k.Application:
		a := keySetRecord{Name: k.Label}
		at, taken := u.keySet(a.Name)
		for taken || checkName(a.Name) != nil {
			a.Name = "key-" + randomText(suffixBytes, suffixAlphabet)
			at, taken = u.keySet(a.Name)
		}
		if err := a.describe(&k); err != nil {
			return k, err
		}
		u.KeySets = slices.Insert(u.KeySets, at, a)
		keys = &u.KeySets[at].Keys
	}
	pair := t.a.makeKey(u, keys, n)
	(*keys)[len(*keys)-1].Inactive = k.Inactive
	user.Keys = u.entityKeys()
	k, _ = user.Key(pair.AccessKey)
	k.Secret = pair.Secret
	return k, nil
}

// describe gives a key set the settings of its key. It adds notes only where they say something:
// they make the record one of version 4, which gateways of 0.2.0 cannot read.
func (a *keySetRecord) describe(k *entity.Key) error {
	doc, err := checkPolicy(json.RawMessage(k.Policy.Text))
	if err != nil {
		return err
	}
	notes := keyNotes{k.Label, k.Description, k.Policy.Source}
	if a.Notes != nil || notes != (keyNotes{Label: a.Name}) || !slices.Equal(doc, a.Policy) {
		a.Notes = &notes
	}
	a.Policy = doc
	a.Disabled = k.Locked
	return nil
}

// SetKey changes a key that the user has. An empty secret stays as it is.
func (t *Tx) SetKey(user *entity.Entity, k entity.Key) error {
	u := t.staged[user.ID].user
	keySet, r := u.key(k.AccessKey)
	if r == nil {
		return errNoKey(u.ID, k.AccessKey)
	}
	n, expires := NewKey{Secret: k.Secret}, k.Expires.UTC().Truncate(time.Millisecond)
	if !expires.Equal(r.Expires) { // an expired key can still be changed
		n.Expires = expires
	}
	if err := n.Check(t.a.now()); err != nil {
		return err
	}
	if r.locked && k.Locked { // the lock stays with this key, and does not spread to its key set
		k.Inactive = true
		k.Locked = keySet != nil && keySet.Disabled
	} else {
		r.locked = false
	}
	if keySet != nil {
		if err := keySet.describe(&k); err != nil {
			return err
		}
	}
	if old, _ := t.a.secretOf(u, *r); k.Secret != "" && k.Secret != old { // a damaged one is replaced
		u.setSecret(r, k.Secret)
	}
	r.Expires = expires
	r.Inactive = k.Inactive
	user.Keys = u.entityKeys()
	return nil
}

// DeactivateKeys switches all keys of a user off.
func (t *Tx) DeactivateKeys(user *entity.Entity) {
	u := t.staged[user.ID].user
	u.setInactive(true)
	user.Keys = u.entityKeys()
}

// DeleteKey removes a key of a user, and a key set with its last key.
func (t *Tx) DeleteKey(user *entity.Entity, accessKey string) {
	u := t.staged[user.ID].user
	isIt := func(k keyRecord) bool { return k.AccessKey == accessKey }
	u.KeySets = slices.DeleteFunc(u.KeySets, func(a keySetRecord) bool { return len(a.Keys) == 1 && isIt(a.Keys[0]) })
	for _, keys := range u.keyLists() {
		*keys = slices.DeleteFunc(*keys, isIt)
	}
	user.Keys = u.entityKeys()
}
