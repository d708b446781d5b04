package s3

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/limits"
)

// manage sends a request of the management API as the site's system account, and decodes the JSON
// reply into an R. It ends the test unless the reply has the given status.
func manage[R any](s *site, status int, method, path, body string, header ...string) (out R, got answer) {
	s.t.Helper()
	if body != "" {
		header = append(header, "Content-Type: application/json")
	}
	got = s.do(ask{method: method, target: admin.Prefix + path, body: body, header: header, who: &s.root})
	if got.status != status {
		s.t.Fatalf("%s %s: got %d, want %d\n%s", method, path, got.status, status, got.body)
	}
	if got.body != "" {
		if err := json.Unmarshal([]byte(got.body), &out); err != nil {
			s.t.Fatalf("%s %s: %v\n%s", method, path, err, got.body)
		}
	}
	return out, got
}

// problem is an error document of the management API.
type problem struct {
	Status int
	Detail string
}

// TestManageUsers takes an account through its life with the management API: it creates, lists and
// changes the account, gives it keys, and deletes it.
func TestManageUsers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, 1)
	u, got := manage[admin.User](s, 201, "POST", "/users", `{"email":"new@example.com"}`)
	hasSecretKey := len(u.Keys) == 1 && len(u.Keys[0].SecretKey) == 40
	if u.Email != "new@example.com" || !hasSecretKey || got.header.Get("ETag") == "" {
		t.Fatalf("created %+v, %v", u, got.header)
	}
	p, _ := manage[problem](s, 409, "POST", "/users", `{"email":"NEW@example.com"}`)
	if p.Status != 409 || !strings.Contains(p.Detail, "already") {
		t.Errorf("a second one: %+v", p)
	}
	manage[problem](s, 422, "POST", "/users", `{"mail":"x"}`)
	manage[problem](s, 404, "GET", "/users/0000000000000001", "")
	manage[problem](s, 400, "GET", "/users/xyz", "")

	// The pages list the site's four accounts and the new one, each once and without secret keys.
	seen := map[string]bool{}
	for after, pages := "", 0; pages == 0 || after != ""; pages++ {
		page, _ := manage[admin.UserPage](s, 200, "GET", "/users?limit=2&after="+after, "")
		for _, u := range page.Users {
			if seen[u.ID] || u.Keys[0].SecretKey != "" {
				t.Errorf("listed twice, or with a secret: %+v", u)
			}
			seen[u.ID] = true
		}
		after = page.Next
	}
	if len(seen) != 5 {
		t.Errorf("%d users, want 5", len(seen))
	}
	page, _ := manage[admin.UserPage](s, 200, "GET", "/users?email=New@example.com", "")
	if len(page.Users) != 1 || page.Users[0].ID != u.ID {
		t.Errorf("by e-mail: %+v", page)
	}

	// A change leaves the other fields alone. With If-Match, it needs the current ETag.
	path := "/users/" + u.ID
	_, got = manage[admin.User](s, 200, "GET", path, "")
	tag := got.header.Get("ETag")
	changed, _ := manage[admin.User](s, 200, "PATCH", path, `{"limits":{"quotaBytes":1000}}`, "If-Match: "+tag)
	if *changed.Limits.QuotaBytes != 1000 || changed.Disabled {
		t.Errorf("changed to %+v", changed)
	}
	manage[problem](s, 412, "PATCH", path, `{"disabled":true}`, "If-Match: "+tag)
	changed, _ = manage[admin.User](s, 200, "PATCH", path, `{"disabled":true}`)
	if !changed.Disabled || *changed.Limits.QuotaBytes != 1000 {
		t.Errorf("changed to %+v", changed)
	}
	manage[admin.User](s, 200, "PATCH", path, `{"disabled":false}`)

	// The operator can choose a key pair, such as one from another store.
	k, _ := manage[admin.Key](s, 201, "POST", path+"/keys", `{"accessKey":"minio","secretKey":"minio123"}`)
	withChosenKey := account.User{Keys: []account.KeyPair{{AccessKey: k.AccessKey, Secret: k.SecretKey}}}
	s.want(200, "", ask{method: "GET", target: "/", who: &withChosenKey})
	manage[struct{}](s, 204, "DELETE", path+"/keys/minio", "")

	// The API's "accounts" of a user are key sets. A new one has one key.
	a, _ := manage[admin.Account](s, 201, "POST", path+"/accounts", `{"name":"backup"}`)
	if len(a.Keys) != 1 {
		t.Errorf("account %+v", a)
	}
	manage[struct{}](s, 204, "DELETE", path+"/accounts/backup", "")
	manage[struct{}](s, 204, "DELETE", path, "")
	manage[problem](s, 404, "GET", path, "")
}

