package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
)

// newUser creates a user with the management API. fields is inserted into the JSON request after
// the email address, so it is empty or begins with a comma. With an "owner", the user is an IAM
// user of that account.
func (s *site) newUser(email, fields string) *account.User {
	s.t.Helper()
	u, _ := manage[admin.User](s, 201, "POST", "/users", fmt.Sprintf(`{"email":%q%s}`, email, fields))
	out, err := s.accounts.FindEmail(s.t.Context(), u.Email)
	must.Succeed(s.t, err)
	return &out
}

// allow sets the policy of a user or a group, so that it allows actions on resource. path is that
// of the user or group in the management API, such as "/groups/readers". actions is a JSON string
// or array.
func (s *site) allow(path, actions, resource string) {
	s.t.Helper()
	method := "PATCH"
	if strings.HasPrefix(path, "/groups/") {
		method = "PUT"
	}
	manage[any](s, 200, method, path, fmt.Sprintf(
		`{"policy":{"Statement":[{"Sid":"Own","Effect":"Allow","Action":%s,"Resource":%q}]}}`, actions, resource))
}

// TestIAMUsers lets an IAM user work in the buckets of their account, with rights from policies and
// groups.
func TestIAMUsers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/other", who: &s.bob})
	s.want(200, "", ask{method: "PUT", target: "/other/a", body: "x", who: &s.bob})
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	path := "/users/" + m.ID.String()
	get := ask{method: "GET", target: "/box/a", who: m}
	foreign := ask{method: "GET", target: "/other/a", who: m}
	put := ask{method: "PUT", target: "/box/b", body: "y", who: m}

	// Without policies the IAM user may do nothing.
	for _, a := range []ask{get, put, {method: "GET", target: "/", who: m}, {method: "PUT", target: "/new", who: m},
		{method: "GET", target: "/box", who: m}, {method: "DELETE", target: "/box/a", who: m}, foreign} {
		s.want(403, "AccessDenied", a)
	}
	// A group gives the IAM user rights only in the buckets of their own account.
	s.allow("/groups/readers", `["s3:Get*","s3:List*"]`, "*")
	manage[problem](s, 404, "PATCH", path, `{"groups":["writers"]}`)
	manage[any](s, 200, "PATCH", path, `{"groups":["readers"]}`)
	s.want(200, "", get)
	listed := s.want(200, "", ask{method: "GET", target: "/", who: m}).body
	if !strings.Contains(listed, "<Name>box<") || strings.Contains(listed, "<Name>other<") {
		t.Errorf("the member's buckets: %s", listed)
	}
	s.want(403, "AccessDenied", foreign)
	s.want(403, "AccessDenied", put)
	// Neither a group nor an account can be deleted while it is in use.
	manage[problem](s, 409, "DELETE", "/groups/readers", "")
	manage[problem](s, 409, "DELETE", "/users/"+s.alice.ID.String(), "")

	// An inline policy adds more rights. What the IAM user creates belongs to the account.
	s.allow(path, `["s3:PutObject","s3:CreateBucket"]`, "*")
	s.want(200, "", put)
	s.want(200, "", ask{method: "PUT", target: "/new", who: m})
	s.want(403, "AccessDenied", ask{method: "PUT", target: "/open", header: []string{"X-Amz-Acl: public-read"}, who: m})
	s.want(403, "AccessDenied", ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: other/a"},
		who: m})
	b, _ := manage[admin.Bucket](s, 200, "GET", "/buckets/new", "")
	if b.Owner != s.alice.ID.String() {
		t.Errorf("the bucket belongs to %s", b.Owner)
	}
	s.want(200, "", ask{method: "GET", target: "/box/b"})
	s.want(403, "AccessDenied", ask{method: "DELETE", target: "/box/b", who: m})

	// In another account's bucket, the IAM user needs both a bucket policy that names them and a
	// policy from their own account.
	s.want(204, "", ask{method: "PUT", target: "/other?policy", who: &s.bob, body: `{"Statement":[{"Effect":"Allow",` +
		`"Principal":{"AWS":"arn:aws:iam::` + s.alice.ID.String() + `:user/` + m.ID.String() +
		`"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::other/*"}]}`})
	s.want(200, "", foreign)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/other/a"}) // The policy does not name alice.
	manage[any](s, 200, "PATCH", path, `{"groups":[]}`)
	s.want(403, "AccessDenied", foreign)
	// In the account's own buckets, a bucket policy that names the IAM user is enough.
	s.want(403, "AccessDenied", get)
	grantTo := func(who string) ask {
		return ask{method: "PUT", target: "/box?policy", body: `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"` +
			who + `"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"}]}`}
	}
	s.want(204, "", grantTo(s.alice.ID.String()))
	s.want(403, "AccessDenied", get)
	s.want(204, "", grantTo(m.ID.String()))
	s.want(200, "", get)

	// A policy on the account limits both its root user and its IAM users.
	s.allow("/users/"+s.alice.ID.String(), `["s3:List*"]`, "*")
	s.want(403, "AccessDenied", get)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/a"})
	s.want(403, "AccessDenied", ask{method: "DELETE", target: "/box?policy"})
	s.want(200, "", ask{method: "GET", target: "/box"})
	manage[any](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"policy":null}`)
	s.want(200, "", get)

	// Disabling the account also disables the keys of its IAM users.
	manage[any](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"disabled":true}`)
	s.want(403, "InvalidAccessKeyId", get)
}

