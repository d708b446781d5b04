package iam

import (
	"encoding/json"
	"slices"

	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

// What only MinIO's admin API needs.

// WithExactNames returns a session that finds an entity only by its own letter case. In MinIO, Bob
// and bob are two users, so a command for one must not reach the other.
func (s *Session) WithExactNames() *Session {
	out := *s
	out.caller.exactNames = true
	return &out
}

// WithCondition returns a session in which policies see one more condition key, in lower case.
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

// Enforced returns the text of a policy that counts. Readers get it in place of an outdated
// translation, which would allow too much again if they wrote it back.
func Enforced(d entity.Document) string {
	return string(miniopolicy.Correct([]byte(d.Text), []byte(d.Source)))
}

// CheckNotDenied returns fault.Denied if a statement in the caller's policies denies an action of
// MinIO that needs no Allow here.
func (s *Session) CheckNotDenied(action string) error {
	return s.checkNotDenied(&policy.Request{Action: action, Condition: s.caller.Condition})
}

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

// CheckCall returns fault.Denied if the caller's policies deny all actions with which MinIO would
// allow a call. Only a statement that names an action of admin counts.
func (s *Session) CheckCall(actions []string) (err error) {
	for _, action := range actions {
		err = s.checkNotDenied(&policy.Request{Action: action, Condition: s.caller.Condition, OnlyNamed: true})
		if err == nil {
			return nil
		}
	}
	return err
}

// OperatorGroupPolicy returns the policy of an operator group. Only the operator may read it: it
// may be about other accounts too.
func (t *Tx) OperatorGroupPolicy(group string) (json.RawMessage, error) {
	if !t.isOperator() {
		return nil, refuse("iam:GetGroupPolicy", "", "only the operator reads the policies of operator groups")
	}
	g, err := t.service.Accounts.Group(t.ctx, group)
	return g.Policy, err
}

// LeaveOperatorGroup removes a user from an operator group, and reports whether they were in it.
// Only the operator can.
func (t *Tx) LeaveOperatorGroup(user, group string) (bool, error) {
	e, err := t.find(entity.User.Named(user))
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
