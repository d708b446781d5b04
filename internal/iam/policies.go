package iam

import (
	"cmp"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// managedPolicy returns a managed policy. If the policy cannot be found, it returns a placeholder
// with the error. A method can then authorize with the placeholder first, so that an unauthorized
// caller does not learn whether the policy exists.
func (t *Tx) managedPolicy(r entity.Ref) (*entity.Entity, error) {
	r.Kind = entity.Policy
	e, err := t.find(r)
	if err != nil {
		return t.placeholder(r), err
	}
	if e == nil {
		return t.placeholder(r), errMissing(r)
	}
	return e, nil
}

// Attach gives a managed policy to a user, role or group, unless it is attached already. The
// caller's policies see the policy's ARN as iam:PolicyARN, so they can limit which policies the
// caller may attach.
func (t *Tx) Attach(to, policy entity.Ref) error {
	// Report a missing policy only if the caller is authorized. Until then, p is a placeholder.
	p, missing := t.managedPolicy(policy)
	e, err := t.edit(question{action: "Attach" + to.Kind.Noun() + "Policy", policy: p}, to, identityKinds...)
	err = cmp.Or(err, missing)
	if err != nil || slices.Contains(e.Attached, p.ID) {
		return err
	}
	if len(e.Attached) >= MaxAttached {
		return fault.New(fault.TooLarge, "a %s can have %d attached policies", e.Kind, MaxAttached)
	}
	e.Attached = append(e.Attached, p.ID)
	return nil
}

// Detach takes a managed policy from a user, role or group. It returns fault.NotFound if the policy
// is not attached.
func (t *Tx) Detach(from, policy entity.Ref) error {
	// Report a missing policy only if the caller is authorized. Until then, p is a placeholder.
	p, missing := t.managedPolicy(policy)
	e, err := t.edit(question{action: "Detach" + from.Kind.Noun() + "Policy", policy: p}, from, identityKinds...)
	err = cmp.Or(err, missing)
	if err != nil {
		return err
	}
	if !slices.Contains(e.Attached, p.ID) {
		return fault.New(fault.NotFound, "policy %s is not attached to %s %s", p.Name, e.Kind, e.Name)
	}
	e.Attached = without(e.Attached, p.ID)
	return nil
}

// without returns a new list without an item, nil if nothing is left.
func without[T comparable](list []T, item T) (rest []T) {
	for _, other := range list {
		if other != item {
			rest = append(rest, other)
		}
	}
	return rest
}

// SetBoundary limits a user or role to what a managed policy allows. The boundary itself allows
// nothing.
func (t *Tx) SetBoundary(of, policy entity.Ref) error {
	// Report a missing policy only if the caller is authorized. Until then, p is a placeholder.
	p, missing := t.managedPolicy(policy)
	e, err := t.edit(question{action: "Put" + of.Kind.Noun() + "PermissionsBoundary", boundary: p}, of, principals...)
	err = cmp.Or(err, missing)
	if err == nil {
		e.Boundary = p.ID
	}
	return err
}

// DeleteBoundary removes the boundary of a user or role.
func (t *Tx) DeleteBoundary(of entity.Ref) error {
	e, err := t.edit(question{action: "Delete" + of.Kind.Noun() + "PermissionsBoundary"}, of, principals...)
	if err == nil {
		e.Boundary = 0
	}
	return err
}

// PutInline adds or replaces an inline policy of a user, role or group. All inline policies of an
// identity are stored in its record, so one size limit applies to them together.
func (t *Tx) PutInline(of entity.Ref, name string, d entity.Document) error {
	e, err := t.edit(question{action: "Put" + of.Kind.Noun() + "Policy"}, of, identityKinds...)
	if err != nil {
		return err
	}
	if err := CheckName(entity.Policy, name); err != nil {
		return err
	}
	d, err = CheckDocument(d)
	if err != nil {
		return err
	}
	old, _ := InlineOf(e, name) // zero if there is no policy to replace
	all := append(without(e.Inline, old), entity.Inline{Name: name, Document: d})
	size := 0
	for _, p := range all {
		size += len(p.Text)
	}
	if size > MaxPolicyBytes {
		return fault.New(fault.TooLarge, "the inline policies of a %s can have %d bytes together", e.Kind,
			MaxPolicyBytes)
	}
	slices.SortFunc(all, func(a, b entity.Inline) int { return cmp.Compare(a.Name, b.Name) })
	e.Inline = all
	return nil
}

// InlineOf returns an inline policy, or fault.NotFound.
func InlineOf(e *entity.Entity, name string) (entity.Inline, error) {
	for _, p := range e.Inline {
		if strings.EqualFold(p.Name, name) {
			return p, nil
		}
	}
	return entity.Inline{}, fault.New(fault.NotFound, "the %s policy with name %.256s cannot be found", e.Kind, name)
}

// DeleteInline removes an inline policy.
func (t *Tx) DeleteInline(of entity.Ref, name string) error {
	e, err := t.edit(question{action: "Delete" + of.Kind.Noun() + "Policy"}, of, identityKinds...)
	if err != nil {
		return err
	}
	// If the policy is missing, old is zero, and nothing is removed.
	old, err := InlineOf(e, name)
	e.Inline = without(e.Inline, old)
	return err
}

// Join adds a user to a group, unless they are in it.
func (t *Tx) Join(user, group string) error {
	u, g, err := t.userAndGroup("AddUserToGroup", user, group)
	if err != nil || slices.Contains(u.Groups, g.ID) {
		return err
	}
	if len(u.Groups) >= MaxGroupsOfUser {
		return fault.New(fault.TooLarge, "a user can be in %d groups", MaxGroupsOfUser)
	}
	u.Groups = append(u.Groups, g.ID)
	return nil
}

// Leave removes a user from a group, if they are in it.
func (t *Tx) Leave(user, group string) error {
	u, g, err := t.userAndGroup("RemoveUserFromGroup", user, group)
	if err == nil {
		u.Groups = without(u.Groups, g.ID)
	}
	return err
}

// userAndGroup returns a user and a group for a change of membership. As in IAM, the action is
// authorized on the group alone. An empty user name does not mean the caller here, because the root
// user can be in no group.
func (t *Tx) userAndGroup(action, user, group string) (u, g *entity.Entity, err error) {
	g, err = t.edit(question{action: action}, entity.Group.Named(group), entity.Group)
	if err != nil {
		return nil, nil, err
	}
	u, err = t.find(entity.User.Named(user))
	if err != nil {
		return nil, nil, err
	}
	if u == nil || user == "" {
		return nil, nil, errMissing(entity.User.Named(user))
	}
	return u, g, nil
}

// AddVersion adds a version to a managed policy.
func (t *Tx) AddVersion(policy entity.Ref, d entity.Document, asDefault bool) (entity.Version, error) {
	e, err := t.edit(question{action: "CreatePolicyVersion"}, policy, entity.Policy)
	if err != nil {
		return entity.Version{}, err
	}
	return t.addVersion(&e.Versions, d, asDefault)
}

// addVersion adds a version with a number that the policy has never had, so that a request about a
// deleted version cannot reach a new one.
func (t *Tx) addVersion(to *entity.Versions, d entity.Document, asDefault bool) (v entity.Version, err error) {
	d, err = CheckDocument(d)
	if err != nil {
		return v, err
	}
	if len(to.All) >= MaxVersions {
		return v, fault.New(fault.TooLarge, "a managed policy can have %d versions: delete one first", MaxVersions)
	}
	to.Last++
	v = entity.Version{Number: to.Last, Created: t.now(), Document: d}
	to.All = append(to.All, v)
	if asDefault {
		to.Default = v.Number
	}
	return v, nil
}

// PutPolicy makes a managed policy, or replaces its default version if the document differs. It is
// for APIs that know no versions. It keeps no old version, because these APIs could not delete one
// when the policy reaches [MaxVersions].
func (t *Tx) PutPolicy(name string, d entity.Document) error {
	r := entity.Policy.Named(name)
	if e, err := t.find(r); e == nil && err == nil {
		_, err = t.Create(New{Kind: r.Kind, Name: name, Document: d})
		return err
	}
	e, err := t.edit(question{action: "CreatePolicyVersion"}, r, entity.Policy)
	if err != nil {
		return err
	}
	d, err = CheckDocument(d)
	if err != nil || d == e.Versions.Current().Document {
		return err
	}
	// The new version replaces the current one.
	e.Versions.All = without(e.Versions.All, e.Versions.Current())
	const asDefault = true
	_, err = t.addVersion(&e.Versions, d, asDefault)
	return err
}

// VersionOf returns a version of a managed policy, or fault.NotFound.
func VersionOf(e *entity.Entity, number int) (entity.Version, error) {
	v, ok := e.Versions.Find(number)
	if !ok {
		return v, fault.New(fault.NotFound, "policy %s has no version v%d", e.Name, number)
	}
	return v, nil
}

// SetDefaultVersion chooses the version of a managed policy that is in effect.
func (t *Tx) SetDefaultVersion(policy entity.Ref, number int) error {
	e, err := t.edit(question{action: "SetDefaultPolicyVersion"}, policy, entity.Policy)
	if err != nil {
		return err
	}
	_, err = VersionOf(e, number)
	if err == nil {
		e.Versions.Default = number
	}
	return err
}

// DeleteVersion removes a version other than the default.
func (t *Tx) DeleteVersion(policy entity.Ref, number int) error {
	e, err := t.edit(question{action: "DeletePolicyVersion"}, policy, entity.Policy)
	if err != nil {
		return err
	}
	if number == e.Versions.Default {
		return fault.New(fault.NotEmpty, "cannot delete the default version of a policy")
	}
	// If the version is missing, v is zero, and nothing is removed.
	v, err := VersionOf(e, number)
	e.Versions.All = without(e.Versions.All, v)
	return err
}
