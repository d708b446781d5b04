package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/gateway/limits"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// CreateOptions describe a new user.
type CreateOptions struct {
	Email  string
	System bool
	Owner  cluster.UserID // the account of a new IAM user; 0 = a new account

	Disabled bool
	Policy   json.RawMessage // the JSON value null means no policy
	Groups   []string
	Roles    []entity.AdminRole
	Keys     []NewKey // nil = generate one random key pair
}

// Create makes the user that o describes, in one atomic batch. It returns fault.Invalid for an
// invalid e-mail address or account, fault.Exists for an address or access key that is in use, and
// fault.NotFound for a missing group.
func (a *Accounts) Create(ctx context.Context, o CreateOptions) (User, error) {
	var err error
	o.Email, err = newEmail(o.Email)
	if err != nil {
		return User{}, err
	}
	if err := checkKeys(o.Keys, a.now()); err != nil {
		return User{}, err
	}
	for range maxTries {
		u := &userRecord{ID: cluster.UserID(cluster.RandomID()), Email: o.Email, System: o.System, Disabled: o.Disabled,
			Created: a.recordTime(), Account: o.Owner, sealingKey: a.sealer.newest()}
		rights := Change{Policy: o.Policy, Groups: &o.Groups, Roles: &o.Roles}
		if err := rights.changeRights(u); err != nil {
			return User{}, err
		}
		if _, err := a.makeKeys(u, &u.Keys, o.Keys); err != nil {
			return User{}, err
		}

		// Build the batch: the user's record, its index records, and changes that detect races.
		changes, err := a.storeGroups(ctx, nil, u.Groups)
		if err != nil {
			return User{}, err
		}
		address, err := a.reserveEmail(ctx, o.Email, u.ID)
		if err != nil {
			return User{}, err
		}
		changes = append(append(changes, address...), u.sealingKey.guard(),
			cluster.RecordChange{Name: userName(u.ID), Value: u.encode()})
		for _, name := range u.indexNames() {
			changes = append(changes, cluster.RecordChange{Name: name, Value: encodeID(u.ID)})
		}
		if o.Owner != 0 {
			root, err := a.rootFor(ctx, &o)
			if err != nil {
				return User{}, err
			}
			// The root user is stored again, so that nobody can delete the account meanwhile.
			changes = append(changes,
				cluster.RecordChange{Name: userName(o.Owner), Value: root.encode(), Expect: root.epoch})
		}
		err = a.apply(ctx, changes)
		if err == nil {
			a.forget(u.ID) // the cache may list the user's access keys as unknown
			u.epoch = 1    // the epoch of a new record
			return a.withSecrets(u)
		}
		if !errors.Is(err, fault.Precondition) {
			return User{}, fmt.Errorf("account: create user %s: %w", o.Email, err)
		}

		// The batch has lost a race. Give up only if another user has one of the access keys.
		if err := a.sealer.refresh(ctx); err != nil { // the cluster key may have been replaced
			return User{}, err
		}
		if err := a.checkFree(ctx, u.indexNames(), nil); err != nil {
			return User{}, err
		}
		// The id or the address was taken meanwhile: try again.
	}
	return User{}, errGaveUp("create user " + o.Email)
}

// rootFor returns the root user of the account that gets a new IAM user.
func (a *Accounts) rootFor(ctx context.Context, o *CreateOptions) (*userRecord, error) {
	root, err := a.read(ctx, o.Owner)
	switch {
	case err != nil:
		return nil, err
	case o.System:
		return nil, fault.New(fault.Invalid, "a user in an account cannot be a system account")
	case root.Disabled: // an account is also disabled while it is being deleted
		return nil, fault.New(fault.Invalid, "user %s is disabled", root.ID)
	case root.Account != 0:
		return nil, fault.New(fault.Invalid, "%s is a user in account %s: name that account", root.ID,
			root.Account)
	}

	// The address serves as the new user's name, so no IAM user of the account may have that name.
	_, err = a.record(ctx, nameIndex(o.Owner, entity.User, o.Email))
	if err == nil {
		return nil, fault.New(fault.Exists, "account: %s has a user with the name %s already", o.Owner, o.Email)
	}
	return root, unlessMissing(err)
}

// ReplaceLostKeys removes the key pairs whose secret cannot be decrypted, because the cluster key
// was lost, and gives each of these users a new key pair. It returns these users.
func (a *Accounts) ReplaceLostKeys(ctx context.Context) (changed []User, err error) {
	if err := a.dropLostTokenKeys(ctx); err != nil {
		return nil, err
	}
	var ids []cluster.UserID
	err = a.forEach(ctx, func(u *userRecord) error {
		if slices.ContainsFunc(u.allKeys(), func(k keyRecord) bool { return a.isLost(u, k) }) {
			ids = append(ids, u.ID)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		u, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
			for _, keys := range u.keyLists() {
				*keys = slices.DeleteFunc(*keys, func(k keyRecord) bool { return a.isLost(u, k) })
			}
			if len(u.Keys) == 0 {
				a.makeKey(u, &u.Keys, NewKey{})
			}
			return nil
		})
		if err != nil {
			return changed, err
		}
		user, err := a.withSecrets(u)
		if err != nil {
			return changed, err
		}
		changed = append(changed, user)
	}
	return changed, nil
}

