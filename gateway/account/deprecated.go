package account

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/iam/entity"
)

// These names are in the API of a release, so other programs may use them. ostor does not.

// Tenancy is the former name of [Tx].
//
// Deprecated: Use [Tx].
type Tenancy = Tx

// Owner is the former name of [Tx.Root].
//
// Deprecated: Use [Tx.Root].
func (t *Tx) Owner() *entity.Entity { return t.Root() }

// Account is the former name of [KeySet].
//
// Deprecated: Use [KeySet].
type Account = KeySet

// NewAccount is the former name of [NewKeySet].
//
// Deprecated: Use [NewKeySet].
type NewAccount = NewKeySet

// AccountChange is the former name of [KeySetChange].
//
// Deprecated: Use [KeySetChange].
type AccountChange = KeySetChange

// AddAccount is the former name of [Accounts.AddKeySet].
//
// Deprecated: Use [Accounts.AddKeySet].
func (a *Accounts) AddAccount(ctx context.Context, id cluster.UserID, n NewKeySet) (KeySet, error) {
	return a.AddKeySet(ctx, id, n)
}

// ChangeAccount is the former name of [Accounts.ChangeKeySet].
//
// Deprecated: Use [Accounts.ChangeKeySet].
func (a *Accounts) ChangeAccount(ctx context.Context, id cluster.UserID, name string, c KeySetChange) error {
	return a.ChangeKeySet(ctx, id, name, c)
}

// DeleteAccount is the former name of [Accounts.DeleteKeySet].
//
// Deprecated: Use [Accounts.DeleteKeySet].
func (a *Accounts) DeleteAccount(ctx context.Context, id cluster.UserID, name string) error {
	return a.DeleteKeySet(ctx, id, name)
}

// Members is the former name of [Accounts.Principals].
//
// Deprecated: Use [Accounts.Principals].
func (a *Accounts) Members(ctx context.Context, account, after cluster.UserID, limit int, secrets bool) (
	[]User, bool, error) {
	return a.Principals(ctx, account, after, limit, secrets)
}

// Holders is the former name of [Tx.IdentitiesOf].
//
// Deprecated: Use [Tx.IdentitiesOf].
func (t *Tx) Holders(ctx context.Context, id entity.ID) (rights, boundary []entity.ID, err error) {
	return t.IdentitiesOf(ctx, id)
}
