package account

import (
	"context"

	"ostor/internal/cluster"
)

// Three functions write a user's record: [Accounts.change], [Accounts.Delete] and [Tx.Commit]. Each
// of them must update related records in the same batch, such as cutoffs and key locks. This file
// computes these side effects for all three.

// userState is the state of a user before a change, from which the side effects of the change are
// computed. Take it before the record is modified.
type userState struct {
	keys     keyStates
	groups   []string
	disabled bool
	imported bool
}

// stateOf returns the state of a user. Call it before the record is modified.
func (a *Accounts) stateOf(u *userRecord) userState {
	return userState{u.keyStates(a.now()), u.Groups, u.Disabled, u.isImported()}
}

// effectsOfChange returns the changes of other records that belong in the batch that stores a user,
// except for the indexes. Call it before the user's record is encoded, because it also corrects the
// policies of an imported user in that record.
func (a *Accounts) effectsOfChange(ctx context.Context, u *userRecord, was userState) ([]cluster.RecordChange, error) {
	changes, err := a.keyChanges(ctx, u, was.keys, u.keyStates(a.now()))
	if err != nil {
		return nil, err
	}
	changes = append(changes, u.lockChanges(u.allKeys())...)
	// Enabling a user ends all their older temporary keys.
	if was.disabled && !u.Disabled {
		changes = append(changes, a.newCutoff(signOutsName(u.ID)))
	}
	// If the change has encrypted a secret, the batch must fail if that cluster key was retired.
	if u.sealed {
		changes = append(changes, u.sealingKey.guard())
	}
	// Only users who were imported from MinIO have policies to correct (imported.go).
	if !was.imported {
		return changes, nil
	}
	ofGroups, err := a.storeCorrections(ctx, u, was.groups)
	return append(changes, ofGroups...), err
}

// effectsOfDelete returns the changes of other records that belong in the batch that deletes a
// user, except for the indexes.
func (a *Accounts) effectsOfDelete(ctx context.Context, u *userRecord, was userState) ([]cluster.RecordChange, error) {
	// No key remains, so the records of all keys go: cutoffs, times of last use, and locks.
	changes, err := a.keyChanges(ctx, u, was.keys, nil)
	changes = append(changes, u.lockChanges(nil)...)
	return append(changes, removal(signOutsName(u.ID)), removal(spelledName(u.Email))), err
}
