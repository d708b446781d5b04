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
//     Why first: otherwise a commit that happens between the first read and the read of iamName
//     would go unnoticed.
//
//  2. Each changed entity also expects its own epoch.
//
//     Why: the operator's changes do not touch iamName. If the operator disabled a user during the
//     transaction, the commit would overwrite that.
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
//     Why: switching off makes the record longer. Users who fill their own record must not be able
//     to keep others from locking them out, or the operator from restricting them.
//
//  6. This process forgets the account's credentials after each batch, also after one that failed.
//
//     Why also then: a batch whose reply was lost may have revoked a key.

// Changes returns the changed entities as JSON without secrets, by ARN: as they are stored, and as
// Commit would store them. Both are empty if nothing has changed.
func (t *Tx) Changes() (before, after map[string]json.RawMessage) {
	before, after = map[string]json.RawMessage{}, map[string]json.RawMessage{}
	for _, s := range t.changed() {
		if s.epoch != 0 { // the entity is stored already
			before[s.e.ARN()] = s.shown
		}
		if !s.deleted {
			after[s.e.ARN()] = s.show()
		}
	}
	return before, after
}

// changed returns the entities whose records Commit would change. Callers modify entities in place
// without telling the transaction, so it compares the encoded bytes. An entity that was modified
// and restored does not count.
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

	// A commit that makes an entity (its epoch is 0) also rewrites the root user, who must be
	// enabled. So nobody can delete the account meanwhile.
	if slices.ContainsFunc(all, func(s *staged) bool { return s.epoch == 0 }) {
		if t.root.e.Disabled() {
			return fault.New(fault.Invalid, "user %s is disabled", t.root.e.ID)
		}
		all = append(all, t.root)
	}
	err = t.a.apply(ctx, t.records(all, effects))
	// Drop the cached rights even after an error: the batch may have taken effect and revoked a
	// key.
	t.a.rights.forget(t.root.e.ID)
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

// effects returns the changes of related records, such as cutoffs and key locks, that go with
// changing or deleting the users among the given entities (effects.go).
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
		// effectsOfChange may have corrected the policy in the record. Copy it to the entity, or
		// encode would put the old policy back.
		s.e.ProviderPolicy = s.user.Policy
	}
	return changes, nil
}

// maxUserBytes is how far a customer can fill the record of a user. The rest is left for the
// operator's limits and policy.
const maxUserBytes = 48 << 10

// isTooLarge reports whether a change makes the record of a user too large. A record that is above
// the limit already may stay as it is, or shrink.
func (s *staged) isTooLarge() bool {
	if s.user == nil || s.deleted {
		return false
	}
	size := s.user.countedBytes(s.encode())
	limit := maxUserBytes

	// Switching a user off adds a few bytes, and must work even if the record is full.
	const smallGrowth, extraRoom = 40, 4 << 10
	if size-s.size < smallGrowth {
		limit += extraRoom
	}
	return size > max(limit, s.size)
}

// countedBytes returns the size of the record that counts against maxUserBytes: the size that it
// would have if all keys were active. So switching keys off never exceeds the limit. encoded is the
// current encoding of the record.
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

// records returns the batch of a commit: the records of the given entities, their indexes, and the
// effects. The batch names each record only once, although the effects of several users may include
// the same check of the cluster key.
func (t *Tx) records(all []*staged, effects []cluster.RecordChange) []cluster.RecordChange {
	changes := map[string]cluster.RecordChange{}
	for _, c := range effects {
		changes[c.Name] = c
	}
	set := func(name string, value []byte, expect cluster.Epoch) {
		changes[name] = cluster.RecordChange{Name: name, Value: value, Expect: expect}
	}

	// Every commit in the account rewrites this record, so of two concurrent commits one fails.
	set(iamName(t.root.e.ID), []byte{1}, t.epoch)
	// s.indexes has the names of an entity's stored index records, and s.indexNames returns those
	// that it needs after the commit. All removals come first, because a name or key may pass from
	// one entity to another.
	for _, s := range all {
		for _, name := range without(s.indexes, s.indexNames()) {
			set(name, nil, cluster.AnyEpoch)
		}
	}
	for _, s := range all {
		for _, name := range without(s.indexNames(), s.indexes) {
			// Expect that no record has this name (epoch 0). If the loop above has removed such a
			// record, keep its expectation, which is AnyEpoch.
			set(name, encodeID(s.e.ID), changes[name].Expect)
		}
		if s.user == nil {
			// Entities other than users and roles have another kind of record.
			set(entityName(s.e.Owner, s.e.ID), s.encode(), s.epoch)
			continue
		}
		set(userName(s.e.ID), s.encode(), s.epoch)
	}
	return slices.SortedFunc(maps.Values(changes), func(a, b cluster.RecordChange) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

// without returns a copy of names without the elements of others.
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

// show returns the entity as JSON without secrets.
func (s *staged) show() json.RawMessage {
	b, err := json.Marshal(s.e)
	invariant.Assert(err == nil, "entity %s: %v", s.e.ID, err)
	return b
}

// dropEntities removes the groups, policies and identity providers of a deleted account. That may
// take several batches. If a crash leaves some records behind, nobody can reach them, because
// [Accounts.Begin] needs the root user.
func (a *Accounts) dropEntities(ctx context.Context, account cluster.UserID) error {
	return a.eachPage(ctx, iamName(account), func(page []cluster.Record) error {
		changes := make([]cluster.RecordChange, len(page))
		for i := range page {
			changes[i] = removal(page[i].Name)
		}
		return a.apply(ctx, changes)
	})
}
