package s3

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestTenants lets three customers try every administrative request against each other, signed in
// all ways and in many spellings. They must learn nothing about the others, and change nothing.
func TestTenants(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "tries each operation for each kind of user")
	s := newSite(t, 1, 1)
	tenants := map[string]*account.User{"alice": &s.alice, "bob": &s.bob, "carol": &s.carol}
	for name, u := range tenants {
		s.want(200, "", ask{method: "PUT", target: "/secret-" + name, who: u})
		s.want(200, "", ask{method: "PUT", target: "/secret-" + name + "/a", body: "12345", who: u})
	}
	// state returns all that the management API shows of accounts, buckets and settings. It leaves
	// out the usage of the last hour, which changes by itself.
	state := func() (all string) {
		for _, path := range []string{"/users", "/buckets", "/defaults", "/settings", "/config"} {
			_, got := manage[any](s, 200, "GET", path, "")
			all += lastHour.ReplaceAllString(got.body, "")
		}
		return all
	}
	before := state()
	refused := 0
	for name, u := range tenants {
		for other, victim := range tenants {
			if name == other {
				continue
			}
			for _, r := range s.administration(other, victim) {
				for _, a := range spellings(r, "secret-"+other) {
					a.who = u
					// Send the request with each kind of signature. No reply may reveal the
					// victim's id, email, bucket or secret key.
					refused += s.attack(a, victim.ID.String(), victim.Email, "secret-"+other, victim.Keys[0].Secret)
				}
			}
		}
	}
	// A low number would mean that the requests have not reached the checks of access at all.
	if refused < 1000 {
		t.Errorf("only %d requests were refused", refused)
	}
	if after := state(); after != before {
		t.Errorf("they have changed something:\n%s\n%s", before, after)
	}
}

// lastHour matches the part of a bucket's usage that changes by itself at each full hour.
var lastHour = regexp.MustCompile(`"lastHour":\{[^}]*\}`)

// attack sends a request with each kind of signature, and returns how many replies had the
// status 403. No reply may contain one of the secrets, unless the request itself contains that
// secret.
func (s *site) attack(a ask, secrets ...string) (refused int) {
	s.t.Helper()
	asked, err := url.QueryUnescape(a.host + a.target + a.body)
	must.Succeed(s.t, err)
	secrets = slices.DeleteFunc(secrets, func(secret string) bool { return strings.Contains(asked, secret) })
	for how, reply := range s.signedAllWays(a) {
		for _, secret := range secrets {
			if strings.Contains(reply.body, secret) {
				s.t.Errorf("%s %s, %s: the reply has %s\n%s", a.method, a.target, how, secret, reply.body)
			}
		}
		if reply.status == 403 {
			refused++
		}
		// A customer may use only one operation of the JSON API: the trace of their own requests.
		ownTrace := a.target == admin.Prefix+admin.RequestsPath && how == "version 4"
		isManagement := strings.HasPrefix(a.target, admin.Prefix) && a.host == ""
		if isManagement && !ownTrace && reply.status < 400 {
			s.t.Errorf("%s %s, %s: %d", a.method, a.target, how, reply.status)
		}
	}
	return refused
}

// administration returns one request for each operation of both management APIs. The requests aim
// at the customer victim, and at that customer's bucket "secret-" + name.
func (s *site) administration(name string, victim *account.User) (all []ask) {
	s.t.Helper()
	bodies := map[string]string{
		"create-user": `{"email":"more@example.com","system":true}`, "change-user": `{"disabled":true}`,
		"create-key": `{}`, "create-account": `{"name":"app"}`, "change-bucket": `{"limits":{"quotaBytes":1}}`,
		"change-defaults": `{"user":{"quotaBytes":1}}`, "change-settings": `{"OS.max_count":1}`,
		"change-account": `{"disabled":false}`, "replace-key": `{"secretKey":"secret-of-others"}`,
		"change-key": `{"disabled":true}`, "reissue-key": `{}`, "announce-maintenance": `{"seconds":60}`,
		"change-config":          `{"metrics":"9110"}`,
		"put-group":              `{"policy":{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}}`,
		"apply":                  `{"account":{"email":"` + victim.Email + `","quota":1}}`,
		"trace-requests":         `{"user":"` + victim.Email + `"}`,
		"put-target":             `{"url":"http://127.0.0.1/"}`,
		"set-replication-target": `{"bucket":"copy","endpoint":"http://127.0.0.1","accessKey":"x","secretKey":"y"}`,
	}

	// The OpenAPI document lists the operations of the JSON API.
	api, _ := manage[struct {
		Paths map[string]map[string]struct {
			OperationID string
			RequestBody any
		}
	}](s, 200, "GET", "/openapi.json", "")
	fill := strings.NewReplacer("{user}", victim.ID.String(), "{bucket}", "secret-"+name,
		"{key}", victim.Keys[0].AccessKey, "{account}", "app", "{name}", "x", "{group}", "g", "{target}", "t",
		"{host}", "h")
	for path, operations := range api.Paths {
		for method, o := range operations {
			body := bodies[o.OperationID]
			if body == "" && o.RequestBody != nil {
				s.t.Errorf("%s needs a body in this test", o.OperationID)
			}
			a := ask{method: strings.ToUpper(method), target: admin.Prefix + fill.Replace(path), body: body}
			if body != "" {
				a.header = []string{"Content-Type: application/json"}
			}
			all = append(all, a)
		}
	}
	if len(all) < 20 {
		s.t.Errorf("the API has only %d operations", len(all))
	}

	// These are the requests of the older management API. Each string has the method, and the part
	// of the target that follows "/?ostor-".
	user := "&id=" + victim.ID.String()
	for _, r := range []string{
		"GET users", "GET users" + user + "&space", "PUT users&emailAddress=more@example.com",
		"POST users" + user + "&genKey", "POST users" + user + "&revokeKey=" + victim.Keys[0].AccessKey,
		"POST users" + user + "&disable", "DELETE users" + user,
		"POST accounts" + user + "&accountName=app", "DELETE accounts" + user + "&accountName=app",
		"GET buckets", "GET buckets" + user, "GET limits" + user, "PUT limits" + user + "&ops&get=1",
		"DELETE limits" + user, "GET quotas" + user, "PUT quotas&bucket=secret-" + name + "&quota-size=1",
		"PUT quotas&default=user&quota-size=1", "DELETE quotas" + user,
		"GET usage", "GET usage&obj=x", "DELETE usage&obj=x", "GET settings", "PUT settings&name=OS.max_count&value=1",
	} {
		method, target, _ := strings.Cut(r, " ")
		all = append(all, ask{method: method, target: "/?ostor-" + target})
	}
	return all
}

