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
	actions string    // MinIO's actions, separated by spaces; any one of them allows the call
	missing *s3.Error // the error that stands for fault.NotFound
	form    form

	// handle returns the value to send as JSON, or nil for a reply without a body.
	handle func(*request) (any, error)
}

// form says how a call differs from plain JSON with status 200.
type form uint8

const (
	sealedBody  form = 1 << iota // the request's body is encrypted
	sealedReply                  // the reply's body is encrypted
	noContent                    // the reply has the status 204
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

// Claims reports whether a path-style request is for one of MinIO's own APIs, and so not for S3.
// The paths of these APIs are also valid keys in a bucket that is called minio, so Claims decides
// by the client's headers.
func Claims(r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/minio/") {
		return false
	}
	agent := r.UserAgent()
	authorization := r.Header.Get("Authorization")
	switch {
	case strings.Contains(agent, " madmin-go/"): // the admin library in mc
		return true
	case strings.HasPrefix(authorization, "Bearer "): // a scrape of metrics; S3 requests never have a bearer token
		return true
	}
	// MinIO's other libraries send the same User-Agent to S3 and to the admin API. But only for the
	// admin API do they sign with an empty region.
	return strings.HasPrefix(agent, "MinIO ") && strings.Contains(authorization, "//s3/aws4_request") &&
		apiPath.MatchString(r.URL.Path)
}

// Find returns the call of a request, or the error that says that ostor does not have it.
func Find(r *http.Request) (*Call, error) {
	rest, isAdmin := strings.CutPrefix(r.URL.Path, "/minio/admin/")
	version, name, _ := strings.Cut(rest, "/")
	if isAdmin && version != "v3" && version != "v4" { // versions 3 and 4 have the same documents
		return nil, errVersion
	}
	if c := calls[r.Method+" "+name]; c != nil && isAdmin {
		return c, nil
	}
	return nil, unsupported(fmt.Sprintf("MinIO's call %.100s", r.URL.EscapedPath()))
}
