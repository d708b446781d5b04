package s3

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// TestLegacyManagement sends each request of the older management API, in the order of the rows.
// The body of a successful reply must match the row's regular expression. $USER and $KEY stand for
// the id and an access key of the new user.
func TestLegacyManagement(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "12345"})
	// These are parts of the regular expressions. The constant key matches a key pair, and captures
	// its access key. The constant hidden matches a key pair that is shown without its secret.
	const (
		key     = `\{"AWSAccessKeyId":"([0-9a-f]{16}[A-Z0-9]{4})","AWSSecretAccessKey":"[A-Za-z0-9]{40}"\}`
		hidden  = `\{"AWSAccessKeyId":"[0-9a-f]{16}[A-Z0-9]{4}"\}`
		user    = `"UserEmail":"new@email.com","UserId":"$USER","State":"enabled","OwnerId":"0{16}","Flags":\[\]`
		nothing = ``
	)
	id := ""     // the value of $USER
	newKey := "" // the value of $KEY
	for _, tc := range []struct {
		method, target string
		status         int
		form           string // a regular expression for the reply's body, or the code of an error
	}{
		{"PUT", "ostor-users&emailAddress=new@email.com", 200,
			`\{"UserEmail":"new@email.com","UserId":"([0-9a-f]{16})","AWSAccessKeys":\[` + key + `\]\}`},
		{"PUT", "ostor-users&emailAddress=new@email.com", 409, "EntityAlreadyExists"},
		{"GET", "ostor-users", 200, `\{"Users":\[.*\{` + user + `\}.*\]\}`},
		{"GET", "ostor-users&emailAddress=new@email.com", 200,
			`\{` + user + `,"AWSAccessKeys":\[` + hidden + `\],"AccountCount":"0","Accounts":\[\]\}`},
		{"GET", "ostor-users&id=$USER&space", 200,
			`\{.*"SpaceStat":\{"LastTs":"[0-9]+","SizeCurr":"0","SizeHMax":"0","SizeHInt":"0"\}\}`},
		{"GET", "ostor-users&id=$USER&emailAddress=new@email.com", 400, "InvalidArgument"},
		{"GET", "ostor-users&id=1", 404, "NoSuchEntity"},
		{"POST", "ostor-users&id=$USER&genKey", 200, `\{` + user + `,"AWSAccessKeys":\[` + hidden + `,` + key + `\].*`},
		{"POST", "ostor-users&id=$USER&genKey", 400, "InvalidArgument"},
		{"POST", "ostor-users&id=$USER&revokeKey=$KEY", 200, nothing},
		{"POST", "ostor-users&emailAddress=new@email.com&disable", 200, nothing},
		{"GET", "ostor-users&id=$USER", 200, `.*"State":"disabled".*`},
		{"PUT", "ostor-users&emailAddress=new@email.com&enable", 200, nothing},
		{"POST", "ostor-users&id=$USER", 400, "InvalidArgument"},
		{"POST", "ostor-accounts&id=$USER&accountName=app", 200, `\{"Name":"app","AWSAccessKeys":\[` + key + `\]\}`},
		{"POST", "ostor-users&id=$USER&accountName=app&genKey", 200, `.*"AccountCount":"1","Accounts":\[` +
			`\{"Name":"app","AWSAccessKeys":\[` + hidden + `,` + key + `\]\}\]\}`},
		{"DELETE", "ostor-accounts&emailAddress=new@email.com&accountName=app", 204, nothing},
		{"GET", "ostor-accounts", 405, "MethodNotAllowed"},
		{"GET", "ostor-buckets", 200, `\{"Buckets":\[\{"name":"box","epoch":[0-9]+,"creation_date":"20.*Z",` +
			`"owner_id":"` + s.alice.ID.String() + `","size":\{"current":5,"hmax":[0-9]+,` +
			`"h_integral":[0-9]+,"last_ts":[0-9]+\}\}\]\}`},
		{"GET", "ostor-buckets&id=$USER", 200, `\{"Buckets":\[\]\}`},
		{"GET", "ostor-buckets&storage_class=STANDARD_IA", 200, `.*"size":\{"current":0,"last_ts":[0-9]+\}.*`},
		{"PUT", "ostor-limits&id=$USER&ops&default=0&get=3600&put=1.5&list=0&delete=0", 200, nothing},
		{"PUT", "ostor-limits&id=$USER&bandwidth&out=100", 200, nothing},
		{"GET", "ostor-limits&emailAddress=new@email.com", 200,
			`\{"bandwidth:out":"100","ops:default":"0.00","ops:delete":"0.00","ops:get":"3600.00",` +
				`"ops:list":"0.00","ops:put":"1.50"\}`},
		{"PUT", "ostor-limits&id=$USER&limit-type=ops&limit-resource=get&limit-value=7", 200, nothing},
		{"GET", "ostor-limits&id=$USER", 200, `.*"ops:get":"7.00","ops:list":"0.00","ops:put":"1.50"\}`},
		{"PUT", "ostor-limits&id=$USER&ops&bandwidth&out=1", 400, "InvalidArgument"},
		{"PUT", "ostor-limits&id=$USER&ops&get=x", 400, "InvalidArgument"},
		{"PUT", "ostor-limits&id=$USER", 400, "InvalidArgument"},
		{"DELETE", "ostor-limits&id=$USER", 204, nothing},
		{"GET", "ostor-limits&id=$USER", 200, `.*"ops:get":"0.00".*`},
		{"PUT", "ostor-limits&bucket=box&ops&get=5", 200, nothing},
		{"GET", "ostor-limits&bucket=box", 200, `.*"ops:get":"5.00".*`},
		{"PUT", "ostor-quotas&bucket=box&quota-size=1024", 200, nothing},
		{"GET", "ostor-quotas&bucket=box", 200, `\{"size":"1024","type":"bucket","version":"1"\}`},
		{"PUT", "ostor-quotas&id=$USER&quota-size=3", 200, nothing},
		{"GET", "ostor-quotas&id=$USER", 200, `\{"size":"3","type":"user","version":"1"\}`},
		{"DELETE", "ostor-quotas&id=$USER", 204, nothing},
		{"GET", "ostor-quotas&id=$USER", 200, `\{"size":"0","type":"user","version":"1"\}`},
		{"PUT", "ostor-quotas&default=user&quota-size=9", 200, nothing},
		{"GET", "ostor-quotas&default=user", 200, `\{"size":"9","type":"user","version":"1"\}`},
		{"GET", "ostor-quotas&default=bucket", 200, `\{"size":"0","type":"bucket","version":"1"\}`},
		{"PUT", "ostor-quotas&default=all&quota-size=9", 400, "InvalidArgument"},
		{"PUT", "ostor-quotas&id=$USER&bucket=box&quota-size=9", 400, "InvalidArgument"},
		{"PUT", "ostor-quotas&id=$USER&quota-size=-1", 400, "InvalidArgument"},
		{"GET", "ostor-settings", 200, `\{.*"OS.max_count":"100".*\}`},
		{"PUT", "ostor-settings&name=OS.max_count&value=50", 200, nothing},
		{"GET", "ostor-settings&name=OS.max_count", 200, `\{"OS.max_count":"50"\}`},
		{"PUT", "ostor-settings&name=OS.max_count&value=0", 400, "InvalidArgument"},
		{"GET", "ostor-usage", 200, `\{"nr_items":0,"truncated":false,"items":\[\]\}`},
		{"GET", "ostor-usage&limit=0", 400, "InvalidArgument"},
		{"GET", "ostor-usage&obj=x", 404, "NoSuchEntity"},
		{"DELETE", "ostor-usage&obj=x", 404, "NoSuchEntity"},
		{"DELETE", "ostor-users&emailAddress=new@email.com", 204, nothing},
		{"DELETE", "ostor-users&emailAddress=new@email.com", 404, "NoSuchEntity"},
	} {
		fill := strings.NewReplacer("$USER", id, "$KEY", newKey)
		got := s.do(ask{method: tc.method, target: "/?" + fill.Replace(tc.target), who: &s.root})
		if got.status != tc.status {
			t.Errorf("%s %s: %d, want %d\n%s", tc.method, tc.target, got.status, tc.status, got.body)
			continue
		}
		if tc.status >= 400 {
			if got.code() != tc.form || got.header.Get("X-Amz-Err-Message") == "" {
				t.Errorf("%s %s: %s %v", tc.method, tc.target, got.body, got.header)
			}
			continue
		}
		m := regexp.MustCompile("^" + fill.Replace(tc.form) + "$").
			FindStringSubmatch(strings.TrimSuffix(got.body, "\n"))
		if m == nil || got.header.Get("X-Amz-Req-Time-Micros") == "" {
			t.Errorf("%s %s: got %s\nwant %s", tc.method, tc.target, got.body, tc.form)
		}

		// Remember captured values for later rows. The row that creates the user captures the
		// user's id and a key. The POST rows that create a key capture only that key.
		if len(m) == 3 {
			id = m[1]
		}
		if len(m) == 2 && tc.method == "POST" {
			newKey = m[1]
		}
	}
}

