//go:build linux

package upgrade

import (
	"encoding/json"
	"net/url"
	"strings"

	"ostor/internal/testkit/must"
)

// manage runs ostor-s3-admin on the store, and returns its output. The command must succeed.
func (c client) manage(args ...string) string {
	c.Helper()
	out, err := c.store.output("ostor-s3-admin", args...)
	must.Succeed(c.T, err)
	return out
}

func (c client) decode(text string, into any) {
	c.Helper()
	must.Succeed(c.T, json.Unmarshal([]byte(text), into))
}

// newUser creates an account with its root user. Its email address has name, and is unique to the
// client's feature and round. flags are passed to create-user, and may make it another kind of
// user.
func (c client) newUser(name string, flags ...string) user {
	c.Helper()
	email := name + "@" + c.name() + ".example.com"

	// Use the management API where possible, because a request is much cheaper than a command.
	// 0.1.0 has no such API.
	if c.store.has("0.2.0") && len(flags) == 0 {
		var made struct {
			ID   string
			Keys []struct{ AccessKey, SecretKey string }
		}
		c.decode(c.manager().do(201, "POST "+api+"/users", `{"email":"`+email+`"}`).body, &made)
		return user{id: made.ID, email: email, accessKey: made.Keys[0].AccessKey, secretKey: made.Keys[0].SecretKey}
	}
	var made struct {
		UserID        string
		AWSAccessKeys []struct{ AWSAccessKeyID, AWSSecretAccessKey string }
	}
	c.decode(c.manage(with([]string{"create-user", "--json", "-e", email}, flags...)...), &made)
	return user{id: made.UserID, email: email,
		accessKey: made.AWSAccessKeys[0].AWSAccessKeyID, secretKey: made.AWSAccessKeys[0].AWSSecretAccessKey}
}

// newKey creates another access key for u, and returns u with that key.
func (c client) newKey(u user) user {
	c.Helper()
	var made struct{ AWSAccessKeyID, AWSSecretAccessKey string }
	c.decode(c.manage("gen-access-key", "--json", "-e", u.email), &made)
	u.accessKey = made.AWSAccessKeyID
	u.secretKey = made.AWSSecretAccessKey
	return u
}

// firstUser checks that the user whom ostor serve has created is an administrator after the
// upgrade. It registers the answers that the upgrade must not change, and returns the checks to run
// after the upgrade.
func firstUser(c client) checkAfterUpgrade {
	c.askAll("/")
	c.store.askCommand("ostor-s3-admin", "query-users", "--json")
	return func() {
		c.await(200, "GET "+api+"/users?email="+c.user.email, `"system":true`)
		c.do(201, "POST "+api+"/users", `{"email":"made-by-the-first@example.com"}`)
	}
}

// users stores a user with a revoked key, a disabled user and a system user, and deletes a user.
func users(c client) checkAfterUpgrade {
	revoked := c.newUser("keys")
	disabled := c.newUser("disabled")
	removed := c.newUser("removed")
	system := c.newUser("system", "--system")

	// The user named "keys" loses their first access key. The variables "second" and "third" are
	// that user with two further keys.
	second := c.newKey(revoked)
	c.manage("revoke-access-key", "-e", revoked.email, "-k", revoked.accessKey)
	third := c.newKey(revoked)
	c.manage("disable-user", "-e", disabled.email)
	c.manage("delete-user", "-e", removed.email)
	c = c.as(second).createBucket()
	c.askAll("/")
	c.as(third).askAll(bucketListing)
	for _, u := range []user{revoked, disabled, removed} {
		c.as(u).ask(403, "GET /")
	}
	c.store.askCommand("ostor-s3-admin", "query-user-info", "--json", "-e", second.email)
	return func() {
		// Only the system user may use the management API.
		c.do(403, "GET "+api+"/users", "")
		c.as(system).do(200, "GET "+api+"/users", "")

		// Access keys that the release has created can be revoked, and a user that it has disabled
		// can be enabled. The client c signs with the key of "second".
		c.manage("revoke-access-key", "-e", second.email, "-k", second.accessKey)
		c.manage("enable-user", "-e", disabled.email)
		c.as(c.newKey(third)).await(200, "PUT new", "")
		c.as(third).put("old", "x")
		c.await(403, "GET /", "")
		c.as(disabled).await(200, "GET /", "")
		c.newUser("removed") // the email address of the deleted user is free again
		if _, err := c.store.output("ostor-s3-admin", "create-user", "-e", second.email); err == nil {
			c.Errorf("two users have the address %s", second.email)
		}
	}
}

const readOnly = `{"Statement":[{"Effect":"Allow","Action":["s3:Get*","s3:List*"],"Resource":"*"}]}`

