package minioapi_test

import (
	"encoding/json"
	"strings"
	"testing"

	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/minioapi"
	"ostor/internal/testkit/must"
)

// newAdministrator makes an account with the settings in n, and returns its client. name is also
// the account's access key.
func (c client) newAdministrator(name string, n admin.NewUser) client {
	c.t.Helper()
	n.Email = name + "@example.com"
	n.Keys = []admin.NewKey{{AccessKey: name, SecretKey: secret}}
	_, _, err := admin.Call[admin.User](c.t.Context(), c.s3().send, "POST", "/users", "", n)
	must.Succeed(c.t, err)
	return c.as(name)
}

// TestEachCallHasAnAction checks that every call is refused to a system account that is denied
// admin:* and nothing else.
func TestEachCallHasAnAction(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	root.s3().run("PUT /box")
	denied := root.newAdministrator("denied", admin.NewUser{System: true, Policy: json.RawMessage(`{"Statement":[
		{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"admin:*","Resource":"*"}]}`)})
	for name := range minioapi.Calls {
		// The name of a call is its method and path. Every call gets the same query, and the
		// body "{}".
		denied.want(name+"?bucket=box&users=denied&listType=all {}", 403, "denies admin:")
	}
	denied.want("GET /minio/admin/v3/trace?s3=true", 403, "denies admin:ServerTrace")
}

// TestDenyOfOtherServices checks that a Deny of everything but S3 and IAM does not block mc. The
// author of such a policy has not thought of MinIO's admin actions.
func TestDenyOfOtherServices(t *testing.T) {
	t.Parallel()
	guarded := startStore(t).newAdministrator("guarded", admin.NewUser{Policy: json.RawMessage(`{"Statement":[
		{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","NotAction":["s3:*","iam:*"],"Resource":"*"}]}`)})
	guarded.run(addUser("new"), "GET list-users")
}

// TestRolesOfAdministrators checks what the roles read-only and customers may do with mc. Only
// customers sets quotas, only read-only sees the cluster, and neither makes users or keys.
func TestRolesOfAdministrators(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	fill(root, "ann")
	const set, get = `PUT set-bucket-quota?bucket=ann-box {"quota":10,"quotatype":"hard"}`,
		"GET get-bucket-quota?bucket=ann-box"
	monitor := root.newAdministrator("monitor", admin.NewUser{Roles: []adminpolicy.Role{adminpolicy.ReadOnly}})
	support := root.newAdministrator("support", admin.NewUser{Roles: []adminpolicy.Role{adminpolicy.Customers}})
	monitor.want(set, 403, "admin:SetLimits")
	support.run(set)
	monitor.want(get, 200, `"size":10`)
	// Only a caller who may see the cluster gets the version number after the word "ostor".
	monitor.want("GET info", 200, `"version":"ostor `)
	if reply := support.run("GET info"); !strings.Contains(reply, `"version":"ostor"`) {
		t.Errorf("the role customers sees the cluster: %s", reply)
	}
	for _, c := range []client{monitor, support} {
		c.want(addUser("new"), 403, "iam:")
		c.want(addKey("", "another", ""), 403, "iam:")
	}
}

// TestDisabledKeyCannotBeMadeAgain checks that a customer cannot remove a user whose key the
// operator has disabled. Otherwise the thief of the key could add the user again, with the same
// secret.
func TestDisabledKeyCannotBeMadeAgain(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	root.newAccount("ann")
	ann := root.as("ann")
	ann.run(addUser("leaked"))

	// The operator disables the user's key through the management API.
	who, err := admin.FindWho(t.Context(), root.s3().send, "leaked")
	must.Succeed(t, err)
	_, _, err = admin.Call[struct{}](t.Context(), root.s3().send, "PATCH", "/users/"+who.ID+"/keys/leaked", "",
		admin.KeyState{Disabled: true})
	must.Succeed(t, err)
	ann.want("DELETE remove-user?accessKey=leaked", 400, "the operator has disabled access key leaked")
	// Whatever adding the user again replies, the key must stay disabled.
	ann.do(addUser("leaked"))
	root.as("leaked").want("GET info", 403, "InvalidAccessKeyId")
}
