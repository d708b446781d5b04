package minioapi

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/iam/miniopolicy"
)

// Call is a call of the API.
type Call struct {
	actions string    // MinIO allows the call with any of these
	missing *s3.Error // for fault.NotFound
	form    form
	// handle returns the reply for package json, or nil for none.
	handle func(*request) (any, error)
}

// form says how a call differs from plain JSON with status 200.
type form uint8

const (
	sealedBody form = 1 << iota
	sealedReply
	noContent
)

const (
	association = "admin:AttachUserOrGroupPolicy admin:UpdatePolicyAssociation"
	anyList     = "admin:ListGroups admin:ListUserPolicies admin:ListUsers"
)

var calls = map[string]*Call{
	"GET info":          {actions: miniopolicy.ServerInfo, handle: serverInfo},
	"GET datausageinfo": {actions: miniopolicy.DataUsageInfo, handle: dataUsage},

	"PUT set-bucket-quota": {actions: miniopolicy.SetBucketQuota, handle: setQuota},
	"GET get-bucket-quota": {actions: miniopolicy.GetBucketQuota, handle: getQuota},

	"PUT add-user":        {"admin:CreateUser", errNoUser, sealedBody, changes(addUser)},
	"PUT set-user-status": {"admin:EnableUser", errNoUser, 0, changes(setUserStatus)},
	"DELETE remove-user":  {"admin:DeleteUser", errNoUser, 0, changes(removeUser)},
	"GET user-info":       {"admin:GetUser", errNoUser, 0, returns(getUser)},
	"GET list-users":      {"admin:ListUsers", errNoUser, sealedReply, returns(listUsers)},

	"PUT update-group-members": {"admin:AddUserToGroup", errNoGroup, 0, changes(updateGroup)},
	"PUT set-group-status":     {"admin:EnableGroup", errNoGroup, 0, changes(setGroupStatus)},
	"GET group":                {"admin:GetGroup", errNoGroup, 0, returns(getGroup)},
	"GET groups":               {"admin:ListGroups", errNoGroup, 0, returns(listGroups)},

	"PUT add-canned-policy":       {"admin:CreatePolicy", errNoPolicy, 0, changes(putPolicy)},
	"DELETE remove-canned-policy": {"admin:DeletePolicy", errNoPolicy, 0, changes(removePolicy)},
	"GET info-canned-policy":      {"admin:GetPolicy", errNoPolicy, 0, returns(getPolicy)},
	"GET list-canned-policies":    {"admin:ListUserPolicies", errNoPolicy, 0, returns(listPolicies)},

	"POST idp/builtin/policy/attach":  {association, errNoPolicy, sealedBody | sealedReply, returns(attachPolicies)},
	"POST idp/builtin/policy/detach":  {association, errNoPolicy, sealedBody | sealedReply, returns(detachPolicies)},
	"PUT set-user-or-group-policy":    {"admin:AttachUserOrGroupPolicy", errNoPolicy, 0, changes(setPolicies)},
	"GET idp/builtin/policy-entities": {anyList, errNoPolicy, sealedReply, returns(listAttachments)},

	"PUT add-service-account": {"admin:CreateServiceAccount", errNoUser, sealedBody | sealedReply, returns(addKey)},

	"POST update-service-account":   {"admin:UpdateServiceAccount", errNoKey, sealedBody | noContent, changes(editKey)},
	"DELETE delete-service-account": {"admin:RemoveServiceAccount", errNoKey, noContent, changes(removeKey)},
	"GET info-service-account":      {"admin:ListServiceAccounts", errNoKey, sealedReply, returns(getKey)},
	"GET info-access-key":           {"admin:ListServiceAccounts", errNoKey, sealedReply, returns(getKey)},
	"GET list-service-accounts":     {"admin:ListServiceAccounts", errNoUser, sealedReply, returns(listKeys)},
	"GET list-access-keys-bulk":     {"admin:ListServiceAccounts", errNoUser, sealedReply, listKeysOfUsers},
}

var apiPath = regexp.MustCompile(`^/minio/(admin|kms)/v\d+/`)

// Claims reports whether a request in path style is for MinIO's own APIs. Their paths are also keys
// in a bucket that is called minio, so the client decides.
func Claims(r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/minio/") {
		return false
	}
	agent := r.UserAgent()
	authorization := r.Header.Get("Authorization")
	switch {
	case strings.Contains(agent, " madmin-go/"): // the admin library in mc
		return true
	case strings.HasPrefix(authorization, "Bearer "): // for metrics; S3 has no such requests
		return true
	}
	// MinIO's other libraries have one name for both APIs, but sign for no region only here.
	return strings.HasPrefix(agent, "MinIO ") && strings.Contains(authorization, "//s3/aws4_request") &&
		apiPath.MatchString(r.URL.Path)
}

// Find returns the call of a request, or the error that says that ostor does not have it.
func Find(r *http.Request) (*Call, error) {
	rest, isAdmin := strings.CutPrefix(r.URL.Path, "/minio/admin/")
	version, name, _ := strings.Cut(rest, "/")
	if isAdmin && version != "v3" && version != "v4" { // these two have the same documents
		return nil, errVersion
	}
	if c := calls[r.Method+" "+name]; c != nil && isAdmin {
		return c, nil
	}
	return nil, unsupported(fmt.Sprintf("MinIO's call %.100s", r.URL.EscapedPath()))
}
