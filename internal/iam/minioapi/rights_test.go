package minioapi_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/iam/minioapi"
	"ostor/internal/version"
)

// attempt is a request about the users, groups, policies or keys of an account. In the request, $
// stands for the account's name.
type attempt struct {
	action string // MinIO's action that allows the request; "" if everybody may send it
	// The status that a caller from another account gets. With 200, the request has affected only
	// that caller's own account.
	stranger int
	request  string
}

// attempts has a request for each call. Sent in this order, they all succeed in an account that the
// function [fill] has made.
var attempts = []attempt{
	{"", 200, "GET info"},
	{"", 200, "GET datausageinfo"},
	{"ListUsers", 200, "GET list-users"},
	{"ListGroups", 200, "GET groups"},
	{"ListUserPolicies", 200, "GET list-canned-policies"},
	{"ListUsers", 200, "GET idp/builtin/policy-entities?user=$-user&user=x&group=$-group&policy=$-policy"},
	{"ListServiceAccounts", 200, "GET list-access-keys-bulk?listType=all&users=$-user"},
	{"GetUser", 404, "GET user-info?accessKey=$-user"},
	{"GetGroup", 404, "GET group?group=$-group"},
	{"GetPolicy", 404, "GET info-canned-policy?name=$-policy&v=2"},
	{"ListServiceAccounts", 404, "GET list-service-accounts?user=$-user"},
	{"ListServiceAccounts", 404, "GET info-service-account?accessKey=$-key"},
	{"ListServiceAccounts", 404, "GET info-access-key?accessKey=$-key"},
	{"CreateUser", 400, `PUT add-user?accessKey=$-user {"secretKey":"another-secret"}`},
	{"CreateServiceAccount", 404, addKey("$-user", "", "")},
	{"UpdateServiceAccount", 404, `POST update-service-account?accessKey=$-key {"newSecretKey":"another-secret"}`},
	{"RemoveServiceAccount", 404, "DELETE delete-service-account?accessKey=$-key"},
	{"UpdatePolicyAssociation", 404, attach("consoleAdmin", "$-user")},
	{"UpdatePolicyAssociation", 404, detach("$-policy", "$-user")},
	{"AttachUserOrGroupPolicy", 404,
		"PUT set-user-or-group-policy?userOrGroup=$-group&isGroup=true&policyName=readonly"},
	{"EnableUser", 404, "PUT set-user-status?accessKey=$-user&status=disabled"},
	{"EnableGroup", 404, "PUT set-group-status?group=$-group&status=disabled"},
	{"AddUserToGroup", 404, `PUT update-group-members {"group":"new","members":["$-user"]}`},
	{"AddUserToGroup", 404, `PUT update-group-members {"group":"$-group","members":["$-user"],"isRemove":true}`},
	{"AddUserToGroup", 404, `PUT update-group-members {"group":"$-group","isRemove":true}`},
	{"CreatePolicy", 200, putPolicy("$-policy", "Deny s3:*")},
	{"DeletePolicy", 200, "DELETE remove-canned-policy?name=$-policy"},
	{"DeleteUser", 404, "DELETE remove-user?accessKey=$-user"},
}

// on returns the request for the account with this name.
func (a attempt) on(account string) string { return strings.ReplaceAll(a.request, "$", account) }

// fill makes an account with one thing of each kind, and returns the client of its root user. The
// account ann gets the bucket ann-box with an object of 5 bytes, ann-user, ann-group and
// ann-policy. It also gets the service accounts ann-key of the user, and ann-own of the root user.
func fill(root client, name string) client {
	root.t.Helper()
	root.newAccount(name)
	c := root.as(name)
	user := name + "-user"
	c.s3().run("PUT /"+name+"-box", "PUT /"+name+"-box/k 12345")
	c.run(addUser(user), putPolicy(name+"-policy", "Allow s3:*"), attach(name+"-policy", user),
		`PUT update-group-members {"group":"`+name+`-group","members":["`+user+`"]}`, addKey(user, name+"-key", ""),
		addKey(name, name+"-own", ""))
	return c
}

