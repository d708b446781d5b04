package account

import (
	"context"

	"ostor/internal/cluster"
)

// A user's record is changed by [Accounts.change], [Accounts.Delete] and [Tx.Commit]. Other records
// must change in the same batch, whichever of them does it. This file has those changes.

// userState is what they depend on. Take it before the record is changed.
type userState struct {
	keys     keyStates
	groups   []string
	disabled bool
	imported bool
}

func (a *Accounts) stateOf(u *userRecord) userState {
	return userState{u.keyStates(a.now()), u.Groups, u.Disabled, u.isImported()}
}

// effectsOfChange returns the changes that go with storing a user, except those of indexes. Call it
// before the record is encoded: it corrects the policies of an imported user.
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

// effectsOfDelete returns the changes that go with deleting a user, except those of indexes.
func (a *Accounts) effectsOfDelete(ctx context.Context, u *userRecord, was userState) ([]cluster.RecordChange, error) {
	changes, err := a.keyChanges(ctx, u, was.keys, nil)
	changes = append(changes, u.lockChanges(nil)...)
	return append(changes, removal(signOutsName(u.ID)), removal(spelledName(u.Email))), err
}
