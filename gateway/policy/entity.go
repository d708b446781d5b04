package policy

import (
	"slices"
	"strings"
)

// Entity is what a request of IAM or STS is about, such as a user or a role.
type Entity struct {
	Accounts  []string // the spellings of the account in its ARN
	Resources []string // the spellings of the last field, such as user/staff/bob
	// OrResource says that Request.Resource names the same thing, so that either can match.
	OrResource bool
}

// ParseCustomer is [ParseIdentity] for a policy that a customer gives to an IAM user. It may deny
// sts:AssumeRole, and its action "*" includes IAM and STS.
func ParseCustomer(doc []byte) (*Policy, error) {
	p := parser{doc: doc, identity: true, customer: true}
	return p.parse("")
}

// entityPattern is a resource of a statement that can match an [Entity].
type entityPattern struct{ account, resource pattern }

// addEntity notes a resource, if it can match an Entity.
func (s *statement) addEntity(arn string, variables bool) {
	if arn == "*" {
		arn = "arn:aws:iam::*:*"
	}
	if f := splitARN(arn); len(f) == arnFields && f[2] == "iam" && Like(f[3], "") {
		s.entities = append(s.entities, entityPattern{compile(f[4], variables), compile(f[5], variables)})
	}
}

// hasResource reports whether one of the statement's resources matches.
func (s *statement) hasResource(r *Request) bool {
	if r.Entity == nil {
		return s.hasBucketOrObject(r)
	}
	return s.hasEntity(r) || r.Entity.OrResource && s.hasBucketOrObject(r)
}

func (s *statement) hasBucketOrObject(r *Request) bool {
	return slices.ContainsFunc(s.resources, func(p pattern) bool { return p.match(r.Resource, r) })
}

func (s *statement) hasEntity(r *Request) bool {
	return slices.ContainsFunc(s.entities, func(p entityPattern) bool {
		return slices.ContainsFunc(r.Entity.Accounts, func(a string) bool { return p.account.match(a, r) }) &&
			slices.ContainsFunc(r.Entity.Resources, func(n string) bool { return p.resource.match(n, r) })
	})
}

// namesService reports whether the statement has an action in a pattern that spells out the service
// of the action: "iam:*" does, "*" does not.
func (s *statement) namesService(action string) bool {
	service, _, _ := strings.Cut(action, ":")
	return slices.ContainsFunc(s.actions, func(p pattern) bool {
		return p.match(action, nil) && strings.HasPrefix(p.parts[0].text, service+":")
	})
}

// CustomerDenies reports whether a policy from [ParseCustomer] denies a request.
func (id *Identity) CustomerDenies(r *Request) bool {
	return id != nil && slices.ContainsFunc(id.Layers, func(l Layer) bool {
		return slices.ContainsFunc(l.Policies, func(n Named) bool {
			return n.Policy.customer && n.Policy.Decide(r) == Deny
		})
	})
}

// view returns the request as the policies of the layer see it.
func (l *Layer) view(r *Request) *Request {
	if l.Username == "" {
		return r
	}
	q := *r
	values := r.Condition
	q.Condition = func(key string) []string {
		switch {
		case key == "aws:username":
			return []string{l.Username}
		case strings.HasPrefix(key, PrincipalTag) || values == nil:
			return nil
		}
		return values(key)
	}
	return &q
}

// PrincipalTag begins the condition keys with the tags of the caller.
const PrincipalTag = "aws:principaltag/"