// state returns everything that the client can list. The client must be the root user of an account
// that [fill] has made. state also checks that the account's secret keys still work.
func (c client) state() string {
	c.t.Helper()
	name := c.keys.AccessKey
	// The function fill has made three access keys: the user's login and two service accounts.
	for _, key := range []string{"-user", "-key", "-own"} {
		c.as(name + key).s3().run("GET /" + name + "-box/k")
	}
	return c.run("GET list-users", "GET groups", "GET group?group="+name+"-group", "GET list-canned-policies",
		"GET list-access-keys-bulk?listType=all&all=true")
}

// TestAccountsReachNothingOfEachOther sends each call with the names of another account's users,
// groups, policies and keys. Nothing of that account may be shown or changed, not even for the
// system account.
func TestAccountsReachNothingOfEachOther(t *testing.T) {
	t.Parallel()

	// Make sure that attempts covers each call.
	for call := range minioapi.Calls {
		isQuota := strings.HasSuffix(call, "-quota") // a system account reaches all quotas; TestQuota covers them
		if !isQuota && !slices.ContainsFunc(attempts, func(a attempt) bool { return callOf(a.request) == call }) {
			t.Errorf("nobody attempts %s", call)
		}
	}
	root := startStore(t)
	before := map[string]string{}
	for _, name := range []string{"ann", "bob", "cyd"} {
		before[name] = fill(root, name).state()
	}
	for victim := range before {
		for _, c := range []client{root.as("ann"), root.as("bob"), root.as("cyd"), root} {
			if c.keys.AccessKey == victim {
				continue
			}
			for _, a := range attempts {
				// a.stranger is the status that a caller from another account must get. A
				// successful reply must not name anything of the victim.
				if got := c.want(a.on(victim), a.stranger, ""); a.stranger == 200 && strings.Contains(got, victim+"-") {
					t.Errorf("%s: %s shows %s", c.keys.AccessKey, a.on(victim), got)
				}
			}
			// Nobody can make a key for the victim's root user, or take one of the victim's access
			// keys.
			c.want(addKey(victim, "", ""), 404, "NoSuchUser")
			c.want(addKey(victim+"@example.com", "", ""), 404, "NoSuchUser")
			c.want(addKey("", victim+"-key", ""), 400, "already")
			c.want(addUser(victim), 400, "already")
		}
	}
	for name, want := range before {
		if got := root.as(name).state(); got != want {
			t.Errorf("%s has\n%s\nand had\n%s", name, got, want)
		}
	}

	// Only the system account learns the version. The usage that ann sees counts only her own 5
	// bytes.
	root.want("GET info", 200, version.Number)
	root.as("ann").want("GET info", 200, `"version":"ostor"}],"usage":{"size":5}`)
}

// TestEachCallNeedsItsAction checks that each call fails without its action of MinIO, even with all
// other actions, and succeeds with that action alone.
func TestEachCallNeedsItsAction(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	rootUser := fill(root, "ann")
	member := root.as("member")
	rootUser.run(addUser("member"), putPolicy("rights", "Allow s3:*"), attach("rights", "member"))
	for _, a := range attempts {
		if a.action == "" {
			continue
		}
		// The first policy denies just the call's action. The second allows only admin:DisableUser,
		// which is the action of no call. Both must lead to a refusal.
		for _, rights := range [][]string{{"Allow admin:*", "Deny admin:" + a.action}, {"Allow admin:DisableUser"}} {
			rootUser.run(putPolicy("rights", rights...))
			member.want(a.on("ann"), 403, "AccessDenied")
		}
		rootUser.run(putPolicy("rights", "Allow admin:"+a.action))
		member.run(a.on("ann"))
	}

	// Listing the keys of all users needs admin:ListUsers too. mc depends on the exact text of this
	// refusal.
	rootUser.run(putPolicy("rights", "Allow admin:ListServiceAccounts"))
	member.want("GET list-access-keys-bulk?listType=all&all=true", 403, `"Access Denied."`)

	// The Condition of a statement with an admin action is enforced.
	for network, status := range map[string]int{"127.0.0.0/8": 200, "10.0.0.0/8": 403} {
		rootUser.run(`PUT add-canned-policy?name=rights {"Statement":{"Effect":"Allow","Action":"admin:ListGroups",` +
			`"Condition":{"IpAddress":{"aws:SourceIp":"` + network + `"}}}}`)
		member.want("GET groups", status, "")
	}

	// The audit log says that the deletion of the user came through MinIO's API.
	root.s3().want("GET "+admin.Prefix+"/audit?action=iam:DeleteUser", 200, `"via":"minio"`)
}

