// Package awsapi translates Amazon's IAM API (version 2010-05-08) to package iam, which makes
// all decisions. It knows forms and XML, but no HTTP and no signatures. It has no goroutines and no
// locks.
package awsapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// Version is the value of the parameter Version, and Namespace is the namespace of replies.
const (
	Version   = "2010-05-08"
	Namespace = "https://iam.amazonaws.com/doc/" + Version + "/"
)

// Answer runs the action that a form asks for. The result is nil if the action returns nothing. A
// mistake of the caller is returned as an *s3.Error.
func Answer(ctx context.Context, s *iam.Session, form url.Values, region string) (result *Element, err error) {
	name := form.Get("Action")
	a, ok := actions[name]
	if !ok {
		return nil, errAction.With(fmt.Sprintf("The action %.100q is not supported by ostor.", name))
	}
	err = s.Do(ctx, func(t *iam.Tx) error {
		c := &call{Tx: t, action: name, kind: a.kind, form: form, region: region}
		err := a.do(c)
		result = c.result
		// Report a bad parameter first. The action has gone on with a zero value, so its own error
		// may be only a consequence.
		return cmp.Or(c.err, err)
	})
	return result, Error(err)
}

// Actions returns the names of all actions, sorted.
func Actions() []string { return slices.Sorted(maps.Keys(actions)) }

// action is an action on a kind of entity.
type action struct {
	kind entity.Kind
	do   func(*call) error
}

// actions has all actions by name. It is built from patterns, because most actions are the same for
// several kinds of entities.
var actions = func() map[string]action {
	const user, role, group, policy = entity.User, entity.Role, entity.Group, entity.Policy
	const idp = entity.IdentityProvider
	type rows = map[string]func(*call) error // in a name, %s stands for the kind, such as User
	all := map[string]action{}
	add := func(r rows, kinds ...entity.Kind) {
		for name, do := range r {
			for _, k := range kinds {
				all[strings.Replace(name, "%s", k.Noun(), 1)] = action{k, do}
			}
		}
	}
	add(rows{"Create%s": create, "Delete%s": remove}, user, role, group, policy, idp)
	add(rows{"Get%s": get}, user, role, policy)
	add(rows{"Update%s": rename}, user, group)
	add(rows{"Tag%s": tag, "Untag%s": untag, "List%sTags": listTags}, user, role, policy, idp)
	add(rows{"List%ss": listEntities,
		"Put%sPolicy": putInline, "Get%sPolicy": getInline, "Delete%sPolicy": deleteInline,
		"List%sPolicies": listInline,
		"Attach%sPolicy": attach, "Detach%sPolicy": detach, "ListAttached%sPolicies": listAttached}, user, role, group)
	add(rows{"Put%sPermissionsBoundary": putBoundary, "Delete%sPermissionsBoundary": deleteBoundary}, user, role)
	add(rows{"CreateAccessKey": createKey, "UpdateAccessKey": updateKey, "DeleteAccessKey": deleteKey,
		"ListAccessKeys": listKeys, "GetAccessKeyLastUsed": getLastUse, "ListGroupsForUser": listGroupsOfUser,
		"GetAccountSummary": getSummary}, user)
	add(rows{"GetGroup": getGroup, "AddUserToGroup": join, "RemoveUserFromGroup": leave}, group)
	add(rows{"UpdateRole": updateRole, "UpdateRoleDescription": updateRole, "UpdateAssumeRolePolicy": setTrust}, role)
	add(rows{"ListPolicies": listPolicies, "ListEntitiesForPolicy": listIdentities,
		"CreatePolicyVersion": createVersion, "GetPolicyVersion": getVersion, "DeletePolicyVersion": deleteVersion,
		"ListPolicyVersions":      listVersions,
		"SetDefaultPolicyVersion": setDefaultVersion}, policy)
	add(rows{"Get%s": getIdentityProvider, "List%ss": listIdentityProviders, "AddClientIDTo%s": addAudience,
		"RemoveClientIDFrom%s": removeAudience, "Update%sThumbprint": setThumbprints}, idp)

	// ostor has no SSH keys, MFA devices, passwords and the like. These actions exist because
	// Terraform calls them before it deletes a user or a role.
	add(rows{
		"ListSSHPublicKeys":              emptyList("SSHPublicKeys"),
		"ListMFADevices":                 emptyList("MFADevices"),
		"ListSigningCertificates":        emptyList("Certificates"),
		"ListVirtualMFADevices":          emptyAccountList("VirtualMFADevices"),
		"ListServiceSpecificCredentials": emptyList("ServiceSpecificCredentials"),
		"GetLoginProfile":                noPassword,
		"DeleteLoginProfile":             noPassword,
	}, user)
	add(rows{"ListInstanceProfilesForRole": emptyList("InstanceProfiles")}, role)
	return all
}()
