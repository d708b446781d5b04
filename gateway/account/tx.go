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
// The commits of an account are serial, also on several gateways (tx_commit.go). Reads are no
// snapshot: a transaction can see parts of a later commit, and then its own commit fails.
type Tx struct {
	a       *Accounts
	root    *staged
	epoch   cluster.Epoch
	key     *clusterKey // seals new secrets
	staged  map[entity.ID]*staged
	scanned map[string]map[string]entity.ID // stored indexes, by prefix and name
}

// staged is an entity that the transaction has read or made, with its changes so far.
type staged struct {
	e       *entity.Entity
	user    *userRecord // of a user or role
	deleted bool
	found   []string // of foundBy
	foundAs identity

	// As it is stored; zero for a new entity.
	epoch   cluster.Epoch
	value   []byte
	shown   json.RawMessage
	indexes []string
	size    int // see countedBytes
	was     userState
}

// identity is what an entity is found by.
type identity struct {
	name, link string
	keys       *entity.Key // each change of keys makes a new list
	deleted    bool
}

// foundBy is indexNames, except that the names for groups and policies may be outdated. Each lookup
// asks all staged entities, which may be thousands.
func (s *staged) foundBy() []string {
	now := identity{name: s.e.Name, link: s.e.Link, deleted: s.deleted}
	if len(s.e.Keys) > 0 {
		now.keys = &s.e.Keys[0]
	}
	if now != s.foundAs {
		s.found = s.indexNames()
		s.foundAs = now
	}
	return s.found
}

// Begin starts a transaction. It returns fault.NotFound if there is no such account.
func (a *Accounts) Begin(ctx context.Context, account cluster.UserID) (*Tx, error) {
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

// stage notes an entity as it is stored, for the comparison at the commit.
func (t *Tx) stage(s *staged) *staged {
	s.value, s.shown, s.indexes = s.encode(), s.show(), s.indexNames()
	if s.user != nil {
		s.size, s.was, s.user.sealingKey = s.user.countedBytes(s.value), t.a.stateOf(s.user), t.key
	}
	t.staged[s.e.ID] = s
	return s
}

// Root returns the root user of the account.
func (t *Tx) Root() *entity.Entity { return t.root.e }

// WasUsed reports whether a transaction has ever changed the account.
func (t *Tx) WasUsed() bool { return t.epoch != 0 }

// ByID returns an entity of the account or a built-in policy, nil if there is none. Ids and some
// indexes span all accounts. Every lookup ends here, where a user of another account counts as
// missing. Each call for an id returns the same pointer.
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
	switch u, err := t.a.read(ctx, id); {
	case err == nil && u.Account == t.root.e.ID:
		return t.stage(&staged{e: u.entity(), user: u, epoch: u.epoch}).e, nil
	case !errors.Is(err, fault.NotFound):
		return nil, err
	}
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

// ByName returns an entity other than the root user, nil if there is none. A user whom the operator
// has made is in no index of names, and is found by their address.
func (t *Tx) ByName(ctx context.Context, k entity.Kind, name string) (*entity.Entity, error) {
	if len(name) > maxEmailBytes+1 {
		return nil, nil
	}
	e, err := t.byIndex(ctx, nameIndex(t.root.e.ID, k, name))
	if e != nil || err != nil || k != entity.User {
		return e, err
	}
	e, err = t.byIndex(ctx, mailName(name))
	if e == nil || !e.Provided || e.IsRoot() {
		return nil, err
	}
	return e, nil
}

// ByLink returns the user with a link, nil if there is none.
func (t *Tx) ByLink(ctx context.Context, link string) (*entity.Entity, error) {
	return t.byIndex(ctx, linkIndex(t.root.e.ID, link))
}

func (t *Tx) byIndex(ctx context.Context, name string) (*entity.Entity, error) {
	id, err := t.indexed(ctx, name)
	if id == 0 {
		return nil, err
	}
	return t.ByID(ctx, id)
}

// indexed returns the id in the record of an index, 0 if there is none. Staged changes count: the
// stored holder may have given the name up, and another entity may have taken it.
func (t *Tx) indexed(ctx context.Context, name string) (entity.ID, error) {
	r, err := t.a.record(ctx, name)
	var id entity.ID
	if err == nil {
		id, err = decodeID(name, r.Value)
	}
	if unlessMissing(err) != nil {
		return 0, err
	}
	if s := t.staged[id]; id != 0 && (s == nil || slices.Contains(s.foundBy(), name)) {
		return id, nil
	}
	for id, s := range t.staged {
		if slices.Contains(s.foundBy(), name) {
			return id, nil
		}
	}
	return 0, nil
}

// scanUntouched returns the ids in the records of an index, by what follows the prefix in their
// names. It leaves out the staged entities.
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

// scan is scanUntouched with these entities, as they are now.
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

// Count returns how many entities of a kind the account has, without the root user. Users are
// counted as all users and roles less the roles, because not every user is in the index of names.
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

// Names returns the ids of the entities of a kind by their folded names, without the root user.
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

// IdentitiesOf returns the entities that are in a group or have a policy attached, and the users
// and roles whose boundary the policy is.
func (t *Tx) IdentitiesOf(ctx context.Context, id entity.ID) (rights, boundary []entity.ID, err error) {
	all, err := t.scanUntouched(ctx, useIndex(t.root.e.ID, id))
	for name, identity := range all {
		if strings.HasPrefix(name, asBoundary) {
			boundary = append(boundary, identity)
		} else {
			rights = append(rights, identity)
		}
	}
	for identity, s := range t.staged {
		if !s.deleted && s.e.Boundary == id {
			boundary = append(boundary, identity)
		}
		if !s.deleted && (slices.Contains(s.e.Groups, id) || slices.Contains(s.e.Attached, id)) {
			rights = append(rights, identity)
		}
	}
	return rights, boundary, err
}

// Add makes an entity. Its name must be free.
func (t *Tx) Add(d entity.Details) *entity.Entity {
	e := &entity.Entity{ID: entity.ID(cluster.RandomID()), Owner: t.root.e.ID, Created: t.a.milliseconds(), Details: d}
	s := &staged{e: e}
	if d.Kind.IsPrincipal() {
		s.user = &userRecord{ID: e.ID, Account: e.Owner, Created: e.Created, sealingKey: t.key}
	}
	t.staged[e.ID] = s
	return e
}

// Delete removes an entity that no identity uses, with its keys. An IAM user or role owns no
// buckets, so there is nothing to wait for.
func (t *Tx) Delete(e *entity.Entity) { t.staged[e.ID].deleted = true }