// TestUserGainsNothing checks that users and service accounts cannot use mc to get more rights than
// they have, or to reach the root user.
func TestUserGainsNothing(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	rootUser := fill(root, "ann")
	member := root.as("member")
	deputy := root.as("deputy")

	// member is allowed "*", which includes no admin action, and deputy is an administrator of the
	// account. narrow and brief are keys of the root user, with a policy and with an expiry. wide
	// and same are keys of member, with a wider policy and without a policy.
	rootUser.run(addUser("member"), putPolicy("star", "Allow *", "Deny s3:List*"), attach("star", "member"),
		addUser("deputy"), attach("consoleAdmin", "deputy"),
		addKey("ann", "narrow", `,"policy":`+policyOf("Allow s3:GetObject")),
		addKey("ann", "brief", `,"expiration":"`+time.Now().Add(time.Hour).Format(time.RFC3339)+`"`))
	member.run(addKey("", "wide", `,"policy":`+policyOf("Allow s3:*", "Allow admin:*")), addKey("member", "same", ""))
	before := rootUser.state()

	for _, key := range []string{"member", "wide", "same", "narrow"} {
		c := root.as(key)
		for _, a := range attempts {
			if a.action != "" {
				c.want(a.on("ann"), 403, "AccessDenied")
			}
		}
		c.want(attach("consoleAdmin", "member"), 403, "")
		c.want(`PUT update-group-members {"group":"ann-group","members":["member"]}`, 403, "")
		c.want(putPolicy("readonly", "Allow admin:*"), 403, "")
		c.want(`POST update-service-account?accessKey=wide {"newPolicy":{}}`, 403, "")
		c.want("GET datausageinfo", 200, `"bucketsUsageInfo":{}`)
		c.s3().want("GET /ann-box", 403, "")
	}

	// No service account makes further keys.
	for _, key := range []string{"wide", "same", "narrow", "brief"} {
		root.as(key).want(addKey("", "", ""), 403, "")
	}
	// Even a user with all rights cannot reach the root user.
	for _, name := range []string{"ann", "ann@example.com"} {
		deputy.want(addKey(name, "", ""), 404, "")
		deputy.want(addUser(name), 400, "")
		deputy.want("DELETE remove-user?accessKey="+name, 404, "")
	}
	deputy.want(`POST update-service-account?accessKey=ann-own {"newSecretKey":"another-secret"}`, 403, "")
	member.want("DELETE delete-service-account?accessKey=member", 404, "is a user")
	if got := deputy.run("GET list-access-keys-bulk?listType=all&all=true"); strings.Contains(got, "ann-own") {
		t.Errorf("a member sees the keys of the owner: %s", got)
	}
	if got := rootUser.state(); got != before {
		t.Errorf("the account has\n%s\nand had\n%s", got, before)
	}
}

// TestUsageFollowsBucketPolicies checks that a user gets the usage of a bucket only if they may
// list the whole bucket, and that the bucket's policy counts for that.
func TestUsageFollowsBucketPolicies(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	user := c.as("ann-user")
	_, id, _ := strings.Cut(c.iam("GetUser&UserName=ann-user", 200), "<UserId>")
	// The function "set" gives the bucket a policy that allows or denies the user to list it. The
	// user's id is the first 16 hex digits of the variable id.
	set := func(effect, more string) {
		c.s3().run(`PUT /ann-box?policy {"Statement":{"Effect":"` + effect + `","Principal":{"AWS":"` + id[:16] +
			`"},"Action":"s3:ListBucket","Resource":"arn:aws:s3:::ann-box"` + more + `}}`)
	}
	set("Deny", "")
	user.want("GET datausageinfo", 200, `"bucketsUsageInfo":{}`)
	c.run(detach("ann-policy", "ann-user"))
	set("Allow", "")
	user.want("GET datausageinfo", 200, `"ann-box":{"size":5`)

	// The right to list one prefix is not enough, even if the request names that prefix.
	set("Allow", `,"Condition":{"StringEquals":{"s3:prefix":"ann"}}`)
	user.want("GET datausageinfo?prefix=ann", 200, `"bucketsUsageInfo":{}`)
}
