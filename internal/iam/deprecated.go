package iam

import (
	"context"
	"encoding/json"

	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
)

// The names in this file are part of a released API, so other programs may use them. ostor itself
// does not use them.

// AsProvider is the former name of [Service.AsOperator].
//
// Deprecated: Use [Service.AsOperator].
func (s *Service) AsProvider(account entity.ID, who audit.Entry) *Session {
	return s.AsOperator(account, who)
}

// OnlyReads is [Session.OnlyReads] for a request without condition keys.
func OnlyReads(c *s3.Credential) bool { return (&Session{caller: Caller{Credential: c}}).OnlyReads() }

// InAccount returns a session of the same caller in any account. Only the operator, or a system
// account without policies, gets such a session.
func (s *Session) InAccount(account entity.ID) (*Session, error) {
	c := s.caller.Credential
	limitedKey := c != nil && !adminpolicy.IsUnlimited(c)
	isAdministrator := s.caller.permit != nil // the session is from AsAdministrator
	if limitedKey || isAdministrator {
		return nil, refuse("iam:*", "", "only the operator manages other accounts")
	}
	return s.service.AsOperator(account, s.caller.Entry), nil
}

// Owner is the former name of [Session.Account].
//
// Deprecated: Use [Session.Account].
func (s *Session) Owner() entity.ID { return s.Account() }

// ProviderPolicy is the former name of [Tx.OperatorGroupPolicy].
//
// Deprecated: Use [Tx.OperatorGroupPolicy].
func (t *Tx) ProviderPolicy(group string) (json.RawMessage, error) {
	return t.OperatorGroupPolicy(group)
}

// LeaveProviderGroup is the former name of [Tx.LeaveOperatorGroup].
//
// Deprecated: Use [Tx.LeaveOperatorGroup].
func (t *Tx) LeaveProviderGroup(user, group string) (bool, error) {
	return t.LeaveOperatorGroup(user, group)
}

// Provider is the former name of [Role.IdentityProvider].
//
// Deprecated: Use [Role.IdentityProvider].
func (r *Role) Provider(ctx context.Context, issuer string) (*entity.Entity, error) {
	return r.IdentityProvider(ctx, issuer)
}

// Admits reports whether the credential c may assume the role, for a session without attributes.
func (r *Role) Admits(c *s3.Credential, condition func(string) []string) bool {
	return r.Refuses(c, &Attributes{}, condition) == ""
}

// AdmitsToken reports whether a token with all its claims may assume the role, for a session
// without attributes. See [Role.RefusesToken].
func (r *Role) AdmitsToken(idp *entity.Entity, condition func(string) []string) bool {
	return r.RefusesToken(idp, &Attributes{}, condition, nil) == ""
}

// KeyHolder is the former name of [Tx.KeyOwner].
//
// Deprecated: Use [Tx.KeyOwner].
func (t *Tx) KeyHolder(action, accessKey string) (*entity.Entity, error) {
	return t.KeyOwner(action, accessKey)
}

// Holders is the former name of [Tx.IdentitiesOf].
//
// Deprecated: Use [Tx.IdentitiesOf].
func (t *Tx) Holders(e *entity.Entity) (rights, boundary []entity.ID, err error) {
	return t.IdentitiesOf(e)
}
