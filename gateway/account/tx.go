package account

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Tx is a transaction on the entities of one account. It never returns an entity of another
// account. The caller changes the entities that it gets, and calls [Tx.Commit]. Reads see these
// changes. A Tx checks neither rights nor limits, and belongs to one goroutine.
//
// The commits of an account are serialized, even across gateways (tx_commit.go). A Tx does not read
// from a snapshot: it can see parts of a later commit, but then its own commit fails.
type Tx struct {
	a    *Accounts
	root *staged
	// epoch is the epoch of the record that each commit in the account rewrites (see iamName).
	epoch  cluster.Epoch
	key    *clusterKey // encrypts new secrets
	staged map[entity.ID]*staged
	// scanned caches the indexes that were read so far. It maps an index's prefix, and then the
	// rest of a record's name, to the id in that record.
	scanned map[string]map[string]entity.ID
}

// staged is an entity that the transaction has read or made, with its changes so far.
type staged struct {
	e       *entity.Entity
	user    *userRecord // nil unless the entity is a user or a role
	deleted bool

	// found caches the result of the method foundBy. It is valid while the entity's name, link and
	// keys are those in foundAs.
	found   []string
	foundAs lookupFields

	// These fields describe the entity as it is stored. They are zero for a new entity.
	epoch   cluster.Epoch
	value   []byte
	shown   json.RawMessage
	indexes []string
	size    int // the bytes of a user's record that count against maxUserBytes
	was     userState
}

// lookupFields holds the fields by which an entity can be looked up.
type lookupFields struct {
	name, link string
	// keys points to the entity's first access key. Every change of the keys allocates a new list,
	// and so changes the pointer.
	keys    *entity.Key
	deleted bool
}

// foundBy returns the names of the entity's index records, like indexNames, but from a cache. The
// cache matters because each lookup calls foundBy on all staged entities, which may be thousands.
// The names of records in the indexes of groups and policies may be outdated.
func (s *staged) foundBy() []string {
	current := lookupFields{name: s.e.Name, link: s.e.Link, deleted: s.deleted}
	if len(s.e.Keys) > 0 {
		// Every change of the keys allocates a new list, so a change shows in the pointer to the
		// first key.
		current.keys = &s.e.Keys[0]
	}
	if current != s.foundAs {
		s.found = s.indexNames()
		s.foundAs = current
	}
	return s.found
}

// Begin starts a transaction. It returns fault.NotFound if there is no such account.
func (a *Accounts) Begin(ctx context.Context, account cluster.UserID) (*Tx, error) {
	// Every commit in the account rewrites this record. Read it first, so that our commit fails if
	// another one happens during any of our reads.
	r, err := a.record(ctx, iamName(account))
	if err != nil && !errors.Is(err, fault.NotFound) {
		return nil, err
	}
	u, err := a.read(ctx, account)
	if err != nil {
		return nil, err
	}
	if u.Account != 0 {
		return nil, fault.New(fault.NotFound, "account: %s is a user in an account, not an account", account)
	}
	t := &Tx{a: a, epoch: r.Epoch, key: a.sealer.newest(), staged: map[entity.ID]*staged{},
		scanned: map[string]map[string]entity.ID{}}
	t.root = t.stage(&staged{e: u.entity(), user: u, epoch: u.epoch})
	return t, nil
}

// stage adds a stored entity to the transaction. It remembers the entity's state, so that Commit
// can tell what has changed.
func (t *Tx) stage(s *staged) *staged {
	s.value = s.encode()
	s.shown = s.show()
	s.indexes = s.indexNames()
	if s.user != nil {
		s.size = s.user.countedBytes(s.value)
		s.was = t.a.stateOf(s.user)
		s.user.sealingKey = t.key
	}
	t.staged[s.e.ID] = s
	return s
}

// Root returns the root user of the account.
func (t *Tx) Root() *entity.Entity { return t.root.e }

// WasUsed reports whether a transaction has ever changed the account.
func (t *Tx) WasUsed() bool { return t.epoch != 0 }

