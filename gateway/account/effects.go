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
	if was.disabled && !u.Disabled {
		changes = append(changes, a.newCutoff(signOutsName(u.ID)))
	}
	if u.sealed {
		changes = append(changes, u.sealingKey.guard())
	}
	if !was.imported {
		return changes, nil
	}
	ofGroups, err := a.storeCorrections(ctx, u, was.groups)
	return append(changes, ofGroups...), err
}

// effectsOfDelete returns the changes of other records that belong in the batch that deletes a
// user, except for the indexes.
func (a *Accounts) effectsOfDelete(ctx context.Context, u *userRecord, was userState) ([]cluster.RecordChange, error) {
	changes, err := a.keyChanges(ctx, u, was.keys, nil)
	changes = append(changes, u.lockChanges(nil)...)
	return append(changes, removal(signOutsName(u.ID)), removal(spelledName(u.Email))), err
}
