package policy

import "slices"

// Identity has the policies of a caller, in layers. Each layer must allow a request, and no policy
// may deny it. A bucket policy can allow a request in place of an IAM user's layer. A nil Identity
// allows everything.
type Identity struct{ Layers []Layer }

// Layer has the policies from one source: the account, the IAM user or the temporary key. One of
// them must allow the request.
type Layer struct {
	Of       string // names the source in messages, such as "user bob@example.com"
	Kind     Kind
	Policies []Named
	// Member says that these are the policies of an IAM user. In the buckets of the user's account,
	// a bucket policy that names the user can allow a request even if these policies do not.
	Member bool
	// Boundary says that this layer is the permissions boundary of a user. A bucket policy can
	// allow a request even if this layer does not. A role's trust policy cannot, because the user
	// would escape the boundary by assuming the role.
	Boundary bool
	// Username, if set, replaces the value of aws:username for these policies. They then see no
	// aws:PrincipalTag keys.
	Username string
}

// Kind is the type of a caller's policies, as Amazon's error messages name it.
type Kind uint8

// The kinds.
const (
	IdentityBased       Kind = iota // policies of an account, a user, a role or a group
	SessionPolicy                   // the policy of a temporary key or a key set
	PermissionsBoundary             // the boundary of a user or a role
)

func (k Kind) String() string {
	return [...]string{"identity-based policy", "session policy", "permissions boundary"}[k]
}

// Named is a policy with a name that says where it is attached.
type Named struct {
	Name   string // for messages, such as "group readers"
	Policy *Policy
}

// Reason says which layer and which policy of an Identity caused a decision.
type Reason struct {
	Layer  *Layer
	Policy *Named    // nil if no policy of the layer allows the request
	Denier Statement // the statement of Policy that denies the request, if there is one
}

// Decide returns Deny if a policy denies the request, and Allow if each layer allows it. Otherwise
// some layers do not allow the request. The result is then None if a bucket policy may allow it in
// place of all these layers (see [Layer.Member] and [Layer.Boundary]), and Deny if not.
func (id *Identity) Decide(r *Request) (Decision, Reason) {
	// A layer without a matching statement does not end the loop, because a later layer may have a
	// Deny, which is the better reason to report.
	result := Allow
	why := Reason{}
	for i := range id.Layers {
		l := &id.Layers[i]
		// The layer may see the request with another user name. "by" is the policy of the layer
		// that has decided.
		view := l.view(r)
		d, by := l.decide(view)
		switch {
		case d == Deny:
			return Deny, Reason{l, by, view.Denier()}
		case d == None && !l.yieldsToBucketPolicy(r):
			// The layer does not allow the request, and no bucket policy can make up for that.
			result = Deny
			why = Reason{Layer: l}
		case d == None && result != Deny:
			// The layer does not allow the request, but a bucket policy still may.
			result = None
			why = Reason{Layer: l}
		case result == Allow: // this layer allows the request, as did all before it
			why = Reason{Layer: l, Policy: by}
		}
	}
	return result, why
}

// yieldsToBucketPolicy reports whether a bucket policy may allow r in place of the layer.
func (l *Layer) yieldsToBucketPolicy(r *Request) bool {
	if l.Member {
		return true
	}
	// A request about an entity of IAM, such as a role, must always pass the boundary.
	return l.Boundary && r.Entity == nil
}

// decide evaluates the policies of the layer. It also returns the policy that caused the decision,
// or nil for None.
func (l *Layer) decide(r *Request) (Decision, *Named) {
	result := None
	var by *Named
	for i := range l.Policies {
		p := &l.Policies[i]
		// If the operator has given this policy to an IAM user, it can allow a request of IAM or
		// STS only in statements that name the service, as "iam:*" does and "*" does not.
		r.forS3 = r.Entity != nil && l.Member && !p.Policy.customer
		d := p.Policy.Decide(r)
		r.forS3 = false
		switch d {
		case Deny:
			return Deny, p
		case Allow:
			result = Allow
			by = p
		}
	}
	return result, by
}

// CanAllow reports whether each layer can allow an action on some resource, under some conditions.
func (id *Identity) CanAllow(action string) bool {
	const noUser, noOwner = "", "" // the policies of an identity name no principals
	grants := func(n Named) bool { return n.Policy.Grants(noUser, noOwner, action) }
	neverAllows := func(l Layer) bool { return !slices.ContainsFunc(l.Policies, grants) }
	return id == nil || !slices.ContainsFunc(id.Layers, neverAllows)
}

// With returns the identity with one more layer.
func (id *Identity) With(l Layer) *Identity {
	out := &Identity{}
	if id != nil {
		out.Layers = slices.Clone(id.Layers)
	}
	out.Layers = append(out.Layers, l)
	return out
}

// Narrow returns a copy of the identity in which [Policy.Narrow] has been applied to each policy.
func (id *Identity) Narrow(r *Request) *Identity {
	if id == nil {
		return nil
	}
	out := &Identity{Layers: slices.Clone(id.Layers)}
	for i := range out.Layers {
		l := &out.Layers[i]
		l.Policies = slices.Clone(l.Policies)
		for j := range l.Policies {
			l.Policies[j].Policy = l.Policies[j].Policy.Narrow(l.view(r))
		}
	}
	return out
}

// NeedsRequestTags reports whether one of the identity's policies depends on the tags in the
// request.
func (id *Identity) NeedsRequestTags() bool {
	return id != nil && slices.ContainsFunc(id.Layers, func(l Layer) bool {
		return slices.ContainsFunc(l.Policies, func(n Named) bool { return n.Policy.NeedsRequestTags() })
	})
}
