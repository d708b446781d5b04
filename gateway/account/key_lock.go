package account

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The operator can disable a key that has leaked. The key is then inactive and locked. These rules
// apply to locks:
//
//  1. Only the operator enables, changes or deletes a locked key.
//
//     Why: the thief may have made a second key in the account, and could use it to enable the
//     leaked key again.
//
//  2. The lock is a record of its own, which changes in one batch with the record of the user.
//
//     Why: a new field needs a new version of the user's record. During an upgrade, the older
//     gateways would then refuse all keys of the account.
//
//  3. A lock counts only while its key is inactive.
//
//     Why: a gateway of 0.5.0 knows no locks. It can enable or delete the key, and leaves the lock
//     record behind.

// keyLockName returns the name of the record that locks an access key.
func keyLockName(user cluster.UserID, accessKey string) string {
	return keyRecordName(directory+"locked-"+user.String()+":", accessKey)
}

// SetKeyDisabled disables or enables an access key on behalf of the operator. It also enables a key
// that the customer has switched off. It returns fault.NotFound when the user does not have the
// key.
func (a *Accounts) SetKeyDisabled(ctx context.Context, id cluster.UserID, accessKey string, disabled bool) error {
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		_, k := u.key(accessKey)
		if k == nil {
			return errNoKey(id, accessKey)
		}
		k.Inactive = disabled
		k.locked = disabled
		return nil
	})
	return err
}

// Reissue holds the arguments of [Accounts.ReissueKey].
type Reissue struct {
	AccessKey string     // the old key
	Expires   *time.Time // when the new key expires; nil = like the old key; zero = never
}

// ReissueKey revokes an access key, and gives its owner a new random key in the same batch. The new
// key is in the same key set, so the same policies restrict it.
//
// The old key is deleted if ostor has generated it. If somebody has chosen it, it is kept as a
// disabled key, provided that there is room. If a chosen key were deleted, the setting or file that
// declares it would create it again, with the same secret.
func (a *Accounts) ReissueKey(ctx context.Context, id cluster.UserID, r Reissue) (made KeyPair, err error) {
	_, err = a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		set, old := u.key(r.AccessKey)
		if old == nil {
			return errNoKey(id, r.AccessKey)
		}

		// The new key expires like the old one, unless the caller says otherwise.
		n := NewKey{Expires: old.Expires}
		if r.Expires != nil {
			n.Expires = *r.Expires
		} else if !n.Expires.IsZero() && !a.now().Before(n.Expires) {
			return fault.New(fault.Invalid, "the access key %s has expired: say when the new one expires", r.AccessKey)
		}
		if err := n.Check(a.now()); err != nil {
			return err
		}
		keys := &u.Keys
		if set != nil {
			keys = &set.Keys
		}
		old.Inactive = true
		old.locked = true
		// Make the new key before the old one is deleted, so that it cannot get the same access
		// key.
		made = a.makeKey(u, keys, n)
		if IsGenerated(r.AccessKey) || len(*keys) > maxKeys {
			*keys = slices.DeleteFunc(*keys, func(k keyRecord) bool { return k.AccessKey == r.AccessKey })
		}
		return nil
	})
	if err != nil {
		return KeyPair{}, err
	}
	return made, nil
}

// readKeyLocks reads the lock records of a user, and marks the keys that the operator has locked. A
// lock counts only while its key is inactive, so it reads nothing if all keys are active.
func (a *Accounts) readKeyLocks(ctx context.Context, u *userRecord) error {
	if !u.hasInactiveKey() {
		return nil
	}
	// With an empty access key, keyLockName gives the prefix of all lock records of the user.
	err := a.eachPage(ctx, keyLockName(u.ID, ""), func(page []cluster.Record) error {
		for i := range page {
			u.storedLocks = append(u.storedLocks, page[i].Name)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("account: read the disabled keys of user %s: %w", u.ID, err)
	}
	for _, keys := range u.keyLists() {
		for i := range *keys {
			k := &(*keys)[i]
			k.locked = k.Inactive && slices.Contains(u.storedLocks, keyLockName(u.ID, k.AccessKey))
		}
	}
	return nil
}

// lockChanges returns the changes after which the user has a lock record for each locked key in
// keys, and no other lock records.
func (u *userRecord) lockChanges(keys []keyRecord) (changes []cluster.RecordChange) {
	var wanted []string
	for _, k := range keys {
		if k.locked {
			wanted = append(wanted, keyLockName(u.ID, k.AccessKey))
		}
	}
	for _, name := range without(wanted, u.storedLocks) {
		// Only the existence of a lock record matters, not its value.
		changes = append(changes, cluster.RecordChange{Name: name, Value: []byte{1}, Expect: cluster.AnyEpoch})
	}
	for _, name := range without(u.storedLocks, wanted) {
		changes = append(changes, removal(name))
	}
	return changes
}
