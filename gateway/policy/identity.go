package policy

import "slices"

// Identity has the policies of a caller, in layers. Each layer must allow a request, and no policy
// may deny it. For the layer of an IAM user, a bucket policy can allow it instead. A nil Identity
// allows everything.
type Identity struct{ Layers []Layer }

// Layer has the policies from one source: the account, the IAM user or the temporary key. One of
// them must allow the request.
type Layer struct {
	Of       string // the source, for people: "user bob@example.com"
	Kind     Kind
	Policies []Named
	// Member says that these are the policies of an IAM user. In the buckets of their account, a
	// bucket policy that names them can allow a request in place of these policies.
	Member bool
	// Boundary says that this is the permissions boundary of a user. A bucket policy can stand in
	// for it too, but a trust policy cannot: the role would lead out of the boundary.
	Boundary bool
	// Username, if set, is the value of aws:username for these policies, and they see no tags of
	// the caller.
	Username string
}

// Kind is a type of a caller's policies, as Amazon tells them apart in its errors.
type Kind uint8

// The kinds.
const (
	IdentityBased       Kind = iota // of an account, a user, a role or their groups
	SessionPolicy                   // of a temporary key or a key set
	PermissionsBoundary             // of a user or a role
)

func (k Kind) String() string {
	return [...]string{"identity-based policy", "session policy", "permissions boundary"}[k]
}

// Named is a policy with the name of its place.
type Named struct {
	Name   string // for people: "group readers"
	Policy *Policy
}

// Reason says what made a decision of an Identity.
type Reason struct {
	Layer  *Layer
	Policy *Named    // nil: no policy of the layer allows the request
	Denier Statement // of Policy, if that denies the request
}

// Decide returns Deny or Allow, or None when only the layer of an IAM user is silent. Then a bucket
// policy may still allow the request.
func (id *Identity) Decide(r *Request) (Decision, Reason) {
	result := Allow
	why := Reason{}
	for i := range id.Layers {
		l := &id.Layers[i]
		view := l.view(r)
		d, by := l.decide(view)
		switch {
		case d == Deny:
			return Deny, Reason{l, by, view.Denier()}
		case d == None && !l.Member && (!l.Boundary || r.Entity != nil):
			result = Deny
			why = Reason{Layer: l}
		case d == None && result != Deny:
			result = None
			why = Reason{Layer: l}
		case result == Allow:
			why = Reason{Layer: l, Policy: by}
		}
	}
	return result, why
}

func (l *Layer) decide(r *Request) (Decision, *Named) {
	result := None
	by := (*Named)(nil)
	for i := range l.Policies {
		p := &l.Policies[i]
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
	grants := func(n Named) bool { return n.Policy.Grants("", "", action) }
	isSilent := func(l Layer) bool { return !slices.ContainsFunc(l.Policies, grants) }
	return id == nil || !slices.ContainsFunc(id.Layers, isSilent)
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

// Narrow is [Policy.Narrow] for all policies.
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

// NeedsRequestTags is [Policy.NeedsRequestTags] for all policies.
func (id *Identity) NeedsRequestTags() bool {
	return id != nil && slices.ContainsFunc(id.Layers, func(l Layer) bool {
		return slices.ContainsFunc(l.Policies, func(n Named) bool { return n.Policy.NeedsRequestTags() })
	})
}
