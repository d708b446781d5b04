package iam

import (
	"encoding/json"
	"slices"

	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

// This file has the functions that only MinIO's admin API needs.

// WithExactNames returns a session in which the names of entities are case-sensitive. In MinIO, Bob
// and bob are two users, so a command for one must not reach the other.
func (s *Session) WithExactNames() *Session {
	out := *s
	out.caller.exactNames = true
	return &out
}

// WithCondition returns a session in which policies see one more condition key. The key must be in
// lower case.
func (s *Session) WithCondition(key string, values []string) *Session {
	out := *s
	out.caller.Condition = func(asked string) []string {
		if asked == key {
			return values
		}
		return s.caller.Condition(asked)
	}
	return &out
}

// Enforced returns the text of a policy as it is enforced. It differs from the stored text if that
// is an outdated translation from MinIO, which allows too much. Readers get the enforced text,
// because the outdated one would take effect if they wrote it back.
func Enforced(d entity.Document) string {
	return string(miniopolicy.Correct([]byte(d.Text), []byte(d.Source)))
}

// CheckNotDenied returns fault.Denied if a statement in the caller's policies denies the action. It
// is for actions of MinIO that need no Allow in ostor.
func (s *Session) CheckNotDenied(action string) error {
	return s.checkNotDenied(&policy.Request{Action: action, Condition: s.caller.Condition})
}

// checkNotDenied returns fault.Denied if a Deny in the caller's policies matches r. The mere lack
// of an Allow, for which why.Policy is nil, is no error.
func (s *Session) checkNotDenied(r *policy.Request) error {
	c := s.caller.Credential
	if c == nil || c.Identity == nil {
		return nil
	}
	d, why := c.Identity.Decide(r)
	if d == policy.Deny && why.Policy != nil {
		return refuse(r.Action, "", "a policy of %s denies %s", why.Layer.Of, r.Action)
	}
	return nil
}

// CheckCall returns fault.Denied if the caller's policies deny all of the actions. MinIO allows a
// call of its admin API if any one of the call's actions is allowed. Only a Deny that spells out
// the prefix "admin:" counts.
func (s *Session) CheckCall(actions []string) (err error) {
	for _, action := range actions {
		err = s.checkNotDenied(&policy.Request{Action: action, Condition: s.caller.Condition, OnlyNamed: true})
		if err == nil {
			return nil
		}
	}
	return err
}

// OperatorGroupPolicy returns the policy of an operator group. Only the operator may read the
// policy, because it may be about other accounts too.
func (t *Tx) OperatorGroupPolicy(group string) (json.RawMessage, error) {
	if !t.isOperator() {
		return nil, refuse("iam:GetGroupPolicy", "", "only the operator reads the policies of operator groups")
	}
	g, err := t.service.Accounts.Group(t.ctx, group)
	return g.Policy, err
}

// LeaveOperatorGroup removes a user from an operator group, and reports whether they were in it.
// Only the operator may remove them.
func (t *Tx) LeaveOperatorGroup(user, group string) (bool, error) {
	e, err := t.find(entity.User.Named(user))
	// ProviderGroups are the user's operator groups.
	if e == nil || e.IsRoot() || !slices.Contains(e.ProviderGroups, group) {
		return false, err
	}
	q := question{action: "RemoveUserFromGroup"}
	if err := t.authorize(q, t.placeholder(entity.Group.Named(group))); err != nil {
		return false, err
	}
	if !t.isOperator() {
		return false, fault.New(fault.MethodNotAllowed, "the operator has given %s to user %s: ask them to remove it",
			group, user)
	}
	e.ProviderGroups = without(e.ProviderGroups, group)
	return true, nil
}