// TestUsersSeeTheirBuckets lists buckets as an IAM user who lacks s3:ListAllMyBuckets. The list
// must have only the buckets that the user may list or locate.
func TestUsersSeeTheirBuckets(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	for _, name := range []string{"box", "logs", "secret", "team"} {
		s.bucket(name)
	}
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	path := "/users/" + m.ID.String()
	policy := func(statements string) {
		manage[any](s, 200, "PATCH", path, `{"policy":{"Version":"2012-10-17","Statement":[`+statements+`]}}`)
	}
	// list returns the names of the buckets that the IAM user sees, separated by spaces.
	list := func(query string) string {
		var names []string
		reply := s.want(200, "", ask{method: "GET", target: "/" + query, who: m})
		for part := range strings.SplitSeq(reply.body, "<Name>") {
			name, _, _ := strings.Cut(part, "<")
			names = append(names, name)
		}
		// The first part is the text before the first name.
		return strings.Join(names[1:], " ")
	}
	// With these statements, the user may list "box" and the top level of "team", and may locate
	// "logs". In "secret" the user may list only one folder, which does not make it visible.
	const seen = `{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box"},` +
		`{"Effect":"Allow","Action":"s3:GetBucketLocation","Resource":"arn:aws:s3:::logs"},` +
		`{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::team","Condition":` +
		`{"StringEquals":{"s3:prefix":["","member/"]}}},` +
		`{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::secret","Condition":` +
		`{"StringEquals":{"s3:prefix":"member/"}}},{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`
	policy(seen)
	if got := list(""); got != "box logs team" {
		t.Errorf("the member sees %s", got)
	}
	// The hidden bucket "secret" must not count towards max-buckets.
	if got := list("?max-buckets=3"); got != "box logs team" {
		t.Errorf("the member sees %s on the first page", got)
	}
	// The reply to ?usage names each bucket that the user can see. It has the size only of those
	// buckets whose objects the user may list.
	for _, more := range []string{"", `,{"Effect":"Allow","Action":"s3:ListAllMyBuckets","Resource":"*"}`} {
		policy(seen + more)
		used := s.want(200, "", ask{method: "GET", target: "/?usage", who: m}).body
		for name, listed := range map[string]bool{"box": true, "logs": false, "secret": false, "team": true} {
			if strings.Contains(used, "<Bucket>"+name+"</Bucket><Bytes>") != listed {
				t.Errorf("the member may list %s: %t, but gets the usage %s", name, listed, used)
			}
		}
		if !strings.Contains(used, "<Bucket>logs</Bucket><CreationDate>") {
			t.Errorf("the member sees the bucket logs, but not in the usage %s", used)
		}
	}

	// The list is refused if a policy denies it, or if the user may neither list nor locate any
	// bucket.
	policy(seen + `,{"Effect":"Deny","Action":"s3:ListAllMyBuckets","Resource":"*"}`)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", who: m})
	policy(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", who: m})
}

// TestUsersAreLimited checks that the management API refuses invalid IAM users, policies, trusts
// and groups.
func TestUsersAreLimited(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for the caches of gateways")
	s := newSite(t, 1, 1)
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	// An IAM user cannot be a system account. Its owner must be an account that exists.
	for _, body := range []string{
		`{"email":"x@y","system":true,"owner":"` + s.alice.ID.String() + `"}`,
		`{"email":"x@y","owner":"` + m.ID.String() + `"}`,
	} {
		manage[problem](s, 400, "POST", "/users", body)
	}
	manage[problem](s, 404, "POST", "/users", `{"email":"x@y","owner":"0000000000000009"}`)

	// Each of these bodies has an invalid policy or an invalid trust.
	path := "/users/" + m.ID.String()
	for _, body := range []string{
		`{"policy":{"Statement":[{"Effect":"Deny","Action":"sts:AssumeRole","Resource":"*"}]}}`,
		`{"policy":{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*"}]}}`,
		`{"policy":{"Statement":[{"Effect":"Deny","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::box"}]}}`,
		`{"policy":"s3:*"}`, `{"policy":{"Statement":[{"Effect":"Allow","Action":"s3:Nothing","Resource":"*"}]}}`,
		`{"trusts":[{"issuer":"https://x.example.com"}]}`, `{"trusts":[{"user":"alice"}]}`,
		`{"trusts":[{"issuer":"http://x.example.com","audience":"a","claims":{"sub":"a"}}]}`,
		`{"trusts":[{"issuer":"https://x.example.com","audience":"a","claims":{"sub":"*"}}]}`,
	} {
		manage[problem](s, 400, "PATCH", path, body)
	}
	// A group needs a policy and a valid name.
	manage[problem](s, 400, "PUT", "/groups/g", `{"policy":null}`)
	manage[problem](s, 400, "PUT", "/groups/a%3Ab",
		`{"policy":{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}}`)
	// A policy may name actions of other AWS services, because policies that people bring from
	// other systems name them.
	s.allow("/groups/full", `["s3:*","s3-object-lambda:*"]`, "*")

	// A change of a group with If-Match needs the current ETag.
	_, got := manage[any](s, 200, "GET", "/groups/full", "")
	manage[problem](s, 412, "PUT", "/groups/full",
		`{"policy":{"Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}}`, `If-Match: "999"`)
	manage[any](s, 200, "PUT", "/groups/full",
		`{"policy":{"Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}}`, "If-Match: "+got.header.Get("ETag"))
	manage[any](s, 204, "DELETE", "/groups/full", "")
	manage[any](s, 204, "DELETE", path, "")
	manage[any](s, 204, "DELETE", "/users/"+s.alice.ID.String(), "")
}

// TestConditionsOfUsers tests variables and conditions in the policy of an IAM user.
func TestConditionsOfUsers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	manage[any](s, 200, "PATCH", "/users/"+m.ID.String(), `{"policy":{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::box/home/${aws:username}/*"},
		{"Effect":"Deny","Action":"s3:DeleteObject","Resource":"*","Condition":{"StringLike":{"aws:UserAgent":"bad*"}}},
		{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box",
		 "Condition":{"StringLike":{"s3:prefix":"home/${aws:username}/*"}}}]}}`)
	s.want(200, "", ask{method: "PUT", target: "/box/home/member%40example.com/a", body: "x", who: m})
	s.want(403, "AccessDenied", ask{method: "PUT", target: "/box/home/alice%40example.com/a", body: "x", who: m})
	s.want(200, "", ask{method: "GET", target: "/box?prefix=home%2Fmember%40example.com%2F", who: m})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box?prefix=home%2F", who: m})

	// The key home/x is outside the user's folder, so it is always denied. The user agent "bad" is
	// denied the other key too.
	keys := `<Delete><Object><Key>home/member@example.com/a</Key></Object><Object><Key>home/x</Key></Object></Delete>`
	for _, agent := range []string{"bad", "good"} {
		wantDenied := map[string]int{"bad": 2, "good": 1}[agent]
		got := s.want(200, "", ask{method: "POST", target: "/box?delete", body: keys, who: m,
			header: []string{md5Header(keys), "User-Agent: " + agent}})
		if strings.Count(got.body, "AccessDenied") != wantDenied {
			t.Errorf("%s: %s", agent, got.body)
		}
	}
}

