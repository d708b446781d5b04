package policy

import (
	"slices"
	"strings"
)

// Entity is what a request of IAM or STS is about, such as a user or a role.
type Entity struct {
	Accounts  []string // all ways to write the account field of the entity's ARN
	Resources []string // all ways to write the last field of the ARN, such as user/staff/bob

	// OrResource says that Request.Resource is another name for the entity, so a statement may
	// match either of the two.
	OrResource bool
}

// ParseCustomer is like [ParseIdentity], for a policy that a customer gives to an IAM user. Such a
// policy may deny sts:AssumeRole, and its action "*" includes IAM and STS.
func ParseCustomer(doc []byte) (*Policy, error) {
	p := parser{doc: doc, identity: true, customer: true}
	const noBucket = ""
	return p.parse(noBucket)
}

// entityPattern is a resource of a statement that can match an [Entity].
type entityPattern struct{ account, resource pattern }

// addEntity adds the resource arn to s.entities if it can match a user, role or other [Entity] of
// IAM. Only "*" and ARNs of IAM can.
func (s *statement) addEntity(arn string, variables bool) {
	if arn == "*" {
		arn = "arn:aws:iam::*:*"
	}
	f := splitARN(arn)
	if len(f) != arnFields {
		return
	}
	service, region, account, resource := f[2], f[3], f[4], f[5]
	if service == "iam" && Like(region, "") { // entities of IAM have no region, so the pattern must match ""
		s.entities = append(s.entities, entityPattern{compile(account, variables), compile(resource, variables)})
	}
}

// hasResource reports whether one of the statement's resources matches.
func (s *statement) hasResource(r *Request) bool {
	if r.Entity == nil {
		return s.hasBucketOrObject(r)
	}
	if s.hasEntity(r) {
		return true
	}
	return r.Entity.OrResource && s.hasBucketOrObject(r)
}

func (s *statement) hasBucketOrObject(r *Request) bool {
	return slices.ContainsFunc(s.resources, func(p pattern) bool { return p.match(r.Resource, r) })
}

// hasEntity reports whether one of the statement's resources matches a spelling of the ARN of
// r.Entity, both in its account and in its last field.
func (s *statement) hasEntity(r *Request) bool {
	return slices.ContainsFunc(s.entities, func(p entityPattern) bool {
		return slices.ContainsFunc(r.Entity.Accounts, func(a string) bool { return p.account.match(a, r) }) &&
			slices.ContainsFunc(r.Entity.Resources, func(n string) bool { return p.resource.match(n, r) })
	})
}

// namesService reports whether the statement matches an action with a pattern that names the
// action's service. "iam:*" names the service, and "*" does not.
func (s *statement) namesService(action string) bool {
	service, _, _ := strings.Cut(action, ":")
	return slices.ContainsFunc(s.actions, func(p pattern) bool {
		// The first part of the pattern is its text before any wildcard.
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

// view returns the request as the policies of the layer see it. If the layer has a Username, the
// result is a copy of r in which aws:username is that name, and the aws:PrincipalTag keys have no
// value.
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

// PrincipalTag is the prefix of the condition keys for the tags of the caller.
const PrincipalTag = "aws:principaltag/"
