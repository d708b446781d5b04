package iam

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

// This file decides who may do something in an account. [Session.admit] applies rules 1 to 3 once,
// and [Tx.authorize] applies the others for each step. The operator has no credential here, and
// passes all rules. operator.go says what an administrator may do in other accounts.
//
//  1. A stale credential, which the gateway has cached and could not read again, manages nothing.
//
//     Why: while the name server is unreachable, a gateway accepts the keys that it knows, also
//     revoked ones. Such a key must not make another key that lasts.
//
//  2. An access key with a policy of its own manages nothing, and reads nothing here.
//
//     Why: it could make a key without that policy.
//
//  3. A temporary key manages the account only as a role, or after single sign-on.
//
//     Why: other temporary keys have the rights of their user for some hours. They must not turn
//     these hours into a permanent key.
//
//  4. Only the root user reaches the root user's keys, whatever policies say.
//
//     Why: the account's policies do not bind the root user. A user with iam:* would escape every
//     Deny and their boundary with such a key.
//
//  5. A key that expires and an application key may only read, except in a system account. The same
//     holds for the sessions of roles that such a key has assumed.
//
//     Why: a key that it made would go on working after its own expiry or revocation.
//
//  6. The caller's policies must allow the action. The operator's policies for the root user are
//     one layer of them, for all users of the account.
//
//     Why for all: otherwise a restricted customer would make a user who has more rights.
//
//  7. The policies are asked before the caller hears that an entity is missing.
//
//     Why: the difference between "denied" and "not found" would list the names in an account to
//     somebody who may not list them.

// refusal is the cause that this package wraps in a fault.Denied. [Session.Do] takes the action and
// the ARN from it for the audit log.
type refusal struct{ action, arn, text string }

func (r *refusal) Error() string { return r.text }

// refuse returns fault.Denied with a formatted text. action and arn go into the audit log, and arn
// is "" if the refusal is about no single entity.
func refuse(action, arn, format string, args ...any) error {
	return fault.Wrap(fault.Denied, &refusal{action, arn, fmt.Sprintf(format, args...)}, "")
}

// self returns the id of the caller. The operator acts as the root user.
func (s *Session) self() entity.ID {
	if c := s.caller.Credential; c != nil {
		return cmp.Or(entity.ID(c.Member), s.account)
	}
	return s.account
}

// admit refuses the callers who may not manage the account at all, whatever their policies say
// (rules 1 to 3 at the top of this file).
func (s *Session) admit(settings Settings) error {
	switch c := s.caller.Credential; {
	case c == nil: // the operator or an administrator
		const wholeAccount = 0
		return s.permit(adminpolicy.GetAccount, wholeAccount)
	// The key may have been revoked, because its record cannot be read at the moment.
	case c.Stale:
		return fault.New(fault.Unavailable, "the access key cannot be checked at the moment: try again")
	case settings.Off && !s.isOperator():
		return refuse("iam:*", "", "the operator has turned self-service off: ask them for users and keys")
	case c.Restricted:
		return refuse("iam:*", "", "an access key with a policy of its own cannot manage users and keys")
	case isTemporaryKeyOfUser(c):
		return refuse("iam:*", "", "temporary keys of a user cannot manage users and keys: use a permanent key or a "+
			"role")
	}
	return nil
}

// isTemporaryKeyOfUser reports whether c is a temporary key that comes neither from single sign-on
// nor from assuming a role.
func isTemporaryKeyOfUser(c *s3.Credential) bool {
	isRole := c.Profile != nil && c.Profile.Role
	return c.Temporary && !c.SignedIn && !isRole
}

// OnlyReads reports whether the caller's key may read its account but not change it. That holds for
// a key that expires and for an application key, because either could make a key that outlasts it.
func (s *Session) OnlyReads() bool {
	c := s.caller.Credential
	if c == nil {
		return false
	}
	limited := c.Expiring || c.Application
	return limited && !s.isOperator()
}

// question is what a caller wants to do to an entity: an action, and the values for the condition
// keys of policies.
type question struct {
	action   string         // without the prefix "iam:"
	policy   *entity.Entity // the value of iam:PolicyARN
	boundary *entity.Entity // the value of iam:PermissionsBoundary; if nil, the entity's own boundary is used
	tags     []entity.Tag   // the values of aws:RequestTag and aws:TagKeys
	lifetime []string       // a new access key's lifetime in seconds, the value of miniopolicy.LifetimeKey
	ownKey   bool           // the action is about application keys, so entity.Details.OwnKeys can allow it
}

// reads reports whether the action only reads, and changes nothing.
func (q *question) reads() bool {
	return strings.HasPrefix(q.action, "Get") || strings.HasPrefix(q.action, "List")
}

// authorize returns fault.Denied unless the caller may do the action of q to the entity e. It also
// records an action that changes something, so that the audit log names every such action.
func (t *Tx) authorize(q question, e *entity.Entity) error {
	action := "iam:" + q.action

	// The operator and administrators have no credential here, and skip these checks.
	if c := t.caller.Credential; c != nil {
		if e.IsRoot() && t.self() != e.ID {
			return refuse(action, e.ARN(), "only the root user of the account manages the keys of the root user")
		}
		if t.OnlyReads() && !q.reads() {
			return refuse(action, e.ARN(), "an application key, or a key that expires, cannot change users and keys")
		}
		if err := t.askPolicies(q, e); err != nil {
			return err
		}
	}
	if q.reads() {
		return nil
	}

	// To change something, an administrator needs the management action that matches the IAM
	// action.
	if err := t.permit(adminActionOf(q.action), e.ID); err != nil {
		return err
	}
	if !slices.Contains(t.actions, action) {
		t.actions = append(t.actions, action)
	}
	return nil
}

