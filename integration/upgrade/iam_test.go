//go:build linux

package upgrade

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
)

const (
	iamForm  = "Version=2010-05-08&Action="
	formType = "Content-Type: application/x-www-form-urlencoded"
	mc       = "/minio/admin/v3/"
	mcAgent  = "User-Agent: MinIO (linux; amd64) madmin-go/3.0.70"
)

// iamUsers stores an IAM user with tags, keys, a group, an inline policy and a permissions
// boundary. It also deletes a user. The returned function runs after the upgrade, and goes on using
// these users.
func iamUsers(c client) checkAfterUpgrade {
	const app = "&UserName=app"
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	boundary := c.iam(200, "CreatePolicy&PolicyName=objects&PolicyDocument="+allow("s3:*Object", "*")).element("Arn")
	c.iam(200, "CreateUser&UserName=old&Tags.member.1.Key=team&Tags.member.1.Value=blue&PermissionsBoundary="+boundary)
	c.iam(200, "UpdateUser&UserName=old&NewUserName=app&NewPath=/staff/")
	c.iam(200, "PutUserPolicy"+app+"&PolicyName=inbox&PolicyDocument="+allow("s3:PutObject", c.arn("/inbox/*")))
	c.iam(200, "CreateGroup&GroupName=readers&Path=/teams/")
	c.iam(200, "PutGroupPolicy&GroupName=readers&PolicyName=read&PolicyDocument="+url.QueryEscape(readOnly))
	c.iam(200, "AddUserToGroup&GroupName=readers"+app)
	active := c.keyOf("app")
	inactive := c.keyOf("app")
	setStatus := "UpdateAccessKey" + app + "&AccessKeyId=" + inactive.user.accessKey + "&Status="
	c.iam(200, setStatus+"Inactive")
	c.iam(200, "CreateUser&UserName=gone")
	c.iam(200, "DeleteUser&UserName=gone")

	// The inline policy lets the user write to the inbox, and the group lets them read.
	active.await(200, "PUT inbox/old", "")
	active.askAll("key")
	active.ask(403, "GET ") // the group allows listing, but the permissions boundary does not
	inactive.ask(403, "GET key")
	c.askIAM("ListUsers", "GetUser"+app, "ListUserTags"+app, "ListAccessKeys"+app, "ListGroupsForUser"+app,
		"ListUserPolicies"+app, "GetUserPolicy&PolicyName=inbox"+app, "ListGroups", "GetGroup&GroupName=readers",
		"GetGroupPolicy&GroupName=readers&PolicyName=read")
	return func() {
		active.put("inbox/new", "x")
		active.do(403, "PUT key", "y")

		// The name app is taken, even in capitals. The name of the deleted user is free.
		c.iam(409, "CreateUser&UserName=APP")
		c.iam(200, "CreateUser&UserName=gone")

		// Changes to the old keys and to the boundary take effect.
		c.iam(200, setStatus+"Active")
		c.iam(200, "DeleteUserPermissionsBoundary"+app)
		inactive.await(200, "GET ", "")
		c.iam(200, "DeleteAccessKey"+app+"&AccessKeyId="+active.user.accessKey)
		active.await(403, "GET key", "")
	}
}

