package console

import (
	"ostor/gateway/admin"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// createUser creates a user, with a first policy and a key if the form asks for them. If one step
// fails, nothing is created.
func (req *request) createUser(k entityKind) error {
	if err := req.readForm(); err != nil {
		return err
	}
	l := req.parseLink(k.Kind, req.field("name"))
	wanted := req.chosenKey()
	if wanted.AccessKey == "" && wanted.Secret != "" {
		// As with mc admin user add, the user then signs in with their name and a password.
		wanted.AccessKey = l.Name
	}
	needsKey := req.field("with-key") != "" || wanted.AccessKey != ""

	var key entity.Key
	err := req.inAccount(func(t *iam.Tx) error {
		_, err := t.Create(iam.New{Kind: l.Kind, Name: l.Name})
		if err == nil && req.field("attached") != "" {
			err = t.Attach(l.Ref, req.parseLink(entity.Policy, req.field("attached")).Ref)
		}
		// Let the user manage their own application keys, if the form asks for that.
		if err == nil && req.field("own-keys") != "" {
			const allowed = true
			err = t.SetOwnKeys(l.Name, allowed)
		}
		if err == nil && needsKey {
			key, err = t.CreateKey(l.Name, wanted)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	// A key was created, so show it with its secret.
	case key.Secret != "":
		const allBuckets = ""
		return req.showKeyOf(keysOfUser(l), key, allBuckets)
	}
	return req.done(l.URL(), "User "+l.Name+" created.")
}

// createEntity makes a group, or a role with the trust policy in the form.
func (req *request) createEntity(k entityKind) error {
	if err := req.readForm(); err != nil {
		return err
	}
	l := req.parseLink(k.Kind, req.field("name"))
	return req.changeIAM(l.URL(), sentence(k.Noun)+" "+l.Name+" created.", func(t *iam.Tx) error {
		_, err := t.Create(iam.New{Kind: l.Kind, Name: l.Name, Document: req.document()})
		return err
	})
}

// identityPage is the page of something that has policies: a user, a group or a role.
type identityPage struct {
	entityLink
	Entity   *entity.Entity // nil if the user may not call GetUser, GetGroup or GetRole
	Attached listPart[entityLink]
	Inline   listPart[entity.Inline]
	Boundary []entityLink // the permissions boundary: at most one policy
	Self     bool         // the page shows the signed-in user

	// Only a user has keys and groups.
	Keys   keysPart
	Groups listPart[entityLink]

	Users identitiesPart // the members of a group
	Trust string         // the trust policy of a role

	Policies, Buckets picker
	// Others offers the groups that the user can join, or on the page of a group, the users that
	// can be added.
	Others picker
}

// MayDisable reports whether the page offers the button Disable. The operator's button sets a lock
// that the account cannot lift. So an operator gets it even for a user whom the account has already
// disabled, but never for themselves.
func (p *identityPage) MayDisable() bool {
	switch {
	case p.Entity == nil: // the state is not known
		return true
	case p.Locks():
		return !p.Entity.Locked && !p.Self
	}
	return !p.Entity.Disabled()
}

// GroupsURL returns the list of the account's groups.
func (p *identityPage) GroupsURL() string { return p.In.kind(entity.Group).List() }

// showIdentity shows the page of a user, group or role, or the editor of one of its inline
// policies.
func (req *request) showIdentity(l entityLink) error {
	if name := req.r.URL.Query().Get("inline"); name != "" {
		return req.showInline(l, name)
	}
	p := &identityPage{entityLink: l}
	if err := req.readAccount(func(r *reader) { req.readIdentity(r, p) }); err != nil {
		return req.showRefusal(l.Of().Title, err)
	}
	if req.isPart() {
		return req.fragment("account-identity", "identity-rows", p.Users)
	}
	// On the operator's pages, what an administrator may do can depend on the shown user or role.
	if req.account != nil && p.Entity != nil && p.Kind.IsPrincipal() {
		req.shownUser = p.Entity.ID.String()
	}
	p.Buckets = req.accountBuckets()
	p.Self = p.Entity != nil && idText(uint64(p.Entity.ID)) == req.self()
	return req.show("account-identity", l.Of().Title, l.Name, p)
}

// readIdentity fills in those parts of an identity's page that the user may see.
func (req *request) readIdentity(r *reader, p *identityPage) {
	// Each part needs its own IAM action, such as GetUser or ListAttachedRolePolicies.
	noun := p.Kind.Noun()
	p.Entity = r.get("Get"+noun, p.Ref)
	p.Attached = readPart(r, "ListAttached"+noun+"Policies", p.Ref,
		func(e *entity.Entity) []entityLink { return r.links(e.Attached...) })
	p.Inline = readPart(r, "List"+noun+"Policies", p.Ref, func(e *entity.Entity) []entity.Inline { return e.Inline })
	p.Policies = r.picker(entity.Policy)
	if p.Entity != nil && p.Entity.Boundary != 0 {
		p.Boundary = r.links(p.Entity.Boundary)
	}
	switch {
	case p.Kind == entity.Group:
		p.Users = req.readIdentities(r, "GetGroup", p.entityLink)
		p.Others = r.picker(entity.User)
	case p.Kind == entity.User:
		p.Keys = req.readKeys(r, p.Name)
		p.Others = r.picker(entity.Group)
		p.Groups = readPart(r, "ListGroupsForUser", p.Ref,
			func(e *entity.Entity) []entityLink { return r.links(e.Groups...) })
	case p.Entity != nil: // the identity is a role
		trust, err := r.Trust(p.Entity)
		// The reader remembers an error for the caller.
		r.ok(err)
		p.Trust = indented(trust)
	}
}

// changeIdentity makes one of the changes that the page of a user, group or role offers.
func (req *request) changeIdentity(l entityLink) error {
	if err := req.readForm(); err != nil {
		return err
	}
	change := func(text string, f func(*iam.Tx) error) error { return req.changeIAM(l.URL(), text, f) }
	attached := req.parseLink(entity.Policy, req.field("attached")).Ref
	// On a user's page the field "other" names a group, and on a group's page a user.
	user := l.Name
	group := req.field("other")
	if l.Kind == entity.Group {
		user, group = group, user
	}

	// Users, groups and roles share these changes.
	switch do := req.field("do"); do {
	case "delete":
		return req.deleteEntity(l)
	case "disable", "enable":
		// On the operator's pages, disabling a user or role sets a lock that the account cannot
		// lift.
		if l.Locks() {
			return req.setLocked(l, do)
		}
		return change(l.Name+" is "+do+"d.", func(t *iam.Tx) error { return t.SetDisabled(l.Ref, do == "disable") })
	case "attach":
		return change("Policy attached.", func(t *iam.Tx) error { return t.Attach(l.Ref, attached) })
	case "detach":
		return change("Policy detached.", func(t *iam.Tx) error { return t.Detach(l.Ref, attached) })
	case "trust":
		return change("Trust policy saved.", func(t *iam.Tx) error { return t.SetTrust(l.Ref, req.document().Text) })
	case "draft":
		return req.showDraft(&editorPage{Section: l.Of(), Identity: l.Name, URL: l.URL()})
	case "create", "save":
		return change("Policy saved.", func(t *iam.Tx) error { return req.putInline(t, l.Ref, do == "create") })
	case "delete-inline":
		return change("Policy deleted.", func(t *iam.Tx) error { return t.DeleteInline(l.Ref, req.field("name")) })
	}

	// Roles have no further changes. Only users have keys.
	switch do := req.field("do"); {
	case l.Kind == entity.Role:
		return errOldPage
	case do == "join":
		return change(user+" added to "+group+".", func(t *iam.Tx) error { return t.Join(user, group) })
	case do == "leave":
		return change(user+" removed from "+group+".", func(t *iam.Tx) error { return t.Leave(user, group) })
	case l.Kind != entity.User:
		return errOldPage
	case do == "own-keys":
		return change("Saved.", func(t *iam.Tx) error { return t.SetOwnKeys(user, req.field("own-keys") != "") })
	}
	return req.changeKeys(keysOfUser(l))
}

// Locks reports whether the button Disable sets the operator's lock, which the account cannot lift.
// That is so on the operator's pages, except for groups, which have no lock.
func (l entityLink) Locks() bool { return l.In != ownAccount && l.Kind != entity.Group }

// setLocked disables or enables a user or role as the operator. It uses the management API, because
// the account could enable again what package iam has disabled.
func (req *request) setLocked(l entityLink, do string) error {
	var e *entity.Entity
	if err := req.readAccount(func(r *reader) { e = r.get("Get"+l.Kind.Noun(), l.Ref) }); err != nil {
		return err
	}
	change := admin.UserChange{Disabled: new(do == "disable")}
	if err := req.manage("PATCH", userPath(idText(uint64(e.ID))), change, nil); err != nil {
		return err
	}
	return req.done(l.URL(), l.Name+" is "+do+"d.")
}