// TestExplain asks the management API's /explain whether a user may perform an action, and why. It
// compares each answer with the outcome of a real request.
func TestExplain(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/box/open", body: "x", header: []string{"X-Amz-Acl: public-read"}})
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Statement":[
		{"Sid":"Share","Effect":"Allow","Principal":{"AWS":"` + s.bob.ID.String() + `"},"Action":"s3:GetObject",
		 "Resource":"arn:aws:s3:::box/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*",
		 "Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}}]}`})
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	s.allow("/groups/readers", `"s3:GetObject"`, "*")
	manage[any](s, 200, "PATCH", "/users/"+m.ID.String(), `{"groups":["readers"]}`)
	for _, tc := range []struct {
		who                   *account.User // nil for an anonymous request
		action, resource      string
		rule, reason, address string
	}{
		{&s.alice, "s3:GetObject", "box/a", "ObjectOwner", "belongs to the user", ""},
		{&s.bob, "s3:GetObject", "arn:aws:s3:::box/a", "PolicyAllows", "statement 1 (Share) in the policy of the", ""},
		{&s.bob, "s3:GetObject", "box/a", "PolicyDenies", "statement 2 in the policy of the", "192.0.2.7"},
		{&s.carol, "s3:GetObject", "box/a", "ImplicitDeny", "", ""},
		{&s.carol, "s3:GetObject", "box/open", "ObjectACL", "", ""},
		{nil, "s3:GetObject", "box/open", "ObjectACL", "", ""},
		{nil, "s3:PutObject", "box/open", "ImplicitDeny", "", ""},
		{m, "s3:GetObject", "box/a", "ObjectOwner", "statement 1 (Own) in the policy of group readers allows it", ""},
		{m, "s3:PutObject", "box/a", "IdentityDenies", "no policy of user member@example.com", ""},
		{m, "s3:ListAllMyBuckets", "", "IdentityDenies", "", ""},
		{&s.alice, "s3:ListAllMyBuckets", "", "BucketOwner", "", ""},
	} {
		user := admin.Anonymous
		if tc.who != nil {
			user = tc.who.ID.String()
		}
		question := "/explain?user=" + user + "&action=" + tc.action + "&resource=" + tc.resource
		if tc.address != "" {
			question += "&condition=aws:SourceIp%3D" + tc.address
		}
		e, _ := manage[admin.Explanation](s, 200, "GET", question, "")
		if e.Rule != tc.rule || !strings.Contains(e.Reason, tc.reason) || e.Reason == "" {
			t.Errorf("%s: %+v, want %s", question, e, tc.rule)
		}
		methods := map[string]string{"s3:GetObject": "GET", "s3:PutObject": "PUT", "s3:ListAllMyBuckets": "GET"}
		if tc.address != "" {
			continue // the test cannot send a real request from that address
		}
		got := s.do(ask{method: methods[tc.action], target: "/" + strings.TrimPrefix(tc.resource, "arn:aws:s3:::"),
			who: tc.who, anonymous: tc.who == nil})
		if e.Allowed != (got.status == 200) {
			t.Errorf("%s: %+v, but the request got %d", question, e, got.status)
		}
	}
	manage[problem](s, 400, "GET", "/explain?user="+s.bob.ID.String()+"&action=s3:Nothing&resource=box", "")
	manage[problem](s, 404, "GET", "/explain?user="+s.bob.ID.String()+"&action=s3:GetObject&resource=none/a", "")
}

// TestRightsReachOtherGateways changes a group's policy as another gateway would. This gateway must
// apply the new policy within account.MaxTTL.
func TestRightsReachOtherGateways(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	s.allow("/groups/readers", `"s3:GetObject"`, "*")
	manage[any](s, 200, "PATCH", "/users/"+m.ID.String(), `{"groups":["readers"]}`)
	get := ask{method: "GET", target: "/box/a", who: m}
	s.want(200, "", get)
	other, err := testgateway.Accounts(s.topology, nil)
	must.Succeed(t, err)

	// The group's epoch is 2, because the group was stored again when the user joined it. So a
	// change that expects epoch 1 must fail.
	const staleEpoch, currentEpoch = 1, 2
	_, err = other.PutGroup(t.Context(), "readers", staleEpoch,
		[]byte(`{"Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"*"}]}`))
	if err == nil {
		t.Error("the group has an old epoch")
	}
	_, err = other.PutGroup(t.Context(), "readers", currentEpoch,
		[]byte(`{"Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"*"}]}`))
	must.Succeed(t, err)

	// The new policy does not allow the GET. Repeat it until the gateway's cache has expired.
	for changed := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		asked := time.Now()
		if s.do(get).status != 200 {
			break
		}
		if asked.Sub(changed) > account.MaxTTL {
			t.Fatal("the gateway still has the old policy")
		}
	}
	s.want(403, "AccessDenied", get)
}