// ByID returns an entity of the account or a built-in policy, nil if there is none. Each call for
// an id returns the same pointer.
//
// Ids and some indexes span all accounts, so a lookup can find a user of another account. All
// lookups go through ByID, which treats such a user as missing.
func (t *Tx) ByID(ctx context.Context, id entity.ID) (*entity.Entity, error) {
	if s := t.staged[id]; s != nil {
		if s.deleted {
			return nil, nil
		}
		return s.e, nil
	}
	if e := entity.BuiltInByID(id); e != nil {
		return e, nil
	}

	// Try the id as that of an IAM user or role. A user of another account counts as missing: err
	// is nil for such a user, so the second case below returns no entity and no error.
	switch u, err := t.a.read(ctx, id); {
	case err == nil && u.Account == t.root.e.ID:
		return t.stage(&staged{e: u.entity(), user: u, epoch: u.epoch}).e, nil
	case !errors.Is(err, fault.NotFound):
		return nil, err
	}

	// No user has the id, so try the account's groups, policies and identity providers.
	r, err := t.a.record(ctx, entityName(t.root.e.ID, id))
	if err != nil {
		return nil, unlessMissing(err)
	}
	e, err := decodeEntity(r.Name, r.Value)
	if err != nil {
		return nil, err
	}
	return t.stage(&staged{e: e, epoch: r.Epoch}).e, nil
}

// ByName returns the entity of a kind with a name, nil if there is none. It never returns the root
// user. A user whom the operator has made is not in the index of names, and is found by their
// address instead.
func (t *Tx) ByName(ctx context.Context, k entity.Kind, name string) (*entity.Entity, error) {
	if len(name) > maxEmailBytes+1 { // too long for any name or address
		return nil, nil
	}
	e, err := t.byIndex(ctx, nameIndex(t.root.e.ID, k, name))
	if e != nil || err != nil || k != entity.User {
		return e, err
	}
	// Try the name as an address. Only a user whom the operator has made (Provided) counts.
	e, err = t.byIndex(ctx, mailName(name))
	if e == nil || !e.Provided || e.IsRoot() {
		return nil, err
	}
	return e, nil
}

// ByLink returns the user whom the identity provider of single sign-on knows as link, or nil if
// there is none.
func (t *Tx) ByLink(ctx context.Context, link string) (*entity.Entity, error) {
	return t.byIndex(ctx, linkIndex(t.root.e.ID, link))
}

// byIndex returns the entity to which the named index record points, or nil if there is none.
func (t *Tx) byIndex(ctx context.Context, name string) (*entity.Entity, error) {
	id, err := t.indexed(ctx, name)
	if id == 0 {
		return nil, err
	}
	return t.ByID(ctx, id)
}

// indexed returns the id to which an index record points, 0 if there is none. It takes the changes
// of this transaction into account: the stored entity may have given the name up, and another
// entity may have taken it.
func (t *Tx) indexed(ctx context.Context, name string) (entity.ID, error) {
	r, err := t.a.record(ctx, name)
	var id entity.ID
	if err == nil {
		id, err = decodeID(name, r.Value)
	}
	if unlessMissing(err) != nil {
		return 0, err
	}
	if id != 0 {
		// t.staged has the entities that this transaction has read or made, with their changes.
		// foundBy returns the names of an entity's index records.
		s := t.staged[id]
		stillHasName := s == nil || slices.Contains(s.foundBy(), name)
		if stillHasName {
			return id, nil
		}
	}

	// An entity that this transaction has made or changed may have taken the name.
	for id, s := range t.staged {
		if slices.Contains(s.foundBy(), name) {
			return id, nil
		}
	}
	return 0, nil
}

