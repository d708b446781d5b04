package account

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"ostor/internal/base/invariant"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A commit is one batch on the name server. It takes no lock: each of its changes says which epoch
// it expects, and the batch fails if one differs.
//
//  1. Each commit expects and stores the record iamName of the account. Begin reads that record
//     before all others.
//
//     Why: a transaction also depends on what it has not found. Two gateways could each see 999
//     users and add one, and no record of a user would show the conflict.
//
//     Why first: a commit between an earlier read and this one would go unnoticed.
//
//  2. Each changed entity also expects its own epoch.
//
//     Why: the operator's changes do not touch iamName. A commit would undo a change that disables
//     the user meanwhile.
//
//  3. A new record of an index expects that there is none, unless this commit has freed the name.
//
//     Why: access keys and addresses are unique in the whole store, and another account can take
//     one at any moment.
//
//  4. A commit that makes an entity stores the root user's record again, and is refused if the root
//     user is disabled.
//
//     Why: [Accounts.Delete] disables an account, checks that it has no users, and deletes its
//     record. A user made after the check would belong to nobody.
//
//  5. A customer can fill the record of a user only up to maxUserBytes. Switching a key or the user
//     off is possible beyond that.
//
//     Why: both make the record longer. A user who fills their own record must not become
//     impossible to lock out, or to restrict for the operator.
//
//  6. This process forgets the account's credentials after each batch, also after one that failed.
//
//     Why also then: a batch whose reply was lost may have revoked a key.

// Changes returns the changed entities as JSON without secrets, by ARN: as they are stored, and as
// Commit would store them. Both are empty if nothing has changed.
func (t *Tx) Changes() (before, after map[string]json.RawMessage) {
	before, after = map[string]json.RawMessage{}, map[string]json.RawMessage{}
	for _, s := range t.changed() {
		if s.epoch != 0 {
			before[s.e.ARN()] = s.shown
		}
		if !s.deleted {
			after[s.e.ARN()] = s.show()
		}
	}
	return before, after
}

// changed returns the entities whose records would differ. Callers change entities in place and
// report nothing, so only the bytes can tell. A change that was undone is none.
func (t *Tx) changed() (all []*staged) {
	for _, id := range slices.Sorted(maps.Keys(t.staged)) {
		if s := t.staged[id]; !bytes.Equal(s.value, s.encode()) {
			all = append(all, s)
		}
	}
	return all
}

// Commit stores all changes or none, and ends the transaction. fault.Precondition means that the
// caller must begin again.
func (t *Tx) Commit(ctx context.Context) error {
	all := t.changed()
	if len(all) == 0 {
		return nil
	}
	if slices.ContainsFunc(all, (*staged).isTooLarge) {
		return fault.New(fault.TooLarge, "a user with all keys and inline policies can have %d KiB: delete some, or "+
			"make another user", maxUserBytes>>10)
	}
	effects, err := t.effects(ctx, all)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(s *staged) bool { return s.epoch == 0 }) { // rule 4
		if t.root.e.Disabled() {
			return fault.New(fault.Invalid, "user %s is disabled", t.root.e.ID)
		}
		all = append(all, t.root)
	}
	err = t.a.apply(ctx, t.records(all, effects))
	t.a.rights.forget(t.root.e.ID) // rule 6
	t.a.forget(t.root.e.ID)
	switch {
	case errors.Is(err, fault.Precondition): // the cluster key may have been replaced
		return cmp.Or(t.a.sealer.refresh(ctx), err)
	case errors.Is(err, fault.TooLarge):
		return fault.New(fault.TooLarge, "a policy with all versions can have 60 KiB, "+
			"and one change 1 MiB: delete some, or shorten them")
	}
	return err
}

// effects returns the changes that go with those of some users (effects.go).
func (t *Tx) effects(ctx context.Context, all []*staged) (changes []cluster.RecordChange, _ error) {
	for _, s := range all {
		if s.user == nil {
			continue
		}
		effects := t.a.effectsOfChange
		if s.deleted {
			effects = t.a.effectsOfDelete
		}
		more, err := effects(ctx, s.user, s.was)
		if err != nil {
			return nil, err
		}
		changes = append(changes, more...)
		s.e.ProviderPolicy = s.user.Policy // or encode would undo its correction
	}
	return changes, nil
}