// iamPolicies stores a managed policy whose default version is not its newest, and attaches a
// built-in policy to a user.
func iamPolicies(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()

	// Version vN of the policy allows reading only the object vN. v2 becomes the default, and v4 is
	// deleted.
	document := func(key string) string { return "&PolicyDocument=" + allow("s3:GetObject", c.arn("/"+key)) }
	arn := "&PolicyArn=" + c.iam(200, "CreatePolicy&PolicyName=p&Path=/apps/&Description=one+key"+
		"&Tags.member.1.Key=team&Tags.member.1.Value=blue"+document("v1")).element("Arn")
	for _, version := range []string{"v2", "v3", "v4"} {
		c.put(version, "x")
		c.iam(200, "CreatePolicyVersion"+arn+document(version))
	}
	c.iam(200, "SetDefaultPolicyVersion&VersionId=v2"+arn)
	c.iam(200, "DeletePolicyVersion&VersionId=v4"+arn)
	c.iam(200, "CreateUser&UserName=app")
	c.iam(200, "AttachUserPolicy&UserName=app"+arn)
	c.iam(200, "CreateUser&UserName=reader")
	c.iam(200, "AttachUserPolicy&UserName=reader&PolicyArn=arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
	app := c.keyOf("app")
	reader := c.keyOf("reader")

	app.askAll("v2")
	app.ask(403, "GET v3")
	reader.askAll("v3")
	c.askIAM("ListPolicies&Scope=Local", "GetPolicy"+arn, "ListPolicyVersions"+arn, "ListPolicyTags"+arn,
		"GetPolicyVersion&VersionId=v3"+arn, "ListEntitiesForPolicy"+arn, "ListAttachedUserPolicies&UserName=reader")
	return func() {
		reader.do(403, "PUT new", "x")
		// A policy that is attached cannot be deleted, and the number of a deleted version is not
		// used again.
		c.iam(409, "DeletePolicy"+arn)
		if id := c.iam(200, "CreatePolicyVersion"+arn+document("v4")).element("VersionId"); id != "v5" {
			c.Errorf("the version after the deleted v4 is %s, want v5", id)
		}
		c.iam(200, "SetDefaultPolicyVersion&VersionId=v3"+arn)
		app.await(200, "GET v3", "")
		app.await(403, "GET v2", "")
	}
}

// iamRoles stores a role that trusts a user, and gets temporary keys for that role. After the
// upgrade, these keys must keep following the role's policies, and only the trusted user may assume
// the role.
func iamRoles(c client) checkAfterUpgrade {
	const role = "&RoleName=auditor"
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	trusted := c.iam(200, "CreateUser&UserName=trusted").element("Arn")
	c.iam(200, "CreateUser&UserName=other")
	arn := c.iam(200, "CreateRole"+role+"&Description=reads&MaxSessionDuration=43200&Tags.member.1.Key=team"+
		"&AssumeRolePolicyDocument="+trust("sts:AssumeRole", "AWS", trusted, "")).element("Arn")
	c.iam(200, "AttachRolePolicy"+role+"&PolicyArn=arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
	c.iam(200, "PutRolePolicy"+role+"&PolicyName=notes&PolicyDocument="+allow("s3:PutObject", c.arn("/notes/*")))
	caller := c.keyOf("trusted")
	other := c.keyOf("other")
	assume := "Action=AssumeRole&RoleSessionName=review&RoleArn=" + arn
	session := caller.session(assume)

	session.askAll("key")
	caller.ask(403, "GET key")
	c.askIAM("ListRoles", "GetRole"+role, "ListRoleTags"+role, "ListAttachedRolePolicies"+role,
		"GetRolePolicy&PolicyName=notes"+role)
	return func() {
		session.put("notes/old", "x")
		session.do(403, "PUT key", "y")
		caller.session(assume).put("notes/new", "x")
		other.do(403, "POST /", assume, formType)
		c.iam(200, "DeleteRolePolicy&PolicyName=notes"+role)
		session.await(403, "PUT notes/last", "")
	}
}

// sessionTags gets temporary keys with a session tag and a source identity. Their session token has
// format version 2.
func sessionTags(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("blue/key", "x")
	c.put("red/key", "x")
	trusted := c.iam(200, "CreateUser&UserName=trusted").element("Arn")

	// The role may use the objects under two prefixes: the value of its session's tag "team", and
	// its source identity.
	arn := c.iam(200, "CreateRole&RoleName=team&MaxSessionDuration=43200&AssumeRolePolicyDocument="+
		trust("sts:*", "AWS", trusted, "")).element("Arn")
	c.iam(200, "PutRolePolicy&RoleName=team&PolicyName=own&PolicyDocument="+
		allow("s3:*", c.arn("/${aws:PrincipalTag/team}/*")))
	c.iam(200, "PutRolePolicy&RoleName=team&PolicyName=home&PolicyDocument="+
		allow("s3:*", c.arn("/${aws:SourceIdentity}/*")))
	caller := c.keyOf("trusted")
	assume := "Action=AssumeRole&RoleSessionName=work&SourceIdentity=kim&RoleArn=" + arn +
		"&Tags.member.1.Key=team&Tags.member.1.Value="
	blue := caller.session(assume + "blue")
	// The first byte of a token is its format version. Four characters of base64 are enough to
	// decode it.
	if first, err := base64.URLEncoding.DecodeString(blue.user.token[:4]); err != nil || first[0] != 2 {
		c.Errorf("the token begins with %x, want version 2: %v", first, err)
	}
	blue.askAll("blue/key")
	blue.ask(403, "GET red/key")
	return func() {
		blue.put("kim/new", "x")
		blue.do(403, "PUT ann/new", "x")
		caller.session(assume+"red").put("red/new", "x")
	}
}

// endedSessions disables an access key and enables it again. The temporary keys that were requested
// with it before must stay revoked, and those that are requested afterwards must work.
func endedSessions(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	c.iam(200, "CreateUser&UserName=app")
	c.iam(200, "PutUserPolicy&UserName=app&PolicyName=read&PolicyDocument="+url.QueryEscape(readOnly))
	app := c.keyOf("app")
	switchOffAndOn := func() {
		setStatus := "UpdateAccessKey&UserName=app&AccessKeyId=" + app.user.accessKey + "&Status="
		c.iam(200, setStatus+"Inactive")
		app.await(403, "GET key", "")
		c.iam(200, setStatus+"Active")
		app.await(200, "GET key", "")
	}
	earlier := app.session("Action=GetSessionToken")
	earlier.await(200, "GET key", "")
	switchOffAndOn()
	later := app.session("Action=GetSessionToken")
	earlier.await(403, "GET key", "")
	// Register these two requests, whose replies must be the same after the upgrade.
	earlier.ask(403, "GET key")
	later.askAll("key")
	return func() {
		switchOffAndOn()
		later.await(403, "GET key", "")
		earlier.do(403, "GET key", "")
		app.session("Action=GetSessionToken").await(200, "GET key", "")
	}
}

// iamProviders stores an OpenID provider and a role that trusts it, and exchanges an ID token for
// temporary keys.
func iamProviders(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	issuer := c.store.provider
	arn := c.iam(200, "CreateOpenIDConnectProvider&Url="+issuer.URL+"&ClientIDList.member.1=app&Tags.member.1.Key=team"+
		"&ThumbprintList.member.1="+strings.Repeat("ab", 20)).element("OpenIDConnectProviderArn")

	// The role trusts the subjects that begin with "shop". Each subject may use the objects whose
	// prefix is the subject's name.
	subject := strings.TrimPrefix(issuer.URL, "http://") + ":sub"
	condition := fmt.Sprintf(`,"Condition":{"StringLike":{%q:"shop*"}}`, subject)
	role := c.iam(200, "CreateRole&RoleName=shop&MaxSessionDuration=43200&AssumeRolePolicyDocument="+
		trust("sts:AssumeRoleWithWebIdentity", "Federated", arn, condition)).element("Arn")
	c.iam(200, "PutRolePolicy&RoleName=shop&PolicyName=own&PolicyDocument="+allow("s3:*", c.arn("/${"+subject+"}/*")))

	// assume returns the form that exchanges an ID token of this subject for temporary keys.
	assume := func(sub string) string {
		token, err := issuer.token(claims{"sub": sub, "aud": "app"})
		if err != nil {
			c.Fatal(err)
		}
		return "Action=AssumeRoleWithWebIdentity&RoleSessionName=web&RoleArn=" + role + "&WebIdentityToken=" + token
	}
	session := c.anonymous().session(assume("shop1"))
	session.put("shop1/key", "x")

	// The role's policy allows reading this object only if the temporary keys still carry the
	// subject of the ID token.
	session.askAll("shop1/key")
	session.ask(403, "GET shop2/key")
	c.askIAM("ListOpenIDConnectProviders", "GetOpenIDConnectProvider&OpenIDConnectProviderArn="+arn,
		"GetRole&RoleName=shop")
	return func() {
		c.anonymous().session(assume("shop2")).put("shop2/key", "x")
		c.anonymous().do(403, "POST /", assume("stranger"), formType)
		c.iam(200, "DeleteOpenIDConnectProvider&OpenIDConnectProviderArn="+arn)
		c.anonymous().do(403, "POST /", assume("shop2"), formType)
	}
}

// principals stores a bucket policy that names an IAM user, and then renames that user. The policy
// must go on applying to the renamed user, and not to a new user with the old name.
func principals(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	arn := c.iam(200, "CreateUser&UserName=app").element("Arn")
	c.setPolicy(`{"Effect":"Allow","Principal":{"AWS":"` + arn + `"},"Action":"s3:GetObject","Resource":"BUCKET/*"}`)
	c.iam(200, "UpdateUser&UserName=app&NewUserName=renamed")
	c.iam(200, "CreateUser&UserName=app")
	named := c.keyOf("renamed")
	namesake := c.keyOf("app")
	// The renamed user may read the object, and the new user with the old name may not.
	named.await(200, "GET key", "")
	named.askAll("key")
	namesake.ask(403, "GET key")
	c.askAll("?policy")
	// After the upgrade, deleting the policy must end the renamed user's access.
	return func() {
		c.delete("?policy")
		named.await(403, "GET key", "")
	}
}

// minioAdmin stores what only MinIO's admin API can create: the original text of a policy that
// ostor has translated, a disabled user and a disabled group.
func minioAdmin(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", "x")
	c.put(mc+"add-canned-policy?name=read", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
		`"Action":["s3:GetObject","s3:ListBucket"],"Resource":["`+c.arn("/*")+`"]}]}`, mcAgent)

	// One user gets the policy directly, and the other through a group. Then the first user and the
	// group are disabled.
	c.iam(200, "CreateUser&UserName=off")
	c.iam(200, "CreateUser&UserName=grouped")
	off := c.keyOf("off")
	grouped := c.keyOf("grouped")
	c.put(mc+"update-group-members", `{"group":"team","members":["grouped"]}`, mcAgent)
	c.put(mc+"set-user-or-group-policy?policyName=read&userOrGroup=off&isGroup=false", "", mcAgent)
	c.put(mc+"set-user-or-group-policy?policyName=read&userOrGroup=team&isGroup=true", "", mcAgent)
	setStatus := func(status string) {
		c.put(mc+"set-user-status?accessKey=off&status="+status, "", mcAgent)
		c.put(mc+"set-group-status?group=team&status="+status, "", mcAgent)
	}
	setStatus("disabled")
	for _, call := range []string{"info-canned-policy?name=read", "user-info?accessKey=off", "group?group=team"} {
		c.ask(200, "GET "+mc+call, mcAgent)
	}
	off.ask(403, "GET key")
	grouped.ask(403, "GET key")
	return func() {
		setStatus("enabled")
		off.await(200, "GET key", "")
		grouped.await(200, "GET ", "") // as in MinIO, the resource BUCKET/* also covers the bucket itself
	}
}

// minioSharing stores a MinIO policy that allows s3:*. Release 0.3.0 translated it in a way that
// lets the user make a bucket public with an ACL. Today's programs must refuse that.
func minioSharing(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put(mc+"add-canned-policy?name=team", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
		`"Action":["s3:*"],"Resource":["`+c.arn("/*")+`"]},{"Effect":"Deny","Action":["s3:PutBucketPolicy"],`+
		`"Resource":["`+c.arn("")+`"]}]}`, mcAgent)
	c.iam(200, "CreateUser&UserName=app")
	c.put(mc+"set-user-or-group-policy?policyName=team&userOrGroup=app&isGroup=false", "", mcAgent)
	app := c.keyOf("app")
	app.await(200, "PUT key", "")
	app.askAll("key")
	return func() {
		// A public ACL for the bucket is refused. An upload with a public ACL succeeds, but its
		// object does not become public.
		app.do(403, "PUT ?acl", "", "X-Amz-Acl: public-read")
		app.put("new", "x", "X-Amz-Acl: public-read")
		c.anonymous().do(403, "GET new", "")

		// The text of the policy must be marked as a translation from MinIO. Only with that mark
		// does ostor still correct the policy after a client has read it and written it back.
		arn := c.iam(200, "ListPolicies&Scope=Local").element("Arn")
		text := c.iam(200, "GetPolicyVersion&VersionId=v1&PolicyArn="+arn).element("Document")
		if !strings.Contains(text, "TranslatedFromMinIO") {
			c.Errorf("whoever writes this text back loses its correction: %s", text)
		}
	}
}

// iam sends an IAM action with its parameters, such as "GetUser&UserName=app". The reply must have
// this status.
func (c client) iam(status int, action string) reply {
	c.Helper()
	return c.do(status, "POST /", iamForm+action, formType)
}

// askIAM registers read-only IAM actions, whose replies must be the same before and after the
// upgrade.
func (c client) askIAM(actions ...string) {
	for _, action := range actions {
		c.store.add(&question{name: fmt.Sprintf("%s by %q", action, c.user.email), status: 200,
			send: func() (reply, error) {
				r, err := c.send("POST /", iamForm+action, formType)
				// Add an XML declaration, because only a body that has one is compared element by
				// element.
				if !strings.HasPrefix(r.body, "<?xml") {
					r.body = `<?xml version="1.0"?>` + r.body
				}
				return r, err
			}})
	}
}

// keyOf creates an access key for an IAM user in the client's account, and returns a client that
// signs with that key.
func (c client) keyOf(name string) client {
	c.Helper()
	return c.withKeysIn(c.iam(200, "CreateAccessKey&UserName="+name), name)
}

// session sends a form to STS, and returns a client that signs with the temporary keys in the
// reply. The keys last 12 hours.
func (c client) session(form string) client {
	c.Helper()
	return c.withKeysIn(c.do(200, "POST /", form+"&Version=2011-06-15&DurationSeconds=43200", formType), "a session")
}

// withKeysIn returns a client that signs with the keys in a reply of IAM or STS. name stands for
// that client in messages.
func (c client) withKeysIn(r reply, name string) client {
	return c.as(user{email: name, accessKey: r.element("AccessKeyId"), secretKey: r.element("SecretAccessKey"),
		token: r.element("SessionToken")})
}

// arn returns the ARN of the client's bucket, followed by a path.
func (c client) arn(path string) string { return "arn:aws:s3:::" + c.bucket + path }

// allow returns a policy that allows one action on one resource, escaped for use in a form.
func allow(action, resource string) string {
	return url.QueryEscape(fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":%q}]}`, action, resource))
}

// trust returns a role's trust policy, escaped for use in a form. kind is the type of the
// principal, such as "AWS" or "Federated". more is JSON with further fields for the statement.
func trust(action, kind, principal, more string) string {
	return url.QueryEscape(fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Principal":{%q:%q}%s}]}`,
		action, kind, principal, more))
}
