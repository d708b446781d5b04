package minioapi_test

import (
	"net/url"
	"strings"
	"testing"
)

const (
	editKey  = "POST update-service-account?accessKey=ann-key "
	keyInfo  = "GET info-access-key?accessKey=ann-key"
	entities = "GET idp/builtin/policy-entities"
	bulk     = "GET list-access-keys-bulk?listType="
)

// ofGroup turns a request from attach or detach into one that names a group in place of a user.
func ofGroup(request string) string { return strings.Replace(request, `"user":`, `"group":`, 1) }

// members returns a request that adds users to ann-group. list is the inside of a JSON list without
// its outer quotes, and more has further JSON fields, such as isRemove.
func members(list, more string) string {
	return `PUT update-group-members {"group":"ann-group","members":["` + list + `"]` + more + `}`
}

// putInline gives a user or group an inline policy through the IAM API. kind is "User" or "Group".
func (c client) putInline(kind, identity, name string, statements ...string) {
	c.t.Helper()
	c.iam("Put"+kind+"Policy&"+kind+"Name="+identity+"&PolicyName="+name+"&PolicyDocument="+
		url.QueryEscape(policyOf(statements...)), 200)
}

// TestChangesTakeEffect takes the access of a key away in each possible way, and gives it back. An
// S3 request with the key must see each change at once.
func TestChangesTakeEffect(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	// then runs some admin requests, and checks the status that ann-key gets for a read afterwards.
	then := func(status int, requests ...string) {
		t.Helper()
		c.run(requests...)
		c.as("ann-key").s3().want("GET /ann-box/k", status, "")
	}

	// Change the key itself, and the status of its user.
	then(403, editKey+`{"newStatus":"off"}`)
	c.want(keyInfo, 200, `"accountStatus":"off"`)
	then(403, editKey+`{"newName":"n","newDescription":"d"}`)
	then(200, editKey+`{"newStatus":"on"}`)
	c.want(keyInfo, 200, `"name":"n","description":"d"`)
	then(403, editKey+`{"newSecretKey":"another-secret"}`)
	then(200, editKey+`{"newSecretKey":"`+secret+`"}`)
	then(403, editKey+`{"newPolicy":`+policyOf("Allow s3:PutObject")+`}`)
	then(200, editKey+`{"newPolicy":{}}`)
	then(403, "DELETE delete-service-account?accessKey=ann-key")
	then(200, addKey("ann-user", "ann-key", ""))
	then(403, "PUT set-user-status?accessKey=ann-user&status=disabled")
	then(200, "PUT set-user-status?accessKey=ann-user&status=enabled")

	// Change the policies of the key's user.
	const set = "PUT set-user-or-group-policy?userOrGroup=ann-user&policyName="
	// The quotes in the first argument of attach make two names in the request's JSON list. The
	// first argument of members below does the same.
	then(403, putPolicy("no", "Deny s3:*"), attach(`no","readonly`, "ann-user"))
	then(403, detach("readonly", "ann-user"))
	then(403, set+"no,readwrite")
	then(200, set+"readwrite")
	c.putInline("User", "ann-user", "no", "Deny s3:*")
	then(403, attach("no", "ann-user"), detach("no", "ann-user"))
	c.want("GET user-info?accessKey=ann-user", 200, `"readwrite,inline:user/no/ann-user"`)
	// A request with an empty list of policies takes all policies away.
	then(403, set)

	// Give the rights through the user's group. Then replace the built-in policy, and delete the
	// user.
	then(200, ofGroup(attach("readonly", "ann-group")))
	then(403, "PUT set-group-status?group=ann-group&status=disabled")
	then(200, "PUT set-group-status?group=ann-group&status=enabled")
	then(403, addUser("first"), members("first", ""), members(`first","ann-user`, `,"isRemove":true`))
	then(200, members("ann-user", ""), attach("readonly", "ann-user"))
	then(403, putPolicy("readonly", "Allow s3:ListBucket"))
	c.want("GET info-canned-policy?name=readonly", 200, "s3:ListBucket")
	then(200, putPolicy("readonly", "Allow s3:GetObject"))
	then(403, "DELETE remove-user?accessKey=ann-user")
}

