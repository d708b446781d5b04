package iam

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Account returns the id of the account.
func (s *Session) Account() entity.ID { return s.account }

// Get returns an entity if the caller may do the action to it, such as GetUser or ListUserTags. The
// result has all fields, so an API must show only those that this action reveals.
func (t *Tx) Get(action string, r entity.Ref) (*entity.Entity, error) {
	return t.open(question{action: action}, r)
}

// Authorize returns fault.Denied unless the caller may do an action to all entities of a kind, such
// as ListUsers.
func (t *Tx) Authorize(action string, k entity.Kind) error {
	return t.authorize(question{action: action}, t.placeholder(k.Named("")))
}

// find returns an entity, or nil if it does not exist. It checks no policy, so a method uses
// [Tx.open] for the entity that it acts on.
func (t *Tx) find(r entity.Ref) (*entity.Entity, error) {
	e, err := t.findInAnyCase(r)
	// A session of WithExactNames does not accept a name in another letter case.
	if e != nil && t.caller.exactNames && r.Name != "" && r.Name != e.Name {
		return nil, nil
	}
	return e, err
}

// findInAnyCase returns an entity whatever the letter case of its name, or nil if there is none. A
// user without a name is the caller.
func (t *Tx) findInAnyCase(r entity.Ref) (*entity.Entity, error) {
	switch {
	case r.BuiltIn:
		for _, e := range entity.BuiltIn() {
			if strings.EqualFold(e.Name, r.Name) {
				return e, nil
			}
		}
		return nil, nil
	case r.Kind == entity.User && r.Name == "":
		e, err := t.store.ByID(t.ctx, t.self())
		if e != nil && e.Kind != entity.User {
			return nil, fault.New(fault.Invalid, "a role is no user: name the user")
		}
		return e, err
	}
	return t.store.ByName(t.ctx, r.Kind, r.Name)
}

func errMissing(r entity.Ref) error {
	return fault.New(fault.NotFound, "the %s with name %.256s cannot be found", r.Kind, r.Name)
}

// PolicyNamed returns a reference to the account's policy with this name. If the account has none,
// but a built-in policy has the name, the reference is to the built-in policy.
func (t *Tx) PolicyNamed(name string) (entity.Ref, error) {
	for _, r := range []entity.Ref{entity.Policy.Named(name), {Kind: entity.Policy, Name: name, BuiltIn: true}} {
		if e, err := t.find(r); e != nil || err != nil {
			return r, err
		}
	}
	return entity.Policy.Named(name), nil
}

// Query selects a page of entities.
type Query struct {
	After      string // the page begins after this name
	Contains   string // a part of the name, in any letter case
	PathPrefix string
	Limit      int // 0 means no limit
}

// List returns a page of the account's entities of a kind, sorted by entity.Fold of their names,
// and whether there are more. It leaves out the root user and built-in policies. Names come from an
// index, so a search among thousands of users reads only the records that match.
func (t *Tx) List(k entity.Kind, q Query) (page []*entity.Entity, more bool, err error) {
	if err := t.Authorize(k.ListAction(), k); err != nil {
		return nil, false, err
	}
	ids, err := t.store.Names(t.ctx, k)
	if err != nil {
		return nil, false, err
	}
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		if name <= entity.Fold(q.After) || !strings.Contains(name, entity.Fold(q.Contains)) {
			continue
		}
		switch e, err := t.store.ByID(t.ctx, ids[name]); {
		case err != nil:
			return nil, false, err
		case e == nil || !strings.HasPrefix(e.Path, q.PathPrefix):
			// Skip an entity that is gone, or outside the path.
		case q.Limit > 0 && len(page) == q.Limit:
			return page, true, nil
		default:
			page = append(page, e)
		}
	}
	return page, false, nil
}

// Resolve returns the entities with these ids, such as the groups of a user, in the order of
// [Tx.List]. It checks no policy, so the API that calls it must show only their names.
func (t *Tx) Resolve(ids ...entity.ID) (all []*entity.Entity, err error) {
	for _, id := range ids {
		e, err := t.store.ByID(t.ctx, id)
		if err != nil {
			return nil, err
		}
		if e != nil {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *entity.Entity) int {
		return cmp.Or(cmp.Compare(entity.Fold(a.Name), entity.Fold(b.Name)), cmp.Compare(a.ID, b.ID))
	})
	return all, nil
}

// IdentitiesOf returns the identities that refer to a group or policy. rights has the users of the
// group, or the identities to which the policy is attached. boundary has the users and roles whose
// boundary the policy is.
//
// It checks no policy. So an API must either have authorized GetGroup or ListEntitiesForPolicy for
// e, or show only the lengths of the lists.
func (t *Tx) IdentitiesOf(e *entity.Entity) (rights, boundary []entity.ID, err error) {
	return t.store.IdentitiesOf(t.ctx, e.ID)
}

// Usage returns how many entities of a kind the account has, and may have.
func (t *Tx) Usage(k entity.Kind) (count, limit int, err error) {
	count, err = t.store.Count(t.ctx, k)
	return count, t.settings.Limit(k), err
}

// Linked returns the user to whom [Tx.SetLink] has given this link, or fault.NotFound.
func (t *Tx) Linked(link string) (*entity.Entity, error) {
	e, err := t.store.ByLink(t.ctx, link)
	if err != nil {
		return nil, err
	}
	if e == nil {
		return nil, fault.New(fault.NotFound, "no user has this identity")
	}
	return t.Get("GetUser", e.Ref())
}