// maxUserBytes leaves room in the record of a user for the operator's limits and policy.
const maxUserBytes = 48 << 10

// isTooLarge reports whether a change makes the record of a user too large. A record that is above
// the limit already may stay as it is, or shrink.
func (s *staged) isTooLarge() bool {
	if s.user == nil || s.deleted {
		return false
	}
	size := s.user.countedBytes(s.encode())
	limit := maxUserBytes
	if size-s.size < 40 { // the user can still be switched off
		limit += 4 << 10
	}
	return size > max(limit, s.size)
}

// countedBytes returns the size that the record would have if all keys were active. So all keys of
// a full record can be switched off. encoded is the record as it is.
func (u *userRecord) countedBytes(encoded []byte) int {
	if !u.hasInactiveKey() {
		return len(encoded)
	}
	active := *u
	active.KeySets = slices.Clone(u.KeySets)
	for _, keys := range active.keyLists() {
		*keys = slices.Clone(*keys)
	}
	active.setInactive(false)
	return len(active.encode())
}

// records returns the batch: the records of some entities, their indexes, and the effects. It names
// each record once, although several users may need the same guard.
func (t *Tx) records(all []*staged, effects []cluster.RecordChange) []cluster.RecordChange {
	changes := map[string]cluster.RecordChange{}
	for _, c := range effects {
		changes[c.Name] = c
	}
	set := func(name string, value []byte, expect cluster.Epoch) {
		changes[name] = cluster.RecordChange{Name: name, Value: value, Expect: expect}
	}
	set(iamName(t.root.e.ID), []byte{1}, t.epoch)
	// All removals come first, because a name or key may pass from one entity to another.
	for _, s := range all {
		for _, name := range without(s.indexes, s.indexNames()) {
			set(name, nil, cluster.AnyEpoch)
		}
	}
	for _, s := range all {
		for _, name := range without(s.indexNames(), s.indexes) {
			set(name, encodeID(s.e.ID), changes[name].Expect) // it is free, or was freed above
		}
		if s.user == nil {
			set(entityName(s.e.Owner, s.e.ID), s.encode(), s.epoch)
			continue
		}
		set(userName(s.e.ID), s.encode(), s.epoch)
	}
	return slices.SortedFunc(maps.Values(changes), func(a, b cluster.RecordChange) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return slices.Contains(others, n) })
}

// encode returns the value of the entity's record, nil if it is deleted.
func (s *staged) encode() []byte {
	switch {
	case s.deleted:
		return nil
	case s.user == nil:
		return encodeEntity(s.e)
	}
	s.user.adopt(s.e)
	return s.user.encode()
}

// indexNames returns the names of the index records that the entity needs as it is now.
func (s *staged) indexNames() []string {
	switch {
	case s.deleted:
		return nil
	case s.user == nil:
		return entityIndexes(s.e.Owner, s.e.ID, &s.e.Details)
	}
	s.user.adopt(s.e)
	return append(s.user.indexNames(), mailName(s.user.Email))
}

func (s *staged) show() json.RawMessage {
	b, err := json.Marshal(s.e)
	invariant.Assert(err == nil, "entity %s: %v", s.e.ID, err)
	return b
}

// dropEntities removes the groups, policies and identity providers of an account that was deleted.
// There may be more than one batch takes. What a crash leaves is out of reach: [Accounts.Begin]
// needs the root user.
func (a *Accounts) dropEntities(ctx context.Context, account cluster.UserID) error {
	return a.eachPage(ctx, iamName(account), func(page []cluster.Record) error {
		changes := make([]cluster.RecordChange, len(page))
		for i := range page {
			changes[i] = removal(page[i].Name)
		}
		return a.apply(ctx, changes)
	})
}