// isLost reports whether the secret of a key pair cannot be decrypted.
func (a *Accounts) isLost(u *userRecord, k keyRecord) bool {
	_, err := a.secretOf(u, k)
	return err != nil
}

// SetDisabled disables or enables a user. It is no error when the user is in that state already.
func (a *Accounts) SetDisabled(ctx context.Context, id cluster.UserID, disabled bool) error {
	_, err := a.Change(ctx, id, cluster.AnyEpoch, Change{Disabled: &disabled})
	return err
}

// Delete removes a user. It returns fault.NotEmpty if the user has buckets, IAM users or roles.
//
// Delete first disables the user and then waits for [MaxTTL]. After that every gateway refuses the
// user's keys, so that no bucket and no IAM user can be made between the last check and the
// removal. If ctx is cancelled earlier, the user is not deleted, but may be left disabled.
func (a *Accounts) Delete(ctx context.Context, id cluster.UserID) error {
	if err := a.checkUnused(ctx, id); err != nil {
		return err
	}
	if err := a.settleFirstUser(ctx); err != nil {
		return err
	}

	// Disable the user, and wait until all gateways refuse the user's keys.
	wasDisabled := false
	wait := MaxTTL
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		// Only IAM users and roles have details. They own nothing, so there is no need to wait.
		// Waiting would also be slow, because a customer may have made thousands of users.
		if u.Details != nil {
			wait = 0
		}
		wasDisabled = u.Disabled
		u.setDisabled(true)
		return nil
	})
	if errors.Is(err, fault.NotFound) {
		// An earlier call may have removed the user, and failed before it dropped the entities.
		if dropErr := a.dropEntities(ctx, id); dropErr != nil {
			return dropErr
		}
	}
	if err != nil {
		return err
	}
	if err := pause.For(ctx, wait); err != nil {
		return fault.Wrap(fault.Unavailable, err,
			"account: delete user %s: interrupted after the user was disabled, delete it again", id)
	}

	// A gateway may have made a bucket or an IAM user during the wait.
	if err := a.checkUnused(ctx, id); err != nil {
		if !wasDisabled {
			err = errors.Join(err, a.SetDisabled(ctx, id, false))
		}
		return err
	}

	// Remove the user's record together with its index records.
	for range maxTries {
		u, err := a.read(ctx, id)
		if err != nil {
			return err
		}
		if !u.Disabled {
			return fault.New(fault.Precondition,
				"account: delete user %s: somebody enabled the user meanwhile: try again", id)
		}
		changes, err := a.effectsOfDelete(ctx, u, a.stateOf(u))
		if err != nil {
			return err
		}
		// A change without a value removes the record.
		changes = append(changes, removal(mailName(u.Email)), cluster.RecordChange{Name: userName(id), Expect: u.epoch})
		for _, name := range u.indexNames() {
			changes = append(changes, removal(name))
		}
		err = a.apply(ctx, changes)
		if err == nil {
			a.forget(id)
			return a.dropEntities(ctx, id)
		}
		if !errors.Is(err, fault.Precondition) {
			return fmt.Errorf("account: delete user %s: %w", id, err)
		}
	}
	return errGaveUp("delete user " + id.String())
}

// Change describes a change of a user. Fields that are nil stay as they are.
type Change struct {
	Disabled *bool
	Limits   limits.Change
	Policy   json.RawMessage // the JSON value null removes the policy
	Groups   *[]string       // replaces the whole list of the user's groups
	Trusts   *[]Trust
	Roles    *[]entity.AdminRole // replaces the whole list of administrator roles
}

// Change changes a user, and returns the user without secrets. It returns fault.Precondition when
// the user does not have the expected epoch. cluster.AnyEpoch matches every epoch.
func (a *Accounts) Change(ctx context.Context, id cluster.UserID, expect cluster.Epoch, c Change) (User, error) {
	if c.Roles != nil && len(*c.Roles) > 0 {
		if err := a.checkMayGetRole(ctx, id); err != nil {
			return User{}, err
		}
	}
	u, err := a.change(ctx, id, expect, func(u *userRecord) (err error) {
		if c.Disabled != nil {
			u.setDisabled(*c.Disabled)
		}
		if err := c.changeRights(u); err != nil {
			return err
		}
		u.Limits, err = u.Limits.Changed(c.Limits)
		return err
	})
	if err != nil {
		return User{}, err
	}
	return u.user(), nil
}

