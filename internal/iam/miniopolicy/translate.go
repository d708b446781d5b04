package miniopolicy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// CallKey is a condition key that only the calls of MinIO's admin API have. Its values are the
// actions that MinIO accepts for the call, such as admin:CreateUser.
//
// MinIO's actions do not match IAM's: admin:EnableUser needs iam:UpdateUser, which also renames
// users. So a translation allows iam:* on the condition that CallKey has the original action.
const CallKey = "admin:action"

// ServerInfo and DataUsageInfo are MinIO's actions for the figures of `mc admin info` and `mc
// stat`. In ostor everybody gets the figures of the buckets that they may list, unless a policy
// denies the action.
const (
	ServerInfo    = "admin:ServerInfo"
	DataUsageInfo = "admin:DataUsageInfo"
)

// ServerTrace is MinIO's action for `mc admin trace`. It lets a user see the requests of the whole
// account. Without it users see their own requests, unless a policy denies the action.
const ServerTrace = "admin:ServerTrace"

// adminActions are MinIO's actions on users, groups, policies and keys.
var adminActions = strings.Fields(`admin:AddUserToGroup admin:AttachUserOrGroupPolicy admin:CreatePolicy
	admin:CreateServiceAccount admin:CreateUser admin:DeletePolicy admin:DeleteUser admin:DisableGroup
	admin:DisableUser admin:EnableGroup admin:EnableUser admin:GetGroup admin:GetPolicy admin:GetUser
	admin:ListGroups admin:ListServiceAccounts admin:ListUserPolicies admin:ListUsers admin:RemoveServiceAccount
	admin:RemoveUserFromGroup admin:UpdatePolicyAssociation admin:UpdateServiceAccount`)

// AdminActions returns the actions of MinIO's admin API that mean something in ostor.
func AdminActions() []string {
	return append([]string{ServerInfo, DataUsageInfo, ServerTrace, GetBucketQuota, SetBucketQuota}, adminActions...)
}

// These are MinIO's actions for `mc quota`.
const (
	GetBucketQuota = "admin:GetBucketQuota"
	SetBucketQuota = "admin:SetBucketQuota"
)

var (
	// aboutUsers matches the names of actions that look like those in adminActions. An unknown
	// admin action that matches is probably misspelt. One that does not is about MinIO's servers,
	// and can be ignored.
	aboutUsers = regexp.MustCompile(`(?i)user|group|polic|serviceaccount`)
	// ownActions are S3 actions that only MinIO has. Either MinIO never checks them, or ostor
	// refuses their requests.
	ownActions = strings.Fields("s3:ForceDeleteBucket s3:HeadBucket s3:PutObjectFanOut s3:ResetBucketReplicationState")
	// nothing is a statement without any effect in ostor. It fills an empty translation, because a
	// policy needs at least one statement.
	nothing = Statement{Effect: allow, Action: texts{ServerInfo}, Resource: texts{"*"}}
)

// Translate returns the policy of a user that means what doc means in MinIO. It returns an error
// for a document that is no policy, or whose meaning ostor can't keep.
func Translate(doc json.RawMessage) (json.RawMessage, error) {
	list, elements, err := parse(doc)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, errors.New("it has no Statement")
	}
	c := newConverter(list)
	c.refuses = true
	for i, s := range list {
		if name := unknownElement(elements[i]); name != "" {
			c.note("it has the unknown element " + name)
		}
		c.translate(s)
		if len(c.notes) > 0 {
			return nil, fmt.Errorf("statement %d: %s", i+1, c.notes[0])
		}
	}
	return c.policy(), nil
}

// policy returns the translated statements as a policy.
func (c *converter) policy() json.RawMessage {
	if len(c.out) == 0 {
		return Encode([]Statement{nothing})
	}
	return Encode(c.out)
}

// translate checks a statement, and adds what it says about administration, information and S3 to
// c.out.
func (c *converter) translate(s Statement) {
	switch {
	case s.Effect != allow && s.Effect != deny:
		c.note("its Effect must be Allow or Deny")
	case (len(s.Action) == 0) == (len(s.NotAction) == 0):
		c.note("it needs either Action or NotAction")
	case len(s.Resource) > 0 && len(s.NotResource) > 0:
		c.note("it has both Resource and NotResource")
	}
	s.Sid = "" // a statement may become several, which must not have the same Sid
	// First split off the actions whose requests never have a key of the statement's conditions.
	for _, s := range c.withFittingKeys(s) {
		c.administration(s)
		c.information(s)
		c.storage(s)
	}
}

// storage translates what a statement says about S3, and adds the result to c.out.
func (c *converter) storage(s Statement) {
	// Keep only the actions of S3 in both lists, but remember whether the statement had a
	// NotAction.
	excepts := len(s.NotAction) > 0
	s.Action = c.actionsOfS3(s.Action, s.Denies())
	const denied = false // a NotAction denies none of the actions that it lists
	s.NotAction = c.actionsOfS3(s.NotAction, denied)
	// If a NotAction lists no action of S3, the statement applies to all actions of S3.
	if excepts && len(s.NotAction) == 0 {
		s.Action = texts{allS3}
	}
	hasActions := len(s.Action) > 0 || len(s.NotAction) > 0
	hasResources := len(s.Resource) > 0 || len(s.NotResource) > 0
	if hasActions && !hasResources {
		c.note("it has no Resource")
	}
	c.statement(s)
}

