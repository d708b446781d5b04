package iam

import (
	"cmp"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// New describes a new entity.
type New struct {
	Kind        entity.Kind
	Name        string // ignored for an identity provider, whose name comes from its URL
	Path        string // "" means "/"
	Description string
	Tags        []entity.Tag
	Boundary    entity.Ref      // the permissions boundary of a user or role; zero for no boundary
	Document    entity.Document // the text of a policy, or the trust policy of a role
	Seconds     int             // the longest session of a role; 0 means an hour
	Issuer      entity.Issuer   // the URL, client ids and thumbprints of an identity provider
}

var (
	principals    = []entity.Kind{entity.User, entity.Role}
	identityKinds = []entity.Kind{entity.User, entity.Role, entity.Group}
	taggable      = []entity.Kind{entity.User, entity.Role, entity.Policy, entity.IdentityProvider}
)

// Create makes an entity. A user has no keys and no rights at first. Create authorizes the caller
// before it checks that the name is free and the limit not reached, because those errors reveal
// something about the account.
func (t *Tx) Create(n New) (_ *entity.Entity, err error) {
	d := entity.Details{Kind: n.Kind, Name: n.Name, Path: cmp.Or(n.Path, "/"), Description: n.Description, Tags: n.Tags}
	switch n.Kind {
	case entity.Role:
		d.Trust.Seconds = cmp.Or(n.Seconds, minSession)
	case entity.Policy:
		// A condition on iam:PolicyARN would read a * in the path as a wildcard.
		if strings.Contains(d.Path, "*") {
			return nil, fault.New(fault.Invalid, "the path of a policy must not contain *")
		}
	case entity.IdentityProvider:
		d.Name = entity.IssuerName(n.Issuer.URL)
		d.Path = "/"
		d.Issuer = n.Issuer
		// Only the operator's providers may be local. A customer must not make gateways send
		// requests to private addresses.
		d.Issuer.Local = t.isOperator()
	}
	if err := checkDetails(&d); err != nil {
		return nil, err
	}
	d.Boundary, err = t.authorizeNew(&d, n.Boundary)
	if err != nil {
		return nil, err
	}
	if err := t.checkFree(n.Kind.Named(d.Name)); err != nil {
		return nil, err
	}
	count, limit, err := t.Usage(n.Kind)
	if err != nil {
		return nil, err
	}
	if count >= limit {
		return nil, fault.New(fault.TooLarge,
			"the account has reached its limit of %d for the kind %s: delete one, or ask the operator", limit, n.Kind)
	}

	// Check and add the document of a role or policy.
	switch n.Kind {
	case entity.Role:
		d.Trust.Text, d.Trust.Principals, err = t.checkTrust(n.Document.Text, nil)
	case entity.Policy:
		const asDefault = true
		_, err = t.addVersion(&d.Versions, n.Document, asDefault)
	}
	if err != nil {
		return nil, err
	}
	return t.store.Add(d), nil
}

// authorizeNew authorizes the creation of an entity, and returns the id of its permissions
// boundary, or 0. The caller's policies see the entity as it will be, so they can demand a path or
// a boundary. An entity with tags also needs the action for tagging, because conditions depend on
// tags.
func (t *Tx) authorizeNew(d *entity.Details, boundary entity.Ref) (id entity.ID, err error) {
	q := question{action: "Create" + d.Kind.Noun(), tags: d.Tags}
	future := t.placeholder(entity.Ref{})
	future.Details = *d
	// A missing boundary is reported last, so that only an authorized caller learns of it.
	var missing error
	if boundary != (entity.Ref{}) && d.Kind.IsPrincipal() {
		// If the policy is missing, q.boundary gets a placeholder, so it is never nil.
		q.boundary, missing = t.managedPolicy(boundary)
		id = q.boundary.ID
	}
	err = t.authorize(q, future)
	if err == nil && len(d.Tags) > 0 {
		q.action = "Tag" + d.Kind.Noun()
		err = t.authorize(q, future)
	}

	// A policy with the name of a built-in policy hides the built-in one from [Tx.PolicyNamed], and
	// so changes the rights that the rules of single sign-on give. Whoever makes such a policy
	// therefore needs the right to change the built-in one.
	hidden, _ := t.findInAnyCase(entity.Ref{Name: d.Name, BuiltIn: true})
	if err == nil && hidden != nil && d.Kind == entity.Policy {
		err = t.authorize(question{action: "CreatePolicyVersion"}, hidden)
	}
	return id, cmp.Or(err, missing)
}

// checkFree returns fault.Exists if a name is taken. The root user's e-mail address counts as
// taken, because it is the root user's aws:username. A user with that name would match the
// conditions that are meant for the root user.
func (t *Tx) checkFree(r entity.Ref) error {
	e, err := t.findInAnyCase(r)
	isNameOfRoot := r.Kind == entity.User && strings.EqualFold(r.Name, t.store.Root().Name)
	if e != nil || isNameOfRoot {
		return fault.New(fault.Exists, "a %s with name %s already exists", r.Kind, r.Name)
	}
	return err
}

// change applies f to a copy of the entity's details, and gives the result to e if it is valid.
func change(e *entity.Entity, f func(*entity.Details)) error {
	d := e.Details
	f(&d)
	if err := checkDetails(&d); err != nil {
		return err
	}
	e.Details = d
	return nil
}

// Rename gives a user or group another name or path. An empty name or path stays as it is. The
// caller needs the right for both the old and the new ARN. Otherwise they could move a user to a
// path to which other policies give more rights.
func (t *Tx) Rename(r entity.Ref, name, path string) error {
	q := question{action: "Update" + r.Kind.Noun()}
	e, err := t.edit(q, r, entity.User, entity.Group)
	if err != nil {
		return err
	}
	if e.Provided {
		return fault.New(fault.MethodNotAllowed, "the operator has named user %s, so it cannot be renamed", e.Name)
	}
	if e.Locked && !t.isOperator() {
		return errLocked("user " + e.Name)
	}
	next := *e
	next.Name = cmp.Or(name, e.Name)
	next.Path = cmp.Or(path, e.Path)
	if err := checkDetails(&next.Details); err != nil {
		return err
	}
	if err := t.authorize(q, &next); err != nil {
		return err
	}
	if !strings.EqualFold(next.Name, e.Name) {
		if err := t.checkFree(next.Ref()); err != nil {
			return err
		}
	}
	e.Details = next.Details
	return nil
}

// SetDisabled disables or enables a user or role, or all users of a group. What the operator has
// disabled, only the operator enables.
func (t *Tx) SetDisabled(r entity.Ref, disabled bool) error {
	e, err := t.edit(question{action: "Update" + r.Kind.Noun()}, r, identityKinds...)
	switch {
	case err != nil || disabled == e.Disabled():
		return err
	case e.Locked && !t.isOperator():
		return errLocked(string(e.Kind) + " " + e.Name)
	}
	// Suspended is the customer's switch, and Locked the operator's. Only the operator gets here
	// with a locked entity, and does so to enable it.
	e.Suspended = disabled
	e.Locked = false
	return nil
}

// errLocked returns the error for a customer who touches what the operator has disabled.
func errLocked(what string) error {
	return fault.New(fault.MethodNotAllowed, "the operator has disabled %s: ask them to enable it", what)
}

// SetLink links a user to a person at the identity provider. An empty link removes the link. Only
// the operator can set links, because the linked person signs in as that user. No two users of an
// account have the same link.
func (t *Tx) SetLink(user, link string) error {
	e, err := t.edit(question{action: "UpdateUser"}, entity.User.Named(user), entity.User)
	if err != nil {
		return err
	}
	if !t.isOperator() {
		return refuse("iam:UpdateUser", e.ARN(), "only the operator links users to single sign-on")
	}
	other, err := t.store.ByLink(t.ctx, link)
	if err != nil {
		return err
	}
	if other != nil && other != e {
		return fault.New(fault.Exists, "another user has this identity")
	}
	e.Link = link
	return nil
}

// Tag adds or replaces tags.
func (t *Tx) Tag(r entity.Ref, tags []entity.Tag) error {
	if err := checkTags(tags); err != nil {
		return err
	}
	e, err := t.edit(question{action: "Tag" + r.Kind.Noun(), tags: tags}, r, taggable...)
	if err != nil {
		return err
	}
	return change(e, func(d *entity.Details) { d.Tags = append(withoutTags(d.Tags, tags), tags...) })
}

// Untag removes tags by their keys.
func (t *Tx) Untag(r entity.Ref, keys []string) error {
	var tags []entity.Tag
	for _, key := range keys {
		tags = append(tags, entity.Tag{Key: key})
	}
	if err := checkTags(tags); err != nil {
		return err
	}
	e, err := t.edit(question{action: "Untag" + r.Kind.Noun(), tags: tags}, r, taggable...)
	if err == nil {
		e.Tags = withoutTags(e.Tags, tags)
	}
	return err
}

// withoutTags returns a copy of tags without those whose keys occur in others.
func withoutTags(tags, others []entity.Tag) []entity.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t entity.Tag) bool { return indexOfTag(others, t.Key) >= 0 })
}

