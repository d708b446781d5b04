package account

import (
	"context"
	"errors"
	"maps"

	"ostor/gateway/internal/footprint"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Footprint returns an entity and the digests of its parts (see package footprint). For a user, the
// parts include the keys. account is needed only for groups, policies and identity providers. It
// returns fault.NotFound if there is no such entity.
func (a *Accounts) Footprint(ctx context.Context, account, id cluster.UserID) (
	*entity.Entity, footprint.Print, error) {
	if e := entity.BuiltInByID(id); e != nil {
		return e, footprintOf(e), nil
	}
	u, err := a.read(ctx, id)
	if err == nil {
		return u.entity(), u.footprint(), nil
	}

	// The id is not that of a user or role, so look among the other entities of the account.
	if !errors.Is(err, fault.NotFound) || account == 0 {
		return nil, nil, err
	}
	r, err := a.record(ctx, entityName(account, id))
	if err != nil {
		return nil, nil, err
	}
	e, err := decodeEntity(r.Name, r.Value)
	if err != nil {
		return nil, nil, err
	}
	return e, footprintOf(e), nil
}

// Effects returns which parts of which entities Commit would alter (see package footprint).
func (t *Tx) Effects() ([]footprint.Effect, error) {
	before, after := footprint.Print{}, footprint.Print{}
	for _, s := range t.changed() {
		if s.epoch != 0 { // the entity is stored already, and s.value is its stored record
			if err := s.addFootprint(before, s.value); err != nil {
				return nil, err
			}
		}
		if !s.deleted {
			if err := s.addFootprint(after, s.encode()); err != nil {
				return nil, err
			}
		}
	}
	return footprint.Effects(before, after), nil
}

// addFootprint decodes a record of the staged entity, and adds the digests of its parts to the map
// to. It uses the record instead of s.e, so that the digests are the same as when the record is
// read later.
func (s *staged) addFootprint(to footprint.Print, record []byte) error {
	if s.user != nil {
		u, err := decodeUser(userName(s.e.ID), record)
		if err != nil {
			return err
		}
		maps.Copy(to, u.footprint())
		return nil
	}
	e, err := decodeEntity(entityName(s.e.Owner, s.e.ID), record)
	if err != nil {
		return err
	}
	maps.Copy(to, footprintOf(e))
	return nil
}

// thingOf returns the identifier of an entity in package footprint.
func thingOf(e *entity.Entity) footprint.Thing {
	t := footprint.Thing{Kind: footprint.Kind(e.Kind), Account: e.Owner.String(), ID: e.ID.String()}
	if e.IsRoot() {
		t.Kind = footprint.Account
	}
	return t
}

// footprintOf returns the digests of the parts of an entity that a customer can set, except for its
// keys.
func footprintOf(e *entity.Entity) footprint.Print {
	t := thingOf(e)
	p := footprint.Of(t, true) // this digest only says that the entity exists

	// add stores the digest of one part. item names an element if the part is a list, and is ""
	// otherwise.
	add := func(part, item string, value any) { p.Add(footprint.Spot{Thing: t, Part: part, Item: item}, value) }
	add("name", "", e.Path+e.Name)
	add(footprint.State, "", e.Disabled())
	add("tags", "", e.Tags)
	add("own-keys", "", e.OwnKeys)
	add("sign-on", "", e.Link)
	add("document", "", e.Versions.Current().Text)
	add("audiences", "", e.Issuer.Audiences)
	if e.Boundary != 0 {
		add("boundary", "", e.Boundary.String())
	}
	if e.Kind == entity.Role {
		add(footprint.Trust, "", []any{e.Trust.Text, e.Trust.Principals, e.Trust.Seconds})
	}
	for _, inline := range e.Inline {
		add(footprint.InlinePolicy, inline.Name, inline.Text)
	}
	// For attached policies and groups, only the presence of an id matters, so the value is always
	// true.
	for _, id := range e.Attached {
		add(footprint.AttachedPolicy, id.String(), true)
	}
	for _, id := range e.Groups {
		add(footprint.Membership, id.String(), true)
	}
	return p
}

// footprint returns the digests of all parts of a user, including the keys and what the operator
// has set.
func (u *userRecord) footprint() footprint.Print {
	e := u.entity()
	t := thingOf(e)
	p := footprintOf(e)
	p.Add(footprint.Spot{Thing: t, Part: "operator-policy"}, u.Policy)
	p.Add(footprint.Spot{Thing: t, Part: "operator-groups"}, u.Groups)
	p.Add(footprint.Spot{Thing: t, Part: "roles"}, u.Roles)
	p.Add(footprint.Spot{Thing: t, Part: "limits"}, u.Limits)
	p.Add(footprint.Spot{Thing: t, Part: footprint.Trusts}, u.Trusts)

	// Add all access keys. The user's own keys are treated like a key set without a policy.
	for _, set := range append([]keySetRecord{{Keys: u.Keys}}, u.KeySets...) {
		for _, k := range set.Keys {
			key := footprint.Thing{Kind: footprint.Key, Account: t.Account, ID: t.ID, Name: k.AccessKey}
			p.Add(key.Whole(), k.Created.UnixMilli())
			// Hash the encrypted secret. A digest of the plain secret would let readers of the
			// audit log guess a weak one.
			p.Add(footprint.Spot{Thing: key, Part: footprint.Secret}, k.SealedSecret)
			p.Add(footprint.Spot{Thing: key, Part: footprint.State}, k.Inactive || set.Disabled)
			p.Add(footprint.Spot{Thing: key, Part: "policy"}, set.Policy)
			if !k.Expires.IsZero() {
				p.Add(footprint.Spot{Thing: key, Part: "expiry"}, k.Expires.UnixMilli())
			}
		}
	}
	return p
}
