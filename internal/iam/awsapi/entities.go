package awsapi

import (
	"maps"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// create answers CreateUser, CreateRole and the like.
func create(c *call) error {
	if c.kind == entity.IdentityProvider {
		return createIdentityProvider(c)
	}
	n := iam.New{Kind: c.kind, Name: c.required(c.kind.Noun() + "Name"), Path: c.optional("Path"),
		Description: c.form.Get("Description"), Tags: c.tags()}
	switch c.kind {
	case entity.Role:
		n.Document.Text = c.required("AssumeRolePolicyDocument")
		n.Seconds = c.number("MaxSessionDuration", iam.MaxRoleSeconds)
	case entity.Policy:
		n.Document = c.document()
	}
	if c.form.Has("PermissionsBoundary") {
		n.Boundary = c.arn("PermissionsBoundary", entity.Policy)
	}
	e, err := c.Create(n)
	if err != nil {
		return err
	}
	return c.reply(c.showWhole(e))
}

// about authorizes the call's action on the entity r, and passes that entity to show, which makes
// the reply.
func (c *call) about(r entity.Ref, show func(*entity.Entity) error) error {
	e, err := c.Get(c.action, r)
	if err != nil {
		return err
	}
	return show(e)
}

func get(c *call) error {
	return c.about(c.refOrCaller(), func(e *entity.Entity) error { return c.reply(c.showWhole(e)) })
}

func remove(c *call) error { return c.Delete(c.ref()) }

func rename(c *call) error {
	return c.Rename(c.ref(), c.optional("New"+c.kind.Noun()+"Name"), c.optional("NewPath"))
}

func listEntities(c *call) error {
	q := c.query()
	q.Limit++ // so that replyPage sees whether there are more
	all, _, err := c.List(c.kind, q)
	if err != nil {
		return err
	}
	return replyPage(c, c.kind.Noun()+"s", all, byName, c.showBrief)
}

func tag(c *call) error   { return c.Tag(c.ref(), c.tags()) }
func untag(c *call) error { return c.Untag(c.ref(), c.texts("TagKeys", "")) }

func listTags(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		return replyPage(c, "Tags", e.Tags, func(t entity.Tag) string { return t.Key }, showTag)
	})
}

func join(c *call) error  { return c.Join(c.required("UserName"), c.ref().Name) }
func leave(c *call) error { return c.Leave(c.required("UserName"), c.ref().Name) }

func getGroup(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		ids, _, err := c.IdentitiesOf(e)
		if err != nil {
			return err
		}
		users, next := page(c, c.resolve(ids), byName)
		return c.reply(append(next, c.showWhole(e), list("Users", users, c.showBrief))...)
	})
}

func listGroupsOfUser(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		return replyPage(c, "Groups", c.resolve(e.Groups), byName, c.showBrief)
	})
}

func setTrust(c *call) error { return c.SetTrust(c.ref(), c.document().Text) }

// updateRole answers UpdateRole, whose reply is empty, and UpdateRoleDescription, which replies
// with the role.
func updateRole(c *call) error {
	var description *string
	if c.form.Has("Description") {
		description = new(c.form.Get("Description"))
	}
	if c.action == "UpdateRole" {
		c.note(c.UpdateRole(c.action, c.ref(), description, c.number("MaxSessionDuration", iam.MaxRoleSeconds)))
		return c.reply()
	}
	const keepSeconds = 0 // leaves the longest session as it is
	c.note(c.UpdateRole(c.action, c.ref(), description, keepSeconds))
	return get(c)
}

func createIdentityProvider(c *call) error {
	e, err := c.Create(iam.New{Kind: c.kind, Tags: c.tags(), Issuer: entity.Issuer{URL: c.required("Url"),
		Audiences: c.texts("ClientIDList", ""), Thumbprints: c.texts("ThumbprintList", "")}})
	if err != nil {
		return err
	}
	return c.reply(text("OpenIDConnectProviderArn", e.ARN()), sortedTags(e))
}