// accounts stores a key set with a policy, and an imported access key with an expiry date. The
// management API calls a key set an account.
func accounts(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	path := api + "/users/" + c.user.id
	var made struct {
		Keys []struct{ AccessKey, SecretKey string }
	}
	c.decode(c.manager().do(201, "POST "+path+"/accounts", `{"name":"reader"}`).body, &made)
	c.manager().do(200, "PATCH "+path+"/accounts/reader", `{"policy":`+readOnly+`}`)
	reader := c.as(user{accessKey: made.Keys[0].AccessKey, secretKey: made.Keys[0].SecretKey})
	imported := c.as(user{accessKey: "key-of-" + c.name(), secretKey: "an imported secret"})
	c.manager().do(201, "POST "+path+"/keys", `{"accessKey":"`+imported.user.accessKey+`","secretKey":"`+
		imported.user.secretKey+`","expires":"2099-12-31T00:00:00Z"}`)
	c.manager().askAll(path, path+"/accounts/reader", api+"/users?key="+imported.user.accessKey,
		"/?ostor-users&emailAddress="+c.user.email)
	reader.askAll(bucketListing)
	imported.askAll(bucketListing)
	return func() {
		imported.put("key", "x")
		reader.do(403, "PUT key", "x")
		c.manager().delete(path + "/accounts/reader")
		reader.await(403, "GET ", "")
	}
}

// teams stores an IAM user whom the operator has created in an account, with an operator group and
// an inline policy.
func teams(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	iamUser := c.as(c.newUser("member", "--owner", c.user.email))
	path := api + "/users/" + iamUser.user.id
	group := api + "/groups/" + c.name()

	// The group lets the user read, and the inline policy lets them write to the inbox.
	c.manager().put(group, `{"policy":`+readOnly+`}`)
	c.manage("join-group", "-g", c.name(), "-e", iamUser.user.email)
	c.manager().do(200, "PATCH "+path,
		`{"policy":{"Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::*/inbox/*"}]}}`)
	iamUser.await(200, "PUT inbox/old", "")
	iamUser.askAll("key", "inbox/old?acl", "/")
	c.manager().askAll(path, group, api+"/users?owner="+c.user.id, api+"/users?group="+c.name())
	return func() {
		iamUser.put("inbox/new", "x")
		iamUser.do(403, "PUT key", "x")
		c.manage("leave-group", "-g", c.name(), "-e", iamUser.user.email)
		iamUser.await(403, "GET key", "")
		c.manager().delete(group)

		// The IAM API also works with the user that the release has created. The user may not
		// create keys, but the account can put the user into a group. readThroughGroup returns its
		// checks as a function, which runs at once here.
		iamUser.iam(403, "CreateAccessKey")
		readThroughGroup(c, iamUser, iamUser.user.email)()
		iamUser.put("inbox/last", "x")
	}
}

// selfService stores a user, a group and a policy that an account has created for itself with the
// IAM API. The returned function runs after the upgrade, and goes on using them.
func selfService(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	c.iam(200, "CreateUser&UserName=app")
	return readThroughGroup(c, c.keyOf("app"), "app")
}

// readThroughGroup uses the IAM API to put a user into a group that may read. It returns a function
// that checks that the user can read, removes them from the group, and checks that they cannot read
// any more.
func readThroughGroup(owner, iamUser client, name string) checkAfterUpgrade {
	arn := owner.iam(200, "CreatePolicy&PolicyName=p&PolicyDocument="+url.QueryEscape(readOnly)).element("Arn")
	owner.iam(200, "CreateGroup&GroupName=g")
	owner.iam(200, "AttachGroupPolicy&GroupName=g&PolicyArn="+arn)
	owner.iam(200, "AddUserToGroup&GroupName=g&UserName="+name)
	return func() {
		iamUser.await(200, "GET key", "")
		owner.iam(200, "RemoveUserFromGroup&GroupName=g&UserName="+name)
		iamUser.await(403, "GET key", "")
	}
}

// temporaryKeys stores the trust relationships of an account, and gets temporary keys with
// GetSessionToken and AssumeRole.
func temporaryKeys(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	guest := c.as(c.newUser("guest"))

	// The account trusts the guest and an OpenID issuer. The issuer is never contacted.
	c.manage("add-trust", "-e", c.user.email, "--issuer", "https://127.0.0.1:1", "--audience", "ostor",
		"--claim", "sub=a")
	_, role, _ := strings.Cut(c.manage("add-trust", "-e", c.user.email, "--user", guest.user.email), "RoleArn: ")
	assume := "Action=AssumeRole&RoleSessionName=test&RoleArn=" + url.QueryEscape(strings.TrimSpace(role))

	// The guest's session is restricted to reading.
	own := c.session("Action=GetSessionToken")
	reader := guest.session(assume + "&Policy=" + url.QueryEscape(readOnly))
	// The target "" lists the bucket. Each temporary key must get the same listing after the
	// upgrade.
	own.askAll(bucketListing)
	reader.askAll(bucketListing)
	c.manager().askAll(api + "/users/" + c.user.id)
	// The returned function runs after the upgrade. The temporary keys must have kept their rights.
	return func() {
		own.put("key", "x")
		reader.do(403, "PUT key", "x")
		guest.session(assume).put("key", "y")

		// Revoking an access key ends the temporary keys that were requested with it.
		c.manage("revoke-access-key", "-e", c.user.email, "-k", c.user.accessKey)
		own.await(403, "GET ", "")
	}
}
