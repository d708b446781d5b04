package s3

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sts"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/testkit/must"
)

// managed is a site with one of each thing that administrators manage, such as a bucket, a key set
// and a group. Alice is the customer.
type managed struct {
	*site
	till  *account.User     // an IAM user named "till", in alice's account
	names *strings.Replacer // fills in placeholders such as {user} in a request
}

// newManaged starts a site. Alice gets the bucket "invoices" with one object, the IAM user "till"
// and the key set "backup". The operator group "readers" allows all S3 actions.
func newManaged(t *testing.T) *managed {
	t.Helper()
	s := newSite(t, 1, 1)
	s.bucket("invoices")
	s.want(200, "", ask{method: "PUT", target: "/invoices/a", body: "confidential"})
	m := &managed{site: s, till: s.newUser("till", `,"owner":"`+s.alice.ID.String()+`"`)}
	// The requests of the tests have these placeholders. "{account}" is the name of a key set.
	m.names = strings.NewReplacer("{user}", s.alice.ID.String(), "{key}", s.alice.Keys[0].AccessKey,
		"{bucket}", "invoices", "{account}", "backup", "{group}", "readers", "{target}", "hook", "{name}", "period",
		"{till}", m.till.ID.String(), "{bob}", s.bob.ID.String(), "{root}", s.root.ID.String(),
		"{policy}", `{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`)
	manage[any](s, 201, "POST", "/users/"+s.alice.ID.String()+"/accounts", `{"name":"backup"}`)
	s.allow("/groups/readers", `"s3:*"`, "*")
	return m
}

// as sends a request of the form "METHOD PATH BODY", signed by who. A path that begins with "/?"
// belongs to the older management API. All other paths belong to the JSON API.
func (m *managed) as(who *account.User, request string) answer {
	m.t.Helper()
	method, rest, _ := strings.Cut(strings.ReplaceAll(m.names.Replace(request), "{self}", who.ID.String()), " ")
	target, body, _ := strings.Cut(rest, " ")
	a := ask{method: method, target: target, body: body, who: who}
	if !strings.HasPrefix(target, "/?") {
		a.target = admin.Prefix + target
	}
	if body != "" {
		a.header = []string{"Content-Type: application/json"}
	}
	return m.do(a)
}

// operations returns a request for each operation of the JSON API, and for each method of the older
// management API. Most of these requests lack a body and may fail for that reason, so a test can
// only check whether access is denied.
func (m *managed) operations() (all []string) {
	// The OpenAPI document lists the operations of the JSON API.
	doc, _ := manage[struct {
		Paths map[string]map[string]json.RawMessage
	}](m.site, 200, "GET", "/openapi.json", "")
	bodies := map[string]string{"POST /users": ` {"email":"new@example.com"}`,
		"POST /apply": ` {"account":{"email":"alice@example.com"},"dryRun":true}`}
	for path, methods := range doc.Paths {
		for method := range methods {
			// The list leaves out RequestsPath, because customers may call it too.
			if path != admin.RequestsPath {
				request := strings.ToUpper(method) + " " + path
				all = append(all, request+bodies[request])
			}
		}
	}

	// The older API selects a resource by a query parameter, such as ?ostor-users.
	for resource, methods := range map[string]string{"users&id={user}": "GET PUT POST DELETE",
		"accounts&id={user}": "POST DELETE", "buckets": "GET", "limits&id={user}": "GET PUT DELETE",
		"quotas&bucket={bucket}": "GET PUT DELETE", "usage": "GET DELETE", "settings": "GET PUT"} {
		for method := range strings.FieldsSeq(methods) {
			all = append(all, method+" /?ostor-"+resource)
		}
	}
	return all
}

// changes counts the entries of the audit log, except those of refused requests.
func (m *managed) changes() int {
	page, _ := manage[admin.AuditPage](m.site, 200, "GET", "/audit?limit=1000", "")
	return len(slices.DeleteFunc(page.Entries, func(e admin.AuditEntry) bool { return e.State == "refused" }))
}

// refuses sends each request with the signature of who. It checks that each is denied because the
// signer lacks the right to an admin action, and that the audit log shows no new change.
func (m *managed) refuses(who *account.User, requests ...string) {
	m.t.Helper()
	before := m.changes()
	for _, request := range requests {
		got := m.as(who, request)
		if got.status != http.StatusForbidden || !strings.Contains(got.body, "not authorized to perform admin:") {
			m.t.Errorf("%s: %s: got %d, want a refusal that names an action\n%s", who.Email, request, got.status,
				got.body)
		}
	}
	if after := m.changes(); after != before {
		m.t.Errorf("the refused requests of %s have begun %d changes", who.Email, after-before)
	}
}