// maxWork bounds the computation that evaluating the caller's policies may take in one transaction,
// in the unit of policy.Request.Work. Customers write the policies, and one call can evaluate them
// for thousands of entities.
const maxWork = 64 << 20

// askPolicies returns fault.Denied unless the caller's policies allow the action. A user with
// OwnKeys needs no Allow for their own application keys, because these keys never have more rights
// than the user. A Deny still counts.
func (t *Tx) askPolicies(q question, e *entity.Entity) (err error) {
	identity := t.caller.Credential.Identity
	if identity == nil { // a root user whom the operator does not restrict
		return nil
	}
	// Fail if the entity's boundary cannot be read. If it looked like no boundary, a Deny that
	// depends on the boundary would not apply.
	if q.boundary == nil && e.Boundary != 0 {
		q.boundary, err = t.store.ByID(t.ctx, e.Boundary)
		if q.boundary == nil {
			return cmp.Or(err, errBusy)
		}
	}
	r := request("iam:"+q.action, e, func(key string) []string { return q.values(key, e, t.caller.Condition) })
	// t.work adds up what evaluating the caller's policies has cost in this transaction.
	r.Work = &t.work
	if t.work.Load() > maxWork {
		return fault.New(fault.TooLarge, "your policies take too long for this request")
	}
	decision, why := identity.Decide(r)
	if decision == policy.Allow {
		return nil
	}
	managesOwnKeys := q.ownKey && e.OwnKeys && e.ID == t.self()
	if decision == policy.None && managesOwnKeys {
		return nil
	}

	// Refuse, and tell the caller whose policies are the reason.
	reason := "no policy of " + why.Layer.Of + " allows it"
	if why.Policy != nil {
		reason = "a policy of " + why.Layer.Of + " denies it"
	}
	return refuse(r.Action, e.ARN(), "you are not authorized to perform: %s on resource: %s, because %s", r.Action,
		e.ARN(), reason)
}

// request returns the policy request for an action on an entity. It has all spellings of the
// entity's ARN, so that a Deny applies whichever spelling it uses.
func request(action string, e *entity.Entity, condition func(string) []string) *policy.Request {
	return &policy.Request{Action: action, Condition: condition,
		Entity: &policy.Entity{Accounts: entity.Accounts(e.Owner), Resources: e.Resources()}}
}

// values returns the values of a condition key. It asks other for the keys that are not about the
// question or the entity.
func (q *question) values(key string, e *entity.Entity, other func(string) []string) (values []string) {
	switch family, name, _ := strings.Cut(key, "/"); family {
	case miniopolicy.LifetimeKey:
		return q.lifetime
	case "iam:policyarn":
		return arnsOf(q.policy)
	case "iam:permissionsboundary":
		return arnsOf(q.boundary)
	case "aws:resourceaccount":
		return entity.Accounts(e.Owner)[:1] // the first spelling is the account's id
	case "aws:resourcetag", "iam:resourcetag":
		return tagValue(e.Tags, name)
	case "aws:requesttag":
		return tagValue(q.tags, name)
	case "aws:tagkeys":
		for _, tag := range q.tags {
			values = append(values, tag.Key)
		}
		return values
	}
	return other(key)
}

func arnsOf(e *entity.Entity) []string {
	if e == nil {
		return nil
	}
	return e.ARNs()
}

func tagValue(tags []entity.Tag, key string) []string {
	if at := indexOfTag(tags, key); at >= 0 {
		return []string{tags[at].Value}
	}
	return nil
}

// open finds an entity and checks that the caller may do the action to it. A caller without the
// right does not learn whether the entity exists.
func (t *Tx) open(q question, r entity.Ref) (*entity.Entity, error) {
	e, err := t.find(r)
	if err != nil {
		return nil, err
	}
	if err := t.authorize(q, cmp.Or(e, t.placeholder(r))); err != nil {
		return nil, err
	}
	if e == nil {
		return nil, errMissing(r)
	}
	return e, nil
}

// edit finds an entity and authorizes a change of it, like [Tx.open]. It is for all changes except
// those of keys. The entity must be of one of the kinds, and r must have a name. An empty name
// would mean the caller, and let the root user give themselves a policy or delete themselves.
func (t *Tx) edit(q question, r entity.Ref, kinds ...entity.Kind) (*entity.Entity, error) {
	switch {
	case !slices.Contains(kinds, r.Kind):
		return nil, fault.New(fault.Invalid, "%s is not possible", q.action)
	case r.Name == "":
		return nil, fault.New(fault.Invalid, "the name of the %s is missing", r.Kind)
	case r.BuiltIn:
		return nil, refuse("iam:"+q.action, t.placeholder(r).ARN(), "built-in policies cannot be changed")
	}
	return t.open(q, r)
}

// placeholder stands for an entity that does not exist, so that policies can be asked about it. Its
// id is neither the caller's nor the root user's. Its name is truncated, because nothing has
// checked the name and it goes into the audit log.
func (t *Tx) placeholder(r entity.Ref) *entity.Entity {
	const noID, longest = ^entity.ID(0), 256
	e := &entity.Entity{ID: noID, Owner: t.account,
		Details: entity.Details{Kind: r.Kind, Name: r.Name[:min(len(r.Name), longest)], Path: "/"}}
	if r.BuiltIn {
		e.Owner = 0 // a built-in policy belongs to no account
	}
	return e
}