// TestManageBuckets lists, shows, reassigns and deletes buckets with the management API.
func TestManageBuckets(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, 1)
	for _, name := range []string{"one", "two", "three", "four", "five"} {
		s.bucket(name)
	}
	s.want(200, "", ask{method: "PUT", target: "/one/a", body: "12345"})
	s.want(200, "", ask{method: "PUT", target: "/one/dir/b", body: strings.Repeat("x", 5000)})
	// Read the buckets in pages of two, until a page names no next one.
	var names []string
	for after, pages := "", 0; pages == 0 || after != ""; pages++ {
		page, _ := manage[admin.BucketPage](s, 200, "GET", "/buckets?limit=2&total=true&after="+after, "")
		for _, b := range page.Buckets {
			names = append(names, b.Name)
		}
		after = page.Next
		if *page.Total != 5 {
			t.Errorf("%d buckets in total", *page.Total)
		}
	}
	if strings.Join(names, " ") != "five four one three two" {
		t.Errorf("buckets %v", names)
	}
	b, _ := manage[admin.Bucket](s, 200, "GET", "/buckets/one", "")
	rightSettings := b.Owner == s.alice.ID.String() && b.Versioning == "none"
	rightUsage := b.Usage.Objects == 2 && b.Usage.TotalBytes == 5005 && b.Usage.Classes["STANDARD"].Bytes == 5005
	isPrivate := len(b.ACL) == 1 && b.ACL[0] == (admin.Grant{Grantee: b.Owner, Permission: "FULL_CONTROL"})
	if !rightSettings || !rightUsage || !isPrivate {
		t.Errorf("%+v %+v", b, b.Usage)
	}
	used, _ := manage[admin.UserUsage](s, 200, "GET", "/users/"+b.Owner+"/usage", "")
	if used.Buckets != 5 || used.TotalBytes != 5005 {
		t.Errorf("%+v", used)
	}
	// No account has the id 1.
	manage[problem](s, 404, "PATCH", "/buckets/one", `{"owner":"1"}`)
	manage[problem](s, 404, "GET", "/buckets/none", "")

	// The new owner gets the objects too, and the former one loses them.
	s.want(403, "AccessDenied", ask{method: "GET", target: "/one/a", who: &s.bob})
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/one", `{"owner":"`+s.bob.ID.String()+`"}`)
	// Reading the ACL makes the gateway reload the bucket's record.
	s.want(200, "", ask{method: "GET", target: "/one?acl", who: &s.bob})
	s.want(200, "", ask{method: "GET", target: "/one/a", who: &s.bob})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/one/a"})
	acl := s.want(200, "", ask{method: "GET", target: "/one/a?acl", who: &s.bob})
	if strings.Contains(acl.body, s.alice.ID.String()) {
		t.Errorf("the ACL has the former owner: %s", acl.body)
	}

	// The operator can delete a bucket that has objects. One with object lock needs locked=true.
	manage[struct{}](s, 204, "DELETE", "/buckets/one", "")
	manage[problem](s, 404, "GET", "/buckets/one", "")
	s.want(200, "", ask{method: "PUT", target: "/locked", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	manage[problem](s, 409, "DELETE", "/buckets/locked", "")
	manage[struct{}](s, 204, "DELETE", "/buckets/locked?locked=true", "")
}

// TestManageCluster changes settings and default limits with the management API, and reads its
// OpenAPI document.
func TestManageCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	list, _ := manage[admin.SettingList](s, 200, "PATCH", "/settings", `{"ostor.default_cors.enabled":0}`)
	found := false
	for _, v := range list.Settings {
		if v.Name == "ostor.default_cors.enabled" && v.Value == 0 {
			found = true
		}
	}
	if !found {
		t.Errorf("%+v", list)
	}
	manage[problem](s, 400, "PATCH", "/settings", `{"no.such":0}`)

	// A null removes one default limit, and leaves the others.
	manage[any](s, 200, "PATCH", "/defaults", `{"user":{"quotaObjects":5,"get":1},"bucket":{"list":2}}`)
	manage[any](s, 200, "PATCH", "/defaults", `{"user":{"get":null}}`)
	d, _ := manage[limits.Defaults](s, 200, "GET", "/defaults", "")
	if d.User.QuotaObjects == nil || d.User.Get != nil || d.Bucket.List == nil {
		t.Errorf("%+v", d)
	}
	manage[problem](s, 400, "PATCH", "/defaults", `{"user":{"gets":null}}`)

	// A change of limits through the older API must keep the limits that only the new API knows.
	s.bucket("box")
	manage[any](s, 200, "PATCH", "/buckets/box", `{"limits":{"bytesIn":5000000}}`)
	s.want(200, "", ask{method: "PUT", target: "/?ostor-limits&bucket=box&bandwidth&out=100", who: &s.root})
	if b, _ := manage[admin.Bucket](s, 200, "GET", "/buckets/box", ""); b.Limits.BytesIn == nil {
		t.Error("the older API, which does not know bytesIn, has removed it")
	}
	doc, _ := manage[map[string]any](s, 200, "GET", "/openapi.json", "")
	if doc["openapi"] == nil {
		t.Errorf("%+v", doc)
	}
}