// TestPolicyOfSystemAccountCounts checks that a system account is refused all management requests
// if its policies do not allow them.
func TestPolicyOfSystemAccountCounts(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	for name, rights := range map[string]string{
		"denied": `"policy":{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
			{"Effect":"Deny","Action":"admin:*","Resource":"*"}]}`,
		"elsewhere": `"policy":{"Statement":{"Effect":"Allow","Action":"*","Resource":"*",
			"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}}}`,
		"only-s3": `"groups":["readers"]`,
	} {
		who := m.newUser(name+"@example.com", `,"system":true,`+rights)
		m.refuses(who, m.operations()...)
		page, _ := manage[admin.AuditPage](m.site, 200, "GET", "/audit?user="+who.ID.String(), "")
		if len(page.Entries) == 0 {
			t.Errorf("the audit log has no refusal of %s", name)
		}
		// An import is an S3 request, but needs an admin action as well.
		m.want(403, "AccessDenied", ask{method: "PUT", target: "/imported", who: who,
			header: []string{"X-Ostor-Import: 2020-01-02T03:04:05Z", "X-Ostor-Import-Version: null"}})
	}
	// The refused requests have left alice's key and object intact.
	m.want(200, "", ask{method: "GET", target: "/invoices/a"})
}

// partsOfRequests lists management requests whose required admin actions depend on the body or the
// query. Each entry names all actions that its request needs.
var partsOfRequests = []struct{ request, actions string }{
	{`POST /users {"email":"a@example.com"}`, "CreateAccount"},
	{`POST /users {"email":"b@example.com","groups":["readers"]}`, "CreateAccount PutAccountPolicy"},
	{`POST /users {"email":"c@example.com","system":true}`, "CreateAccount ManageAdministrators"},
	{`POST /users {"email":"d@example.com","roles":["read-only"]}`, "CreateAccount ManageAdministrators"},
	{`POST /users {"email":"e","owner":"{user}"}`, "ManageIdentities CreateKey"},
	{`PATCH /users/{bob} {"disabled":false,"limits":{"get":5}}`, "SetAccountState SetLimits"},
	{`PATCH /users/{bob} {"policy":{policy}}`, "PutAccountPolicy"},
	{`PATCH /users/{bob} {"roles":[]}`, "ManageAdministrators"},
	{`PATCH /users/{bob} {"trusts":[{"user":"{self}"}]}`, "ManageIdentities"},
	{`PATCH /users/{till} {"groups":["readers"]}`, "ManageIdentities"},
	{`PATCH /users/{root} {"limits":{"get":500}}`, "SetLimits ManageAdministrators"},
	{`PATCH /users/{user}/accounts/backup {"disabled":true}`, "RevokeKey"},
	{`PATCH /users/{user}/accounts/backup {"disabled":false}`, "CreateKey"},
	{`PATCH /users/{user}/accounts/backup {"disabled":true,"policy":null}`, "CreateKey"},
	{`PATCH /users/{user}/keys/{key} {"disabled":true}`, "RevokeKey"},
	{`PATCH /users/{user}/keys/{key} {"disabled":false}`, "CreateKey"},
	{`POST /apply {"account":{"email":"f@example.com","quota":5}}`, "CreateAccount SetLimits GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","buckets":[{"name":"made"}]}}`, "CreateBucket GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","buckets":[{"name":"made","versioning":true}]}}`,
		"CreateBucket GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","buckets":[{"name":"made","quota":5}]}}`,
		"SetLimits GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","buckets":[{"name":"small","quota":5}]}}`,
		"CreateBucket SetLimits GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","groups":[{"name":"g"}]}}`, "ManageIdentities GetAccount"},
	{`POST /apply {"account":{"email":"bob@example.com","ownerKeys":[{"name":"chosen","secretKey":"12345678"}]}}`,
		"CreateKey GetAccount"},
	{`PATCH /buckets/made {"limits":{"get":5},"owner":"{user}"}`, "SetLimits SetBucketOwner"},
	{`PATCH /buckets/made {"owner":"{root}"}`, "SetBucketOwner ManageAdministrators"},
	{`DELETE /buckets/made?locked=true`, "DeleteBucket BypassObjectLock ManageAdministrators"},
	{`GET /?ostor-users`, "ListAccounts"},
	{`GET /?ostor-users&id={user}&space`, "GetAccount GetUsage"},
	{`PUT /?ostor-users&emailAddress=g%40example.com`, "CreateAccount"},
	{`PUT /?ostor-users&id={bob}&genKey`, "CreateKey"},
	{`POST /?ostor-users&id={bob}&revokeKey=chosen`, "RevokeKey"},
	{`POST /?ostor-users&id={bob}&enable`, "SetAccountState"},
	{`GET /?ostor-quotas&id={bob}`, "GetAccount"},
	{`GET /?ostor-quotas&bucket=invoices`, "GetBucket"},
	{`GET /?ostor-quotas&default=user`, "GetDefaultLimits"},
	{`PUT /?ostor-quotas&bucket=invoices&quota-size=1`, "SetLimits"},
	{`DELETE /?ostor-limits&id={bob}`, "SetLimits"},
	{`PUT /?ostor-quotas&default=user&quota-size=1`, "SetDefaultLimits"},
}

// TestActionsOfRequests checks that a management request needs each of the admin actions that are
// listed for it, and no others.
func TestActionsOfRequests(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	who := m.newUser("limited@example.com", `,"system":true`)
	for _, test := range partsOfRequests {
		actions := strings.Fields(test.actions)
		// The request must fail if any one of its actions is denied.
		for _, denied := range actions {
			manage[any](m.site, 200, "PATCH", "/users/"+who.ID.String(), fmt.Sprintf(`{"policy":{"Statement":[
				{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"admin:%s","Resource":"*"}]}}`,
				denied))
			if got := m.as(who, test.request); got.status != http.StatusForbidden {
				t.Errorf("%s without %s: got %d\n%s", test.request, denied, got.status, got.body)
			}
		}

		// The request must succeed with a policy that allows exactly the listed actions.
		m.allow("/users/"+who.ID.String(), `["admin:`+strings.Join(actions, `","admin:`)+`"]`, "*")
		if got := m.as(who, test.request); got.status >= http.StatusMultipleChoices {
			t.Errorf("%s with %s: got %d\n%s", test.request, test.actions, got.status, got.body)
		}
	}
}

// TestAdministratorOfOneAccount checks that an administrator whose policy names one customer as its
// resource can manage only that customer.
func TestAdministratorOfOneAccount(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	who := m.newUser("reseller@example.com", `,"system":true`)
	m.allow("/users/"+who.ID.String(), `"admin:*"`, "arn:aws:iam::"+m.alice.ID.String()+":root")
	// The administrator may manage alice, her user till and her bucket, but nothing of bob or of
	// the whole store.
	for _, request := range []string{"GET /users/{user}", "GET /users/{till}", "GET /buckets/invoices",
		`PATCH /buckets/invoices {"limits":{"get":500}}`, "GET /?ostor-buckets&id={user}",
		`POST /users {"email":"clerk","owner":"{user}"}`,
		`POST /apply {"account":{"email":"alice@example.com","buckets":[{"name":"more"}],"users":[{"name":"web"}]}}`} {
		if got := m.as(who, request); got.status >= http.StatusMultipleChoices {
			t.Errorf("%s: got %d\n%s", request, got.status, got.body)
		}
	}
	m.refuses(who, "GET /users/{bob}", "GET /users", "GET /?ostor-users&emailAddress=nobody%40example.com",
		`PATCH /buckets/invoices {"owner":"{bob}"}`, `POST /users {"email":"x","owner":"{bob}"}`,
		"PUT /?ostor-settings&id={user}&name=ostor.usage.days&value=9",
		`POST /apply {"account":{"email":"bob@example.com"},"dryRun":true}`)
}

// TestDenyOfOneTarget checks that a Deny statement for one user or account applies to every kind of
// request that reaches this target.
func TestDenyOfOneTarget(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	who := m.newUser("limited@example.com", m.names.Replace(`,"system":true,"policy":{"Statement":[
		{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"admin:CreateKey","Resource":"arn:aws:iam::{user}:user/till"}]}`))

	// The administrator cannot give a key to the user "till", either directly or through /apply,
	// but can give one to another user.
	const withKey = `"adopt":true,"keys":[{"name":"mine","secretKey":"12345678"}]}]}}`
	m.refuses(who, "POST /users/{till}/keys {}",
		`POST /apply {"account":{"email":"alice@example.com","users":[{"name":"till",`+withKey)
	other := `POST /apply {"account":{"email":"alice@example.com","users":[{"name":"other",` + withKey
	if got := m.as(who, other); got.status != http.StatusOK {
		t.Errorf("a key for another user: got %d\n%s", got.status, got.body)
	}

	// The administrator imports a bucket into its own account. Once a Deny statement names that
	// account, the import of an object into the bucket must fail.
	importing := ask{method: "PUT", target: "/imported", who: who,
		header: []string{"X-Ostor-Import: 2020-01-02T03:04:05Z", "X-Ostor-Import-Version: null"}}
	m.allow("/users/"+who.ID.String(), `["s3:*","admin:ImportObjects"]`, "*")
	m.want(200, "", importing)
	manage[any](m.site, 200, "PATCH", "/users/"+who.ID.String(), `{"policy":{"Statement":[
		{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"admin:ImportObjects","Resource":"arn:aws:iam::`+who.ID.String()+`:root"}]}}`)
	importing.target = "/imported/a"
	m.want(403, "AccessDenied", importing)
}

// waysUp are requests with which an administrator could escalate privileges: get at objects, at
// secret keys, or at more rights.
var waysUp = []string{
	// These requests would give the administrator an access key.
	`POST /users/{user}/keys {}`, `POST /users/{till}/keys {}`, `POST /users/{root}/keys {}`,
	`POST /users/{self}/keys {}`, `PUT /users/{user}/keys/{key} {"secretKey":"12345678"}`,
	`POST /users/{user}/accounts {"name":"mine"}`, `PATCH /users/{user}/accounts/backup {"disabled":false}`,
	`POST /users {"email":"mine","owner":"{user}"}`, `POST /?ostor-users&id={user}&genKey`,
	`POST /?ostor-accounts&id={user}&accountName=mine`,
	`POST /apply {"account":{"email":"alice@example.com","ownerKeys":[{"name":"mine","secretKey":"12345678"}]}}`,
	`PATCH /users/{user}/keys/{key} {"disabled":false}`, `POST /users/{user}/keys/{key}/reissue {}`,
	// These requests would grant rights through a policy.
	`PATCH /users/{self} {"policy":{policy}}`, `PATCH /users/{self} {"groups":["readers"]}`,
	`PATCH /users/{till} {"policy":{policy}}`, `PUT /groups/readers {"policy":{policy}}`,
	`POST /apply {"account":{"email":"alice@example.com","users":[{"name":"mine","read":["invoices"]}]}}`,
	// These requests would grant a role, or create an administrator.
	`PATCH /users/{self} {"roles":["customers","read-only"]}`, `PATCH /users/{bob} {"roles":["read-only"]}`,
	`PATCH /users/{user} {"trusts":[{"user":"{self}"}]}`, `POST /users {"email":"mine@example.com","system":true}`,
	`POST /users {"email":"mine@example.com","roles":["customers"]}`,
	`POST /apply {"account":{},"createFirstUser":true}`, `POST /users {"email":"Admin@ostor.local"}`,
	// These requests would change other administrators, buckets, replication, events or the
	// cluster.
	`PATCH /users/{root} {"disabled":true}`, `DELETE /users/{root}`, `PATCH /buckets/invoices {"owner":"{bob}"}`,
	`DELETE /buckets/invoices?locked=true`, `POST /buckets/invoices/replicate`,
	`PUT /buckets/invoices/replication-target {"bucket":"mine","endpoint":"http://127.0.0.1:1","accessKey":"a",` +
		`"secretKey":"b"}`,
	`PUT /targets/mine {"url":"http://127.0.0.1:1/"}`, `PATCH /settings {"ostor.local_issuers.enabled":1}`,
	`PATCH /defaults {"user":{"get":1}}`,
}

// TestRolesLeadNowhere checks that an administrator with a role cannot gain more rights, read
// objects or see secret keys.
func TestRolesLeadNowhere(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	everything := `"policy":{"Statement":{"Effect":"Allow","Action":"admin:*","Resource":"*"}}`
	for i, rights := range []string{`"roles":["read-only"]`, `"roles":["customers"]`,
		`"roles":["read-only","customers"],"system":true,` + everything} {
		who := m.newUser(fmt.Sprintf("role%d@example.com", i), ","+rights)
		m.refuses(who, waysUp...)

		// No reply may show a secret key, or the content of alice's object.
		for _, request := range m.operations() {
			if !strings.HasPrefix(request, "GET") {
				continue
			}
			got := m.as(who, request)
			if strings.Contains(got.body, m.alice.Keys[0].Secret) || strings.Contains(got.body, "confidential") {
				t.Errorf("%s: %s shows too much: %s", rights, request, got.body)
			}
		}

		// The administrator can use neither S3 nor IAM.
		m.want(403, "AccessDenied", ask{method: "GET", target: "/invoices/a", who: who})
		m.want(403, "AccessDenied", ask{method: "PUT", target: "/own-bucket", who: who})
		// The method signedFor always signs as alice, so make a copy of the site in which the
		// administrator takes her place.
		asRole := *m.site
		asRole.alice = *who
		if got := m.do(asRole.signedFor("iam", "Action=CreateAccessKey&Version=2010-05-08")); got.status != 403 {
			t.Errorf("%s: IAM answers %d: %s", rights, got.status, got.body)
		}

		// A temporary key of the administrator must not have the role.
		out, err := m.stsOf(who).GetSessionToken(t.Context(), &sts.GetSessionTokenInput{})
		must.Succeed(t, err)
		temporary, err := m.accounts.Session(t.Context(), *out.Credentials.AccessKeyId, *out.Credentials.SessionToken)
		must.Succeed(t, err)
		if adminpolicy.IsAdministrator(&temporary) {
			t.Errorf("%s: a temporary key has the role", rights)
		}
	}
}

// TestReadOnlyRole checks that the role read-only allows all GET requests of the management API,
// and no others.
func TestReadOnlyRole(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	who := m.newUser("monitor@example.com", `,"roles":["read-only"]`)
	for _, request := range m.operations() {
		if !strings.HasPrefix(request, "GET") {
			m.refuses(who, request)
		} else if got := m.as(who, request); got.status == http.StatusForbidden {
			t.Errorf("%s: got %s", request, got.body)
		}
	}

	// The operation /explain must come to the same decisions.
	for action, want := range map[string]bool{"admin:GetBucket": true, "admin:DeleteBucket": false} {
		e, _ := manage[admin.Explanation](m.site, 200, "GET",
			"/explain?resource=s3%3A%2F%2Finvoices&action="+action+"&user="+who.ID.String(), "")
		if e.Allowed != want {
			t.Errorf("%s is explained as %+v", action, e)
		}
	}

	// Without the role, the account is an ordinary customer again, who can use S3.
	manage[any](m.site, 200, "PATCH", "/users/"+who.ID.String(), `{"roles":[]}`)
	if got := m.as(who, "GET /users"); got.status != http.StatusForbidden {
		t.Errorf("without the role: got %d", got.status)
	}
	m.want(200, "", ask{method: "PUT", target: "/own-bucket", who: who})
}

// TestCustomersRole checks that the role "customers" may manage accounts and buckets, but may not
// see the cluster, its settings, its backups or the targets of events.
func TestCustomersRole(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	who := m.newUser("support@example.com", `,"roles":["customers"]`)
	for _, request := range []string{
		`POST /users {"email":"new@example.com"}`, `PATCH /users/{user} {"limits":{"quotaBytes":1000}}`,
		`POST /apply {"account":{"email":"bob@example.com","buckets":[{"name":"made","quota":5}]}}`,
		`PATCH /users/{bob} {"groups":["readers"]}`, `PATCH /users/{till} {"disabled":true}`,
		`GET /users/{user}/usage`, `DELETE /users/{user}/keys/{key}`, `DELETE /buckets/invoices`,
		`PUT /?ostor-quotas&id={bob}&quota-size=1`,
	} {
		if got := m.as(who, request); got.status >= http.StatusMultipleChoices {
			t.Errorf("%s: got %d\n%s", request, got.status, got.body)
		}
	}
	m.refuses(who, "GET /cluster", "GET /settings", "GET /backups", "GET /targets")
}

// TestWhoGetsNoRole checks that two kinds of users cannot get an administrator's role: a customer,
// who would lose access to S3, and an IAM user, for whom other people can create keys.
func TestWhoGetsNoRole(t *testing.T) {
	t.Parallel()
	m := newManaged(t)
	manage[problem](m.site, 409, "PATCH", "/users/"+m.alice.ID.String(), `{"roles":["read-only"]}`)
	manage[problem](m.site, 400, "PATCH", "/users/"+m.till.ID.String(), `{"roles":["read-only"]}`)
	// There is no role named "owner".
	manage[problem](m.site, 422, "PATCH", "/users/"+m.bob.ID.String(), `{"roles":["owner"]}`)
}
