package minioapi

import (
	"cmp"
	"errors"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// updateGroup adds users to a group or removes them from it. Adding makes the group if it is
// missing. A removal without users deletes the group.
func updateGroup(t *iam.Tx, r *request) error {
	var in struct {
		Group    string
		Members  []string
		IsRemove bool
	}
	switch err := r.decode(&in); {
	case err != nil:
		return err
	case !in.IsRemove:
		return join(t, in.Group, in.Members)
	case len(in.Members) > 0:
		return leave(t, in.Group, in.Members)
	}
	return coded(t.Purge(entity.Group.Named(in.Group)), fault.NotEmpty, errGroupInUse)
}

// join adds users to a group, and makes the group first if it is missing.
func join(t *iam.Tx, group string, users []string) error {
	_, err := get(t, entity.Group.Named(group), "AddUserToGroup")
	if errors.Is(err, fault.NotFound) {
		_, err = create(t, entity.Group, group)
	}
	for i := 0; i < len(users) && err == nil; i++ {
		err = t.Join(users[i], group)
	}
	return coded(err, fault.NotFound, errNoUser)
}

// leave removes users from the IAM group with a name. It also removes them from an operator group
// with this name, which an import may have made. A missing IAM group is an error only if one of the
// users was not in the operator group either.
func leave(t *iam.Tx, group string, users []string) error {
	// The error "missing" is nil if the IAM group exists. Otherwise it is kept for the first user
	// who is not in the operator group either.
	_, missing := get(t, entity.Group.Named(group), "RemoveUserFromGroup")
	if missing != nil && !errors.Is(missing, fault.NotFound) {
		return missing
	}
	for _, user := range users {
		left, err := t.LeaveOperatorGroup(user, group)
		switch {
		case err != nil:
		case missing == nil: // the IAM group exists
			err = coded(t.Leave(user, group), fault.NotFound, errNoUser)
		case !left: // the user was in neither kind of group
			err = missing
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func setGroupStatus(t *iam.Tx, r *request) error {
	return setStatus(t, entity.Group.Named(r.query.Get("group")), r.query.Get("status"))
}

type groupInfo struct {
	Name     string   `json:"name"`
	Status   string   `json:"status"`
	Members  []string `json:"members"`
	Policies string   `json:"policy"`
}

func getGroup(t *iam.Tx, r *request) (groupInfo, error) {
	g, err := get(t, entity.Group.Named(r.query.Get("group")), "GetGroup")
	if err != nil {
		return groupInfo{}, err
	}
	ids, _, err := t.IdentitiesOf(g)
	members, errMembers := namesOf(t, ids)
	policies, errPolicies := policiesOf(t, g)
	return groupInfo{g.Name, statusOf(g), members, strings.Join(policies, ",")}, cmp.Or(err, errMembers, errPolicies)
}

func listGroups(t *iam.Tx, _ *request) ([]string, error) {
	groups, _, err := t.List(entity.Group, iam.Query{})
	return names(groups), err
}