// TestManagementErrors sends faulty management requests. Each must fail, and no error may repeat a
// secret key from the request.
func TestManagementErrors(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	keys := "/users/" + s.alice.ID.String() + "/keys"
	for body, status := range map[string]int{`{"accessKey":"mine","secretKey":"very-secret","expire":"x"}`: 422,
		`{"accessKey":"mine","secretKey":"very-secret"`: 400} {
		if _, got := manage[problem](s, status, "POST", keys, body); strings.Contains(got.body, "very-secret") {
			t.Errorf("%s", got.body)
		}
	}
	// A request for a new key takes no If-Match. The second request names a user who does not
	// exist.
	manage[problem](s, 400, "POST", keys, `{}`, `If-Match: "1"`)
	manage[problem](s, 404, "GET", "/users/00000000000000ff/usage", "")

	// The management APIs refuse presigned URLs.
	w := way{version: 4, presigned: true}
	for _, target := range []string{admin.Prefix + "/users?x-amz-acl=private", "/?ostor-users=&x-amz-acl=private"} {
		if got := s.send(w.sign(s, ask{method: "GET", target: target}, &s.root, time.Now())); got.status != 403 {
			t.Errorf("presigned %s: %d %s", target, got.status, got.body)
		}
	}
}

// TestManagementIsNotLimited sets a rate limit for all users that is far too low. The operator must
// still be able to use the management API, and to remove the limit.
func TestManagementIsNotLimited(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	manage[any](s, 200, "PATCH", "/defaults", `{"user":{"requests":0.01}}`)
	// Wait until the gateway's caches have expired, so that the limit is in force.
	time.Sleep(account.MaxTTL)
	for range 3 {
		manage[any](s, 200, "GET", "/users", "")
	}
	manage[any](s, 200, "PATCH", "/defaults", `{"user":{"requests":null}}`)
}

// TestManagementIsClosed checks that the management APIs refuse customers and anonymous callers,
// and that other spellings and hosts do not reach them.
func TestManagementIsClosed(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	for _, path := range []string{"/users", "/buckets", "/settings", "/openapi.json", "/info", "/x"} {
		for _, method := range []string{"GET", "POST", "PUT", "DELETE", "PATCH"} {
			// The zero ask is signed by alice.
			for _, a := range []ask{{}, {anonymous: true}, {who: &s.carol}} {
				a.method = method
				a.target = admin.Prefix + path
				if got := s.do(a); got.status != 403 {
					t.Errorf("%s %s: %d %s", method, path, got.status, got.body)
				}
			}
		}
	}
	for _, target := range []string{"/?ostor-users", "/?ostor-buckets", "/?ostor-unknown", "/?ostor-settings&name=x"} {
		s.want(403, "AccessDenied", ask{method: "GET", target: target})
		s.want(403, "AccessDenied", ask{method: "GET", target: target, anonymous: true})
	}

	// Even the system account is refused if it combines two query parameters of the older API,
	// misspells one, or adds one to a bucket's path.
	for _, target := range []string{"/?ostor-buckets&ostor-users", "/?Ostor-users=",
		"/box?ostor-users", "/box/key?ostor-users"} {
		s.want(400, "InvalidArgument", ask{method: "GET", target: target, who: &s.root})
	}
	s.want(400, "InvalidArgument", ask{method: "GET", target: "/?ostor-unknown", who: &s.root})
	escaped := s.signed(ask{method: "GET", target: "/?ostor-users=", who: &s.root})
	escaped.URL.RawQuery = "%6Fstor-users=" // the escaped spelling has the same signature
	if got := s.send(escaped); got.code() != "InvalidArgument" {
		t.Errorf("an escaped parameter: %d %s", got.status, got.body)
	}
	got := s.do(ask{method: "GET", target: admin.Prefix + "/users", who: &s.root, host: "other.example.org"})
	if got.status != 404 {
		t.Errorf("another host name: %d", got.status)
	}
	// If the host names a bucket, the path of the management API is just a key in that bucket.
	s.bucket("box")
	s.want(404, "NoSuchKey", ask{method: "GET", target: admin.Prefix + "/users", host: "box." + domain})
}
