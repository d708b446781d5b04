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

// keyNotes holds the label and description that a customer has given to the keys of a key set. If a
// customer has written the policy of a key set, the set always has notes.
type keyNotes struct {
	Label       string `json:"label"`
	Description string `json:"description,omitempty"`
	// Source is the MinIO policy from which the policy of the key set was translated.
	Source string `json:"source,omitempty"`
}

// entityKeys returns the keys of a user as IAM shows them: one list without secrets, in which each
// application key has the settings of its key set.
func (u *userRecord) entityKeys() (all []entity.Key) {
	// add appends the keys in records to the result. k has the settings that these keys share, and
	// k.Locked says that their key set is disabled.
	add := func(k entity.Key, records []keyRecord) {
		isSetDisabled := k.Locked
		for _, r := range records {
			k.AccessKey = r.AccessKey
			k.Created = r.Created
			k.Expires = r.Expires
			k.Inactive = r.Inactive
			k.Locked = isSetDisabled || r.locked
			all = append(all, k)
		}
	}
	add(entity.Key{}, u.Keys)
	for _, set := range u.KeySets {
		notes := cmp.Or(set.Notes, &keyNotes{Label: set.Name})
		add(entity.Key{Application: true, Label: notes.Label, Description: notes.Description, Locked: set.Disabled,
			Policy: entity.Document{Text: string(set.Policy), Source: notes.Source}}, set.Keys)
	}
	return all
}

// ByKey returns the root user or the IAM user who has an access key, nil if there is none.
func (t *Tx) ByKey(ctx context.Context, accessKey string) (e *entity.Entity, err error) {
	// A generated access key begins with the id of its user. Other keys have an index record.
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
// replaced by a random one. An application key gets a key set of its own, so that it shares its
// policy with no other key. The set is named after the key's label, if that name is free and valid.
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

	// Choose the list that gets the key: the user's own keys, or those of a new key set.
	u := t.staged[user.ID].user
	keys := &u.Keys
	switch {
	case !k.Application && len(u.Keys) >= maxKeys:
		return k, fault.New(fault.TooLarge, "a user can have %d access keys: delete one first", maxKeys)
	case k.Application && len(u.KeySets) >= maxKeySets:
		return k, fault.New(fault.TooLarge, "a user can have %d application keys: delete one first", maxKeySets)
	case k.Application:
		set := keySetRecord{Name: k.Label}
		// Take random names until one is free and valid. "at" is the position of the new set in
		// u.KeySets.
		at, taken := u.keySet(set.Name)
		for taken || checkName(set.Name) != nil {
			set.Name = "key-" + randomText(suffixBytes, suffixAlphabet)
			at, taken = u.keySet(set.Name)
		}
		// Copy the key's policy, label and other settings into the set.
		if err := set.describe(&k); err != nil {
			return k, err
		}
		u.KeySets = slices.Insert(u.KeySets, at, set)
		keys = &u.KeySets[at].Keys
	}

	// Append the key to the chosen key list in the user's record, and update the entity from the
	// record.
	pair := t.a.makeKey(u, keys, n)
	(*keys)[len(*keys)-1].Inactive = k.Inactive
	user.Keys = u.entityKeys()
	k, _ = user.Key(pair.AccessKey)
	k.Secret = pair.Secret
	return k, nil
}

// describe copies the policy, label and other settings of a key into its key set. It fills the
// field Notes only if that is needed, because the field requires version 4 of the record, which
// gateways of release 0.2.0 cannot read.
func (a *keySetRecord) describe(k *entity.Key) error {
	doc, err := checkPolicy(json.RawMessage(k.Policy.Text))
	if err != nil {
		return err
	}
	// A key set without notes has its name as its label. A set whose policy a customer has written
	// always has notes (see keyNotes).
	notes := keyNotes{k.Label, k.Description, k.Policy.Source}
	hasOwnNotes := notes != keyNotes{Label: a.Name}
	changesPolicy := !slices.Equal(doc, a.Policy)
	if a.Notes != nil || hasOwnNotes || changesPolicy {
		a.Notes = &notes
	}
	a.Policy = doc
	a.Disabled = k.Locked
	return nil
}

// SetKey changes a key that the user has. If k.Secret is empty, the key keeps its secret.
func (t *Tx) SetKey(user *entity.Entity, k entity.Key) error {
	u := t.staged[user.ID].user
	keySet, r := u.key(k.AccessKey)
	if r == nil {
		return errNoKey(u.ID, k.AccessKey)
	}
	n := NewKey{Secret: k.Secret}
	expires := k.Expires.UTC().Truncate(time.Millisecond)
	// Check the expiry only if it changes, so that an expired key can still be edited.
	if !expires.Equal(r.Expires) {
		n.Expires = expires
	}
	if err := n.Check(t.a.now()); err != nil {
		return err
	}

	// k.Locked has two meanings: the operator has disabled this key, or its whole key set.
	// keySet.describe takes it to mean that the key set is disabled. So if this key alone is
	// locked, keep it inactive and leave the set as it is.
	if r.locked && k.Locked {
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
	// A secret that cannot be decrypted counts as different, and is replaced.
	if old, _ := t.a.secretOf(u, *r); k.Secret != "" && k.Secret != old {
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

// DeleteKey removes a key of a user. If it is the last key of a key set, it removes the set too.
func (t *Tx) DeleteKey(user *entity.Entity, accessKey string) {
	u := t.staged[user.ID].user
	isKey := func(k keyRecord) bool { return k.AccessKey == accessKey }
	hasOnlyThisKey := func(set keySetRecord) bool { return len(set.Keys) == 1 && isKey(set.Keys[0]) }
	u.KeySets = slices.DeleteFunc(u.KeySets, hasOnlyThisKey)
	for _, keys := range u.keyLists() {
		*keys = slices.DeleteFunc(*keys, isKey)
	}
	user.Keys = u.entityKeys()
}