// checkMayGetRole refuses to give an administrator role to an account that has buckets or IAM
// users. An account with such a role cannot use S3. And a customer must not become an administrator
// because the operator has mistyped a name.
func (a *Accounts) checkMayGetRole(ctx context.Context, id cluster.UserID) error {
	err := a.checkUnused(ctx, id)
	if errors.Is(err, fault.NotEmpty) {
		return fault.New(fault.NotEmpty, "account: user %s has buckets or users, and an administrator with a role "+
			"cannot use S3: make a new account with that role", id)
	}
	return err
}

// forget drops a user from the caches of this process.
func (a *Accounts) forget(id cluster.UserID) {
	a.cache.forget(id)
	a.users.forget(id)
	a.limits.forget(id)
}

// checkUnused asks every name server, and returns fault.NotEmpty when the user has a bucket or an
// IAM user.
func (a *Accounts) checkUnused(ctx context.Context, id cluster.UserID) error {
	const fromStart, limit = 0, 1
	users, _, err := a.indexedUsers(ctx, inAccount(id), fromStart, limit)
	if err != nil {
		return err
	}
	if len(users) > 0 {
		return fault.New(fault.NotEmpty, "account: %s has users or roles, among them %s: delete them first", id,
			users[0])
	}
	all, err := a.topology.RecordServers()
	if err != nil {
		return fmt.Errorf("account: buckets of user %s: %w", id, err)
	}
	for _, ns := range all {
		page, err := ns.ListOwned(ctx, cluster.ListBucketsRequest{Owner: id, Limit: 1})
		if err != nil {
			return fmt.Errorf("account: buckets of user %s: %w", id, err)
		}
		if len(page.Buckets) > 0 {
			return fault.New(fault.NotEmpty, "account: user %s owns buckets, among them %q: delete them first", id,
				page.Buckets[0].Name)
		}
	}
	return nil
}

// change applies f to a user's record and stores it, with the records that index the user's keys,
// groups and account. If the record has changed meanwhile, it reads the record again and retries,
// unless the caller expects a certain epoch. If f returns an error, nothing is stored.
func (a *Accounts) change(ctx context.Context, id cluster.UserID, expect cluster.Epoch,
	f func(*userRecord) error) (*userRecord, error) {
	for range maxTries {
		u, err := a.read(ctx, id)
		if err != nil {
			return nil, err
		}
		if expect != cluster.AnyEpoch && expect != u.epoch {
			return nil, errChanged(id)
		}
		// Secrets that f adds are encrypted with the newest cluster key. Remember the user's index
		// records and state, to see afterwards what f has changed.
		u.sealingKey = a.sealer.newest()
		indexesBefore := u.indexNames()
		was := a.stateOf(u)
		if err := f(u); err != nil {
			return nil, err
		}

		// Build the batch: the user's record, the related records, and the changes of the indexes.
		// storeGroups rewrites each operator group that the user joins, so that a concurrent
		// deletion of the group fails.
		changes, err := a.storeGroups(ctx, was.groups, u.Groups)
		if err != nil {
			return nil, err
		}
		effects, err := a.effectsOfChange(ctx, u, was)
		if err != nil {
			return nil, err
		}
		changes = append(changes, cluster.RecordChange{Name: userName(id), Value: u.encode(), Expect: u.epoch})
		changes = append(changes, effects...)
		indexesAfter := u.indexNames()
		for _, name := range without(indexesAfter, indexesBefore) {
			changes = append(changes, cluster.RecordChange{Name: name, Value: encodeID(id)})
		}
		for _, name := range without(indexesBefore, indexesAfter) {
			changes = append(changes, removal(name))
		}
		err = a.apply(ctx, changes)
		if err == nil {
			a.forget(id)
			u.epoch++
			return u, nil
		}
		if errors.Is(err, fault.TooLarge) {
			return nil, fault.New(fault.TooLarge, "account: user %s has too many key sets, or too long policies", id)
		}
		if !errors.Is(err, fault.Precondition) {
			return nil, fmt.Errorf("account: change user %s: %w", id, err)
		}

		// The batch has lost a race. Retry, unless another user has taken one of the new keys.
		// If the change has encrypted a secret, the cluster key that it used may have been
		// replaced.
		if u.sealed {
			if err := a.sealer.refresh(ctx); err != nil {
				return nil, err
			}
		}
		if err := a.checkFree(ctx, indexesAfter, indexesBefore); err != nil {
			return nil, err
		}
	}
	return nil, errGaveUp("change user " + id.String())
}

func errChanged(id cluster.UserID) error {
	return fault.New(fault.Precondition, "account: user %s was changed meanwhile: read it again", id)
}

// recordTime returns the current time as records store it: in UTC, truncated to milliseconds.
func (a *Accounts) recordTime() time.Time { return a.now().UTC().Truncate(time.Millisecond) }