// spellings returns a management request together with variants of its path and host that a
// careless server would treat as the same request. Some variants go through bucket, to which the
// sender has no access.
func spellings(a ask, bucket string) []ask {
	all := []ask{a}
	const sameHost = ""
	add := func(target, host string) {
		variant := a
		variant.target = target
		variant.host = cmp.Or(host, a.host)
		all = append(all, variant)
	}

	// The JSON API is selected by the path prefix "/-/".
	if rest, ok := strings.CutPrefix(a.target, "/-/"); ok {
		for _, prefix := range []string{"//-/", "/./-/", "/x/../-/", "/%2D/", "/-%2F", "/-//",
			"/" + bucket + "/../-/"} {
			add(prefix+rest, sameHost)
		}
		add(strings.Replace(a.target, "admin", "ADMIN", 1), sameHost)
		add("/"+rest, "-."+domain)
		add(a.target, bucket+"."+domain)
		return all
	}

	// The older API is selected by a query parameter of the path "/".
	add(strings.Replace(a.target, "ostor-", "ostor%2D", 1), sameHost)
	add(strings.Replace(a.target, "ostor-", "OSTOR-", 1), sameHost)
	add(strings.Replace(a.target, "/?", "/?x&", 1), sameHost)
	add(strings.Replace(a.target, "/?", "//?", 1), sameHost)
	add(strings.Replace(a.target, "/?", "/"+bucket+"?", 1), sameHost)
	add(a.target, bucket+"."+domain)
	return all
}

// signedAllWays sends a request four times: with a version 4 signature, anonymously, with a version
// 2 signature, and as a presigned URL. It returns the replies by the name of the way.
func (s *site) signedAllWays(a ask) map[string]answer {
	s.t.Helper()
	all := map[string]answer{"version 4": s.do(a)}
	nobody := a
	nobody.anonymous = true
	all["anonymous"] = s.do(nobody)

	// Version 2 signs the bucket as part of the path, even if it is in the host name.
	withV2 := s.request(a)
	resource := a.target
	if bucket, ok := strings.CutSuffix(a.host, "."+domain); ok {
		resource = "/" + bucket + resource
	}
	signed := legacyV2(s, a.method, resource, a.who)
	for _, name := range []string{"Date", "Authorization"} {
		withV2.Header.Set(name, signed.Header.Get(name))
	}
	all["version 2"] = s.send(withV2)

	// Take only the query and the headers from the signer, so that the path keeps its spelling.
	presigned := s.request(a)
	q := presigned.URL.Query()
	q.Set("X-Amz-Expires", "60")
	presigned.URL.RawQuery = q.Encode()
	uri, headers, err := signer().PresignHTTP(s.t.Context(), credentials(a.who), presigned, "UNSIGNED-PAYLOAD", "s3",
		"us-east-1", time.Now())
	must.Succeed(s.t, err)
	_, signedQuery, found := strings.Cut(uri, "?")
	if !found {
		s.t.Fatal(fmt.Errorf("presigned: %s", uri))
	}
	presigned.URL.RawQuery = signedQuery
	for name := range headers {
		if !strings.EqualFold(name, "Host") {
			presigned.Header.Set(name, headers.Get(name))
		}
	}
	all["presigned"] = s.send(presigned)
	return all
}