// sortedTags returns the tags of an identity provider, which Amazon sorts by key.
func sortedTags(e *entity.Entity) Element {
	byKey := func(a, b entity.Tag) int { return strings.Compare(a.Key, b.Key) }
	return list("Tags", slices.SortedFunc(slices.Values(e.Tags), byKey), showTag)
}

func getIdentityProvider(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		_, address, _ := strings.Cut(e.Issuer.URL, "://")
		return c.reply(text("Url", address), date("CreateDate", e.Created), sortedTags(e),
			list("ClientIDList", e.Issuer.Audiences, plain), list("ThumbprintList", e.Issuer.Thumbprints, plain))
	})
}

func listIdentityProviders(c *call) error {
	all, _, err := c.List(c.kind, iam.Query{})
	if err != nil {
		return err
	}
	return c.reply(list("OpenIDConnectProviderList", all, func(e *entity.Entity) Element {
		return fields(text("Arn", e.ARN()))
	}))
}

func addAudience(c *call) error {
	id := c.required("ClientID")
	return c.UpdateIssuer(c.action, c.ref(), func(i *entity.Issuer) {
		if !slices.Contains(i.Audiences, id) {
			i.Audiences = append(i.Audiences, id)
		}
	})
}

func removeAudience(c *call) error {
	id := c.required("ClientID")
	return c.UpdateIssuer(c.action, c.ref(), func(i *entity.Issuer) {
		i.Audiences = slices.DeleteFunc(i.Audiences, func(a string) bool { return a == id })
	})
}

func setThumbprints(c *call) error {
	return c.UpdateIssuer(c.action, c.ref(), func(i *entity.Issuer) { i.Thumbprints = c.texts("ThumbprintList", "") })
}

// getSummary answers GetAccountSummary with the account's limits, and its number of entities of
// each kind.
func getSummary(c *call) error {
	if err := c.Authorize(c.action, c.kind); err != nil {
		return err
	}
	values := map[string]int{"AccessKeysPerUserQuota": 2, "GroupsPerUserQuota": iam.MaxGroupsOfUser,
		"VersionsPerPolicyQuota": iam.MaxVersions, "PolicySizeQuota": iam.MaxPolicyBytes}
	for _, noun := range []string{"User", "Group", "Role"} {
		values["AttachedPoliciesPer"+noun+"Quota"] = iam.MaxAttached
		values[noun+"PolicySizeQuota"] = iam.MaxPolicyBytes
	}
	for name, k := range map[string]entity.Kind{"Users": entity.User, "Groups": entity.Group, "Roles": entity.Role,
		"Policies": entity.Policy, "Providers": entity.IdentityProvider} {
		var err error
		values[name], values[name+"Quota"], err = c.Usage(k)
		if err != nil {
			return err
		}
	}
	var entries []Element
	for _, name := range slices.Sorted(maps.Keys(values)) {
		entries = append(entries, fields(text("key", name), number("value", values[name])).named("entry"))
	}
	return c.reply(fields(entries...).named("SummaryMap"))
}

// emptyList returns an action that replies with an empty list called name, for things that no user
// or role has in ostor.
func emptyList(name string) func(*call) error {
	return func(c *call) error {
		return c.about(c.refOrCaller(), func(*entity.Entity) error { return replyPage(c, name, nil, byName, showName) })
	}
}

// emptyAccountList is like emptyList, for things that belong to the account and not to a user or
// role.
func emptyAccountList(name string) func(*call) error {
	return func(c *call) error {
		c.note(c.Authorize(c.action, c.kind))
		return replyPage(c, name, nil, byName, showName)
	}
}

// noPassword answers the actions about a user's password. No user has one, so it reports that the
// login profile is missing.
func noPassword(c *call) error {
	return c.about(c.refOrCaller(), func(e *entity.Entity) error {
		return fault.New(fault.NotFound, "user %s has no login profile: the console takes access keys", e.Name)
	})
}
