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
	Condition  func(key string) []string // the condition keys of the request
}

// Target is what an action is about. The zero value is the whole store.
type Target struct {
	Account entity.ID // the account itself, or the one that has the user or the bucket; 0 = none
	User    []string  // of a user or role: the spellings of the last field of the ARN
	Bucket  string
	// Administrator says that the account or the user is an administrator, or belongs to one.
	Administrator bool
}

// IsAdministrator reports whether a credential may do any of the actions (rule 1).
func IsAdministrator(c *s3.Credential) bool { return c.System || c.AdminRoles != nil }

// IsUnlimited reports whether a credential may do everything, so that nobody needs to ask.
func IsUnlimited(c *s3.Credential) bool { return c.System && c.Identity == nil && c.AdminRoles == nil }

// May reports whether [Caller.Check] refuses nothing.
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
	// An import needs the rights of S3 too, and those already decide about the bucket.
	if !a.Changes() || a == ImportObjects || !c.concernsAdministrator(t) {
		return nil
	}
	if reason := c.refuses(ManageAdministrators, t); reason != "" {
		return refuse(ManageAdministrators, reason+", and this change concerns an administrator")
	}
	return nil
}

// CheckOne is [Caller.Check] for a request that needs one of several actions. Its refusal names
// them all, because nobody has looked at the request yet.
func (c Caller) CheckOne(actions []Action, t Target) error {
	if slices.ContainsFunc(actions, func(a Action) bool { return c.May(a, t) }) {
		return nil
	}
	err := c.Check(actions[0], t)
	if r, ok := errors.AsType[*Refusal](err); ok && r.Action == actions[0] && len(actions) <= maxNamed {
		r.Others = actions[1:]
	}
	return err
}

// maxNamed bounds the actions that a refusal names.
const maxNamed = 5

// concernsAdministrator also counts the caller's own account. A person from single sign-on is a
// user there, whom the account's policy limits.
func (c Caller) concernsAdministrator(t Target) bool {
	return t.Administrator || t.Account == entity.ID(c.Credential.UserID)
}

// refuses returns the reason why the roles or the policies of the caller refuse an action, or "".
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
	// Only the policies of a user in an account can be silent. That user has a role, which speaks
	// in their place.
	decision, why := c.Credential.Identity.Decide(request)
	switch {
	case decision != policy.Deny:
		return ""
	case why.Policy != nil:
		return fmt.Sprintf("%s in the policy of %s denies it", why.Denier, why.Policy.Name)
	}
	return "no policy of " + why.Layer.Of + " allows it"
}

// request returns the question to the policies. The ARN of an account also stands for its users and
// its buckets.
func (t Target) request(a Action, condition func(string) []string) *policy.Request {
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
	Others []Action // that could have allowed the request, and that are refused too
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
