package adminpolicy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Caller is the sender of a signed request.
type Caller struct {
	Credential *s3.Credential
	Condition  func(key string) []string // returns the request's values for a condition key
}

// Target is what an action is about. The zero value is the whole store.
type Target struct {
	Account entity.ID // the account itself, or the account that has the user or the bucket; 0 for no account
	User    []string  // for a user or role, all spellings of the last field of its ARN, such as "user/ann"
	Bucket  string
	// Administrator says that the target is an administrator, or belongs to one.
	Administrator bool
}

// IsAdministrator reports whether a credential belongs to a system account, or to somebody with an
// administrator's role. No other credential may do any action of this package.
func IsAdministrator(c *s3.Credential) bool { return c.System || c.AdminRoles != nil }

// IsUnlimited reports whether a credential may do everything, so that no action needs a check.
func IsUnlimited(c *s3.Credential) bool { return c.System && c.Identity == nil && c.AdminRoles == nil }

// May reports whether the caller may do an action. [Caller.Check] also says why not.
func (c Caller) May(a Action, t Target) bool { return c.Check(a, t) == nil }

// Check returns nil if the caller may do an action. Otherwise it returns fault.Denied, which wraps
// a [*Refusal].
func (c Caller) Check(a Action, t Target) error {
	if !IsAdministrator(c.Credential) {
		return refuse(a, "the caller is no administrator")
	}
	if reason := c.refuses(a, t); reason != "" {
		return refuse(a, reason)
	}
	// Only a change that concerns an administrator also needs ManageAdministrators. ImportObjects
	// is exempt, because an import also needs the S3 rights for the bucket, and these rights
	// already decide about it.
	if !a.Changes() || a == ImportObjects || !c.concernsAdministrator(t) {
		return nil
	}
	if reason := c.refuses(ManageAdministrators, t); reason != "" {
		return refuse(ManageAdministrators, reason+", and this change concerns an administrator")
	}
	return nil
}

// CheckOne returns nil if the caller may do at least one of the actions. It is for a request that
// has not been parsed yet, so that it is unknown which action applies. Its refusal therefore names
// all actions, unless there are more than maxNamed.
func (c Caller) CheckOne(actions []Action, t Target) error {
	if slices.ContainsFunc(actions, func(a Action) bool { return c.May(a, t) }) {
		return nil
	}
	// No action is allowed. Take the refusal of the first action, and add the other actions to that
	// refusal.
	err := c.Check(actions[0], t)
	if r, ok := errors.AsType[*Refusal](err); ok && r.Action == actions[0] && len(actions) <= maxNamed {
		r.Others = actions[1:]
	}
	return err
}

// maxNamed bounds the number of actions that a refusal names.
const maxNamed = 5

// concernsAdministrator reports whether the target is an administrator, or is in the caller's own
// account. The caller's account counts because an administrator from single sign-on is a user in
// it, and could otherwise lift the policy of the account that limits them.
func (c Caller) concernsAdministrator(t Target) bool {
	return t.Administrator || t.Account == entity.ID(c.Credential.UserID)
}

// refuses returns the reason why the roles or the policies of the caller refuse an action, or "" if
// they allow it.
func (c Caller) refuses(a Action, t Target) string {
	request := t.request(a, c.Condition)
	if roles := c.Credential.AdminRoles; roles != nil {
		decision, _ := (&policy.Identity{Layers: []policy.Layer{*roles}}).Decide(request)
		if decision != policy.Allow {
			return "it is no part of " + roles.Of
		}
	}
	if c.Credential.Identity == nil {
		return ""
	}
	// Only the decision Deny refuses here. For a system account, the decision is always Allow or
	// Deny. For a user in an account it may be neither, and then the user's role as an
	// administrator is enough.
	decision, why := c.Credential.Identity.Decide(request)
	switch {
	case decision != policy.Deny:
		return ""
	case why.Policy != nil: // a statement denies it
		return fmt.Sprintf("%s in the policy of %s denies it", why.Denier, why.Policy.Name)
	}
	return "no policy of " + why.Layer.Of + " allows it"
}

// request returns the policy request for an action on the target. The ARN of an account also
// matches the account's users and buckets.
func (t Target) request(a Action, condition func(string) []string) *policy.Request {
	// A statement may name the target either as this entity or as the request's bucket.
	about := &policy.Entity{OrResource: true}
	if t.Account != 0 {
		about.Accounts = []string{t.Account.String(), entity.Number(t.Account)}
		about.Resources = append([]string{"root"}, t.User...)
	}
	return &policy.Request{Action: string(a), Resource: t.Bucket, Entity: about, Condition: condition}
}

// Refusal says which action an administrator lacks.
type Refusal struct {
	Action Action
	Reason string
	Others []Action // other actions that could have allowed the request, and that are refused too
}

func (r *Refusal) Error() string {
	text := fmt.Sprintf("you are not authorized to perform %s, because %s", r.Action, r.Reason)
	if len(r.Others) == 0 {
		return text
	}
	var names []string
	for _, a := range r.Others {
		names = append(names, string(a))
	}
	return text + ". You also lack the other actions of this request: " + strings.Join(names, ", ")
}

func refuse(a Action, reason string) error {
	return fault.Wrap(fault.Denied, &Refusal{Action: a, Reason: reason}, "")
}
