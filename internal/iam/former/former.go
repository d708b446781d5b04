// Package former collects what the audit log knows of accounts, users and access keys, so that
// people can still name them after they are deleted. It understands the entries of all releases.
// It does no I/O, and has no goroutines and no locks.
package former

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ostor/gateway/audit"
	"ostor/internal/iam/entity"
)

// Register collects what entries of the audit log say about entities and keys. Its zero value is
// empty, and ready for use.
type Register struct {
	entities map[string]*Entity // by id
	keys     map[string]*Key
}

// Entity is an account, or something in one.
type Entity struct {
	ID        string
	AccountID string      // for an account, the same as ID; "" if the log does not say
	Kind      entity.Kind // an account has the kind User
	Name      string      // the latest name; for an account, its e-mail address
	Provided  bool        // the operator has made the user, and Name is their e-mail address
}

// IsAccount reports whether the entity is the root user of an account.
func (e *Entity) IsAccount() bool { return e.ID == e.AccountID }

// Key is what the log says about an access key. If the same access key was deleted and made again,
// Key describes the latest one.
type Key struct {
	Owner            string       // the id of a user
	Created, Deleted *audit.Entry // nil if the log does not have the event
}

// Add records what an entry says. Add the entries in the order of their times.
func (r *Register) Add(e *audit.Entry) {
	if r.entities == nil {
		r.entities = map[string]*Entity{}
		r.keys = map[string]*Key{}
	}
	// A refused request proves nothing, because anybody can name any key.
	if e.State == audit.Refused {
		return
	}

	// Record the key that has signed the request, with its owner. A temporary key has a ParentKey,
	// which is recorded too, but without an owner, because the entry does not name one.
	if signer := cmp.Or(e.ParentKey, e.AccessKey); signer != "" && r.keys[signer] == nil {
		r.keys[signer] = &Key{}
	}
	ownerUnknown := r.keys[e.AccessKey] == nil || r.keys[e.AccessKey].Owner == ""
	if e.AccessKey != "" && ownerUnknown {
		r.keys[e.AccessKey] = &Key{Owner: e.User}
	}

	// Read the old and new values of a finished change. Do not trust the values of S3 requests,
	// which are documents that customers write.
	if e.State != audit.Done || e.Via == "s3" {
		return
	}
	// Both maps lead from an access key to the id of its owner.
	before := r.read(e.Before)
	after := r.read(e.After)
	// Add the keys from the entry's effects, which name each changed key even if the user's list of
	// keys was too long for the log. An effect without a Part is about a key as a whole, and its ID
	// is that of the key's owner. Its field Was is empty for a new key, and its field Is for a
	// deleted key.
	for _, effect := range e.Effects {
		if effect.Kind != "key" || effect.Part != "" {
			continue
		}
		if effect.Was != "" {
			before[effect.Name] = effect.ID
		}
		if effect.Is != "" {
			after[effect.Name] = effect.ID
		}
	}

	// Compare the keys before and after, to see which were deleted and which were created.
	event := &audit.Entry{Time: e.Time, Via: e.Via, Address: e.Address, User: e.User, AccessKey: e.AccessKey,
		ParentKey: e.ParentKey}
	for key, owner := range before {
		if r.keys[key] == nil || r.keys[key].Owner != owner {
			r.keys[key] = &Key{Owner: owner}
		}
		if after[key] == "" {
			r.keys[key].Deleted = event
		}
	}
	for key, owner := range after {
		if before[key] != owner {
			r.keys[key] = &Key{Owner: owner, Created: event}
		}
	}
}

// read records the entities in the old or the new values of an entry. It returns the access keys in
// these values, each with the id of its owner.
func (r *Register) read(values json.RawMessage) (owners map[string]string) {
	owners = map[string]string{}

	// The management API logs one user. The field keyList has the user's own keys, and the field
	// Accounts has their key sets.
	var u operatorView
	if json.Unmarshal(values, &u) == nil && u.ID != "" && u.Email != "" {
		r.entities[u.ID] = u.entity()
		for _, set := range append(u.Accounts, u.keyList) {
			for _, k := range set.Keys {
				owners[k.AccessKey] = u.ID
			}
		}
		return owners
	}

	// Package iam logs a map from ARNs to entities.
	var byARN map[string]customerView
	if json.Unmarshal(values, &byARN) != nil {
		return owners
	}
	for arn, v := range byARN {
		if v.ID == "" || !strings.HasPrefix(arn, "arn:") {
			continue
		}
		if e := v.entity(arn); e != nil {
			r.entities[v.ID] = e
		}
		var keys []entity.Key
		_ = json.Unmarshal(v.Keys, &keys) // fails for a long list, of which the log has only a hash
		for _, k := range keys {
			owners[k.AccessKey] = v.ID
		}
	}
	return owners
}

// operatorView is a user as the management API writes them to the audit log.
type operatorView struct {
	ID, Email, Owner string
	keyList
	Accounts []keyList // the key sets
}

type keyList struct{ Keys []struct{ AccessKey string } }

// entity converts the user to an Entity. The management API shows an IAM user with the address
// NAME@ACCOUNT, and a role with NAME@roles.ACCOUNT. A user whom the operator has made has an
// ordinary address.
func (u *operatorView) entity() *Entity {
	e := &Entity{ID: u.ID, AccountID: cmp.Or(u.Owner, u.ID), Kind: entity.User, Name: u.Email}
	if name, isRole := strings.CutSuffix(u.Email, "@roles."+u.Owner); isRole {
		e.Kind = entity.Role
		e.Name = name
	} else if u.Owner != "" {
		e.Name = strings.TrimSuffix(u.Email, "@"+u.Owner)
		// An address without the suffix @ACCOUNT is that of a user whom the operator has made.
		e.Provided = e.Name == u.Email
	}
	return e
}

// customerView is an entity as package iam writes it to the audit log. It has only the id and the
// changed fields.
type customerView struct {
	ID, Name string
	Provided bool
	Keys     json.RawMessage
}

// entity converts v, whose ARN is text, to an Entity. It returns nil if neither the ARN nor the
// changed fields have a name, as for a root user.
func (v *customerView) entity(text string) *Entity {
	arn, ok := entity.ParseARN(text, entity.NoAccount)
	name := cmp.Or(v.Name, arn.Name)
	if !ok || name == v.ID {
		return nil
	}
	e := &Entity{ID: v.ID, Kind: arn.Kind, Name: name, Provided: v.Provided}
	if arn.Owner != 0 {
		e.AccountID = arn.Owner.String()
	}
	return e
}

// Key returns what is known of an access key, or nil.
func (r *Register) Key(accessKey string) *Key { return r.keys[accessKey] }

// Entity returns the entity with an id, or nil.
func (r *Register) Entity(id string) *Entity { return r.entities[id] }

// People returns all accounts, users and roles, ascending by id.
func (r *Register) People() (all []*Entity) {
	for _, id := range slices.Sorted(maps.Keys(r.entities)) {
		if e := r.entities[id]; e.Kind.IsPrincipal() {
			all = append(all, e)
		}
	}
	return all
}