// scanUntouched returns the ids in the stored index with the given prefix, except those of entities
// that the transaction has read or made. The keys of the map are the records' names without the
// prefix.
func (t *Tx) scanUntouched(ctx context.Context, prefix string) (map[string]entity.ID, error) {
	stored := t.scanned[prefix]
	if stored == nil {
		stored = map[string]entity.ID{}
		err := t.a.eachPage(ctx, prefix, func(page []cluster.Record) (err error) {
			for i := 0; i < len(page) && err == nil; i++ {
				stored[page[i].Name[len(prefix):]], err = decodeID(page[i].Name, page[i].Value)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		t.scanned[prefix] = stored
	}
	ids := maps.Clone(stored)
	maps.DeleteFunc(ids, func(_ string, id entity.ID) bool { return t.staged[id] != nil })
	return ids, nil
}

// scan returns the ids in the index with the given prefix, as it would be after a commit. The keys
// of the map are the records' names without the prefix.
func (t *Tx) scan(ctx context.Context, prefix string) (map[string]entity.ID, error) {
	ids, err := t.scanUntouched(ctx, prefix)
	if err != nil {
		return nil, err
	}
	for id, s := range t.staged {
		for _, name := range s.foundBy() {
			if rest, ok := strings.CutPrefix(name, prefix); ok {
				ids[rest] = id
			}
		}
	}
	return ids, nil
}

// Count returns how many entities of a kind the account has, without the root user. Not every user
// is in the index of names, so it counts users as all principals minus the roles.
func (t *Tx) Count(ctx context.Context, k entity.Kind) (int, error) {
	if k != entity.User {
		named, err := t.scan(ctx, nameIndex(t.root.e.ID, k, ""))
		return len(named), err
	}
	roles, err := t.Count(ctx, entity.Role)
	if err != nil {
		return 0, err
	}
	principals, err := t.scan(ctx, inAccount(t.root.e.ID))
	return len(principals) - roles, err
}

// Names returns the ids of the entities of a kind, without the root user. The keys of the map are
// their names, as entity.Fold returns them.
func (t *Tx) Names(ctx context.Context, k entity.Kind) (map[string]entity.ID, error) {
	named, err := t.scan(ctx, nameIndex(t.root.e.ID, k, ""))
	if err != nil {
		return nil, err
	}
	ids := map[string]entity.ID{}
	known := map[entity.ID]bool{}
	for escaped, id := range named {
		name, err := url.PathUnescape(escaped)
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "account: the name of %s %s", k, id)
		}
		ids[name] = id
		known[id] = true
	}
	if k != entity.User {
		return ids, nil
	}

	// Add the users whom the operator has made (Provided), who are not in the index of names. If
	// the scan fails, its error is returned at the end.
	principals, err := t.scan(ctx, inAccount(t.root.e.ID))
	for _, id := range principals {
		if known[id] {
			continue
		}
		e, err := t.ByID(ctx, id)
		if err != nil {
			return nil, err
		}
		if e != nil && e.Provided {
			ids[entity.Fold(e.Name)] = id
		}
	}
	return ids, err
}

// IdentitiesOf returns the identities that use the group or policy with this id. The result
// "rights" lists the members of the group, or the identities to which the policy is attached. The
// result "boundary" lists the users and roles whose permissions boundary is the policy.
func (t *Tx) IdentitiesOf(ctx context.Context, id entity.ID) (rights, boundary []entity.ID, err error) {
	// Read the stored index of who uses the group or policy, without the entities that this
	// transaction has read or made. If that fails, the error is returned at the end.
	all, err := t.scanUntouched(ctx, useIndex(t.root.e.ID, id))
	for name, identity := range all {
		if strings.HasPrefix(name, asBoundary) {
			boundary = append(boundary, identity)
		} else {
			rights = append(rights, identity)
		}
	}

	// The stored index may be outdated for entities of this transaction, so ask them directly.
	for identity, s := range t.staged {
		if s.deleted {
			continue
		}
		if s.e.Boundary == id {
			boundary = append(boundary, identity)
		}
		if slices.Contains(s.e.Groups, id) || slices.Contains(s.e.Attached, id) {
			rights = append(rights, identity)
		}
	}
	return rights, boundary, err
}

// Add makes an entity. Its name must be free.
func (t *Tx) Add(d entity.Details) *entity.Entity {
	e := &entity.Entity{ID: entity.ID(cluster.RandomID()), Owner: t.root.e.ID, Created: t.a.recordTime(), Details: d}
	s := &staged{e: e}
	if d.Kind.IsPrincipal() {
		s.user = &userRecord{ID: e.ID, Account: e.Owner, Created: e.Created, sealingKey: t.key}
	}
	t.staged[e.ID] = s
	return e
}

// Delete removes an entity with its keys. The caller has checked that no identity uses it. Unlike
// [Accounts.Delete] it need not wait for other gateways, because an IAM user or role owns no
// buckets.
func (t *Tx) Delete(e *entity.Entity) { t.staged[e.ID].deleted = true }
