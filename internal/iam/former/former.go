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

// Register has what some entries of the audit log say. Its zero value is empty.
type Register struct {
	entities map[string]*Entity // by id
	keys     map[string]*Key
}

// Entity is an account, or something in one.
type Entity struct {
	ID        string
	AccountID string      // for an account, the same as ID; "" = not known
	Kind      entity.Kind // an account has the kind User
	Name      string      // the last one; for an account, its address
	Provided  bool        // the operator has made the user, and Name is their address
}

// IsAccount reports whether the entity is the root user of an account.
func (e *Entity) IsAccount() bool { return e.ID == e.AccountID }

// Key is an access key. If several keys have had its name, it is the last of them.
type Key struct {
	Owner            string       // the id of a user
	Created, Deleted *audit.Entry // nil = not in the log
}

// Add notes what an entry says. Add entries in the order of their times.
func (r *Register) Add(e *audit.Entry) {
	if r.entities == nil {
		r.entities = map[string]*Entity{}
		r.keys = map[string]*Key{}
	}
	if e.State == audit.Refused { // anybody can name any key
		return
	}
	if signer := cmp.Or(e.ParentKey, e.AccessKey); signer != "" && r.keys[signer] == nil {
		r.keys[signer] = &Key{}
	}
	if e.AccessKey != "" && (r.keys[e.AccessKey] == nil || r.keys[e.AccessKey].Owner == "") {
		r.keys[e.AccessKey] = &Key{Owner: e.User}
	}
	if e.State != audit.Done || e.Via == "s3" { // the values of S3 are documents that customers write
		return
	}
	before, after := r.read(e.Before), r.read(e.After)
	for _, effect := range e.Effects { // they also have the keys of a list that was too long for the log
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

// read notes the entities in the old or the new values of an entry. It returns the holders of the
// access keys in them.
func (r *Register) read(values json.RawMessage) (owners map[string]string) {
	owners = map[string]string{}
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
		_ = json.Unmarshal(v.Keys, &keys) // A long list appears only as its hash.
		for _, k := range keys {
			owners[k.AccessKey] = v.ID
		}
	}
	return owners
}

// operatorView is a user in an entry of the management API.
type operatorView struct {
	ID, Email, Owner string
	keyList
	Accounts []keyList // the key sets
}

type keyList struct{ Keys []struct{ AccessKey string } }

func (u *operatorView) entity() *Entity {
	e := &Entity{ID: u.ID, AccountID: cmp.Or(u.Owner, u.ID), Kind: entity.User, Name: u.Email}
	if name, isRole := strings.CutSuffix(u.Email, "@roles."+u.Owner); isRole {
		e.Kind = entity.Role
		e.Name = name
	} else if u.Owner != "" {
		e.Name = strings.TrimSuffix(u.Email, "@"+u.Owner)
		e.Provided = e.Name == u.Email
	}
	return e
}

// customerView is an entity in an entry of package iam. It has the id, and the changed fields.
type customerView struct {
	ID, Name string
	Provided bool
	Keys     json.RawMessage
}

// entity returns nil if the entry does not have the name, as for a root user.
func (v *customerView) entity(text string) *Entity {
	arn, ok := entity.ParseARN(text, 0)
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
