package adminpolicy

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Role is a ready-made set of actions. It is no role of IAM, so nobody can assume it.
type Role = entity.AdminRole

// These are the roles of administrators. Their names are stored in records, and must not change.
const (
	ReadOnly  Role = "read-only"
	Customers Role = "customers"
)

var actionsOfRole = map[Role][]Action{
	ReadOnly: reads,
	Customers: {GetAccount, GetAuditLog, GetBucket, GetDefaultLimits, GetUsage, ListAccounts, ListBuckets,
		ListPolicies, ServerTrace,
		CreateAccount, CreateBucket, DeleteAccount, DeleteBucket, PutAccountPolicy, RevokeKey, SetAccountState,
		SetLimits},
}

// Roles returns all roles.
func Roles() []Role { return []Role{ReadOnly, Customers} }

// ParseRoles parses role names that a person has typed, separated by spaces or commas. It returns
// the roles sorted and without duplicates. The word "none" stands for no role.
func ParseRoles(texts ...string) ([]Role, error) {
	typed := strings.Fields(strings.ReplaceAll(strings.Join(texts, " "), ",", " "))
	roles := []Role{}
	if len(typed) == 1 && strings.EqualFold(typed[0], "none") {
		return roles, nil
	}
	for _, text := range typed {
		role, err := parseRole(text)
		if err != nil {
			return nil, err
		}
		roles = append(roles, role)
	}
	slices.Sort(roles)
	return slices.Compact(roles), nil
}

// parseRole returns the role with a name. It ignores letter case, hyphens and underscores.
func parseRole(text string) (Role, error) {
	noSeparators := strings.NewReplacer("-", "", "_", "")
	for _, role := range Roles() {
		if strings.EqualFold(noSeparators.Replace(text), noSeparators.Replace(string(role))) {
			return role, nil
		}
	}
	return "", fault.New(fault.Invalid, "%.40q is no role of an administrator: write %s or %s", text, ReadOnly,
		Customers)
}

// CheckRoles returns fault.Invalid unless the roles exist, are sorted, and differ.
func CheckRoles(roles []Role) error {
	for i, role := range roles {
		outOfOrder := i > 0 && roles[i-1] >= role
		if actionsOfRole[role] == nil || outOfOrder {
			return fault.New(fault.Invalid, "%.40q is no role of an administrator", role)
		}
	}
	return nil
}

// LayerOf returns the policies of some roles, which [CheckRoles] has accepted.
func LayerOf(roles []Role) *policy.Layer {
	layer := &policy.Layer{}
	var names []string
	for _, role := range roles {
		name := "the role " + string(role)
		names = append(names, name)
		layer.Policies = append(layer.Policies, policy.Named{Name: name, Policy: policyOfRole()[role]})
	}
	layer.Of = strings.Join(names, " or ")
	return layer
}

var policyOfRole = sync.OnceValue(func() map[Role]*policy.Policy {
	all := map[Role]*policy.Policy{}
	for role, actions := range actionsOfRole {
		list, _ := json.Marshal(actions) // a list of strings always marshals
		parsed, err := policy.ParseIdentity([]byte(
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*","Action":` + string(list) + `}}`))
		if err != nil {
			panic(err) // the document is constant
		}
		all[role] = parsed
	}
	return all
})
