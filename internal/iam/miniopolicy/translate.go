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

// MinIO's actions for the figures of `mc admin info` and `mc stat`. Everybody gets those of the
// buckets that they may list, unless a policy denies it.
const (
	ServerInfo    = "admin:ServerInfo"
	DataUsageInfo = "admin:DataUsageInfo"
)

// ServerTrace is MinIO's action for `mc admin trace`. It lets a user see the requests of the whole
// account. Users see their own without it, unless a policy denies it.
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

// The actions of mc quota.
const (
	GetBucketQuota = "admin:GetBucketQuota"
	SetBucketQuota = "admin:SetBucketQuota"
)

var (
	// aboutUsers tells a misspelling of adminActions from an action on MinIO's servers.
	aboutUsers = regexp.MustCompile(`(?i)user|group|polic|serviceaccount`)
	// ownActions are actions that MinIO never checks, or whose requests ostor refuses.
	ownActions = strings.Fields("s3:ForceDeleteBucket s3:HeadBucket s3:PutObjectFanOut s3:ResetBucketReplicationState")
	// nothing stands for a policy without any effect in ostor, because a policy needs a statement.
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

func (c *converter) translate(s Statement) {
	switch {
	case s.Effect != allow && s.Effect != deny:
		c.note("its Effect must be Allow or Deny")
	case (len(s.Action) == 0) == (len(s.NotAction) == 0):
		c.note("it needs either Action or NotAction")
	case len(s.Resource) > 0 && len(s.NotResource) > 0:
		c.note("it has both Resource and NotResource")
	}
	s.Sid = "" // a statement may become several
	for _, s := range c.withFittingKeys(s) {
		c.administration(s)
		c.information(s)
		c.storage(s)
	}
}

// storage adds what a statement says about S3.
func (c *converter) storage(s Statement) {
	excepts := len(s.NotAction) > 0
	s.Action, s.NotAction = c.actionsOfS3(s.Action, s.Denies()), c.actionsOfS3(s.NotAction, false)
	if excepts && len(s.NotAction) == 0 {
		s.Action = texts{allS3}
	}
	if len(s.Action)+len(s.NotAction) > 0 && len(s.Resource)+len(s.NotResource) == 0 {
		c.note("it has no Resource")
	}
	c.statement(s)
}

// actionsOfS3 checks actions, and returns those of S3. None of them matches an action of IAM.
func (c *converter) actionsOfS3(actions texts, denied bool) (left texts) {
	for _, a := range actions {
		service, _, _ := strings.Cut(a, ":")
		switch {
		case a == "*":
			left = append(left, allS3)
		case service == "s3" && (isKnown(a) || len(corsActions(texts{a}, true)) > 0):
			left = append(left, a)
		case slices.Contains(ownActions, a), service == "kms", service == "sts" && !denied:
		case service == "admin" && (slices.Contains(adminActions, a) || !aboutUsers.MatchString(a)):
		default:
			c.note(fmt.Sprintf("the action %.80q is not supported", a))
		}
	}
	return left
}

// administration adds what a statement says about managing users. Resources do not count for that.
// An Allow must name admin:, although in MinIO "*" on a single bucket makes an administrator.
func (c *converter) administration(s Statement) {
	calls := slices.DeleteFunc(slices.Clone(adminActions), func(a string) bool { return !s.concerns(a) })
	if len(calls) == 0 || !c.conditions(&s) {
		return
	}
	out := Statement{Effect: s.Effect, Action: texts{"iam:*"}, Resource: texts{"*"}, Condition: s.Condition}
	if len(calls) < len(adminActions) {
		operator := "StringEquals"
		if s.Denies() { // the IAM API and the console must be no way around it
			operator += "IfExists"
		}
		addCondition(&out, condition{operator, CallKey, calls})
	}
	if err := check(&out); err != nil {
		c.note(err.Error())
	}
	c.out = append(c.out, out)
}

// information adds a statement's Deny of ServerInfo and DataUsageInfo, and what it says about
// ServerTrace.
func (c *converter) information(s Statement) {
	calls := slices.DeleteFunc(texts{DataUsageInfo, ServerInfo, ServerTrace}, func(a string) bool {
		return !s.concerns(a) || !s.Denies() && a != ServerTrace
	})
	if len(calls) > 0 && c.conditions(&s) {
		c.out = append(c.out, Statement{Effect: s.Effect, Action: calls, Resource: texts{"*"}, Condition: s.Condition})
	}
}

// concerns reports whether a statement allows or denies an action of MinIO's admin API.
func (s Statement) concerns(action string) bool {
	switch {
	case !s.Denies():
		return slices.Contains(s.Action, action) || slices.Contains(s.Action, "admin:*")
	case len(s.NotAction) > 0:
		return !matchesAny(s.NotAction, action)
	}
	return matchesAny(s.Action, action)
}

// IsEmpty reports whether the policy of a service account stands for all rights of its user.
func IsEmpty(doc json.RawMessage) bool {
	var head struct {
		ID, Version string
		Statement   []any
	}
	d := json.NewDecoder(bytes.NewReader(doc))
	d.DisallowUnknownFields() // a misspelt Statement must not give all rights of the user
	return len(doc) == 0 || d.Decode(&head) == nil && head.Version == "" && len(head.Statement) == 0
}

// Refusal returns why a release of MinIO refuses all requests of a service account with this
// policy, or "". It completes the words "the policy".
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
			!slices.Contains(ownActions, action) && len(corsActions(texts{action}, true)) == 0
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