// TestEachStepNeedsItsIAMAction checks that a call is refused, and changes nothing, if any one of
// the IAM actions that it consists of is denied.
func TestEachStepNeedsItsIAMAction(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	c.run(addUser("member"), attach("readonly", "ann-user"), attach("readonly", "member"))
	c.putInline("Group", "ann-group", "p", "Allow s3:ListBucket")
	c.putInline("User", "member", "p", "Allow iam:*")
	member := c.as("member")
	before := c.state()
	const ofUser = "ListAttachedUserPolicies ListUserPolicies ListGroupsForUser "
	const set = "PUT set-user-or-group-policy?userOrGroup=ann-user&policyName="
	// Each request comes with the IAM actions that it needs.
	for request, actions := range map[string]string{
		"GET list-users":                   ofUser + "ListUsers",
		"GET user-info?accessKey=ann-user": ofUser + "GetUser",
		"GET group?group=ann-group":        "GetGroup ListAttachedGroupPolicies ListGroupPolicies",
		"GET list-canned-policies":         "ListPolicies GetPolicyVersion",
		entities:                           "ListUsers ListGroups ListUserPolicies",
		entities + "?user=ann-user":        ofUser + "ListGroupPolicies",
		entities + "?group=ann-group":      "ListGroupPolicies",
		set + "writeonly":                  "ListUserPolicies DetachUserPolicy AttachUserPolicy",
		detach("readonly", "ann-user"):     "DetachUserPolicy",
		putPolicy("readonly", "Deny s3:*"): "CreatePolicy ListEntitiesForPolicy DetachUserPolicy AttachUserPolicy",
		members("member", ""):              "AddUserToGroup",

		members("ann-user", `,"isRemove":true`):                "RemoveUserFromGroup",
		editKey + `{"newSecretKey":"another-secret"}`:          "UpdateAccessKey CreateAccessKey",
		"GET info-canned-policy?name=inline:group/p/ann-group": "GetGroupPolicy",
		"GET info-canned-policy?name=provider-inline:ann-user": "GetUserPolicy",
	} {
		for action := range strings.FieldsSeq(actions) {
			c.putInline("User", "member", "p", "Allow iam:*", "Deny iam:"+action)
			member.want(request, 403, "iam:"+action)
		}
	}

	// A caller who may not read the user's policies still gets the key's other fields.
	for _, action := range []string{"GetPolicyVersion", "ListGroupsForUser"} {
		c.putInline("User", "member", "p", "Allow iam:*", "Deny iam:"+action)
		member.want(keyInfo, 200, `"impliedPolicy":true,"userType"`)
	}
	// A call about several users fails if one of them is refused, whether that is the first or the
	// last.
	for _, user := range []string{"ann-user", "member"} {
		c.iam("PutUserPolicy&UserName=member&PolicyName=p&PolicyDocument="+url.QueryEscape(`{"Statement":
			{"Effect":"Allow","Action":"iam:*","NotResource":"arn:aws:iam::*:user/`+user+`"}}`), 200)
		member.want("GET list-users", 403, "user/"+user)
		member.want(putPolicy("readonly", "Deny s3:*"), 403, "user/"+user)
	}
	if got := c.state(); got != before {
		t.Errorf("the account has\n%s\nand had\n%s", got, before)
	}
}

