package iam

import (
	"context"
	"encoding/json"

	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
)

// These names are in the API of a release, so other programs may use them. ostor does not.

// AsProvider is the former name of [Service.AsOperator].
//
// Deprecated: Use [Service.AsOperator].
func (s *Service) AsProvider(account entity.ID, who audit.Entry) *Session {
	return s.AsOperator(account, who)
}

// OnlyReads is [Session.OnlyReads] for a request without condition keys.
func OnlyReads(c *s3.Credential) bool { return (&Session{caller: Caller{Credential: c}}).OnlyReads() }

// InAccount returns a session of the same caller in any account. Only a system account without
// policies gets one.
func (s *Session) InAccount(account entity.ID) (*Session, error) {
	if c := s.caller.Credential; c != nil && !adminpolicy.IsUnlimited(c) || s.caller.permit != nil {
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

// Admits reports whether [Role.Refuses] refuses nothing, for a session without attributes.
func (r *Role) Admits(c *s3.Credential, condition func(string) []string) bool {
	return r.Refuses(c, &Attributes{}, condition) == ""
}

// AdmitsToken is [Role.Admits] for [Role.RefusesToken], and a token that has all its claims.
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
