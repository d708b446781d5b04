package account

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"time"

	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// entityRecord is a group, a managed policy or an identity provider of a customer. Users and roles
// have their details in a userRecord.
type entityRecord struct {
	ID      entity.ID `json:"id"`
	Account entity.ID `json:"owner"`
	Created time.Time `json:"created"`
	entity.Details
}

var entityKind = control.Kind{Name: "entity", Version: 1}

func encodeEntity(e *entity.Entity) []byte {
	return control.Append(nil, entityKind, entityRecord{e.ID, e.Owner, e.Created, e.Details})
}

func decodeEntity(name string, b []byte) (*entity.Entity, error) {
	var r entityRecord
	if err := control.Decode(b, entityKind, &r); err != nil {
		return nil, fmt.Errorf("account: record %s: %w", name, err)
	}
	_, hasDefault := r.Versions.Find(r.Versions.Default)
	// The kind must be known, which means that it has a noun. Users and roles have user records
	// instead.
	isRightKind := r.Kind.Noun() != "" && !r.Kind.IsPrincipal()
	hasRightVersions := hasDefault == (r.Kind == entity.Policy) // only a policy has versions
	if name != entityName(r.Account, r.ID) || !isRightKind || !hasRightVersions {
		return nil, fault.New(fault.Corrupt, "account: record %s has impossible values", name)
	}
	return &entity.Entity{ID: r.ID, Owner: r.Account, Created: r.Created, Details: r.Details}, nil
}

const iamPrefix = directory + "iam-"

// iamName returns the name of the record that every commit of a [Tx] in the account rewrites. The
// name is also the prefix of the account's entity and index records.
func iamName(account entity.ID) string { return iamPrefix + account.String() + ":" }

func entityName(account, id entity.ID) string { return iamName(account) + "id:" + id.String() }

// nameIndex returns the name of the record that leads from the name of an entity to its id.
func nameIndex(account entity.ID, k entity.Kind, name string) string {
	return keyRecordName(iamName(account)+"name:"+string(k)+":", entity.Fold(name))
}

// useIndex returns the name prefix of the index records that list who uses a group or policy.
func useIndex(account, used entity.ID) string { return iamName(account) + "use:" + used.String() + ":" }

// An identity uses a policy as its permissions boundary, or gets rights from a group or policy. In
// the name of an index record, the constant for the kind of use follows the prefix that useIndex
// returns.
const (
	asBoundary = "boundary:"
	asRights   = "rights:"
)

// linkIndex returns the name of the record that leads from a single sign-on link to its user. The
// name contains a hash of the link, because the identity provider chooses the link's length and
// characters.
func linkIndex(account entity.ID, link string) string {
	sum := sha256.Sum256([]byte(link))
	return iamName(account) + "link:" + hex.EncodeToString(sum[:])
}

// entityIndexes returns the names of the records by which an entity is found.
func entityIndexes(account, id entity.ID, d *entity.Details) (names []string) {
	// A user whom the operator has made (Provided) is found by address, not by name.
	if !d.Provided {
		names = append(names, nameIndex(account, d.Kind, d.Name))
	}
	for _, list := range [][]entity.ID{d.Groups, d.Attached} {
		for _, used := range list {
			names = append(names, useIndex(account, used)+asRights+id.String())
		}
	}
	if d.Boundary != 0 {
		names = append(names, useIndex(account, d.Boundary)+asBoundary+id.String())
	}
	if d.Link != "" {
		names = append(names, linkIndex(account, d.Link))
	}
	return names
}

// defaultDetails returns the details of a user whose record has none.
func (u *userRecord) defaultDetails() entity.Details {
	return entity.Details{Kind: entity.User, Name: u.Email, Path: "/", Provided: true}
}

// entity returns a user as their account sees them. The record's flag Disabled does not say who has
// disabled the user. If Details.Suspended is set, it was the customer. Otherwise it was the
// operator, and the entity is Locked.
func (u *userRecord) entity() *entity.Entity {
	e := &entity.Entity{ID: u.ID, Owner: cmp.Or(u.Account, u.ID), Created: u.Created, Details: u.defaultDetails(),
		Keys: u.entityKeys(), ProviderPolicy: u.Policy, ProviderGroups: u.Groups, AdminRoles: u.Roles}
	if u.Details != nil {
		e.Details = *u.Details
	}
	e.Locked = u.Disabled && !e.Suspended
	return e
}

// adopt copies the user's entity back into the record, except for the keys. It drops details that
// equal the defaults, so that merely reading a user in a transaction does not change the record.
func (u *userRecord) adopt(e *entity.Entity) {
	d := e.Details
	// In a record, Suspended means that only the customer has disabled the user. So clear Suspended
	// if the operator has disabled the user too (Locked).
	d.Suspended = d.Suspended && !e.Locked
	u.Disabled = e.Disabled()
	u.Policy = e.ProviderPolicy
	u.Groups = e.ProviderGroups
	u.Details = &d
	u.Roles = e.AdminRoles
	switch {
	case d.Kind == entity.Role:
		u.Email = d.Name + "@roles." + u.Account.String()
		// Unless the operator has made the user, make up an e-mail address. If customers could
		// choose the address, they could take one that somebody else needs.
	case !d.Provided:
		u.Email = d.Name + "@" + u.Account.String()
	case reflect.DeepEqual(d, u.defaultDetails()):
		u.Details = nil
	}
}

// setDisabled disables or enables a user on behalf of the operator. It clears Suspended, the mark
// that the customer has disabled the user, so that a customer cannot undo the operator's decision.
func (u *userRecord) setDisabled(disabled bool) {
	u.Disabled = disabled
	if u.Details != nil {
		u.Details.Suspended = false
	}
}
