package minioapi

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

type attachReply struct {
	Attached []string  `json:"policiesAttached,omitempty"`
	Detached []string  `json:"policiesDetached,omitempty"`
	Time     time.Time `json:"updatedAt"`
}

func attachPolicies(t *iam.Tx, r *request) (attachReply, error) {
	changed, err := eachPolicy(t, r, attach)
	return attachReply{Attached: changed, Time: r.clock().UTC()}, err
}

func detachPolicies(t *iam.Tx, r *request) (attachReply, error) {
	changed, err := eachPolicy(t, r, detach)
	return attachReply{Detached: changed, Time: r.clock().UTC()}, err
}

// eachPolicy calls f for each policy that the request names, with the request's user or group. It
// returns the policies for which f reports a change, or errNoChange if there are none.
func eachPolicy(t *iam.Tx, r *request, f func(*iam.Tx, *entity.Entity, string) (bool, error)) (
	changed []string, err error) {
	var in struct {
		Policies    []string
		User, Group string
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	namesOneIdentity := (in.User != "") != (in.Group != "")
	if !namesOneIdentity || len(in.Policies) == 0 {
		return nil, fault.New(fault.Invalid, "name some policies, and either a user or a group")
	}
	identityName := in.User + in.Group // one of the two is empty
	e, err := findIdentity(t, identityName, in.Group != "")
	if err != nil {
		return nil, err
	}
	for _, name := range distinct(in.Policies) {
		didChange, err := f(t, e, name)
		if err != nil {
			return nil, err
		}
		if didChange {
			changed = append(changed, name)
		}
	}
	if len(changed) == 0 {
		return nil, errNoChange
	}
	return changed, nil
}

// findIdentity returns the user or group with a name. If it is missing, the error has MinIO's code
// for its kind.
func findIdentity(t *iam.Tx, name string, isGroup bool) (*entity.Entity, error) {
	kind := entity.User
	missing := errNoUser
	if isGroup {
		kind = entity.Group
		missing = errNoGroup
	}
	// The caller needs the right to list the attached policies, such as ListAttachedUserPolicies.
	e, err := get(t, kind.Named(name), "ListAttached"+kind.Noun()+"Policies")
	return e, coded(err, fault.NotFound, missing)
}

// attach attaches a policy, and reports whether that has changed anything. It compares the number
// of attached policies, because [iam.Tx.Attach] also succeeds for a policy that is attached
// already.
func attach(t *iam.Tx, to *entity.Entity, name string) (changed bool, err error) {
	had := len(to.Attached)
	p, err := t.PolicyNamed(name)
	if err == nil {
		err = t.Attach(to.Ref(), p)
	}
	return len(to.Attached) > had, err
}

// detach takes a policy from a user or group, and reports whether that has changed anything. name
// is one of the names from [policiesOf]. An import turns a policy of MinIO into an operator group,
// which can also be named without the prefix "provider:".
func detach(t *iam.Tx, from *entity.Entity, name string) (changed bool, err error) {
	// The name may be that of an inline policy.
	for _, p := range from.Inline {
		if inlineName(from, p) == name {
			return true, t.DeleteInline(from.Ref(), p.Name)
		}
	}

	// The name may be that of a managed policy.
	attached, err := t.Resolve(from.Attached...)
	for _, p := range attached {
		if p.Name == name && err == nil {
			changed = true
			err = t.Detach(from.Ref(), p.Ref())
		}
	}
	hasRightsFromOperator := len(from.ProviderGroups) > 0 || len(from.ProviderPolicy) > 0
	if err != nil || !hasRightsFromOperator {
		return changed, err
	}

	// The name may also be that of an operator group.
	left, err := t.LeaveOperatorGroup(from.Name, strings.TrimPrefix(name, operatorGroup))
	// If the user has no policy or operator group with this name, return an error, because mc would
	// report "no change" as a success. An import may have renamed the policy, and then the user
	// would keep the policy's rights unnoticed.
	if err == nil && !left && !changed {
		err = fault.New(fault.Invalid, "%.200q cannot be detached from user %s, who has rights from the operator: "+
			"see mc admin user info", name, from.Name)
	}
	return true, err // if err is nil, a managed policy or an operator group was removed
}

// setPolicies replaces all policies of a user or group, for `mc admin policy set` of an older mc.
func setPolicies(t *iam.Tx, r *request) error {
	e, err := findIdentity(t, r.query.Get("userOrGroup"), r.query.Get("isGroup") == "true")
	if err != nil {
		return err
	}
	had, err := policiesOf(t, e)
	wanted := strings.FieldsFunc(r.query.Get("policyName"), func(r rune) bool { return r == ',' })
	// Detach backwards, so that the operator groups, which policiesOf lists last, go first.
	// Detaching a managed policy also removes the operator group with the same name, and detaching
	// that group afterwards would fail.
	for _, name := range slices.Backward(had) {
		if err == nil && !slices.Contains(wanted, name) {
			_, err = detach(t, e, name)
		}
	}
	for _, name := range wanted {
		if err == nil && !slices.Contains(had, name) {
			_, err = attach(t, e, name)
		}
	}
	return err
}

type attachments struct {
	Time     time.Time         `json:"timestamp"`
	Users    []identityMapping `json:"userMappings,omitempty"`
	Groups   []identityMapping `json:"groupMappings,omitempty"`
	Policies []policyMapping   `json:"policyMappings,omitempty"`
}

type identityMapping struct {
	User     string            `json:"user,omitempty"`
	Group    string            `json:"group,omitempty"`
	Policies []string          `json:"policies"`
	Groups   []identityMapping `json:"memberOfMappings,omitempty"`
}

type policyMapping struct {
	Policy string   `json:"policy"`
	Users  []string `json:"users"`
	Groups []string `json:"groups"`
}

// listAttachments says who has which policies: for the names in the query, or for all policies.
func listAttachments(t *iam.Tx, r *request) (out attachments, err error) {
	users := r.query["user"]
	groups := r.query["group"]
	policies := r.query["policy"]
	out.Time = r.clock().UTC()
	out.Users, err = mapIdentities(t, entity.User, users)
	if err != nil {
		return out, err
	}
	out.Groups, err = mapIdentities(t, entity.Group, groups)
	if err != nil {
		return out, err
	}
	// A query that names no user, group or policy asks for all policies.
	if len(policies) > 0 || len(users)+len(groups) == 0 {
		out.Policies, err = mapPolicies(t, policies)
	}
	return out, err
}

// mapIdentities returns the policies of each wanted user or group. It leaves out the users and
// groups that do not exist or have no policies.
func mapIdentities(t *iam.Tx, k entity.Kind, wanted []string) (all []identityMapping, err error) {
	for _, name := range distinct(wanted) {
		switch m, err := mapIdentity(t, k.Named(name)); {
		case err != nil && !errors.Is(err, fault.NotFound):
			return nil, err
		case len(m.Policies)+len(m.Groups) > 0:
			all = append(all, m)
		}
	}
	return all, nil
}

// mapIdentity returns the policies of a user or group. For a user, it adds the policies of their
// groups.
func mapIdentity(t *iam.Tx, r entity.Ref) (m identityMapping, err error) {
	e, err := get(t, r, "ListAttached"+r.Kind.Noun()+"Policies")
	if err != nil {
		return m, err
	}
	m.Policies, err = policiesOf(t, e)
	if err != nil || e.Kind == entity.Group {
		m.Group = e.Name
		return m, err
	}
	m.User = e.Name
	groups, err := groupsOf(t, e)
	if err == nil {
		m.Groups, err = mapIdentities(t, entity.Group, names(groups))
	}
	return m, err
}

// mapPolicies returns the users and groups that have each of the wanted policies. If wanted is
// empty, it covers all policies.
func mapPolicies(t *iam.Tx, wanted []string) (all []policyMapping, err error) {
	users, _, err := t.List(entity.User, iam.Query{})
	if err != nil {
		return nil, err
	}
	groups, _, err := t.List(entity.Group, iam.Query{})
	if err != nil {
		return nil, err
	}
	// Collect who has each policy: by the policy's name, the names of its users and of its groups.
	identities := map[string]map[entity.Kind][]string{}
	for _, e := range slices.Concat(users, groups) {
		policies, err := policiesOf(t, e)
		if err != nil {
			return nil, err
		}
		for _, name := range policies {
			if identities[name] == nil {
				identities[name] = map[entity.Kind][]string{}
			}
			identities[name][e.Kind] = append(identities[name][e.Kind], e.Name)
		}
	}

	// The list "wanted" may name an operator group with or without its prefix.
	for _, name := range slices.Sorted(maps.Keys(identities)) {
		if len(wanted) == 0 || slices.Contains(wanted, name) ||
			slices.Contains(wanted, strings.TrimPrefix(name, operatorGroup)) {
			all = append(all, policyMapping{name, identities[name][entity.User], identities[name][entity.Group]})
		}
	}
	return all, nil
}