// legacyV2 signs a request of the older API as its clients do: with signature version 2, which
// covers only the first query parameter.
func legacyV2(s *site, method, target string, who *account.User) *http.Request {
	req := s.request(ask{method: method, target: target})
	date := time.Now().Format(time.RFC1123Z) // as date -R prints it
	resource, _, _ := strings.Cut(target, "&")
	h := hmac.New(sha1.New, []byte(who.Keys[0].Secret))
	// The two empty lines stand for the headers Content-MD5 and Content-Type, which the request
	// lacks.
	h.Write([]byte(method + "\n\n\n" + date + "\n" + resource))
	req.Header.Set("Date", date)
	req.Header.Set("Authorization", "AWS "+who.Keys[0].AccessKey+":"+base64.StdEncoding.EncodeToString(h.Sum(nil)))
	return req
}

// TestLegacyManagementV2 checks that the older management API accepts signature version 2 only
// after the operator has allowed it. Such a signature covers only the first query parameter.
func TestLegacyManagementV2(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	list := "/?ostor-users&emailAddress=alice@example.com"
	if got := s.send(legacyV2(s, "GET", list, &s.root)); got.status != 403 {
		t.Errorf("before it is allowed: %d %s", got.status, got.body)
	}
	_, err := discovery.PutSettings(s.cluster.FS, discovery.Setting{Key: discovery.SettingUnsigned, Value: "1"})
	must.Succeed(t, err)
	harness.Within(time.Minute).Until(t, "the setting", func() bool {
		return s.topology.Settings().On(discovery.SettingUnsigned)
	})
	if got := s.send(legacyV2(s, "GET", list, &s.root)); got.status != 200 ||
		!strings.Contains(got.body, "alice@example.com") {
		t.Errorf("got %d %s", got.status, got.body)
	}
	if got := s.send(legacyV2(s, "GET", list, &s.alice)); got.status != 403 {
		t.Errorf("a customer: %d %s", got.status, got.body)
	}
	// The parameter ostor-users must come first, because the signature covers no other parameter.
	if got := s.send(legacyV2(s, "GET", "/?x&ostor-users", &s.root)); got.status != 403 {
		t.Errorf("the second parameter: %d %s", got.status, got.body)
	}
	// Adding the parameter ostor-users must not turn another signed request into a management
	// request.
	req := legacyV2(s, "GET", "/", &s.root)
	req.URL.RawQuery = "ostor-users"
	if got := s.send(req); got.status != 403 {
		t.Errorf("an added parameter: %d %s", got.status, got.body)
	}
}