// actionsOfS3 returns the S3 actions in a list, and reports each unsupported action in c.notes.
// denied says that the list is the Action of a Deny. No pattern in the result matches an action of
// IAM.
func (c *converter) actionsOfS3(actions texts, denied bool) (left texts) {
	for _, a := range actions {
		service, _, _ := strings.Cut(a, ":")
		// An unknown admin action whose name is about users, groups or policies is probably
		// misspelt, and is reported.
		looksMisspelt := !slices.Contains(adminActions, a) && aboutUsers.MatchString(a)
		switch {
		case a == "*":
			left = append(left, allS3)
		case service == "s3" && (isKnown(a) || matchesCORS(a)):
			left = append(left, a)
		case slices.Contains(ownActions, a), service == "kms", service == "sts" && !denied:
			// These actions have no effect in ostor. ownActions are the S3 actions that only MinIO
			// has.
		case service == "admin" && !looksMisspelt:
			// [converter.administration] and [converter.information] translate the admin actions
			// that matter.
		default:
			c.note(fmt.Sprintf("the action %.80q is not supported", a))
		}
	}
	return left
}

// administration translates what a statement says about managing users, and adds the result to
// c.out. It ignores the statement's resources. An Allow counts only if it spells out "admin:",
// although in MinIO even the action "*" on a single bucket makes an administrator.
func (c *converter) administration(s Statement) {
	calls := slices.DeleteFunc(slices.Clone(adminActions), func(a string) bool { return !s.concerns(a) })
	// conditions translates the conditions of s in place, and returns false if s can never match.
	if len(calls) == 0 || !c.conditions(&s) {
		return
	}

	// The translation is about iam:*. If the original is about only some of MinIO's actions, a
	// condition on CallKey limits it to the calls with these actions.
	out := Statement{Effect: s.Effect, Action: texts{"iam:*"}, Resource: texts{"*"}, Condition: s.Condition}
	if len(calls) < len(adminActions) {
		operator := "StringEquals"
		// A Deny must also apply to the IAM API and the console, whose requests have no CallKey.
		if s.Denies() {
			operator += "IfExists"
		}
		addCondition(&out, condition{operator, CallKey, calls})
	}
	if err := check(&out); err != nil {
		c.note(err.Error())
	}
	c.out = append(c.out, out)
}

// information translates what a statement says about ServerInfo, DataUsageInfo and ServerTrace, and
// adds the result to c.out. For the first two it keeps only a Deny, because they need no Allow in
// ostor.
func (c *converter) information(s Statement) {
	calls := texts{ServerTrace}
	if s.Denies() {
		calls = texts{DataUsageInfo, ServerInfo, ServerTrace}
	}
	calls = slices.DeleteFunc(calls, func(a string) bool { return !s.concerns(a) })
	// conditions translates the conditions of s in place, and returns false if s can never match.
	if len(calls) > 0 && c.conditions(&s) {
		c.out = append(c.out, Statement{Effect: s.Effect, Action: calls, Resource: texts{"*"}, Condition: s.Condition})
	}
}

// concerns reports whether a statement allows or denies an action of MinIO's admin API. An Allow
// must name the action or admin:*, while a Deny counts with any pattern.
func (s Statement) concerns(action string) bool {
	switch {
	case !s.Denies():
		return slices.Contains(s.Action, action) || slices.Contains(s.Action, "admin:*")
	case len(s.NotAction) > 0:
		return !matchesAny(s.NotAction, action)
	}
	return matchesAny(s.Action, action)
}

// IsEmpty reports whether the policy of a service account is missing or empty. Such an account has
// all rights of its user.
func IsEmpty(doc json.RawMessage) bool {
	if len(doc) == 0 {
		return true
	}
	var head struct {
		ID, Version string
		Statement   []any
	}
	d := json.NewDecoder(bytes.NewReader(doc))
	// A policy with a misspelt "Statement" must not count as empty, because an empty policy gives
	// all rights of the user.
	d.DisallowUnknownFields()
	return d.Decode(&head) == nil && head.Version == "" && len(head.Statement) == 0
}

// Refusal returns the reason why a release of MinIO refuses all requests of a service account with
// this policy, or "" if it does not. The reason continues a sentence that begins with "the policy".
func Refusal(doc json.RawMessage) string {
	if IsEmpty(doc) {
		return ""
	}
	var head struct{ Version string }
	list, _, err := parse(doc)
	if err != nil || json.Unmarshal(doc, &head) != nil || head.Version != "2012-10-17" {
		return "is no policy with the Version 2012-10-17"
	}
	isUnknown := func(action string) bool {
		return isOfS3(action) && !strings.ContainsAny(action, "*?") && !isKnown(action) &&
			!slices.Contains(ownActions, action) && !matchesCORS(action)
	}
	for _, s := range list {
		switch {
		case slices.ContainsFunc(s.Action, isUnknown):
			return "has an unknown action"
		case s.Effect != allow && s.Effect != deny, len(s.Action)+len(s.NotAction) == 0:
			return "has a statement without a valid Effect or Action"
		case s.lacksResource():
			return "has a statement without a Resource"
		}
	}
	return ""
}

func isOfS3(action string) bool { return strings.HasPrefix(action, "s3:") }

// lacksResource reports whether a statement has an S3 action, but neither Resource nor NotResource.
func (s Statement) lacksResource() bool {
	return slices.ContainsFunc(s.Action, isOfS3) && len(s.Resource)+len(s.NotResource) == 0
}

// Join returns one policy with the statements of several valid ones.
func Join(docs []json.RawMessage) (json.RawMessage, error) {
	all := []Statement{}
	for _, doc := range docs {
		list, _, err := parse(doc)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return original(all), nil
}
