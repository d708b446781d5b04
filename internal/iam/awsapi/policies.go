package awsapi

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// operatorPolicy is the name of the policy that the operator has given to a user.
const operatorPolicy = "set-by-provider"

// withOperatorPolicy returns a copy of the entity in which the operator's policy appears as an
// inline policy. Otherwise a customer would not see where the rights of such a user come from.
func withOperatorPolicy(e entity.Entity) *entity.Entity {
	if e.ProviderPolicy != nil {
		e.Inline = append(slices.Clone(e.Inline),
			entity.Inline{Name: operatorPolicy, Text: string(e.ProviderPolicy)})
	}
	return &e
}

// inlineName returns the name of an inline policy that is to be changed. It records an error for
// the name under which the operator's policy is shown.
func (c *call) inlineName() string {
	name := c.required("PolicyName")
	if strings.EqualFold(name, operatorPolicy) {
		c.note(fault.New(fault.MethodNotAllowed, "only the operator changes the policy %s", operatorPolicy))
	}
	return name
}

func putInline(c *call) error    { return c.PutInline(c.ref(), c.inlineName(), c.document()) }
func deleteInline(c *call) error { return c.DeleteInline(c.ref(), c.inlineName()) }

func getInline(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		p, err := iam.InlineOf(withOperatorPolicy(*e), c.required("PolicyName"))
		if err != nil {
			return err
		}
		return c.reply(text(c.kind.Noun()+"Name", e.Name), text("PolicyName", p.Name),
			document("PolicyDocument", iam.Enforced(p.Document)))
	})
}

func listInline(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		return replyPage(c, "PolicyNames", withOperatorPolicy(*e).Inline,
			func(p entity.Inline) string { return p.Name },
			func(p entity.Inline) Element { return plain(p.Name) })
	})
}

func attach(c *call) error { return c.Attach(c.ref(), c.arn("PolicyArn", entity.Policy)) }
func detach(c *call) error { return c.Detach(c.ref(), c.arn("PolicyArn", entity.Policy)) }

func putBoundary(c *call) error {
	return c.SetBoundary(c.ref(), c.arn("PermissionsBoundary", entity.Policy))
}

func deleteBoundary(c *call) error { return c.DeleteBoundary(c.ref()) }

func listAttached(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		return replyPage(c, "AttachedPolicies", c.resolve(e.Attached), byNameAndID, func(p *entity.Entity) Element {
			return fields(text("PolicyName", p.Name), text("PolicyArn", p.ARN()))
		})
	})
}

// identitiesOf returns the identities that use a policy. The parameter PolicyUsageFilter can limit
// them to those that have it attached, or as their boundary.
func (c *call) identitiesOf(policy *entity.Entity) []entity.ID {
	rights, boundary, err := c.IdentitiesOf(policy)
	c.note(err)
	switch c.choice("PolicyUsageFilter", "PermissionsPolicy", "PermissionsBoundary") {
	case "PermissionsPolicy":
		return rights
	case "PermissionsBoundary":
		return boundary
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(rights, boundary))))
}

// listPolicies replies with a page of the account's managed policies and the built-in ones.
func listPolicies(c *call) error {
	scope := c.choice("Scope", "All", "AWS", "Local")
	onlyUsed := c.flag("OnlyAttached") || c.form.Has("PolicyUsageFilter")
	q := c.query()
	q.Limit++ // so that replyPage sees whether there are more
	if onlyUsed {
		q.Limit = 0 // read all policies, because the filter may drop any number of them
	}
	all, _, err := c.List(c.kind, q)
	if err != nil {
		return err
	}

	// Add the built-in policies, and drop what the request filters out. The scope AWS has only the
	// built-in policies, and the scope Local only the account's.
	all = slices.DeleteFunc(append(all, entity.BuiltIn()...), func(e *entity.Entity) bool {
		outOfScope := scope == "AWS"
		if e.Ref().BuiltIn {
			outOfScope = scope == "Local"
		}
		if outOfScope || c.isOutsidePath(e) {
			return true
		}
		return onlyUsed && len(c.identitiesOf(e)) == 0
	})
	// The first function gives the sort key of a policy, and c.showBrief its element in the reply.
	return replyPage(c, "Policies", all, func(e *entity.Entity) string {
		if e.Ref().BuiltIn {
			return byNameAndID(e) // a built-in policy sorts after the account's policy with the same name
		}
		return byName(e)
	}, c.showBrief)
}

// listIdentities answers ListEntitiesForPolicy with the groups, users and roles that use a policy.
func listIdentities(c *call) error {
	only := c.choice("EntityFilter", "User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy")
	// ofKind returns the entities of the kind that noun names, or all if noun is "".
	ofKind := func(all []*entity.Entity, noun string) []*entity.Entity {
		return slices.DeleteFunc(slices.Clone(all), func(e *entity.Entity) bool {
			return noun != "" && e.Kind.Noun() != noun
		})
	}
	return c.about(c.ref(), func(e *entity.Entity) error {
		// One page covers all three kinds, and is then divided into three lists.
		all, content := page(c, ofKind(c.resolve(c.identitiesOf(e)), only), byNameAndID)
		for _, noun := range []string{"Group", "User", "Role"} {
			content = append(content, list("Policy"+noun+"s", ofKind(all, noun), showName))
		}
		return c.reply(content...)
	})
}

func versionID(number int) string { return "v" + strconv.Itoa(number) }

// version returns the number in the parameter VersionId, such as 2 for "v2".
func (c *call) version() int {
	id := c.required("VersionId")
	// Atoi gives 0 for a text that is no number. The comparison with versionID refuses other
	// spellings, such as "2" and "v02".
	n, _ := strconv.Atoi(strings.TrimPrefix(id, "v"))
	if n < 1 || versionID(n) != id {
		c.invalid("a VersionId is v1, v2 and so on")
	}
	return n
}

func showVersion(v entity.Version, isDefault bool, more ...Element) Element {
	return fields(append(more, text("VersionId", versionID(v.Number)), boolean("IsDefaultVersion", isDefault),
		date("CreateDate", v.Created))...).named("PolicyVersion")
}

// createVersion answers CreatePolicyVersion.
func createVersion(c *call) error {
	asDefault := c.flag("SetAsDefault")
	v, err := c.AddVersion(c.ref(), c.document(), asDefault)
	if err != nil {
		return err
	}
	return c.reply(showVersion(v, asDefault))
}

func getVersion(c *call) error {
	return c.about(c.ref(), func(e *entity.Entity) error {
		v, err := iam.VersionOf(e, c.version())
		if err != nil {
			return err
		}
		doc := document("Document", iam.Enforced(v.Document))
		return c.reply(showVersion(v, v.Number == e.Versions.Default, doc))
	})
}

func listVersions(c *call) error {
	// replyPage sorts by text in ascending order, so a higher number must give a smaller key.
	newestFirst := func(v entity.Version) string { return fmt.Sprintf("%08x", math.MaxInt32-v.Number) }
	return c.about(c.ref(), func(e *entity.Entity) error {
		return replyPage(c, "Versions", e.Versions.All, newestFirst, func(v entity.Version) Element {
			return showVersion(v, v.Number == e.Versions.Default)
		})
	})
}

func deleteVersion(c *call) error     { return c.DeleteVersion(c.ref(), c.version()) }
func setDefaultVersion(c *call) error { return c.SetDefaultVersion(c.ref(), c.version()) }