// Delete removes an entity. As IAM demands, it fails while the entity has keys, policies, groups or
// versions besides the default.
func (t *Tx) Delete(r entity.Ref) error { return t.remove(r, leftover) }

// Purge removes an entity with its keys, policies and versions. It refuses a group that has users
// and a policy that is attached, because a Deny in either would silently stop applying to them.
func (t *Tx) Purge(r entity.Ref) error {
	return t.remove(r, func(*entity.Entity) string { return "" })
}

// remove deletes an entity, unless others refer to it. It also refuses if firstStep returns a text,
// which says what the user must do before the deletion.
func (t *Tx) remove(r entity.Ref, firstStep func(*entity.Entity) string) error {
	e, err := t.edit(question{action: "Delete" + r.Kind.Noun()}, r, r.Kind)
	if err != nil {
		return err
	}
	// A customer must not delete a user or key that the operator has disabled. They could make it
	// again, enabled and with the same name or secret.
	if e.Locked && !t.isOperator() {
		return errLocked(string(e.Kind) + " " + e.Name)
	}
	if at := slices.IndexFunc(e.Keys, func(k entity.Key) bool { return k.Locked }); at >= 0 && !t.isOperator() {
		return errLocked("access key " + e.Keys[at].AccessKey)
	}

	// rights has the users of a group, or the identities that have a policy attached. boundary has
	// the identities whose permissions boundary the policy is.
	rights, boundary, err := t.IdentitiesOf(e)
	first := firstStep(e)
	switch {
	case err != nil:
		return err
	case len(rights) > 0 && e.Kind == entity.Group:
		first = "remove its users"
	case len(rights)+len(boundary) > 0:
		first = "detach it from all users, groups and roles"
	case first == "":
		t.store.Delete(e)
		return nil
	}
	return fault.New(fault.NotEmpty, "cannot delete %s %s: %s first", e.Kind, e.Name, first)
}

// leftover says what the caller must remove before IAM allows an entity to be deleted. It returns
// "" if nothing stands in the way.
func leftover(e *entity.Entity) string {
	switch {
	case len(e.Keys) > 0:
		return "delete its access keys"
	case len(e.Inline) > 0:
		return "delete its inline policies"
	case len(e.Attached) > 0:
		return "detach its policies"
	case len(e.Groups) > 0:
		return "remove it from its groups"
	case len(e.Versions.All) > 1:
		return "delete its other versions"
	}
	return ""
}
