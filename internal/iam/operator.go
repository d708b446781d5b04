package iam

import (
	"slices"

	"ostor/gateway/audit"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
)

// AsOperator returns a session that acts as the root user of an account, and that no policy
// restricts. The fields Via, Address and User of who identify the caller in the audit log.
func (s *Service) AsOperator(account entity.ID, who audit.Entry) *Session {
	return &Session{s, account, Caller{Entry: who}}
}

// Permit returns an error if an administrator may not do the action a to the entity with the id to.
// That entity may be new, and not stored yet. The id 0 stands for the whole account.
type Permit func(a adminpolicy.Action, to entity.ID) error

// AsAdministrator is [Service.AsOperator] for an administrator with limits.
func (s *Service) AsAdministrator(account entity.ID, who audit.Entry, permit Permit) *Session {
	return &Session{s, account, Caller{Entry: who, permit: permit}}
}

// permit returns an error if the session belongs to an administrator who may not do the action.
func (s *Session) permit(a adminpolicy.Action, to entity.ID) error {
	if s.caller.permit == nil {
		return nil
	}
	return s.caller.permit(a, to)
}

// adminActionOf returns the management action that an administrator needs for an IAM action that
// changes something.
func adminActionOf(action string) adminpolicy.Action {
	switch action {
	case "CreateAccessKey", "UpdateAccessKey":
		return adminpolicy.CreateKey
	case "DeleteAccessKey":
		return adminpolicy.RevokeKey
	}
	return adminpolicy.ManageIdentities
}

// isOperator reports whether the caller has the operator's rights in the account. A system account
// has these rights too if it may manage its own identities through the management API. Refusing
// such an account here would protect nothing, because it could use that API instead.
func (s *Session) isOperator() bool {
	c := s.caller.Credential
	if c == nil {
		return true
	}
	caller := adminpolicy.Caller{Credential: c, Condition: s.caller.Condition}
	return c.System && caller.May(adminpolicy.ManageIdentities, adminpolicy.Target{Account: entity.ID(c.UserID)})
}

// SetAdminRoles replaces the roles that a user has as an administrator. Only single sign-on calls
// it, with a session of [Service.AsOperator].
func (t *Tx) SetAdminRoles(user string, roles []adminpolicy.Role) error {
	e, err := t.edit(question{action: "UpdateUser"}, entity.User.Named(user), entity.User)
	if err != nil {
		return err
	}
	// Only a session of AsOperator has neither a credential nor an administrator's limits.
	if t.caller.Credential != nil || t.caller.permit != nil {
		return refuse("iam:UpdateUser", e.ARN(), "only the operator makes administrators")
	}
	if err := adminpolicy.CheckRoles(roles); err != nil {
		return err
	}
	e.AdminRoles = slices.Clone(roles)
	return nil
}
