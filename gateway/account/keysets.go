package account

import (
	"context"
	"encoding/json"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NewKeySet describes a new key set.
type NewKeySet struct {
	Name     string
	Disabled bool
	Policy   json.RawMessage // a request needs both this policy and the user's to allow it; null = none
	Keys     []NewKey        // nil = generate one random key pair
}

// AddKeySet adds a key set to a user. It returns fault.Exists when there is one with this name, or
// when somebody has one of the access keys.
func (a *Accounts) AddKeySet(ctx context.Context, id cluster.UserID, n NewKeySet) (KeySet, error) {
	if err := checkName(n.Name); err != nil {
		return KeySet{}, err
	}
	if err := checkKeys(n.Keys, a.now()); err != nil {
		return KeySet{}, err
	}
	doc, err := checkPolicy(n.Policy)
	if err != nil {
		return KeySet{}, err
	}
	made := KeySet{Name: n.Name, Disabled: n.Disabled, Policy: doc}
	_, err = a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		at, found := u.keySet(n.Name)
		if found {
			return fault.New(fault.Exists, "account: user %s has a key set %s already", id, n.Name)
		}
		if len(u.KeySets) >= maxKeySets {
			return fault.New(fault.TooLarge, "account: user %s has %d key sets, the maximum", id, maxKeySets)
		}
		u.KeySets = slices.Insert(u.KeySets, at, keySetRecord{Name: n.Name, Disabled: n.Disabled, Policy: doc})
		made.Keys, err = a.makeKeys(u, &u.KeySets[at].Keys, n.Keys)
		return err
	})
	if err != nil {
		return KeySet{}, err
	}
	return made, nil
}

// KeySetChange describes a change of a key set. Fields that are nil stay as they are.
type KeySetChange struct {
	Disabled *bool
	Policy   json.RawMessage // the JSON value null removes the policy
}

// ChangeKeySet changes a key set, or returns fault.NotFound.
func (a *Accounts) ChangeKeySet(ctx context.Context, id cluster.UserID, name string, c KeySetChange) error {
	doc, err := checkPolicy(c.Policy)
	if err != nil {
		return err
	}
	_, err = a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		at, found := u.keySet(name)
		if !found {
			return errNoKeySet(id, name)
		}
		if c.Disabled != nil {
			u.KeySets[at].Disabled = *c.Disabled
		}
		if c.Policy != nil {
			u.KeySets[at].Policy = doc
			// The new policy is not a translation of the MinIO policy that Source may hold.
			if notes := u.KeySets[at].Notes; notes != nil {
				notes.Source = ""
			}
		}
		return nil
	})
	return err
}

// DeleteKeySet removes a key set with its keys, or returns fault.NotFound.
func (a *Accounts) DeleteKeySet(ctx context.Context, id cluster.UserID, name string) error {
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		at, found := u.keySet(name)
		if !found {
			return errNoKeySet(id, name)
		}
		u.KeySets = slices.Delete(u.KeySets, at, at+1)
		return nil
	})
	return err
}

func errNoKeySet(id cluster.UserID, name string) error {
	return fault.New(fault.NotFound, "account: user %s has no key set %q", id, name)
}