// TestReplies checks the JSON of the calls that list or describe something.
func TestReplies(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	// The odd quotes put two policies, readonly and ann-policy, into the request's JSON list.
	c.run(addUser("idle"), ofGroup(attach(`readonly","ann-policy`, "ann-group")))
	const group = `[{"group":"ann-group","policies":["ann-policy","readonly"]}]}`
	const identities = `"policyMappings":[{"policy":"ann-policy","users":["ann-user"],"groups":["ann-group"]}`
	// Each pair is a request, and a part of its reply. Z" is the end of a timestamp, and shows that
	// nothing stands between that time and the text after it.
	for _, r := range [][2]string{
		{entities, identities + ","},
		// In this table, Z" is the end of a time. It shows that no other field or item stands at
		// that place.
		{entities + "?policy=ann-policy&user=idle", `Z",` + identities + "]"},
		{entities + "?group=ann-group&group=ann-group", group},
		{entities + "?user=ann-user", `"user":"ann-user","policies":["ann-policy"],"memberOfMappings":` + group},
		{"GET group?group=ann-group", `"members":["ann-user"]`},
		{"GET list-canned-policies", `"ann-policy":` + policyOf("Allow s3:*")},
		{"GET info-canned-policy?name=ann-policy&v=2", `"ann-policy","Policy":` + policyOf("Allow s3:*") + `,"Create`},
		{keyInfo, `"accountStatus":"on","impliedPolicy":true`},
		{keyInfo, "s3:GetBucketLocation"},
		{"GET info-access-key?accessKey=ann-own", "admin:*"},
		{bulk + "all", `{"ann":{"serviceAccounts":[{"accessKey":"ann-own"`},
		{bulk + "all&all=true", `"idle":{"serviceAccounts":null}`},
		{bulk + "svcacc-only&all=true", `Z"}]}}`},
		{bulk + "users-only&all=true", `{"ann":{"serviceAccounts":null},"ann-user"`},
	} {
		c.want(r[0], 200, r[1])
	}

	// The root user can be named by their access key, by the key of the request, or by their
	// address.
	for _, name := range []string{"ann", "ann-own", "ann@example.com"} {
		c.as("ann-own").want("GET list-service-accounts?user="+name, 200, `"parentUser":"ann"`)
	}

	// Only the key ann-own itself can name its user in this way. A request with another key finds
	// no user with the name ann-own.
	c.want(addKey("ann-own", "", ""), 404, "NoSuchUser")
	// The call that adds a user cannot set a policy.
	c.want(`PUT add-user?accessKey=new {"secretKey":"the-secret","policy":"p"}`, 501, "not supported")
	// A request that names no user lists the service accounts of the caller's user.
	c.as("ann-key").want("GET list-service-accounts", 200, `[{"accessKey":"ann-key"`)
}

// TestRefusalsAreReported checks that a removal of rights fails if it cannot be done. It must not
// seem to succeed while the access stays.
func TestRefusalsAreReported(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	importUsers(root, root.newAccount("ann"))
	c := root.as("ann")
	member := root.as("member")
	c.run(addUser("member"), attach("readonly", "alice"))

	// A customer cannot remove the rights that alice has from the import.
	c.want("PUT set-user-or-group-policy?userOrGroup=alice&policyName=", 400, "ask them to remove it")

	// A user who may only list cannot detach a policy. And a listing fails as a whole if the user
	// may not see one of its parts.
	c.putInline("User", "member", "p", "Allow iam:List*", "Deny iam:ListGroupPolicies")
	member.want(detach("readonly", "alice"), 403, "DetachUserPolicy")
	c.run(members("member", ""))
	member.want(entities+"?group=ann-group&policy=x", 403, "")

	// The user cannot delete a key that the IAM API has made for them, or name it as a new key's
	// user.
	_, key, _ := strings.Cut(c.iam("CreateAccessKey&UserName=member", 200), "<AccessKeyId>")
	key, _, _ = strings.Cut(key, "<")
	c.want("GET list-service-accounts?user=member", 200, key)
	member.want("DELETE delete-service-account?accessKey="+key, 403, "DeleteAccessKey")
	member.want(addKey(key, "", ""), 403, "")

	c.run(addKey("", "narrow", `,"policy":`+policyOf("Allow s3:*")))
	// A key that may manage nothing is refused before any decryption, so it gets 403 and not 400.
	c.as("narrow").want("PUT /minio/admin/v3/add-user?accessKey=x no-envelope", 403, "")
}
